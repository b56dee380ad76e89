package gossip

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// TestStalled: what a node says that is connected, but of which nothing arrives any longer, comes
// from another one that has it, long before its link is given up.
func TestStalled(t *testing.T) {
	stalled(t, func(nodes map[Node]*Table) { nodes[2].Greet(1) })
}

// TestDied: so does what a node has said last, at once when its links end.
func TestDied(t *testing.T) {
	stalled(t, func(nodes map[Node]*Table) {
		delete(nodes, 3)
		nodes[1].Disconnected(3)
		nodes[2].Disconnected(3)
	})
}

// stalled demands that node 1 gets from node 2 what node 3 has told that one only, after help.
func stalled(t *testing.T, help func(map[Node]*Table)) {
	t.Helper()
	now := time.Now()
	nodes := map[Node]*Table{}
	for n := Node(1); n <= 3; n++ {
		nodes[n] = New(now, Config{Self: n, Incarnation: 1, Rand: rand.New(rand.NewPCG(1, uint64(n))), ForgetAfter: time.Hour}, &Memory{})
		nodes[n].Members(now, []Node{1, 2, 3})
	}
	stalls := false // what node 3 says to node 1
	exchange := func() {
		for range 20 {
			for from, a := range nodes {
				for to, b := range nodes {
					for _, m := range a.Outgoing(to) {
						if from == 3 && to == 1 && stalls {
							continue
						}
						if err := b.Receive(now, from, m); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
		}
	}
	for from, a := range nodes {
		for to := range nodes {
			if from != to {
				a.Connected(to)
			}
		}
	}
	exchange()
	stalls = true
	nodes[3].Put(true, kindRoute, "r", Stamp{}, []byte("x"))
	exchange()
	if nodes[1].Of(3, kindRoute, "r").Present {
		t.Fatal("it has come although nothing does")
	}
	help(nodes)
	exchange()
	if !nodes[1].Of(3, kindRoute, "r").Present {
		t.Error("node 1 does not ask node 2")
	}
}

// TestNewest_DuringReset: the first page of a reset takes effect before Have advances, also after a restart.
func TestNewest_DuringReset(t *testing.T) {
	now, st, seq := time.Now(), &Memory{}, membership.FirstSeq(7)+1
	open := func(incarnation uint32) *Table {
		x := New(now, Config{Self: 1, Incarnation: incarnation, Rand: rand.New(rand.NewPCG(1, 1)), ForgetAfter: time.Hour}, st)
		x.Members(now, []Node{1, 2, 3})
		return x
	}
	x := open(1)
	x.Connected(2)
	page := &Records{Log: Log{3, true}, Reset: true, More: true, Last: seq, Records: []Record{{Seq: seq, Kind: kindRoute, Op: Put, Key: "r"}}}
	if err := x.Receive(now, 2, page); err != nil {
		t.Fatal(err)
	}
	if got, again := x.Newest(3), open(2).Newest(3); got != 7 || again != 7 {
		t.Errorf("got incarnation %d, and %d after a restart", got, again)
	}
}
