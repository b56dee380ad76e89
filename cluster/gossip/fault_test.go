package gossip

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

var worlds = longtest.Pick(2, 10)

// caught reports in how many worlds the checker found something wrong.
func caught(t *testing.T, tamper func(w *world, from, to Node, m Message) Message) (n int) {
	t.Helper()
	for seed := range worlds {
		w := newWorld(uint64(seed), 2+seed%4)
		w.tamper = func(from, to Node, m Message) Message { return tamper(w, from, to, m) }
		w.run(t, 800)
		if wrong := w.check(); len(wrong) > 0 {
			n++
			t.Logf("seed %d: %s", seed, wrong[0])
		}
	}
	return n
}

// TestFaults_Found: what breaks the table is found by the checker of the
// simulation.
func TestFaults_Found(t *testing.T) {
	for name, tamper := range map[string]func(w *world, from, to Node, m Message) Message{
		"no deletions": func(_ *world, _, _ Node, m Message) Message {
			if r, ok := m.(*Records); ok {
				c := *r
				c.Records = slices.DeleteFunc(slices.Clone(r.Records), func(r Record) bool { return r.Op == Delete })
				return &c
			}
			return sumless(m)
		},
		"values that change on their way": func(w *world, _, _ Node, m Message) Message {
			return sumless(alter(w, m))
		},
		"streams that stop": func(w *world, from, to Node, m Message) Message {
			if _, ok := m.(*Records); ok && from < to && w.rand.IntN(4) > 0 {
				return nil
			}
			return blind(m)
		},
		"digests that claim too much": func(w *world, _, _ Node, m Message) Message {
			d, ok := m.(*Digest)
			if !ok || !d.Full {
				return m
			}
			c := *d
			c.Marks = slices.Clone(d.Marks)
			for i := range c.Marks {
				if h := w.nodes[c.Marks[i].Log.Node]; h != nil && h.up {
					s := h.t.log(c.Marks[i].Log)
					c.Marks[i].Have, c.Marks[i].Sum = s.Have, s.sum
				}
			}
			return &c
		},
	} {
		t.Run(name, func(t *testing.T) {
			if n := caught(t, tamper); n == 0 {
				t.Error("nothing was found in so many worlds")
			} else {
				t.Logf("found in %d of %d worlds", n, worlds)
			}
		})
	}
}

// TestFaults_Left: it is found when a node keeps what one has said that has left the cluster.
func TestFaults_Left(t *testing.T) {
	w := newWorld(1, 4)
	w.run(t, 300)
	for len(w.nodes) < 3 {
		w.join()
	}
	w.settle(t)
	all := w.each()
	gone, deaf := all[0], all[1]
	gone.t.Put(true, kindSub, "x", Stamp{}, nil)
	w.settle(t)
	w.stop(gone, false)
	delete(w.nodes, gone.id)
	deaf.up = false // while the others are told
	w.membership()
	deaf.up = true
	w.settle(t)
	want := fmt.Sprintf("node %d has a log of %d, which has left", deaf.id, gone.id)
	if wrong := w.check(); !slices.Contains(wrong, want) {
		t.Errorf("got %q, want %q", wrong, want)
	}
}

// TestFaults_Healed: what goes wrong on a link without its breaking is mended.
func TestFaults_Healed(t *testing.T) {
	for name, tamper := range map[string]func(w *world, from, to Node, m Message) Message{
		"values that change on their way": func(w *world, _, _ Node, m Message) Message {
			if w.events > 200 {
				return m
			}
			return alter(w, m)
		},
		"no withdrawals": func(_ *world, _, _ Node, m Message) Message {
			if r, ok := m.(*Records); ok {
				c := *r
				c.Records = slices.DeleteFunc(slices.Clone(r.Records), func(r Record) bool { return r.Op == Withdraw })
				return &c
			}
			return m
		},
		"messages that are lost": func(w *world, _, _ Node, m Message) Message {
			if w.rand.IntN(10) == 0 {
				return nil
			}
			return m
		},
	} {
		t.Run(name, func(t *testing.T) {
			if n := caught(t, tamper); n > 0 {
				t.Errorf("%d of %d worlds did not come to rest", n, worlds)
			}
		})
	}
}

func sumless(m Message) Message {
	if d, ok := m.(*Digest); ok && d.Full {
		c := *d
		c.Marks = slices.Clone(d.Marks)
		for i := range c.Marks {
			c.Marks[i].Sum = 0
		}
		return &c
	}
	return m
}

// blind makes digests say nothing.
func blind(m Message) Message {
	if d, ok := m.(*Digest); ok {
		return &Digest{Hash: d.Hash, Reply: true}
	}
	return m
}

func alter(w *world, m Message) Message {
	r, ok := m.(*Records)
	if !ok || w.rand.IntN(5) > 0 {
		return m
	}
	c := *r
	c.Records = slices.Clone(r.Records)
	for i := range c.Records {
		if c.Records[i].Op == Put {
			c.Records[i].Value = []byte("altered")
		}
	}
	return &c
}

// TestDigest_Answered: who asks what a node has is told, also if he says meanwhile what he has
// himself. Who has something else is asked, too: else a difference stays until he asks himself.
func TestDigest_Answered(t *testing.T) {
	w := newWorld(1, 2)
	a, b := w.each()[0], w.each()[1]
	w.settle(t)
	a.t.Outgoing(b.id)
	other := &Digest{Hash: a.t.Hash() + 1}
	full := func(reply bool) Message { return b.t.full(b.t.peers[a.id], reply) }
	for i, x := range []struct {
		says []Message
		want string
	}{
		{[]Message{full(true)}, ""},
		{[]Message{full(false)}, "told"},
		{[]Message{full(false), full(true)}, "told"},
		{[]Message{other}, "told and asked"},
		{[]Message{other, full(true)}, "told and asked"},
	} {
		for _, m := range x.says {
			if err := a.t.Receive(w.now, b.id, m); err != nil {
				t.Fatal(err)
			}
		}
		got := ""
		for _, m := range a.t.Outgoing(b.id) {
			if d, ok := m.(*Digest); ok && d.Full {
				if got += "told"; !d.Reply {
					got += " and asked"
				}
			}
		}
		if got != x.want {
			t.Errorf("case %d: he is %q, want %q", i, got, x.want)
		}
	}
}

// TestConnected_Once: a node that starts is sent what it lacks once.
func TestConnected_Once(t *testing.T) {
	for seed := range longtest.Pick(2, 20) {
		w := newWorld(uint64(seed), 2)
		a, b := w.each()[0], w.each()[1]
		w.settle(t)
		w.stop(b, false)
		const n = 500
		for i := range n {
			a.t.Put(i%2 == 0, kindRoute+Kind(1-i%2), fmt.Sprint(i), Stamp{}, nil)
		}
		sent := 0
		w.tamper = func(from, _ Node, m Message) Message {
			if r, ok := m.(*Records); ok && from == a.id {
				sent += len(r.Records)
			}
			return m
		}
		w.start(b)
		w.settle(t)
		if a.t.Hash() != b.t.Hash() || sent != n {
			t.Errorf("seed %d: %d records were sent, want %d", seed, sent, n)
		}
	}
}

// TestAbsence: who was away for too long holds nothing up, and brings nothing
// back that was deleted meanwhile.
func TestAbsence(t *testing.T) {
	w := newWorld(1, 3)
	all := w.each()
	a, b := all[0], all[1]
	pass := func(d time.Duration) {
		for end := w.now.Add(d); w.now.Before(end); {
			w.step(t)
		}
	}
	for i := range 20 {
		a.t.Put(true, kindSession, fmt.Sprint("s", i), Stamp{1, a.t.Clock(w.now), a.id}, []byte("of a"))
	}
	pass(2 * time.Second)
	w.stop(a, false)
	for i := range 10 {
		key := fmt.Sprint("s", i)
		b.t.Delete(true, kindSession, key, Stamp{2, b.t.Clock(w.now), b.id})
	}
	pass(5 * time.Second)
	if _, n := count(b.t); n != 10 {
		t.Errorf("while a member is away: got %d deletions, want 10", n)
	}
	w.now = w.now.Add(2 * time.Minute)
	pass(5 * time.Second)
	if _, n := count(b.t); n != 0 {
		t.Errorf("after ForgetAfter: got %d deletions, want 0", n)
	}
	w.start(a)
	pass(10 * time.Second)
	w.exempts = true
	if wrong := w.check(); len(wrong) > 0 {
		t.Error(wrong)
	}
	for i := range 20 {
		for _, h := range w.each() {
			if e := h.t.Get(kindSession, fmt.Sprint("s", i)); e.Present != (i >= 10) {
				t.Errorf("s%d on %d: got %v", i, h.id, e)
			}
		}
	}
	if _, there := a.seen["129 s3"]; there {
		t.Error("the node that was away was not told")
	}
	if got := b.t.peek(Log{a.id, true}).Overruled; got != 0 {
		t.Errorf("still overruled up to %d", got)
	}
}

// TestIdentity: a peer that knows later records of this node than it has itself
// met another process with its identity.
func TestIdentity(t *testing.T) {
	w := newWorld(1, 2)
	a, b := w.each()[0], w.each()[1]
	w.step(t)
	a.t.Put(true, kindSub, "x", Stamp{}, nil)
	for range 100 {
		w.step(t)
	}
	old := New(w.now, Config{Self: a.id, Incarnation: 1, Rand: w.rand}, &Memory{})
	old.Members(w.now, []Node{a.id, b.id})
	old.Connected(b.id)
	b.t.Connected(a.id)
	for _, m := range b.t.Outgoing(a.id) {
		if err := old.Receive(w.now, b.id, m); err != nil {
			t.Log(err)
			return
		}
	}
	t.Error("two nodes under one identity were not noticed")
}

// TestConnected_Anew: what a node has said it has, on a stream that another one has replaced, is not asked for: it
// comes.
func TestConnected_Anew(t *testing.T) {
	w := newWorld(1, 2)
	a, b := w.each()[0], w.each()[1]
	w.settle(t)
	a.t.Put(false, kindRoute, "r", Stamp{}, nil)
	for range 2 {
		for _, x := range [][2]*host{{a, b}, {b, a}} {
			x[0].t.Disconnected(x[1].id)
			x[0].t.Connected(x[1].id)
		}
		if err := b.t.Receive(w.now, a.id, a.t.Outgoing(b.id)[0]); err != nil {
			t.Fatal(err)
		}
		for _, m := range b.t.Outgoing(a.id) {
			if x, asks := m.(*Want); asks {
				t.Errorf("it wants %+v", x)
			}
		}
	}
}

// TestLostTail: a node whose disk has lost the end of its log recovers it from its peers, also if incarnations that
// reached no peer have run in between. It does not revive a key whose deletion the peers have forgotten.
func TestLostTail(t *testing.T) {
	for unheard := range 3 {
		w := newWorld(1, 3)
		a, b := w.each()[0], w.each()[1]
		put := func(key string) {
			a.t.Put(true, kindKept, key, Stamp{Clock: a.t.Clock(w.now), Node: a.id}, []byte("v"))
		}
		put("deleted")
		put("old")
		w.settle(t)
		synced := clone(a.disk)
		put("lost")
		b.t.Delete(true, kindKept, "deleted", Stamp{Clock: b.t.Clock(w.now), Node: b.id})
		for end := w.now.Add(10 * time.Second); w.now.Before(end); {
			w.step(t)
		}
		if _, n := count(b.t); n != 0 {
			t.Fatalf("%d deletions are not forgotten", n)
		}
		w.stop(a, false)
		a.disk = synced
		for i := range unheard {
			w.start(a)
			put(fmt.Sprint("unheard", i))
			w.stop(a, false)
		}
		w.start(a)
		w.settle(t)
		for _, h := range w.each() {
			for key, want := range map[string]bool{"deleted": false, "old": true, "lost": true, "unheard0": unheard > 0} {
				if got := h.t.Get(kindKept, key).Present; got != want {
					t.Errorf("%d unheard incarnations: node %d has %q: %v, want %v", unheard, h.id, key, got, want)
				}
			}
		}
	}
}

// TestLostTail_Relayed: a value replaces another, and its writer loses it. The only node that has it hears of the writer's next
// incarnation from a third node. The key must not end up without a value.
func TestLostTail_Relayed(t *testing.T) {
	for restarts := 1; restarts <= 2; restarts++ {
		w := newWorld(1, 3)
		a, b, c := w.each()[0], w.each()[1], w.each()[2]
		put := func(h *host, value string) {
			h.t.Put(true, kindKept, "k", Stamp{Clock: h.t.Clock(w.now), Node: h.id}, []byte(value))
		}
		put(b, "acknowledged")
		w.settle(t)
		stored := clone(a.disk)
		put(a, "not stored")
		w.connectOnly(t, a, b)
		for range restarts {
			w.stop(a, false)
			a.disk = stored
			w.start(a)
			w.connectOnly(t, a, c)
		}
		w.connectOnly(t, b, c)
		clear(w.cut)
		w.settle(t)
		for _, h := range w.each() {
			if got := h.t.Get(kindKept, "k").Value; string(got) != "not stored" {
				t.Errorf("%d restarts: node %d has %q", restarts, h.id, got)
			}
		}
	}
}

// TestLostTail_RelayedDeletion: the same with a deletion. The older value on the disk of its writer must not replace the withdrawn one.
func TestLostTail_RelayedDeletion(t *testing.T) {
	w := newWorld(1, 3)
	a, b, c := w.each()[0], w.each()[1], w.each()[2]
	w.write(a, "old")
	w.settle(t)
	w.stalled = []Node{a.id}
	w.write(b, "acknowledged")
	w.connectOnly(t, a, b)
	w.write(a, "")
	w.connectOnly(t, a, b)
	w.restartStalled()
	w.connectOnly(t, a, c)
	w.connectOnly(t, b, c)
	w.expect(t, "")
}

// TestLostTail_NotForgotten: all nodes have a deletion, but two have not stored it. It lasts until they have it again.
func TestLostTail_NotForgotten(t *testing.T) {
	w := newWorld(1, 3)
	a, b, c := w.each()[0], w.each()[1], w.each()[2]
	w.write(a, "old")
	w.settle(t)
	w.stalled = []Node{a.id, c.id}
	w.write(b, "acknowledged")
	w.pass(t, time.Second)
	w.write(a, "")
	w.pass(t, 10*time.Second)
	w.restartStalled()
	w.connectOnly(t, a, c)
	w.connectOnly(t, b, c)
	w.expect(t, "")
}

// TestLostTail_FreshReplica: the disk of a node is rolled back to before a forgotten deletion, and it first meets a node that has joined since.
func TestLostTail_FreshReplica(t *testing.T) {
	w := newWorld(1, 2)
	a, b := w.each()[0], w.each()[1]
	w.write(a, "old")
	w.settle(t)
	stored := clone(a.disk)
	w.write(a, "")
	w.settle(t)
	w.stop(a, false)
	a.disk = stored
	fresh := w.join()
	w.pass(t, 3*time.Second)
	w.start(a)
	w.connectOnly(t, a, fresh)
	w.connectOnly(t, b, fresh)
	w.expect(t, "")
}

// TestLostTail_WithdrawalWithoutCause: a node has withdrawn its value for one that is lost with a crash of both, and a third node has only
// the withdrawal.
func TestLostTail_WithdrawalWithoutCause(t *testing.T) {
	w := newWorld(1, 3)
	a, b, c := w.each()[0], w.each()[1], w.each()[2]
	w.write(b, "acknowledged")
	w.settle(t)
	w.stalled = []Node{a.id, b.id}
	w.tamper = func(_, to Node, m Message) Message {
		if r, ok := m.(*Records); ok && to == c.id && r.Log.Node == a.id {
			return nil
		}
		return m
	}
	w.write(a, "not stored")
	w.pass(t, time.Second)
	w.restartStalled()
	w.tamper = nil
	w.expect(t, "acknowledged")
}

// write gives the inherited key k a value, or with "" deletes it.
func (w *world) write(h *host, value string) {
	if stamp := (Stamp{Clock: h.t.Clock(w.now), Node: h.id}); value == "" {
		h.t.Delete(true, kindKept, "k", stamp)
	} else {
		h.t.Put(true, kindKept, "k", stamp, []byte(value))
	}
}

// expect checks the value of k once the world is at rest.
func (w *world) expect(t *testing.T, value string) {
	t.Helper()
	w.settle(t)
	for _, h := range w.each() {
		if got := h.t.Get(kindKept, "k").Value; string(got) != value {
			t.Errorf("node %d has %q, want %q", h.id, got, value)
		}
	}
}

// restartStalled cuts the power of the stalled nodes, and starts them again.
func (w *world) restartStalled() {
	for _, n := range w.stalled {
		w.stop(w.nodes[n], true)
		w.start(w.nodes[n])
	}
	w.stalled = nil
}

// connectOnly cuts all other links for three seconds, and leaves them cut.
func (w *world) connectOnly(t *testing.T, x, y *host) {
	for a := range w.nodes {
		for b := range w.nodes {
			w.cut[pair(a, b)] = pair(a, b) != pair(x.id, y.id)
		}
	}
	w.pass(t, 3*time.Second)
}

// TestLostTail_Withdrawal: a writer has seen the deletion of its value, but not stored that. Its next incarnation first meets a node that
// has seen neither. The deletion must last until that incarnation has it.
func TestLostTail_Withdrawal(t *testing.T) {
	for _, seed := range []uint64{9, 63, 156, 224} { // in which a tick comes before the replicas are merged
		w := newWorld(seed, 4)
		all := w.each()
		a, b, c, d := all[0], all[1], all[2], all[3]
		partition := func(span time.Duration, sides ...[]*host) {
			for _, x := range all {
				for _, y := range all {
					w.cut[pair(x.id, y.id)] = !slices.ContainsFunc(sides, func(s []*host) bool { return slices.Contains(s, x) && slices.Contains(s, y) })
				}
			}
			for end := w.now.Add(span); w.now.Before(end); {
				w.step(t)
			}
		}
		a.t.Put(true, kindKept, "k", Stamp{Clock: a.t.Clock(w.now), Node: a.id}, []byte("deleted"))
		w.settle(t)
		stored := clone(a.disk)
		b.t.Delete(true, kindKept, "k", b.t.Get(kindKept, "k").Stamp.Next())
		partition(4*time.Second, []*host{a, b, d})
		w.stop(a, false)
		a.disk = stored
		w.start(a)
		partition(2*time.Second, []*host{a, c}, []*host{b, d})
		partition(time.Duration(1+w.rand.IntN(8))*time.Second, []*host{b, c, d})
		clear(w.cut)
		w.settle(t)
		for _, h := range all {
			if e := h.t.Get(kindKept, "k"); e.Present {
				t.Errorf("seed %d: node %d has %q", seed, h.id, e.Value)
				break
			}
		}
	}
}
