package metric

// Kind is the kind of a metric.
type Kind uint8

// Kinds of metrics.
const (
	KindCounter   Kind = iota // rises until the process ends or it is reset
	KindGauge                 // rises and falls
	KindHistogram             // a Distribution
)

// String returns "counter", "gauge" or "histogram".
func (k Kind) String() string { return [...]string{"counter", "gauge", "histogram"}[k] }

// Entry declares one metric. Immutable.
type Entry struct {
	// Name is the metric's name in all exporters, VerneMQ's where it has one;
	// words are separated by underscores.
	Name string
	// Field is the instrument: the name of a field of Broker, Gauges or Custom, or of
	// the process statistics that the package reads itself. INSTRUMENT.FIELD
	// is a field of the rows of a Rows or a Vector; of Connacks it is the packets with
	// one return code, by its name. For a metric of a plugin it is Definition.Field.
	Field string
	Kind  Kind
	Unit  string // what one unit is: "packets", "bytes", "microseconds"
	// Labels are the names of the labels that rows of this metric may carry.
	Labels []string
	Help   string
	// OID is the suffix below the enterprise's objects, AREA.NUMBER, where the sum
	// over labels is. Areas: 1 sockets, 2 mqtt, 3 queue, 4 router, 5 retain, 6
	// system, 7 store, 8 hooks and files, 9 balance, 10 cluster, 11 bridges, 12 webhooks,
	// 13 scripts, 14 listeners, 15 exporters, 16 alarms, 17 limits, 18 the node, 19 histograms,
	// 20 notifications, 21 shared records, 22 tenants, 23 users, 24 JWT, 25 LDAP, 26 bans, 27 spools, 28 delayed
	// messages, 29 sinks, 30 custom metrics, 31 streams, 32 work queues, 33 Sparkplug, 34 the probe,
	// 35 client events and presence.
	// Once published it never changes its meaning; a number of a removed metric is never reused.
	// It is "" for a metric of a plugin that is not in the MIB.
	OID string
	// Table and Column are where the rows of a metric with labels are.
	Table  string
	Column int
	// With Minimum or Maximum, the metric without labels is that of its rows, not their sum.
	Minimum, Maximum bool
	// codes are the reason codes that the standard permits for the packet.
	codes []uint8
	// noReset: "metrics reset" leaves it alone.
	noReset bool

	table      *Table      // the declaration of Table
	instrument any         // of a plugin
	enabled    func() bool // see Definition.Enabled
}

var (
	byVersion = []string{"mqtt_version"}
	byReason  = []string{"mqtt_version", "reason_code"}
	byReturn  = []string{"mqtt_version", "reason_code", "return_code"}
)

// coreEntries returns the declarations of the metrics of the core and the cluster, ordered by area and number.
func coreEntries() []Entry {
	var all []Entry
	for _, area := range [][]Entry{
		socketEntries, mqttEntries, queueEntries, routerEntries, retainEntries,
		systemEntries, storeEntries, hookEntries, balanceEntries, clusterEntries,
		listenerEntries, exporterEntries, alarmEntries, limitEntries, recordsEntries, spoolEntries,
		customEntries,
	} {
		all = append(all, area...)
	}
	for i := range all {
		all[i].table = tableNamed(all[i].Table)
	}
	return all
}
