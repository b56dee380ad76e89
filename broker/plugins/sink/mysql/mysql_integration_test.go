//go:build integration

package mysql

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// server is MySQL or MariaDB, with MariaDB's command-line client as an independent reader.
type server struct {
	*dbtest.Server
	url     string
	mariaDB bool
}

func (s server) sql(t *testing.T, statements string) string {
	t.Helper()
	out, err := exec.Command("mariadb", "--no-defaults", "-NBr", "--default-character-set=utf8mb4", "-uroot", "-S", s.Dir()+"/socket", s.Database,
		"-e", "SET time_zone = '+00:00'; "+statements).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", statements, err, out)
	}
	return strings.ReplaceAll(strings.TrimSuffix(string(out), "\n"), "\t", "|")
}

func (s server) open(t *testing.T, settings ...string) *targettest.Target {
	t.Helper()
	return targettest.Open(t, Driver(), append([]string{"url=" + s.url}, settings...)...)
}

func TestIntegration_MariaDB(t *testing.T) {
	t.Parallel()
	server{Server: dbtest.MariaDB(t), mariaDB: true}.run(t)
}

func TestIntegration_MySQL(t *testing.T) {
	t.Parallel()
	server{Server: dbtest.MySQL(t)}.run(t)
}

func (s server) run(t *testing.T) {
	t.Helper()
	s.url = fmt.Sprintf("mysql://%s:%s@%s/%s", s.User, s.Password, s.Address(), s.Database)
	// The sink must not depend on the defaults of the server. Only MariaDB reads /*M! */.
	s.sql(t, "SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES' /*M! ',EMPTY_STRING_IS_NULL' */, GLOBAL time_zone = '+05:00', GLOBAL max_allowed_packet = 1048576")
	t.Run("types", s.types)
	t.Run("settings", s.settings)
	targettest.Database{Open: s.open, Query: s.sql, Dialect: strings.NewReplacer("$ID", "CHAR(32)", "$TIME", "DATETIME(6)",
		"$KEY", "VARCHAR(100) COLLATE utf8mb4_bin", "$FOLDING", "VARCHAR(100)", "$WIDEN", "MODIFY v DOUBLE")}.Run(t)
	s.sql(t, "CREATE TABLE suite (id BINARY(16) PRIMARY KEY, n int)")
	targettest.Run(t, targettest.Server{Driver: Driver(), Settings: []string{"url=" + s.url, "table=suite"}, DropsRepeats: true, Stop: s.Stop, Start: s.Start,
		Stored: func() (list []int) {
			for line := range strings.FieldsSeq(s.sql(t, "SELECT n FROM suite")) {
				n, _ := strconv.Atoi(line)
				list = append(list, n)
			}
			return list
		}})
}

func (s server) types(t *testing.T) {
	type test struct {
		column, source string
		stored         map[string]string // by payload; ! and a part of the reason if it is refused
	}
	tests := []test{
		{"tinyint DEFAULT 5", "payload", map[string]string{"21.0": "21", "true": "1", "null": "5", "21.5": "!whole number", "300": "!Out of range", "7x": "!whole number"}},
		{"bigint unsigned NOT NULL", "payload", map[string]string{maxUnsigned: maxUnsigned, "-1": "!Out of range", "1" + strings.Repeat("0", 90): "!", "null": "!NOT NULL"}},
		{"bit(8)", "payload", map[string]string{"65": "A", "256": "!too long"}},
		{"decimal(5,2)", "payload", map[string]string{"1.5": "1.50", "1.555": "!rounded", "1000": "!Out of range"}},
		{"decimal(5,2)", "payload as round(2)", map[string]string{"1.555": "1.56"}},
		{"float(5,1)", "payload", map[string]string{"1.5": "1.5", "1.25": "!rounded"}},
		{"double", "payload", map[string]string{"1e300": "1e300", `"1e300"`: "1e300", "9007199254740993": "!would become"}},
		{"varchar(3) CHARSET utf8mb4", "payload", map[string]string{`'\😀`: `'\😀`, "": "", "abcd": "!too long", "abc ": "!too long"}},
		{"char(3)", "payload", map[string]string{"a": "a", "a ": "!space"}},
		{"tinytext CHARSET latin1", "payload", map[string]string{"ü": "ü", "😀": "!Incorrect string", strings.Repeat("x", 255) + " ": "!truncated"}},
		{"longblob", "payload", map[string]string{"\xff'": "\xff'", strings.Repeat("x", 1<<20): "!max_allowed_packet"}},
		{"binary(2)", "payload", map[string]string{"ab": "ab", "a": "!exactly"}},
		{"json", "payload.v", map[string]string{`{"v": "7"}`: `"7"`, `{"v": [1]}`: "[1]"}},
		{"enum('on','off')", "payload", map[string]string{"off": "off", "1": "!enumeration", "ON": "!enumeration"}},
		{"timestamp NULL", "payload", map[string]string{"1700000000": "2023-11-14 22:13:20", "1700000000.5": "!fraction", "1960-01-01T00:00:00Z": "!Incorrect", "20231114": "!ambiguous"}},
		{"datetime(3)", "ts", map[string]string{"": "2023-11-14 22:13:20.123"}},
		{"date", "payload", map[string]string{"2023-11-14": "2023-11-14", "1700000000": "!time of day"}},
		{"time", "payload", map[string]string{"11:12": "11:12:00", "1112": "!HH:MM", "11:12:13.5": "!HH:MM"}},
		{"year", "payload", map[string]string{"2026": "2026", "26": "!"}},
		{"int CHECK (v > 0)", "payload", map[string]string{"1": "1", "0": "!"}},
	}
	if s.mariaDB {
		tests = append(tests, test{"inet6", "payload", map[string]string{"::1": "::1", "x": "!Incorrect"}})
	} else {
		tests = append(tests, []test{
			{"json", "payload", map[string]string{"[0.12345678901234567890]": "[0.12345678901234568]", "[1e999]": "!too big", strings.Repeat("[", 120) + strings.Repeat("]", 120): "!"}},
			{"json, INDEX ((CAST(v->>'$.a' AS UNSIGNED)))", "payload", map[string]string{`{"a":1}`: `{"a": 1}`, `{"a":"x"}`: "!functional index"}},
			{"json, INDEX ((CAST(v AS UNSIGNED ARRAY)))", "payload", map[string]string{"[1]": "[1]", "[[1]]": "!scalar", "{}": "!to array",
				strings.ReplaceAll(fmt.Sprint(rand.Perm(10_000)), " ", ","): "!multi-valued index"}},
		}...)
	}
	for i, tt := range tests {
		table := fmt.Sprint("types", i)
		s.sql(t, fmt.Sprintf("CREATE TABLE %s (id serial, v %s)", table, tt.column))
		x := s.open(t, "table="+table, "field.v="+tt.source)
		var want []string
		for payload, stored := range tt.stored {
			r := targettest.Record("t", payload)
			r.Arrival = time.Unix(1700000000, 123456789)
			if reason, refused := strings.CutPrefix(stored, "!"); refused {
				x.Refuses(r, reason)
			} else {
				x.Accepts(r)
				want = append(want, stored)
			}
		}
		if got := s.sql(t, "SELECT v FROM "+table+" ORDER BY id"); got != strings.Join(want, "\n") {
			t.Errorf("%s from %s: got %q, want %q", tt.column, tt.source, got, want)
		}
	}
}

// settings: no mistake in the settings or the database blames a record.
func (s server) settings(t *testing.T) {
	s.sql(t, `CREATE TABLE plant (id CHAR(32) PRIMARY KEY); CREATE TABLE plain (topic text) ENGINE=MyISAM;
		CREATE TABLE parts (qos int) PARTITION BY LIST (qos) (PARTITION p VALUES IN (0));
		CREATE USER guest@127.0.0.1 IDENTIFIED BY 'guest-password'; GRANT SELECT, INSERT ON plant TO guest@127.0.0.1`)
	r, table := targettest.Record("a/b", "x"), "table="+s.Database+".`plant`"
	s.open(t, "table=none").Fails(r, "sink.test.table: ", "exist")
	s.open(t, "table=plain").Fails(r, "InnoDB")
	if s.mariaDB {
		s.sql(t, "CREATE TABLE uuids (id uuid PRIMARY KEY)")
		s.open(t, "table=uuids").Fails(r, "CHAR(32)")
	}
	s.open(t, table, "password=wrong").Fails(r, "sink.test.password: ")
	s.open(t, table, "url="+s.url+"x").Fails(r, "create the database")
	s.open(t, table, "cafile="+s.Certs.OtherCA).Fails(r, "sink.test.cafile: ")
	targettest.Invalid(t, Driver(), "sink.test.url", "url="+s.url+"?allowAllFiles=true", table)
	if e, ok := errors.AsType[*target.Rejection](s.open(t, "table=parts").Send(r)); !ok || !e.Ambiguous {
		t.Errorf("a missing partition: got %v", e)
	}
	x := s.open(t, table, "username=guest", "password=guest-password", "cafile="+s.Certs.CA, "url="+strings.Replace(s.url, "@", "@127.0.0.1:1,", 1))
	x.Fails(r, "GRANT INSERT, SELECT, UPDATE")
	s.sql(t, "GRANT UPDATE ON plant TO guest@127.0.0.1")
	if x.Accepts(r, r); !strings.Contains(fmt.Sprint(x.Target.(target.Warner).Warnings()), "innodb_flush_log_at_trx_commit") {
		t.Error("no warning about commits that are not durable")
	}
	s.sql(t, "SET GLOBAL read_only = 1")
	x.Fails(r, "read-only")
	x.Fails(r, "name the primary")
	s.sql(t, "SET GLOBAL read_only = 0")
}
