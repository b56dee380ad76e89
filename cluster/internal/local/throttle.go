package local

import (
	"sync"
	"time"
)

// throttleBurst is how many calls a Throttle lets pass after a quiet time.
const throttleBurst = 50

// Throttle combines the calls of a function while they come faster than one in each interval. So work is batched under load, and
// not delayed otherwise. Unlike a rate.Limiter it has no queue of calls: one runs for all that wait.
// Safe for concurrent use; its lock is a leaf.
type Throttle struct {
	Do func() // must not block

	mu      sync.Mutex
	paid    time.Time // when the calls so far would end at one in each interval
	pending bool
}

// Call calls Do at once, or from another goroutine within the interval.
func (t *Throttle) Call(interval time.Duration) {
	t.mu.Lock()
	if t.pending {
		t.mu.Unlock()
		return
	}
	now := time.Now()
	debt := min(max(t.paid.Sub(now), 0), throttleBurst*interval) + interval
	waits := debt > throttleBurst*interval
	t.paid, t.pending = now.Add(debt), waits
	t.mu.Unlock()
	if !waits {
		t.Do()
		return
	}
	time.AfterFunc(now.Truncate(interval).Add(interval).Sub(now), func() { // all throttles share one wake-up
		t.mu.Lock()
		t.pending = false
		t.mu.Unlock()
		t.Do()
	})
}
