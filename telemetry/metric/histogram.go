package metric

import (
	"iter"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	metrics "github.com/rcrowley/go-metrics"
)

var _ metrics.Histogram = (*Histogram)(nil)

// bounds are the inclusive upper bounds of the buckets in microseconds. One more bucket counts longer durations.
var bounds = [...]int64{10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
	1_000_000, 2_500_000, 5_000_000, 10_000_000}

// decades are the bounds for exporters that also have quantiles.
var decades = [...]int64{10, 100, 1000, 10_000, 100_000, 1_000_000}

// Bounds returns the upper bounds of a histogram's buckets in microseconds, inclusive and ascending. The last bucket has
// none.
func Bounds() []int64 { return slices.Clone(bounds[:]) }

// Histogram counts durations in fixed buckets, and keeps those of the last minute precisely enough for quantiles. It
// takes up to 8 kB. The zero value is ready. Safe for concurrent use; a reader may see the count of an observation a
// moment before its sum. Readers may treat it as a go-metrics Histogram, whose percentiles are those of the last minute.
type Histogram struct {
	buckets [len(bounds) + 1]atomic.Int64
	sum     atomic.Int64
	recent  window
}

// Observe counts one duration, rounded down to microseconds.
func (h *Histogram) Observe(d time.Duration) { h.ObserveAt(time.Now(), d, 1) }

// Update counts one value in microseconds.
func (h *Histogram) Update(us int64) { h.Observe(time.Duration(us) * time.Microsecond) }

// ObserveAt counts n observations of a duration that ends now. A negative one counts as 0.
func (h *Histogram) ObserveAt(now time.Time, d time.Duration, n int64) {
	i, us := 0, max(0, d.Microseconds())
	for i < len(bounds) && us > bounds[i] {
		i++
	}
	h.buckets[i].Add(n)
	if us > 0 {
		h.sum.Add(us * n)
	}
	h.recent.add(now, us, n)
}

// Distribution is what a histogram held at one moment.
type Distribution struct {
	Buckets [len(bounds) + 1]int64 // observations per bucket, not cumulative; bounds as Bounds
	Sum     int64                  // microseconds
	Recent  *Recent
}

// Count returns the number of observations.
func (d *Distribution) Count() (n int64) {
	for _, b := range d.Buckets {
		n += b
	}
	return n
}

// Decades returns the cumulative buckets with the bounds "10", "100" and so on up to "1000000", and "infinity".
func (d *Distribution) Decades() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		seen := int64(0)
		for i, bound := range bounds {
			seen += d.Buckets[i]
			if slices.Contains(decades[:], bound) && !yield(strconv.FormatInt(bound, 10), seen) {
				return
			}
		}
		yield("infinity", d.Count())
	}
}

// Values returns the numbers of a row for exporters without histograms, each with the suffix of its name. That is "" for a
// counter or gauge. A histogram has the suffixes count, sum, p50, p99, max, and "bucket BOUND" for Decades, with separator
// before each word.
func (r *Row) Values(separator string) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		d := r.Distribution
		if d == nil {
			yield("", r.Value)
			return
		}
		more := yield(separator+"count", r.Value) && yield(separator+"sum", d.Sum) &&
			yield(separator+"p50", d.Recent.Quantile(0.5)) && yield(separator+"p99", d.Recent.Quantile(0.99)) &&
			yield(separator+"max", d.Recent.Quantile(1))
		for bound, n := range d.Decades() {
			more = more && yield(separator+"bucket"+separator+bound, n)
		}
	}
}

// Above returns the number of observations above d. d is rounded down to a bound of
// the buckets: see Bound. Below the lowest bound the result is 0.
func (h *Histogram) Above(d time.Duration) (n int64) {
	i := below(d)
	if i == 0 {
		return 0
	}
	for ; i < len(h.buckets); i++ {
		n += h.buckets[i].Load()
	}
	return n
}

// Bound returns the bound that Above rounds d down to; 0 = d is below the lowest one.
func Bound(d time.Duration) time.Duration {
	i := below(d)
	if i == 0 {
		return 0
	}
	return time.Duration(bounds[i-1]) * time.Microsecond
}

// below returns how many bounds are not above d.
func below(d time.Duration) int {
	i := len(bounds)
	for i > 0 && bounds[i-1] > d.Microseconds() {
		i--
	}
	return i
}

// Distribution returns what the histogram holds now.
func (h *Histogram) Distribution() (d Distribution) {
	for i := range h.buckets {
		d.Buckets[i] = h.buckets[i].Load()
	}
	d.Sum, d.Recent = h.sum.Load(), h.recent.read(time.Now())
	return d
}

// Clear removes all observations.
func (h *Histogram) Clear() {
	for i := range h.buckets {
		h.buckets[i].Store(0)
	}
	for i := range h.recent {
		h.recent[i].Store(nil)
	}
	h.sum.Store(0)
}

// Count returns the number of observations.
func (h *Histogram) Count() (n int64) {
	for i := range h.buckets {
		n += h.buckets[i].Load()
	}
	return n
}

// Sum returns the sum of the observations in microseconds.
func (h *Histogram) Sum() int64 { return h.sum.Load() }

// Mean returns the mean in microseconds, 0 when nothing was observed.
func (h *Histogram) Mean() float64 { return float64(h.Sum()) / float64(max(1, h.Count())) }

// Min returns Percentile(0).
func (h *Histogram) Min() int64 { return int64(h.Percentile(0)) }

// Max returns Percentile(1).
func (h *Histogram) Max() int64 { return int64(h.Percentile(1)) }

// Percentile returns Recent.Quantile of the last minute.
func (h *Histogram) Percentile(p float64) float64 { return h.Percentiles([]float64{p})[0] }

// Percentiles returns Percentile of each share.
func (h *Histogram) Percentiles(ps []float64) []float64 {
	recent, out := h.recent.read(time.Now()), make([]float64, len(ps))
	for i, p := range ps {
		out[i] = float64(recent.Quantile(p))
	}
	return out
}

// StdDev returns 0: buckets do not hold it.
func (h *Histogram) StdDev() float64 { return 0 }

// Variance returns 0: buckets do not hold it.
func (h *Histogram) Variance() float64 { return 0 }

// Sample returns an empty sample: single values are not kept.
func (h *Histogram) Sample() metrics.Sample { return metrics.NilSample{} }

// Snapshot returns a copy that later observations do not change.
func (h *Histogram) Snapshot() metrics.Histogram {
	d, c := h.Distribution(), &Histogram{}
	for i, n := range d.Buckets {
		c.buckets[i].Store(n)
	}
	c.sum.Store(d.Sum)
	if d.Recent != nil {
		s := &slot{number: slotOf(time.Now())}
		s.max.Store(d.Recent.max)
		for bin, n := range d.Recent.counts {
			s.counts[bin].Store(uint32(n))
		}
		c.recent[s.number%windowSlots].Store(s)
	}
	return c
}
