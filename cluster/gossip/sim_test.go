package gossip

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// world is a simulated cluster: nodes, disks, links and clocks, all driven by
// one seed.
type world struct {
	keepsOrphans Node   // it does not call Inherit
	stalled      []Node // their disks sync nothing

	rand    *rand.Rand
	now     time.Time
	nodes   map[Node]*host
	last    Node // the newest node number
	links   map[[2]Node]*direction
	cut     map[[2]Node]bool
	events  int
	spoken  map[string][]said // shared keys: everything that was ever said
	lossy   map[Node]bool     // whose disk lost something, or who left
	exempts bool              // somebody was away for too long
	tamper  func(from, to Node, m Message) Message
	trace   func(format string, args ...any)
	covered map[string]int
}

type said struct {
	by    Node
	op    Op
	stamp Stamp
	value string
}

// host is a machine: its disk outlives its table.
type host struct {
	id          Node
	incarnation uint32
	up          bool
	t           *Table
	disk        *Memory // what has been written
	synced      *Memory // what a loss of power leaves
	skew        time.Duration
	down        time.Time
	seen        map[string]Entry // what the changes say, by kind, node and key
}

// direction is one direction of a link.
type direction struct {
	open  bool
	woken bool // by Notify, until nothing is pending
	queue []flying
}

type flying struct {
	at   time.Time
	data []byte
}

const (
	kindRoute   Kind = 1          // of this incarnation
	kindSub     Kind = 2          // durable
	kindSession Kind = 1 | Shared // both
	kindKept    Kind = 2 | Shared // durable, inherited
)

func newWorld(seed uint64, n int) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), nodes: map[Node]*host{},
		links: map[[2]Node]*direction{}, cut: map[[2]Node]bool{}, spoken: map[string][]said{}, lossy: map[Node]bool{}, covered: map[string]int{},
		trace: func(string, ...any) {}}
	for range n {
		w.join()
	}
	return w
}

func (w *world) join() *host {
	w.last++
	h := &host{id: w.last * 1000003, disk: &Memory{}, synced: &Memory{}}
	w.nodes[h.id] = h
	w.covered["join"]++
	w.start(h)
	w.membership()
	return h
}

func (w *world) membership() {
	for _, h := range w.each() {
		if h.up {
			h.t.Members(h.clock(w), slices.Sorted(maps.Keys(w.nodes)))
			w.changes(h)
		}
	}
}

func (w *world) each() []*host {
	out := make([]*host, 0, len(w.nodes))
	for _, h := range w.nodes {
		out = append(out, h)
	}
	slices.SortFunc(out, func(a, b *host) int { return int(a.id) - int(b.id) })
	return out
}

func (h *host) clock(w *world) time.Time { return w.now.Add(h.skew) }

func (w *world) start(h *host) {
	h.incarnation++
	h.up, h.seen = true, map[string]Entry{}
	h.t = New(h.clock(w), Config{Self: h.id, Incarnation: h.incarnation, Rand: rand.New(rand.NewPCG(w.rand.Uint64(), 2)), ForgetAfter: time.Minute, Page: 200,
		InheritPage: int(1 + h.incarnation%3),
		Inherited:   func(k Kind) bool { return k == kindKept }}, h.disk)
	for l := range h.t.logs {
		h.disk.After(l, 0, func(r Record) bool {
			h.look(l.Node, r.Kind, r.Key)
			return true
		})
	}
	h.t.Members(h.clock(w), slices.Sorted(maps.Keys(w.nodes)))
	w.changes(h)
	w.trace("%v start %d incarnation %d", w.now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), h.id, h.incarnation)
}

// look takes what the table says into seen.
func (h *host) look(n Node, k Kind, key string) {
	if k&Shared != 0 {
		h.note(k, key, h.t.Get(k, key))
		return
	}
	e := h.t.Of(n, k, key)
	e.Node = n
	h.note(k, key, e)
}

func (h *host) note(k Kind, key string, e Entry) {
	name := fmt.Sprint(k, " ", key)
	if k&Shared == 0 {
		name = fmt.Sprint(e.Node, " ", name)
	}
	delete(h.seen, name)
	if e.Present {
		h.seen[name] = e
	}
}

// changes does what a node does with what it is told.
func (w *world) changes(h *host) {
	for c := h.t.Changes(); len(c) > 0; c = h.t.Changes() {
		for _, x := range c {
			if !x.Lost {
				h.note(x.Kind, x.Key, x.Now)
				continue
			}
			w.covered["lost"]++
			// Subscriptions come from the node's own store, which does not have
			// this one; what is shared is as good as it was.
			switch {
			case x.Kind&Shared == 0:
				h.t.Delete(true, x.Kind, x.Key, Stamp{})
			case x.Kind == kindKept:
				h.t.Recover(&x)
			case x.Now.Present:
				h.t.Put(true, x.Kind, x.Key, x.Now.Stamp, x.Now.Value)
			default:
				h.t.Delete(true, x.Kind, x.Key, x.Now.Stamp)
			}
			h.look(h.id, x.Kind, x.Key)
		}
	}
}

func (w *world) stop(h *host, power bool) {
	for _, o := range w.each() {
		w.close(h, o)
	}
	h.up, h.t, h.down = false, nil, w.now
	if power {
		h.disk, w.lossy[h.id] = h.synced, true
		h.synced = clone(h.disk)
	}
	w.trace("stop %d power loss %v", h.id, power)
}

func pair(a, b Node) [2]Node { return [2]Node{min(a, b), max(a, b)} }

func (w *world) close(a, b *host) {
	for _, d := range [][2]*host{{a, b}, {b, a}} {
		if x := w.links[[2]Node{d[0].id, d[1].id}]; x != nil && x.open {
			x.open, x.queue = false, nil
			if d[0].up {
				d[0].t.Disconnected(d[1].id)
			}
		}
	}
}

func (w *world) connect() {
	all := w.each()
	for i, a := range all {
		for _, b := range all[i+1:] {
			x := w.links[[2]Node{a.id, b.id}]
			switch {
			case !a.up || !b.up || w.cut[pair(a.id, b.id)]:
				w.close(a, b)
			case x == nil || !x.open:
				w.links[[2]Node{a.id, b.id}], w.links[[2]Node{b.id, a.id}] = &direction{open: true}, &direction{open: true}
				a.t.Connected(b.id)
				b.t.Connected(a.id)
			}
		}
	}
}

// step passes some milliseconds: links carry, tables tick.
func (w *world) step(t *testing.T) {
	w.now = w.now.Add(time.Duration(1+w.rand.IntN(10)) * time.Millisecond)
	w.connect()
	all := w.each()
	for _, h := range all {
		if !h.up {
			continue
		}
		h.t.Tick(h.clock(w))
		if h.t.Inheriting() && h.id != w.keepsOrphans && w.now.UnixMilli()%100 == 0 { // slow enough for faults to interfere
			w.covered["inherit"]++
			h.t.Inherit()
		}
		for _, o := range all {
			h.t.Notify(func(n Node) { w.links[[2]Node{h.id, n}].woken = true })
			if x := w.links[[2]Node{h.id, o.id}]; x != nil && x.open && len(x.queue) < 20 {
				if h.t.Pending(o.id) && !x.woken {
					t.Fatalf("node %d has gossip for node %d, which Notify has not reported", h.id, o.id)
				}
				out := h.t.Outgoing(o.id)
				x.woken = h.t.Pending(o.id)
				for _, m := range out {
					if w.tamper != nil {
						m = w.tamper(h.id, o.id, m)
					}
					if m != nil {
						x.queue = append(x.queue, flying{w.now.Add(time.Duration(w.rand.IntN(20)) * time.Millisecond), Append(nil, m)})
					}
				}
			}
			if x := w.links[[2]Node{o.id, h.id}]; x != nil && x.open {
				for len(x.queue) > 0 && !x.queue[0].at.After(w.now) {
					m, err := Decode(x.queue[0].data)
					if err == nil {
						err = h.t.Receive(h.clock(w), o.id, m)
					}
					if err != nil {
						t.Fatalf("node %d: %v", h.id, err)
					}
					x.queue = x.queue[1:]
				}
			}
		}
		w.changes(h)
		if w.rand.IntN(40) == 0 && !slices.Contains(w.stalled, h.id) {
			h.synced = clone(h.disk)
			if stored := h.t.Storing(); stored != nil {
				stored()
			}
		}
	}
}

// speak changes something on a random node.
func (w *world) speak(h *host) {
	value := fmt.Sprint("v", w.events)
	w.events++
	switch w.rand.IntN(5) {
	case 4:
		w.retain(h, fmt.Sprint("k", w.rand.IntN(12)), value)
	case 0:
		key := fmt.Sprint("r", w.rand.IntN(8))
		if w.rand.IntN(3) > 0 {
			h.t.Put(false, kindRoute, key, Stamp{}, []byte(value))
		} else {
			h.t.Delete(false, kindRoute, key, Stamp{})
		}
		h.look(h.id, kindRoute, key)
	case 1:
		key := fmt.Sprint("d", w.rand.IntN(8))
		if w.rand.IntN(3) > 0 {
			h.t.Put(true, kindSub, key, Stamp{}, []byte(value))
		} else {
			h.t.Delete(true, kindSub, key, Stamp{})
		}
		h.look(h.id, kindSub, key)
	default:
		key := fmt.Sprint("s", w.rand.IntN(12))
		e := h.t.Get(kindSession, key)
		stamp := Stamp{e.Stamp.Epoch + 1, h.t.Clock(h.clock(w)), h.id}
		if w.rand.IntN(3) > 0 {
			if h.t.Put(w.rand.IntN(2) == 0, kindSession, key, stamp, []byte(value)) {
				w.spoken[key] = append(w.spoken[key], said{h.id, Put, stamp, value})
			}
		} else if h.t.Delete(true, kindSession, key, stamp) {
			w.spoken[key] = append(w.spoken[key], said{h.id, Delete, stamp, ""})
		}
		h.look(h.id, kindSession, key)
	}
}

// retain puts or deletes a key that outlives the membership of its writer.
func (w *world) retain(h *host, key, value string) {
	stamp := Stamp{Clock: h.t.Clock(h.clock(w)), Node: h.id}
	if w.rand.IntN(3) > 0 {
		h.t.Put(true, kindKept, key, stamp, []byte(value))
	} else {
		h.t.Delete(true, kindKept, key, stamp)
	}
	h.look(h.id, kindKept, key)
}

// disturb lets something happen to machines and links.
func (w *world) disturb() {
	all := w.each()
	h := all[w.rand.IntN(len(all))]
	o := all[w.rand.IntN(len(all))]
	switch w.rand.IntN(12) {
	case 0, 1:
		if h.up {
			w.covered["crash"]++
			w.stop(h, false)
		}
	case 2:
		if h.up {
			w.covered["power"]++
			w.stop(h, true)
		}
	case 3, 4, 5:
		if !h.up {
			w.start(h)
		}
	case 6, 7:
		if h != o {
			w.covered["cut"]++
			w.cut[pair(h.id, o.id)] = true
		}
	case 8, 9:
		clear(w.cut)
	case 10:
		if len(all) > 2 && w.rand.IntN(6) == 0 {
			w.covered["leave"]++
			if h.up {
				w.stop(h, false)
			}
			delete(w.nodes, h.id)
			w.lossy[h.id] = true
			w.membership()
		} else if len(all) < 6 && w.rand.IntN(3) == 0 {
			w.join()
		}
	case 11:
		if w.rand.IntN(4) == 0 {
			h.skew = time.Duration(w.rand.IntN(200)-100) * time.Second / 2
			w.covered["skew"]++
		}
	}
}

// clone returns an independent copy of a disk.
func clone(m *Memory) *Memory {
	out := &Memory{}
	for l, marks := range m.Logs() {
		out.Mark(l, marks)
		m.After(l, 0, func(r Record) bool {
			out.Put(l, r)
			return true
		})
	}
	return out
}

// count returns how many values and deletions a table holds.
func count(t *Table) (puts, tombs int) {
	for _, s := range t.logs {
		puts, tombs = puts+s.puts, tombs+len(s.tombs)
	}
	return puts, tombs
}
