package gossip

import (
	"sync"
	"time"
)

// Clock is a reading of the cluster clock: milliseconds in the upper 48 bits, microseconds in the next 10, and a counter
// in the lower 6 that may overflow into them. It may be any distance ahead of the wall clocks, so it is comparable with
// a time only through Table.ClockAt.
type Clock uint64

// ClockOfMicros returns the first reading of a microsecond of the cluster clock.
func ClockOfMicros(micros int64) Clock {
	micros = max(micros, 1)
	return Clock(micros/1000)<<16 | Clock(micros%1000)<<6
}

func (c Clock) micros() int64 { return int64(c>>16)*1000 + min(int64(c>>6&1023), 999) }

// Sub returns the time from an earlier reading to c.
func (c Clock) Sub(earlier Clock) time.Duration {
	return time.Duration(c.micros()-earlier.micros()) * time.Microsecond
}

// clusterClock runs with the monotonic clock, and jumps forward to each later reading that the node receives. The wall
// clock gives only its first value. So an event has a greater reading than its causes, and nodes that have been in
// contact agree within the latency of their link. Safe for concurrent use.
//
// Source: Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System", 1978, rules IR1' and IR2'.
type clusterClock struct {
	mu     sync.Mutex
	start  time.Time
	offset int64 // the reading at start, in microseconds
	latest Clock // the greatest reading given or seen
}

// microsAt is called with mu held.
func (c *clusterClock) microsAt(t time.Time) int64 { return c.offset + t.Sub(c.start).Microseconds() }

// synchronize sets the clock forward to a reading that was taken before now.
func (c *clusterClock) synchronize(now time.Time, seen Clock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offset += max(0, seen.micros()-c.microsAt(now))
	c.latest = max(c.latest, seen, ClockOfMicros(c.microsAt(now))-1)
}

// observe makes later readings greater than seen, and returns the latest one.
func (c *clusterClock) observe(seen Clock) Clock {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = max(c.latest, seen)
	return c.latest
}

// Clock returns a reading for now that is greater than all given or seen. It is safe for concurrent use.
func (t *Table) Clock(now time.Time) Clock {
	c := &t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = max(c.latest+1, ClockOfMicros(c.microsAt(now)))
	return c.latest
}

// NextMicros is like Clock for a reading in whole microseconds, which is also greater than after.
func (t *Table) NextMicros(now time.Time, after int64) int64 {
	c := &t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	micros := max(after+1, c.latest.micros()+1, c.microsAt(now))
	c.latest = ClockOfMicros(micros)
	return micros
}

// ClockAt returns the first reading of a moment of this machine, which may come from its wall clock. It is safe for
// concurrent use.
func (t *Table) ClockAt(now, moment time.Time) Clock {
	c := &t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	return ClockOfMicros(c.microsAt(now.Add(moment.Sub(now))))
}
