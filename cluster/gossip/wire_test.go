package gossip

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

func samples(r *rand.Rand) (out []Message) {
	l := Log{Node: Node(r.Uint64() | 1), Durable: r.IntN(2) == 0}
	d := &Digest{Hash: r.Uint64(), Clock: 7, Full: true, Reply: r.IntN(2) == 0, Overruled: Clock(r.Uint64()), Accepted: 1, Floor: r.Uint64()}
	for range r.IntN(4) {
		d.Marks = append(d.Marks, LogMark{Log: l, Have: Seq(r.Uint64() | 1<<32), Forgot: Seq(r.Uint32()), Unstored: Seq(r.Uint32()), Sum: r.Uint64()})
	}
	m := &Records{Log: l, Prev: Seq(r.Uint32()), More: r.IntN(2) == 0, Merge: r.IntN(2) == 0, Reset: r.IntN(2) == 0}
	m.Last = m.Prev
	for i := range r.IntN(20) {
		m.Last += Seq(1 + r.IntN(1000))
		x := Record{Seq: m.Last, Kind: Kind(1 + r.IntN(2)), Op: Op(r.IntN(3)), Key: fmt.Sprint("sensors/", r.IntN(100), "/", i)}
		if r.IntN(2) == 0 {
			x.Kind |= Shared
			if x.Op != Withdraw {
				x.Stamp = Stamp{r.Uint64(), Clock(r.Uint64()), l.Node + Node(r.IntN(2))}
			}
		}
		if x.Op == Put {
			x.Value = append([]byte(nil), fmt.Sprint(r.Uint64())...)
		}
		m.Records = append(m.Records, x)
	}
	return []Message{d, &Digest{Hash: 7, Reply: true}, &Want{Log: l, After: Seq(r.Uint64()), Merge: true}, m}
}

func TestWire(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range longtest.Pick(30, 500) {
		for _, m := range samples(r) {
			p := Append(nil, m)
			got, err := Decode(p)
			if err != nil || !reflect.DeepEqual(got, m) {
				t.Fatalf("got %+v, %v\nwant %+v", got, err, m)
			}
			for i := range p {
				if x, err := Decode(p[:i]); err == nil {
					t.Fatalf("%d of %d bytes: got %+v", i, len(p), x)
				}
			}
			if _, err := Decode(append(p, 0)); err == nil {
				t.Fatal("a byte too many was not noticed")
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		for _, m := range samples(r) {
			f.Add(Append(nil, m))
		}
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		m, err := Decode(p)
		if err != nil {
			return
		}
		again, err := Decode(Append(nil, m))
		if err != nil || !reflect.DeepEqual(again, m) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
		w := newWorld(1, 2)
		w.connect()
		a, b := w.each()[0], w.each()[1]
		_ = a.t.Receive(w.now, b.id, m)
		a.t.Tick(w.now.Add(time.Hour))
		for range 5 {
			a.t.Outgoing(b.id)
		}
	})
}

// TestWire_Size: a new filter costs at most 48 bytes for each peer, and an idle
// pair less than 200 bytes a second however much there is in the table.
func TestWire_Size(t *testing.T) {
	longtest.Only(t)
	w := newWorld(1, 3)
	all := w.each()
	for end := w.now.Add(3 * time.Second); w.now.Before(end); {
		w.step(t)
	}
	sent := 0
	w.tamper = func(_, _ Node, m Message) Message {
		sent += len(Append(nil, m))
		return m
	}
	const filters = 10_000
	for i := range filters {
		all[0].t.Put(false, kindRoute, fmt.Sprintf("site/%d/device-%05d/+", i%7, i*7919%100000), Stamp{}, []byte{1})
	}
	all[0].t.c.Page = 64 << 10
	for end := w.now.Add(5 * time.Second); w.now.Before(end); {
		w.step(t)
	}
	if got := float64(sent) / filters / 2; got > 48 {
		t.Errorf("a filter costs %.1f bytes for each peer", got)
	} else {
		t.Logf("a filter of 24 characters costs %.1f bytes for each peer", got)
	}
	if a, b := all[0].t.Hash(), all[2].t.Hash(); a != b {
		t.Errorf("tables differ: %x, %x", a, b)
	}
	sent = 0
	for end := w.now.Add(20 * time.Second); w.now.Before(end); {
		w.step(t)
	}
	t.Logf("idle: %.0f bytes a second for each pair", float64(sent)/20/3)
	if sent/20/3 > 200 {
		t.Error("that is too much")
	}
}

// TestHeal: two sides that went on for a while, each with many changes, are one
// again soon after the cut is mended.
func TestHeal(t *testing.T) {
	longtest.Only(t)
	w := newWorld(1, 3)
	all := w.each()
	for _, h := range all {
		h.t.c.Page = 64 << 10
	}
	pass := func(d time.Duration) {
		for end := w.now.Add(d); w.now.Before(end); {
			w.step(t)
		}
	}
	pass(3 * time.Second)
	w.cut[pair(all[0].id, all[1].id)], w.cut[pair(all[0].id, all[2].id)] = true, true
	pass(60 * time.Second)
	for i := range 10_000 {
		for _, h := range all[:2] {
			h.t.Put(i%2 == 0, kindRoute+Kind(1-i%2), fmt.Sprint("site/", i, "/#"), Stamp{}, []byte{1})
			h.t.Put(true, kindSession, fmt.Sprint("client-", i), Stamp{1, h.t.Clock(w.now), h.id}, []byte("x"))
		}
	}
	pass(time.Second)
	clear(w.cut)
	healed := w.now
	for all[0].t.Hash() != all[1].t.Hash() || all[1].t.Hash() != all[2].t.Hash() {
		if w.step(t); w.now.Sub(healed) > 10*time.Second {
			t.Fatal("the tables are still not equal after 10 s")
		}
	}
	t.Logf("equal after %v", w.now.Sub(healed))
	if w.now.Sub(healed) > 1500*time.Millisecond {
		t.Error("that is too long")
	}
}

func BenchmarkPut(b *testing.B) {
	w := newWorld(1, 2)
	h := w.each()[0]
	for i := range b.N {
		h.t.Put(false, kindRoute, fmt.Sprint("site/", i, "/#"), Stamp{}, []byte{1})
	}
}
