package registry

import (
	"sync"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Attachment is the network connection of a client, implemented by conn.Conn. All methods are called with
// the client's lock held and must not block.
type Attachment interface {
	// Joined is called when c becomes the connection's client. Its lock is then
	// the connection's lock.
	Joined(c *Client)
	// Deliver takes one message for the client. taken is false if the
	// connection is ending. With admitted, the limits of the queue do not apply.
	Deliver(now time.Time, it mqtt.Queued, admitted bool, b *store.Batch) (taken bool)
	// DeliverBurst takes all messages of a burst, or none. The burst is valid during the call only.
	DeliverBurst(now time.Time, burst *packet.Burst, d mqtt.Delivery) (taken bool)
	// HasRoom reports whether the queue takes n more messages.
	HasRoom(n int) bool
	// OverShare reports whether the queue has reached its fair share of the memory for queues.
	OverShare() bool
	// Buffered returns the bytes of memory that the connection holds beside the session. size returns those of a payload,
	// which other clients may hold too.
	Buffered(size func(payload []byte) int) int
	// Pending returns the bytes of output that are not written yet.
	Pending() int
	// Recheck has the client's permissions checked before its next message.
	Recheck()
	// Ending reports whether the connection has ended, and is about to leave the client.
	Ending() bool
	// Readiness returns how soon the client can be sent a message: mqtt.Full or higher.
	Readiness() mqtt.Readiness
	// Limits returns the limits of the queue.
	Limits() queue.Limits
	// QueueLimits is Limits with the room for messages that can be sent at once.
	QueueLimits() queue.Limits
	// Flush sends the messages from Deliver. The caller calls after, if it is not
	// nil, without the lock.
	Flush(now time.Time) (after func())
	// Evict ends the connection with code. The client is already
	// detached from it.
	Evict(now time.Time, code mqtt.ReasonCode, reason string)
	// Idle reports whether the connection, which has lost its client, has
	// processed all packets that it has
	// received. Otherwise it calls f later, without the lock.
	Idle(f func()) bool
}

// Client is one client identifier with its session and its connection. Safe for concurrent use.
type Client struct {
	key mqtt.SessionKey
	reg *Registry

	mu          sync.Mutex
	away        *offlineState   // nil while there is a connection
	st          *session.State  // nil once the client is dead
	conn        Attachment      // nil while offline
	info        *hook.Client    // of the current or last connection
	online      bool            // conn was accepted
	dirty       bool            // a call of Flush is pending
	dead        bool            // no longer in the registry
	replaced    bool            // the session has replaced an earlier one of this Client, see stray
	flushTicket uint32          // number of the batch after whose submission Flush will be called
	pending     *pendingWork    // nil unless work is pending
	reservation uint64          // of the last connection that was attached
	payer       mqtt.Principal  // of all charges
	charged     int64           // bytes in pools.sessions
	messages    *messageCharges // nil until messages are charged
	will        *mqtt.Will      // of the connection, or delayed after it
	offline     unique.Handle[queue.Limits]
	history     *history // nil for most idle clients
}

// offlineState holds the fields that only an offline client has. Guarded by the client's lock, the timer by
// that of the timers.
type offlineState struct {
	left    time.Time // when the last connection ended
	expires time.Time // end of the session; zero = never
	willDue time.Time // of a delayed will
	timer   timer
}

// Key returns the client's mountpoint and identifier.
func (c *Client) Key() mqtt.SessionKey { return c.key }

// Lock locks the client.
func (c *Client) Lock() { c.mu.Lock() }

// TryLock locks the client if that needs no wait, and reports whether it has.
func (c *Client) TryLock() bool { return c.mu.TryLock() }

// Unlock charges or releases what the session's messages have changed by, and unlocks the client. So no path that
// adds or removes a message can miss the ledger.
func (c *Client) Unlock() {
	c.settle()
	c.mu.Unlock()
}

// Session returns the session, nil once it has ended. The caller holds the lock.
func (c *Client) Session() *session.State { return c.st }

// Owner returns the principal that last used the session, and whether the session belongs to it alone. The caller does
// not hold the lock.
func (c *Client) Owner() store.User {
	c.Lock()
	defer c.Unlock()
	if c.st == nil {
		return store.User{}
	}
	return store.User{Principal: c.st.Principal, Owned: c.st.Owned}
}

// Connection returns the current connection, nil if there is none. The caller holds the lock.
func (c *Client) Connection() Attachment { return c.conn }

// Attached reports whether a is the client's connection. The caller holds the lock.
func (c *Client) Attached(a Attachment) bool { return c.conn == a && !c.dead }

// Accepted starts deliveries to the current connection. It is called after CONNACK is sent. The caller
// holds the lock.
func (c *Client) Accepted() {
	c.online = true
	c.takeDisplacedWill(time.Time{})
}

// giveBack returns messages of share groups to the session. It returns those that the session no
// longer takes.
func (c *Client) giveBack(items []mqtt.Queued, b *store.Batch) (lost []mqtt.Queued) {
	if len(items) == 0 {
		return nil
	}
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return items
	}
	return c.st.GiveBack(items, b)
}

// Persistent reports whether QoS 1 and 2 messages for the client must be stored.
func (c *Client) Persistent() bool {
	c.Lock()
	defer c.Unlock()
	return !c.dead && (c.st.Persistent() || c.st.Recorded())
}

// Lacks returns the number of queued messages of a connected client that has no room for n more. It
// returns 0 if there is room, or the client is offline.
func (c *Client) Lacks(n int) (waiting int) {
	c.Lock()
	defer c.Unlock()
	if c.dead || !c.online || c.conn.HasRoom(n) {
		return 0
	}
	return c.queued()
}

// queued returns the number of queued messages. Called with the lock held.
func (c *Client) queued() int {
	n, _ := c.st.Queued()
	return n
}

// Spill removes the messages of an offline client from memory. They remain in the store.
func (c *Client) Spill() {
	c.Lock()
	defer c.Unlock()
	c.spill()
}

// spill is Spill for callers that hold the lock.
func (c *Client) spill() {
	if !c.dead && c.conn == nil {
		c.spillQueue(true)
		c.st.SpillInflight()
	}
}

// spillQueue calls session.State.Spill, unless messages are being removed. The backlog would seem to have those, and they may also
// return to their places. Called with the lock held.
func (c *Client) spillQueue(shared bool) {
	if c.pending == nil || c.pending.removals.Load() == 0 {
		c.st.Spill(c.limits(), shared)
	}
}

// DeliverLocked is Deliver of one message for callers that hold the lock and always call Flush. The caller
// calls after, if it is not nil, without the lock.
func (c *Client) DeliverLocked(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (after func()) {
	o := c.deliverLocked(now, m, d, false, b)
	if o.complete() {
		return nil
	}
	return func() { c.delivered(now, m, d, b, o) }
}

// destination is where a delivery went.
type destination uint8

const (
	sessionEnded    destination = iota // the session has ended
	sessionReplaced                    // it has ended, and the client has a new one
	connection                         // needs a flush
	dirtyConnection                    // a flush is pending already
	refused                            // dropped because the queue is full
	offline
	offlineInMemory // needs a flush: a client that connects before the batch is submitted finds the message held
	expected        // the session, which is migrating here, has or will get the message; or its share group has
)

// outcome is the destination of a delivery, and the message that was dropped for it.
type outcome struct {
	to     destination
	lost   *mqtt.Message
	reason mqtt.DropReason
}

// complete reports whether the delivery needs no call of delivered.
func (o outcome) complete() bool {
	return o.to == connection || o.to == dirtyConnection || o.to == expected
}

// deliverLocked sends or queues one delivery. admitted is set if Full has found room for it. Called with the lock held.
func (c *Client) deliverLocked(now time.Time, m *mqtt.Message, d mqtt.Delivery, admitted bool, b *store.Batch) outcome {
	if c.dead {
		return outcome{to: sessionEnded}
	}
	c.st.PruneEnded(now)
	switch {
	case c.forbids(m.Topic):
		return outcome{refused, m, mqtt.DropNoPermission}
	case c.arriving() && d.QoS == mqtt.AtMostOnce:
		return outcome{refused, m, mqtt.DropOffline}
	case d.Share != nil && !admitted && c.waitsInGroup(m, &d, b):
		return outcome{to: expected}
	case !admitted && c.hasQuota(&d):
		var full mqtt.DropReason
		if admitted, full = c.admit(now, m.Size(), &d); full != mqtt.DropNone {
			if m.Retain {
				c.st.MissedRetained()
			}
			return outcome{refused, m, full}
		}
	}
	if d.QoS > mqtt.AtMostOnce {
		c.st.NoteArrival(now)
	}
	it := mqtt.Queued{Number: c.st.NextNumber(d.QoS), Message: m, Delivery: d}
	if key := c.storedIn(&d); key != nil {
		b.Add(store.Op{Kind: store.Append, Key: *key, Entry: store.Entry{Queued: it}})
		b.Sync = true
		it.Ticket = b.Ticket()
	}
	if d.Share != nil && d.QoS > mqtt.AtMostOnce && (!c.online || c.st.LeftGroup() && !c.st.InGroup(*d.Share)) {
		c.recheck(it.Number - 1)
	}
	if x := c.transit(); x != nil {
		x.Queued(it)
		if c.arriving() {
			return c.pending.arriving.keep(it)
		}
	}
	if c.online && c.conn.Deliver(now, it, admitted, b) {
		was := c.dirty && (it.Ticket == nil || it.Ticket.Number == c.flushTicket)
		c.dirty = true
		if was {
			return outcome{to: dirtyConnection}
		}
		if it.Ticket != nil {
			c.flushTicket = it.Ticket.Number
		}
		return outcome{to: connection}
	}
	out, reason := c.keep(it, admitted, b)
	if reason != mqtt.DropNone && out.Message.Retain {
		c.st.MissedRetained()
	}
	to := offline
	if reason != mqtt.DropNone && out.Number == it.Number {
		to = refused
	} else if d.Share != nil || c.limits().LIFO { // see session.State.PushOffline
		to = offlineInMemory
	}
	return outcome{to, out.Message, reason}
}

// deliverEnded handles a message for a session that has ended. A message for a share group goes to another
// member in the same commit. It reports whether Flush must be called.
//
// Spec: MQTT 5.0 §4.8.2.
func (c *Client) deliverEnded(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (flush bool) {
	c.Lock()
	x, ending := c.transit(), c.pending != nil && c.pending.ending
	c.Unlock()
	if x != nil && x.Forward(now, m, d, b) {
		return false
	}
	if ending && d.QoS > mqtt.AtMostOnce {
		c.awaitEnd(b)
	}
	if d.Share != nil && d.QoS > mqtt.AtMostOnce { // or two such members would pass it back and forth; QoS 0 goes only to online members
		c.Lock()
		c.reg.Unsubscribe(c, mqtt.Subscription{ShareName: d.Share.Name, Filter: d.Share.Filter})
		c.Unlock()
	}
	return c.passOrDrop(now, m, d, b)
}

// awaitEnd makes b wait for the commit of expireAhead, without which a crash would revive the session.
func (c *Client) awaitEnd(b *store.Batch) {
	c.reg.Store.Commit(&store.Batch{Sync: true}, b.AddDependency())
}

// passOrDrop gives a message of an ended session to another member of its share group, or drops it. It reports whether Flush must be called.
func (c *Client) passOrDrop(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (flush bool) {
	if d.Share == nil {
		c.reg.Dropped(c.key, m, mqtt.DropSessionEnded)
		return false
	}
	x := heirs{flush: c.reg.HandOver(now, c, true, []mqtt.Queued{{Message: m, Delivery: d}}, b)}
	if len(b.Ops) > 0 {
		x.ticket = b.Ticket()
	}
	c.Lock()
	c.ensurePending().passed = append(c.ensurePending().passed, x)
	c.Unlock()
	return true
}

// keep adds a message to the offline queue. Called with the lock held.
func (c *Client) keep(it mqtt.Queued, admitted bool, b *store.Batch) (dropped mqtt.Queued, reason mqtt.DropReason) {
	if it.Delivery.QoS == mqtt.AtMostOnce {
		return it, mqtt.DropOffline
	}
	l := c.offlineLimits()
	if admitted {
		l = l.Lifted()
	}
	if d, ok := c.st.PushOffline(it, l); !ok {
		c.st.Complete(d, b)
		return d, mqtt.DropQueueFull
	}
	return mqtt.Queued{}, mqtt.DropNone
}

// Flush sends the messages that were delivered since the last Flush.
func (c *Client) Flush(now time.Time) { c.flushAndNotify(now, false) }

// FlushPaced is like Flush, but lets a connection that is a Pacer send the messages a little later.
func (c *Client) FlushPaced(now time.Time) { c.flushAndNotify(now, true) }

// Pacer is an Attachment that can combine frequent writes.
type Pacer interface {
	// DelayFlush reports whether the connection will flush by itself, within about a millisecond.
	// Otherwise the caller flushes it. Called with the lock held.
	DelayFlush(now time.Time) bool
}

func (c *Client) flushAndNotify(now time.Time, paced bool) {
	after, passed := c.flush(now, paced)
	if after != nil {
		after()
	}
	for _, x := range passed {
		x.flush()
	}
}

// flush is the part of Flush that needs the lock. A panic releases the lock.
func (c *Client) flush(now time.Time, paced bool) (after func(), passed []heirs) {
	c.Lock()
	defer c.Unlock()
	c.dirty, c.flushTicket = false, 0
	var pacer Pacer
	if paced {
		pacer, _ = c.conn.(Pacer)
	}
	if c.online && (pacer == nil || !pacer.DelayFlush(now)) {
		after = c.conn.Flush(now)
	}
	if c.pending != nil {
		passed, c.pending.passed = c.pending.passed, nil
		for _, x := range passed {
			if x.ticket.Held() { // this is the Flush for another batch
				c.pending.passed = append(c.pending.passed, x)
			}
		}
		c.releasePending()
	}
	return after, passed
}

// InMemory returns the number of queued messages that are in memory. The others are only in the
// store.
func (c *Client) InMemory() int {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return 0
	}
	return c.st.Queue.Len()
}
