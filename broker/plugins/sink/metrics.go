package sink

import (
	"cmp"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is one sink on this machine, including the nodes that have failed over to it. The metrics of its spool have
// the backlog, the failures, the dead letters and the drops.
type Row struct {
	Name, Target, State, Error string
	Since                      time.Time // of State

	Up            int64 // 1 = the last attempt has succeeded
	Sent, Skipped int64 // messages
	Batches       int64
}

func (p *plugin) machineRows() (rows []Row) {
	for _, s := range p.running() {
		all := s.status.Total()
		r := Row{Name: s.config.Name, Target: s.config.URL.Server(), State: cmp.Or(all.State, "starting"), Error: all.Error, Since: all.Since,
			Sent: all.Sent, Skipped: all.Skipped, Batches: all.Batches}
		if all.State == "up" {
			r.Up = 1
		}
		rows = append(rows, r)
	}
	return rows
}

var table = metric.Table{Name: "sink", OID: "29.100", Index: []metric.Column{
	{Name: "sink", Field: "Name", Number: 1, Help: "Name of the sink."},
}, Facts: []metric.Column{
	{Name: "target", Field: "Target", Number: 2, Help: "Scheme and hosts of the target."},
	{Name: "state", Field: "State", Number: 3, Words: []string{"", "starting", "up", "down", "failing"}, Help: "Whether the last attempt to connect or write has succeeded; failing = its messages become dead letters."},
	{Name: "since", Field: "Since", Time: true, Number: 4, Help: "When it entered that state."},
	{Name: "error", Field: "Error", Number: 5, Help: "Why the sink is down or failing, otherwise empty."},
}, Help: "Sinks, which write messages to databases and other services."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	list := []metric.Definition{
		{Name: "sink_sent", OID: "29.1", Column: 6, Field: "Sent", Unit: "messages", Help: "Messages that the target of a sink has confirmed."},
		{Name: "sink_skipped", OID: "29.2", Column: 7, Field: "Skipped", Unit: "messages", Help: "Messages for which the hook on_sink returned false, or whose list of rows was empty."},
		{Name: "sink_batches", OID: "29.4", Column: 9, Field: "Batches", Unit: "batches", Help: "Writes of a sink that the target has confirmed."},
		{Name: "sink_up", OID: "29.6", Column: 11, Field: "Up", Unit: "sinks", Kind: metric.KindGauge, Help: "Sinks whose last attempt to connect or write has succeeded, unless their messages become dead letters."},
	}
	for i := range list {
		list[i].Instrument, list[i].Table = &p.rows, &table
	}
	return list
}

// The alarms of sinks. Those about a filling backlog and about dead letters belong to their spools.
var (
	AlarmDown = alarm.New(alarm.Entry{Text: "sink_down", Number: 100, Severity: alarm.Warning, Subject: "sink",
		Help:    "A sink cannot write to its target. Every attempt for ten seconds has failed. Its messages are kept, up to max_bytes. Clears when an attempt succeeds, or when the sink is changed or removed.",
		Remedy:  "fix what the text names: the target, a setting or the script; the sink retries by itself",
		Command: "sink show"})
	AlarmDiffers = alarm.New(alarm.Entry{Text: "sink_differs", Number: 101, Severity: alarm.Warning, Subject: "sink",
		Help:    "A sink is not defined alike on all nodes. Each node writes the messages that are published to it, so some are written differently or not at all. Clears within half a minute when the nodes agree.",
		Remedy:  "give the sink the same settings on all nodes",
		Command: "sink show"})
)

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmDown, AlarmDiffers} }
