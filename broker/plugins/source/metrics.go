package source

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is one source on this machine, including the nodes that have failed over to it. The metrics of its spool have the
// failures and the dead letters.
type Row struct {
	Name          string
	Up, Published int64
}

func (p *plugin) machineRows() (rows []Row) {
	for _, x := range p.running() {
		all := x.status.Total()
		r := Row{Name: x.source.name, Published: all.Sent}
		if all.State == "up" {
			r.Up = 1
		}
		rows = append(rows, r)
	}
	return rows
}

var table = metric.Table{Name: "source", OID: "29.101", Help: "Sources, which publish the records of Kafka topics.",
	Index: []metric.Column{{Name: "source", Field: "Name", Number: 1, Help: "Name of the source."}}}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{
		{Name: "source_published", OID: "29.11", Column: 2, Field: "Published", Unit: "messages", Instrument: &p.rows, Table: &table,
			Help: "Kafka records that a source has published."},
		{Name: "source_up", OID: "29.12", Column: 3, Field: "Up", Unit: "sources", Kind: metric.KindGauge, Instrument: &p.rows, Table: &table,
			Help: "Sources that are in their consumer group and can publish."},
	}
}

// AlarmDown is the alarm of a source. That about dead letters belongs to its spool.
var AlarmDown = alarm.New(alarm.Entry{Text: "source_down", Number: 102, Severity: alarm.Warning, Subject: "source",
	Help:    "A source cannot read from Kafka, or cannot publish. Every attempt for ten seconds has failed. Its records stay in Kafka. Clears when an attempt succeeds, or when the source is changed or removed.",
	Remedy:  "fix what the text names: Kafka, a setting or a full queue; the source retries by itself",
	Command: "source show"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmDown} }
