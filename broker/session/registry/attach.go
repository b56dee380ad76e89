package registry

import (
	"cmp"
	"iter"
	"slices"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Connection describes a new connection to Reserve and Attach.
type Connection struct {
	Attachment    Attachment
	Info          *hook.Client
	CleanStart    bool
	Expiry        time.Duration // session expiry interval
	Will          *mqtt.Will
	Offline       queue.Limits
	Override      queue.Override // the part of Offline that a plugin has chosen
	SuppressWills bool           // suppress_lwt_on_session_takeover
	Owns          bool           // the session belongs to the user of Info alone: session_owner = user
	Inherits      string         // see hook.Login.Inherits
	// Checked has the filters, as sent, that the client was authorized to take over from another user's session.
	Checked map[string]bool
	// Began is when the client asked for its session. A delayed will that was due by then is published. It may be zero.
	Began time.Time
	// Tracked is the result of lifecycle.Journal.Begin. Attach takes it over.
	Tracked *lifecycle.Connection
	// Ready is called, perhaps by Attach, once the previous connections have
	// processed their packets. New packets must not overtake those.
	Ready func()
	// Provisional is set if the session will end with the connection once that is accepted, see Client.ShortenExpiry. The Coordinator may
	// then set BecameVolatile, which is called without any lock after that commit.
	Provisional    bool
	BecameVolatile func()
	// Fence, if the Coordinator has set it, is called before Attach, once nothing refuses the client. It ends the session on an
	// unreachable node, and calls then from any goroutine. An error refuses the client.
	Fence func(then func(error))
	// Gone is set for the Coordinator. It reports whether the client has closed the connection. Called without any lock.
	Gone func() bool
	// AwaitRoutes, if the Coordinator has set it, calls then when messages from other nodes follow the session's subscriptions on this
	// node. SUBSCRIBE and UNSUBSCRIBE wait for that.
	AwaitRoutes func(then func())
	// NeedRoutes is set with it, and called when such a packet waits. It does not block, and takes no client's lock.
	NeedRoutes func()

	reservation uint64         // order among the connections of the client, 0 = not reserved
	session     *session.State // the session whose record Reserve has stored,
	record      uint32         // and the number of that record
	room        reservedRoom
}

// busy is a connection that has lost its client and still processes packets of it. The next
// connection waits for it. If that one loses the client while waiting, it is busy itself, and the
// connection after it waits for both.
type busy struct {
	conn   Attachment
	ready  func()       // of the next connection; nil = there is none
	memory *ledger.Hold // in pools.sessions; nil outside a tenant
}

// busyBytes returns about the memory of a busy connection.
func busyBytes(c *hook.Client) int64 {
	const connectionBytes = 16 << 10
	return connectionBytes + int64(c.Grants().Bytes()+c.CertBytes())
}

// awaitIdle handles a connection that has lost the client. Called with the lock held.
func (c *Client) awaitIdle(a Attachment) {
	if a.Idle(func() { c.connectionIdle(a) }) {
		return
	}
	b := busy{conn: a}
	if c.reg.Tenants.Of(c.key.Mountpoint) != nil {
		b.memory = c.reg.pools.sessions.Hold(c.payer)
		b.memory.Charge(busyBytes(c.info))
	}
	c.ensurePending().busy = append(c.ensurePending().busy, b)
}

// connectionIdle is called when a busy connection has processed its last packet.
func (c *Client) connectionIdle(a Attachment) {
	var ready func()
	c.Lock()
	x := c.ensurePending()
	if i := slices.IndexFunc(x.busy, func(b busy) bool { return b.conn == a }); i >= 0 {
		ready = x.busy[i].ready
		x.busy[i].memory.Close()
		x.busy = slices.Delete(x.busy, i, i+1)
	}
	c.releasePending()
	c.Unlock()
	if ready != nil {
		ready()
	}
}

func both(f, g func()) func() {
	if f == nil {
		return g
	}
	return func() { f(); g() }
}

// HasBusy reports whether an earlier connection still processes packets. Called with the lock held.
func (c *Client) HasBusy() bool { return c.pending != nil && len(c.pending.busy) > 0 }

// storeAgain stores the session's record once more, after an earlier connection has become idle. That connection may
// have submitted the batch of its own Attach only now, with a deletion or an older record. Called without the lock.
func (c *Client) storeAgain() {
	c.Lock()
	defer c.Unlock()
	c.StoreRecord()
}

// StoreRecord commits the record of a stored session. Called with the lock held.
func (c *Client) StoreRecord() { c.reg.commit(c.record(), nil) }

// record returns the batch of StoreRecord, which may be empty.
func (c *Client) record() *store.Batch {
	var b store.Batch
	switch {
	case c.dead || !c.st.Recorded() || c.reg.abandoned.Err() != nil:
	case c.conn != nil:
		c.st.PutAs(&b, c.st.Record())
	case c.away != nil:
		c.putOffline(&b)
	}
	return &b
}

// awaits reports whether a new connection must wait until ready is called. Called with the lock
// held.
func (c *Client) awaits(ready func()) bool {
	if !c.HasBusy() {
		return false
	}
	last := &c.pending.busy[len(c.pending.busy)-1]
	last.ready = both(last.ready, ready)
	return true
}

// Attach gives a connection the session of its client identifier, new or resumed. It ends an older
// connection with SessionTakenOver. The caller submits b before CONNACK, and then calls flush.
// Messages are delivered to the connection only after Accepted. c is nil if a later connection was
// faster, or if the session belongs to another user or has a subscription of one that is not in Checked.
//
// Spec: MQTT 5.0 §3.1.4 [MQTT-3.1.4-3], [MQTT-3.1.2-4], [MQTT-3.1.2-5].
func (r *Registry) Attach(now time.Time, n Connection, b *store.Batch) (c *Client, present bool, flush func()) {
	var work followUp
	c, isNew := r.locked(n.Info.Key)
	if n.reservation == 0 {
		n.reservation = r.reservations.Add(1)
	}
	ends := !isNew && (n.CleanStart || !c.st.Persistent() || n.Replaces(c.st.Principal, c.st.Owned))
	inherits := !isNew && !ends && !n.Continues(c.st.Principal)
	if n.reservation < c.reservation || !isNew && !n.MayHave(c.st.Principal, c.st.Owned) || inherits && !n.hasChecked(c.st) {
		c.Unlock()
		r.Unreserve(&n)
		return nil, false, nil
	}
	c.reservation = n.reservation
	old, tookOver, wasAccepted := c.info, c.conn != nil, c.online
	if tookOver {
		c.evict(now, mqtt.SessionTakenOver, "")
		c.reportDisconnected(now, n.CleanStart, &work)
	}
	switch {
	case ends && c.pending != nil && c.pending.displaced != nil: // the last connection that was accepted has left it
		work.will = c.takeDisplacedWill(now)
	case c.will == nil:
	case tookOver && n.SuppressWills:
	case tookOver && (c.will.Delay == 0 || ends), !tookOver && ends:
		work.will, work.info = c.will, old // [MQTT-3.1.2-8], §3.1.2.5: or the session ends
	case !tookOver && c.away != nil && c.away.willDue.Before(n.Began): // its timer was held
		work.will, work.info = c.will, old
	case !tookOver || wasAccepted:
		c.displaceWill(now)
	}
	if ends {
		c.endLocked(&work, b)
		if x := c.transit(); x != nil {
			x.Ended(true)
		}
	} else if !isNew && tookOver {
		work.wentOffline = true
		if n.Offline.LIFO && !c.limits().LIFO { // the next disconnect takes all identifiers as stored
			c.st.PutIdentifiers(b, false)
		}
	}
	if isNew || ends {
		after := r.reached.Load()
		if ends {
			after = max(after, c.st.Number())
		}
		c.begin(now, after)
		work.fresh, c.replaced = true, ends
	}
	if c.will != nil || n.Will != nil {
		c.beginWillWrite(&work)
	}
	if n.Will != nil && r.fenced() {
		n.Will.Volatile = true
	}
	c.setWill(n.Will, b)
	waits := n.Ready != nil && c.HasBusy() && c.awaits(both(c.storeAgain, n.Ready))
	c.conn, c.info, c.offline = n.Attachment, n.Info, unique.Make(n.Offline)
	c.track(n.Tracked)
	n.Attachment.Joined(c)
	c.setExpiry(n.Expiry, b)
	c.setPayer(Payer(n.Info))
	if inherits { // now, because the connection may end before it is accepted
		c.st.ResetGrants(b)
	}
	c.st.Principal, c.st.Owned, c.st.Started = n.Info.Principal, n.Owns, uint32(now.Unix())
	c.st.Grants = n.Info.Grants()
	c.st.SetLimits(n.Override)
	r.releaseRoom(&n)
	c.Account()
	c.confine()
	if c.st != n.session || c.st.LastPut() != n.record { // otherwise Reserve has stored it
		c.st.PutRecord(b, true)
	}
	if !b.Empty() {
		r.expectBatch(c.key, &work)
	}
	defer func() {
		if flush == nil { // after a panic
			r.batchSubmitted(n.Info.Key, &work)
		}
	}()
	r.stopTimer(c)
	c.Unlock()
	r.readEnded(c, &work, b)
	if len(work.moved) > 0 { // the session has ended
		c.reserveCommit(work.moved, b)
	}
	receivers := r.HandOver(now, c, true, work.moved, b)
	if work.will != nil {
		receivers = both(receivers, r.Publish(now, work.info, work.will, b))
	}
	r.Lifecycle.AwaitLostCall(c.key)
	r.finish(c.key, &work)
	r.Chain().OnClientWakeup(c.key)
	if !waits && n.Ready != nil {
		n.Ready()
	}
	return c, !isNew && !ends, func() {
		r.batchSubmitted(c.key, &work)
		receivers()
	}
}

// followUp collects the work that follows after the lock is released.
type followUp struct {
	fresh       bool // a session began
	ended       bool // a session ended
	wentOffline bool
	expired     bool
	expected    bool // the batch counts in shard.unsubmitted
	will        *mqtt.Will
	willWriter  *Client // see beginWillWrite; nil = the batch leaves the record of the will alone
	info        *hook.Client
	disconnect  hook.Disconnect       // zero unless a connection has ended
	tracked     *lifecycle.Connection // that connection; may be nil
	published   func()                // flushes the receivers of will; nil = nothing to do
	dropped     []mqtt.Queued
	reason      mqtt.DropReason
	moved       []mqtt.Queued                        // messages of share groups, for other members
	subscribed  iter.Seq2[string, mqtt.Subscription] // that endSession has left in the routing table; nil = none
	unread      session.Backlog                      // of a session that has ended
	unreadBytes int64                                // at most
	payer       mqtt.Principal                       // of these
	finished    func()                               // started by finish, see readEnded; may be nil
	groups      []mqtt.Share                         // whose messages in the backlog go to other members
	postponed   bool                                 // so do those in memory
	// rescue is unsubmitted.rescue of this batch, and follows that of an earlier one. Either may be nil.
	rescue, follows chan struct{}
	held            []mqtt.Queued // messages of the session that has ended, see dropLate
}

// finish does the work in f: drops, hooks, receivers of the will. Called without any lock.
func (r *Registry) finish(key mqtt.SessionKey, f *followUp) {
	for _, it := range f.dropped {
		r.Dropped(key, it.Message, f.reason)
	}
	ch := r.Chain()
	if f.ended {
		r.Metrics.QueueTeardown.Inc(1)
		ch.OnTopicUnsubscribed(key, nil)
		if f.expired {
			r.Metrics.ClientExpired.Inc(1)
			ch.OnSessionExpired(key)
		} else {
			f.disconnect.Reason = cmp.Or(f.disconnect.Reason, reasonDiscarded)
			ch.OnClientGone(key, f.disconnect)
		}
	} else if f.wentOffline {
		ch.OnClientOffline(key, f.disconnect)
	}
	r.Lifecycle.Release(f.tracked)
	if f.fresh {
		r.Metrics.QueueSetup.Inc(1)
	}
	if f.published != nil {
		f.published()
	}
	if f.finished != nil {
		go f.finished()
	}
}

// commitAndFinish does the work in f that changes b: subscriptions, share groups, the will. Then it commits b and calls
// finish. done, if not nil, is called with the result of the commit. Called without any lock.
func (r *Registry) commitAndFinish(now time.Time, c *Client, f *followUp, b *store.Batch, done func(error)) {
	defer r.batchSubmitted(c.key, f) // after a panic
	if f.subscribed != nil {
		for _, sub := range f.subscribed {
			c.holdRoute(sub, b)
			r.Unsubscribe(c, sub)
		}
	}
	r.readEnded(c, f, b)
	if f.ended && len(f.moved) > 0 { // the next session waits for b, see expectBatch
		c.reserveCommit(f.moved, b)
	}
	flush := r.HandOver(now, c, f.ended, f.moved, b)
	if f.will != nil {
		f.published = r.Publish(now, f.info, f.will, b)
	}
	r.commit(b, done)
	r.batchSubmitted(c.key, f)
	flush()
	for _, group := range f.groups {
		if f.postponed {
			c.giveLater(group)
		} else {
			c.PassOn(group, false)
		}
	}
	r.finish(c.key, f)
}

// Detach removes a connection that has ended. Unless withWill is false, the will is published,
// immediately or after its delay. The session ends, or stays for its expiry interval. Nothing
// happens if the client has another connection, or after Abandon.
//
// Spec: MQTT 5.0 §3.1.2.5, §3.1.2.11.2, §3.1.3.2.2.
func (r *Registry) Detach(now time.Time, c *Client, a Attachment, withWill bool) {
	var work followUp
	var b store.Batch
	c.Lock()
	if !c.Attached(a) || r.abandoned.Err() != nil {
		c.Unlock()
		return
	}
	c.conn, c.online = nil, false
	c.awaitIdle(a)
	c.reportDisconnected(now, false, &work)
	r.leave(now, c, withWill, &work, &b)
	c.Unlock()
	r.commitAndFinish(now, c, &work, &b, nil)
}

// leave updates the client after the end of its connection. Called with the lock held.
func (r *Registry) leave(now time.Time, c *Client, withWill bool, work *followUp, b *store.Batch) {
	earlier := c.takeDisplacedWill(now)
	if c.will != nil || earlier != nil {
		c.beginWillWrite(work)
	}
	if !withWill || earlier != nil {
		c.setWill(earlier, b)
	}
	if c.will != nil && (c.will.Delay == 0 || !c.st.Persistent()) {
		work.will, work.info = c.will, c.info
		c.setWill(nil, b)
	}
	if !c.st.Persistent() {
		r.endSession(c, work, b)
		return
	}
	work.wentOffline, work.reason = true, mqtt.DropQueueFull
	c.st.PutIdentifiers(b, c.limits().LIFO) // first, because unsent messages may leave the queue and return
	tenant := r.Tenants.Of(c.key.Mountpoint)
	work.postponed = tenant.FarBehind() && c.st.HoldsForGroup() // b must not wait: it has the session's record
	if !work.postponed {
		work.moved = c.Removing(c.st.Unsent(nil, b), b)
	}
	c.dropQoS0()
	c.keepBacklog()
	l := c.st.Backlog()
	if l.Shared || len(work.moved) > 0 || c.st.HoldsForGroup() { // the other members may lack room now, or a commit is in progress
		work.groups = c.groups()
	}
	if !l.Shared && !work.postponed && l.Messages == 0 && c.whenFull() == tenancy.DropNew { // with a backlog, the newest messages are not in memory
		c.st.Queue.Trim(c.limits(), tenant.BatchLimit(), func(it mqtt.Queued) {
			c.st.Complete(it, b)
			work.dropped = append(work.dropped, it)
		})
	}
	c.setOffline(now, c.st.Expiry)
	if c.will != nil {
		c.storeWill(nil, b) // the session record contains it
		c.delayWill(now)
	}
	c.spillQueue(false)
	if r.SpillsNow() || c.messages != nil && c.messages.retained > 0 { // that charge ends now
		c.st.SpillInflight()
	}
	c.Account()
	c.putOffline(b)
	b.Sync = c.will != nil
	r.startTimer(c)
}

// keepBacklog raises the limit of the offline queue by a backlog above max_offline_messages. A slow consumer would otherwise
// lose acknowledged messages whenever it reconnects or migrates. Called with the lock held.
func (c *Client) keepBacklog() {
	if l, n := c.limits(), c.queued(); l.KeepsBacklog && n > l.Messages {
		l.Messages, l.KeepsBacklog = l.Messages+n, false
		c.offline = unique.Make(l)
	}
}

// setOffline records since when the client is offline, and when its session expires. Called with the lock held.
func (c *Client) setOffline(since time.Time, expiry time.Duration) {
	if c.away == nil {
		c.away = &offlineState{}
	}
	c.away.left = since
	if expiry != store.Forever {
		c.away.expires = since.Add(expiry)
	}
}

// putOffline adds the session record of an offline client to b, with its delayed will. Called with the lock held.
func (c *Client) putOffline(b *store.Batch) {
	rec := c.st.Record()
	rec.Offline, rec.Will, rec.WillDue = c.away.left, c.will, c.away.willDue
	c.st.PutAs(b, rec)
}

// dropQoS0 drops the QoS 0 messages in the queue of a client that went offline. It counts them, but
// does not call hooks. Called with the lock held.
func (c *Client) dropQoS0() {
	n := c.st.Queue.AtMostOnce()
	if n == 0 {
		return
	}
	c.reg.CountDrops(mqtt.DropOffline, n)
	c.ensureHistory().dropped += int64(n)
	for range c.st.Queue.Len() { // one rotation keeps the order
		if it, _ := c.st.Queue.Pop(false); it.Delivery.QoS > mqtt.AtMostOnce {
			c.st.Queue.Push(it, queue.Limits{Messages: -1})
		}
	}
}

// commit commits a batch on which no response depends. done, if not nil, is called with the result.
func (r *Registry) commit(b *store.Batch, done func(error)) {
	if done == nil {
		done = func(error) {}
	}
	if b.Empty() {
		done(nil)
		return
	}
	b.Submit(r.Store, done)
}

// Disconnect closes the client's connection, if there is one, and with cleanup ends its session. It
// reports whether there was a connection or session to end. An offline session that is migrating does not count.
func (r *Registry) Disconnect(now time.Time, key mqtt.SessionKey, code mqtt.ReasonCode, cleanup bool) bool {
	return r.disconnect(now, key, nil, code, cleanup, nil)
}

// DisconnectAll closes the connections of all clients.
func (r *Registry) DisconnectAll(now time.Time, code mqtt.ReasonCode) {
	r.WithdrawCleanMembers()
	r.EachByTenant(func(c *Client) { r.Disconnect(now, c.key, code, false) })
}

// DisconnectClient closes the connection of that hook.Client. A newer connection of the same client
// stays open.
func (r *Registry) DisconnectClient(now time.Time, of *hook.Client, code mqtt.ReasonCode) bool {
	return r.disconnect(now, of.Key, func(c *Client) bool { return c.info == of }, code, false, nil)
}

// EndOf ends a session and its connection if they still belong to a principal, and reports whether it did.
func (r *Registry) EndOf(now time.Time, key mqtt.SessionKey, p mqtt.Principal) bool {
	return r.disconnect(now, key, func(c *Client) bool { return c.st.Principal == p && !c.migratingLocked() }, mqtt.NotAuthorized, true, nil)
}

// disconnect implements Disconnect. only, if not nil, is a condition on the locked client. done, if not nil, is
// called with the result of the commit, unless disconnect returns false.
func (r *Registry) disconnect(now time.Time, key mqtt.SessionKey, only func(*Client) bool, code mqtt.ReasonCode,
	cleanup bool, done func(error)) bool {
	c := r.Get(key)
	if c == nil {
		return false
	}
	var work followUp
	var b store.Batch
	c.Lock()
	if c.dead || c.conn == nil && (!cleanup || c.migratingLocked()) || only != nil && !only(c) {
		c.Unlock()
		return false
	}
	if c.conn != nil {
		c.evict(now, code, "")
		c.reportDisconnected(now, cleanup, &work)
	}
	if cleanup {
		c.st.Expiry = 0
	}
	r.leave(now, c, code != mqtt.SessionTakenOver || r.SuppressWills == nil || !r.SuppressWills(), &work, &b)
	c.Unlock()
	r.commitAndFinish(now, c, &work, &b, done)
	return true
}
