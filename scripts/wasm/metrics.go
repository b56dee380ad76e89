//go:build wasip1

package wasm

import (
	"math"
	"time"
	"unsafe"
)

//go:wasmimport lunemq metric_declare
func metricDeclare(spec uint32) uint32

//go:wasmimport lunemq metric_add
func metricAdd(handle uint32, value float64, labels, count uint32) bool

//go:wasmimport lunemq metric_set
func metricSet(handle uint32, value float64, labels, count uint32) bool

//go:wasmimport lunemq metric_observe
func metricObserve(handle uint32, value float64, labels, count uint32) bool

//go:wasmimport lunemq metric_remove
func metricRemove(handle, labels, count uint32) bool

// MetricOptions are the optional parts of a metric.
type MetricOptions struct {
	Labels     []string // names of up to 8 labels
	Help, Unit string
	// Expire is the time without an update after which a series is removed, rounded up to seconds; 0 = never.
	Expire    time.Duration
	MaxSeries int // 0 = 1000
	// Decimals is the number of decimal places in the integers of SNMP; nil = 0 for a counter, otherwise 3.
	Decimals *int
}

// series has what all metrics have. Methods take one value for each label. They return false if the broker has dropped
// the update, because of a limit or because the value is not finite. They must not be called while the module initializes.
type series struct{ handle uint32 }

// Counter is a number that only rises.
type Counter struct{ series }

// Gauge is a number that rises and falls.
type Gauge struct{ series }

// Histogram counts values in buckets.
type Histogram struct{ series }

// NewCounter declares a counter, usually for a package-level variable. An invalid declaration fails the call in progress.
func NewCounter(name string, o MetricOptions) Counter { return Counter{declare(0, name, nil, &o)} }

// NewGauge declares a gauge, see NewCounter.
func NewGauge(name string, o MetricOptions) Gauge { return Gauge{declare(1, name, nil, &o)} }

// NewHistogram declares a histogram with 1 to 32 ascending upper bounds, see NewCounter.
func NewHistogram(name string, buckets []float64, o MetricOptions) Histogram {
	return Histogram{declare(2, name, buckets, &o)}
}

func declare(kind int, name string, buckets []float64, o *MetricOptions) series {
	defer unpin(len(pinned))
	var c cells
	c.integer(&kind)
	c.text(&name)
	c.text(&o.Help)
	c.text(&o.Unit)
	c.texts(o.Labels)
	c.add(address(unsafe.Pointer(unsafe.SliceData(buckets))), len(buckets))
	c.integer(new(int(math.Ceil(o.Expire.Seconds()))))
	c.integer(&o.MaxSeries)
	c.integer(o.Decimals)
	return series{metricDeclare(c.address())}
}

// address pins the cells and returns their address.
func (c cells) address() uint32 { return uint32(address(unsafe.Pointer(unsafe.SliceData(c)))) }

// unpin releases all but the first n pinned addresses.
func unpin(n int) {
	clear(pinned[n:])
	pinned = pinned[:n]
}

// labelCells is reused by all updates.
var labelCells cells

// labelList returns the address and the number of label values. The caller must unpin them.
func labelList(values []string) (at, count uint32) {
	labelCells = labelCells[:0]
	for _, v := range values {
		labelCells.add(address(unsafe.Pointer(unsafe.StringData(v))), len(v))
	}
	return labelCells.address(), uint32(len(values))
}

func (s series) add(v float64, labels []string) bool {
	defer unpin(len(pinned))
	at, count := labelList(labels)
	return metricAdd(s.handle, v, at, count)
}

// Remove removes a series. It returns false if there was none.
func (s series) Remove(labels ...string) bool {
	defer unpin(len(pinned))
	at, count := labelList(labels)
	return metricRemove(s.handle, at, count)
}

// Inc adds 1.
func (c Counter) Inc(labels ...string) bool { return c.add(1, labels) }

// Add adds an amount that is not negative.
func (c Counter) Add(amount float64, labels ...string) bool { return c.add(amount, labels) }

// Add adds an amount, which may be negative.
func (g Gauge) Add(amount float64, labels ...string) bool { return g.add(amount, labels) }

// Set sets the value.
func (g Gauge) Set(value float64, labels ...string) bool {
	defer unpin(len(pinned))
	at, count := labelList(labels)
	return metricSet(g.handle, value, at, count)
}

// Observe counts a value.
func (h Histogram) Observe(value float64, labels ...string) bool {
	defer unpin(len(pinned))
	at, count := labelList(labels)
	return metricObserve(h.handle, value, at, count)
}
