package metric

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/quota"
)

// maxFamilies is the maximum number of custom metrics.
const maxFamilies = 1000

// defaultLimit applies until Custom.SetLimit is called.
const defaultLimit = 10_000

// overflowMemory is how long a metric counts as overflowing after it has dropped an update.
const overflowMemory = time.Minute

// ErrConflict is wrapped by the error of a declaration that is valid, but does not fit with those of other owners.
var ErrConflict = errors.New("conflicting metrics")

// Custom has the metrics whose names and labels are only known at run time. All exporters show them.
//
// A metric belongs to the owners that have declared it, such as "script a.lua". Owners that declare the same name
// with the same shape share its series. The zero value is ready. Safe for concurrent use. Locks: mu, Family.mu, sharesMu.
type Custom struct {
	Series   Gauge   // series in use; that of a histogram counts once for each value that exporters send
	Overflow Counter // updates dropped because they needed a new series beyond a limit
	Invalid  Counter // updates dropped because of their value
	Expired  Counter // series removed after Spec.Expire

	// OnOverflow, which may be nil, is called when a metric begins to overflow. It must not block, and must be set
	// before the first update.
	OnOverflow func()

	limit atomic.Int64

	mu       sync.Mutex
	families map[string]*Family

	sharesMu sync.RWMutex     // also held to change Series
	shares   map[string]int64 // the part of Series that each tenant has created; without zeros
}

var customEntries = []Entry{
	{Name: "metric_series", Field: "Series", Kind: KindGauge, Unit: "series", OID: "30.1", Help: "Series of custom metrics, as metrics.max_series counts them."},
	{Name: "metric_series_overflow", Field: "Overflow", Unit: "updates", OID: "30.2", Help: "Updates of custom metrics that were dropped because they needed a new series beyond a limit."},
	{Name: "metric_series_expired", Field: "Expired", Unit: "series", OID: "30.3", Help: "Series of custom metrics that were removed because they had no update within their expiry time."},
	{Name: "metric_updates_invalid", Field: "Invalid", Unit: "updates", OID: "30.4", Help: "Updates of custom metrics that were dropped because the value was not a finite number, or would have decreased a counter."},
}

// SetLimit sets the maximum of Series. Existing series are kept.
func (c *Custom) SetLimit(series int) { c.limit.Store(int64(series)) }

func (c *Custom) maxSeries() int64 { return cmp.Or(c.limit.Load(), defaultLimit) }

// full reports whether n more series would exceed the limit, or a tenant's share of it.
func (c *Custom) full(tenant string, n int64) bool {
	c.sharesMu.RLock()
	defer c.sharesMu.RUnlock()
	return c.fullLocked(tenant, n)
}

func (c *Custom) fullLocked(tenant string, n int64) bool {
	room := c.maxSeries() - c.Series.Value()
	if tenant != "" {
		room = quota.Room(c.shares[tenant], room)
	}
	return n > room
}

// reserve counts n more series, unless they do not fit.
func (c *Custom) reserve(tenant string, n int64) bool {
	c.sharesMu.Lock()
	defer c.sharesMu.Unlock()
	if c.fullLocked(tenant, n) {
		return false
	}
	c.Series.Add(n)
	addShare(&c.shares, tenant, n)
	return true
}

// release reverses reserve.
func (c *Custom) release(tenant string, n int64) {
	c.sharesMu.Lock()
	defer c.sharesMu.Unlock()
	c.Series.Add(-n)
	addShare(&c.shares, tenant, -n)
}

// addShare adds n to the entry of a tenant, unless that is "".
func addShare(shares *map[string]int64, tenant string, n int64) {
	n += (*shares)[tenant]
	switch {
	case tenant == "":
	case n == 0:
		delete(*shares, tenant)
	case *shares == nil:
		*shares = map[string]int64{tenant: n}
	default:
		(*shares)[tenant] = n
	}
}

// Check returns the error that Replace would return, and changes nothing.
func (c *Custom) Check(owner string, specs ...Spec) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checkLocked(owner, specs, true)
}

// checkLocked checks specs against each other and against the existing metrics. With replace, the owner gives up those
// that it has.
func (c *Custom) checkLocked(owner string, specs []Spec, replace bool) error {
	type holder struct {
		spec  *Spec
		owner string
	}
	taken, names := map[string]holder{}, map[string]bool{}
	add := func(h holder) {
		names[h.spec.Name] = true
		for _, name := range h.spec.exportedNames() {
			taken[name] = h
		}
	}
	for name, f := range c.families {
		if i := slices.IndexFunc(f.owners, func(o string) bool { return o != owner }); i >= 0 {
			add(holder{f.spec.Load(), f.owners[i]})
		} else if !replace && !slices.ContainsFunc(specs, func(s Spec) bool { return s.Name == name }) {
			add(holder{f.spec.Load(), owner})
		}
	}
	for i := range specs {
		s := &specs[i]
		if err := s.Validate(); err != nil {
			return err
		}
		for _, name := range s.exportedNames() {
			switch h, ok := taken[name]; {
			case !ok:
			case h.spec.Name != s.Name:
				return fmt.Errorf("%w: %s and the %s %s of %s would both be exported as %s; rename one", ErrConflict, s.Name,
					h.spec.Kind, h.spec.Name, h.owner, name)
			case !h.spec.SameShape(s):
				return fmt.Errorf("%w: %s has already declared %s as a %s with the labels [%s]; use another name, or the same "+
					"kind, labels and buckets", ErrConflict, h.owner, s.Name, h.spec.Kind, strings.Join(h.spec.Labels, ", "))
			}
		}
		add(holder{s, owner})
		if len(names) > maxFamilies {
			return fmt.Errorf("%w: %s would exceed the limit of %d custom metrics; use labels instead of many names", ErrConflict,
				s.Name, maxFamilies)
		}
	}
	return nil
}

// Replace makes specs the metrics of an owner, and returns them in the same order. A metric that keeps its name and
// shape keeps its series; one that no owner has any longer is removed. After an error nothing has changed. The caller
// must not change the slices in specs afterwards.
func (c *Custom) Replace(owner string, specs ...Spec) ([]*Family, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkLocked(owner, specs, true); err != nil {
		return nil, err
	}
	for name, f := range c.families {
		if slices.ContainsFunc(specs, func(s Spec) bool { return s.Name == name }) {
			continue
		}
		f.owners = slices.DeleteFunc(f.owners, func(o string) bool { return o == owner })
		if len(f.owners) == 0 {
			f.close()
			delete(c.families, name)
		}
	}
	list := make([]*Family, len(specs))
	for i, s := range specs {
		list[i] = c.declareLocked(owner, s)
	}
	return list, nil
}

// Declare is like Replace for one metric, but keeps the owner's others.
func (c *Custom) Declare(owner string, s Spec) (*Family, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkLocked(owner, []Spec{s}, false); err != nil {
		return nil, err
	}
	return c.declareLocked(owner, s), nil
}

// Family returns the metric with a name, or nil.
func (c *Custom) Family(name string) *Family {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.families[name]
}

// Release gives up all metrics of an owner.
func (c *Custom) Release(owner string) { _, _ = c.Replace(owner) } // without specs there is no error

func (c *Custom) declareLocked(owner string, s Spec) *Family {
	s.MaxSeries = cmp.Or(s.MaxSeries, DefaultSeries)
	f := c.families[s.Name]
	if f != nil && !f.spec.Load().SameShape(&s) {
		f.close()
		f = nil
	}
	if f == nil {
		f = (&Family{custom: c, series: map[string]*cell{}})
		if c.families == nil {
			c.families = map[string]*Family{}
		}
		c.families[s.Name] = f
	}
	f.spec.Store(&s)
	if !slices.Contains(f.owners, owner) {
		f.owners = append(f.owners, owner)
	}
	if len(s.Labels) == 0 && s.Kind != KindGauge && s.Expire == 0 { // "nothing yet" is 0, not a missing value
		f.mu.Lock()
		defer f.mu.Unlock()
		_ = f.createLocked("", "", nil)
	}
	return f
}

// Overflowing returns the metrics that have dropped an update within the last minute, each with the limit that it has
// reached. It also removes expired series.
func (c *Custom) Overflowing(now time.Time) map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	limits := map[string]string{}
	for name, f := range c.families {
		f.expire(now)
		switch last := f.overflow.Load(); {
		case last == 0 || now.UnixNano()-last >= int64(overflowMemory):
		case f.ownLimit.Load():
			limits[name] = fmt.Sprintf("its max_series = %d (%s)", f.spec.Load().MaxSeries, strings.Join(f.owners, ", "))
		default:
			limits[name] = fmt.Sprintf("metrics.max_series = %d", c.maxSeries())
		}
	}
	return limits
}

// CustomMetric is a custom metric as of one snapshot. Immutable.
type CustomMetric struct {
	*Spec
	Source string   // its owners, separated by commas
	Series []Series // ordered by label values
}

// Series is the value of a custom metric for one combination of label values. Immutable.
type Series struct {
	// Labels has the values, in the order of Spec.Labels. Each is printable UTF-8 of at most 128 bytes, and may be empty.
	Labels []string
	Value  float64 // always finite; of a histogram, the sum of the observations
	// Buckets has the cumulative counts of a histogram. The last is the number of all observations.
	Buckets []int64
	Updated time.Time // zero = never
}

// Count returns the number of observations of a histogram, 0 for other kinds.
func (s *Series) Count() int64 {
	if len(s.Buckets) == 0 {
		return 0
	}
	return s.Buckets[len(s.Buckets)-1]
}

// Key returns the label values, separated by commas. The characters , % / + and # in a value are written as %XX, so the
// key is unique within its metric, and valid as one level of a topic.
func (s *Series) Key() string {
	parts := make([]string, len(s.Labels))
	for i, v := range s.Labels {
		parts[i] = Escape(v, func(c byte) bool { return strings.IndexByte(",/+#", c) < 0 })
	}
	return strings.Join(parts, ",")
}

// Pairs returns NAME=VALUE for each label of a series.
func (m *CustomMetric) Pairs(s *Series) []string {
	pairs := make([]string, len(s.Labels))
	for i, v := range s.Labels {
		pairs[i] = m.Labels[i] + "=" + v
	}
	return pairs
}

// Snapshot removes expired series, and returns all metrics, ordered by name.
func (c *Custom) Snapshot(now time.Time) []CustomMetric {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []CustomMetric
	for _, name := range slices.Sorted(maps.Keys(c.families)) {
		f := c.families[name]
		f.expire(now)
		list = append(list, CustomMetric{f.spec.Load(), strings.Join(f.owners, ", "), f.snapshot()})
	}
	return list
}

// reset sets counters and histograms to 0.
func (c *Custom) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.families {
		if f.spec.Load().Kind != KindGauge {
			f.reset()
		}
	}
}
