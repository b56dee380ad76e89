package mib

import (
	"fmt"
	"strconv"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// nodeObjects are the scalars of the node itself.
func nodeObjects() []object {
	var all []object
	for i, o := range []struct{ name, syntax, help string }{
		{"version", "LmqText", "Version of the broker."},
		{"node_name", "LmqText", "Name of the node, from the setting nodename."},
		{"ready", "TruthValue", "Whether the node serves clients and stores what it must, as /health/ready says."},
		{"start_time", "DateAndTime", "When the broker was started."},
		{"snapshot_number", "Counter64", "Number of the snapshot that all values of one walk within a second come from. All exporters show the same values at the same number."},
		{"snapshot_time", "DateAndTime", "When that snapshot was made."},
		{"discontinuity_time", "TimeTicks", "Value of sysUpTime when an operator last reset the counters (metrics reset); 0 if that has not happened since the start."},
		{"worst_severity", enumeration(severities), "Severity of the most urgent alarm that is active; cleared without one."},
	} {
		all = append(all, object{name: objectName(o.name), oid: fmt.Sprintf("18.%d", i+1), syntax: o.syntax,
			access: readOnly, help: o.help})
	}
	return all
}

// packetTypes are the control packets by their numbers.
//
// Spec: MQTT 5.0 §2.1.2.
var packetTypes = []string{"", "connect", "connack", "publish", "puback", "pubrec", "pubrel", "pubcomp", "subscribe", "suback", "unsubscribe", "unsuback", "pingreq", "pingresp", "disconnect", "auth"}

// packetTypeOID is the table of packets by type and version.
const packetTypeOID = "2.101"

func (m *Module) packetTypeObjects() []object {
	versions := m.tables[0].Index[0].Words
	c := func(name string, number int, syntax, access, units, help string) object {
		return column("packet type", name, packetTypeOID, number, syntax, access, units, help)
	}
	all := table("packet type", packetTypeOID, "Packets by type and protocol version, whatever their reason code.", []object{
		c("type", 1, enumeration(packetTypes), noAccess, "", "The control packet."),
		c("version", 2, enumeration(versions), noAccess, "", "The protocol: v4 is MQTT 3.1 and 3.1.1, v5 is 5.0."),
	})
	return append(all,
		c("received", 3, "Counter64", readOnly, "packets", "Packets received."),
		c("sent", 4, "Counter64", readOnly, "packets", "Packets sent."))
}

// The tables of histograms.
const (
	histogramOID = "19.100"
	bucketOID    = "19.101"
)

func histogramObjects() []object {
	var all []object
	text := "LmqText (SIZE (0.." + strconv.Itoa(metric.IndexLimit) + "))"
	for _, t := range []struct{ name, oid, help string }{
		{"histogram", histogramOID, "Distributions of durations in microseconds."},
		{"bucket", bucketOID, "Buckets of the distributions, each with all observations up to its bound."},
	} {
		c := func(name string, number int, syntax, access, units, help string) object {
			return column(t.name, name, t.oid, number, syntax, access, units, help)
		}
		index := []object{
			c("area", 1, "Unsigned32 (1..99)", noAccess, "", "Branch that contains the metric's scalar."),
			c("number", 2, "Unsigned32 (1..99)", noAccess, "", "Number of the metric's scalar there."),
			c("row", 3, text, noAccess, "", "Values of the labels that tell rows of the metric apart, with a slash between two; empty without labels."),
		}
		if t.oid == bucketOID {
			index = append(index, c("index", 4, "Unsigned32 (1..99)", noAccess, "", "Index of the bucket, the one with the lowest bound first."))
			all = append(all, table(t.name, t.oid, t.help, index)...)
			all = append(all,
				c("bound", 5, "LmqText", readOnly, "microseconds", "Largest duration that counts in this bucket, or infinity."),
				c("count", 6, "Counter64", readOnly, "observations", "Observations up to the bound."))
			continue
		}
		all = append(all, table(t.name, t.oid, t.help, index)...)
		all = append(all,
			c("name", 4, "LmqText", readOnly, "", "Name of the metric in other exporters."),
			c("count", 5, "Counter64", readOnly, "observations", "Observations."),
			c("sum", 6, "Counter64", readOnly, "microseconds", "Sum of all durations."),
			c("median", 7, "Gauge32", readOnly, "microseconds", "Median of the last minute; 0 without observations."),
			c("p95", 8, "Gauge32", readOnly, "microseconds", "95th percentile of the last minute; 0 without observations."),
			c("p99", 9, "Gauge32", readOnly, "microseconds", "99th percentile of the last minute; 0 without observations."),
			c("max", 10, "Gauge32", readOnly, "microseconds", "Maximum of the last minute; 0 without observations."))
	}
	return all
}

// Objects of notifications, by their numbers in area 20.
const (
	notifySequence = iota + 1
	notifySeverity
	notifySubject
	notifyText
	notifyTime
)

func notifyObjects() []object {
	var all []object
	for _, o := range []struct {
		number             int
		name, syntax, help string
	}{
		{notifySequence, "notify_sequence", "Unsigned32", "Number of the notification for this receiver since the start of the broker, from 1. One that is sent again has the same number. A gap means that one was lost: lmqAlarmTable has the alarms that are active."},
		{notifySeverity, "notify_severity", enumeration(severities), "How urgent the alarm is; cleared says that the alarm with the same OID and subject is over."},
		{notifySubject, "notify_subject", "LmqText", "What it is about: a file, a listener, a script; empty for the broker itself."},
		{notifyText, "notify_text", "LmqText", "What has happened and what is done about it."},
		{notifyTime, "notify_time", "DateAndTime", "When it happened."},
	} {
		all = append(all, object{name: objectName(o.name), oid: fmt.Sprintf("20.%d", o.number), syntax: o.syntax,
			access: forNotify, help: o.help})
	}
	return all
}
