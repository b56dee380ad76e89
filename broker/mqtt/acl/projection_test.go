package acl

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
)

func TestProjection_ChangesNoResult(t *testing.T) {
	rng, names, projections := acltest.NewRandom(), strings.Fields("c d e f g aa abc b1 b2"), 0
	for range 300 {
		entries := make([]Entry, 1+rng.IntN(300))
		for i := range entries {
			entries[i] = Entry{Filter: rng.Rule(append(names, "a%c", "%ub")...), Syntax: Syntax(rng.IntN(5)), Kinds: Kinds(1 + rng.IntN(7)),
				Rank: rng.Int32N(1000), SizeBelow: rng.Int32N(4)}
		}
		plain := Compile(entries)
		indexed, added := CompileOverlapping(entries, 3)
		projections += added
		for range 100 {
			q, kind, filter := &Query{ID: new(Identity(rng.Identity())), Size: rng.IntN(4)}, Kinds(1+rng.IntN(2)), rng.Filter(append(names, "+", "+", "+")...)
			if got, want := indexed.Overlapping(q, kind, filter), plain.Overlapping(q, kind, filter); got != want {
				t.Fatalf("%+v overlaps %s: got %d, want %d of %+v", q.ID, filter, got, want, entries)
			}
			if got, want := indexed.Covering(q, 4, filter), plain.Covering(q, 4, filter); got != want {
				t.Fatalf("%+v covers %s: got %d, want %d of %+v", q.ID, filter, got, want, entries)
			}
		}
	}
	if projections == 0 {
		t.Error("no trie had a projection")
	}
}

func TestProjection_StepsDoNotGrowWithDenyRules(t *testing.T) {
	for name, rule := range map[string]func(i int) string{
		"devices":          func(i int) string { return fmt.Sprintf("devices/d%d/secret", i) },
		"sites":            func(i int) string { return fmt.Sprintf("site%d/devices/%d/secret", i%100, i) },
		"nothing repeats":  func(i int) string { return fmt.Sprintf("%d/%x/%o", i, i, i) },
		"all combinations": func(i int) string { return fmt.Sprintf("%d/%d/%d/%d/%d/x", i&7, i>>3&7, i>>6&7, i>>9&7, i>>12) },
		"wildcards":        func(i int) string { return fmt.Sprintf("+/%d/%%u/x", i) },
	} {
		var g Grants
		for i := range 1 << 15 {
			g.Rules = append(g.Rules, Rule{Filter: rule(i), Read: true, Deny: true})
		}
		c, levels := g.Compiled(), strings.Split(rule(77), "/")
		for wildcards := range 1 << (len(levels) - 1) {
			filter := ""
			for i, level := range levels[:len(levels)-1] {
				if wildcards>>i&1 != 0 {
					level = "+"
				}
				filter += level + "/"
			}
			q := Query{ID: &Identity{Username: "ann"}}
			if got := c.Subscribe(&q, filter+"status", 1); got != NoMatch || q.Steps > 40 {
				t.Errorf("%s, %sstatus: got %d in %d steps", name, filter, got, q.Steps)
			}
		}
	}
}

func TestProjection_MemoryIsBounded(t *testing.T) {
	entries := make([]Entry, 2000)
	for i := range entries {
		entries[i] = Entry{Filter: strings.Repeat(fmt.Sprint(i, "/"), 20), Kinds: 1}
	}
	trie, added := CompileOverlapping(entries, 1)
	nodes := (cap(trie.nodes) - cap(Compile(entries).nodes)) * int(unsafe.Sizeof(node{}))
	if nodes > added || added > len(entries)*MaxProjectionBytes {
		t.Errorf("%d bytes of further nodes, reported as %d", nodes, added)
	}
}

// BenchmarkCompile_Comb has rules of which one branches off at each level.
func BenchmarkCompile_Comb(b *testing.B) {
	entries := make([]Entry, 290)
	for i := range entries {
		entries[i] = Entry{Filter: strings.Repeat("/", i) + "x", Kinds: 1, Rank: int32(i)}
	}
	for b.Loop() {
		CompileOverlapping(entries, 1)
	}
}
