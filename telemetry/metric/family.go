package metric

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Family is a custom metric with its series. Safe for concurrent use.
//
// Methods take one value for each of Spec.Labels, and keep copies. A value that is too long or not printable is changed
// as by Printable. An update of an existing series does not allocate. Updates report whether they were recorded; a
// dropped one is counted in Custom, unless the metric has been removed.
type Family struct {
	custom *Custom
	spec   atomic.Pointer[Spec] // its shape never changes
	owners []string             // guarded by custom.mu

	overflow atomic.Int64 // time of the last dropped update, in ns since 1970
	ownLimit atomic.Bool  // the limit was Spec.MaxSeries

	mu     sync.RWMutex     // held for reading during an update, so that no update goes to a removed series
	series map[string]*cell // by key; nil once the metric is removed
}

// cell holds the value of one series.
type cell struct {
	labels  []string
	bits    atomic.Uint64  // of a float64
	updated atomic.Int64   // ns since 1970; 0 = never
	buckets []atomic.Int64 // not cumulative
}

// Add adds to a counter or a gauge. A counter drops a negative v.
func (f *Family) Add(now time.Time, v float64, labels ...string) bool {
	if v < 0 && f.spec.Load().Kind == KindCounter {
		v = math.NaN()
	}
	return f.update(now, v, labels, func(c *cell) bool { return c.add(v) })
}

// Set sets a gauge.
func (f *Family) Set(now time.Time, v float64, labels ...string) bool {
	if v == 0 {
		v = 0 // exporters would show a negative zero as -0
	}
	return f.update(now, v, labels, func(c *cell) bool {
		c.bits.Store(math.Float64bits(v))
		return true
	})
}

// Observe counts a value in a histogram.
func (f *Family) Observe(now time.Time, v float64, labels ...string) bool {
	i, _ := slices.BinarySearch(f.spec.Load().Buckets, v)
	return f.update(now, v, labels, func(c *cell) bool {
		ok := c.add(v)
		if ok {
			c.buckets[i].Add(1)
		}
		return ok
	})
}

// add adds v, unless the sum would be infinite.
func (c *cell) add(v float64) bool {
	for {
		old := c.bits.Load()
		sum := math.Float64frombits(old) + v
		if !finite(sum) {
			return false
		}
		if c.bits.CompareAndSwap(old, math.Float64bits(sum)) {
			return true
		}
	}
}

// appendKey appends the key of a series: each value, followed by a zero byte.
func appendKey(key []byte, labels []string) []byte {
	for _, v := range labels {
		key = append(append(key, Printable(v, maxLabelValue)...), 0)
	}
	return key
}

func (f *Family) update(now time.Time, v float64, labels []string, apply func(*cell) bool) bool {
	if !finite(v) || len(labels) != len(f.spec.Load().Labels) {
		f.custom.Invalid.Inc(1)
		return false
	}
	key := appendKey(make([]byte, 0, 256), labels)
	f.mu.RLock()
	c := f.series[string(key)]
	if c != nil || f.series == nil || f.fullLocked() {
		defer f.mu.RUnlock()
	} else {
		f.mu.RUnlock()
		f.mu.Lock()
		defer f.mu.Unlock()
		own := string(key)
		c = f.createLocked(own, strings.Split(own, "\x00")[:len(labels)])
	}
	switch {
	case f.series == nil:
	case c == nil:
		f.overflowLocked(now)
	case apply(c):
		c.updated.Store(now.UnixNano())
		return true
	default:
		f.custom.Invalid.Inc(1)
	}
	return false
}

// fullLocked reports whether a new series would exceed a limit.
func (f *Family) fullLocked() bool {
	s := f.spec.Load()
	return len(f.series) >= s.MaxSeries || f.custom.Series.Value()+s.weight() > f.custom.maxSeries()
}

// createLocked returns the series with a key, and creates it if necessary. It returns nil if that is impossible.
func (f *Family) createLocked(key string, labels []string) *cell {
	s := f.spec.Load()
	if c := f.series[key]; c != nil || f.series == nil || len(f.series) >= s.MaxSeries {
		return c
	}
	if f.custom.Series.n.Add(s.weight()) > f.custom.maxSeries() {
		f.custom.Series.Add(-s.weight())
		return nil
	}
	c := &cell{labels: labels}
	if s.Kind == KindHistogram {
		c.buckets = make([]atomic.Int64, len(s.Buckets)+1)
	}
	f.series[key] = c
	return c
}

// overflowLocked counts an update that needed a new series.
func (f *Family) overflowLocked(now time.Time) {
	f.custom.Overflow.Inc(1)
	f.ownLimit.Store(len(f.series) >= f.spec.Load().MaxSeries)
	if last := f.overflow.Swap(now.UnixNano()); now.UnixNano()-last >= int64(overflowMemory) && f.custom.OnOverflow != nil {
		f.custom.OnOverflow()
	}
}

// Get returns the value of a series, or for a histogram its number of observations. ok is false if the series does not
// exist or has expired.
func (f *Family) Get(now time.Time, labels ...string) (v float64, ok bool) {
	key := appendKey(make([]byte, 0, 256), labels)
	f.mu.RLock()
	defer f.mu.RUnlock()
	c := f.series[string(key)]
	if c == nil || c.expired(now, f.spec.Load().Expire) {
		return 0, false
	}
	if c.buckets == nil {
		return math.Float64frombits(c.bits.Load()), true
	}
	for i := range c.buckets {
		v += float64(c.buckets[i].Load())
	}
	return v, true
}

// Remove removes a series, and reports whether it existed.
func (f *Family) Remove(labels ...string) bool {
	key := string(appendKey(nil, labels))
	f.mu.Lock()
	defer f.mu.Unlock()
	_, ok := f.series[key]
	if ok {
		delete(f.series, key)
		f.custom.Series.Add(-f.spec.Load().weight())
	}
	return ok
}

func (c *cell) expired(now time.Time, after time.Duration) bool {
	return after > 0 && now.UnixNano()-c.updated.Load() >= int64(after)
}

// expire removes the series that have had no update for Spec.Expire.
func (f *Family) expire(now time.Time) {
	s := f.spec.Load()
	if s.Expire == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, c := range f.series {
		if c.expired(now, s.Expire) {
			delete(f.series, key)
			f.custom.Series.Add(-s.weight())
			f.custom.Expired.Inc(1)
		}
	}
}

// close removes all series. Later updates are ignored.
func (f *Family) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.custom.Series.Add(-int64(len(f.series)) * f.spec.Load().weight())
	f.series = nil
}

func (f *Family) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.series {
		c.bits.Store(0)
		for i := range c.buckets {
			c.buckets[i].Store(0)
		}
	}
}

func (f *Family) snapshot() []Series {
	f.mu.RLock()
	list := make([]Series, 0, len(f.series))
	for _, c := range f.series {
		s := Series{Labels: c.labels, Value: math.Float64frombits(c.bits.Load())}
		if at := c.updated.Load(); at != 0 {
			s.Updated = time.Unix(0, at)
		}
		for i := range c.buckets {
			s.Buckets = append(s.Buckets, s.Count()+c.buckets[i].Load())
		}
		list = append(list, s)
	}
	f.mu.RUnlock()
	slices.SortFunc(list, func(a, b Series) int { return slices.Compare(a.Labels, b.Labels) })
	return list
}
