package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

// animal is a row. The age of some is unknown.
type animal struct {
	name string
	legs int
	tame bool
	age  int // -1 = missing
}

func (a animal) Value(field int) Value {
	switch field {
	case 0:
		return String(a.name)
	case 1:
		return Int(a.legs)
	case 2:
		return Bool(a.tame)
	}
	if a.age < 0 {
		return Value{}
	}
	return Int(a.age)
}

func (a animal) Exists() bool { return true }

func source(list []animal) Source {
	return Source{Name: "animals", All: []string{"name", "legs"}, Key: []string{"name"},
		Fields: []Field{{"name", Text}, {"legs", Number}, {"tame", Flag}, {"age", Number}},
		Scan: func(ctx context.Context, p *Plan, f func(Row) bool) error {
			only, one := p.Exactly(0)
			for _, a := range list {
				if (!one || a.name == only) && !f(a) {
					break
				}
			}
			return ctx.Err()
		}}
}

var zoo = []animal{{"cat", 4, true, 3}, {"ant", 6, false, -1}, {"hen", 2, true, 1}, {"dog", 4, true, 9}, {"bee", 6, false, 0}, {"fox", 4, false, 2}}

func ask(t *testing.T, text string) string {
	t.Helper()
	return askNodes(t, text, zoo)
}

// askNodes queries a cluster in which each node has a different list. The column with the node's
// name is left out.
func askNodes(t *testing.T, text string, lists ...[]animal) string {
	t.Helper()
	x := nodes{}
	for i, list := range lists {
		r := admin.NewRegistry()
		if err := r.Add(Command([]Source{source(list)})); err != nil {
			t.Fatal(err)
		}
		x[fmt.Sprint("node", i)] = r
	}
	r := x["node0"]
	delete(x, "node0")
	r.Join("node0", x)
	c, err := r.Parse([]string{"query", text})
	if err != nil {
		t.Fatal(err)
	}
	res, err := r.Execute(t.Context(), c)
	if err != nil {
		return err.Error()
	}
	table := res.(admin.Table)
	var out []string
	for _, r := range table.Rows {
		if table.Columns[0] == "node" {
			r = r[1:]
		}
		out = append(out, strings.Trim(fmt.Sprint(r), "[]"))
	}
	return strings.Join(append(out, table.Note), "|")
}

// nodes are the other nodes of a cluster.
type nodes map[string]*admin.Registry

func (n nodes) Others() []string { return slices.Sorted(maps.Keys(n)) }

func (n nodes) Run(ctx context.Context, node string, words []string) (admin.Result, error) {
	c, err := n[node].Parse(words)
	if err != nil {
		return nil, err
	}
	return n[node].ExecuteLocal(ctx, c)
}

func (n nodes) Follow(context.Context, string, []string, io.Writer) error {
	return errors.ErrUnsupported
}

// TestNodes: a query to a cluster has the same result as a query to one node that has all the rows.
func TestNodes(t *testing.T) {
	rnd := rand.New(rand.NewSource(1))
	for range 300 {
		all, parts := make([]animal, rnd.Intn(60)), make([][]animal, 3)
		for i := range all {
			all[i] = animal{fmt.Sprint("animal ", i), rnd.Intn(4), rnd.Intn(2) > 0, rnd.Intn(5) - 1}
			n := rnd.Intn(3)
			parts[n] = append(parts[n], all[i])
		}
		rows := fmt.Sprintf(" LIMIT %d OFFSET %d", rnd.Intn(20), rnd.Intn(20))
		for _, text := range []string{
			"SELECT name, age FROM animals",
			"SELECT age, name FROM animals WHERE legs > 1 ORDER BY age DESC, tame",
			"SELECT COUNT(*) FROM animals WHERE tame = true",
			"SELECT legs, COUNT(*), age FROM animals GROUP BY age, legs ORDER BY COUNT(*) DESC",
			"SELECT legs FROM animals GROUP BY legs, tame ORDER BY tame DESC",
			"SELECT COUNT(*) FROM animals GROUP BY age",
		} {
			if got, want := askNodes(t, text+rows, parts...), askNodes(t, text+rows, all); got != want {
				t.Fatalf("%s:\n got %s\nwant %s", text+rows, got, want)
			}
		}
	}
}

func TestParse_Answers(t *testing.T) {
	for _, x := range []struct{ text, want string }{
		{"SELECT name FROM animals", "ant|bee|cat|dog|fox|hen|"},
		{"select * from animals where legs = 4", "cat 4|dog 4|fox 4|"},
		{"SELECT name FROM animals WHERE legs = 4 AND NOT tame = true", "fox|"},
		{"SELECT name FROM animals WHERE legs = 2 OR legs = 4 AND age > 2", "cat|dog|hen|"},
		{"SELECT name FROM animals WHERE (legs = 2 OR legs = 4) AND age =< 2", "fox|hen|"},
		{"SELECT name FROM animals WHERE age >= 0 AND age != 9 AND age <> 3", "bee|fox|hen|"},
		{"SELECT name FROM animals WHERE name MATCH \"^[ab]\"", "ant|bee|"},
		{"SELECT name FROM animals WHERE name MATCH \"o\"", "dog|fox|"},
		{"SELECT name FROM animals WHERE name NOT MATCH '^[a-e]'", "fox|hen|"},
		{"SELECT name FROM animals WHERE name IN (cat, \"dog\", 'ape')", "cat|dog|"},
		{"SELECT name FROM animals WHERE legs NOT IN (4,6)", "hen|"},
		{"SELECT name FROM animals WHERE name=\"ant\"", "ant|"},
		{"SELECT name, age FROM animals ORDER BY age DESC LIMIT 2", "dog 9|cat 3|4 more rows; a limit of 0 shows all"},
		{"SELECT name FROM animals ORDER BY age LIMIT 2 OFFSET 1", "bee|hen|3 more rows; a limit of 0 shows all"},
		{"SELECT name FROM animals ORDER BY legs DESC, age LIMIT 0 ROWTIMEOUT 100", "ant|bee|fox|cat|dog|hen|"},
		{"SELECT name FROM animals LIMIT 5 OFFSET 9", ""},
		{"SELECT COUNT(*) FROM animals WHERE tame = true", "3|"},
		{"SELECT COUNT(*) FROM animals WHERE legs = 100", "0|"},
		{"SELECT legs, COUNT(*) FROM animals GROUP BY legs ORDER BY COUNT(*) DESC", "4 3|6 2|2 1|"},
		{"SELECT legs FROM animals GROUP BY legs, tame", "2|4|4|6|"},
	} {
		if got := ask(t, x.text); got != x.want {
			t.Errorf("%s:\n got %s\nwant %s", x.text, got, x.want)
		}
	}
}

func TestParse_Errors(t *testing.T) {
	for _, x := range []struct{ text, want string }{
		{"", "expected SELECT at the end"},
		{"SELECT name", "FROM at the end"},
		{"SELECT name FROM animal", `unknown source "animal", did you mean "animals"?`},
		{"SELECT nme FROM animals", `no field "nme", did you mean "name"?`},
		{"SELECT name legs FROM animals", "expected a comma or FROM at character 13"},
		{"SELECT name FROM animals WHERE legs = many", "legs=many: the field is a number"},
		{"SELECT name FROM animals WHERE tame = perhaps", "true or false"},
		{"SELECT name FROM animals WHERE name = \"a", "quote at character 39"},
		{"SELECT name FROM animals WHERE name MATCH \"[\"", "missing closing ]"},
		{"SELECT name FROM animals WHERE name LIKE \"a\"", "MATCH or IN at character 37 (LIKE"},
		{"SELECT name FROM animals WHERE (legs = 1", ") at the end"},
		{"SELECT name FROM animals WHERE " + strings.Repeat("(", 200), "nested more than 100 deep"},
		{"SELECT name FROM animals LIMIT -1", "expected a number"},
		{"SELECT name FROM animals LIMIT 1 2", "or the end at character 34"},
		{"SELECT name, COUNT(*) FROM animals", "GROUP BY must list it"},
		{"SELECT name FROM animals ORDER BY COUNT(*)", "needs GROUP BY"},
	} {
		if got := ask(t, x.text); !strings.Contains(got, x.want) || !strings.HasPrefix(got, "usage: ") {
			t.Errorf("%s:\n got %s\nwant %s", x.text, got, x.want)
		}
	}
}

// TestLimit compares the rows kept under a limit with those of a full sort.
func TestLimit(t *testing.T) {
	rnd := rand.New(rand.NewSource(1))
	for range 200 {
		list := make([]animal, rnd.Intn(60))
		for i := range list {
			list[i] = animal{fmt.Sprint(rnd.Intn(100)), rnd.Intn(4), rnd.Intn(2) > 0, rnd.Intn(5) - 1}
		}
		run := func(limit int) [][]any {
			q, err := Parse(fmt.Sprintf("SELECT name, age, legs FROM animals WHERE legs > 0 ORDER BY age DESC, legs LIMIT %d", limit), []Source{source(list)})
			if err != nil {
				t.Fatal(err)
			}
			table, err := q.Run(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return table.Rows
		}
		all, limit := run(0), 1+rnd.Intn(20)
		if got, want := fmt.Sprint(run(limit)), fmt.Sprint(all[:min(limit, len(all))]); got != want {
			t.Fatalf("limit %d:\n got %s\nwant %s", limit, got, want)
		}
		if !slices.IsSortedFunc(all, func(a, b []any) int { return ageOf(b) - ageOf(a) }) {
			t.Fatal("not in order:", all)
		}
	}
}

func ageOf(row []any) int {
	if row[1] == nil {
		return -1
	}
	return int(row[1].(int64))
}

func TestCommand_Words(t *testing.T) {
	r := admin.NewRegistry()
	if err := r.Add(Command([]Source{source(zoo)})); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"query", "SELECT name FROM animals WHERE name=\"ant\" AND age != -1"},
		{"query", "SELECT", "name", "FROM", "animals", "WHERE", "legs=6", "AND", "name", "<", "b"},
	} {
		c, err := r.Parse(line)
		if err != nil {
			t.Fatal(err)
		}
		res, err := r.Execute(t.Context(), c)
		var out bytes.Buffer
		if err == nil {
			err = admin.WriteJSON(&out, res)
		}
		if want := `{"type":"table","table":[{"name":"ant"}]}` + "\n"; err != nil || out.String() != want {
			t.Errorf("%q: got %v %s, want %s", line, err, &out, want)
		}
	}
}

// TestMatches: a condition gives the same result as the expression that it is made from.
func TestMatches(t *testing.T) {
	s := source(nil)
	texts := []string{"", "a", "ab", "abab", "client-9", "CLIENT-9", "client-99", "x-client-9x", "a\nb", "\xff9", "é9"}
	for _, expr := range []string{"ab", "^ab$", "9$", "^client-9", "(?i)client-9", "(ab)+", "a|9", "client-[0-9]+x", "x?client", "(?:client)-9", "a.b", "(?s)a.b", "é9", "[a]b", "\\x{ff}9", "ab{0}", "^$", "(?i:c)lient-9"} {
		c, err := s.matches(0, expr)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range texts {
			if got, want := c.compares(t.Context(), String(text)), regexp.MustCompile(expr).MatchString(text); got != want {
				t.Errorf("%q matches %q: got %t, part %q", expr, text, got, c.part)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("SELECT name, COUNT(*) FROM animals WHERE (legs IN (1,2) OR name MATCH \"a\") GROUP BY name ORDER BY name DESC LIMIT 3")
	f.Fuzz(func(t *testing.T, text string) {
		if q, err := Parse(text, []Source{source(zoo)}); err == nil {
			if _, err := q.Run(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}
