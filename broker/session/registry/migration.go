package registry

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Transit decides about the messages of a session that is migrating, or has recently migrated. The same
// message may be delivered for it to several nodes. Its methods do not block. All but Forward are called
// with the client's lock held.
type Transit interface {
	// AcceptsDelivery reports whether the session accepts a delivery that was sent to this node.
	AcceptsDelivery(m *mqtt.Message, d mqtt.Delivery) bool
	// Queued is called for each message that the session has taken.
	Queued(it mqtt.Queued)
	// Busy reports whether the session is changing its owner, or a client waits for it at any node. It must not end meanwhile.
	Busy() bool
	// Ended is called when the session has ended. fresh is set if the client has started a new one.
	Ended(fresh bool)
	// DropBacklog is called when the session ends with the commit of b. It gives up the messages that other nodes
	// still store for it.
	DropBacklog(b *store.Batch)
	// Forward forwards a delivery for a session that has left this node, and reports whether it did.
	Forward(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool
}

// transit returns the client's Transit, nil if it has none. Called with the lock held.
func (c *Client) transit() Transit {
	if c.pending == nil {
		return nil
	}
	return c.pending.transit
}

// arriving reports whether the session is migrating to this node. Called with the lock held.
func (c *Client) arriving() bool { return c.pending != nil && c.pending.arriving != nil }

// migratingLocked reports whether the session is migrating to or from this node. Called with the lock held.
func (c *Client) migratingLocked() bool {
	return c.arriving() || c.transit() != nil && c.transit().Busy()
}

// Removing is called with the lock held when b takes messages out of the session. A migration copies the queue from the store, so it
// waits for that commit, and so does spill. Removing returns items.
func (c *Client) Removing(items []mqtt.Queued, b *store.Batch) []mqtt.Queued {
	if len(items) > 0 && (c.reg.Coordinator != nil || c.st.Recorded()) {
		x := c.ensurePending()
		x.removals.Add(1)
		b.Then(func(error) { x.removals.Add(-1) })
	}
	return items
}

// acceptsDelivery reports whether the session accepts a delivery. Called with the lock held.
func (c *Client) acceptsDelivery(m *mqtt.Message, d mqtt.Delivery) bool {
	if c.pending == nil || c.dead || c.transit() == nil || c.transit().AcceptsDelivery(m, d) {
		return true
	}
	c.reg.Metrics.DeliveriesHandedOver.Inc(1)
	return false
}

// Migrations is the part of the registry that the cluster uses to migrate sessions. Safe for concurrent use.
type Migrations struct{ r *Registry }

// Migrations returns the registry's interface for session migration.
func (r *Registry) Migrations() Migrations { return Migrations{r} }

// with calls f with the lock of a client held, if it has a session.
func (r *Registry) with(key mqtt.SessionKey, f func(c *Client)) {
	if c := r.Get(key); c != nil {
		c.Lock()
		defer c.Unlock()
		if !c.dead {
			f(c)
		}
	}
}

// SetTransit sets the Transit of a client, nil = none. A session that was kept from ending may end then.
func (v Migrations) SetTransit(key mqtt.SessionKey, x Transit) {
	v.r.with(key, func(c *Client) {
		c.ensurePending().transit = x
		if x == nil {
			c.resumePassOn(0)
			if c.waitsForGroups() {
				c.recheck(0)
			}
		}
		c.releasePending()
		if c.away != nil {
			v.r.startTimer(c)
		}
	})
}

// Record returns a persistent session as the store keeps it, with its subscriptions, and the number of its
// last message. It returns nil if there is none.
func (v Migrations) Record(key mqtt.SessionKey) (rec *store.Session, last uint64) {
	v.r.with(key, func(c *Client) {
		if !c.st.Persistent() {
			return
		}
		rec, last = c.st.Record(), c.st.Number()
		rec.Will = c.will
		if c.away != nil {
			rec.Offline, rec.WillDue = c.away.left, c.away.willDue
		}
		for sent, sub := range c.st.Subscriptions() {
			sub.Retained = c.st.RetainedPosition(sent)
			rec.Subscriptions = append(rec.Subscriptions, sub)
		}
	})
	return rec, last
}

// Resubscribe puts the subscriptions of a session into the routing table again, so that other nodes learn of them. After
// Withdraw it does nothing.
func (v Migrations) Resubscribe(key mqtt.SessionKey) {
	v.r.with(key, func(c *Client) {
		if c.pending != nil && c.pending.withdrawn {
			return
		}
		for _, sub := range c.st.Subscriptions() {
			v.r.Subscribe(c, sub)
		}
	})
}

// ResubscribeTo is Resubscribe for those of some filters that the session still has.
func (v Migrations) ResubscribeTo(key mqtt.SessionKey, filters []mqtt.Subscription) {
	v.r.with(key, func(c *Client) {
		for _, x := range filters {
			if sub, has := c.st.Subscription(topic.Join(x.ShareName, x.Filter)); has && (c.pending == nil || !c.pending.withdrawn) {
				v.r.Subscribe(c, sub)
			}
		}
	})
}

// Withdraw takes the subscriptions of a session out of the routing table. The caller ends the session with EndDeparture.
func (v Migrations) Withdraw(key mqtt.SessionKey) {
	v.r.with(key, func(c *Client) {
		c.ensurePending().withdrawn = true
		for _, sub := range c.st.Subscriptions() {
			v.r.Unsubscribe(c, sub)
		}
	})
}

// ForgetInbound drops the packet identifiers of QoS 2 messages that an offline client has not released. A client that
// gets session present 0 uses them for new messages.
func (v Migrations) ForgetInbound(key mqtt.SessionKey) {
	var b store.Batch
	v.r.with(key, func(c *Client) {
		if c.conn == nil {
			c.st.ForgetInbound(&b)
		}
	})
	v.r.commit(&b, nil)
}

// BeginDeparture ends the connection of a session that another node wants. It calls then, perhaps before it
// returns, once all packets of the connection are processed. The session continues to queue messages.
//
// Spec: MQTT 5.0 §3.1.4 [MQTT-3.1.4-3].
func (v Migrations) BeginDeparture(now time.Time, key mqtt.SessionKey, x Transit, then func()) {
	v.r.with(key, func(c *Client) { c.ensurePending().transit = x })
	v.r.Disconnect(now, key, mqtt.SessionTakenOver, false)
	waits := false
	v.r.with(key, func(c *Client) { waits = c.awaits(then) })
	if !waits {
		then()
	}
}

// IsEmpty reports whether a session has neither messages nor inbound packet identifiers, and no removal waits for its commit.
func (v Migrations) IsEmpty(key mqtt.SessionKey) (is bool) {
	v.r.with(key, func(c *Client) {
		queued, _ := c.st.Queued()
		is = queued+c.st.Inflight() == 0 && !c.st.HasInbound() && !c.arriving() && c.st.Stored(c.st.Number()) &&
			(c.pending == nil || c.pending.removals.Load() == 0)
	})
	return is
}

// Stored waits until the store has exactly the messages that a session has now, and returns the number of the last one. ok is
// false if there is no session, or if stop is closed before.
func (v Migrations) Stored(key mqtt.SessionKey, stop <-chan struct{}) (upTo uint64, ok bool) {
	for first := true; ; first = false {
		found := false
		v.r.with(key, func(c *Client) {
			found = true
			if first {
				upTo = c.st.Number()
			}
			if !c.arriving() {
				ok = c.st.Stored(upTo) && (c.pending == nil || c.pending.removals.Load() == 0)
				return
			}
			a := c.pending.arriving
			a.ending = true
			ok = !slices.ContainsFunc(a.items, func(it mqtt.Queued) bool {
				return it.Number <= upTo && it.Ticket.Pending()
			})
		})
		if ok || !found {
			return upTo, ok
		}
		select {
		case <-stop:
			return 0, false
		case <-time.After(time.Millisecond):
		}
	}
}

// EndDeparture deletes an offline session, since another node has its messages. Before that it calls rest with the
// client's lock held, the number of the last message and the subscriptions; if rest returns false, the session stays.
// The subscriptions stay in the routing table with the subscriber former. Its messages go to Transit.Forward.
//
// It commits b with the deletion, ahead of all that follows from it, and waits for the result.
func (v Migrations) EndDeparture(key mqtt.SessionKey, b *store.Batch,
	rest func(last uint64, subs []mqtt.Subscription) bool) (former *Client, err error) {
	done := make(chan error, 1)
	v.r.with(key, func(c *Client) {
		var subs []mqtt.Subscription
		for _, sub := range c.st.Subscriptions() {
			subs = append(subs, sub)
		}
		if c.conn != nil || !rest(c.st.Number(), subs) {
			return
		}
		n := c.st.LoseBacklog()
		c.st.End(func(mqtt.Queued) { n++ }, func(mqtt.Queued) { n++ })
		v.r.Metrics.DeliveriesHandedOver.Inc(int64(n))
		c.setWill(nil, nil)
		c.st.Expiry, b.Sync = 0, true
		c.st.PutRecord(b, true)
		v.r.commit(b, func(err error) { done <- err })
		c.ensurePending().left, former = true, c
		v.r.forget(c)
		c.info, c.st.Grants = nil, nil // they are no longer charged
	})
	if former != nil {
		err = <-done
		b.Reset()
	}
	return former, err
}

// Former returns a forwarding subscriber like the one that EndDeparture returns. The caller subscribes it.
func (v Migrations) Former(key mqtt.SessionKey, x Transit) *Client {
	c := new(Client)
	c.key, c.reg, c.dead = key, v.r, true
	c.pending = &pendingWork{transit: x, left: true}
	return c
}

// arriving holds the messages that a migrating session receives while the older part of its queue is being
// transferred. They are also in the store.
type arriving struct {
	items   []mqtt.Queued
	counted int  // stored deliveries that the metrics already include, excluding items
	bytes   int  // of all messages that it has taken
	ending  bool // items must stay, since the store is being read
}

// arrivingBytes is how much an arriving session takes before it leaves committed messages to the store.
const arrivingBytes = 64 << 10

// fits reports whether the session takes one more message.
func (a *arriving) fits(size int, l queue.Limits) bool {
	return l.Fits(a.counted+len(a.items), a.bytes, size)
}

func (a *arriving) keep(it mqtt.Queued) outcome {
	for len(a.items) > 0 && a.bytes > arrivingBytes && !a.ending && !a.items[0].Ticket.Pending() {
		a.items[0], a.items = mqtt.Queued{}, a.items[1:]
		a.counted++
	}
	a.items, a.bytes = append(a.items, it), a.bytes+it.Message.Size()
	return outcome{to: connection} // the client may connect before the batch is submitted
}

var (
	errHere = errors.New("registry: the client already has a session on this node")
	errLost = errors.New("registry: the session migrated from another node is not in the store")
)

// BeginArrival adds a session that is migrating to this node. It numbers messages far above last, so that
// the older part of the queue has its place before them, also if it grows. The caller subscribes it. limits
// apply to the messages that it takes until EndArrival.
//
// It commits b with the session's record, ahead of the first message, and waits for the result. The client is nil if
// there is a session already. After any other error the caller calls CancelArrival.
func (v Migrations) BeginArrival(now time.Time, rec *store.Session, last uint64, limits queue.Limits, x Transit,
	b *store.Batch) (*Client, error) {
	c, isNew := v.r.locked(rec.Key)
	if !isNew {
		c.Unlock()
		return nil, errHere
	}
	c.begin(now, last+1<<32)
	c.st.RestoreUser(rec)
	c.setPayer(ledger.Payer(c.key.Mountpoint, c.st.Principal))
	c.st.Expiry, c.offline = rec.Expiry, unique.Make(c.st.Limits().Apply(limits))
	c.ensurePending().transit, c.pending.arriving = x, &arriving{}
	b.AddSession(rec)
	b.Sync = true
	done := make(chan error, 1)
	v.r.commit(b, func(err error) { done <- err })
	c.Unlock()
	return c, <-done
}

// ResumeArrival is BeginArrival after a restart, for a session that was restored from the store. Numbers up to
// reserved belong to messages that other nodes still store.
func (v Migrations) ResumeArrival(key mqtt.SessionKey, reserved uint64, x Transit) (client *Client) {
	v.r.with(key, func(c *Client) {
		if reserved > c.st.Number() {
			c.st.Continue(reserved, false)
		}
		c.ensurePending().transit, c.pending.arriving = x, &arriving{counted: c.queued() + c.st.Inflight()}
		client = c
	})
	return client
}

// EndArrival completes an arriving session from the current contents of the store. It waits for the store,
// until stop is closed.
func (v Migrations) EndArrival(now time.Time, key mqtt.SessionKey, limits queue.Limits, stop <-chan struct{}) error {
	r := v.r
	upTo, ok := v.Stored(key, stop)
	rec, err := r.Store.Session(key)
	if err != nil || !ok || rec == nil {
		return errors.Join(errLost, err)
	}
	groups := map[mqtt.Share]bool{} // of its messages
	read := func(f func(store.Entry) bool) ([]uint16, error) {
		return r.Store.Queue(key, 0, func(e store.Entry) bool {
			if g := e.Delivery.Share; g != nil && !groups[*g] {
				groups[mqtt.Share{Name: strings.Clone(g.Name), Filter: strings.Clone(g.Filter)}] = true
			}
			return e.Number <= upTo && f(e)
		})
	}
	if rec.Queue, err = store.Summarize(read); err != nil { // the store may have newer messages
		return err
	}
	kept, err := Read(rec, read, limits, r.Budget(SessionShare))
	if err != nil {
		return err
	}
	err = errLost
	r.with(key, func(c *Client) {
		if !c.arriving() {
			return
		}
		a, last := c.pending.arriving, c.st.Number()
		taken := len(kept.Entries) + kept.More - a.counted
		c.pending.arriving, err = nil, nil
		c.restore(now, rec, kept, limits)
		for _, it := range a.items {
			if it.Number <= upTo {
				taken--
			} else {
				c.st.Push(it, queue.Limits{Messages: -1})
			}
			if g := it.Delivery.Share; g != nil {
				groups[*g] = true
			}
		}
		c.noteLeftGroups(now, groups)
		c.st.Continue(last, false)
		r.spreadIdentifiers(c.st)
		r.Metrics.DeliveriesTakenOver.Inc(int64(taken))
	})
	return err
}

// noteLeftGroups is called with the share groups of the messages of a session that has arrived. An earlier owner may have forwarded one for a
// group that the session had left, and it must still return there if the session ends. Called with the lock held.
func (c *Client) noteLeftGroups(now time.Time, groups map[mqtt.Share]bool) {
	for g := range groups {
		if !c.st.InGroup(g) && c.st.NoteLeftGroup(now) {
			c.st.NoteShared()
			c.StoreRecord()
		}
	}
}

// CancelArrival removes a session that was to arrive, and deletes it in b. The node that keeps the
// session has its messages, too.
func (v Migrations) CancelArrival(key mqtt.SessionKey, b *store.Batch) {
	v.r.with(key, func(c *Client) {
		if !c.arriving() {
			return
		}
		v.r.Metrics.DeliveriesHandedOver.Inc(int64(c.pending.arriving.counted + len(c.pending.arriving.items)))
		c.setWill(nil, nil)
		c.pending.arriving, c.pending.left = nil, true
		b.Add(store.Op{Kind: store.DeleteSession, Key: c.key})
		v.r.forget(c)
	})
}

// DeliverForwarded delivers a message that another node has forwarded for one session, once per identifier of
// the subscriptions that match, or once as it is if d.Separate or d.Share is set. counts is called with the client's
// lock held; wanted says whether a subscription matches. It returns the client if that needs a flush. found
// is false if there is no session.
//
// If counts returns a function late, the message belongs into the session's gap. late is called to store it, if the limits permit.
// The message has been acknowledged, so it is stored even beyond a share of the disk; see Client.PostponesForwarded.
//
// Spec: MQTT 5.0 §3.3.4.
func (v Migrations) DeliverForwarded(now time.Time, key mqtt.SessionKey, m *mqtt.Message, d mqtt.Delivery, b *store.Batch,
	counts func(wanted bool) (is bool, late func())) (flush *Client, found bool) {
	var to *Client
	var ids []uint32
	var outcomes []outcome
	v.r.with(key, func(c *Client) {
		wanted := c.arriving() // its subscriptions are only in the store
		for _, sub := range c.st.Subscriptions() {
			matches := topic.Match(sub.Filter, m.Topic) && (d.Share == nil || *d.Share == mqtt.Share{Name: sub.ShareName, Filter: sub.Filter})
			wanted = wanted || matches
			if matches && sub.ShareName == "" {
				ids = append(ids, sub.ID)
			}
		}
		is, late := counts(wanted)
		found = true
		if !is {
			return
		}
		if d.Moved && late == nil && (c.replacing() || c.pending != nil && c.pending.moving != nil) {
			v.r.Metrics.DeliveriesMade.Inc(1)
			c.moveLater(m, d, b)
			return
		}
		if c.returnsToGroup(m, d, b) {
			v.r.Metrics.DeliveriesMade.Inc(1)
			return
		}
		if (!wanted || d.Share == nil && len(ids) == 0 && !c.arriving()) && !d.Moved { // a shared subscription does not cover it
			c.endedChanged(c.st.NoteStray(now, &mqtt.Queued{Message: m, Delivery: d}))
		}
		if late != nil {
			if why := c.admitLate(now, m, d); why == mqtt.DropNone {
				late()
			} else {
				v.r.Metrics.DeliveriesMade.Inc(1)
				to, ids, outcomes = c, []uint32{d.SubscriptionID}, []outcome{{refused, m, why}}
			}
			return
		}
		slices.Sort(ids)
		ids = slices.Compact(ids)
		if len(ids) == 0 || d.Separate || d.Moved || d.Share != nil {
			ids = []uint32{d.SubscriptionID}
		}
		to, d.Separate = c, d.Separate || len(ids) > 1
		v.r.Metrics.DeliveriesMade.Inc(int64(len(ids)))
		for _, d.SubscriptionID = range ids {
			outcomes = append(outcomes, c.deliverLocked(now, m, d, d.Moved || c.wouldDropForDisk(m.Size(), &d), b))
		}
	})
	for i, o := range outcomes {
		d.SubscriptionID = ids[i]
		if to.delivered(now, m, d, b, o) {
			flush = to
		}
	}
	return flush, found
}
