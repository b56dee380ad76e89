package stream

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// world is two machines, one that sends and one that receives, each with a disk
// that forgets what was not committed when the machine stops.
type world struct {
	rand  *rand.Rand
	now   time.Time
	fault string // what is broken on purpose

	incarnation uint32
	out         *Outbox[int]
	log         []Item[int] // the sender's disk
	commits     []commit    // under way there, in order
	waiting     map[int]bool
	acked       []int
	dropped     map[int]bool

	in      *Inbox
	marks   [2]membership.Seq // the receiver's disk
	queue   []int             // there too: what was delivered into a durable queue
	settles []settle          // under way there, in order
	pushed  int

	up      bool
	there   []Item[int] // on the wire
	back    [][2]membership.Seq
	covered map[string]int
}

type commit struct {
	at   time.Time
	item Item[int]
}

type settle struct {
	at   time.Time
	item Item[int]
}

func newWorld(seed uint64, fault string) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1e9, 0), fault: fault, waiting: map[int]bool{}, dropped: map[int]bool{}, covered: map[string]int{}}
	w.startSender()
	w.in = NewInbox(w.marks)
	return w
}

func (w *world) soon(ms int) time.Time {
	return w.now.Add(time.Duration(w.rand.IntN(ms)) * time.Millisecond)
}

func (w *world) startSender() {
	w.incarnation++
	slices.SortFunc(w.log, func(a, b Item[int]) int { return int(a.Seq) - int(b.Seq) })
	w.out = NewOutbox(Config{SpillLimit: 4000, QueueLimit: 500}, w.incarnation, slices.Clone(w.log))
	again := slices.Sorted(maps.Keys(w.waiting))
	w.commits, w.waiting = nil, map[int]bool{}
	for _, m := range again { // what a publisher has no answer for it sends again
		w.covered["again"]++
		w.push(m)
	}
}

func (w *world) ack(m int) {
	if w.waiting[m] {
		delete(w.waiting, m)
		w.acked = append(w.acked, m)
	}
}

func (w *world) drop(items []Item[int]) {
	for _, x := range items {
		w.covered["drop"]++
		w.dropped[x.Message] = true
		w.ack(x.Message)
	}
}

// write begins commits, which are made in order.
func (w *world) write(items ...Item[int]) {
	for _, x := range items {
		at := w.soon(20)
		if n := len(w.commits); n > 0 && at.Before(w.commits[n-1].at) {
			at = w.commits[n-1].at
		}
		w.commits = append(w.commits, commit{at, x})
	}
}

func (w *world) trim(settled, trimmed []Item[int]) {
	for _, x := range settled {
		w.ack(x.Message)
	}
	for _, x := range trimmed {
		w.log = slices.DeleteFunc(w.log, func(y Item[int]) bool { return y.Class == x.Class && y.Seq == x.Seq })
	}
}

func (w *world) publish() {
	w.pushed++
	w.push(w.pushed*3 + w.rand.IntN(3))
}

func (w *world) push(m int) {
	qos, size := m%3, 1+w.rand.IntN(100)
	seq, v := w.out.Push(w.now, m, byte(qos), size)
	switch v {
	case Await, Log:
		w.waiting[m] = true
		x := Item[int]{Seq: seq, Class: Class(qos - 1), Size: size, Message: m}
		if v == Log {
			w.covered["log"]++
			w.write(x)
			if w.fault == "sent before the commit" {
				w.out.Logged(x.Class, x.Seq)
			}
		} else if w.fault == "nobody waits" {
			w.ack(m)
		}
	case DropDown, DropFull:
		w.covered["drop"]++
		w.dropped[m] = true
	}
}

func (w *world) open() {
	w.up = true
	w.covered["open"]++
	w.there, w.back = nil, nil
	w.trim(w.out.Up(w.now, w.in.Marks()))
}

func (w *world) cut() {
	w.up, w.there, w.back = false, nil, nil
	log, dropped, unsent := w.out.Down()
	w.write(log...)
	w.drop(dropped)
	for _, x := range unsent {
		w.dropped[x.Message] = true
	}
}

func (w *world) step(t *testing.T) {
	w.now = w.now.Add(time.Duration(1+w.rand.IntN(10)) * time.Millisecond)
	for len(w.commits) > 0 && !w.commits[0].at.After(w.now) {
		x := w.commits[0].item
		w.commits = w.commits[1:]
		w.ack(x.Message)
		if w.out.Logged(x.Class, x.Seq) {
			w.log = append(w.log, x)
		}
	}
	log, dropped, _ := w.out.Tick(w.now)
	if len(log) > 0 {
		w.covered["spill"]++
	}
	w.write(log...)
	w.drop(dropped)
	for len(w.settles) > 0 && !w.settles[0].at.After(w.now) {
		x := w.settles[0].item
		w.settles = w.settles[1:]
		w.queue = append(w.queue, x.Message)
		if x.Seq != 0 {
			if w.fault != "no mark" {
				w.marks[x.Class] = x.Seq
			}
			w.in.Done(x.Class, x.Seq)
		}
	}
	if !w.up {
		return
	}
	if w.rand.IntN(4) > 0 {
		w.there = append(w.there, w.out.Next(300)...)
	}
	if w.fault == "a wire that reorders" && len(w.there) > 2 && w.rand.IntN(20) == 0 {
		w.there[0], w.there[2] = w.there[2], w.there[0]
	}
	for range min(len(w.there), w.rand.IntN(8)) {
		w.arrive(t, w.there[0])
		w.there = w.there[1:]
	}
	for _, ack := range w.back {
		for k := range classes {
			w.trim(w.out.Acknowledged(w.now, k, ack[k]))
		}
	}
	w.back = nil
	if w.fault == "acknowledgements that are lost" {
		return
	}
	a, news := w.in.Acknowledge(QoS1)
	b, more := w.in.Acknowledge(QoS2)
	if news || more {
		w.back = append(w.back, [2]membership.Seq{a, b})
	}
}

// arrive takes an item at the receiver.
func (w *world) arrive(t *testing.T, x Item[int]) {
	if x.Seq != 0 {
		fresh, err := w.in.Received(x.Class, x.Seq)
		if err != nil {
			t.Fatal(err)
		}
		if !fresh {
			w.covered["repeat"]++
			return
		}
		if w.fault == "acknowledged before the commit" {
			w.in.Done(x.Class, x.Seq)
		}
	}
	at := w.soon(30)
	if n := len(w.settles); n > 0 && at.Before(w.settles[n-1].at) {
		at = w.settles[n-1].at
	}
	if w.rand.IntN(200) == 0 {
		at = at.Add(400 * time.Millisecond) // a slow disk
	}
	w.settles = append(w.settles, settle{at, x})
	if n := len(w.settles); w.fault == "a queue that reorders" && n > 4 && w.rand.IntN(20) == 0 {
		w.settles[n-1], w.settles[n-4] = w.settles[n-4], w.settles[n-1]
	}
}

func (w *world) run(t *testing.T, steps int) {
	for range steps {
		if w.rand.IntN(2) == 0 {
			w.publish()
		}
		switch w.rand.IntN(120) {
		case 0:
			w.covered["sender stops"]++
			w.cut()
			w.startSender()
		case 1:
			w.covered["receiver stops"]++
			w.cut()
			w.settles = nil
			w.in = NewInbox(w.marks)
		case 2:
			w.cut()
		case 3, 4, 5, 6, 7, 8:
			if !w.up {
				w.open()
			}
		}
		w.step(t)
	}
	if !w.up {
		w.open()
	}
	for range 2000 {
		w.step(t)
	}
}

// check returns what is wrong once everything has come to rest.
func (w *world) check() (wrong []string) {
	bad := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	times := map[int]int{}
	last := [3]int{}
	for _, m := range w.queue {
		times[m]++
		if times[m] == 1 {
			if m < last[m%3] {
				bad("order: %d came after %d", m, last[m%3])
			}
			last[m%3] = m
		} else if m%3 == 2 {
			bad("duplicate: %d of QoS 2", m)
		}
	}
	for _, m := range w.acked {
		if times[m] == 0 && !w.dropped[m] {
			bad("lost: %d was acknowledged", m)
		}
	}
	n, bytes, inLog := w.out.Backlog()
	if n != 0 || bytes != 0 || inLog != 0 || len(w.log) != 0 {
		bad("at rest: %d messages of %d bytes wait, %d bytes and %d records are in the log", n, bytes, inLog, len(w.log))
	}
	if len(w.waiting) > 0 {
		bad("at rest: %d publishers wait", len(w.waiting))
	}
	return wrong
}

var seeds = flag.Int("seeds", 300, "worlds to simulate")

func TestSimulation(t *testing.T) {
	covered := map[string]int{}
	for seed := range *seeds {
		w := newWorld(uint64(seed), "")
		w.run(t, 1500)
		for k, n := range w.covered {
			covered[k] += n
		}
		if wrong := w.check(); len(wrong) > 0 {
			t.Fatalf("seed %d: %s", seed, wrong[:min(len(wrong), 5)])
		}
	}
	t.Logf("covered %v", covered)
	for _, k := range []string{"drop", "log", "spill", "open", "repeat", "again", "sender stops", "receiver stops"} {
		if covered[k] < *seeds/4 {
			t.Errorf("%d worlds cover %d times %q", *seeds, covered[k], k)
		}
	}
}

// TestSimulation_Faults: what breaks a promise is found by the check of that promise.
func TestSimulation_Faults(t *testing.T) {
	for fault, want := range map[string]string{
		"nobody waits": "lost:", "acknowledged before the commit": "lost:", "sent before the commit": "duplicate:", "no mark": "duplicate:",
		"a wire that reorders": "lost:", "a queue that reorders": "order:", "acknowledgements that are lost": "at rest:",
	} {
		t.Run(fault, func(t *testing.T) {
			for seed := range 20 {
				w := newWorld(uint64(seed), fault)
				w.run(t, 1500)
				if i := slices.IndexFunc(w.check(), func(s string) bool { return strings.HasPrefix(s, want) }); i >= 0 {
					return
				}
			}
			t.Errorf("nothing was found that begins with %q", want)
		})
	}
}
