package metric

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/quota"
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
	shares map[string]int64 // number of series by the tenant that has created them; without zeros
}

// cell holds the value of one series.
type cell struct {
	labels  []string
	tenant  string         // whose update has created it, "" = none
	bits    atomic.Uint64  // of a float64
	updated atomic.Int64   // ns since 1970; 0 = never
	buckets []atomic.Int64 // not cumulative
}

// Add adds to a counter or a gauge. A counter drops a negative v.
func (f *Family) Add(now time.Time, v float64, labels ...string) bool {
	return f.For("").Add(now, v, labels...)
}

// Set sets a gauge.
func (f *Family) Set(now time.Time, v float64, labels ...string) bool {
	return f.For("").Set(now, v, labels...)
}

// Observe counts a value in a histogram.
func (f *Family) Observe(now time.Time, v float64, labels ...string) bool {
	return f.For("").Observe(now, v, labels...)
}

// Updater updates a Family on behalf of a tenant, which gets a fair share of Spec.MaxSeries and of the limit for all metrics.
type Updater struct {
	family *Family
	tenant string
}

// For returns the Updater for a tenant. "" is none, and has no share.
func (f *Family) For(tenant string) Updater { return Updater{f, tenant} }

// Add is like Family.Add.
func (u Updater) Add(now time.Time, v float64, labels ...string) bool {
	if v < 0 && u.family.spec.Load().Kind == KindCounter {
		v = math.NaN()
	}
	return u.update(now, v, labels, func(c *cell) bool { return c.add(v) })
}

// Set is like Family.Set.
func (u Updater) Set(now time.Time, v float64, labels ...string) bool {
	if v == 0 {
		v = 0 // exporters would show a negative zero as -0
	}
	return u.update(now, v, labels, func(c *cell) bool {
		c.bits.Store(math.Float64bits(v))
		return true
	})
}

// Observe is like Family.Observe.
func (u Updater) Observe(now time.Time, v float64, labels ...string) bool {
	i, _ := slices.BinarySearch(u.family.spec.Load().Buckets, v)
	return u.update(now, v, labels, func(c *cell) bool {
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

func (u Updater) update(now time.Time, v float64, labels []string, apply func(*cell) bool) bool {
	f := u.family
	if !finite(v) || len(labels) != len(f.spec.Load().Labels) {
		f.custom.Invalid.Inc(1)
		return false
	}
	key := appendKey(make([]byte, 0, 256), labels)
	f.mu.RLock()
	c := f.series[string(key)]
	if c != nil || f.series == nil || f.fullLocked(u.tenant) || f.custom.full(u.tenant, f.spec.Load().weight()) {
		defer f.mu.RUnlock()
	} else {
		f.mu.RUnlock()
		f.mu.Lock()
		defer f.mu.Unlock()
		own := string(key)
		c = f.createLocked(u.tenant, own, strings.Split(own, "\x00")[:len(labels)])
	}
	switch {
	case f.series == nil:
	case c == nil:
		f.overflowLocked(now, u.tenant)
	case apply(c):
		c.updated.Store(now.UnixNano())
		return true
	default:
		f.custom.Invalid.Inc(1)
	}
	return false
}

// fullLocked reports whether a new series would exceed Spec.MaxSeries, or a tenant's share of it.
func (f *Family) fullLocked(tenant string) bool {
	free := int64(f.spec.Load().MaxSeries - len(f.series))
	return free <= 0 || tenant != "" && !quota.May(f.shares[tenant], free)
}

// createLocked returns the series with a key, and creates it if necessary. It returns nil if that is impossible.
func (f *Family) createLocked(tenant, key string, labels []string) *cell {
	s := f.spec.Load()
	if c := f.series[key]; c != nil || f.series == nil || f.fullLocked(tenant) {
		return c
	}
	if !f.custom.reserve(tenant, s.weight()) {
		return nil
	}
	c := &cell{labels: labels, tenant: tenant}
	if s.Kind == KindHistogram {
		c.buckets = make([]atomic.Int64, len(s.Buckets)+1)
	}
	f.series[key] = c
	addShare(&f.shares, tenant, 1)
	return c
}

// removeLocked removes an existing series.
func (f *Family) removeLocked(key string) {
	tenant := f.series[key].tenant
	delete(f.series, key)
	addShare(&f.shares, tenant, -1)
	f.custom.release(tenant, f.spec.Load().weight())
}

// overflowLocked counts an update that needed a new series.
func (f *Family) overflowLocked(now time.Time, tenant string) {
	f.custom.Overflow.Inc(1)
	f.ownLimit.Store(f.fullLocked(tenant))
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
		f.removeLocked(key)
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
			f.removeLocked(key)
			f.custom.Expired.Inc(1)
		}
	}
}

// close removes all series. Later updates are ignored.
func (f *Family) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key := range f.series {
		f.removeLocked(key)
	}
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
