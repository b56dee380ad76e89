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

// queues is the number of workers that call the observing hooks of a script that may wait.
// queueLength is the maximum number of notifications that wait for one worker, of each tenant and of all other clients.
// Notifications about one client keep their order.
const (
	queues      = 4
	queueLength = 4096
)

// drainTimeout is how long a stopping engine waits for queued notifications, and then
// again for interrupted calls.
const drainTimeout = time.Second

// notifications has the queues of one script, so that no script delays another.
type notifications struct {
	queues  [queues]queue
	dropped droppedLog
}

// queue has the notifications for one worker, at which tenants take turns. Safe for concurrent use. No other
// lock is taken while mu is held.
type queue struct {
	mu      sync.Mutex
	waiting fair.Queue[notification]
	served  bool // a worker is running
}

type notification struct {
	call   func()
	memory *ledger.Hold // nil outside a tenant
}

// put appends n. idle means that the caller must start a worker. ok is false if the queue is full.
func (q *queue) put(n notification) (idle, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	tenant := fair.Tenant(n.memory)
	if q.waiting.LenOf(tenant) >= queueLength {
		return false, false
	}
	q.waiting.Push(tenant, n)
	idle, q.served = !q.served, true
	return idle, true
}

// next returns the next notification of a tenant that is ready. If there is none, waiting reports whether others have some.
// Otherwise the worker exits.
func (q *queue) next(ready func(tenant string) bool) (n notification, ok, waiting bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.served = q.waiting.Len() > 0
	n, ok = q.waiting.PopReady(ready)
	return n, ok, q.served
}

// readyPause is the time after which a worker asks again whether a tenant is ready.
const readyPause = 2 * time.Millisecond

func (q *queue) serve(ready func(tenant string) bool) {
	for {
		switch n, ok, waiting := q.next(ready); {
		case ok:
			n.call()
			n.memory.Close()
		case waiting:
			<-time.After(readyPause)
		default:
			return
		}
	}
}

// clear drops the waiting notifications and returns their number.
func (q *queue) clear() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for ; q.waiting.Len() > 0; n++ {
		q.waiting.Pop().memory.Close()
	}
	return n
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

	mu     sync.RWMutex // held while a goroutine is started; guards closed
	closed bool
	done   sync.WaitGroup
}

func (o *observers) init(e *Engine) {
	o.engine, o.seed = e, maphash.MakeSeed()
	o.ctx, o.interrupt = context.WithCancel(context.Background())
}

// close waits for queued notifications, drops the rest, interrupts calls in progress and retires
// the scripts. It takes at most 2 * drainTimeout.
func (o *observers) close(scripts []*Script) {
	o.mu.Lock()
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
		n := 0
		for i := range s.notifications.queues {
			n += s.notifications.queues[i].clear()
		}
		if n > 0 {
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
	l := &s.notifications.queues[maphash.Comparable(o.seed, key)%queues]
	idle, ok := false, false
	memory := o.engine.deps.Notifications.Hold(key.Mountpoint)
	if memory == nil || memory.Reserve(schema.NotificationBytes(fill)) == nil {
		idle, ok = l.put(notification{func() {
			f()
			if o.ctx.Err() == nil {
				done()
			}
		}, memory})
	}
	if idle {
		o.done.Go(func() { l.serve(func(tenant string) bool { return o.engine.mayCall(s.current.Load(), tenant) }) })
	}
	if !ok {
		done()
		memory.Close()
		o.engine.deps.Metrics.EventsDropped.Inc(1)
		s.notifications.dropped.add(o.engine.deps.Log, s.name)
	}
}
