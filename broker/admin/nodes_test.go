package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// fakeNodes are the registries of other nodes by name. A nil one does not answer.
type fakeNodes map[string]*Registry

func (f fakeNodes) Others() (names []string) {
	for n := range f {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

func (f fakeNodes) Run(ctx context.Context, node string, words []string) (Result, error) {
	if f[node] == nil {
		return nil, errors.New("the link is down")
	}
	c, err := f[node].Parse(words)
	if err != nil {
		return Alert{err.Error()}, nil
	}
	res, err := f[node].ExecuteLocal(ctx, c)
	if err != nil {
		return Alert{err.Error()}, nil
	}
	return res, nil
}

// node is the registry of a node with one client.
func node(t *testing.T, name, client string) *Registry {
	t.Helper()
	r := NewRegistry()
	end := func(_ context.Context, c *Call) (Result, error) {
		if c.Arg("id") != client {
			return nil, fmt.Errorf("%w: %s", ErrNotFound, c.Arg("id"))
		}
		return Text("Done by " + name), nil
	}
	err := r.Add(
		Command{Path: "session show", Doc: "d", Scope: ScopeAll, Flags: []Flag{{Name: "like", Kind: FlagOptional}}, Run: func(_ context.Context, c *Call) (Result, error) {
			if v, _ := c.Flag("like"); v == "[" {
				return nil, fmt.Errorf("%w: bad", ErrUsage)
			}
			return Table{Columns: []string{"client_id"}, Rows: [][]any{{client}}}, nil
		}},
		Command{Path: "alarm show", Doc: "d", Scope: ScopeAllByDefault, Run: func(context.Context, *Call) (Result, error) { return Text(client), nil }},
		Command{Path: "audit show", Doc: "d", Scope: ScopeAll, Timeline: "time", Run: func(context.Context, *Call) (Result, error) {
			t := Table{Columns: []string{"time"}}
			for i := range 3 {
				t.Rows = append(t.Rows, []any{time.Unix(int64(100*i+len(client)), 0).UTC()})
			}
			return t, nil
		}},
		Command{Path: "session disconnect", Doc: "d", Scope: ScopeAny, Args: []Arg{{Name: "id"}}, Run: end},
		Command{Path: "session end", Doc: "d", Scope: ScopeAny, Idempotent: true, Args: []Arg{{Name: "id"}}, Run: end},
		Command{Path: "set", Doc: "d", Scope: ScopeSelected, FreeArgs: true, Run: func(_ context.Context, c *Call) (Result, error) {
			if c.Arg("k") == "bad" {
				return nil, errors.New("refused")
			}
			return Text(fmt.Sprint(name, " ", c.Arg("k"))), nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestArrange: the rows of several nodes are merged in one order, up to the limit.
func TestArrange(t *testing.T) {
	list := func(o Order, keys ...any) Table {
		o.Total += len(keys)
		x := Table{Columns: []string{"n"}, Order: &o}
		for _, k := range keys {
			x.Rows, x.Order.Keys = append(x.Rows, []any{k}), append(x.Order.Keys, []any{k})
		}
		return x
	}
	up, down, sum := []bool{false}, []bool{true}, []int{0, 1}
	for _, x := range []struct {
		a, b Table
		want string
	}{
		{list(Order{Down: down, Limit: 3}, int64(9), int64(5), int64(1)), list(Order{Down: down, Limit: 3}, 7, 6), "[[a 9] [b 7] [b 6]]2 more rows; a limit of 0 shows all"},
		{list(Order{Down: down, Limit: 2, Offset: 1, Total: 9}, int64(9), int64(5), int64(1)), list(Order{Down: down, Limit: 2, Offset: 1}, 7), "[[b 7] [a 5]]10 more rows; a limit of 0 shows all"},
		{list(Order{Down: up}, nil, "a", "c"), list(Order{Down: up}, "b", int64(1), true), "[[a <nil>] [a a] [b b] [a c] [b 1] [b true]]"},
		{list(Order{Down: up}), list(Order{Down: up}, false, true), "[[b false] [b true]]"},
		{list(Order{Down: up, Sums: sum}, int64(3)), list(Order{Down: up, Sums: sum}, 4), "[[7]]"},
		{list(Order{Down: up, Same: true}, "x", "y"), list(Order{Down: up, Same: true}, "x", "y"), "[[x] [y]]"},
	} {
		got := merge([]Reply{{Node: "a", Result: x.a}, {Node: "b", Result: x.b}})
		got.cut()
		if s := fmt.Sprint(got.Rows) + got.Note; s != x.want {
			t.Errorf("got %s, want %s", s, x.want)
		}
	}
}

// TestMerge_Columns: the merged table also has columns that only one node knows.
func TestMerge_Columns(t *testing.T) {
	got := merge([]Reply{{Node: "a", Result: Table{Columns: []string{"path", "x"}, Rows: [][]any{{"s", 1}}}}, {Node: "b", Result: Table{Columns: []string{"path", "y"}, Rows: [][]any{{"s", 2}}}}})
	if s := fmt.Sprint(got.Columns, got.Rows); s != "[node path x y] [[a s 1 <nil>] [b s <nil> 2]]" {
		t.Errorf("got %s", s)
	}
}

func TestScopeAny_ReportsTheErrorOfAnotherNode(t *testing.T) {
	r, owner := node(t, "a", "one"), NewRegistry()
	refuse := func(context.Context, *Call) (Result, error) { return nil, errors.New("refused") }
	if err := owner.Add(Command{Path: "session end", Doc: "d", Scope: ScopeAny, Args: []Arg{{Name: "id"}}, Run: refuse}); err != nil {
		t.Fatal(err)
	}
	r.Join("a", fakeNodes{"b": owner, "c": node(t, "c", "three")})
	c, err := r.Parse([]string{"session", "end", "id=two"})
	if err != nil {
		t.Fatal(err)
	}
	if res, err := r.Execute(t.Context(), c); err == nil || err.Error() != "b: refused" {
		t.Errorf("got %v, %v", res, err)
	}
}

func TestNodes(t *testing.T) {
	r := node(t, "a", "one")
	f := func(want string, words ...string) {
		t.Helper()
		c, err := r.Parse(words)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if res, err := r.Execute(t.Context(), c); err != nil {
			out.WriteString(err.Error())
		} else if err := WriteJSON(&out, res); err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(out.String()); got != want {
			t.Errorf("%q:\n got %s\nwant %s", words, got, want)
		}
	}
	r.Join("a", nil)
	f(`{"type":"table","table":[{"client_id":"one"}]}`, "session", "show")
	f(`not found: two`, "session", "disconnect", "id=two")
	f(`{"type":"text","text":"a 1"}`, "set", "k=1", "--all")

	r.Join("a", fakeNodes{"b": node(t, "b", "two"), "c": node(t, "c", "three")})
	f(`{"type":"table","table":[{"node":"a","client_id":"one"},{"node":"b","client_id":"two"},{"node":"c","client_id":"three"}]}`, "session", "show")
	f(`{"type":"table","table":[{"node":"a","time":"1970-01-01T00:00:03"},{"node":"b","time":"1970-01-01T00:00:03"},{"node":"c","time":"1970-01-01T00:00:05"},`+
		`{"node":"a","time":"1970-01-01T00:01:43"},{"node":"b","time":"1970-01-01T00:01:43"},{"node":"c","time":"1970-01-01T00:01:45"},`+
		`{"node":"a","time":"1970-01-01T00:03:23"},{"node":"b","time":"1970-01-01T00:03:23"},{"node":"c","time":"1970-01-01T00:03:25"}]}`, "audit", "show")
	f(`{"type":"text","text":"Done by a"}`, "session", "disconnect", "id=one")
	f(`{"type":"text","text":"Done by c"}`, "session", "disconnect", "id=three")
	f(`not found: four`, "session", "disconnect", "id=four")
	f(`{"type":"text","text":"Done"}`, "session", "end", "id=four")
	f(`{"type":"text","text":"a 1"}`, "set", "k=1")
	f(`{"type":"text","text":"b 1"}`, "set", "k=1", "--node=b")
	f(`{"type":"text","text":"b 1"}`, "set", "k=1", "-n", "b")
	f(`{"type":"table","table":[{"node":"a","result":"a 1"},{"node":"b","result":"b 1"},{"node":"c","result":"c 1"}]}`, "set", "k=1", "-a")
	f(`{"type":"table","table":[{"node":"a","result":"a 1"},{"node":"b","result":"b 1"},{"node":"c","result":"c 1"}]}`, "set", "k=1", "--all")
	f(`{"type":"table","table":[{"node":"a","result":"one"},{"node":"b","result":"two"},{"node":"c","result":"three"}]}`, "alarm", "show")
	f(`{"type":"text","text":"one"}`, "alarm", "show", "--all=false")
	f(`{"type":"text","text":"two"}`, "alarm", "show", "--node=b")
	f(`usage: unknown node "another"; valid: a, b, c`, "set", "k=1", "--node=another")
	f(`a: usage: bad`, "session", "show", "--like=[")

	// A node that does not answer is always named.
	r.Join("a", fakeNodes{"b": nil, "c": node(t, "c", "three")})
	f(`{"type":"table","table":[{"node":"a","client_id":"one"},{"node":"c","client_id":"three"}],"note":"b: no answer: the link is down"}`, "session", "show")
	f(`{"type":"text","text":"Done by c"}`, "session", "disconnect", "id=three")
	f(`not found: two; b: no answer: the link is down`, "session", "disconnect", "id=two")
	f(`not found: two; b: no answer: the link is down`, "session", "end", "id=two")
	f(`b: no answer: the link is down`, "set", "k=1", "--node=b")
	f(`{"type":"table","table":[],"note":"a: refused\nb: no answer: the link is down\nc: refused"}`, "set", "k=bad", "--all")
}

func TestRemovedCommand(t *testing.T) {
	r := node(t, "a", "one")
	if err := r.Add(Command{Path: "node upgrade", Removed: "install the new package"}); err != nil {
		t.Fatal(err)
	}
	c, err := r.Parse([]string{"node", "upgrade", "--upgrade-now"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Execute(t.Context(), c); err == nil || err.Error() != "node upgrade: install the new package" {
		t.Error(err)
	}
	if help, err := r.Help(nil); err != nil || strings.Contains(string(help), "upgrade") {
		t.Error(err, help)
	}
}

// TestExecuteLocal_Panic: a bug in a command does not end the node.
func TestExecuteLocal_Panic(t *testing.T) {
	var logged bytes.Buffer
	r := NewRegistry()
	r.Log = slog.New(slog.NewTextHandler(&logged, nil))
	c := &Call{Command: &Command{Run: func(context.Context, *Call) (Result, error) { panic("planted") }}}
	if _, err := r.ExecuteLocal(t.Context(), c); err == nil || !strings.Contains(logged.String(), "planted") {
		t.Errorf("got %v, and the log %q", err, &logged)
	}
}
