package metric

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// The window of a histogram is the current slot and those of the minute before it.
const (
	slotSeconds = 10
	windowSlots = 1 + 60/slotSeconds
)

// A window has 8 bins for each power of two, so the middle of a bin is within 6.25 % of its values. The last one ends at 71
// minutes and also counts longer durations.
const (
	binBits = 3
	bins    = (32 - binBits + 1) << binBits
)

// binOf returns the bin of a value that is not negative.
func binOf(us int64) int {
	v := uint32(min(us, math.MaxUint32))
	shift := max(0, bits.Len32(v)-binBits-1)
	return shift<<binBits + int(v>>shift)
}

// binMiddle returns the value that stands for a bin.
func binMiddle(bin int) int64 {
	shift := max(0, bin>>binBits-1)
	return int64(bin-shift<<binBits)<<shift + int64(1)<<shift/2
}

// window has the recent observations of a histogram. The zero value is ready. Safe for concurrent use.
type window [windowSlots]atomic.Pointer[slot]

// slot has the observations of slotSeconds.
type slot struct {
	number uint64 // see slotOf
	max    atomic.Int64
	counts [bins]atomic.Uint32
}

func slotOf(now time.Time) uint64 { return uint64(now.Unix()) / slotSeconds }

// add counts n observations of a value that is not negative.
func (w *window) add(now time.Time, us, n int64) {
	number := slotOf(now)
	place := &w[number%windowSlots]
	s := place.Load()
	for s == nil || s.number != number {
		place.CompareAndSwap(s, &slot{number: number})
		s = place.Load()
	}
	for old := s.max.Load(); us > old && !s.max.CompareAndSwap(old, us); {
		old = s.max.Load()
	}
	s.counts[binOf(us)].Add(uint32(n))
}

// read returns what the window holds, nil if that is nothing.
func (w *window) read(now time.Time) (r *Recent) {
	for i := range w {
		if s := w[i].Load(); s != nil && slotOf(now)-s.number < windowSlots {
			if r == nil {
				r = new(Recent)
			}
			for bin := range s.counts {
				r.counts[bin] += int64(s.counts[bin].Load())
			}
			r.max = max(r.max, s.max.Load())
		}
	}
	return r
}

// Recent has the observations of the last 60 to 70 seconds. nil has none. Immutable.
type Recent struct {
	counts [bins]int64
	max    int64
}

// Quantile returns the least observation that the share q (0 to 1) of all does not exceed, in microseconds and within
// 6.25 %. For 1 it is the exact maximum. It is 0 without observations.
func (r *Recent) Quantile(q float64) int64 {
	if r == nil {
		return 0
	}
	total := int64(0)
	for _, n := range r.counts {
		total += n
	}
	rank := max(1, int64(math.Ceil(q*float64(total))))
	if rank < total {
		for bin, n := range r.counts {
			rank -= n
			if rank <= 0 {
				return min(binMiddle(bin), r.max)
			}
		}
	}
	return r.max
}

// merge returns the observations of both.
func (r *Recent) merge(o *Recent) *Recent {
	switch {
	case r == nil:
		return o
	case o == nil:
		return r
	}
	sum := &Recent{r.counts, max(r.max, o.max)}
	for bin, n := range o.counts {
		sum.counts[bin] += n
	}
	return sum
}
