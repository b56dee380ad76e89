package logs

import (
	"sync"
	"time"
)

// Limit rate-limits the log lines of one type. An event is logged, or counted in the next line. The last
// event is always logged, after a delay. Safe for concurrent use; its lock is a leaf.
type Limit struct {
	mu         sync.Mutex
	spent      int // lines of the burst that were used
	since      time.Time
	suppressed int64         // events that were not logged
	last       func(n int64) // logs the last of them
	timer      *time.Timer   // calls retry
}

// Log calls line to log an event, now or later. There is one line per interval after a burst.
// notLogged is the number of preceding events without a line.
func (l *Limit) Log(burst int, every time.Duration, line func(notLogged int64)) {
	l.mu.Lock()
	now := time.Now()
	if back := int(now.Sub(l.since) / every); back > 0 {
		l.spent, l.since = max(0, l.spent-back), now
	}
	if l.spent >= burst {
		l.suppressed++
		l.last = line
		if l.timer == nil {
			l.timer = time.AfterFunc(every-now.Sub(l.since), l.retry)
		}
		l.mu.Unlock()
		return
	}
	l.spent++
	n := l.suppressed
	l.suppressed, l.last = 0, nil
	l.mu.Unlock()
	line(n)
}

// retry logs the last event if it was not logged. It uses the token of the interval that has just passed.
func (l *Limit) retry() {
	l.mu.Lock()
	l.timer = nil
	if l.last != nil {
		l.since = time.Now()
	}
	l.mu.Unlock()
	l.Flush()
}

// Flush logs the last event now if it was not logged.
func (l *Limit) Flush() {
	l.mu.Lock()
	n, line := l.suppressed, l.last
	l.suppressed, l.last = 0, nil
	l.mu.Unlock()
	if line != nil {
		line(n - 1)
	}
}
