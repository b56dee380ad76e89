package gossip

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

// run lets a world live, and then be left alone until it should have come to
// rest.
func (w *world) run(t *testing.T, steps int) {
	t.Helper()
	for range steps {
		if w.rand.IntN(3) == 0 {
			all := w.each()
			if h := all[w.rand.IntN(len(all))]; h.up {
				w.speak(h)
			}
		}
		if w.rand.IntN(25) == 0 {
			w.disturb()
		}
		w.step(t)
	}
	w.settle(t)
}

func (w *world) settle(t *testing.T) {
	t.Helper()
	clear(w.cut)
	for _, h := range w.each() {
		h.skew = 0
		if !h.up {
			w.start(h)
		}
	}
	end := w.now.Add(20 * time.Second)
	for w.now.Before(end) {
		w.step(t)
	}
	// Stamps that were held back need their time to come.
	w.now = w.now.Add(2 * time.Minute)
	end = w.now.Add(20 * time.Second)
	for w.now.Before(end) {
		w.step(t)
	}
}

// check returns what is wrong with a world at rest.
func (w *world) check() (wrong []string) {
	bad := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	all := w.each()
	first := all[0]
	for _, h := range all {
		if h.t.Hash() != first.t.Hash() {
			bad("the table of %d differs from that of %d", h.id, first.id)
		}
		for l, s := range h.t.logs {
			if len(s.tombs) > 0 {
				bad("node %d keeps %d deletions of %d", h.id, len(s.tombs), l.Node)
			}
			if w.nodes[l.Node] == nil {
				bad("node %d has a log of %d, which has left", h.id, l.Node)
			}
		}
		for name, e := range first.seen {
			if o, ok := h.seen[name]; !ok || string(o.Value) != string(e.Value) || o.Node != e.Node {
				bad("%s: node %d was told %v, node %d %v", name, first.id, e, h.id, o)
			}
		}
		for name, e := range h.seen {
			if _, ok := first.seen[name]; !ok {
				bad("%s: node %d was told %v, node %d of nothing", name, h.id, e, first.id)
			}
		}
		// The dumb twin: what each node was told is what its writer says.
		for _, o := range all {
			for _, k := range []Kind{kindRoute, kindSub} {
				for i := range 8 {
					key := fmt.Sprint(map[Kind]string{kindRoute: "r", kindSub: "d"}[k], i)
					a, b := h.t.Of(o.id, k, key), o.t.Of(o.id, k, key)
					if a.Present != b.Present || string(a.Value) != string(b.Value) {
						bad("%d says %v of %s, node %d has %v", o.id, b, key, h.id, a)
					}
				}
			}
		}
	}
	if w.exempts {
		return wrong
	}
	for _, key := range slices.Sorted(maps.Keys(w.spoken)) {
		wrong = append(wrong, w.checkShared(first, key)...)
	}
	return wrong
}

// checkShared compares a shared key with everything that was ever said of it.
func (w *world) checkShared(h *host, key string) (wrong []string) {
	var last said
	for _, x := range w.spoken[key] {
		if w.lossy[x.by] {
			return nil // what was said last may be lost, and what it ended too
		}
		if x.stamp.Compare(last.stamp) > 0 {
			last = x
		}
	}
	e := h.t.Get(kindSession, key)
	switch {
	case last.op == Put && (!e.Present || string(e.Value) != last.value) && !w.restarted(last.by):
		wrong = append(wrong, fmt.Sprintf("%s: said last was %+v, the table has %+v", key, last, e))
	case last.op == Delete && e.Present:
		wrong = append(wrong, fmt.Sprintf("%s was deleted with %+v, the table has %+v", key, last, e))
	}
	return wrong
}

// restarted reports whether a node may have lost what belonged to an incarnation.
func (w *world) restarted(n Node) bool { return w.nodes[n] == nil || w.nodes[n].incarnation > 1 }

var seeds = flag.Int("seeds", longtest.Pick(4, 40), "worlds to simulate")

func TestSimulation(t *testing.T) {
	covered := map[string]int{}
	for seed := range *seeds {
		w := newWorld(uint64(seed), 2+seed%4)
		w.run(t, 1500)
		for k, n := range w.covered {
			covered[k] += n
		}
		if wrong := w.check(); len(wrong) > 0 {
			t.Fatalf("seed %d:\n%s", seed, wrong)
		}
	}
	t.Logf("covered %v", covered)
	for _, k := range []string{"crash", "power", "cut", "leave", "join", "lost", "skew"} {
		if covered[k] == 0 || *seeds >= 40 && covered[k] < 20 {
			t.Errorf("the seeds cover %d times %q", covered[k], k)
		}
	}
}

// TestMembers_Inherited: one node after the other leaves, and what they have said under
// inherited keys stays as it was, in the log of one of the others. One that was away meanwhile
// knows no better.
func TestMembers_Inherited(t *testing.T) {
	for seed := range longtest.Pick(1, 10) {
		w := newWorld(uint64(seed), 5)
		say := func(rounds int) {
			for i := range rounds {
				if h := w.each()[w.rand.IntN(len(w.nodes))]; h.up {
					w.retain(h, fmt.Sprint("k", i%12), fmt.Sprint("v", w.rand.Uint32()))
				}
				w.step(t)
			}
		}
		say(60)
		w.settle(t)
		w.stop(w.each()[0], false) // it has what the others change now as it was
		say(60)
		for range 2000 { // 10 s
			w.step(t)
		}
		want := map[string]string{}
		for name, e := range w.each()[1].seen {
			want[name] = string(e.Value)
		}
		for len(w.nodes) > 1 {
			h := w.each()[len(w.nodes)-1]
			w.stop(h, false)
			delete(w.nodes, h.id)
			w.membership()
			w.settle(t)
			if wrong := w.check(); len(wrong) > 0 {
				t.Fatalf("seed %d, %d left: %s", seed, len(w.nodes), wrong)
			}
			for _, h := range w.each() {
				got := map[string]string{}
				for name, e := range h.seen {
					if e.Stamp != (Stamp{}) { // not a gap record
						got[name] = string(e.Value)
					}
				}
				const gaps = 1 // of the restart
				if puts, _ := count(h.t); !maps.Equal(got, want) || puts != len(want)+gaps {
					t.Fatalf("seed %d, %d left: node %d has %v with %d records, want %v", seed, len(w.nodes), h.id, got, puts, want)
				}
			}
		}
	}
}

// TestInherit_DeletedMeanwhile: a node that still has to copy a value loses its deletion in a power failure, or is away until that is
// forgotten. The value does not return.
func TestInherit_DeletedMeanwhile(t *testing.T) {
	for _, away := range []bool{false, true} {
		x := newInheritance(t)
		if away {
			x.stop(x.b, false)
		}
		x.stop(x.leaver, false)
		x.keepsOrphans = x.b.id
		x.remove()
		before := clone(x.b.disk)
		x.deleteHalf(t)
		if !away {
			x.b.synced = before
			x.stop(x.b, true)
		}
		x.settle(t)
		x.expectFrom(t, 10)
	}
}

// pass lets time pass.
func (w *world) pass(t *testing.T, d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.step(t)
	}
}

// inheritance is a cluster of three in which the last node has written k0 to k19.
type inheritance struct {
	*world
	a, b, leaver *host
}

func newInheritance(t *testing.T) inheritance {
	w := newWorld(1, 3)
	x := inheritance{w, w.each()[0], w.each()[1], w.each()[2]}
	for i := range 20 {
		x.leaver.t.Put(true, kindKept, fmt.Sprint("k", i), Stamp{Clock: x.leaver.t.Clock(w.now), Node: x.leaver.id}, []byte("v"))
	}
	w.settle(t)
	return x
}

func (x inheritance) remove() {
	delete(x.nodes, x.leaver.id)
	x.membership()
}

// deleteHalf deletes k0 to k9, and waits longer than ForgetAfter.
func (x inheritance) deleteHalf(t *testing.T) {
	for i := range 10 {
		x.a.t.Delete(true, kindKept, fmt.Sprint("k", i), Stamp{Clock: x.a.t.Clock(x.now), Node: x.a.id})
	}
	x.pass(t, 90*time.Second)
}

// expectFrom checks that the keys from a number on remain once all nodes have inherited.
func (x inheritance) expectFrom(t *testing.T, first int) {
	t.Helper()
	x.keepsOrphans, x.stalled = 0, nil
	x.settle(t)
	for _, h := range x.each() {
		for i := range 20 {
			if e := h.t.Get(kindKept, fmt.Sprint("k", i)); e.Present != (i >= first) || h.t.Inheriting() {
				t.Fatalf("node %d has %+v for k%d", h.id, e, i)
			}
		}
	}
}

// TestInherit_LeaveIsLearnedLate: a node returns after ForgetAfter, and is overruled before it knows of the leave.
func TestInherit_LeaveIsLearnedLate(t *testing.T) {
	x := newInheritance(t)
	x.stop(x.b, false)
	x.stop(x.leaver, false)
	x.remove()
	x.deleteHalf(t)
	x.nodes[x.leaver.id] = x.leaver
	x.start(x.b)
	x.pass(t, 5*time.Second)
	x.remove()
	x.expectFrom(t, 10)
}

// TestInherit_ForgottenByAnother: a node that does not know of the removal forgets a deletion, since the writer has been away for long.
func TestInherit_ForgottenByAnother(t *testing.T) {
	x := newInheritance(t)
	x.stop(x.leaver, false)
	x.keepsOrphans = x.b.id
	x.b.t.Members(x.now, []Node{x.a.id, x.b.id})
	x.deleteHalf(t)
	x.remove()
	x.expectFrom(t, 10)
}

// TestInherit_CrashWhileOverruled: a node returns after ForgetAfter, and crashes before it has stored what it has learned.
func TestInherit_CrashWhileOverruled(t *testing.T) {
	x := newInheritance(t)
	x.stop(x.b, false)
	x.stop(x.leaver, false)
	x.remove()
	x.deleteHalf(t)
	x.keepsOrphans, x.stalled = x.b.id, []Node{x.b.id}
	x.start(x.b)
	x.pass(t, 5*time.Second)
	x.stop(x.b, true)
	x.expectFrom(t, 10)
}

// TestInherit_EqualCopies: two nodes have a copy of a value, and one of them also still has the original. They do not both withdraw theirs.
func TestInherit_EqualCopies(t *testing.T) {
	x := newInheritance(t)
	x.stop(x.leaver, false)
	x.remove()
	e := x.b.t.Get(kindKept, "k0")
	x.b.t.Put(true, kindKept, "k0", e.Stamp, e.Value) // as Recover does after a crash
	for x.a.t.Inheriting() {
		x.a.t.Inherit()
	}
	x.keepsOrphans = x.b.id
	x.tamper = func(from, _ Node, m Message) Message { // the withdrawal of a is late
		if r, ok := m.(*Records); ok && from == x.a.id && slices.ContainsFunc(r.Records, func(r Record) bool { return r.Op == Withdraw }) {
			return nil
		}
		return m
	}
	x.pass(t, time.Second)
	for x.b.t.Inheriting() {
		x.b.t.Inherit()
	}
	x.tamper = nil
	x.expectFrom(t, 0)
}

// TestInherit_LongPartition: each side forgets a deletion without the other, and one or both inherit. No value is lost.
func TestInherit_LongPartition(t *testing.T) {
	for _, both := range []bool{false, true} {
		x := newInheritance(t)
		x.stop(x.leaver, false)
		x.cut[pair(x.a.id, x.b.id)] = true
		x.a.t.Members(x.now, []Node{x.a.id, x.b.id})
		if both {
			x.remove()
		}
		for _, h := range []*host{x.a, x.b} {
			h.t.Delete(true, kindKept, fmt.Sprint("of", h.id), Stamp{Clock: h.t.Clock(x.now), Node: h.id})
		}
		x.pass(t, 90*time.Second)
		clear(x.cut)
		x.pass(t, 5*time.Second)
		x.remove()
		x.expectFrom(t, 0)
	}
}

// TestInherit_AbsentInTurn: a node that has once overruled another is later overruled by it. That is not mutual.
func TestInherit_AbsentInTurn(t *testing.T) {
	x := newInheritance(t)
	x.stop(x.b, false)
	x.a.t.Delete(true, kindKept, "other", Stamp{Clock: x.a.t.Clock(x.now), Node: x.a.id})
	x.pass(t, 90*time.Second)
	x.start(x.b)
	x.settle(t)

	x.stop(x.leaver, false)
	x.cut[pair(x.a.id, x.b.id)] = true
	x.b.t.Members(x.now, []Node{x.a.id, x.b.id})
	x.a, x.b = x.b, x.a
	x.deleteHalf(t)
	clear(x.cut)
	x.pass(t, 5*time.Second)
	x.remove()
	x.expectFrom(t, 10)
}
