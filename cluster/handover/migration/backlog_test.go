package migration

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// This file adds backlogs in transit to the world of the simulation. A page has one message.

// remainder is what an earlier owner stores of a queue.
type remainder struct {
	id          uint64
	after, upTo uint64
	queue       []message
}

func (r *remainder) stays(x message) bool { return r.after < x.place && x.place <= r.upTo }

// copied is the Body of a Queue. The messages of the remainder are not sent.
type copied struct {
	remainder
	last    uint64
	backlog *Backlog
}

// page is the answer of a holder to the owner that has the backlog of.
type page struct {
	of       *Backlog
	through  uint64
	messages []message
}

// enqueue appends a message to the queue, under a new number unless it has one.
func (n *node) enqueue(x message) {
	if x.place == 0 {
		n.last++
		x.place = n.last
	}
	n.queue = append(slices.Clip(n.queue), x)
}

// copyQueue answers a Fetch. Two thirds of the messages from before the Ask stay, as long as the budget lasts.
func (w *world) copyQueue(i int, id uint64) copied {
	n := &w.nodes[i]
	c := copied{remainder{id: id, queue: n.queue}, n.last, n.backlog}
	if w.left.split > 0 && n.unnumbered > 0 {
		w.left.split--
		c.after, c.upTo = n.queue[n.unnumbered/3].place-1, n.queue[n.unnumbered-1].place
		c.backlog = n.backlog.Split(Former{Node(i), id}, c.after, c.upTo, 0, 0)
		n.staying = c.remainder
	}
	return c
}

// keepRemainder is part of the decision.
func (w *world) keepRemainder(i int, id uint64) {
	n := &w.nodes[i]
	if r := n.staying; r.id == id {
		r.queue = slices.DeleteFunc(slices.Clone(n.queue), func(x message) bool { return !r.stays(x) })
		n.remainders = append(slices.Clip(n.remainders), r)
	}
	n.staying = remainder{}
}

// reserve returns a backlog with a place for late messages, and the new last number of its queue.
func (w *world) reserve(i int, b *Backlog, last uint64) (*Backlog, uint64) {
	w.places++
	return b.Reserve(Former{Node(i), w.places}, last), last + lateMessages
}

// keepLate stores a message for that place.
func (w *world) keepLate(i int, x message) {
	n := &w.nodes[i]
	id := n.backlog.Reserved().ID
	n.remainders = slices.Clone(n.remainders)
	k := slices.IndexFunc(n.remainders, func(r remainder) bool { return r.id == id })
	if k < 0 {
		k, n.remainders = len(n.remainders), append(n.remainders, remainder{id: id})
	}
	r := &n.remainders[k]
	x.place = uint64(len(r.queue) + 1)
	r.queue = append(slices.Clip(r.queue), x)
	w.late++
}

// behindGap reports whether a message must wait for the backlog.
func (w *world) behindGap(i int, x message) bool {
	b := w.nodes[i].backlog
	return b != nil && len(b.Due) > 0 && x.place > b.Due[0].After && w.planted != "new messages do not wait"
}

// transfer returns the next step of a node that has a backlog, nil if there is none.
func (w *world) transfer(i int) (what string, f func(w *world)) {
	n := &w.nodes[i]
	switch b := n.backlog; {
	case !n.up:
	case n.page.of != nil:
		return "stores a page", func(w *world) { w.storePage(i) }
	case b == nil || w.frozen(i):
	case len(b.Due) > 1 || !n.m.State(client).Reserved || w.planted == "a reserved place is closed early":
		if w.linked(i, int(b.Due[0].Holder.Node)) {
			return "fetches a page", func(w *world) { w.fetchPage(i) }
		}
	}
	return "", nil
}

func (w *world) frozen(i int) bool {
	return w.nodes[i].m.State(client).Wanted && w.planted != "the transfer continues while the session leaves"
}

// fetchPage has the holder delete what the owner has stored, and answer with the next message.
func (w *world) fetchPage(i int) {
	n := &w.nodes[i]
	s := n.backlog.Due[0]
	n.page = page{of: n.backlog, through: s.To}
	holder := &w.nodes[s.Holder.Node]
	k := slices.IndexFunc(holder.remainders, func(r remainder) bool { return r.id == s.Holder.ID })
	if k < 0 {
		return
	}
	holder.remainders = slices.Clone(holder.remainders)
	r := &holder.remainders[k]
	r.queue = slices.DeleteFunc(slices.Clone(r.queue), func(x message) bool { return x.place <= s.From })
	if len(r.queue) == 0 || r.queue[0].place > s.To {
		return
	}
	if n.page.messages = r.queue[:1]; len(r.queue) > 1 {
		n.page.through = min(s.To, r.queue[1].place-1)
	}
	if w.planted == "the holder deletes a page that it has sent" {
		r.queue = r.queue[1:]
	}
}

// storePage is one commit of the owner.
func (w *world) storePage(i int) {
	n := &w.nodes[i]
	p := n.page
	if n.page = (page{}); p.of != n.backlog || w.frozen(i) {
		return
	}
	s, done := n.backlog.Due[0], false
	for _, x := range p.messages {
		if x.place = s.After + 1; x.place > s.UpTo || slices.ContainsFunc(n.queue, func(y message) bool { return y.place == x.place }) {
			w.fail("node %d has no place for message %v", i, x)
		}
		n.queue = append(slices.Clone(n.queue), x)
		w.fetched++
	}
	slices.SortStableFunc(n.queue, func(x, y message) int { return cmp.Compare(x.place, y.place) })
	if n.backlog, done = n.backlog.Advance(p.through, len(p.messages), 0); done {
		w.release(i, s.Holder, s.To, false)
	}
	w.serve(i)
}

func (w *world) release(i int, holder Former, upTo uint64, ended bool) {
	x := &Message{Type: Fetched, Client: client, ID: holder.ID, Number: upTo, Ended: ended}
	if int(holder.Node) == i {
		w.dropRemainder(i, x)
	} else {
		w.push(i, int(holder.Node), item{control: x})
	}
}

// dropBacklog is part of the commit that ends a session.
func (w *world) dropBacklog(i int) {
	n := &w.nodes[i]
	for _, s := range n.backlog.Holders() {
		if w.planted != "holders are not told of a session's end" {
			w.release(i, s.Holder, s.From, true)
		}
	}
	n.backlog = nil
}

func (w *world) dropRemainder(i int, x *Message) {
	n := &w.nodes[i]
	n.remainders = slices.DeleteFunc(slices.Clone(n.remainders), func(r remainder) bool {
		if k := len(r.queue); r.id == x.ID && !x.Ended && k > 0 && r.queue[k-1].place > x.Number {
			w.fail("node %d would forward message %v", i, r.queue[k-1])
		}
		return r.id == x.ID
	})
}

// appendBacklog appends what decides about the transfer to the key of a world.
func (n *node) appendBacklog(b []byte) []byte {
	b = n.nextBacklog.appendKey(n.backlog.appendKey(b))
	b = wire.AppendUvarints(b, n.last, n.nextLast, n.staying.id, n.page.through, uint64(flag8(n.page.of == n.backlog)), uint64(len(n.remainders)))
	for _, r := range n.remainders {
		b = appendMessages(wire.AppendUvarints(b, r.id), r.queue)
	}
	return appendMessages(b, n.page.messages)
}

func (b *Backlog) appendKey(key []byte) []byte {
	if b == nil {
		return append(key, 0)
	}
	return fmt.Append(key, *b)
}

// roam simulates a client that changes nodes while it has a backlog. It returns the last world.
func roam(seed int, planted string) *world {
	r := rand.New(rand.NewPCG(uint64(seed), 2))
	choose := chooser(r)
	n := func(most int) int8 { return int8(r.IntN(most + 1)) }
	w := newWorld(budget{nodes: 3 + n(1), publish: n(12), connect: 1 + n(7), clean: n(3) / 3, expire: n(7) / 7, leave: n(1), split: 9})
	if w.planted = planted; seed%3 > 0 {
		w.left.kill, w.left.cut, w.left.early = n(3), n(3), n(1)
	}
	for range 4 + r.IntN(14) {
		w.publish(1, 1)
	}
	for steps := 0; w.wrong == ""; steps++ {
		all := w.events()
		if w.check(); steps > 5000 {
			w.fail("the history does not end")
		} else if len(all) == 0 {
			break
		} else if w.wrong == "" {
			w.happen(choose(all))
		}
	}
	return w
}

// TestSimulation_Backlog: a backlog in transit arrives complete, in order and once, wherever the client goes and
// whichever node or link fails.
func TestSimulation_Backlog(t *testing.T) {
	fetched, late := 0, 0
	for seed := *first; seed < *first+*seeds/4; seed++ {
		w := roam(seed, "")
		late += w.late
		if fetched += w.fetched; w.wrong != "" {
			t.Fatalf("seed %d: %s\n%s", seed, w.wrong, w.trace)
		}
	}
	if fetched < *seeds/2 || late == 0 {
		t.Errorf("only %d messages were fetched, %d of them late", fetched, late)
	}
}

// TestSimulation_Planted: the simulation notices nodes that break a rule of the transfer.
func TestSimulation_Planted(t *testing.T) {
	for planted, want := range map[string]string{
		"late messages go to the end":                     "comes behind",
		"a reserved place is closed early":                "has a backlog in transit",
		"new messages do not wait":                        "comes behind",
		"the transfer continues while the session leaves": "is there 0 times",
		"the holder deletes a page that it has sent":      "is there 0 times",
		"holders are not told of a session's end":         "has a backlog in transit",
	} {
		seed := 0
		for ; seed < 1000 && !strings.Contains(roam(seed, planted).wrong, want); seed++ {
		}
		if seed == 1000 {
			t.Errorf("%s: no history finds %q", planted, want)
		}
	}
}

// TestBacklog_Estimates: the estimate of a holder survives the end of its first segment, and is never counted twice.
func TestBacklog_Estimates(t *testing.T) {
	a, b := Former{1, 1}, Former{2, 2}
	x := (*Backlog)(nil).Split(a, 10, 20, 10, 100).Split(b, 5, 30, 15, 150)
	want := []Segment{{b, 5, 10, 5, 10, 15, 150}, {a, 10, 20, 10, 20, 10, 100}, {b, 20, 30, 20, 30, 0, 0}}
	if !slices.Equal(x.Due, want) {
		t.Fatalf("got %v, want %v", x.Due, want)
	}
	x, done := x.Advance(10, 5, 50)
	if want = []Segment{want[1], {b, 20, 30, 20, 30, 10, 100}}; done || !slices.Equal(x.Due, want) {
		t.Fatalf("got %v, %v, want %v", x.Due, done, want)
	}
	if x = x.Without(a).Without(b); x != nil {
		t.Errorf("got %v, want nil", x)
	}
}
