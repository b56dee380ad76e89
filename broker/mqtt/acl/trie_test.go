package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
)

func TestGrants_SameAsLinearSearch(t *testing.T) {
	rng := acltest.NewRandom()
	for range 1000 {
		var g Grants
		for range 1 + rng.IntN(60) {
			g.Rules = append(g.Rules, Rule{Filter: rng.Rule(), Read: !rng.OneIn(3), Write: !rng.OneIn(3), Deny: rng.OneIn(3),
				Literal: rng.OneIn(5), QoS: uint8(rng.IntN(9)), OnlyRetained: rng.OneIn(5), OnlyUnretained: rng.OneIn(5)})
		}
		c := g.Compiled()
		for range 30 {
			id, name, filter, qos, retain := rng.Identity(), rng.Name(), rng.Filter(), uint8(rng.IntN(3)), rng.OneIn(2)
			check := func(what string, got int32, matches func(Rule) bool) {
				if want := slices.IndexFunc(g.Rules, matches); want < 0 && got != NoMatch || want >= 0 && int(got) != want {
					t.Fatalf("%+v: %s, QoS %d, retain %t: got %d, want %d of %+v", id, what, qos, retain, got, want, g.Rules)
				}
			}
			hasQoS := func(r Rule) bool { return r.QoS == 0 || r.QoS&(1<<qos) != 0 }
			covers := func(r Rule, topic string) bool {
				return r.Literal && r.Filter == topic || !r.Literal && acltest.Covers(r.Filter, topic, &id)
			}
			reads := func(r Rule, sent string) bool {
				return r.Read && slices.ContainsFunc(slices.Collect(Forms(sent, false)), func(form string) bool {
					return covers(r, form) || r.Deny && !r.Literal && acltest.Overlaps(r.Filter, form, &id)
				})
			}
			q := &Query{ID: (*Identity)(&id)}
			check("publish "+name, c.Publish(q, name, qos, retain), func(r Rule) bool {
				return r.Write && hasQoS(r) && (retain && !r.OnlyUnretained || !retain && !r.OnlyRetained) && covers(r, name)
			})
			check("subscribe "+filter, c.Subscribe(q, filter, qos), func(r Rule) bool { return hasQoS(r) && reads(r, filter) })
			check("receive "+name, c.Receive(q, name), func(r Rule) bool { return !r.Deny && reads(r, name) })
		}
	}
}

func TestGrants_Deliver(t *testing.T) {
	g := Grants{Rules: []Rule{{Filter: "a/plain"}, {Filter: "a/literal/#", Literal: true}, {Filter: "$share/g/a/shared/%u"},
		{Filter: "a/#", Deny: true}, {Filter: "a/late"}, {Filter: "qos", Deny: true, QoS: 1}, {Filter: "eq", Deny: true, Literal: true}, {Filter: "#", Deny: true}}}
	for i := range g.Rules {
		g.Rules[i].Read = true
	}
	for name, want := range map[string]int32{"a/plain": 0, "a/literal/x": 1, "a/shared/ann": 2, "a/shared/bob": 3, "a/late": 3, "qos": NoMatch, "eq": NoMatch, "b": NoMatch} {
		if got := g.Compiled().Deliver(&Query{ID: &Identity{Username: "ann"}}, name); got != want {
			t.Errorf("%s: got rule %d, want %d", name, got, want)
		}
	}
}

// numbered returns n entries in which N is their number. Higher numbers have lower ranks and smaller sizes.
func numbered(n int, filter string) *Trie {
	entries := make([]Entry, n)
	for i := range entries {
		entries[i] = Entry{Filter: strings.ReplaceAll(filter, "N", fmt.Sprint(i)), Kinds: 1, Rank: int32(n - i), SizeBelow: int32(n - i)}
	}
	return new(Compile(entries))
}

func TestTrie_StepsDoNotGrowWithRules(t *testing.T) {
	for _, tt := range []struct{ rule, covered, overlapped string }{
		{"a/a/a/N", "a/a/a/7", "a/+/a/7"},
		{"a/a/a/N", "a/a/a/none", "#"},
		{"+/N/%u/#", "a/7/ann/b", "a/+/ann"},
		{"N/x", "7/y", "+/x"},
		{"same", "same", "+"},
	} {
		for _, n := range []int{100, 20_000} {
			trie, q := numbered(n, tt.rule), Query{ID: &Identity{Username: "ann"}}
			trie.Covering(&q, 1, tt.covered)
			if got := trie.Overlapping(&q, 1, tt.overlapped); got == NoMatch || q.Steps > 15 {
				t.Errorf("%d of %+v: got %d in %d steps", n, tt, got, q.Steps)
			}
		}
	}
}

func TestTrie_MaxSteps(t *testing.T) {
	var branching []Entry
	for i := range 1 << 12 {
		branching = append(branching, Entry{Filter: strings.NewReplacer("0", "a/", "1", "+/").Replace(fmt.Sprintf("%012bx", i)), Kinds: 1})
	}
	for name, lookup := range map[string]func(*Query) int32{
		"branches":    func(q *Query) int32 { return new(Compile(branching)).Covering(q, 1, strings.Repeat("a/", 12)) },
		"siblings":    func(q *Query) int32 { return numbered(5000, "N/x").Overlapping(q, 1, "+/y") },
		"long levels": func(q *Query) int32 { return numbered(50, "N"+strings.Repeat("x", 500)).Overlapping(q, 1, "+/y") },
	} {
		if q := (Query{MaxSteps: 500}); lookup(&q) != Exhausted || q.Steps > 550 {
			t.Errorf("%s: not ended after %d steps", name, q.Steps)
		}
		if got := lookup(new(Query)); got != NoMatch {
			t.Errorf("%s: got %d without a limit", name, got)
		}
	}
}

func TestTrie_DeepFilters(t *testing.T) {
	trie := numbered(2, "N"+strings.Repeat("/+", 30_000))
	if got := trie.Covering(new(Query), 1, "1"+strings.Repeat("/a", 30_000)); got != 1 || len(trie.nodes) != 3 {
		t.Errorf("got %d with %d nodes", got, len(trie.nodes))
	}
}

func TestShape(t *testing.T) {
	if Shape("a/+/b") != Shape("cc/+/d/e/#") || Shape("a/+") == Shape("+/a") || Shape("a/+") == Shape("a/%u") {
		t.Error("the shape must depend only on the levels of + and of each placeholder")
	}
}

func BenchmarkCompileGrants(b *testing.B) {
	g := Grants{Rules: []Rule{{Filter: "devices/%u/up/#", Write: true}, {Filter: "devices/%u/down/#", Read: true}, {Filter: "news/+", Read: true}}}
	b.ReportAllocs()
	for b.Loop() {
		g.Compiled()
	}
}
