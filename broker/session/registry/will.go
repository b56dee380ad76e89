package registry

import (
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// setWill sets the client's will, nil for none. b, unless it is nil, stores the will for the next start
// after a crash. Called with the lock held.
func (c *Client) setWill(w *mqtt.Will, b *store.Batch) {
	if w != nil && c.reg.Coordinator != nil {
		c.reg.Coordinator.Will(c.key, w)
	}
	if b != nil && (c.will != nil || w != nil) {
		c.storeWill(w, b)
	}
	c.will = w
	c.Account()
}

// HasStoredWill reports whether the client has a will that the next incarnation of its node would publish.
func (c *Client) HasStoredWill() bool {
	c.Lock()
	defer c.Unlock()
	return c.will != nil && !c.will.Volatile
}

// fenced reports whether this is a cluster node whose store has failed. It still serves sessions that end with their
// connections.
func (r *Registry) fenced() bool { return r.Coordinator != nil && r.Store.Refuses(false) != nil }

// willWrites describes the batches that write or delete the record of a client's will, and are not submitted yet.
type willWrites struct {
	count   int
	overlap bool // there were several at a time, so they may be submitted in any order
}

// beginWillWrite notes that the batch of f writes or deletes the record of the will. Called with the lock held.
func (c *Client) beginWillWrite(f *followUp) {
	f.willWriter = c
	s := c.reg.at(c.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.willWrites[c].count
	s.willWrites[c] = willWrites{count: n + 1, overlap: n > 0}
}

// endWillWrite is called once such a batch is submitted. After the last of several that overlap, it writes the record again.
// Doing so earlier could delete the record ahead of the batch that publishes the will. Called without the lock.
func (c *Client) endWillWrite() {
	c.Lock()
	defer c.Unlock()
	s := c.reg.at(c.key)
	s.mu.Lock()
	w := s.willWrites[c]
	w.count--
	if w.count > 0 {
		s.willWrites[c] = w
	} else {
		delete(s.willWrites, c)
	}
	s.mu.Unlock()
	if w.count > 0 || !w.overlap {
		return
	}
	var b store.Batch
	if c.conn != nil {
		c.storeWill(c.will, &b)
	} else {
		c.storeWill(nil, &b)
	}
	c.reg.commit(&b, nil)
}

// willPrefix begins the names of stored records with the wills of connected clients.
const willPrefix = store.WillPrefix

func willName(key mqtt.SessionKey) string { return willPrefix + key.Mountpoint + "\x00" + key.ClientID }

// storeWill adds to b the record of a connected client's will. nil removes the record.
func (c *Client) storeWill(w *mqtt.Will, b *store.Batch) {
	if c.reg.fenced() || w != nil && w.Volatile {
		return
	}
	if w == nil {
		b.DropRecord(willName(c.key))
		return
	}
	value, _ := json.Marshal(w)   // cannot fail
	if c.reg.Coordinator != nil { // a node that is short of disk space is about to fail over
		b.PinRecord(willName(c.key), value)
	} else {
		b.PutRecord(willName(c.key), value)
	}
}

// LostWills are the wills of clients that were connected when the broker crashed.
type LostWills map[mqtt.SessionKey]*mqtt.Will

// ReadLost reads the wills that the previous incarnation has left in the store. It must be called before
// clients connect, since theirs are stored there, too.
func ReadLost(st store.Reader) (LostWills, error) {
	lost := LostWills{}
	return lost, st.Records(willPrefix, func(name string, value []byte) bool {
		var w mqtt.Will
		if json.Unmarshal(value, &w) == nil && w.Message != nil {
			mountpoint, client, _ := strings.Cut(name[len(willPrefix):], "\x00")
			lost[mqtt.SessionKey{Mountpoint: mountpoint, ClientID: client}] = &w
		}
		return true
	})
}

// Rewrite adds to b the record of a will that the caller has changed.
func (l LostWills) Rewrite(key mqtt.SessionKey, b *store.Batch) {
	value, _ := json.Marshal(l[key]) // cannot fail
	b.PinRecord(willName(key), value)
}

// KeepWill adds to b a record of a will that has to wait. Unless the record is dropped, the next
// incarnation publishes the will.
func KeepWill(w *mqtt.Will, b *store.Batch) (record string) {
	record = willName(mqtt.SessionKey{ClientID: store.InternalMountpoint + strconv.FormatUint(rand.Uint64(), 36)}) // of no client
	value, _ := json.Marshal(w)                                                                                    // cannot fail
	b.PinRecord(record, value)
	return record
}

// PublishLost publishes wills after a crash, immediately or after their delay. It skips clients
// that have reconnected.
//
// Spec: MQTT 5.0 §3.1.2.5, §3.1.3.2.2.
func (r *Registry) PublishLost(now time.Time, lost LostWills) {
	for key, w := range lost {
		var b store.Batch
		waits := false
		if c := r.Get(key); c != nil {
			c.Lock()
			if c.reservation > 0 { // the client has reconnected
				if c.conn == nil || c.will == nil { // otherwise the record contains the new will
					b.DropRecord(willName(key))
					r.commit(&b, nil)
				}
				c.Unlock()
				continue
			}
			if waits = !c.dead && w.Delay > 0; waits {
				c.will = w
				c.Account()
				c.delayWill(now)
				c.putOffline(&b)
				r.startTimer(c)
			}
			c.Unlock()
		}
		b.DropRecord(willName(key))
		flush := func() {}
		if !waits {
			flush = r.Publish(now, nil, w, &b)
		}
		r.commit(&b, nil)
		flush()
	}
}

// DiscardWill removes the will of a client that sent DISCONNECT, before Detach is called. Nothing
// happens if the client has another connection.
func (r *Registry) DiscardWill(c *Client, a Attachment) {
	var b store.Batch
	var work followUp
	c.Lock()
	if c.Attached(a) && c.will != nil {
		c.beginWillWrite(&work)
		r.expectBatch(c.key, &work)
		c.setWill(nil, &b)
	}
	c.Unlock()
	r.commit(&b, nil)
	r.batchSubmitted(c.key, &work)
}

// DropWill removes the will of an offline client that has connected to another node. If there is one, it calls dropped with the client's
// lock held, and with the batch that deletes the will.
func (r *Registry) DropWill(key mqtt.SessionKey, dropped func(*hook.Client, *mqtt.Will, *store.Batch)) {
	var b store.Batch
	r.with(key, func(c *Client) {
		if w := c.will; c.conn == nil && w != nil {
			c.dropDelayedWill(&b)
			dropped(c.info, w, &b)
			r.commit(&b, nil)
		}
	})
}

// HasWill reports whether a client has a will, or may have one that is about to be passed to Deps.Publish.
func (r *Registry) HasWill(key mqtt.SessionKey) (has bool) {
	s := r.at(key)
	r.with(key, func(c *Client) {
		s.mu.Lock()
		defer s.mu.Unlock()
		has = c.will != nil || s.willWrites[c].count > 0
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	return has || s.unsubmitted[key].count > 0
}

// delayWill sets when the will of an offline client is due: after its delay, or when the session expires. Called with
// the lock held.
func (c *Client) delayWill(now time.Time) {
	c.away.willDue = now.Add(c.will.Delay)
	if !c.away.expires.IsZero() && c.away.expires.Before(c.away.willDue) {
		c.away.willDue = c.away.expires
	}
}

// displacedWill is the delayed will of the previous connection. The next one cancels it only once it is accepted.
//
// Spec: MQTT 5.0 §3.1.3.2.2.
type displacedWill struct {
	will *mqtt.Will
	due  time.Time
}

// displaceWill keeps the client's delayed will, which a new connection is about to replace. Called with the lock held.
func (c *Client) displaceWill(now time.Time) {
	due := now.Add(c.will.Delay)
	if c.away != nil {
		due = c.away.willDue
	}
	c.ensurePending().displaced = &displacedWill{c.will, due}
}

// takeDisplacedWill removes that will, and returns it with the rest of its delay, or nil. Called with the lock held.
func (c *Client) takeDisplacedWill(now time.Time) *mqtt.Will {
	if c.pending == nil || c.pending.displaced == nil {
		return nil
	}
	w := *c.pending.displaced.will
	w.Delay = max(0, c.pending.displaced.due.Sub(now))
	c.pending.displaced = nil
	c.releasePending()
	return &w
}

// dropDelayedWill removes the will of an offline client. Called with the lock held.
func (c *Client) dropDelayedWill(b *store.Batch) {
	c.setWill(nil, nil)
	c.away.willDue = time.Time{}
	c.putOffline(b)
}

// RefuseWill drops a will that the client may no longer publish, unless the client has a new one.
func (c *Client) RefuseWill(w *mqtt.Will) {
	var b store.Batch
	c.Lock()
	is := !c.dead && c.will.Same(w)
	switch {
	case is && c.conn != nil:
		c.setWill(nil, &b)
	case is:
		c.dropDelayedWill(&b)
	}
	c.reg.commit(&b, nil) // ahead of the record of the next will
	c.Unlock()
	if is {
		c.reg.Dropped(c.key, w.Message, mqtt.DropNoPermission)
	}
}

// RegrantWill gives a will another permit, unless the client has a new will.
func (c *Client) RegrantWill(old *mqtt.Will, p *mqtt.Permit) {
	var b store.Batch
	c.Lock()
	defer c.Unlock()
	switch {
	case c.dead || c.will != old:
	case c.conn != nil:
		c.setWill(old.WithPermit(p), &b)
	default:
		c.setWill(old.WithPermit(p), nil)
		c.putOffline(&b)
	}
	c.reg.commit(&b, nil)
}
