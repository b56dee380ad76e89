package ldap

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

type metrics struct {
	accepted, refused, unknown, unchecked metric.Counter
}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	m := &p.metrics
	return []metric.Definition{
		{Name: "ldap_accepted", OID: "25.1", Unit: "logins", Instrument: &m.accepted, Help: "Logins that the LDAP directory has accepted."},
		{Name: "ldap_refused", OID: "25.2", Unit: "logins", Instrument: &m.refused, Help: "Logins of users in the LDAP directory that were refused, mostly for a wrong password."},
		{Name: "ldap_unknown", OID: "25.3", Unit: "logins", Instrument: &m.unknown, Help: "Logins with a user name that the LDAP directory does not have; the next plugin decides."},
		{Name: "ldap_unchecked", OID: "25.4", Unit: "logins", Instrument: &m.unchecked, Help: "Logins that could not be checked because no LDAP server answered."},
	}
}

// The alarms of the plugin.
var (
	AlarmUnavailable = alarm.New(alarm.Entry{Text: "ldap_unavailable", Number: 89, Severity: alarm.Critical,
		Help:    "No LDAP server can check logins. Connected clients stay; new ones are disconnected and can retry. Clears when a server answers.",
		Remedy:  "repair the directory or the way to it, or correct the ldap setting that the alarm names",
		Command: "doctor"})
	AlarmServerDown = alarm.New(alarm.Entry{Text: "ldap_server_down", Number: 90, Severity: alarm.Warning, Subject: "server",
		Help:    "One of several LDAP servers has failed. Logins use the others. Clears when it answers.",
		Remedy:  "repair the server, or remove it from ldap.url",
		Command: "doctor"})
)

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmUnavailable, AlarmServerDown} }
