//go:build integration

package delivery

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// database is PostgreSQL, with psql as its reader.
type database struct {
	*dbtest.Server
	t *testing.T
}

func startDatabase(t *testing.T) database { return database{dbtest.Postgres(t), t} }

func (d database) url() string {
	return fmt.Sprintf("postgres://%s:%s@%s/%s", d.User, d.Password, d.Address(), d.Database)
}

// sql runs statements, and returns the rows of the last one.
func (d database) sql(statements string) string {
	d.t.Helper()
	out, err := exec.Command(e2etest.Tool(d.t, "psql"), "-XAtq", "-c", statements, d.url()).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", statements, err, out)
	}
	return strings.TrimSpace(string(out))
}

// postgresSink is a sink that writes the number of each message to a table.
func postgresSink(t *testing.T) destination {
	d := startDatabase(t)
	d.sql("CREATE TABLE readings (id uuid PRIMARY KEY, ts timestamptz NOT NULL, n int NOT NULL)")
	return destination{
		name:        "PostgreSQL",
		settings:    []string{"sink.db.topic=load/+", "sink.db.url=" + d.url(), "sink.db.table=readings", "sink.db.field.n=payload"},
		exactlyOnce: true,
		stop:        d.Stop,
		start:       d.Start,
		received: func() (list []int) {
			for line := range strings.FieldsSeq(d.sql("SELECT n FROM readings")) {
				n, _ := strconv.Atoi(line)
				list = append(list, n)
			}
			return list
		},
		plant: func(lost, repeated int) {
			d.sql(fmt.Sprintf("DELETE FROM readings WHERE n = %d; INSERT INTO readings VALUES (gen_random_uuid(), now(), %d)", lost, repeated))
		},
	}
}
