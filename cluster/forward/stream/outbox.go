package stream

import (
	"cmp"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Class is one of a pair's streams of numbered messages.
type Class uint8

// The classes, by the quality of service.
const (
	QoS1 Class = iota
	QoS2
	classes
)

// Config bounds an Outbox.
type Config struct {
	SpillAfter time.Duration // how long publishers wait for a peer that acknowledges nothing; 0 = 200 ms
	SpillLimit int64         // bytes in the log; 0 = 1 GiB
	QueueLimit int64         // bytes of QoS 0 that wait for the link; 0 = 16 MiB
	// Log and Queue are charged with the same bytes, and may refuse them earlier. They may be nil.
	Log, Queue *ledger.Hold
	// Overhead, if set, returns further bytes with which Log is charged for a message. It must always return the same for it.
	Overhead func(message any) int
	// Fits, if set, reports whether the disk has room for a message with so many bytes in Log.
	Fits func(message any, bytes int64) bool
	// Essential, if set, reports whether a message goes into the log whatever the limits.
	Essential func(message any) bool
	// Numbers has the last number of each class, for outboxes that share a log and a lock; nil = the outbox has its own.
	Numbers *[2]membership.Seq
}

// longest is how many times SpillAfter a publisher waits at most, if the peer acknowledges messages, but slowly.
const longest = 10

// Item is one message on its way to a peer.
type Item[M any] struct {
	Seq     membership.Seq // 0 for QoS 0
	Class   Class
	Size    int // bytes it counts for
	Message M

	state state
	since time.Time // when it was pushed
}

// state determines when an item's publisher is answered and when the item is sent.
type state uint8

const (
	awaiting state = iota // QoS 1: the publisher waits for the peer's acknowledgement, or for a spill
	logging               // the publisher waits for the commit
	logged                // on disk; the publisher no longer waits
)

// Verdict is the outcome of a push.
type Verdict uint8

// The results of Push.
const (
	// Queued: a QoS 0 message is sent when the link takes it.
	Queued Verdict = iota
	// Await: the publisher is answered once Acknowledged, or Logged, names the
	// number.
	Await
	// Log: the message is to be written to the log, in the commit that its
	// publisher waits for; Logged is to be called after it.
	Log
	// DropDown: a QoS 0 message and no link.
	DropDown
	// DropFull: the bound of the queue or of the log is reached.
	DropFull
)

// Outbox holds the messages of one mountpoint for one peer. Owned by the holder of the peer's lock.
type Outbox[M any] struct {
	c       Config
	next    *[classes]membership.Seq
	items   [classes]fifo[Item[M]] // unacknowledged, by number
	sent    [classes]int           // how many of items are on their way
	zero    fifo[Item[M]]          // QoS 0, not sent yet
	zeroing int64                  // bytes in zero
	waiting int64                  // bytes in items
	charges int64                  // the same with Config.Overhead
	logSize int64                  // bytes of them in the log or on their way into it
	spilled int                    // QoS 1 items there
	spills  bool                   // QoS 1 messages go into the log
	moved   time.Time              // when the peer last acknowledged a QoS 1 message
	up      bool
	turn    int
}

// NewOutbox makes the Outbox of an incarnation. restored is what the log holds, in the order of the numbers, from
// earlier incarnations.
func NewOutbox[M any](c Config, incarnation uint32, restored []Item[M]) *Outbox[M] {
	c.SpillAfter = cmp.Or(c.SpillAfter, 200*time.Millisecond)
	c.SpillLimit, c.QueueLimit = cmp.Or(c.SpillLimit, 1<<30), cmp.Or(c.QueueLimit, 16<<20)
	o := &Outbox[M]{c: c, spills: true, next: cmp.Or(c.Numbers, new([classes]membership.Seq))}
	for k := range o.next {
		o.next[k] = max(o.next[k], membership.FirstSeq(incarnation))
	}
	for _, x := range restored {
		c.Log.Charge(o.charge(&x))
		o.enter(&x, logged)
		o.add(x)
	}
	return o
}

// add appends an item, enter notes that it is in the log or on its way into it.
func (o *Outbox[M]) add(x Item[M]) {
	o.items[x.Class].push(x)
	o.waiting += int64(x.Size)
	o.charges += o.charge(&x)
}

func (o *Outbox[M]) enter(x *Item[M], s state) {
	x.state = s
	o.logSize += int64(x.Size)
	if x.Class == QoS1 {
		o.spilled++
	}
}

// reserveLog reserves room in the log, and reports whether there was any.
func (o *Outbox[M]) reserveLog(x *Item[M]) bool {
	bytes := o.charge(x)
	if o.c.Essential != nil && o.c.Essential(x.Message) {
		o.c.Log.Charge(bytes)
		return true
	}
	return o.logSize+int64(x.Size) <= o.c.SpillLimit && (o.c.Fits == nil || o.c.Fits(x.Message, bytes)) && o.c.Log.Reserve(bytes) == nil
}

// charge returns the bytes of an item in Config.Log.
func (o *Outbox[M]) charge(x *Item[M]) int64 {
	if o.c.Overhead == nil {
		return int64(x.Size)
	}
	return int64(x.Size + o.c.Overhead(x.Message))
}

// gone notes that an item is no longer there.
func (o *Outbox[M]) gone(x *Item[M]) {
	o.waiting -= int64(x.Size)
	o.charges -= o.charge(x)
	if x.state == awaiting {
		return
	}
	o.logSize -= int64(x.Size)
	o.c.Log.Release(o.charge(x))
	if x.Class == QoS1 {
		o.spilled--
	}
}

// Push takes a message for the peer. size is what it counts for, in bytes.
func (o *Outbox[M]) Push(now time.Time, m M, qos byte, size int) (membership.Seq, Verdict) {
	switch {
	case qos == 2:
		return o.number(Item[M]{Class: QoS2, Size: size, Message: m, since: now}, true)
	case qos == 1:
		return o.number(Item[M]{Class: QoS1, Size: size, Message: m, since: now}, o.spills)
	case !o.up:
		return 0, DropDown
	case o.zeroing+int64(size) > o.c.QueueLimit || o.c.Queue.Reserve(int64(size)) != nil:
		return 0, DropFull
	}
	o.zero.push(Item[M]{Size: size, Message: m, since: now})
	o.zeroing += int64(size)
	return 0, Queued
}

// PushLogged takes a message that goes into the log even if the peer acknowledges quickly. It is sent behind earlier
// ones of its class.
func (o *Outbox[M]) PushLogged(now time.Time, m M, k Class, size int) (membership.Seq, Verdict) {
	return o.number(Item[M]{Class: k, Size: size, Message: m, since: now}, true)
}

// number adds an item under the next number of its class.
func (o *Outbox[M]) number(x Item[M], logs bool) (membership.Seq, Verdict) {
	v := Await
	if logs {
		if !o.reserveLog(&x) {
			return 0, DropFull
		}
		v = Log
		o.enter(&x, logging)
	}
	o.next[x.Class]++
	x.Seq = o.next[x.Class]
	o.add(x)
	return x.Seq, v
}

func (o *Outbox[M]) find(k Class, s membership.Seq) (*Item[M], bool) {
	all := o.items[k].items()
	i, ok := slices.BinarySearchFunc(all, s, func(x Item[M], s membership.Seq) int { return cmp.Compare(x.Seq, s) })
	if !ok {
		return nil, false
	}
	return &all[i], true
}

// Logged records that an item is on disk. It returns false if the item was acknowledged meanwhile; the
// caller must then remove it from the log.
func (o *Outbox[M]) Logged(k Class, s membership.Seq) bool {
	x, ok := o.find(k, s)
	if ok {
		x.state = logged
	}
	return ok
}

// Unlogged removes an item after its commit has failed. Its publisher is not answered. It returns false if the item
// was acknowledged meanwhile.
func (o *Outbox[M]) Unlogged(k Class, s membership.Seq) (removed bool) {
	o.sent[k] -= o.items[k].remove(o.sent[k], func(x *Item[M]) bool {
		if x.Seq == s {
			o.gone(x)
			removed = true
		}
		return x.Seq != s
	})
	return removed
}

// Crowded reports whether the backlog is so large that every publisher must wait for the peer.
// Otherwise memory would grow while publishers are faster than the link.
func (o *Outbox[M]) Crowded() bool { return o.waiting > o.c.QueueLimit/4 }

// Overrun reports whether so many publishers wait that their messages exceed Config.QueueLimit.
func (o *Outbox[M]) Overrun() bool { return o.waiting-o.logSize > o.c.QueueLimit }

// spill returns the QoS 1 items that wait for the peer, to be logged. Items that do not fit in the log
// are dropped and returned separately. Later messages are logged too, until relax ends that.
func (o *Outbox[M]) spill() (log, dropped []Item[M]) {
	o.spills = true
	o.sent[QoS1] -= o.items[QoS1].remove(o.sent[QoS1], func(x *Item[M]) bool {
		switch {
		case x.state != awaiting:
		case !o.reserveLog(x):
			o.gone(x)
			dropped = append(dropped, *x)
			return false
		default:
			o.enter(x, logging)
			log = append(log, *x)
		}
		return true
	})
	return log, dropped
}

// Tick spills all waiting QoS 1 items once the oldest has waited long enough. The caller logs them,
// and answers the publishers of the dropped ones. The wait is longer while the peer keeps
// acknowledging: it is busy, and logging would add load. next is when to call again, zero if no item
// waits.
func (o *Outbox[M]) Tick(now time.Time) (log, dropped []Item[M], next time.Time) {
	all := o.items[QoS1].items()
	if o.spilled == len(all) {
		return nil, nil, time.Time{}
	}
	first := slices.IndexFunc(all, func(x Item[M]) bool { return x.state == awaiting })
	due, last := all[first].since, all[first].since.Add(longest*o.c.SpillAfter)
	if o.moved.After(due) {
		due = o.moved
	}
	due = due.Add(o.c.SpillAfter)
	if due.After(last) {
		due = last
	}
	if due.After(now) {
		return nil, nil, due
	}
	log, dropped = o.spill()
	return log, dropped, time.Time{}
}

// Up records that the link is open, and returns the result of Acknowledged for the peer's marks.
func (o *Outbox[M]) Up(now time.Time, marks [2]membership.Seq) (awaited, trimmed []Item[M]) {
	o.up = true
	for k := range classes {
		s, t := o.Acknowledged(now, k, marks[k])
		awaited, trimmed = append(awaited, s...), append(trimmed, t...)
		o.sent[k] = 0
	}
	o.relax()
	return awaited, trimmed
}

// relax makes publishers wait for the peer instead of the log again, once the backlog is small.
func (o *Outbox[M]) relax() {
	if o.up && o.waiting <= o.c.QueueLimit {
		o.spills = false
	}
}

// Down records that the link is closed, and spills as Tick does, so that no publisher waits for the
// link. It also returns the unsent QoS 0 messages.
func (o *Outbox[M]) Down() (log, dropped, unsent []Item[M]) {
	o.up = false
	o.sent = [classes]int{}
	unsent = slices.Clone(o.zero.items())
	o.zero.drop(len(unsent))
	o.c.Queue.Release(o.zeroing)
	o.zeroing = 0
	log, dropped = o.spill()
	return log, dropped, unsent
}

// Acknowledged removes the items of a class up to a number. It returns the items with waiting
// publishers, and the items to remove from the log. For an item with its commit in progress, Logged
// returns false later.
func (o *Outbox[M]) Acknowledged(now time.Time, k Class, upTo membership.Seq) (awaited, trimmed []Item[M]) {
	n := 0
	all := o.items[k].items()
	for ; n < len(all) && all[n].Seq <= upTo; n++ {
		switch all[n].state {
		case awaiting:
			awaited = append(awaited, all[n])
		case logged:
			trimmed = append(trimmed, all[n])
		}
		o.gone(&all[n])
	}
	o.items[k].drop(n)
	o.sent[k] = max(0, o.sent[k]-n)
	if k == QoS1 && n > 0 {
		o.moved = now
		o.relax()
	}
	return awaited, trimmed
}

// Marks returns the number of the last message of each class.
func (o *Outbox[M]) Marks() [2]membership.Seq { return *o.next }

// Done reports whether the peer has acknowledged all messages up to marks.
func (o *Outbox[M]) Done(marks [2]membership.Seq) bool {
	for k := range o.items {
		if all := o.items[k].items(); len(all) > 0 && all[0].Seq <= marks[k] {
			return false
		}
	}
	return true
}

// Next returns about room bytes of items to write to the link, each class and QoS 0 in order. A QoS 2
// item waits for its commit.
func (o *Outbox[M]) Next(room int) (out []Item[M]) {
	if !o.up {
		return nil
	}
	for idle := 0; idle <= int(classes) && room > 0; o.turn = (o.turn + 1) % int(classes+1) {
		x, ok := o.take(o.turn)
		if !ok {
			idle++
			continue
		}
		idle = 0
		out = append(out, x)
		room -= x.Size
	}
	return out
}

// take takes the next item of a class, or, behind the classes, of QoS 0.
func (o *Outbox[M]) take(turn int) (x Item[M], ok bool) {
	if turn == int(classes) {
		if o.zero.len() == 0 {
			return x, false
		}
		x = o.zero.items()[0]
		o.zero.drop(1)
		o.zeroing -= int64(x.Size)
		o.c.Queue.Release(int64(x.Size))
		return x, true
	}
	i, all := o.sent[turn], o.items[turn].items()
	if i == len(all) || Class(turn) == QoS2 && all[i].state != logged {
		return x, false
	}
	o.sent[turn]++
	return all[i], true
}

// Unacknowledged calls f with each unacknowledged item, in the order of the numbers, QoS 1 first.
func (o *Outbox[M]) Unacknowledged(f func(*Item[M]) bool) {
	for k := range o.items {
		all := o.items[k].items()
		for i := range all {
			if !f(&all[i]) {
				return
			}
		}
	}
}

// Backlog returns the messages and bytes that are unsent or unacknowledged, and how many of those
// bytes are in the log.
func (o *Outbox[M]) Backlog() (messages int, bytes, inLog int64) {
	return o.zero.len() + o.items[QoS1].len() + o.items[QoS2].len(), o.zeroing + o.waiting, o.logSize
}

// Charges returns the bytes that Config.Log would have if all QoS 1 and 2 messages were logged, and those that it has.
func (o *Outbox[M]) Charges() (all, logged int64) { return o.charges, o.c.Log.Size() }
