package resources

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// maxMetrics is the maximum number of metrics of one version.
const maxMetrics = 1000

// Metric is a metric as a version of a script has declared it. Its exported fields are immutable.
type Metric struct {
	metric.Spec
	// Handle identifies it in all states of the version. It is at least 1.
	Handle int
	family atomic.Pointer[metric.Family] // nil while the version is not active
}

// Declare returns the metric with the name of spec, and creates it if the version does not have it yet. It fails if spec
// is invalid, or if the name is taken by a metric of another shape. The caller must not change the slices of spec
// afterwards.
func (p *Port) Declare(spec metric.Spec) (*Metric, error) {
	s, h := p.set, p.set.host
	if m, err := s.declared(&spec); m != nil || err != nil {
		return m, err
	}
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if m, err := s.declared(&spec); m != nil || err != nil {
		return m, err
	}
	list := *s.metrics.Load()
	if len(list) >= maxMetrics {
		return nil, fmt.Errorf("metric %s: the script already has %d metrics; use labels instead of many names", spec.Name, maxMetrics)
	}
	m := &Metric{Spec: spec, Handle: len(list) + 1}
	if x := s.currentLocked(); x != nil {
		f, err := h.Metrics.Declare(s.owner(), spec)
		if err != nil {
			return nil, err
		}
		m.family.Store(f)
		x.late = append(slices.DeleteFunc(x.late, func(old metric.Spec) bool { return old.Name == spec.Name }), spec)
	}
	s.metrics.Store(new(append(list, m)))
	return m, nil
}

// declared returns the metric with the name of spec, or nil.
func (s *Set) declared(spec *metric.Spec) (*Metric, error) {
	for _, m := range *s.metrics.Load() {
		switch {
		case m.Name != spec.Name:
		case m.SameShape(spec):
			return m, nil
		default:
			return nil, fmt.Errorf("the script has already declared %s with another kind, other labels or other buckets", m.Name)
		}
	}
	return nil, nil
}

// Metric returns the metric with a handle.
func (p *Port) Metric(handle int) (*Metric, error) {
	if list := *p.set.metrics.Load(); handle >= 1 && handle <= len(list) {
		return list[handle-1], nil
	}
	return nil, fmt.Errorf("there is no metric with the handle %d; declare it first", handle)
}

// Operation is a change of a series.
type Operation uint8

// The operations. Remove ignores the value.
const (
	Add Operation = iota
	Assign
	Observe
	Remove
)

// applies reports whether a metric of a kind has the operation.
func (o Operation) applies(k metric.Kind) bool {
	switch o {
	case Add:
		return k != metric.KindHistogram
	case Assign:
		return k == metric.KindGauge
	case Observe:
		return k == metric.KindHistogram
	}
	return true
}

// CheckLabels returns an error unless the metric has n labels.
func (m *Metric) CheckLabels(n int) error {
	if n == len(m.Labels) {
		return nil
	}
	return fmt.Errorf("metric %s: got %d label values, want %d: [%s]", m.Name, n, len(m.Labels), strings.Join(m.Labels, ", "))
}

// Update changes the series with these label values, which it does not keep. ok is false if the update was dropped and
// counted, or there was nothing to remove. An error is a mistake in the script.
func (p *Port) Update(m *Metric, o Operation, v float64, labels ...string) (ok bool, err error) {
	switch {
	case p.loading:
		return false, fmt.Errorf("updating the metric %s is %w", m.Name, errLoading)
	case !o.applies(m.Kind):
		return false, fmt.Errorf("metric %s is a %s and does not have this operation", m.Name, m.Kind)
	}
	f := m.family.Load()
	if err := m.CheckLabels(len(labels)); err != nil || f == nil {
		return err == nil, err
	}
	switch now, u := p.set.host.Now(), f.For(p.Caller.TenantName()); o {
	case Add:
		return u.Add(now, v, labels...), nil
	case Assign:
		return u.Set(now, v, labels...), nil
	case Observe:
		return u.Observe(now, v, labels...), nil
	}
	return f.Remove(labels...), nil
}

// Get returns the value of a series, as metric.Family.Get does.
func (p *Port) Get(m *Metric, labels ...string) (v float64, ok bool) {
	if f := m.family.Load(); f != nil {
		return f.Get(p.set.host.Now(), labels...)
	}
	return 0, false
}
