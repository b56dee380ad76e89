package ownership

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/cluster/gossip"
)

var seeds = flag.Int("seeds", longtest.Pick(5, 25), "worlds to simulate")

const (
	stepTime = 20 * time.Millisecond
	maxWait  = 20 * time.Second // for a turn; nodes freeze for up to twice as long
)

// world is a cluster in which clients connect to random nodes, while nodes crash and freeze and links are cut.
type world struct {
	rand    *rand.Rand
	now     time.Time
	fault   string
	nodes   []*host
	links   map[[2]*host][]*Message // open links, by sender and receiver
	healthy bool                    // no failure affects registrations at present
	last    map[string]gossip.Stamp // the greatest ownership record of each client
	tokens  int
	wrong   []string
	covered map[string]int
}

type host struct {
	id      gossip.Node
	reg     *Registrar
	known   map[string]gossip.Stamp // survives a crash
	turns   []*Admit
	waiting map[any]bool             // tokens of connections without an answer
	waited  map[string]time.Duration // by client, since its first connection after its last turn
	frozen  time.Time                // until when it does nothing, with its links open
}

// simulate runs a world without failures, with them, and without them again.
func simulate(seed int, fault string, covered map[string]int) (wrong []string) {
	w := &world{rand: rand.New(rand.NewPCG(uint64(seed), 1)), now: time.Unix(1e9, 0), fault: fault,
		links: map[[2]*host][]*Message{}, last: map[string]gossip.Stamp{}, covered: covered}
	for i := range 2 + seed%4 {
		w.nodes = append(w.nodes, &host{id: gossip.Node(i+1) * 7919, known: map[string]gossip.Stamp{}})
		w.restart(w.nodes[i])
	}
	for _, failures := range []bool{false, true, false} {
		w.healthy = !failures
		w.heal()
		for range 3000 {
			if w.connect(); failures {
				w.fail()
			}
			w.step()
		}
		w.heal()
		for range 4 * maxWait / stepTime {
			w.step()
		}
		for _, h := range w.nodes {
			w.check(!h.reg.Busy() && len(h.waiting) == 0, "node %d is busy at rest", h.id)
		}
	}
	return w.wrong
}

func (w *world) check(ok bool, format string, args ...any) {
	if !ok {
		w.wrong = append(w.wrong, fmt.Sprintf(format, args...))
	}
}

func (w *world) pick() *host { return w.nodes[w.rand.IntN(len(w.nodes))] }

func (w *world) connect() {
	if h := w.pick(); w.rand.IntN(4) == 0 && !w.now.Before(h.frozen) {
		w.tokens++
		client := fmt.Sprint("c", w.rand.IntN(4))
		h.waiting[w.tokens] = true
		h.waited[client] += stepTime
		w.do(h, h.reg.Connect(w.now, client, w.tokens))
	}
}

func (w *world) fail() {
	switch a, b := w.pick(), w.pick(); w.rand.IntN(600) {
	case 0:
		w.covered["crash"]++
		for _, o := range w.nodes {
			w.link(a, o, false)
		}
		w.restart(a)
	case 1, 2:
		w.covered["cut"]++
		w.link(a, b, false)
	case 3, 4:
		w.heal()
	case 5:
		w.covered["freeze"]++
		a.frozen = w.now.Add(time.Duration(w.rand.Int64N(int64(2 * maxWait))))
	}
}

func (w *world) restart(h *host) {
	h.turns, h.waiting, h.waited = nil, map[any]bool{}, map[string]time.Duration{}
	h.reg = New(Config{Self: h.id, Known: func(client string) (gossip.Stamp, bool) {
		return h.known[client], h.known[client].Node != 0
	}})
}

func (w *world) heal() {
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			w.link(a, b, true)
		}
	}
}

// link opens or ends the link between two nodes, and notifies both.
func (w *world) link(a, b *host, open bool) {
	if _, is := w.links[[2]*host{a, b}]; a == b || is == open {
		return
	}
	ends := [][2]*host{{a, b}, {b, a}}
	for _, k := range ends {
		if w.links[k] = nil; !open {
			delete(w.links, k)
		}
	}
	for _, k := range ends {
		h, reach := k[0], []gossip.Node{k[0].id}
		if !open {
			w.do(h, h.reg.Severed(w.now, k[1].id))
		}
		for _, o := range w.nodes {
			if _, is := w.links[[2]*host{h, o}]; is && w.fault != "each node is its own home" {
				reach = append(reach, o.id)
			}
		}
		w.do(h, h.reg.View(w.now, 1, reach))
	}
}

func (w *world) do(h *host, effects []Effect) {
	for _, e := range effects {
		switch {
		case e.Send != nil:
			k := [2]*host{h, w.nodes[e.Send.To/7919-1]}
			if q, open := w.links[k]; open {
				w.covered[e.Send.Message.Type.String()]++
				w.links[k] = append(q, &e.Send.Message)
			}
		case e.Refuse != nil:
			w.covered["refuse"]++
			w.answer(h, e.Refuse)
		default:
			w.admit(h, e.Admit)
		}
	}
}

func (w *world) answer(h *host, token any) {
	w.check(h.waiting[token], "connection %v gets a second answer", token)
	delete(h.waiting, token)
}

func (w *world) admit(h *host, a *Admit) {
	w.answer(h, a.Token)
	delete(h.waited, a.Client)
	for _, o := range w.nodes {
		second := slices.ContainsFunc(o.turns, func(x *Admit) bool { return x.Client == a.Client })
		w.check(!second || !w.healthy && o != h, "%s has two turns, at %d and %d", a.Client, o.id, h.id)
	}
	last := h.known[a.Client]
	if w.healthy {
		last = w.last[a.Client]
		w.check(a.Owner == last.Node, "%s gets owner %d after %+v", a.Client, a.Owner, last)
	}
	w.check(a.Epoch > last.Epoch, "%s gets epoch %d after %+v", a.Client, a.Epoch, last)
	h.turns = append(h.turns, a)
}

func raise(claims map[string]gossip.Stamp, client string, s gossip.Stamp) {
	if s.Compare(claims[client]) > 0 {
		claims[client] = s
	}
}

// step lets each node that is not frozen end a turn, and receive messages and gossip.
func (w *world) step() {
	w.now = w.now.Add(stepTime)
	for _, h := range w.nodes {
		if w.now.Before(h.frozen) {
			continue
		}
		if len(h.turns) > 0 && w.rand.IntN(3) == 0 {
			w.claim(h)
		}
		for _, o := range w.nodes {
			k := [2]*host{o, h}
			for len(w.links[k]) > 0 && w.rand.IntN(3) > 0 {
				m := w.links[k][0]
				w.links[k] = w.links[k][1:]
				w.do(h, h.reg.Receive(w.now, o.id, m))
			}
			if _, open := w.links[k]; open && w.rand.IntN(10) == 0 && w.fault != "no gossip" {
				for client, s := range o.known {
					raise(h.known, client, s)
				}
			}
		}
		if w.fault != "no ticks" {
			w.do(h, h.reg.Tick(w.now))
		}
		for client, d := range h.waited {
			if h.waited[client] += stepTime; d > maxWait {
				w.check(false, "%s waits too long at %d", client, h.id)
				delete(h.waited, client)
			}
		}
	}
}

// claim ends the oldest turn of a node.
func (w *world) claim(h *host) {
	a := h.turns[0]
	h.turns = h.turns[1:]
	stamp := gossip.Stamp{Epoch: a.Epoch, Node: h.id}
	raise(h.known, a.Client, stamp)
	raise(w.last, a.Client, stamp)
	if w.fault == "claims are not reported" {
		stamp = gossip.Stamp{}
	}
	if w.fault != "turns do not end" || w.rand.IntN(50) > 0 {
		w.do(h, h.reg.Claimed(w.now, a.Client, stamp))
	}
}

// TestSimulation: each connection gets one answer in time, whatever fails. Without failures a client has one turn at a
// time, with a greater epoch than before and the last owner.
func TestSimulation(t *testing.T) {
	covered := map[string]int{}
	for seed := range *seeds {
		if wrong := simulate(seed, "", covered); len(wrong) > 0 {
			t.Fatalf("seed %d: %q", seed, wrong[:min(len(wrong), 5)])
		}
	}
	for _, k := range []string{"crash", "cut", "freeze", "queued", "refuse"} {
		if covered[k] < *seeds {
			t.Errorf("%d worlds cover %q %d times", *seeds, k, covered[k])
		}
	}
}

// TestSimulation_Faults: each planted fault is found by the check for it.
func TestSimulation_Faults(t *testing.T) {
	for fault, want := range map[string]string{
		"each node is its own home": "two turns",
		"no gossip":                 "gets epoch",
		"claims are not reported":   "gets owner",
		"no ticks":                  "waits too long",
		"turns do not end":          "busy at rest",
	} {
		found := func(seed int) bool {
			return strings.Contains(strings.Join(simulate(seed, fault, map[string]int{}), "\n"), want)
		}
		if !slices.ContainsFunc([]int{0, 1, 2, 3, 4, 5, 6, 7}, found) {
			t.Errorf("%s: no finding has %q", fault, want)
		}
	}
}
