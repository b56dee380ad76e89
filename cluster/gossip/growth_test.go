package gossip

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"
)

// counted is a Storage that counts lookups.
type counted struct {
	Memory
	lookups int
}

func (c *counted) Get(l Log, k Kind, key string) (Record, bool) {
	c.lookups++
	return c.Memory.Get(l, k, key)
}

func (c *counted) Versions(dst []Version, k Kind, key string) []Version {
	c.lookups++
	return c.Memory.Versions(dst, k, key)
}

// TestGrowth_Record: the work for a record of another node does not depend on the number of members.
func TestGrowth_Record(t *testing.T) {
	lookups := func(size Node) int {
		now, st := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), &counted{}
		table := New(now, Config{Self: 1, Incarnation: 1, Rand: rand.New(rand.NewPCG(1, 2))}, st)
		var members []Node
		for n := range size {
			members = append(members, n+1)
		}
		table.Members(now, members)
		receive := func(from Node, seq Seq) {
			r := Record{Seq: seq, Kind: kindKept, Key: from.String(), Stamp: Stamp{Clock: table.Clock(now), Node: from}}
			if err := table.Receive(now, from, &Records{Log: Log{from, true}, Prev: seq - 1, Last: seq, Records: []Record{r}}); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range members[1:] {
			table.Connected(n)
			receive(n, 1)
		}
		table.Notify(func(Node) {}) // all stay pending, as behind slow links
		st.lookups = 0
		receive(2, 2)
		var visited []Node
		if table.Notify(func(n Node) { visited = append(visited, n) }); !slices.Equal(visited, []Node{2}) {
			t.Errorf("a record from node 2 wakes the links to %v", visited)
		}
		return st.lookups
	}
	if few, many := lookups(3), lookups(50); few == 0 || many != few {
		t.Errorf("a record takes %d lookups with 3 members, and %d with 50", few, many)
	}
}

// TestGrowth_RepeatedDeletion: deletions of one key do not add up while they cannot be forgotten.
func TestGrowth_RepeatedDeletion(t *testing.T) {
	table := New(time.Unix(1e9, 0), Config{Self: 1, Incarnation: 1, Rand: rand.New(rand.NewPCG(1, 2))}, &Memory{})
	for range 10_000 {
		table.Delete(true, 1, "key", Stamp{})
	}
	if _, tombs := count(table); tombs == 0 || tombs > 100 {
		t.Errorf("%d tombstones", tombs)
	}
}

// TestGrowth_ForgettingIsPaced: tombstones that have added up are forgotten in parts, and faster than new ones come.
func TestGrowth_ForgettingIsPaced(t *testing.T) {
	now, keys := time.Unix(1e9, 0), 0
	table := New(now, Config{Self: 1, Incarnation: 1, Rand: rand.New(rand.NewPCG(1, 2)), ForgetAfter: time.Hour}, &Memory{})
	step := func(deletions, want int) {
		t.Helper()
		for range deletions {
			keys++
			table.Delete(true, 1, strconv.Itoa(keys), Stamp{})
		}
		if stored := table.Storing(); stored != nil {
			stored()
		}
		now = table.Tick(now)
		if _, tombs := count(table); tombs != want {
			t.Fatalf("%d tombstones, want %d", tombs, want)
		}
	}
	table.Members(now, []Node{1, 2})
	now = table.Tick(now)
	step(3*forgetPerTick, 3*forgetPerTick)
	table.Members(now, []Node{1})
	step(0, 2*forgetPerTick)
	step(2*forgetPerTick, forgetPerTick)
	step(0, 0)
}
