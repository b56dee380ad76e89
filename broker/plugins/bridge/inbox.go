package bridge

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
)

// incomingSuffix ends the name of the spool of an inbox.
const incomingSuffix = ".incoming"

// inbox keeps the incoming messages for which the local broker has no room, and later ones of their topics, and
// publishes them when it has. The local connection appends to it as a broker.Fallback; one goroutine calls the other methods.
type inbox struct {
	r        *runner
	spool    *spool.Spool
	consumer *spool.Consumer // its leased entries are in holds

	mu     sync.Mutex // guards the fields below; a leaf
	holds  holds
	unread map[topicKey]*unreadTopic
	pass   uint64 // counts the calls of index
	direct uint64 // counts the messages that the local broker has taken at once
}

// unreadTopic is a topic with messages that may not be in inbox.holds yet.
type unreadTopic struct {
	uncommitted int
	pass        uint64 // inbox.pass at the last commit
}

func newInbox(r *runner) *inbox {
	s := r.node.Spool(r.service() + incomingSuffix)
	c := s.NewConsumer(spool.ConsumerConfig{Mountpoint: r.spec.mountpoint(), MaxPause: time.Second, OnFailure: func(err error, first bool) {
		if first {
			r.log().Warn("bridge is waiting for the store", "task", "publishing the incoming messages that are set aside", "err", err)
		}
	}})
	return &inbox{r: r, spool: s, consumer: c, unread: map[topicKey]*unreadTopic{}, holds: holds{maxBytes: r.holdsBytes()}}
}

// Name implements broker.Fallback.
func (x *inbox) Name() string { return x.spool.Name() }

// Holds implements broker.Fallback.
func (x *inbox) Holds(m *mqtt.Message) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	holds := x.holdsTopic(m.Topic)
	if !holds {
		x.direct++ // unless Refuses follows
	}
	return holds
}

// holdsTopic implements Holds. Called with the lock held.
func (x *inbox) holdsTopic(name string) bool {
	return x.holds.full() || x.holds.find(name) != nil || len(x.unread) > 0 && x.unread[keyOfTopic(name)] != nil
}

var errTooManyHeld = errors.New("the bridge has set too many topics or messages aside; bridge show has the reason")

// Refuses implements broker.Fallback.
func (x *inbox) Refuses(m *mqtt.Message) error {
	x.mu.Lock()
	if !x.holdsTopic(m.Topic) && x.direct > 0 {
		x.direct--
	}
	full := x.holds.full() || len(x.unread) >= x.holds.maxTopics()
	x.mu.Unlock()
	if full {
		return errTooManyHeld
	}
	return x.spool.Refuses(m)
}

// Record implements broker.Fallback.
func (x *inbox) Record(now time.Time, burst *packet.Burst, acked bool, b *store.Batch) int {
	n, key := x.spool.Record(now, burst, acked, b), keyOfTopic(burst.Template.Topic)
	if n == 0 {
		return 0
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	t := x.unread[key]
	if t == nil {
		t = &unreadTopic{}
		x.unread[key] = t
	}
	t.uncommitted++
	b.Then(func(error) { // after that of the spool, so the entry can be read
		x.mu.Lock()
		defer x.mu.Unlock()
		t.uncommitted, t.pass = t.uncommitted-1, x.pass
	})
	return n
}

// index adds the new entries of the spool to their holds.
func (x *inbox) index() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pass++
	x.mu.Unlock()
	_, newest := x.spool.Span()
	more := x.consumer.More()
	x.mu.Lock()
	for more {
		if x.holds.full() {
			return nil
		}
		x.mu.Unlock()
		page, err := x.consumer.Lease(maxItems, x.r.pageBytes())
		unfinished := len(page) == 0 && x.consumer.More()
		x.mu.Lock()
		if err != nil || unfinished {
			return err
		}
		more = len(page) > 0 && page[len(page)-1].Number < newest
		for _, e := range page {
			x.holds.put(x.holds.ensure(keyOfTopic(e.Message.Topic)), positionOf(0, e.Number))
		}
	}
	maps.DeleteFunc(x.unread, func(_ topicKey, t *unreadTopic) bool { return t.uncommitted == 0 && t.pass < x.pass })
	return nil
}

// run publishes the messages until ctx ends.
func (x *inbox) run(ctx context.Context) {
	for x.consumer.Retry(ctx, x.index) {
		if list := x.publishDue(ctx); len(list) > 0 {
			x.settle(ctx, list)
			continue
		}
		x.mu.Lock()
		idle := len(x.holds.byTopic)+len(x.unread) == 0
		x.mu.Unlock()
		if idle {
			_ = x.consumer.Wait(ctx) // the loop ends with ctx
		} else {
			retry.Sleep(ctx, initialBackoff/4)
		}
	}
}

// attempt is a message that the inbox has taken from its hold.
type attempt struct {
	hold     *hold
	position position
	entry    *spool.Entry // nil if it is no longer in the spool
	err      error        // it must be tried again
	rejected string       // why it becomes a dead letter
}

// publishDue publishes messages whose turn it is, and waits for their commits.
func (x *inbox) publishDue(ctx context.Context) (list []*attempt) {
	var commits sync.WaitGroup
	defer commits.Wait()
	for size, limit := 0, x.r.pageBytes(); size < limit && ctx.Err() == nil; {
		a, now := &attempt{}, time.Now()
		x.mu.Lock()
		a.hold, a.position = x.holds.take(now)
		x.mu.Unlock()
		if a.hold == nil {
			break
		}
		list = append(list, a)
		a.entry, a.err = x.consumer.Reread(a.position.number())
		if a.err != nil {
			break
		} else if a.entry == nil {
			continue
		}
		m := *a.entry.Message
		size += m.Size()
		if m.Expired(now) {
			x.r.drop(m.Topic, "it has expired")
			continue
		}
		if remote, is := strings.CutPrefix(m.Topic, unmatchedPrefix); is {
			t, name := matchIn(x.r.topics, remote)
			if name == "" {
				a.rejected = unmatched
				continue
			}
			m.Topic, m.Retain = name, m.Retain && t.Retain
		}
		if x.r.isReserved(m.Topic) { // a dead letter that is retried
			a.rejected = reservedName
			continue
		}
		m.Owner = mqtt.Identity{Mountpoint: m.Mountpoint, Source: mqtt.SourceBroker}.Principal() // as for connectLocal, so both have one share
		commits.Add(1)
		done := func(err error) {
			a.err = err
			commits.Done()
		}
		if err := x.r.node.Publish(ctx, &m, done); err != nil {
			done(err)
			break // the next one may have the same topic
		}
	}
	return list
}

// settle removes the messages that are finished from the spool, and makes the others wait again.
func (x *inbox) settle(ctx context.Context, list []*attempt) {
	for _, a := range list {
		if a.err == nil {
			a.hold.since = time.Time{}
		} else if ctx.Err() == nil {
			x.refused(a)
		}
		if a.rejected != "" {
			x.consumer.Reject(*a.entry, a.rejected)
		} else if a.err == nil && a.entry != nil {
			x.consumer.Ack(*a.entry)
		}
	}
	x.consumer.Retry(ctx, x.consumer.Commit)
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, a := range list {
		x.holds.release(a.hold, a.position, a.err == nil)
	}
}

// refused decides whether a failed attempt is repeated or becomes a dead letter.
func (x *inbox) refused(a *attempt) {
	x.consumer.Fail(a.err.Error())
	patience, displaces := x.r.set.timing.Quota, x.displacesOthers(a.hold)
	if displaces {
		patience = x.r.set.timing.Refusal
	}
	overdue := a.hold.backOff(a.position, time.Now(), x.r.spec.Restart) >= patience
	if a.entry == nil {
		x.r.status.last.Record(a.err.Error())
		return
	}
	why := "the local broker refused it: " + a.err.Error()
	if r, ok := errors.AsType[*conn.Refusal](a.err); ok && (r.Cause != conn.Unavailable || overdue) {
		a.err, a.rejected = nil, why
		if !displaces { // the next message gets the same time
			a.hold.since = time.Time{}
		}
		x.r.noteDeadLetter(a.entry.Message.Topic, why)
	} else {
		x.r.noteSetAside(a.entry.Message.Topic, why)
	}
}

// displacesOthers reports whether the inbox is nearly full, and other topics have passed while that of h was refused. A full inbox
// stops them too. Without other topics that is better than dead letters: the remote broker keeps the messages.
func (x *inbox) displacesOthers(h *hold) bool {
	stats := x.spool.Stats()
	x.mu.Lock()
	defer x.mu.Unlock()
	if h.since.IsZero() {
		h.accepts = x.direct
	}
	return x.direct > h.accepts && x.holds.nearlyFull(stats, int64(x.r.spec.Buffered))
}
