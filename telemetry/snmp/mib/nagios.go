package mib

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// check is a command for Nagios and Icinga, which runs check_snmp. Immutable.
type check struct {
	name, object  string
	warn, crit    string // acceptable ranges; "" = none
	label, remark string
}

var checks = []check{
	{"ready", "lmqReady", "", "1:1", "ready", "Critical unless the broker serves clients."},
	{"alarms", "lmqWorstSeverity", "0:2", "0:3", "severity", "Follows the severity of the worst alarm; lunemq-admin alarm show lists the alarms."},
	{"connections", "lmqLimitConnectionsUsed", "", "0:", "connections",
		"Client connections, for graphs. Without a threshold, check_snmp would also report OK for an agent that has no such object."},
}

// instance returns the OID of a scalar.
func (m *Module) instance(enterprise agent.OID, name string) string {
	all := m.objects()
	i := slices.IndexFunc(all, func(o object) bool { return o.name == name })
	return fmt.Sprintf(".%s.%s.0", enterprise.Append(1), all[i].oid)
}

const nagiosHead = `# Commands for Nagios, Naemon and Icinga 1. They ask the SNMP agent of LuneMQ.
# The host has how to reach it, for version 3 or 2c:
#
#   define host {
#       host_name  broker1
#       address    192.0.2.1
#       _LUNEMQ    -p 1161 -P 3 -L authPriv -U noc -a SHA-256 -A AUTH-PASSPHRASE -x AES -X PRIV-PASSPHRASE
#   }
#   define service {
#       host_name            broker1
#       service_description  LuneMQ alarms
#       check_command        check_lunemq_alarms
#       use                  generic-service
#   }
`

// WriteNagios prints commands for Nagios.
func (m *Module) WriteNagios(w io.Writer, enterprise agent.OID) error {
	var b strings.Builder
	b.WriteString(nagiosHead)
	for _, c := range checks {
		limits := ""
		for _, l := range [][2]string{{" -w ", c.warn}, {" -c ", c.crit}} {
			if l[1] != "" {
				limits += l[0] + l[1]
			}
		}
		fmt.Fprintf(&b, "\n# %s\ndefine command {\n    command_name  check_lunemq_%s\n    command_line  $USER1$/check_snmp -H $HOSTADDRESS$ $_HOSTLUNEMQ$ -o %s -l %s%s\n}\n",
			c.remark, c.name, m.instance(enterprise, c.object), c.label, limits)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

const icingaHead = `// Commands for Icinga 2. They ask the SNMP agent of LuneMQ by version 3. The host
// has the user and the passphrases:
//
//   vars.snmpv3_user = "noc"
//   vars.snmpv3_auth_alg = "SHA-256"
//   vars.snmpv3_auth_key = "AUTH-PASSPHRASE"
//   vars.snmpv3_priv_key = "PRIV-PASSPHRASE"
//   vars.lunemq = true
`

// WriteIcinga prints commands and services for Icinga 2.
func (m *Module) WriteIcinga(w io.Writer, enterprise agent.OID) error {
	var b strings.Builder
	b.WriteString(icingaHead)
	for _, c := range checks {
		fmt.Fprintf(&b, "\n// %s\nobject CheckCommand \"lunemq-%s\" {\n  import \"snmpv3\"\n  vars.snmpv3_port = 1161\n  vars.snmpv3_oid = %q\n  vars.snmpv3_label = %q\n",
			c.remark, c.name, m.instance(enterprise, c.object), c.label)
		for _, l := range [][2]string{{"warn", c.warn}, {"crit", c.crit}} {
			if l[1] != "" {
				fmt.Fprintf(&b, "  vars.snmpv3_%s = %q\n", l[0], l[1])
			}
		}
		fmt.Fprintf(&b, "}\n\napply Service \"lunemq-%s\" {\n  check_command = \"lunemq-%s\"\n  check_interval = 1m\n  assign where host.vars.lunemq\n}\n", c.name, c.name)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
