package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
)

// TestPages: memory and store have the same records as a map, after changes of all sizes.
func TestPages(t *testing.T) {
	type name struct {
		log  gossip.Log
		kind gossip.Kind
		key  string
	}
	st, random, want := memstore.New(), rand.New(rand.NewPCG(1, 2)), map[name]gossip.Record{}
	check := func(r *records) {
		t.Helper()
		count := 0
		for l := range r.Logs() {
			last := gossip.Seq(0)
			r.After(l, 0, func(x gossip.Record) bool {
				found, _ := r.Get(l, x.Kind, x.Key)
				if w := want[name{l, x.Kind, x.Key}]; x.Seq <= last || found.Seq != w.Seq || !reflect.DeepEqual(x, w) {
					t.Fatalf("after %d: got %+v, want %+v", last, x, w)
				}
				count, last = count+1, x.Seq
				return true
			})
		}
		if count != len(want) {
			t.Fatalf("got %d records, want %d", count, len(want))
		}
	}
	for seq := gossip.Seq(1); seq < 30_000; {
		r, err := openRecords(st)
		if err != nil {
			t.Fatal(err)
		}
		check(r)
		r.cached = func(membership.Node) bool { return true }
		for end := seq + 3000; seq < end; seq++ {
			l, n := gossip.Log{Node: membership.Node(1 + random.IntN(2)), Durable: true}, random.IntN(1000)
			x := gossip.Record{Seq: seq, Kind: []gossip.Kind{Claim, Session, Retained}[random.IntN(3)],
				Key: fmt.Sprint(n, strings.Repeat("k", 6000/(1+n))), Value: []byte(strings.Repeat("v", 1+random.IntN(120)))}
			if x.Kind != Claim {
				x.Stamp = gossip.Stamp{Epoch: random.Uint64(), Clock: gossip.Clock(seq), Node: 1}
			}
			switch {
			case seq == 20_000:
				r.Clear(l)
				maps.DeleteFunc(want, func(n name, _ gossip.Record) bool { return n.log == l })
			case random.IntN(3) == 0:
				r.Remove(l, x.Kind, x.Key)
				delete(want, name{l, x.Kind, x.Key})
			default:
				r.Put(l, x)
				want[name{l, x.Kind, x.Key}] = x
			}
		}
		check(r)
		r.completeBatch()
		if err := (&local.Node{Store: st}).Commit(&r.b); err != nil {
			t.Fatal(err)
		}
	}
}

// TestPages_Urgent: only the records of other nodes that compete with none may wait for Save.
func TestPages_Urgent(t *testing.T) {
	r, _ := openRecords(memstore.New())
	r.cached = func(n membership.Node) bool { return n != 1 }
	for i, step := range []struct {
		node   membership.Node
		kind   gossip.Kind
		urgent bool
	}{{1, PersistentRoute, true}, {2, PersistentRoute, false}, {2, Session, false}, {3, Session, true}} {
		r.Put(gossip.Log{Node: step.node, Durable: true}, gossip.Record{Seq: gossip.Seq(1 + i), Kind: step.kind, Key: "k"})
		if r.urgent != step.urgent {
			t.Errorf("%+v: got %v", step, r.urgent)
		}
		r.completeBatch()
	}
}
