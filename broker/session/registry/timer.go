package registry

import (
	"container/heap"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// timer is the entry of an offline client in the heap of timers. It is due when the session expires
// or a delayed will must be published. Guarded by timers.mu.
type timer struct {
	client *Client
	due    time.Time
	index  int // position in the heap plus one; 0 = not in the heap
}

// timers runs one goroutine at the earliest due time of all clients.
type timers struct {
	mu      sync.Mutex
	heap    timerHeap
	wake    *time.Timer
	closed  bool
	running bool // runDue is, and sets wake when it ends
	held    bool // no timer fires, and the heap is not ordered
	// notBefore is the earliest time for any timer, see Suspend.
	notBefore time.Time
}

// Suspend delays session expiry and delayed wills until the given time.
func (r *Registry) Suspend(until time.Time) {
	r.timers.mu.Lock()
	defer r.timers.mu.Unlock()
	r.timers.notBefore = until
	r.scheduleWake()
}

// Hold stops session expiry and delayed wills until Release.
func (r *Registry) Hold() { r.hold(true) }

// Release ends Hold. Timers that have become due meanwhile fire immediately. It also resumes passing on the backlogs
// of sessions that ended in an earlier incarnation.
func (r *Registry) Release() {
	r.hold(false)
	r.resumeEnded()
}

func (r *Registry) hold(held bool) {
	r.timers.mu.Lock()
	defer r.timers.mu.Unlock()
	if r.timers.held && !held {
		heap.Init(&r.timers.heap)
	}
	r.timers.held = held
	r.scheduleWake()
}

func (t *timers) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	if t.wake != nil {
		t.wake.Stop()
	}
}

// startTimer starts the timer of an offline client. Called with its lock held.
func (r *Registry) startTimer(c *Client) {
	due := c.away.expires
	if !c.away.willDue.IsZero() && (due.IsZero() || c.away.willDue.Before(due)) {
		due = c.away.willDue
	}
	if due.IsZero() {
		return
	}
	t := &r.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	c.away.timer.client, c.away.timer.due = c, due
	switch {
	case c.away.timer.index == 0 && t.held:
		t.heap.Push(&c.away.timer)
		return
	case c.away.timer.index == 0:
		heap.Push(&t.heap, &c.away.timer)
	default:
		heap.Fix(&t.heap, c.away.timer.index-1)
	}
	r.scheduleWake()
}

// stopTimer stops the timer of a client that has connected or is removed. Called with its lock held.
func (r *Registry) stopTimer(c *Client) {
	if c.away != nil {
		r.timers.remove(&c.away.timer)
		c.away = nil
	}
}

func (t *timers) remove(x *timer) {
	t.mu.Lock()
	if x.index > 0 {
		heap.Remove(&t.heap, x.index-1)
	}
	t.mu.Unlock()
}

// clockCheck is the longest time between two looks at the heap. The due times of restored sessions are dates, and a Go timer does
// not notice that the clock is set.
const clockCheck = time.Minute

// scheduleWake sets the wake-up time to the first entry of the heap. Called with timers.mu held.
func (r *Registry) scheduleWake() {
	t := &r.timers
	if t.closed || t.held || len(t.heap) == 0 {
		return
	}
	d := min(max(0, time.Until(t.heap[0].due), time.Until(t.notBefore)), clockCheck)
	if t.wake == nil {
		t.wake = time.AfterFunc(d, r.runDue)
		return
	}
	t.wake.Reset(d)
}

// runDue processes all due clients.
func (r *Registry) runDue() {
	now, t := time.Now(), &r.timers
	t.mu.Lock()
	again := t.running
	t.running = true
	t.mu.Unlock()
	for !again {
		t.mu.Lock()
		if t.closed || t.held || len(t.heap) == 0 || t.heap[0].due.After(now) || t.notBefore.After(now) {
			t.running = false
			r.scheduleWake()
			t.mu.Unlock()
			return
		}
		c := heap.Pop(&t.heap).(*timer).client
		t.mu.Unlock()
		if a := r.Tenants.Of(c.key.Mountpoint); a != nil {
			a.Timers.Go(func() {
				c.AwaitRewrite()
				r.due(time.Now(), c)
			})
		} else {
			r.due(now, c)
		}
	}
}

// Overdue reports whether the session of a tenant's client has expired, but still waits for its turn. Called without any lock.
func (r *Registry) Overdue(now time.Time, key mqtt.SessionKey) bool {
	if r.Tenants.Of(key.Mountpoint) == nil {
		return false
	}
	c := r.Get(key)
	if c == nil {
		return false
	}
	c.Lock()
	defer c.Unlock()
	return !c.dead && c.away != nil && !c.away.expires.IsZero() && !now.Before(c.away.expires)
}

// Expire ends a session that is Overdue, unless timers are stopped. It is called when the client returns, and may block like a clean start.
// Called without any lock.
//
// Spec: MQTT 5.0 §3.1.2.11.2, §4.1.1 [MQTT-4.1.0-2].
func (r *Registry) Expire(now time.Time, key mqtt.SessionKey) {
	if c := r.Get(key); c != nil {
		r.due(now, c)
	}
}

// stopped reports whether no timer may fire.
func (t *timers) stopped(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed || t.held || t.notBefore.After(now)
}

// due publishes a delayed will or ends an expired session.
func (r *Registry) due(now time.Time, c *Client) {
	var work followUp
	var b store.Batch
	c.Lock()
	if c.dead || c.conn != nil || c.migratingLocked() {
		c.Unlock()
		return
	}
	if r.timers.stopped(now) { // since the client was taken from the heap
		r.startTimer(c)
		c.Unlock()
		return
	}
	if c.will != nil && !now.Before(c.away.willDue) {
		work.will, work.info = c.will, c.info
		c.beginWillWrite(&work) // for HasWill
		c.dropDelayedWill(&b)
	}
	if !c.away.expires.IsZero() && !now.Before(c.away.expires) {
		r.endSession(c, &work, &b)
		work.expired = true
	} else {
		r.startTimer(c)
	}
	c.Unlock()
	r.commitAndFinish(now, c, &work, &b, nil)
}

// timerHeap orders timers by due time.
type timerHeap []*timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.index = len(*h) + 1
	*h = append(*h, t)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = 0
	return t
}
