package registry

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// StoredQueue is the stored queue of a session.
type StoredQueue struct {
	Entries         []store.Entry
	Inbound         []uint16
	More, MoreBytes int
	Last, Sent      uint64

	sentBelow uint64 // QoS 1 messages with a lower number are in flight, even without an identifier
}

// Budget is how many more bytes of messages Read may load. Safe for concurrent use; nil is unlimited.
type Budget struct {
	left  atomic.Int64
	spent atomic.Bool // a message has not fitted
}

// Shares of memory_limit for the messages that are loaded with sessions.
const (
	StartShare   = 8  // all sessions at a start
	SessionShare = 32 // one session on its own
)

// Budget returns a budget of memory_limit divided by share.
func (r *Registry) Budget(share int64) *Budget {
	_, limit := r.memory()
	if limit == 0 {
		return nil
	}
	b := new(Budget)
	b.left.Store(limit / share)
	return b
}

// take subtracts the size of a message, unless it does not fit.
func (b *Budget) take(m *mqtt.Message) bool {
	if b == nil || b.left.Add(-int64(m.Size())) >= 0 {
		return true
	}
	b.left.Add(int64(m.Size()))
	b.spent.Store(true)
	return false
}

// Read returns the queue of a session that a store.Loader has returned. Within the budget, it loads the messages that may
// have been in flight, and of the others what session.State.PushOffline keeps in memory. For most sessions
// it therefore reads nothing.
func Read(rec *store.Session, read store.QueueReader, limits queue.Limits, budget *Budget) (k StoredQueue, err error) {
	sum := rec.Queue
	if sum == nil {
		return k, nil
	}
	k = StoredQueue{Inbound: sum.Inbound, More: sum.Messages, MoreBytes: sum.Bytes, Last: sum.Last, Sent: sum.Sent}
	if k.More > 0 {
		u := store.ParseUser(rec.Key.Mountpoint, rec.Username)
		k.sentBelow, limits = u.SentBelow, queue.Override(u.Limits).Apply(limits)
		if rec.Offline.IsZero() && !limits.LIFO { // after a crash; with LIFO the order tells nothing
			k.sentBelow = max(k.sentBelow, k.Sent)
		}
		k.Sent = max(k.Sent, k.sentBelow)
	}
	// Otherwise each of thousands of sessions could read the same large message, only to find no room for it.
	loads := limits.LIFO || rec.InShareGroup() && (budget == nil || !budget.spent.Load())
	if k.More == 0 || k.Sent == 0 && !loads {
		return k, nil
	}
	return k.withEntries(rec, read, limits, budget, loads)
}

// withEntries is the part of Read that reads the queue. loads says whether messages that were not sent are wanted too.
func (k StoredQueue) withEntries(rec *store.Session, read store.QueueReader, limits queue.Limits, budget *Budget, loads bool) (StoredQueue, error) {
	waiting, bytes, blank := 0, 0, session.Blank(rec.Key.Mountpoint)
	_, err := read(func(e store.Entry) bool {
		if e.PacketID == 0 && e.Delivery.QoS == mqtt.ExactlyOnce { // it was not sent, so the queue was lifo if a later one was
			k.sentBelow = min(k.sentBelow, e.Number)
		}
		size, sent := e.Message.Size(), e.Number < k.sentBelow
		switch {
		case e.PacketID != 0 || sent && e.Delivery.QoS == mqtt.AtLeastOnce:
			if !budget.take(e.Message) {
				e.Message, e.Spilled = blank, true
			}
		case sent:
		case loads && (limits.LIFO || waiting < session.LoadPage && bytes < session.LoadBytes) && budget.take(e.Message):
			waiting, bytes = waiting+1, bytes+size
		default:
			loads = false
			return e.Number < k.Sent
		}
		k.Entries, k.More, k.MoreBytes = append(k.Entries, e), k.More-1, k.MoreBytes-size
		return true
	})
	return k, err
}

// Restore adds a stored session as an offline client. A session that was connected when the broker
// crashed counts as offline since now. limits are those of its offline queue until it connects, unless it has its own.
//
// Spec: MQTT 5.0 §4.1; the expiry interval continues across a restart.
func (r *Registry) Restore(now time.Time, rec *store.Session, kept StoredQueue, limits queue.Limits) *Client {
	c, _ := r.locked(rec.Key)
	defer c.Unlock()
	c.restore(now, rec, kept, limits)
	if kept.Sent > 0 && rec.Offline.IsZero() { // the session's next record says that the store has all identifiers
		var b store.Batch
		c.st.PutIdentifiers(&b, c.limits().LIFO)
		r.commit(&b, nil)
	}
	r.Metrics.QueueInitializedFromStorage.Inc(1)
	r.Metrics.DeliveriesRestored.Inc(int64(len(kept.Entries) + kept.More))
	return c
}

// spreadIdentifiers makes a session start at other packet identifiers than on other nodes.
func (r *Registry) spreadIdentifiers(s *session.State) {
	part, parts := r.Part()
	s.OffsetPacketIDs(rand.New(rand.NewPCG(rand.Uint64(), 0)), part, parts)
}

// begin gives the client a new session without a stored record. Called with the lock held.
func (c *Client) begin(now time.Time, after uint64) {
	c.charge(0)
	c.st = session.NewState(&c.key, now, after)
	if h := c.history; h != nil {
		h.counts, h.dropped = [session.Counters]int64{}, 0
	}
	if c.reg.Coordinator != nil {
		c.reg.spreadIdentifiers(c.st)
	}
}

// restore implements Restore. Called with the lock held.
func (c *Client) restore(now time.Time, rec *store.Session, kept StoredQueue, limits queue.Limits) {
	c.begin(now, 0)
	c.st.Restore(rec, kept.Entries, kept.Inbound, kept.More, kept.MoreBytes, kept.sentBelow)
	c.setPayer(ledger.Payer(c.key.Mountpoint, c.st.Principal))
	c.st.Continue(kept.Last, rec.Offline.IsZero())
	c.offline = unique.Make(c.st.Limits().Apply(limits))
	c.keepBacklog()
	since := rec.Offline
	if since.IsZero() {
		since = now
	}
	c.setOffline(since, rec.Expiry)
	c.setWill(rec.Will, nil)
	c.away.willDue = rec.WillDue
	c.reg.startTimer(c)
	c.resumePassOn(0)
}
