package probe

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is the path from this node to one node and back.
type Row struct {
	Target, State                    string
	Sent, Received, Lost, Duplicates int64 // messages
	RoundTrip                        int64 // of the last message, in microseconds
	Failing                          int64 // 1 or 0
}

var table = metric.Table{Name: "probe", OID: "34.100", Index: []metric.Column{
	{Name: "target", Field: "Target", Number: 1, Help: "Name of the node."},
}, Facts: []metric.Column{
	{Name: "state", Field: "State", Number: 2, Words: []string{"", "ok", "off", "stalled", "losing", "duplicating"},
		Help: "off = that node runs no probe, or is starting or leaving; stalled = no reply within probe.timeout; losing and duplicating refer to the last ten minutes."},
}, Help: "The nodes to which the delivery probe of this node sends messages."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	list := []metric.Definition{
		{Name: "probe_sent", OID: "34.1", Column: 3, Field: "Sent", Unit: "messages", Help: "Messages of the delivery probe that this node has acknowledged."},
		{Name: "probe_received", OID: "34.2", Column: 4, Field: "Received", Unit: "messages", Help: "Messages of the delivery probe that have returned, each counted once."},
		{Name: "probe_lost", OID: "34.3", Column: 5, Field: "Lost", Unit: "messages", Help: "Acknowledged messages of the delivery probe that had not returned probe.timeout after a later one."},
		{Name: "probe_duplicates", OID: "34.4", Column: 6, Field: "Duplicates", Unit: "messages", Help: "Repeated returns of messages of the delivery probe. QoS 1 permits some after a restart or failover."},
		{Name: "probe_failing", OID: "34.5", Column: 7, Field: "Failing", Kind: metric.KindGauge, Unit: "nodes", Help: "1 while the delivery probe to a node is stalled, losing or duplicating."},
		{Name: "probe_rtt_microseconds", OID: "34.6", Column: 8, Field: "RoundTrip", Maximum: true, Kind: metric.KindGauge, Unit: "microseconds", Help: "Round-trip time of the last message of the delivery probe to a node, or how long the next has been under way if that is longer; without labels the maximum."},
	}
	for i := range list {
		list[i].Instrument, list[i].Table = &p.rows, &table
	}
	return append(list, metric.Definition{Name: "probe_latency_microseconds", OID: "34.7", Unit: "microseconds", Instrument: &p.latency,
		Enabled: p.enabled, Help: "Round-trip time of the messages of the delivery probe, to all nodes."})
}

// AlarmFailing is the alarm of the probe.
var AlarmFailing = alarm.New(alarm.Entry{Text: "probe_failing", Number: 110, Severity: alarm.Critical, Subject: "node",
	Help:    "The delivery probe to a node fails. Its messages are lost, take longer than probe.timeout, or keep arriving twice, and those of clients probably do too. Clears when they return in time, and ten minutes after the last loss.",
	Remedy:  "look for other alarms about that node, its links and its disk, and at messages_dropped on both nodes",
	Command: "alarm show"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmFailing} }
