package workqueue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// A dispatcher reads this far ahead, and leases no more bytes in one take.
	pageEntries, pageBytes = 256, 1 << 20
	// It leases no new jobs while this many wait for another attempt, since each take looks at all of them.
	maxReturned = 10_000
	// minSkipDelay is the least time before a subscriber is offered a job again that it could not receive.
	minSkipDelay = time.Second
	// denyDelay is the time before a subscriber is offered a job again that it was not permitted to receive.
	denyDelay = time.Minute
)

// job is an entry of the spool that has been leased, and is not finished.
type job struct {
	entry    spool.Entry
	memory   *ledger.Hold // charged to its latest subscriber until it is removed
	failures int
	deniedAt time.Time // when a subscriber was first not permitted to receive it

	pool, serial, subscriber uint64 // of the lease; pool is 0 without one

	notBefore time.Time
	// avoid has the subscribers that must not get it, each with the time at which that ends; zero = never.
	avoid map[uint64]time.Time
}

// avoidBytes is the memory of an entry of job.avoid.
const avoidBytes = 80

// jobBytes returns the memory of a job with its lease or its delivery.
func jobBytes(e *spool.Entry) int64 { return int64(e.Message.Size()) + 384 }

// dispatcher leases the jobs of one node's spool. Safe for concurrent use.
type dispatcher struct {
	queue  *queue
	node   string
	memory *ledger.Pool
	wake   chan struct{} // for run
	// inProgress is the number of leased jobs. Metrics read it without waiting for the disk.
	inProgress atomic.Int64

	mu       tenancy.Semaphore // held while the spool is read, which may wait for a commit
	spool    *spool.Spool      // nil while run does not run
	consumer *spool.Consumer   // set by the first call of run
	version  uint64
	changed  chan struct{} // closed when version changes; nil if no call waits
	removed  uint64        // no job is at or below this number
	fresh    []spool.Entry // read, and never leased
	jobs     map[uint64]*job
	returned []*job               // the jobs without a lease, oldest first
	pools    map[uint64]time.Time // when each has last called
	due      time.Time            // the next end of a delay; zero = none
	rescued  time.Time            // when a denied job was last completed
	examined time.Time            // when blocked was set
	reported time.Time            // see reportFullLocked
	blocked  bool                 // see deniedJobsBlockLocked

	spent   []*ledger.Hold // the memory of the finished jobs that are not removed yet
	starved bool           // a job was withheld for lack of memory since the last removal
	stalled bool           // likewise, because the consumer was stalled
}

func newDispatcher(q *queue, n *broker.Node) *dispatcher {
	return &dispatcher{queue: q, node: n.Name(), mu: make(tenancy.Semaphore, 1), wake: make(chan struct{}, 1), version: rand.Uint64()>>1 + 1,
		jobs: map[uint64]*job{}, pools: map[uint64]time.Time{}, memory: n.MemoryPool("workqueue_leases", 8)}
}

// releaseMemory releases the jobs of a queue that has stopped.
func (d *dispatcher) releaseMemory() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, j := range d.jobs {
		j.memory.Close()
	}
	for _, hold := range d.spent {
		hold.Close()
	}
}

// run serves the jobs of s until ctx ends. The leases stay for the next call.
func (d *dispatcher) run(ctx context.Context, s *spool.Spool) {
	d.mu.Lock()
	d.spool = s
	if d.consumer == nil {
		d.consumer = s.NewConsumer(spool.ConsumerConfig{AnyMountpoint: true, MaxPause: retryPause, OnFailure: func(err error, first bool) {
			if first {
				d.queue.log.Warn("a work queue cannot remove finished jobs; it gives out no more until it can", "queue", d.queue.name, "node", d.node, "err", err)
			}
		}})
	}
	d.offerLocked()
	d.mu.Unlock()
	var watching sync.WaitGroup
	watching.Go(func() {
		for newest := uint64(0); s.Wait(ctx, newest) == nil; {
			_, newest = s.Span()
			d.mu.Lock()
			d.offerLocked()
			d.mu.Unlock()
		}
	})
	for d.consumer.Retry(ctx, d.remove) {
		select {
		case <-d.wake:
		case <-at(d.expire(time.Now())):
		case <-ctx.Done():
		}
	}
	watching.Wait()
	d.mu.Lock()
	d.spool = nil
	d.offerLocked()
	d.mu.Unlock()
	_ = d.remove() // otherwise the jobs are offered again
}

// offerLocked ends the calls of wait.
func (d *dispatcher) offerLocked() {
	d.version++
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// remove removes the finished jobs from the spool, and releases their memory.
func (d *dispatcher) remove() error {
	d.mu.Lock()
	spent := d.spent // others only append
	d.mu.Unlock()
	if err := d.consumer.Commit(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.unlock()
	for _, hold := range spent {
		hold.Close()
	}
	if d.stalled || d.starved && len(spent) > 0 {
		d.stalled, d.starved = false, false
		d.offerLocked()
	}
	d.spent = slices.Clone(d.spent[len(spent):])
	return nil
}

// expire ends the leases of silent pools, and the delays that are over. It returns when it must be called again.
func (d *dispatcher) expire(now time.Time) (next time.Time) {
	d.mu.Lock()
	defer d.unlock()
	for pool, seen := range d.pools {
		if end := seen.Add(leaseTime); end.After(now) {
			next = earliest(next, end)
			continue
		}
		delete(d.pools, pool)
		d.releaseLocked(func(j *job) bool { return j.pool == pool })
	}
	if !d.due.IsZero() && !d.due.After(now) {
		d.due = time.Time{}
		for _, j := range d.jobs { // a leased one may return before its time
			for _, end := range append(slices.Collect(maps.Values(j.avoid)), j.notBefore) {
				if end.After(now) {
					d.due = earliest(d.due, end)
				}
			}
		}
		d.offerLocked()
	}
	if !d.due.IsZero() {
		next = earliest(next, d.due)
	}
	return next
}

// releaseLocked ends some leases without counting an attempt.
func (d *dispatcher) releaseLocked(match func(*job) bool) {
	var numbers []uint64
	for number, j := range d.jobs {
		if j.pool != 0 && match(j) {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		d.returnLocked(d.jobs[number])
	}
}

func (d *dispatcher) returnLocked(j *job) {
	i, _ := slices.BinarySearchFunc(d.returned, j.entry.Number, func(x *job, n uint64) int { return cmp.Compare(x.entry.Number, n) })
	j.pool, d.returned = 0, slices.Insert(d.returned, i, j)
	d.offerLocked()
}

// serve answers a call of a pool.
func (d *dispatcher) serve(ctx context.Context, r *request) (*answer, error) {
	settings, now := d.queue.settings.Load(), time.Now()
	d.mu.Lock()
	defer d.unlock()
	switch {
	case r.Wait == nil && r.Take == nil && r.Report == nil:
		return &answer{Definition: settings.definition}, nil
	case d.spool == nil, r.Take != nil && d.queue.ctx.Err() != nil:
		return nil, errStopped
	case r.Report == nil && r.Definition != settings.definition:
		return nil, errDiffers
	case r.Wait != nil:
		d.waitLocked(ctx, *r.Wait)
		return &answer{Version: d.version}, nil
	}
	if _, known := d.pools[r.Pool]; !known {
		signal(d.wake)
	}
	d.pools[r.Pool] = now
	d.forgetRemovedLocked()
	if r.Take != nil {
		return d.takeLocked(now, settings, r.Pool, r.Take)
	}
	for _, x := range r.Report.Results {
		d.settleLocked(now, settings, r.Pool, x)
	}
	if r.Report.Settled != 0 {
		slices.Sort(r.Report.Held)
		d.releaseLocked(func(j *job) bool {
			_, held := slices.BinarySearch(r.Report.Held, j.entry.Number)
			return j.pool == r.Pool && j.serial <= r.Report.Settled && !held
		})
	}
	return &answer{}, nil
}

// waitLocked waits without the lock until the version differs from the given one, for longPoll at most.
func (d *dispatcher) waitLocked(ctx context.Context, version uint64) {
	if d.version != version {
		return
	}
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	changed := d.changed
	d.mu.Unlock()
	defer d.mu.Lock()
	select {
	case <-changed:
	case <-time.After(longPoll):
	case <-ctx.Done():
	}
}

// forgetRemovedLocked forgets the jobs that were purged, dropped from a full spool, or moved to another node.
func (d *dispatcher) forgetRemovedLocked() {
	removed, _ := d.spool.Span()
	if removed == d.removed {
		return
	}
	d.removed = removed
	for number, j := range d.jobs {
		if number <= removed {
			j.memory.Close()
			delete(d.jobs, number)
		}
	}
	d.returned = slices.DeleteFunc(d.returned, func(j *job) bool { return j.entry.Number <= removed })
	for len(d.fresh) > 0 && d.fresh[0].Number <= removed {
		d.fresh = d.fresh[1:]
	}
}

// settleLocked applies the result of an attempt.
func (d *dispatcher) settleLocked(now time.Time, settings *active, pool uint64, x result) {
	j := d.jobs[x.Number]
	switch {
	case j == nil:
		return
	case x.Outcome == completed: // even after the end of its lease
		d.queue.counts.completed.Add(1)
		if !j.deniedAt.IsZero() {
			d.rescued = now
		}
		d.finishLocked(j, "")
		return
	case j.pool != pool || j.serial != x.Serial:
		return
	case x.Outcome == expired && j.entry.Message.Expired(now):
		d.queue.counts.expired.Add(1)
		d.finishLocked(j, "")
		return
	case x.Outcome == expired:
		x.Outcome, x.Reason = skipped, "it has expired by the clock of the worker's node, which is ahead"
	case x.Outcome == denied:
		d.denyLocked(now, j, x.Reason)
		return
	}
	_, again := j.avoid[j.subscriber]
	noRoom := false
	if !again && (x.Outcome == skipped || x.Outcome == timedOut) {
		if j.avoid == nil {
			j.avoid = map[uint64]time.Time{}
		}
		noRoom = j.memory.Admit(avoidBytes) != nil // then max_attempts bounds the entries
	}
	switch x.Outcome {
	case refused:
		j.notBefore = now.Add(settings.RetryDelay)
		d.due = earliest(d.due, j.notBefore)
	case skipped:
		j.avoid[j.subscriber] = now.Add(max(settings.RetryDelay, minSkipDelay))
		d.due = earliest(d.due, j.avoid[j.subscriber])
	case timedOut:
		j.avoid[j.subscriber] = time.Time{}
	}
	signal(d.wake)
	// The first skip by each subscriber is free, so that a few of them cannot use up the attempts before a suitable
	// one has had its turn.
	if x.Outcome != unsent && (x.Outcome != skipped || again || noRoom || len(j.avoid) > pageEntries) {
		d.consumer.Fail(x.Reason)
		j.failures++
		if j.failures >= settings.MaxAttempts {
			d.finishLocked(j, fmt.Sprintf("attempt %d of %d failed: %s", j.failures, settings.MaxAttempts, x.Reason))
			return
		}
	}
	d.returnLocked(j)
}

// denyLocked keeps a job for a subscriber that may receive it. That is no attempt. The job becomes a dead letter only if it blocks
// newer ones, and no denied job has been completed for denyDelay.
func (d *dispatcher) denyLocked(now time.Time, j *job, reason string) {
	if j.deniedAt.IsZero() {
		j.deniedAt = now
	}
	if now.Sub(j.deniedAt) >= denyDelay && now.Sub(d.rescued) >= denyDelay && d.deniedJobsBlockLocked(now) {
		if d.consumer.LetterFits(j.entry, reason) {
			d.finishLocked(j, reason)
			return
		}
		d.reportFullLocked(now, "jobs that no worker may receive block the queue, and the dead letters are too full for them: "+
			"grant the permission, raise max_bytes, or purge the dead letters")
	}
	if j.avoid == nil {
		j.avoid = map[uint64]time.Time{}
	}
	if _, again := j.avoid[j.subscriber]; !again && (len(j.avoid) >= pageEntries || j.memory.Admit(avoidBytes) != nil) {
		maps.DeleteFunc(j.avoid, func(_ uint64, end time.Time) bool { return !end.IsZero() }) // their entries make room
		j.notBefore = now.Add(minSkipDelay)
		d.due = earliest(d.due, j.notBefore)
	}
	j.avoid[j.subscriber] = now.Add(denyDelay)
	d.due = earliest(d.due, j.avoid[j.subscriber])
	signal(d.wake)
	d.returnLocked(j)
}

// deniedJobsBlockLocked reports whether no new job can be leased, and denied ones are the main cause. A result holds for one round
// of offers.
func (d *dispatcher) deniedJobsBlockLocked(now time.Time) bool {
	if now.Sub(d.examined) < denyDelay/2 {
		return d.blocked
	}
	var count, bytes int64
	for _, j := range d.jobs {
		if !j.deniedAt.IsZero() {
			count, bytes = count+1, bytes+j.memory.Size()
		}
	}
	d.examined = now
	d.blocked = count >= maxReturned || d.starved && len(d.fresh) > 0 && (2*bytes >= d.memory.Used() || count == int64(len(d.jobs)))
	return d.blocked
}

// finishLocked has a job removed. With a reason it becomes a dead letter.
func (d *dispatcher) finishLocked(j *job, reason string) {
	delete(d.jobs, j.entry.Number)
	if j.pool == 0 {
		d.returned = slices.DeleteFunc(d.returned, func(x *job) bool { return x == j })
		d.offerLocked() // there may be room for new jobs
	}
	d.spent = append(d.spent, j.memory)
	d.discardLocked(j.entry, reason)
}

func (d *dispatcher) discardLocked(e spool.Entry, reason string) {
	if reason == "" {
		d.consumer.Ack(e)
	} else {
		d.consumer.Reject(e, reason)
	}
	signal(d.wake)
}

// discardsLocked has an entry removed if no subscriber may get it, and reports whether it is so.
func (d *dispatcher) discardsLocked(now time.Time, settings *active, e spool.Entry) bool {
	switch dropped, _ := d.spool.Dropped(e.Number); { // if in doubt it is delivered; its removal reports the error
	case dropped:
	case e.Message.Expired(now):
		d.queue.counts.expired.Add(1)
		d.discardLocked(e, "")
	case !settings.selects(e.Message): // the subscribers are authorized for the present topics only
		d.discardLocked(e, unmatched)
	default:
		return false
	}
	return true
}

const unmatched = "it does not match the present topics and mountpoint of the queue"

// waitsLocked reports whether an entry is to become a dead letter, and there is no room for it. It then has the jobs offered again later.
func (d *dispatcher) waitsLocked(now time.Time, settings *active, e spool.Entry) bool {
	if settings.selects(e.Message) || e.Message.Expired(now) || d.consumer.LetterFits(e, unmatched) {
		return false
	}
	d.reportFullLocked(now, "jobs do not match the present topics and mountpoint, and the dead letters are too full for them: "+
		"restore these settings, raise max_bytes, or purge the dead letters")
	d.due = earliest(d.due, now.Add(minSkipDelay))
	signal(d.wake)
	return true
}

// reportFullLocked makes text the spool's last error, at most once a second.
func (d *dispatcher) reportFullLocked(now time.Time, text string) {
	if now.Sub(d.reported) >= time.Second {
		d.reported = now
		d.consumer.Fail(text)
	}
}

// takeLocked leases jobs: first those that were returned, then new ones.
func (d *dispatcher) takeLocked(now time.Time, settings *active, pool uint64, t *take) (*answer, error) {
	a := &answer{Version: d.version}
	if d.consumer.Stalled() {
		d.stalled = true
		return a, nil
	}
	wants, room, bytes, starved := slices.Clone(t.Wants), 0, 0, false
	for _, w := range wants {
		room += max(0, w.Room)
	}
	open := func() bool { return room > 0 && bytes < pageBytes }
	lease := func(j *job) bool {
		last := j.failures > 0 && j.failures+1 >= settings.MaxAttempts
		w := choose(now, wants, j, last)
		if w == nil {
			return false
		}
		if j.memory == nil {
			j.memory = d.memory.Hold(w.User)
			if len(d.jobs) == 0 { // the jobs that wait in other queues must not stop this one
				j.memory.Charge(jobBytes(&j.entry))
			} else if j.memory.Admit(jobBytes(&j.entry)) != nil {
				room, w.Room, starved = room-w.Room, 0, true
				return false
			}
		} else if !d.transfer(j, w) {
			return false
		}
		w.Room, w.Load, w.Repeats, w.Last = w.Room-1, w.Load+1, w.Repeats || j.failures > 0, w.Last || last
		room, bytes = room-1, bytes+j.entry.Message.Size()
		j.pool, j.serial, j.subscriber, d.jobs[j.entry.Number] = pool, t.Serial, w.Subscriber, j
		a.Grants, a.entries = append(a.Grants, grant{w.Subscriber, j.failures + 1, last}), append(a.entries, j.entry)
		return true
	}
	d.returned = slices.DeleteFunc(d.returned, func(j *job) bool {
		if open() && !j.notBefore.After(now) && !d.waitsLocked(now, settings, j.entry) {
			if d.discardsLocked(now, settings, j.entry) {
				delete(d.jobs, j.entry.Number)
				d.spent = append(d.spent, j.memory)
				signal(d.wake)
				return true
			}
			if lease(j) {
				return true
			}
			a.Withheld = true
		}
		return false
	})
	if len(d.returned) >= maxReturned {
		a.More, a.Withheld = !open(), true
		return a, nil
	}
	read := false
	for open() {
		if len(d.fresh) == 0 && read {
			break
		}
		if len(d.fresh) == 0 {
			var err error
			if d.fresh, err = d.consumer.Lease(pageEntries, pageBytes); err != nil {
				return nil, err // the next heartbeat of the pool ends the leases above
			}
			read = true
			if len(d.fresh) == 0 {
				return a, nil
			}
		}
		if d.waitsLocked(now, settings, d.fresh[0]) {
			return a, nil
		}
		if e := d.fresh[0]; d.discardsLocked(now, settings, e) || lease(&job{entry: e}) {
			d.fresh[0], d.fresh = spool.Entry{}, d.fresh[1:]
		}
	}
	if starved && len(a.Grants) == 0 { // other queues free memory without telling this one
		a.Withheld, d.starved, d.due = true, true, earliest(d.due, now.Add(retryPause))
		signal(d.wake)
		return a, nil
	}
	a.More = len(d.fresh) > 0 || d.consumer.More() || !open() && len(d.returned) > 0
	return a, nil
}

// transfer charges a returned job to its next subscriber, and reports whether that has room for it. An idle one always has:
// the job is in memory already, and only finishing it frees that.
func (d *dispatcher) transfer(j *job, w *want) bool {
	next, size := d.memory.Hold(w.User), j.memory.Size()
	j.memory.Close()
	if w.Load == 0 || next.Principal() == j.memory.Principal() {
		next.Charge(size)
	} else if next.Admit(size) != nil {
		j.memory.Charge(size)
		return false
	}
	j.memory = next
	return true
}

// choose returns the subscriber with the fewest jobs that can have j, or nil.
//
// A job that kills its worker takes the worker's other jobs with it, and they would all return together until all are
// dead letters. So for its last attempt a job does not share a subscriber with another one that has failed before.
func choose(now time.Time, wants []want, j *job, last bool) (best *want) {
	for i := range wants {
		w := &wants[i]
		end, avoided := j.avoid[w.Subscriber]
		switch {
		case w.Room <= 0, avoided && (end.IsZero() || end.After(now)), last && w.Repeats, j.failures > 0 && w.Last:
		case best == nil || w.Load < best.Load:
			best = w
		}
	}
	return best
}

// unlock updates inProgress, and releases the lock.
func (d *dispatcher) unlock() {
	d.inProgress.Store(int64(len(d.jobs) - len(d.returned)))
	d.mu.Unlock()
}
