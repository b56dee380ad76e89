package bridge

import (
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is one bridge to another broker. Counters begin when it is switched on.
type Row struct {
	Name, Remote, State, Error string
	Since                      time.Time // of State
	ClientID                   string    // at the remote broker
	Active                     string    // the node that is connected, "" without a cluster

	Up                         int64 // 1 = connected, with all subscriptions
	Out0, Out1, Out2           int64 // messages sent, by QoS
	In0, In1, In2              int64 // messages received, by QoS
	Dropped, Looped, Errors    int64
	DeadLetters, OldestSeconds int64
	Waiting, InFlight          int64 // messages for the remote broker
	SetAside                   int64 // messages of either direction that wait for the retry of a refused one
	MaxWaiting                 int64 // limit of Waiting, -1 = unlimited
}

var table = metric.Table{Name: "bridge", OID: "11.100", Index: []metric.Column{
	{Name: "bridge", Field: "Name", Number: 1, Help: "Name of the bridge."},
}, Facts: []metric.Column{
	{Name: "remote", Field: "Remote", Number: 2, Help: "Address of the remote broker, HOST:PORT."},
	{Name: "state", Field: "State", Number: 3, Words: []string{"", "starting", "up", "down", "degraded"}, Help: "Whether the bridge is connected; degraded = connected, but a subscription is not granted."},
	{Name: "since", Field: "Since", Time: true, Number: 4, Help: "When it entered that state."},
	{Name: "error", Field: "Error", Number: 5, Help: "The last failure, empty when there was none since it was connected."},
}, Help: "Bridges to other brokers."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{
		{Name: "vmq_bridge_publish_out_0", OID: "11.1", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Out0", Column: 6,
			Help: "QoS 0 messages that a bridge has sent to the remote broker."},
		{Name: "vmq_bridge_publish_out_1", OID: "11.2", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Out1", Column: 7,
			Help: "QoS 1 messages that a bridge has sent to the remote broker, including retransmissions."},
		{Name: "vmq_bridge_publish_out_2", OID: "11.3", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Out2", Column: 8,
			Help: "QoS 2 messages that a bridge has sent to the remote broker, including retransmissions."},
		{Name: "vmq_bridge_publish_in_0", OID: "11.4", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "In0", Column: 9,
			Help: "QoS 0 messages that a bridge has received from the remote broker."},
		{Name: "vmq_bridge_publish_in_1", OID: "11.5", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "In1", Column: 10,
			Help: "QoS 1 messages that a bridge has received from the remote broker, including retransmissions."},
		{Name: "vmq_bridge_publish_in_2", OID: "11.6", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "In2", Column: 11,
			Help: "QoS 2 messages that a bridge has received from the remote broker, including retransmissions."},
		{Name: "vmq_bridge_dropped_msgs", OID: "11.7", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Dropped", Column: 12,
			Help: "Messages that a bridge dropped because its queue was full, they had expired, or the local broker refused them."},
		{Name: "bridge_looped", OID: "11.8", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Looped", Column: 13,
			Help: "Messages that a bridge has not forwarded because they would loop between the brokers."},
		{Name: "bridge_waiting", OID: "11.9", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "Waiting", Column: 14, Kind: metric.KindGauge,
			Help: "Messages queued for the remote broker."},
		{Name: "bridge_inflight", OID: "11.10", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "InFlight", Column: 15, Kind: metric.KindGauge,
			Help: "Messages sent to the remote broker and not acknowledged."},
		{Name: "bridge_up", OID: "11.11", Unit: "bridges", Instrument: &p.rows, Table: &table, Field: "Up", Column: 16, Kind: metric.KindGauge,
			Help: "Bridges that are connected to the remote broker and have all their subscriptions. Each node of a cluster shows the state of the active node."},
		{Name: "bridge_oldest_seconds", OID: "11.12", Unit: "seconds", Instrument: &p.rows, Table: &table, Field: "OldestSeconds", Column: 17, Kind: metric.KindGauge,
			Help: "Age of the oldest message that is queued for the remote broker, 0 if there is none."},
		{Name: "bridge_dead_letters", OID: "11.13", Unit: "messages", Instrument: &p.rows, Table: &table, Field: "DeadLetters", Column: 18, Kind: metric.KindGauge,
			Help: "Messages in the dead-letter spool of a bridge, which one of the brokers did not accept."},
		{Name: "bridge_errors", OID: "11.14", Unit: "errors", Instrument: &p.rows, Table: &table, Field: "Errors", Column: 19,
			Help: "Failed and lost connections, refused subscriptions and rejected messages of a bridge."},
	}
}

// AlarmDown is the alarm bridge_down.
var AlarmDown = alarm.New(alarm.Entry{Text: "bridge_down", Number: 65, Severity: alarm.Warning, Subject: "bridge",
	Help:    "A bridge does not work. It has failed to connect, to stay connected, to get one of its subscriptions, or to have any message accepted, for over half a minute. Its messages are queued in its spool. Clears when it is up (after unstable connections, when it has stayed connected for a minute) and its messages are accepted, or when it is removed.",
	Remedy:  "repair the remote broker or the network to it; the command reconnects immediately",
	Command: "bridge start name=SUBJECT"})

// AlarmIncomplete is the alarm bridge_incomplete.
var AlarmIncomplete = alarm.New(alarm.Entry{Text: "bridge_incomplete", Number: 66, Severity: alarm.Warning, Subject: "bridge",
	Help:    "The nodes of a cluster disagree about a bridge. One lacks it, or has other patterns than the active node. Each node queues the messages that are published on it, and any node can become the active one, so some messages are not forwarded. Clears when the nodes agree.",
	Remedy:  "give the bridge the same settings on all nodes",
	Command: "bridge show"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmDown, AlarmIncomplete} }
