package lifecycle

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

const (
	// linger is the pause after a round of events. Those that arrive meanwhile share their commits.
	linger = 5 * time.Millisecond
	// A commit ends after maxEvents, maxDeliveries or maxBytes of messages. JSON can be six times as large as its event.
	maxEvents     = 500
	maxDeliveries = 5000
	maxBytes      = 1 << 20
)

// Start begins to publish events, and to call hooks for lost connections. It is called once the node is ready.
func (j *Journal) Start() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ctx.Err() != nil {
		return
	}
	j.started = true
	for mountpoint := range j.queues {
		j.workers.Go(func() { j.work(mountpoint) })
	}
	if lost := j.lost; lost != nil {
		j.lost = nil
		list := make([]ended, len(lost))
		for i, c := range lost {
			list[i] = ended{c, hook.NodeLost}
		}
		j.workers.Go(func() { j.reportLost(list) })
	}
}

// Flush waits until a client is not Pending, for limit at most.
func (j *Journal) Flush(key mqtt.SessionKey, limit time.Duration) {
	j.awaitFor(limit, func() bool { return !j.Pending(key) })
}

// Close publishes the events that it can within limit, and ends the journal. The next incarnation reports the connections
// that are left.
func (j *Journal) Close(limit time.Duration) {
	j.mu.Lock()
	started := j.started
	j.mu.Unlock()
	j.awaitFor(limit, func() bool { return !started || j.Backlog() == 0 || !j.mayPublish() })
	j.mu.Lock()
	j.started = false
	j.cancel()
	j.mu.Unlock()
	j.workers.Wait()
}

// await returns true once a condition holds, or false when ctx ends.
func await(ctx context.Context, holds func() bool) bool {
	var polls retry.Backoff
	for !holds() {
		if !retry.SleepUnless(ctx.Done(), polls.Next(time.Millisecond, 100*time.Millisecond)) {
			return false
		}
	}
	return true
}

func (j *Journal) awaitFor(limit time.Duration, holds func() bool) {
	if !holds() {
		ctx, cancel := context.WithTimeout(j.ctx, limit)
		defer cancel()
		await(ctx, holds)
	}
}

// mayPublish reports whether messages would be stored for all persistent sessions, or waiting for that is of no use.
func (j *Journal) mayPublish() bool {
	return j.deps.Store.Refuses(false) != nil || j.deps.Store.Refuses(true) == nil && (j.Cluster == nil || j.Cluster.HasLease())
}

// work publishes the events of a mountpoint until none are left.
func (j *Journal) work(mountpoint string) {
	for events := j.take(mountpoint); len(events) > 0; events = j.take(mountpoint) {
		j.storeConnections(events)
		for rest := events; len(rest) > 0; {
			if !await(j.ctx, j.mayPublish) || j.ctx.Err() != nil {
				return
			}
			n := len(rest)
			if !j.fenced() {
				n = j.publish(mountpoint, rest)
			}
			j.finish(mountpoint, rest[:n])
			rest = rest[n:]
		}
		if len(events) < maxEvents {
			retry.Sleep(j.ctx, linger)
		}
	}
}

// take removes the next events from a queue. If there are none, the worker must end.
func (j *Journal) take(mountpoint string) []*Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	queue := j.queues[mountpoint]
	n := min(len(queue), maxEvents)
	if n == 0 {
		delete(j.queues, mountpoint)
		return nil
	}
	j.queues[mountpoint] = queue[n:]
	defer clear(queue[:n])
	return slices.Clone(queue[:n])
}

// storeConnections commits the records of new connections. Subscribers do not wait for the commit of a message, so that one
// would be too late.
func (j *Journal) storeConnections(events []*Event) {
	var b store.Batch
	for _, e := range events {
		if e.Kind == Connected {
			e.Connection.put(&b)
		}
	}
	if b.Empty() {
		return
	}
	j.storing.Lock()
	j.mu.Lock()
	b.PinRecord(numberRecord, strconv.AppendUint(nil, j.number, 10))
	j.mu.Unlock()
	wait := j.submit(&b)
	j.storing.Unlock()
	wait() // only a store that has failed refuses pinned records
}

// submit commits b. wait waits for this node's store only, and reports success. The store raises an alarm after a failure.
func (j *Journal) submit(b *store.Batch) (wait func() bool) {
	if b.Empty() {
		return func() bool { return true }
	}
	result := make(chan error, 1)
	b.Then(func(err error) { result <- err })
	b.Submit(j.deps.Store, func(error) {})
	return func() bool {
		select {
		case err := <-result:
			return err == nil
		case <-j.ctx.Done():
			return false
		}
	}
}

// publish commits the messages of the first n events, with the deletion of the records that only they have held.
func (j *Journal) publish(mountpoint string, events []*Event) (n int) {
	var held []*Connection
	wait := func() bool { return false }
	_ = j.deps.InTurn(j.ctx, mountpoint, func() { // it fails only after Close
		r := round{journal: j, now: time.Now(), batch: store.Batch{Admitted: true}}
		for ; n < len(events) && r.deliveries < maxDeliveries && r.bytes < maxBytes; n++ {
			e := events[n]
			r.route(e)
			switch {
			case e.Kind != Disconnected:
			case e.Connection.holds.Load() == 1:
				r.batch.DropRecord(e.Connection.record)
			default:
				held = append(held, e.Connection)
			}
		}
		wait = j.submit(&r.batch)
		for _, flush := range r.flushes {
			flush()
		}
	})
	if wait() {
		for _, c := range held {
			j.Release(c)
		}
	}
	return n
}

// round collects the messages of one commit.
type round struct {
	journal    *Journal
	now        time.Time
	batch      store.Batch
	flushes    []func()
	deliveries int
	bytes      int
}

func (r *round) route(e *Event) {
	j := r.journal
	clock := uint64(1) // precedes all readings
	if j.Cluster != nil && e.Connection != nil {
		clock = j.Cluster.ClockOf(e.Connection.Number)
	}
	for _, o := range *j.observers.Load() {
		if e.Kind != Disconnected && !o.Selects(e.Key) {
			continue
		}
		if m := o.Message(e); m != nil {
			r.bytes += len(m.Topic) + len(m.Payload)
			deliveries, flush := j.deps.Route(r.now, m, clock, &r.batch)
			r.deliveries, r.flushes = r.deliveries+deliveries, append(r.flushes, flush)
		}
	}
}

// finish forgets events that are published.
func (j *Journal) finish(mountpoint string, events []*Event) {
	if j.Cluster != nil {
		j.Cluster.Routed(mountpoint)
	}
	var gone []mqtt.SessionKey
	j.mu.Lock()
	for _, e := range events {
		j.deps.Memory.Release(e.payer(), e.bytes())
		x := j.clients.get(e.Key)
		x.pending--
		if x.pending > 0 || x.connection != nil {
			j.clients.put(e.Key, x)
			continue
		}
		j.clients.remove(e.Key)
		if x.notify {
			gone = append(gone, e.Key)
		}
	}
	j.backlog -= len(events)
	j.mu.Unlock()
	for _, key := range gone {
		j.Cluster.Reported(key)
	}
}
