package stream

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// usageKey is a stream on a node. With a nil node it stands for the nodes that no longer run on this machine.
type usageKey struct {
	stream string
	node   *broker.Node
}

// usage counts the readers of a stream on a node.
type usage struct {
	readers                         *ledger.Pool // nil without a node
	delivered, skipped, gaps, stuck atomic.Int64
	lastError                       atomic.Pointer[readerError]

	counted Row // the counters when they were last read; guarded by plugin.mu
}

// readerError names a client, and perhaps a topic, of a mountpoint. The stream may have another one by the time it is shown.
type readerError struct {
	admin.LastError
	mountpoint string
}

func (u *usage) recordError(mountpoint, text string) {
	e := &readerError{mountpoint: mountpoint}
	e.Record(text)
	u.lastError.Store(e)
}

func (p *plugin) usageOf(name string, n *broker.Node) *usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usageLocked(name, n)
}

func (p *plugin) usageLocked(name string, n *broker.Node) *usage {
	key := usageKey{name, n}
	if p.usage[key] == nil {
		p.usage[key] = &usage{}
		if n != nil {
			p.usage[key].readers = n.Ledger().Pool(ledger.Budget{Name: logPrefix + name + ".readers", Resource: ledger.Slots,
				Limit: func() int64 { return p.maxReaders(name) }})
		}
	}
	return p.usage[key]
}

// maxReaders returns max_readers, or 0 if the stream is not configured.
func (p *plugin) maxReaders(name string) int64 {
	if s := p.configured()[name]; s != nil {
		return int64(s.MaxReaders)
	}
	return 0
}

// Row is one stream on this machine, including the nodes that have failed over to it.
type Row struct {
	Name string

	Messages, Bytes, MaxBytes, OldestSeconds, Readers int64
	Stored, Dropped, Expired, Evicted                 int64 // messages
	Delivered, Skipped, Gaps, Stuck                   int64
}

func (r *Row) addCounters(x *Row) {
	r.Stored, r.Dropped, r.Expired, r.Evicted = r.Stored+x.Stored, r.Dropped+x.Dropped, r.Expired+x.Expired, r.Evicted+x.Evicted
	r.Delivered, r.Skipped, r.Gaps, r.Stuck = r.Delivered+x.Delivered, r.Skipped+x.Skipped, r.Gaps+x.Gaps, r.Stuck+x.Stuck
}

// machineRows omits streams that are empty and not configured.
func (p *plugin) machineRows() (rows []Row) {
	nodes, stats, now := p.host.Nodes(), map[usageKey]spool.LogStats{}, time.Now()
	for _, n := range nodes {
		for name, log := range storedLogs(n) {
			stats[usageKey{name, n}] = log.Stats()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	sums := map[string]*Row{}
	for key, x := range stats {
		u := p.usageLocked(key.stream, key.node)
		u.counted = Row{Stored: x.Appended, Dropped: x.DroppedStore, Expired: x.Expired, Evicted: x.DroppedOldest,
			Delivered: u.delivered.Load(), Skipped: u.skipped.Load(), Gaps: u.gaps.Load(), Stuck: u.stuck.Load()}
		if sums[key.stream] == nil {
			sums[key.stream] = &Row{Name: key.stream}
		}
		r := sums[key.stream]
		r.Messages, r.Bytes, r.MaxBytes, r.Readers = r.Messages+x.Entries, r.Bytes+x.Bytes, r.MaxBytes+x.MaxBytes, r.Readers+u.readers.Used()
		r.addCounters(&u.counted)
		if !x.Oldest.IsZero() {
			r.OldestSeconds = max(r.OldestSeconds, int64(now.Sub(x.Oldest)/time.Second))
		}
	}
	for key, u := range p.usage { // counters must not decrease when a node returns to its own machine
		if key.node != nil && !slices.Contains(nodes, key.node) && u.readers.Used() == 0 {
			p.usageLocked(key.stream, nil).counted.addCounters(&u.counted)
			delete(p.usage, key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		r := sums[name]
		r.addCounters(&p.usageLocked(name, nil).counted)
		if r.Messages > 0 || r.MaxBytes > 0 {
			rows = append(rows, *r)
		}
	}
	return rows
}

var table = metric.Table{Name: "stream", OID: "31.100", Index: []metric.Column{
	{Name: "stream", Field: "Name", Number: 1, Help: "Name of the stream."},
}, Help: "Streams, which keep a history of messages."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	const gauge = metric.KindGauge
	list := []metric.Definition{
		{Name: "stream_messages", OID: "31.1", Column: 2, Field: "Messages", Unit: "messages", Kind: gauge, Help: "Messages that a stream holds."},
		{Name: "stream_bytes", OID: "31.2", Column: 3, Field: "Bytes", Unit: "bytes", Kind: gauge, Help: "Size of the messages that a stream holds."},
		{Name: "stream_max_bytes", OID: "31.3", Column: 4, Field: "MaxBytes", Unit: "bytes", Kind: gauge, Help: "Size at which a stream deletes its oldest messages."},
		{Name: "stream_oldest_seconds", OID: "31.4", Column: 5, Field: "OldestSeconds", Unit: "seconds", Kind: gauge, Help: "Age of the oldest message of a stream."},
		{Name: "stream_readers", OID: "31.5", Column: 6, Field: "Readers", Unit: "subscriptions", Kind: gauge, Help: "Subscriptions of connected clients to a stream."},
		{Name: "stream_stored", OID: "31.6", Column: 7, Field: "Stored", Unit: "messages", Help: "Messages that were added to a stream."},
		{Name: "stream_dropped", OID: "31.7", Column: 8, Field: "Dropped", Unit: "messages", Help: "Messages without an acknowledgement that a stream could not store, because the store refused them or the node was leaving."},
		{Name: "stream_expired", OID: "31.8", Column: 9, Field: "Expired", Unit: "messages", Help: "Messages that a stream has deleted because of max_age."},
		{Name: "stream_evicted", OID: "31.9", Column: 10, Field: "Evicted", Unit: "messages", Help: "Messages that a stream has deleted because of max_bytes."},
		{Name: "stream_delivered", OID: "31.10", Column: 11, Field: "Delivered", Unit: "messages", Help: "Messages of a stream that readers have acknowledged, or were sent with QoS 0."},
		{Name: "stream_skipped", OID: "31.11", Column: 12, Field: "Skipped", Unit: "messages", Help: "Messages of a stream that a reader refused or was not sent: expired, too large, denied by an ACL or a hook, or its own with No Local."},
		{Name: "stream_gaps", OID: "31.12", Column: 13, Field: "Gaps", Unit: "gaps", Help: "Times that messages of a stream were deleted before a subscription had read them."},
		{Name: "stream_stuck", OID: "31.13", Column: 14, Field: "Stuck", Unit: "subscriptions", Help: "Readers of a stream that left a message unacknowledged for over a minute, or disconnected after acknowledging only later ones. Each counts once per connection."},
	}
	for i := range list {
		list[i].Instrument, list[i].Table = &p.rows, &table
	}
	return list
}

// The alarms of streams.
var (
	AlarmDiffers = alarm.New(alarm.Entry{Text: "stream_differs", Number: 105, Severity: alarm.Warning, Subject: "stream",
		Help:    "A stream is not defined alike on all nodes. Each node keeps the messages that are published to it, so the history may be incomplete. Clears within half a minute when the nodes agree.",
		Remedy:  "give the stream the same topic, mountpoint and max_age on all nodes",
		Command: "stream show"})
	AlarmUnused = alarm.New(alarm.Entry{Text: "stream_unused", Number: 106, Severity: alarm.Warning, Subject: "stream",
		Help:    "A node has messages of a stream that is not configured. They use disk space and never expire. Clears when the stream is configured or purged.",
		Remedy:  "configure the stream again, or delete its messages with stream purge",
		Command: "stream show"})
)

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmDiffers, AlarmUnused} }
