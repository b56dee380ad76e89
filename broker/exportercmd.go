package broker

import (
	"context"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// exporterTargets returns the targets of all plugins that are an Exporter.
func (b *Broker) exporterTargets() (rows []metric.ExporterRow) {
	for _, x := range running[Exporter](&b.plugins) {
		rows = append(rows, x.Targets()...)
	}
	return rows
}

// exporterCommand returns the command exporter show.
func (b *Broker) exporterCommand() admin.Command {
	columns := []string{"exporter", "target", "address", "state", "sent", "waiting", "dropped", "errors", "error"}
	return admin.Command{
		Path: "exporter show", Columns: columns, Scope: admin.ScopeAllByDefault, Settings: true,
		Doc: "Show the targets that metrics and alarms are sent to\n\n" +
			"sent, waiting and dropped count points for Graphite, and notifications for SNMP. error says\n" +
			"why a target is down. SNMP traps are not acknowledged, so their target is up as long as they\n" +
			"can be sent. snmp show has the requests to the SNMP agent.",
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			t := admin.Table{Columns: columns}
			for _, x := range b.exporterTargets() {
				t.Rows = append(t.Rows, []any{x.Kind, x.Name, x.Address, x.State, x.Sent, x.Waiting, x.Dropped, x.Errors, x.Error})
			}
			return t, nil
		},
	}
}
