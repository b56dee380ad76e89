package mib

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// revision is the day of the last change of the module's objects, which is that of
// testdata/objects.txt.
const revision = "202612280000Z"

// head is the text before the objects.
const head = `LUNEMQ-MIB DEFINITIONS ::= BEGIN

-- Objects of LuneMQ, an MQTT broker, below %[1]s.
-- For another snmp.enterprise_oid, lunemq-admin mib prints this module with it.

IMPORTS
    MODULE-IDENTITY, OBJECT-TYPE, NOTIFICATION-TYPE,
    Counter64, Gauge32, Integer32, TimeTicks, Unsigned32%[4]s
        FROM SNMPv2-SMI
%[5]s    TEXTUAL-CONVENTION, DateAndTime, TruthValue
        FROM SNMPv2-TC
    MODULE-COMPLIANCE, OBJECT-GROUP, NOTIFICATION-GROUP
        FROM SNMPv2-CONF;

lunemq MODULE-IDENTITY
    LAST-UPDATED "%[2]s"
    ORGANIZATION "LuneMQ"
    CONTACT-INFO "The issue tracker of the project LuneMQ."
    DESCRIPTION
        "What operators may see of the MQTT broker LuneMQ. Objects
        are numbered by areas; an object, once published, keeps its
        OID and its meaning."
    REVISION "%[2]s"
    DESCRIPTION
        "First version."
    ::= %[3]s

LmqText ::= TEXTUAL-CONVENTION
    DISPLAY-HINT "255t"
    STATUS       current
    DESCRIPTION
        "A text in UTF-8. One that is longer is cut."
    SYNTAX       OCTET STRING (SIZE (0..255))

LmqGauge64 ::= TEXTUAL-CONVENTION
    DISPLAY-HINT "d"
    STATUS       current
    DESCRIPTION
        "A gauge of 64 bits: it rises and falls, although its base
        type is a counter's, as that of CounterBasedGauge64 of
        RFC 2856 is."
    SYNTAX       Counter64

lunemqNotifications OBJECT IDENTIFIER ::= { lunemq 0 }
lunemqObjects       OBJECT IDENTIFIER ::= { lunemq 1 }
lunemqConformance   OBJECT IDENTIFIER ::= { lunemq 2 }

`

// Write prints the module for an enterprise's OID.
func (m *Module) Write(w io.Writer, enterprise agent.OID) error {
	var b strings.Builder
	place, more, from := parent(enterprise)
	fmt.Fprintf(&b, head, enterprise, revision, place, more, from)
	all := m.objects()
	for _, a := range areas {
		fmt.Fprintf(&b, "-- Area %d: %s\n\nlmq%s OBJECT IDENTIFIER ::= { lunemqObjects %d }\n\n", a.number, a.help, a.name, a.number)
		for _, o := range all {
			if o.area == fmt.Sprint(a.number) {
				o.write(&b, all)
			}
		}
	}
	m.writeNotifications(&b)
	m.writeConformance(&b, all)
	b.WriteString("END\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// enterprises is 1.3.6.1.4.1, and playpen net-snmp's root for experiments.
var (
	enterprises = agent.OID{1, 3, 6, 1, 4, 1}
	playpen     = enterprises.Append(8072, 9999, 9999)
)

// parent returns the value of the module's identity, and the necessary imports from SNMPv2-SMI and
// from another module.
func parent(oid agent.OID) (place, more, from string) {
	words := func(o agent.OID) string { return strings.ReplaceAll(o.String(), ".", " ") }
	switch {
	case len(oid) > len(playpen) && oid.HasPrefix(playpen):
		return "{ netSnmpPlaypen " + words(oid[len(playpen):]) + " }", "", "    netSnmpPlaypen\n        FROM NET-SNMP-MIB\n"
	case len(oid) > len(enterprises) && oid.HasPrefix(enterprises):
		return "{ enterprises " + words(oid[len(enterprises):]) + " }", ", enterprises", ""
	}
	return "{ " + words(oid) + " }", "", ""
}

// write prints one object type; a row is followed by its SEQUENCE.
func (o *object) write(b *strings.Builder, all []object) {
	fmt.Fprintf(b, "%s OBJECT-TYPE\n    SYNTAX      %s\n", o.name, syntaxText(o.syntax))
	if o.units != "" {
		fmt.Fprintf(b, "    UNITS       %q\n", o.units)
	}
	fmt.Fprintf(b, "    MAX-ACCESS  %s\n    STATUS      current\n    DESCRIPTION\n%s\n", o.access, quoted(o.description()))
	if o.index != nil {
		fmt.Fprintf(b, "    INDEX       { %s }\n", strings.Join(o.index, ", "))
	}
	fmt.Fprintf(b, "    ::= { %s }\n\n", o.place(all))
	if o.index == nil {
		return
	}
	fmt.Fprintf(b, "%s ::= SEQUENCE {\n", o.row)
	var columns []string
	for i := range all {
		if c := &all[i]; strings.HasPrefix(c.oid, o.oid+".") {
			syntax, _, _ := strings.Cut(c.syntax, " {")
			syntax, _, _ = strings.Cut(syntax, " (")
			columns = append(columns, fmt.Sprintf("    %-32s %s", c.name, syntax))
		}
	}
	b.WriteString(strings.Join(columns, ",\n") + "\n}\n\n")
}

// place returns PARENT NUMBER.
func (o *object) place(all []object) string {
	dot := strings.LastIndexByte(o.oid, '.')
	above, number := o.oid[:dot], o.oid[dot+1:]
	if i := slices.IndexFunc(all, func(p object) bool { return p.oid == above }); i >= 0 {
		return all[i].name + " " + number
	}
	return "lmq" + areaNamed(above) + " " + number
}

// syntaxText breaks a long enumeration into lines.
func syntaxText(s string) string {
	if len(s) < 50 {
		return s
	}
	return strings.ReplaceAll(strings.ReplaceAll(s, "{ ", "{\n                    "), ", ", ",\n                    ")
}

// quoted returns a description, in lines of at most 70 characters. A line of text begins a new one.
func quoted(text string) string {
	text = strings.ReplaceAll(text, `"`, "'")
	lines, line := []string{}, `        "`
	for i, part := range strings.Split(text, "\n") {
		for k, w := range strings.Fields(part) {
			if len(line)+len(w) > 70 || i > 0 && k == 0 {
				lines, line = append(lines, strings.TrimRight(line, " ")), "        "
			}
			line += w + " "
		}
	}
	return strings.Join(append(lines, strings.TrimRight(line, " ")+`"`), "\n")
}

// writeNotifications prints the notification types. snmpttconvertmib takes a ticket's severity from the comment
// and its text from the first line of the description.
func (m *Module) writeNotifications(b *strings.Builder) {
	b.WriteString("-- Notifications\n\n")
	for _, n := range m.notifications() {
		fmt.Fprintf(b, "%s NOTIFICATION-TYPE\n    OBJECTS     { %s }\n    STATUS      current\n    DESCRIPTION\n%s\n    --#SEVERITY %s\n    ::= { lunemqNotifications %d }\n\n",
			n.name, strings.Join(notificationObjectNames(), ", "), quoted(n.help), snmpttSeverity(n), n.number)
	}
}

// notificationObjectNames returns the objects of each notification.
func notificationObjectNames() (names []string) {
	for _, o := range notifyObjects() {
		names = append(names, o.name)
	}
	return append(names, nodeObjects()[1].name)
}

func (m *Module) writeConformance(b *strings.Builder, all []object) {
	b.WriteString("-- Conformance\n\nlunemqCompliances OBJECT IDENTIFIER ::= { lunemqConformance 1 }\nlunemqGroups      OBJECT IDENTIFIER ::= { lunemqConformance 2 }\n\n")
	var groups, bodies []string
	for _, a := range areas {
		var members []string
		for _, o := range all {
			if o.group != "" && o.area == fmt.Sprint(a.number) {
				members = append(members, o.name)
			}
		}
		if members == nil {
			continue
		}
		name := "lmq" + a.name + "Group"
		groups = append(groups, name)
		bodies = append(bodies, fmt.Sprintf("%s OBJECT-GROUP\n    OBJECTS {\n        %s\n    }\n    STATUS      current\n    DESCRIPTION\n%s\n    ::= { lunemqGroups %d }\n\n",
			name, strings.Join(members, ",\n        "), quoted("Objects about "+a.help+"."), a.number))
	}
	var names []string
	for _, n := range m.notifications() {
		names = append(names, n.name)
	}
	groups = append(groups, "lmqNotificationsGroup")
	fmt.Fprintf(b, "lunemqCompliance MODULE-COMPLIANCE\n    STATUS      current\n    DESCRIPTION\n        \"What every LuneMQ shows.\"\n    MODULE\n    MANDATORY-GROUPS {\n        %s\n    }\n    ::= { lunemqCompliances 1 }\n\n",
		strings.Join(groups, ",\n        "))
	for _, body := range bodies {
		b.WriteString(body)
	}
	fmt.Fprintf(b, "lmqNotificationsGroup NOTIFICATION-GROUP\n    NOTIFICATIONS {\n        %s\n    }\n    STATUS      current\n    DESCRIPTION\n        \"All notifications.\"\n    ::= { lunemqGroups 100 }\n\n",
		strings.Join(names, ",\n        "))
}
