package registry

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// endedBacklog is the backlog of a session that has ended. It stays in the store, under another name, until other members
// have its messages for share groups. The exported fields are its record.
//
// Spec: MQTT 5.0 §4.8.2.
type endedBacklog struct {
	Session mqtt.SessionKey
	Backlog session.Backlog

	name   string     // of the record
	stored chan error // gets the result of the commit that ends the session
}

func (x *endedBacklog) queue() mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: store.BacklogPrefix + x.name}
}

// trim adds the deletion of all messages up to the end of a page to b. It does nothing if x is nil.
func (x *endedBacklog) trim(page []mqtt.Queued, b *store.Batch) {
	if x != nil {
		b.Add(store.Op{Kind: store.Trim, Key: x.queue(), Entry: store.Entry{Queued: mqtt.Queued{Number: page[len(page)-1].Number}}})
	}
}

// keepEnded changes b, which deletes a session and passes on the first page of its backlog, so that it keeps the rest.
func (r *Registry) keepEnded(key mqtt.SessionKey, l session.Backlog, first []mqtt.Queued, b *store.Batch) *endedBacklog {
	x := &endedBacklog{key, l, fmt.Sprintf("%s%016x", store.EndedPrefix, rand.Uint64()), make(chan error, 1)}
	r.ended.Store(x.name, struct{}{})
	b.Ops = slices.Insert(b.Ops, 0, store.Op{Kind: store.MoveQueue, Key: key, Session: &store.Session{Key: x.queue(), Expiry: store.Forever}})
	x.trim(first, b)
	value, _ := json.Marshal(x) // cannot fail
	b.PinRecord(x.name, value)
	b.Admitted = true
	b.Then(func(err error) { x.stored <- err })
	return x
}

// finishEnded deletes a backlog after it was read with the result err. It returns false if the next incarnation has to
// continue instead.
func (r *Registry) finishEnded(x *endedBacklog, err error) bool {
	if err != nil || !r.pause(0) || r.Store.Refuses(false) != nil {
		return false
	}
	var b store.Batch
	b.Add(store.Op{Kind: store.DeleteSession, Key: x.queue()})
	b.DropRecord(x.name)
	r.commit(&b, func(error) { r.ended.Delete(x.name) })
	return true
}

// resumeEnded passes on the backlogs that an earlier incarnation has left, in the background.
func (r *Registry) resumeEnded() {
	if !r.pause(0) {
		return
	}
	_ = r.Store.Records(store.EndedPrefix, func(name string, value []byte) bool { // after an error they wait for the next start
		x := &endedBacklog{name: name}
		if json.Unmarshal(value, x) != nil {
			return true
		}
		if _, running := r.ended.LoadOrStore(name, struct{}{}); !running {
			go r.passOnEnded(x)
		}
		return true
	})
}

func (r *Registry) passOnEnded(x *endedBacklog) {
	c := r.Migrations().Former(x.Session, nil)
	r.finishEnded(x, r.pages(x.queue(), x.Backlog, func(page []mqtt.Queued) bool {
		r.Metrics.DeliveriesRestored.Inc(int64(len(page)))
		return r.discardEnded(c, page, x)
	}))
}

// EndedBacklogs returns the number of sessions that have ended and still have messages for share groups.
func (r *Registry) EndedBacklogs() (n int) {
	for range r.ended.Range {
		n++
	}
	return n
}
