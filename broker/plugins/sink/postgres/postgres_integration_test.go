//go:build integration

package postgres

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// server is PostgreSQL, with psql as an independent reader.
type server struct {
	*dbtest.Server
	url string
}

func (s server) sql(t *testing.T, statements string) string {
	t.Helper()
	out, err := exec.Command("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", "SET timezone = 'UTC'", "-c", statements, s.url+"?client_encoding=UTF8").CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", statements, err, out)
	}
	return strings.TrimSuffix(string(out), "\n")
}

func (s server) open(t *testing.T, settings ...string) *targettest.Target {
	t.Helper()
	return targettest.Open(t, Driver(), append([]string{"url=" + s.url}, settings...)...)
}

func TestIntegration_Postgres(t *testing.T) {
	t.Parallel()
	s := server{Server: dbtest.Postgres(t)}
	s.url = fmt.Sprintf("postgres://%s:%s@%s/%s", s.User, s.Password, s.Address(), s.Database)
	t.Run("types", s.types)
	t.Run("settings", s.settings)
	t.Run("constraints", s.constraints)
	t.Run("unusual error codes", s.unusualCodes)
	t.Run("chosen schema", s.chosenSchema)
	t.Run("schema changes", s.schemaChanges)
	t.Run("change during a write", s.concurrentChange)
	s.sql(t, "CREATE EXTENSION citext")
	targettest.Database{Open: s.open, Query: s.sql, Dialect: strings.NewReplacer("$ID", "uuid", "$TIME", "timestamptz", "$KEY", "text",
		"$FOLDING", "citext", "$WIDEN", "ALTER v TYPE float8")}.Run(t)
	s.sql(t, "CREATE TABLE suite (id uuid PRIMARY KEY, n int)")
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
	s.sql(t, "CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN short AS varchar(3); CREATE DOMAIN stamp AS timestamptz; CREATE DOMAIN cents AS numeric(5,2); CREATE DOMAIN price AS cents")
	for i, tt := range []struct {
		column, source string
		stored         map[string]string // by payload; ! and a part of the reason if it is refused
	}{
		{"int", "payload", map[string]string{"21": "21", "21.0": "21", "1e3": "1000", `"7"`: "7", "true": "1", "21.5": "!whole number", "3000000000": "!out of range", "": "!whole number", "null": "NULL"}},
		{"bigint", "payload.v", map[string]string{`{"v": 9007199254740993}`: "9007199254740993", `{}`: "NULL", `{"v": []}`: "!whole number"}},
		{"double precision", "payload", map[string]string{"21.5": "21.5", "+21.5\n": "21.5", "NaN": "!finite", "9007199254740993": "!would become", "1e399": "!out of range", "warm": "!finite"}},
		{"numeric", "payload", map[string]string{"0.12345678901234567890123": "0.12345678901234567890123", "false": "0"}},
		{"boolean", "payload", map[string]string{"true": "true", "0": "false", "ON": "true", "2": "!not a boolean"}},
		{"text", "payload", map[string]string{`{"a": "ü\n"}`: `{"a": "ü\n"}`, `"},{"c0":"`: `"},{"c0":"`, "": "", "a\x00": "!bytea", "\xff": "!bytea"}},
		{"text", "payload.v", map[string]string{`{"v": "a\tb"}`: "a\tb", `{"v": {"a": 1}}`: `{"a": 1}`, `{"v": "\u0000"}`: "!NUL"}},
		{"char(3)", "payload", map[string]string{"abc": "abc", "abcd": "!too long"}},
		{"short", "payload", map[string]string{"abc": "abc", "abcd": "!too long"}},
		{"bytea", "payload", map[string]string{"\x00\xff\\": `\x00ff5c`}},
		{"jsonb", "payload", map[string]string{`{"a":1}`: `{"a": 1}`, `"s"`: `"s"`, `1},{"c0":2`: "!not JSON", `"\u0000"`: "!Unicode"}},
		{"jsonb", "payload.v", map[string]string{`{"v": "s"}`: `"s"`, `{"v": [1]}`: "[1]"}},
		{"float8[]", "payload", map[string]string{"[1, 2.5]": "{1,2.5}", `["x"]`: "!finite"}},
		{"varchar(2)[]", "payload", map[string]string{`["a\"", null]`: `{"a\"",NULL}`, "{b}": "!JSON array", `["abc"]`: "!too long", "null": "NULL"}},
		{"bit(2)", "payload", map[string]string{"10": "10", "101": "!does not match"}},
		{"short DEFAULT 'x'", "payload.v", map[string]string{"{}": "x", `{"v": "abcd"}`: "!too long"}},
		{"stamp", "payload", map[string]string{"1700000000123": "2023-11-14 22:13:20.123+00", "2023-11-14 22:13:20": "!no time zone", "now": "!ISO", "86400": "!ambiguous"}},
		{"timestamp", "payload", map[string]string{"2023-11-14T23:13:20+01:00": "2023-11-14 22:13:20"}},
		{"timestamptz", "ts", map[string]string{"": "2023-11-14 22:13:20.123456+00"}},
		{"bigint", "ts", map[string]string{"": "1700000000123456"}},
		{"real", "payload", map[string]string{"21.3": "21.3", "21.299999237060547": "21.3", "16777217": "!would become"}},
		{"price", "payload", map[string]string{"1.500": "1.50", "1.555": "!rounded", "1000": "!overflow"}},
		{"price[]", "payload", map[string]string{"[[1.5]]": "{{1.50}}", "[1.555]": "!rounded"}},
		{"numeric(5,-2)", "payload", map[string]string{"1200": "1200", "1250": "!rounded"}},
		{"varchar(3)", "payload", map[string]string{"äöü": "äöü", "abc ": "!too long"}},
		{"timestamptz(0)", "payload", map[string]string{"1700000000": "2023-11-14 22:13:20+00", "1700000000.6": "!fraction"}},
		{"date", "payload as time(%Y%m%d, Asia/Tokyo)", map[string]string{"20261227": "2026-12-27"}},
		{"date", "payload", map[string]string{"2026-12-27": "2026-12-27", "01/02/03": "!ISO", "1700000000": "!time of day"}},
		{"interval", "payload", map[string]string{"90 seconds": "00:01:30", "90": "!no unit"}},
		{"numeric[]", "payload", map[string]string{`["1e3"]`: "{1000}", "[" + strings.Repeat(`"1e399",`, 100) + "1]": "!too many digits"}},
		{"mood", "payload", map[string]string{"ok": "ok", "sad": "!invalid input"}},
		{"int NOT NULL DEFAULT 5", "payload.v", map[string]string{"{}": "5"}},
		{"int NOT NULL", "payload.v", map[string]string{"{}": "!NOT NULL"}},
	} {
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
		x.Close()
		if got := s.sql(t, "SELECT coalesce(v::text, 'NULL') FROM "+table+" ORDER BY id"); got != strings.Join(want, "\n") {
			t.Errorf("%s from %s: got %q, want %q", tt.column, tt.source, got, want)
		}
	}
}

// settings: no mistake in the settings or the database blames a record.
func (s server) settings(t *testing.T) {
	s.sql(t, `CREATE TABLE "Plant" (id text UNIQUE, ts timestamptz, topic text, payload text, n int, total int GENERATED ALWAYS AS (n) STORED);
		CREATE TABLE strict (topic text, site text NOT NULL); CREATE UNLOGGED TABLE risky (topic text); CREATE USER guest PASSWORD 'guest-password'`)
	r, table := targettest.Record("a/b", "x"), `table="Plant"`
	s.open(t, "table=Plant").Fails(r, "sink.test.table: the table Plant does not exist", "double quotes")
	s.open(t, "table=a.b.c.d").Fails(r, "sink.test.table: ")
	s.open(t, table, "field.celsius=payload").Fails(r, "sink.test.field.celsius: ", "use one of id, ts, topic")
	s.open(t, table, "field.n=ts").Fails(r, "sink.test.field.n: ")
	s.open(t, table, "field.total=payload").Fails(r, "sink.test.field.total: ")
	s.open(t, "table=strict").Fails(r, "sink.test.field.site: ", "NOT NULL")
	s.open(t, table, "password=wrong").Fails(r, "sink.test.password: ")
	s.open(t, table, "username=guest", "password=guest-password").Fails(r, "GRANT INSERT, SELECT")
	s.open(t, table, "url="+s.url+"x").Fails(r, "create the database")
	s.open(t, table, "url="+s.url+"?default_transaction_read_only=on").Fails(r, "name the primary")
	s.open(t, table, "cafile="+s.Certs.OtherCA).Fails(r, "sink.test.cafile: ")
	targettest.Invalid(t, Driver(), "sink.test.table", "url="+s.url)
	targettest.Invalid(t, Driver(), "sink.test.url", "url="+s.url+"?passfile=/etc/passwd", table)
	targettest.Invalid(t, Driver(), "sink.test.url", "url="+s.url+"?sslmode=maybe", table)

	s.open(t, table, "cafile="+s.Certs.CA, "url="+strings.Replace(s.url, "@", "@127.0.0.1:1,", 1)+"?synchronous_commit=off").Accepts(r, r)
	if got := s.sql(t, `SELECT id, ts IS NOT NULL, topic, payload FROM "Plant"`); got != r.ID+"|t|a/b|x" {
		t.Errorf("columns with the names of sources: got %s", got)
	}
	x := s.open(t, "table=risky")
	if x.Accepts(r); len(x.Target.(target.Warner).Warnings()) != 2 {
		t.Errorf("got the warnings %v", x.Target.(target.Warner).Warnings())
	}
}

func (s server) constraints(t *testing.T) {
	s.sql(t, `CREATE TABLE once (id uuid PRIMARY KEY, payload text UNIQUE CHECK (payload <> 'bad'));
		CREATE TABLE parts (id uuid, ts timestamptz, PRIMARY KEY (id, ts)) PARTITION BY RANGE (ts)`)
	x, r := s.open(t, "table=once"), targettest.Record("t", "a")
	x.Accepts(r)
	x.Accepts(r, targettest.Record("t", "b")) // a repeat that the sink does not expect
	if got := s.sql(t, "SELECT string_agg(payload, '' ORDER BY id) FROM once"); got != "ab" {
		t.Errorf("got %s", got)
	}
	x.Refuses(targettest.Record("t", "a"), "duplicate key") // another message must not pass for a repeat
	x.Refuses(targettest.Record("t", "bad"), "check constraint")

	x = s.open(t, "table=parts")
	if e, ok := errors.AsType[*target.Rejection](x.Send(r)); !ok || !e.Ambiguous {
		t.Errorf("a missing partition: got %v", e)
	}
	s.sql(t, "CREATE TABLE part PARTITION OF parts DEFAULT")
	x.Accepts(r)
	if x.Accepts(r); s.sql(t, "SELECT count(*) FROM parts") != "1" {
		t.Error("the partitioned table has a repeat")
	}
}

func (s server) schemaChanges(t *testing.T) {
	s.sql(t, "CREATE TABLE changing (payload int)")
	x, r := s.open(t, "table=changing"), targettest.Record("t", "21.5")
	x.Refuses(r, "whole number")
	s.sql(t, "ALTER TABLE changing ALTER payload TYPE real")
	x.Accepts(r)
	s.sql(t, "TRUNCATE changing; ALTER TABLE changing ADD site text NOT NULL")
	x.Fails(r, "sink.test.field.site")
	s.sql(t, "ALTER TABLE changing DROP site")
	x.Accepts(r)
	s.sql(t, "DROP TABLE changing")
	x.Fails(r, "sink.test.table")
}

// concurrentChange: a batch that waits for ALTER TABLE is converted for the new type.
func (s server) concurrentChange(t *testing.T) {
	s.sql(t, "CREATE TABLE busy (payload real)")
	x := s.open(t, "table=busy")
	x.Accepts(targettest.Record("t", "1"))
	alter := exec.CommandContext(t.Context(), "psql", "-Xq", s.url, "-c", `ALTER TABLE busy ALTER payload TYPE float8;
		DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP PERFORM pg_sleep(0.01); END LOOP; END $$`)
	if err := alter.Start(); err != nil {
		t.Fatal(err)
	}
	targettest.Eventually(t, "the lock", func() error {
		if s.sql(t, "SELECT 1 FROM pg_locks WHERE relation = 'busy'::regclass AND mode = 'AccessExclusiveLock'") == "" {
			return errors.New("not yet")
		}
		return nil
	})
	x.Accepts(targettest.Record("t", "21.3"))
	if err, got := alter.Wait(), s.sql(t, "SELECT max(payload) FROM busy"); err != nil || got != "21.3" {
		t.Errorf("got %s, %v", got, err)
	}
}

// unusualCodes: triggers and extensions refuse data with codes outside the classes 22 and 23.
func (s server) unusualCodes(t *testing.T) {
	s.sql(t, `CREATE EXTENSION ltree; CREATE EXTENSION hstore; CREATE TABLE watched (payload text, path ltree, pairs hstore);
		CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			ASSERT NEW.payload <> 'assert';
			IF NEW.payload = 'code' THEN RAISE SQLSTATE 'U0001'; END IF;
			SELECT 'x' INTO STRICT NEW.payload WHERE NEW.payload <> 'strict';
			RETURN NEW;
		END $$;
		CREATE TRIGGER watch BEFORE INSERT ON watched FOR EACH ROW EXECUTE FUNCTION watch()`)
	x := s.open(t, "table=watched", "field.payload=payload[0]", "field.path=payload[1]", "field.pairs=payload[2]")
	for _, payload := range []string{`["assert"]`, `["code"]`, `["strict"]`, `["", "a..b"]`, `["", "` + strings.Repeat("a", 2000) + `"]`, `["", "a", "a=>"]`} {
		err := x.Send(targettest.Record("t", payload))
		if e, ok := errors.AsType[*target.Rejection](err); !ok || !e.Ambiguous {
			t.Errorf("%.40s: got %v, want an ambiguous rejection", payload, err)
		}
	}
	x.Accepts(targettest.Record("t", `["", "a.b", "a=>1"]`))
}

// chosenSchema: a publisher that may use only the topic Acme does not reach the schema acme.
func (s server) chosenSchema(t *testing.T) {
	long := strings.Repeat("a", 63)
	for schema, other := range map[string]string{"acme": "Acme", long: long + "b"} {
		s.sql(t, "CREATE SCHEMA "+schema+" CREATE TABLE data (topic text)")
		for _, table := range []string{"{topic}.data", `"{topic}".data`, s.Database + `.{topic}."data"`} {
			x := s.open(t, "table="+table, "destinations=*")
			x.Accepts(x.Rows(schema, "")...)
			x.RefusesRows(x.Rows(other, ""), "does not exist")
		}
	}
}
