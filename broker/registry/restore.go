package registry

import (
	"math/rand/v2"
	"slices"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/queue"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// Kept is the stored queue of a session.
type Kept struct {
	Entries         []store.Entry
	Inbound         []uint16
	More, MoreBytes int
	Last, Sent      uint64
}

// Read reads a session's queue from the store. It loads all messages that may have been in flight,
// and the next ones up to a page. With a shared subscription it loads the whole queue.
func Read(rec *store.Session, queue store.QueueReader) (k Kept, err error) {
	whole := slices.ContainsFunc(rec.Subscriptions, func(sub mqtt.Subscription) bool { return sub.ShareName != "" })
	k, left, err := read(queue, whole, 0)
	if err == nil && left && rec.Offline.IsZero() { // more than a page was in flight
		k, _, err = read(queue, whole, k.Sent)
	}
	return k, err
}

// read reads a queue up to the number upTo and one page more, or the whole queue. left reports that
// messages before k.Sent are missing.
func read(queue store.QueueReader, whole bool, upTo uint64) (k Kept, left bool, err error) {
	waiting := 0
	k.Inbound, err = queue(func(e store.Entry) bool {
		k.Last = e.Number
		if e.PacketID == 0 {
			waiting++
		} else {
			k.Sent, left = e.Number, k.More > 0
		}
		if whole || e.PacketID != 0 || e.Number < upTo || waiting <= session.LoadPage {
			k.Entries = append(k.Entries, e)
			return true
		}
		k.More++
		k.MoreBytes += e.Message.Size()
		return true
	})
	return k, left, err
}

// Restore adds a stored session as an offline client. A session that was connected when the broker
// crashed counts as offline since now. limits are those of its offline queue until it connects.
//
// Spec: MQTT 5.0 §4.1; the interval goes on over a restart.
func (r *Registry) Restore(now time.Time, rec *store.Session, kept Kept, limits queue.Limits) *Client {
	c, _ := r.locked(rec.Key)
	defer c.mu.Unlock()
	c.restore(now, rec, kept, limits)
	r.Metrics.QueueInitializedFromStorage.Inc(1)
	r.Metrics.CopiesRestored.Inc(int64(len(kept.Entries) + kept.More))
	return c
}

// spreadIdentifiers makes a session start at other packet identifiers than on other nodes.
func (r *clients) spreadIdentifiers(s *session.State) {
	part, parts := r.Part()
	s.Apart(rand.New(rand.NewPCG(rand.Uint64(), 0)), part, parts)
}

// begin gives the client a new session without a stored record. Called with the lock held.
func (c *Client) begin(now time.Time, after uint64) {
	c.st = session.NewState(&c.key, now, after)
	if c.reg.Coordinator != nil {
		c.reg.spreadIdentifiers(c.st)
	}
}

// restore implements Restore. Called with the lock held.
func (c *Client) restore(now time.Time, rec *store.Session, kept Kept, limits queue.Limits) {
	c.begin(now, 0)
	sent := kept.Sent
	if limits.LIFO || !rec.Offline.IsZero() { // the order does not matter, or the store has all sent messages
		sent = 0
	}
	c.st.Restore(rec, kept.Entries, kept.Inbound, kept.More, kept.MoreBytes, sent)
	c.st.Continue(kept.Last, rec.Offline.IsZero())
	c.offline = unique.Make(limits)
	since := rec.Offline
	if since.IsZero() {
		since = now
	}
	c.setOffline(since, rec.Expiry)
	c.setWill(rec.Will, nil)
	c.willDue = rec.WillDue
	c.reg.startTimer(c)
}
