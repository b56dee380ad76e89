package metric

import "time"

// ListenerRow is one listener.
type ListenerRow struct {
	Name, Kind, Address, State, Mountpoint string
	CertificateEnd                         time.Time // zero = it has none

	Connections, Maximum int64 // connections; 0 = no maximum
	Accepted             int64 // connections since it was opened
	CertificateDays      int64 // whole days, below 0 when it has ended; None = it has none
}

// ExporterRow is one target that metrics or notifications are sent to.
type ExporterRow struct {
	Kind, Name, Address, State, Error string
	// Sent, Dropped and Errors count points of Graphite, notifications of SNMP.
	Sent, Dropped, Errors int64
	Waiting               int64 // that wait to be sent
}

// AlarmRow is one active alarm.
type AlarmRow struct {
	Name, Subject, Severity, Text string
	Since                         time.Time
	Active                        int64 // 1
}

// SlowSubscriberRow is a connected client for which messages wait.
type SlowSubscriberRow struct {
	Mountpoint, ClientID string
	Wait                 int64 // seconds
	Queued, Inflight     int64 // messages
}

// WatchedClientRow is a client whose absence raises an alarm.
type WatchedClientRow struct {
	Mountpoint, ClientID      string
	State, Reason, Node, Rule string
	Since                     time.Time
}

// ResourceRow is the usage of one resource.
type ResourceRow struct {
	Name    string
	Percent int64 // of its limit
}

var listenerEntries = []Entry{
	{Name: "listener_connections", Field: "Listeners.Connections", Labels: []string{"listener"}, Table: "listener", Column: 7, Kind: KindGauge, Unit: "connections", OID: "14.1", Help: "Connections of a listener."},
	{Name: "listener_max_connections", Field: "Listeners.Maximum", Labels: []string{"listener"}, Table: "listener", Column: 8, Kind: KindGauge, Unit: "connections", OID: "14.2", Help: "Connection limit of a listener, 0 = none."},
	{Name: "listener_accepted", Field: "Listeners.Accepted", Labels: []string{"listener"}, Table: "listener", Column: 9, Unit: "connections", noReset: true, OID: "14.3", Help: "Connections a listener has accepted since it was opened."},
	{Name: "listener_certificate_days", Field: "Listeners.CertificateDays", Labels: []string{"listener"}, Table: "listener", Column: 10, Kind: KindGauge, Unit: "days", Minimum: true, OID: "14.4", Help: "Whole days until a listener's certificate expires, below 0 when it has expired; without labels the minimum of all. Absent when no listener has a certificate."},
}

var exporterEntries = []Entry{
	{Name: "exporter_sent", Field: "Exporters.Sent", Labels: []string{"exporter", "target"}, Table: "exporter", Column: 6, Unit: "items", noReset: true, OID: "15.1", Help: "Points of metrics (Graphite) and notifications (SNMP) sent to a target."},
	{Name: "exporter_dropped", Field: "Exporters.Dropped", Labels: []string{"exporter", "target"}, Table: "exporter", Column: 7, Unit: "items", noReset: true, OID: "15.2", Help: "Points dropped from a full buffer while the target could not be reached, and notifications that the target did not acknowledge, including retries, or that were replaced before they could be sent."},
	{Name: "exporter_errors", Field: "Exporters.Errors", Labels: []string{"exporter", "target"}, Table: "exporter", Column: 8, Unit: "errors", noReset: true, OID: "15.3", Help: "Attempts to send to a target, or to connect to it, that failed."},
	{Name: "exporter_waiting", Field: "Exporters.Waiting", Labels: []string{"exporter", "target"}, Table: "exporter", Column: 9, Kind: KindGauge, Unit: "items", OID: "15.4", Help: "Points and notifications that a target has not received yet."},
}

var limitEntries = []Entry{
	{Name: "limit_memory_bytes", Field: "LimitMemory", Kind: KindGauge, Unit: "bytes", OID: "17.1", Help: "memory_limit in bytes, 0 = none."},
	{Name: "limit_memory_used_bytes", Field: "LimitMemoryUsed", Kind: KindGauge, Unit: "bytes", OID: "17.2", Help: "Memory in use, as memory_limit counts it."},
	{Name: "limit_connections", Field: "LimitConnections", Kind: KindGauge, Unit: "connections", OID: "17.3", Help: "Limit of client connections over all listeners, 0 = none."},
	{Name: "limit_connections_used", Field: "LimitConnectionsUsed", Kind: KindGauge, Unit: "connections", OID: "17.4", Help: "Connections of clients, including those that are not accepted yet."},
	{Name: "limit_descriptors", Field: "LimitDescriptors", Kind: KindGauge, Unit: "descriptors", OID: "17.5", Help: "File descriptors the process may have open, 0 = not known."},
	{Name: "limit_descriptors_used", Field: "LimitDescriptorsUsed", Kind: KindGauge, Unit: "descriptors", OID: "17.6", Help: "File descriptors the process has open (Linux)."},
	{Name: "limit_disk_free_bytes", Field: "LimitDiskFree", Kind: KindGauge, Unit: "bytes", OID: "17.7", Help: "Space that min_free_disk keeps free on the disk of data_dir."},
	{Name: "limit_disk_available_bytes", Field: "LimitDiskAvailable", Kind: KindGauge, Unit: "bytes", OID: "17.8", Help: "Free space on the disk of data_dir."},
	{Name: "limit_used_percent", Field: "Resources.Percent", Labels: []string{"resource"}, Table: "resource", Column: 2, Kind: KindGauge, Unit: "percent", Maximum: true, OID: "17.9", Help: "Usage of a resource as a percentage of its limit; without labels the maximum of all. The disk is at 100 when only min_free_disk is left."},
}
