package migration

import (
	"flag"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

// event is something that can happen next.
type event struct {
	what string
	kind kind
	f    func(w *world)
}

type kind uint8

const (
	delivery kind = iota
	due           // happens sooner or later
	chance
)

// deliveries has the names of the events that take the first item off a link.
var deliveries = func() (names [5][5][2]string) {
	for i := range names {
		for j := range names {
			names[i][j] = [2]string{fmt.Sprintf("%d to %d", i, j), fmt.Sprintf("%d to %d logged", i, j)}
		}
	}
	return names
}()

// events returns all that can happen, and checks a world in which nothing is under way.
func (w *world) events() (out []event) {
	add := func(k kind, what string, f func(w *world)) { out = append(out, event{what, k, f}) }
	quiet := true
	for i := 1; i <= w.size; i++ {
		for j := 1; j <= w.size; j++ {
			for lane, items := range w.links[i][j] {
				if len(items) > 0 && w.linked(i, j) {
					quiet = false
					add(delivery, deliveries[i][j][lane], func(w *world) { w.deliver(i, j, lane) })
				}
			}
		}
	}
	for i := 1; i <= w.size; i++ {
		if what, f := w.transfer(i); f != nil {
			quiet = false
			add(delivery, fmt.Sprintf("%d %s", i, what), f)
		}
	}
	for i := 1; i <= w.size; i++ {
		n := &w.nodes[i]
		if n.up && n.timer && (quiet || w.left.early > 0) {
			add(due, fmt.Sprintf("timer of %d", i), func(w *world) { w.expire(i, quiet) })
		}
		if n.up && w.left.publish > 0 {
			add(chance, fmt.Sprintf("%d publishes", i), func(w *world) { w.left.publish--; w.publish(i, 1) })
			if slices.ContainsFunc(w.nodes[:], func(n node) bool { return n.has.topics > 1 }) {
				add(chance, fmt.Sprintf("%d publishes to the second topic", i), func(w *world) { w.left.publish--; w.publish(i, 2) })
			}
		}
		if n.up && n.conn && n.has.topics == 1 && w.left.subscribe > 0 {
			add(chance, fmt.Sprintf("client subscribes at %d", i), func(w *world) { w.left.subscribe--; w.subscribe(i, 2) })
		}
		if n.up && w.left.connect > 0 && !n.conn && !n.waiting {
			add(chance, fmt.Sprintf("client comes to %d", i), func(w *world) { w.left.connect--; w.come(i, false) })
		}
		if n.up && w.left.clean > 0 && !n.conn && !n.waiting {
			add(chance, fmt.Sprintf("client comes to %d for a clean start", i), func(w *world) { w.left.clean--; w.come(i, true) })
		}
		if n.waiting && w.left.leave > 0 {
			add(chance, fmt.Sprintf("client leaves %d", i), func(w *world) { w.left.leave--; w.leave(i) })
		}
		if n.up && w.left.expire > 0 && n.here && !n.conn && !n.m.State(client).Wanted {
			add(chance, fmt.Sprintf("the session at %d expires", i), func(w *world) { w.left.expire--; w.expired = true; w.end(i) })
		}
		if n.up && w.left.kill > 0 {
			add(chance, fmt.Sprintf("%d is killed", i), func(w *world) { w.left.kill--; w.kill(i) })
		}
		if !n.up {
			add(due, fmt.Sprintf("%d starts", i), func(w *world) { w.start(i) })
		}
		for j := i + 1; j <= w.size; j++ {
			if w.cut[i][j] {
				add(due, fmt.Sprintf("%d and %d are linked again", i, j), func(w *world) { w.heal(i, j) })
			} else if w.left.cut > 0 && w.linked(i, j) {
				add(chance, fmt.Sprintf("%d and %d are cut off", i, j), func(w *world) { w.left.cut--; w.cutOff(i, j) })
			}
		}
	}
	if quiet {
		w.rest()
	}
	return out
}

// happen has an event happen.
func (w *world) happen(e event) {
	w.trace = &trace{before: w.trace, what: e.what}
	e.f(w)
}

func (w *world) heal(i, j int) {
	w.cut[i][j], w.cut[j][i] = false, false
	w.link(i, j)
}

func (w *world) cutOff(i, j int) {
	w.cut[i][j], w.cut[j][i] = true, true
	w.sever(i, j)
}

func (i *item) String() string {
	switch {
	case i.control != nil:
		x := *i.control
		return fmt.Sprintf("%v id %x node %d member %d number %d %v %v %v", x.Type, x.ID, x.Node, x.Member, x.Number, x.Paths, x.Former, x.Body)
	case i.gone:
		return "withdrawn"
	}
	return fmt.Sprintf("message %v by %v, wants %v", i.message, i.by, i.wants)
}

func (w *world) come(i int, clean bool) {
	w.nodes[i].waiting, w.nodes[i].clean = true, clean
	w.do(i, w.nodes[i].m.Connect(client, Node(w.nodes[i].claim.owner)))
}

func (w *world) leave(i int) {
	w.nodes[i].waiting = false
	w.do(i, w.nodes[i].m.Cancel(client))
}

func (w *world) expire(i int, quiet bool) {
	n := &w.nodes[i]
	n.timer = false
	if !quiet {
		w.left.early--
	}
	w.do(i, n.m.Expired(client))
}

func (w *world) kill(i int) {
	n := &w.nodes[i]
	n.up, n.m, n.conn, n.waiting, n.timer, n.marks = false, nil, false, false, false, nil
	n.staying, n.page = remainder{}, page{}
	for j := 1; j <= w.size; j++ {
		if j != i && w.nodes[j].up && !w.cut[i][j] {
			w.sever(i, j)
		}
	}
}

func (w *world) start(i int) {
	w.nodes[i].up = true
	w.boot(i)
	for j := 1; j <= w.size; j++ {
		if j != i {
			w.link(i, j)
		}
	}
}

func (w *world) whole() bool {
	for i := 1; i <= w.size; i++ {
		for j := 1; j <= w.size; j++ {
			if !w.linked(i, j) || !w.nodes[i].up {
				return false
			}
		}
	}
	return true
}

// rest checks what must hold when nothing is under way.
func (w *world) rest() {
	if !w.whole() {
		w.stuck()
		return
	}
	all := slices.Clone(w.got)
	owners := 0
	for i := 1; i <= w.size; i++ {
		n := &w.nodes[i]
		if n.here {
			owners++
			all = append(all, n.queue...)
		}
		if n.waiting {
			w.fail("the client waits at %d", i)
		}
		if !n.record.Idle() || len(n.m.sessions) > 0 {
			w.fail("node %d remembers %+v", i, n.record)
		}
		if n.backlog != nil || len(n.remainders) > 0 {
			w.fail("node %d has a backlog in transit: %v, %v", i, n.backlog, n.remainders)
		}
	}
	if owners != 1 && !(w.expired && owners == 0) {
		w.fail("%d nodes have the session", owners)
	}
	for i := 1; i <= w.size; i++ {
		for k := uint8(1); k <= w.published[i]; k++ {
			n := 0
			for _, x := range all {
				if x.origin == uint8(i) && x.number == k {
					n++
				}
			}
			if promised := w.promised[i][k] == w.generation+1 && !w.expired; n > 1 || n == 0 && promised {
				w.fail("message %d of node %d is there %d times", k, i, n)
			}
		}
	}
}

// stuck checks that nodes that reach each other do without the others: a client waits for an owner only if it is told why, and an
// earlier owner knows what the session has subscribed to.
func (w *world) stuck() {
	for i := 1; i <= w.size; i++ {
		n := &w.nodes[i]
		for _, f := range n.record.Former {
			former := &w.nodes[f.Node]
			if n.here && w.linked(i, int(f.Node)) && former.has.generation == n.has.generation && n.has.topics&^former.has.topics != 0 {
				w.fail("node %d, an earlier owner, does not know what the session subscribes to", f.Node)
			}
		}
		if !n.waiting || n.m.sessions[client] == nil || n.m.sessions[client].Arrival == nil {
			continue
		}
		from := int(n.m.sessions[client].Arrival.From)
		if owner := &w.nodes[from]; w.linked(i, from) && owner.here && !(owner.record.overtaken() && n.m.State(client).Pinned) {
			w.fail("the client waits at %d, though node %d has its session", i, from)
		}
	}
}

// check looks at what must hold always.
func (w *world) check() {
	served := 0
	for i := 1; i <= w.size; i++ {
		if w.nodes[i].conn {
			served++
		}
	}
	if served > 1 {
		w.fail("the client is served at %d nodes", served)
	}
}

// explore tries all orders. It returns the first world in which something is wrong.
func explore(b budget) (states int, wrong *world) {
	seed := maphash.MakeSeed()
	seen := map[uint64]struct{}{}
	level := []*world{newWorld(b)}
	var buf []byte
	for len(level) > 0 {
		var next []*world
		for _, w := range level {
			for _, e := range w.events() {
				c := w.clone()
				c.happen(e)
				if c.check(); c.wrong != "" {
					return len(seen), c
				}
				buf = c.append(buf[:0])
				k := maphash.Bytes(seed, buf)
				if _, ok := seen[k]; !ok {
					seen[k] = struct{}{}
					next = append(next, c)
				}
			}
			if w.wrong != "" {
				return len(seen), w
			}
		}
		level = next
	}
	return len(seen), nil
}

var (
	seeds = flag.Int("seeds", longtest.Pick(400, 4000), "long histories to simulate")
	first = flag.Int("first", 0, "seed of the first of them")
	large = flag.Int("large", -1, "place of the large history to try all orders of; -1 = the small ones")
)

var (
	smallHistories = []budget{
		{publish: 1, connect: 1, kill: 1},
		{connect: 1, expire: 1, leave: 1},
		{publish: 1, connect: 1, split: 1},
	}
	// Each takes up to some minutes.
	largeHistories = []budget{
		{connect: 2},
		{publish: 2, connect: 1},
		{publish: 1, connect: 1, cut: 1},
		{publish: 1, connect: 1, early: 1},
		{publish: 1, connect: 1, clean: 1},
		{publish: 2, connect: 1, kill: 1},
		{publish: 2, connect: 1, cut: 1},
		{publish: 3, connect: 1},
		{publish: 1, connect: 2},
		{connect: 1, kill: 2},
		{connect: 1, cut: 2},
		{publish: 1, connect: 1, split: 1, kill: 1},
		{publish: 1, connect: 2, split: 2},
	}
)

func TestAllOrders(t *testing.T) {
	longtest.Only(t)
	list := smallHistories
	if *large >= 0 {
		list = largeHistories[*large:][:1]
	}
	for _, b := range list {
		n, w := explore(b)
		t.Logf("%+v: %d states", b, n)
		if w != nil {
			t.Fatalf("%s\n%s", w.wrong, w.trace)
		}
	}
}

// chooser returns a function that chooses the next event at random. Faults are rare, and some links are slow.
func chooser(r *rand.Rand) func(all []event) event {
	rare, slow := 1+r.IntN(12), map[string]int{}
	for range r.IntN(6) {
		slow[deliveries[1+r.IntN(4)][1+r.IntN(4)][r.IntN(2)]] = 1 + r.IntN(60)
	}
	return func(all []event) event {
		if n := slices.IndexFunc(all, func(e event) bool { return e.kind != delivery }); n > 0 && r.IntN(rare) > 0 {
			all = all[:n] // else all faults would come at the beginning
		}
		e := all[r.IntN(len(all))]
		for tries := 0; tries < 20 && slow[e.what] > 0 && r.IntN(slow[e.what]) > 0; tries++ {
			e = all[r.IntN(len(all))]
		}
		return e
	}
}

// TestSimulation tries random orders of long histories.
func TestSimulation(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		choose := chooser(r)
		n := func(most int) int8 { return int8(r.IntN(most + 1)) }
		w := newWorld(budget{nodes: 3 + n(1), publish: n(20), connect: n(8), kill: n(4), cut: n(5), early: n(4), subscribe: n(1), clean: n(1), leave: n(2), split: int8(seed%3) * 4})
		switch seed % 4 {
		case 0:
			w.left.expire = 1
		case 1:
			w.left.kill, w.left.cut, w.left.early = 0, 0, 0
		}
		b := w.left
		for steps := 0; ; steps++ {
			all := w.events()
			if w.check(); w.wrong != "" || steps > 5000 {
				t.Fatalf("seed %d, %+v, step %d: %s\n%s", seed, b, steps, w.wrong, shorten(b, w.trace.names()))
			}
			if len(all) == 0 {
				break
			}
			w.happen(choose(all))
		}
	}
}
