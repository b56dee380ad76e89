package gossip

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestClock_WallClocksDiffer: the wall clock of node 2 is an hour off. Its records are applied at once. After a digest,
// even events that know nothing of each other are in the order of real time.
func TestClock_WallClocksDiffer(t *testing.T) {
	for _, skew := range []time.Duration{time.Hour, -time.Hour} {
		now, tables := time.Unix(1e9, 0), map[Node]*Table{}
		wall := func(n Node) time.Time { return now.Add(time.Duration(n-1) * skew) }
		for n := Node(1); n <= 2; n++ {
			tables[n] = New(wall(n), Config{Self: n, Incarnation: 1, Rand: rand.New(rand.NewPCG(1, 1))}, &Memory{})
			tables[n].Members(wall(n), []Node{1, 2})
			tables[n].Connected(3 - n)
		}
		turns := []Node{1, 2, 1, 2, 1, 2}
		exchange := func() {
			for _, n := range turns {
				for _, m := range tables[n].Outgoing(3 - n) {
					if err := tables[3-n].Receive(wall(3-n), n, m); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		exchange()
		for _, n := range turns {
			now = now.Add(time.Millisecond)
			tables[n].Put(true, kindKept, "k", Stamp{Clock: tables[n].Clock(wall(n)), Node: n}, nil)
			if clock := tables[n].Get(kindKept, "k").Stamp.Clock; clock <= tables[3-n].Get(kindKept, "k").Stamp.Clock {
				t.Errorf("skew %v: the later write of node %d loses", skew, n)
			}
		}
		if exchange(); tables[1].Hash() != tables[2].Hash() || tables[1].Get(kindKept, "k").Node != 2 {
			t.Errorf("skew %v: the last write has not reached node 1", skew)
		}
	}
}
