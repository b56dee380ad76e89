package engine

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// queues is the number of workers that call the observing hooks of a script that may wait, for each tenant and for all other clients.
// queueLength is the maximum number of notifications that wait for one worker. Notifications about one client keep their order.
const (
	queues      = 4
	queueLength = 4096
)

// drainTimeout is how long a stopping engine waits for queued notifications, and then
// again for interrupted calls.
const drainTimeout = time.Second

// notifications has the queues of one script, so that no script delays another. Safe for concurrent use.
type notifications struct {
	mu      sync.Mutex                  // no other lock is taken while it is held, except those of the ledger
	queues  map[queueKey][]notification // those that have a worker
	dropped droppedLog
	calls   fair.Slots // see awaitCall
}

// queueKey identifies a queue. Tenants share no worker, because a call may wait for its tenant's share of the states or of a connection pool.
type queueKey struct {
	tenant string
	index  uint64
}

type notification struct {
	call   func()
	memory *ledger.Hold // nil outside a tenant
}

// put appends n to a queue. idle means that the caller must start a worker. ok is false if the queue is full.
func (q *notifications) put(key queueKey, n notification) (idle, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting, served := q.queues[key]
	if len(waiting) >= queueLength {
		return false, false
	}
	if q.queues == nil {
		q.queues = map[queueKey][]notification{}
	}
	q.queues[key] = append(waiting, n)
	return !served, true
}

// next returns the next notification of a queue. If there is none, the worker exits.
func (q *notifications) next(key queueKey) (n notification, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := q.queues[key]
	if len(waiting) == 0 {
		delete(q.queues, key)
		return n, false
	}
	n, waiting[0], q.queues[key] = waiting[0], n, waiting[1:]
	return n, true
}

func (q *notifications) serve(key queueKey) {
	for n, ok := q.next(key); ok; n, ok = q.next(key) {
		n.call()
		n.memory.Close()
	}
}

// clear drops the waiting notifications and returns their number.
func (q *notifications) clear() (dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for key, waiting := range q.queues {
		for _, n := range waiting {
			n.memory.Close()
		}
		q.queues[key], dropped = nil, dropped+len(waiting)
	}
	return dropped
}

// droppedLog logs the dropped notifications of one script. Safe for concurrent use.
type droppedLog struct{ unlogged atomic.Int64 }

// add counts a dropped notification. It logs at most one line per logEvery, with the total.
func (l *droppedLog) add(log *slog.Logger, script string) {
	if l.unlogged.Add(1) > 1 {
		return
	}
	time.AfterFunc(logEvery, func() {
		log.Warn("script is too slow: notifications dropped", "script", script, "dropped", l.unlogged.Swap(0),
			"remedy", "reduce the time that its observing hooks spend waiting")
	})
}

// observers call the observing hooks of scripts that may wait. Safe for concurrent use.
type observers struct {
	engine *Engine
	seed   maphash.Seed
	// ctx is the context of all calls of observing hooks. interrupt cancels it.
	ctx       context.Context
	interrupt context.CancelFunc
	// open ends when close begins.
	open       context.Context
	beginClose context.CancelFunc

	mu     sync.RWMutex // held while a goroutine is started; guards closed
	closed bool
	done   sync.WaitGroup
}

func (o *observers) init(e *Engine) {
	o.engine, o.seed = e, maphash.MakeSeed()
	o.open, o.beginClose = context.WithCancel(context.Background())
	o.ctx, o.interrupt = context.WithCancel(context.Background())
}

// close waits for queued notifications, drops the rest, interrupts calls in progress and retires
// the scripts. It takes at most 2 * drainTimeout.
func (o *observers) close(scripts []*Script) {
	o.mu.Lock()
	o.beginClose()
	o.closed = true
	o.mu.Unlock()
	done := make(chan struct{})
	go func() {
		o.done.Wait()
		close(done)
	}()
	wait := func() {
		select {
		case <-done:
		case <-time.After(drainTimeout):
		}
	}
	wait()
	for _, s := range scripts {
		if n := s.notifications.clear(); n > 0 {
			o.engine.deps.Metrics.EventsDropped.Inc(int64(n))
			o.engine.deps.Log.Warn("notifications for a script dropped: the plugin stopped before they were processed", "script", s.name, "dropped", n)
		}
	}
	o.interrupt()
	for _, s := range scripts {
		s.retire()
	}
	wait()
	o.engine.loopLog.Flush()
	for _, s := range scripts {
		s.errorLog.Flush()
	}
}

// mayCall reports whether a version, which may be nil, should now be called in the background for a tenant. lunemq.publish cannot wait,
// so the calls of a script that may publish wait for the tenant's commits instead.
func (e *core) mayCall(v *version, tenant string) bool {
	return tenant == "" || v == nil || !v.hasSideEffects || e.deps.Backlogged == nil || !e.deps.Backlogged(tenant)
}

// awaitCall waits until mayCall, and then for the turn of a tenant, "" = none. The background calls of all tenants together get half of the
// states, or the workers of two, so that they neither keep those from deciding hooks nor time out behind each other. It returns false if
// stop ends first. Otherwise the caller must call release.
func (e *core) awaitCall(stop context.Context, s *Script, v *version, tenant string) (release func(), ok bool) {
	if tenant == "" || v == nil {
		return func() {}, true
	}
	for !e.mayCall(v, tenant) {
		select {
		case <-time.After(2 * time.Millisecond):
		case <-stop.Done():
			return nil, false
		}
	}
	release, err := s.notifications.calls.Take(stop, "", max(2*queues, len(v.pool.free)/2))
	return release, err == nil
}

// inBackground runs f in a goroutine of its own. It creates missing Lua states, which would take too long
// on a loop. After close it does nothing.
func (o *observers) inBackground(f func()) (started bool) {
	if o.engine.deps.Inline {
		f()
		return true
	}
	o.mu.RLock()
	defer o.mu.RUnlock()
	if !o.closed {
		o.done.Go(f)
	}
	return !o.closed
}

// enqueue queues f after earlier notifications about the same client. If the queue is full, or the client's tenant has no
// memory for the arguments that fill sets, it drops and counts f. It calls done after either, unless the engine stops first.
func (o *observers) enqueue(s *Script, key mqtt.SessionKey, fill func(*schema.Values), done, f func()) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	if o.closed {
		return
	}
	idle, ok := false, false
	memory := o.engine.deps.Notifications.Hold(key.Mountpoint)
	queue := queueKey{fair.Tenant(memory), maphash.Comparable(o.seed, key) % queues}
	if memory == nil || memory.Reserve(schema.NotificationBytes(fill)) == nil {
		idle, ok = s.notifications.put(queue, notification{func() {
			if release, ok := o.engine.awaitCall(o.open, s, s.current.Load(), queue.tenant); ok { // a stop does not wait for commits
				defer release()
			}
			f()
			if o.ctx.Err() == nil {
				done()
			}
		}, memory})
	}
	if idle {
		o.done.Go(func() { s.notifications.serve(queue) })
	}
	if !ok {
		done()
		memory.Close()
		o.engine.deps.Metrics.EventsDropped.Inc(1)
		s.notifications.dropped.add(o.engine.deps.Log, s.name)
	}
}
