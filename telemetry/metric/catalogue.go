package metric

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	metrics "github.com/rcrowley/go-metrics"
)

// interval is the minimum time between two snapshots.
const interval = time.Second

// Catalogue binds the declarations to the instruments of one broker and makes
// snapshots of them. Safe for concurrent use; its lock is a leaf, held while a
// snapshot is made.
type Catalogue struct {
	schema   *Schema
	series   []series
	tables   []tableSource
	custom   *Custom
	registry metrics.Registry
	declared map[string]bool // names in schema

	mu      sync.Mutex
	process *process
	last    *Snapshot
	number  uint64
	reset   time.Time // when Reset was called last
}

// series is one row of future snapshots, with how to read its value.
type series struct {
	row   Row
	entry *Entry
	// instrument is entered in the registry under key, and snapshots read it from there.
	instrument any
	key        string
	read       func() int64          // instead of instrument: metrics of the process, and the label "other"
	table      func(*Snapshot) []Row // instead of row and read: rows that appear when they are used
	clear      func()                // nil: cannot be reset
}

// tableSource is a table with the instrument that returns its rows.
type tableSource struct {
	table *Table
	source
}

// NewCatalogue binds the metrics of the core to b and g. It panics when a declaration
// names no instrument, which the package's tests exclude.
func NewCatalogue(b *Broker, g *Gauges) *Catalogue {
	c := &Catalogue{process: newProcess(), custom: &b.Custom, registry: metrics.NewRegistry(), declared: map[string]bool{},
		schema: &Schema{coreEntries(), slices.Clone(tables)}}
	places := []reflect.Value{reflect.ValueOf(b).Elem(), reflect.ValueOf(g).Elem(), reflect.ValueOf(c.process).Elem(),
		reflect.ValueOf(c.custom).Elem()}
	for i := range tables {
		t := &tables[i]
		if f := field(places, t.Field); f.IsValid() {
			if in, ok := f.Addr().Interface().(source); ok {
				c.tables = append(c.tables, tableSource{t, in})
			}
		}
	}
	for i := range c.schema.Entries {
		e := &c.schema.Entries[i]
		instrument, part, _ := strings.Cut(e.Field, ".")
		f := field(places, instrument)
		if !f.IsValid() {
			panic(fmt.Sprintf("metric: %s names the unknown instrument %q", e.Name, e.Field))
		}
		c.bind(e, f.Addr().Interface(), part)
	}
	b.PluginMetrics.Set(c.unnumberedRows)
	return c
}

// Schema returns the declarations of all metrics of the catalogue.
func (c *Catalogue) Schema() *Schema { return c.schema }

func field(places []reflect.Value, name string) reflect.Value {
	for _, p := range places {
		if f := p.FieldByName(name); f.IsValid() {
			return f
		}
	}
	return reflect.Value{}
}

// bind appends the series of one entry, in the order of their OIDs. instrument is a pointer, and part selects a
// part of it: see Entry.Field.
func (c *Catalogue) bind(e *Entry, instrument any, part string) {
	c.declared[e.Name] = true
	v4, v5 := Label{"mqtt_version", "4"}, Label{"mqtt_version", "5"}
	switch in := instrument.(type) {
	case *int64: // a process statistic
		c.add(e, series{read: func() int64 { return *in }}, ".0")
	case *func() int64:
		read := *in
		if read == nil {
			read = func() int64 { return 0 }
		}
		c.add(e, series{instrument: metrics.NewFunctionalGauge(read)}, ".0")
	case source:
		c.add(e, series{table: func(s *Snapshot) []Row { return s.column(e, part) }}, "")
	case vector:
		c.add(e, vectorSeries(e, in, part), "")
	case *Gauge:
		c.add(e, series{instrument: in}, ".0")
	case *Counter:
		c.counter(e, in, ".0")
	case *Histogram:
		c.add(e, series{instrument: in, clear: in.Clear}, ".0")
	case *Versioned:
		c.counter(e, &in.V4, ".4.0", v4)
		c.counter(e, &in.V5, ".5.0", v5)
	case *Coded:
		c.coded(e, in, v5)
	case *Reasoned:
		c.counter(e, &in.V4, ".4.0", v4)
		c.coded(e, &in.Coded, v5)
	case *Connacks:
		if part != "" {
			c.counter(e, in.ForReturn(uint8(slices.Index(returnNames[:], part))), ".4.0", v4)
			return
		}
		for i, name := range returnNames {
			c.counter(e, in.ForReturn(uint8(i)), ".4."+strconv.Itoa(i), v4, Label{"return_code", name})
		}
		c.coded(e, &in.Coded, v5)
	case *Outages:
		for i, name := range OutageNames {
			c.counter(e, in.For(i), "."+strconv.Itoa(i), Label{"reason", name})
		}
	case *Drops:
		for i, name := range dropReasons {
			c.counter(e, in.For(i), "."+strconv.Itoa(i), Label{"reason", name})
		}
	default:
		panic(fmt.Sprintf("metric: %s has an instrument of type %T", e.Name, in))
	}
}

func (c *Catalogue) counter(e *Entry, in *Counter, index string, labels ...Label) {
	c.add(e, series{instrument: in, clear: in.Clear}, index, labels...)
}

// coded adds a series per permitted code and one, index 255, for all others.
func (c *Catalogue) coded(e *Entry, in *Coded, version Label) {
	permitted := [256]bool{}
	for _, code := range e.codes {
		permitted[code] = true
		name := reasonNames[code]
		if code == 0 && (e.Field == "MQTTDisconnectReceived" || e.Field == "MQTTDisconnectSent") {
			name = "normal_disconnect"
		}
		c.counter(e, in.For(code), ".5."+strconv.Itoa(int(code)), version, Label{"reason_code", name})
	}
	others := func(do func(*Counter)) {
		for code := range permitted {
			if !permitted[code] {
				do(&in.codes[code])
			}
		}
	}
	c.add(e, series{
		read:  func() (n int64) { others(func(o *Counter) { n += o.Count() }); return n },
		clear: func() { others((*Counter).Clear) },
	}, ".5.255", version, Label{"reason_code", "other"})
}

func (c *Catalogue) add(e *Entry, s series, index string, labels ...Label) {
	s.entry = e
	s.row = e.row(labels, e.cell(index))
	if s.instrument != nil {
		s.key = e.Name
		for _, l := range labels {
			s.key += "." + l.Value
		}
		if err := c.registry.Register(s.key, s.instrument); err != nil {
			panic(fmt.Sprintf("metric: %v", err))
		}
	}
	c.series = append(c.series, s)
}

// Reset sets counters and histograms to 0, except those of the balance and of the
// process, which count from its start. The next snapshot is new.
func (c *Catalogue) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.series {
		if s.clear != nil && !s.entry.noReset {
			s.clear()
		}
	}
	c.custom.reset()
	c.last, c.reset = nil, time.Now()
}
