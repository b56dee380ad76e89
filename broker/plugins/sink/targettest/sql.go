package targettest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Database is an SQL server under test.
type Database struct {
	// Open returns a target with further settings.
	Open func(t *testing.T, settings ...string) *Target
	// Query runs statements, and returns a line for each row, with | between the values.
	Query func(t *testing.T, statements string) string
	// Dialect replaces the types $ID, $TIME, $KEY (an exact text) and $FOLDING (one that ignores case), and $WIDEN, which
	// makes the column v a double.
	Dialect *strings.Replacer
}

// Run tests what all SQL targets promise.
func (d Database) Run(t *testing.T) {
	t.Run("widened column", d.widened)
	t.Run("upsert", d.upsert)
	t.Run("upsert by date", d.upsertByDate)
	t.Run("rows and tables", d.rows)
}

func (d Database) expect(t *testing.T, statements, want string) {
	t.Helper()
	if got := d.Query(t, d.Dialect.Replace(statements)); got != want {
		t.Errorf("%s: got %q, want %q", statements, got, want)
	}
}

func (d Database) widened(t *testing.T) {
	d.expect(t, "CREATE TABLE widened (id $ID PRIMARY KEY, v float4)", "")
	x, large := d.Open(t, "table=widened", "field.v=payload"), Record("t", "1234567.891")
	x.Refuses(large, "would become 1234567.875")
	x.Accepts(Record("t", "1"))
	d.expect(t, "ALTER TABLE widened $WIDEN, ADD topic text", "")
	x.Accepts(Record("t", "21.3")) // it fits the old type too
	x.Accepts(large)
	d.expect(t, "SELECT v FROM widened WHERE topic = 't' ORDER BY v", "21.3\n1234567.891")
}

func (d Database) upsert(t *testing.T) {
	d.expect(t, `CREATE TABLE latest (ts $TIME, id $ID, topic $KEY, mountpoint $KEY, v int UNIQUE, PRIMARY KEY (mountpoint, topic));
		CREATE TABLE folding (topic $FOLDING PRIMARY KEY, ts $TIME, id $ID); CREATE TABLE unordered (topic $KEY PRIMARY KEY, ts $TIME)`, "")
	x := d.Open(t, "table=latest", "upsert_key=topic,mountpoint", "field.ts=payload[0] as time(s)", "field.v=payload[1]")
	all := []*target.Record{Record("a", "[10, 1]"), Record("a", "[30, 2]"), Record("a", "[30, 3]"), Record("a", "[20, 4]"), Record("A", "[5, 5]")}
	for seed := range 12 { // in any order, in any batches, and repeated
		list := slices.Repeat(all, 1+seed%2)
		rand.New(rand.NewPCG(uint64(seed), 0)).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		for batch := range slices.Chunk(list, 1+seed/2) {
			x.Accepts(batch...)
		}
		d.expect(t, "SELECT topic, v FROM latest ORDER BY v; DELETE FROM latest", "a|3\nA|5")
	}
	x.Accepts(all...)
	x.Refuses(Record("b", "[40, 3]"), "duplicate key")
	x.Refuses(Record("a", "[null, 6]"), "no such value")
	x.Refuses(Record("a", fmt.Sprintf("[%d, 6]", time.Now().Unix()+7200)), "max_ahead")
	_ = x.Send(Record("a ", "[40, 7]")) // another key, or invalid
	d.expect(t, "SELECT topic, v FROM latest WHERE v < 7 ORDER BY v", "a|3\nA|5")
	d.Open(t, "table=folding", "upsert_key=topic").Fails(all[0], "such as a and A")
	d.Open(t, "table=unordered", "upsert_key=topic").Fails(all[0], "add the column id")
	d.Open(t, "table=latest", "upsert_key=topic").Fails(all[0], "no unique index")
}

func (d Database) upsertByDate(t *testing.T) {
	d.expect(t, "CREATE TABLE daily (topic $KEY PRIMARY KEY, id $ID, ts date)", "")
	x := d.Open(t, "table=daily", "upsert_key=topic", "field.ts=payload")
	x.Accepts(Record("a", time.Now().UTC().Add(14*time.Hour).Format(time.DateOnly))) // today in Kiribati
	x.Refuses(Record("a", "2999-01-01"), "max_ahead")
}

func (d Database) rows(t *testing.T) {
	d.expect(t, "CREATE TABLE part_a (id $ID PRIMARY KEY, v int UNIQUE); CREATE TABLE part_b (id $ID PRIMARY KEY, v int CHECK (v > 0))", "")
	x := d.Open(t, "table=part_{row_key}", "destinations=part_*", "rows=payload", "field.v=row")
	good, missing := x.Rows("t", `{"a": 1, "b": 2}`), x.Rows("t", `{"a": 3, "c": 4}`)
	for range 2 {
		if err := x.Send(slices.Concat(missing, good)...); err != nil || good[0].Invalid != nil || missing[0].Invalid == nil {
			t.Errorf("got %v, %v, %v", err, good[0].Invalid, missing[0].Invalid)
		}
	}
	for payload, want := range map[string]string{`{"a": 5, "b": 0.5}`: "row 2: ", `{"a": 5, "b": 0}`: "part_b", `{"a": 1}`: "duplicate key", `{"A": 5}`: "exist"} {
		x.RefusesRows(x.Rows("t", payload), want)
	}
	for _, n := range []int{59, 200} { // too long for the name of a file, and of a table
		x.RefusesRows(x.Rows("t", `{"`+strings.Repeat("-", n)+`": 5}`), "sink.test.table")
	}
	rows := x.Rows("t", `{"a": "6"}`)
	if got, err := x.Target.(target.Previewer).Preview(t.Context(), rows); err != nil || len(got) != 1 || !strings.HasSuffix(got[0], " v=6") {
		t.Errorf("preview: got %q, %v", got, err)
	}
	d.expect(t, "SELECT v FROM part_a; SELECT v FROM part_b; CREATE TABLE part_c (v int)", "1\n2")
	x.Accepts(missing...)
	x.Accepts(x.Rows("t", `{"b": 1`+strings.Repeat(`, "b": 1`, 29998)+"}")...)
	d.expect(t, "SELECT v FROM part_c; SELECT count(*) FROM part_b", "4\n30000")
}
