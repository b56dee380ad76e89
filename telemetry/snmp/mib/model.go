package mib

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Module is LUNEMQ-MIB for the metrics and alarms of one program. Immutable.
type Module struct {
	entries []metric.Entry
	tables  []metric.Table
	alarms  []alarm.Name
}

// New returns the module with those metrics, tables and alarms that have numbers.
func New(metrics *metric.Schema, alarms []alarm.Name) *Module {
	return &Module{
		entries: slices.DeleteFunc(slices.Clone(metrics.Entries), func(e metric.Entry) bool { return e.OID == "" }),
		tables:  slices.DeleteFunc(slices.Clone(metrics.Tables), func(t metric.Table) bool { return t.OID == "" }),
		alarms:  slices.DeleteFunc(slices.Clone(alarms), func(n alarm.Name) bool { return n.Entry().Number == 0 }),
	}
}

// object is one object type of the MIB. Immutable.
type object struct {
	name   string // "lmqSocketOpen"
	oid    string // below the enterprise's objects (.1): "1.1", "14.100.1.3"
	syntax string // of the SYNTAX clause
	access string
	units  string
	help   string
	group  string // of the conformance groups, "" for what is not accessible
	// index are the names in the INDEX clause, for rows only. row is the type of the row, for
	// tables and rows.
	index []string
	row   string
	area  string // the area's first sub-identifier
}

// description is the object's text in the MIB.
//
// Spec: RFC 2578 §7.1.10 (discontinuities of counters).
func (o *object) description() string {
	if o.syntax != "Counter64" {
		return o.help
	}
	return o.help + " Discontinuities: " + objectName("discontinuity_time") + ", and where its row is recreated."
}

// Texts of the ACCESS clause.
const (
	readOnly  = "read-only"
	noAccess  = "not-accessible"
	forNotify = "accessible-for-notify"
)

// area is a branch below the enterprise's objects. Immutable.
type area struct {
	number int
	name   string
	help   string
}

// areas are all branches, including reserved ones. A number never changes its meaning.
var areas = []area{
	{1, "Sockets", "network connections"}, {2, "Mqtt", "MQTT packets"}, {3, "Queues", "queues and sessions"},
	{4, "Router", "routing of messages"}, {5, "Retained", "retained messages"}, {6, "Process", "the process and its host"},
	{7, "Store", "the store of sessions and messages"}, {8, "Hooks", "hooks, files they read, configuration"},
	{9, "Balance", "message accounting"}, {10, "Cluster", "nodes and links of the cluster"},
	{11, "Bridges", "bridges to other brokers"}, {12, "Webhooks", "webhooks"},
	{13, "Scripts", "Lua scripts"}, {14, "Listeners", "listeners"}, {15, "Exporters", "targets of metrics and notifications"},
	{16, "Alarms", "alarms"}, {17, "Limits", "configured limits and their usage"}, {18, "Node", "the node itself"},
	{19, "Histograms", "distributions of durations"}, {20, "Notify", "what notifications carry"},
	{21, "Records", "records that all nodes share"}, {22, "Tenants", "tenants"}, {23, "Users", "users and roles"},
	{24, "Jwt", "authentication with JSON Web Tokens"}, {25, "Ldap", "authentication with LDAP"}, {26, "Bans", "bans"},
	{27, "Spools", "spools"}, {28, "Delayed", "delayed messages"}, {29, "Sinks", "sinks and sources"},
	{30, "Custom", "metrics that scripts and topic_metric define"},
	{31, "Streams", "streams"}, {32, "WorkQueues", "work queues"}, {33, "Sparkplug", "Sparkplug B"},
	{34, "Probe", "the delivery probe"},
	{35, "Presence", "client events and presence"},
}

// camel joins words with underscores, hyphens or spaces between them: "Socket"
// and "Open" of socket_open.
func camel(text string) string {
	var b strings.Builder
	for _, word := range strings.FieldsFunc(text,
		func(r rune) bool { return r == '_' || r == ' ' || r == '-' || r == '.' }) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// objectName returns an object's name, shortened to the 32 characters that smilint accepts.
func objectName(words string) string {
	name := "lmq" + camel(words)
	for _, cut := range [][2]string{{"Microseconds", "Micros"}, {"Initialized", "Init"}, {"Webhooks", "Wh"}, {"BytesSent", "Bytes"}, {"MqttConnack", "Connack"}, {"Protocol", "Proto"}, {"Megabytes", "MB"}} {
		if len(name) > 32 {
			name = strings.Replace(name, cut[0], cut[1], 1)
		}
	}
	return name
}

// enumLabel returns the label of an enumeration's value: "oldVersion" of "old
// version", "v5" of "5".
func enumLabel(text string) string {
	switch c := camel(text); {
	case c == "":
		return "unknown"
	case c[0] >= '0' && c[0] <= '9':
		return "v" + c
	default:
		return strings.ToLower(c[:1]) + c[1:]
	}
}

// enumeration returns the syntax of an enumeration of the words, numbered by their indexes.
func enumeration(words []string) string {
	var list []string
	for i, w := range words {
		if w != "" || i == 0 {
			list = append(list, fmt.Sprintf("%s(%d)", enumLabel(w), i))
		}
	}
	return "INTEGER { " + strings.Join(list, ", ") + " }"
}

// syntaxOf returns the syntax of a metric's values.
func syntaxOf(e *metric.Entry) string {
	switch {
	case e.Kind != metric.KindGauge:
		return "Counter64"
	case e.Unit == "days":
		return "Integer32"
	case e.Unit == "bytes":
		return gauge64
	}
	return "Gauge32"
}

// objects returns all object types, ordered by OID.
func (m *Module) objects() []object {
	var all []object
	all = append(all, nodeObjects()...)
	for _, e := range m.entries {
		units, help := unitsAndHelp(&e)
		if e.Kind != metric.KindHistogram && e.Labels != nil && !e.Minimum && !e.Maximum {
			help += " The sum of all rows."
		}
		all = append(all, object{name: scalarName(&e), oid: e.OID, syntax: syntaxOf(&e), access: readOnly,
			units: units, help: help})
		if syntaxOf(&e) == gauge64 {
			all = append(all, object{name: megabytesName(&e), oid: megabytesOID(e.OID), syntax: "Gauge32",
				access: readOnly, units: "megabytes", help: help + " In megabytes of 1048576 bytes."})
		}
	}
	for _, t := range m.tables {
		all = append(all, m.tableObjects(&t)...)
	}
	all = append(all, m.packetTypeObjects()...)
	all = append(all, histogramObjects()...)
	all = append(all, notifyObjects()...)
	all = append(all, customObjects()...)
	for i := range all {
		o := &all[i]
		o.area, _, _ = strings.Cut(o.oid, ".")
		if o.access != noAccess {
			o.group = "lmq" + areaNamed(o.area) + "Group"
		}
	}
	slices.SortFunc(all, func(a, b object) int { return compareOIDs(a.oid, b.oid) })
	return all
}

// gauge64 is the syntax of gauges in bytes. Most tools treat it as a counter, so that each such scalar exists
// in megabytes, too.
const gauge64 = "LmqGauge64"

// megabytesOID returns the OID in megabytes of the scalar AREA.NUMBER.
func megabytesOID(oid string) string {
	place := numbers(oid)
	return fmt.Sprintf("%d.%d", place[0], place[1]+200)
}

func megabytesName(e *metric.Entry) string {
	return objectName(strings.TrimSuffix(e.Name, "_bytes") + "_megabytes")
}

// unitsAndHelp returns unit and description of a metric's value. The value of a histogram is its number of
// observations.
func unitsAndHelp(e *metric.Entry) (units, help string) {
	if e.Kind == metric.KindHistogram {
		return "observations", "Number of observations: " + lowered(e.Help)
	}
	return e.Unit, e.Help
}

// scalarName returns the name of a metric's scalar, which differs from that of
// its column in a table.
func scalarName(e *metric.Entry) string {
	switch {
	case e.Table == "" || !strings.HasPrefix(e.Name, e.Table+"_"):
		return objectName(e.Name)
	case e.Minimum:
		return objectName(e.Name + "_least")
	case e.Maximum:
		return objectName(e.Name + "_max")
	}
	return objectName(e.Name + "_total")
}

func lowered(s string) string { return strings.ToLower(s[:1]) + s[1:] }

func areaNamed(number string) string {
	n, _ := strconv.Atoi(number)
	return areas[n-1].name
}

// compareOIDs compares in the order of walks.
func compareOIDs(a, b string) int { return slices.Compare(numbers(a), numbers(b)) }

// numbers returns the sub-identifiers of a dotted text.
func numbers(oid string) []uint32 {
	list := make([]uint32, 0, 32)
	n := uint32(0)
	for i := range len(oid) {
		if oid[i] == '.' {
			list = append(list, n)
			n = 0
			continue
		}
		n = n*10 + uint32(oid[i]-'0')
	}
	return append(list, n)
}

// table returns a table with its row and the columns of its index.
func table(name, oid, help string, index []object) []object {
	row := "Lmq" + camel(name) + "Entry"
	names := make([]string, len(index))
	for i, c := range index {
		names[i] = c.name
	}
	return append([]object{
		{name: "lmq" + camel(name) + "Table", oid: oid, syntax: "SEQUENCE OF " + row, access: noAccess, help: help, row: row},
		{name: "lmq" + camel(name) + "Entry", oid: oid + ".1", syntax: row, access: noAccess, help: "One row.", index: names, row: row},
	}, index...)
}

// column returns a column of a table.
func column(tableName, name, oid string, number int, syntax, access, units, help string) object {
	return object{name: objectName(tableName + " " + name), oid: fmt.Sprintf("%s.1.%d", oid, number), syntax: syntax,
		access: access, units: units, help: help}
}

// nameColumns is the difference between the numbers of an index column and of its copy as a text. The index is
// not accessible, and most tools name a row by a column.
const nameColumns = 100

// textColumn returns the OID of the copy of the index column AREA.N.1.C.
func textColumn(oid string) string {
	place := numbers(oid)
	return fmt.Sprintf("%d.%d.1.%d", place[0], place[1], place[len(place)-1]+nameColumns)
}

// tableObjects returns the objects of a table of the catalogue.
func (m *Module) tableObjects(t *metric.Table) []object {
	var index []object
	if t.ByMetric {
		index = append(index, column(t.Name, "metric", t.OID, 1, m.metricsOf(t), noAccess, "", "The metric that the row belongs to."))
	}
	for _, c := range t.Index {
		syntax := "LmqText (SIZE (0.." + strconv.Itoa(metric.IndexLimit) + "))"
		switch {
		case c.Words != nil:
			syntax = enumeration(c.Words)
		case t.ByMetric:
			syntax = "Unsigned32 (0..255)"
		}
		index = append(index, column(t.Name, c.Name, t.OID, c.Number, syntax, noAccess, "", c.Help))
	}
	all := table(t.Name, t.OID, t.Help, index)
	if !t.ByMetric {
		for _, c := range t.Index {
			name := c.Name + " name"
			if c.Name == t.Name {
				name = "name"
			}
			all = append(all, column(t.Name, name, t.OID, nameColumns+c.Number, "LmqText", readOnly, "", c.Help))
		}
	}
	for _, c := range t.Facts {
		syntax := "LmqText"
		switch {
		case c.Words != nil:
			syntax = enumeration(c.Words)
		case c.Time:
			syntax = "DateAndTime"
		case c.Integer:
			syntax = gauge64
		}
		all = append(all, column(t.Name, c.Name, t.OID, c.Number, syntax, readOnly, "", c.Help))
	}
	if t.ByMetric {
		return append(all, column(t.Name, "count", t.OID, t.Number, "Counter64", readOnly, "", "Number of packets or errors."))
	}
	for _, e := range m.entries {
		if e.Table == t.Name {
			short := strings.TrimPrefix(e.Name, t.Name+"_")
			if t.Name == "script_hook" {
				short = strings.TrimPrefix(e.Name, "script_")
			}
			units, help := unitsAndHelp(&e)
			all = append(all, column(t.Name, short, t.OID, e.Column, syntaxOf(&e), readOnly, units, help))
		}
	}
	return all
}

// metricsOf returns the enumeration of the metrics of a ByMetric table, by their numbers.
func (m *Module) metricsOf(t *metric.Table) string {
	var words []string
	for _, e := range m.entries {
		if e.Table == t.Name {
			_, number, _ := strings.Cut(e.OID, ".")
			n, _ := strconv.Atoi(number)
			for len(words) <= n {
				words = append(words, "")
			}
			words[n] = strings.TrimPrefix(e.Name, "mqtt_")
		}
	}
	return enumeration(words)
}

// cleared is the severity of an alarm that has ended.
const cleared = "cleared"

// severities are those of notifications, by their numbers.
var severities = []string{"", cleared, "information", alarm.Warning.String(), alarm.Critical.String()}
