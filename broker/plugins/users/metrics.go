package users

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{
		{Name: "users_stored", OID: "23.1", Unit: "users", Instrument: &p.userCount,
			Help: "Users of the plugin users, in all mountpoints."},
		{Name: "users_roles", OID: "23.2", Unit: "roles", Instrument: &p.roleCount,
			Help: "Roles of the plugin users, in all mountpoints."},
		{Name: "dynamic_security_commands", OID: "23.3", Unit: "commands", Instrument: &p.requests,
			Help: "Commands of Mosquitto's dynamic security protocol that were answered."},
		{Name: "dynamic_security_errors", OID: "23.4", Unit: "commands", Instrument: &p.failedRequests,
			Help: "Commands of Mosquitto's dynamic security protocol that were answered with an error."},
	}
}

// AlarmImportFailed is the alarm users_import_failed.
var AlarmImportFailed = alarm.New(alarm.Entry{Text: "users_import_failed", Number: 85, Severity: alarm.Critical, Subject: "file",
	Help:    "A dynamic security file has not been imported. The users in users.dynamic_security_file cannot connect. Clears when the import succeeds.",
	Remedy:  "fix what the alarm names; the broker tries again every 5 seconds",
	Command: "doctor"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmImportFailed} }
