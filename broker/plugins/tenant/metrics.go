package tenant

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Row is the usage of one tenant on this node. Counters begin when the tenant is added or the broker starts.
type Row struct {
	Mountpoint string

	Connections, Sessions, QueuedBytes, RetainedMessages, RetainedBytes, MemoryBytes int64
	Received, Deliveries, ConnectionsRefused, Throttled, Dropped, RetainRefused      int64
}

// usage returns the rows of one tenant, or of all if only is "".
func usage(host *broker.Host, only string) (rows []Row) {
	all := host.Tenants().All()
	for _, mountpoint := range slices.Sorted(maps.Keys(all)) {
		if only != "" && mountpoint != only || !isTenant(host, mountpoint) {
			continue
		}
		a := all[mountpoint]
		u := host.TenantUsage(mountpoint)
		rows = append(rows, Row{Mountpoint: mountpoint, Connections: u.Connections, Sessions: u.Sessions,
			QueuedBytes: u.QueuedBytes, RetainedMessages: u.RetainedMessages, RetainedBytes: u.RetainedBytes, MemoryBytes: u.MemoryBytes,
			Received: a.Received.Load(), Deliveries: a.Deliveries.Load(), ConnectionsRefused: a.ConnectionsRefused.Load(),
			Throttled: a.Throttled.Load(), Dropped: a.Dropped.Load(), RetainRefused: a.RetainRefused.Load()})
	}
	return rows
}

var table = metric.Table{Name: metric.TenantTable, OID: "22.100", Index: []metric.Column{
	{Name: metric.TenantLabel, Field: "Mountpoint", Number: 1, Help: "Mountpoint of the tenant."},
}, Help: "Tenants: mountpoints with limits and metrics of their own."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	const gauge = metric.KindGauge
	list := []metric.Definition{ // the position gives the OID, so new ones go to the end
		{Name: "tenant_connections", Field: "Connections", Kind: gauge, Unit: "connections", Help: "Connections of a tenant."},
		{Name: "tenant_sessions", Field: "Sessions", Kind: gauge, Unit: "sessions", Help: "Sessions of a tenant, connected or not."},
		{Name: "tenant_queued_bytes", Field: "QueuedBytes", Kind: gauge, Unit: "bytes", Help: "Size of the queued and in-flight messages of a tenant."},
		{Name: "tenant_retained_messages", Field: "RetainedMessages", Kind: gauge, Unit: "messages", Help: "Retained messages of a tenant."},
		{Name: "tenant_retained_bytes", Field: "RetainedBytes", Kind: gauge, Unit: "bytes", Help: "Memory of the retained messages of a tenant."},
		{Name: "tenant_messages_received", Field: "Received", Unit: "messages", Help: "Messages that clients of a tenant have published and the broker has accepted."},
		{Name: "tenant_deliveries", Field: "Deliveries", Unit: "messages", Help: "Deliveries that these messages have caused. Another node counts as one receiver."},
		{Name: "tenant_connections_refused", Field: "ConnectionsRefused", Unit: "connections", Help: "Clients that were refused because of the tenant's max_connections."},
		{Name: "tenant_throttled", Field: "Throttled", Unit: "messages", Help: "Messages after which a publisher had to wait because of the tenant's max_message_rate, or because the tenant congests the node."},
		{Name: "tenant_messages_dropped", Field: "Dropped", Unit: "messages", Help: "Messages for clients of a tenant that were dropped, for any reason."},
		{Name: "tenant_retain_refused", Field: "RetainRefused", Unit: "messages", Help: "Messages that were not retained because of the tenant's max_retained_bytes."},
		{Name: "tenant_memory_bytes", Field: "MemoryBytes", Kind: gauge, Unit: "bytes", Help: "Memory of a tenant that counts towards its max_memory."},
	}
	for i := range list {
		d := &list[i]
		d.Instrument, d.Table, d.OID, d.Column = &p.rows, &table, fmt.Sprint("22.", i+1), i+2
	}
	return list
}
