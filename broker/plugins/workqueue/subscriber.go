package workqueue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
)

// subscriberBytes is the memory of an idle subscriber with its goroutine.
const subscriberBytes = 12 << 10

// subscriber is one subscription to a queue on one connection. It implements broker.FeedReader. Guarded by the lock of
// its pool.
type subscriber struct {
	pool     *pool
	id       uint64
	client   *hook.Client
	clientID string        // shortened to maxQuotedID
	settings *active       // under which it was authorized
	wake     chan struct{} // for Next
	memory   *ledger.Hold  // subscriberBytes
	messages *ledger.Hold  // its jobs

	asks          int  // the room of the call of Next that waits, or 0
	stopped       bool // Next has returned an error
	starved       bool // there was no memory for its last job
	inbox         []broker.FeedMessage
	jobs          map[uint64]*delivery // by token, including those of inbox
	repeats, last int                  // numbers of jobs, see want
	served        uint64               // token of its latest job
}

// delivery is one attempt of a job.
type delivery struct {
	from           *source
	to             *subscriber
	token          uint64 // identifies it in the pool
	number, serial uint64 // see result
	grant          grant
	began          time.Time // when it was taken, and then when it reached its stage
	stage          broker.FeedStage
	bytes          int64 // in subscriber.messages
}

// advance is broker.FeedMessage.Advance.
func (d *delivery) advance(now time.Time, to broker.FeedStage) bool {
	d.to.pool.mu.Lock()
	defer d.to.pool.mu.Unlock()
	d.began, d.stage = now, to
	_, held := d.from.held[d]
	return held
}

// labelled returns the message of a job with the user properties ts, id and attempt.
func labelled(e *spool.Entry, attempt int) *mqtt.Message {
	m := *e.Message
	labels := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "ts", Value: strconv.FormatInt(e.Time().UnixMicro(), 10)},
		{Key: "id", Value: e.ID.String()}, {Key: "attempt", Value: strconv.Itoa(attempt)}}}
	m.ID, m.Properties = 0, labels.Append(slices.Clip(m.Properties))
	return &m
}

// roomLocked returns how many jobs the subscriber waits for.
func (x *subscriber) roomLocked(settings *active) int {
	if x.settings.definition != settings.definition || len(x.inbox) > 0 || x.starved {
		return 0
	}
	return min(x.asks, settings.Prefetch-len(x.jobs))
}

func (x *subscriber) addLocked(d *delivery, m broker.FeedMessage) {
	x.jobs[d.token], x.inbox, x.served = d, append(x.inbox, m), d.token
	x.countLocked(d, 1)
	signal(x.wake)
}

func (x *subscriber) countLocked(d *delivery, by int) {
	if d.grant.Attempt > 1 {
		x.repeats += by
	}
	if d.grant.Last {
		x.last += by
	}
}

var errChanged = errors.New("the work queue was changed or removed")

// Next implements broker.FeedReader.
func (x *subscriber) Next(ctx context.Context, room int) ([]broker.FeedMessage, error) {
	p := x.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	x.asks = room
	p.changedLocked()
	forbidden := false // the permission may be revoked while it waits
	for len(x.inbox) == 0 && ctx.Err() == nil && x.settings.valid.Err() == nil {
		p.mu.Unlock()
		select {
		case <-x.wake:
		case <-ctx.Done():
		case <-x.settings.valid.Done():
		}
		forbidden = p.part.queue.forbidden(x.client, x.settings) != ""
		p.mu.Lock()
	}
	x.asks = 0
	if forbidden || ctx.Err() != nil || x.settings.valid.Err() != nil {
		x.stopLocked()
		return nil, errChanged
	}
	page := x.inbox
	x.inbox = nil
	return page, nil
}

// stopLocked returns the jobs that Next has not returned.
func (x *subscriber) stopLocked() {
	for _, m := range x.inbox {
		x.doneLocked(m, broker.FeedResult{Outcome: broker.FeedUnsent})
	}
	x.inbox, x.stopped = nil, true
}

// Done implements broker.FeedReader.
func (x *subscriber) Done(m broker.FeedMessage, r broker.FeedResult) {
	x.pool.mu.Lock()
	defer x.pool.mu.Unlock()
	x.doneLocked(m, r)
}

func (x *subscriber) doneLocked(m broker.FeedMessage, r broker.FeedResult) {
	d := x.jobs[m.Number]
	delete(x.jobs, m.Number)
	x.countLocked(d, -1)
	x.messages.Release(d.bytes)
	x.starved = false
	o, reason := x.outcome(r)
	if _, held := d.from.held[d]; held || o == completed { // after ack_timeout only success is news
		x.pool.settleLocked(d, o, reason)
	}
	x.pool.changedLocked()
}

func (x *subscriber) outcome(r broker.FeedResult) (_ outcome, reason string) {
	switch {
	case r.Outcome == broker.FeedAcknowledged:
		return completed, ""
	case r.Outcome == broker.FeedUnsent:
		return unsent, ""
	case r.Outcome == broker.FeedAbandoned:
		return abandoned, fmt.Sprintf("client %q disconnected before it acknowledged it", x.clientID)
	case r.Outcome == broker.FeedRefused:
		return refused, fmt.Sprintf("client %q refused it with reason code 0x%02X", x.clientID, uint8(r.Code))
	case r.Drop == mqtt.DropExpired:
		return expired, ""
	case r.Drop == mqtt.DropNoPermission:
		return denied, fmt.Sprintf("client %q has no permission for it, and so many jobs wait that they block the queue", x.clientID)
	case r.Drop == mqtt.DropNone:
		return skipped, fmt.Sprintf("client %q has published it, and has subscribed with No Local", x.clientID)
	}
	return skipped, fmt.Sprintf("client %q cannot receive it: %v", x.clientID, r.Drop)
}

// Position implements broker.FeedReader. A subscriber has none.
func (*subscriber) Position() []byte { return nil }

// Close implements broker.FeedReader.
func (x *subscriber) Close() {
	p := x.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	x.stopLocked()
	x.memory.Close()
	delete(p.subscribers, x.id)
	p.vacated = time.Now()
}

// maxQuotedID is how many bytes of a client identifier are in the reason of a failure, of which each job has a copy.
const maxQuotedID = 64
