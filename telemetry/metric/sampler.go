package metric

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Sampler selects the events that are worth timing: the first 255 of each second, and then about 128 for each doubling
// of their number. The zero value is ready. Safe for concurrent use.
type Sampler struct {
	second atomic.Int64
	events atomic.Uint64 // in that second
}

// Take returns the number of events that this one stands for, or 0 if it is not to be timed. now may be slightly old.
func (s *Sampler) Take(now time.Time) (weight int64) {
	second := now.Unix()
	if last := s.second.Load(); second != last && second != last-1 && s.second.CompareAndSwap(last, second) {
		s.events.Store(0)
	}
	n := s.events.Add(1)
	shift := bits.Len64(n >> 8)
	// Fibonacci hashing: every 2^k-th event could always be that of the same subscriber.
	if (n+uint64(second)<<20)*0x9e3779b97f4a7c15>>(64-shift) != 0 {
		return 0
	}
	return 1 << shift
}
