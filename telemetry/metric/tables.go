package metric

// tables are the tables of the core and the cluster.
var tables = []Table{
	{Name: "packet", OID: "2.100", ByMetric: true, Number: 5, Index: []Column{
		{Name: "mqtt_version", Number: 2, Words: versionWords, Help: "The protocol: v4 is MQTT 3.1 and 3.1.1, v5 is 5.0."},
		{Name: "code", Number: 3, Help: "Reason code of the packet (return code in MQTT 3.x); 0 = none, 255 = any code that the standard does not allow for it."},
	}, Facts: []Column{
		{Name: "name", Number: 4, Help: "The code's name in labels of other exporters, empty when there is none."},
	}, Help: "Packets and their errors, by kind, protocol version and reason code."},
	{Name: "outage", OID: "2.102", Index: []Column{
		{Name: "reason", Number: 1, Words: OutageNames[:], Help: "The part that failed: plugin is a script, a webhook or its database; memory is memory_limit; cluster is another node; connections means that nearly all are in use, most by the same user or network; input is data from clients that are not logged in."},
	}, Help: "Clients that could not connect because a part of the broker failed, by part."},
	{Name: "slow_subscriber", OID: "3.100", Field: "SlowSubscribers", FactsOnly: true, Index: []Column{
		{Name: "mountpoint", Field: "Mountpoint", Number: 1, Help: "Mountpoint of the client."},
		{Name: "client", Field: "ClientID", Number: 2, Help: "Client identifier."},
	}, Facts: []Column{
		{Name: "wait_seconds", Field: "Wait", Number: 3, Integer: true, Help: "How long its oldest message has waited during this connection."},
		{Name: "queued", Field: "Queued", Number: 4, Integer: true, Help: "Messages in its queue."},
		{Name: "inflight", Field: "Inflight", Number: 5, Integer: true, Help: "Messages that it has not acknowledged."},
	}, Help: "The ten connected subscribers whose QoS 1 or 2 messages have waited longest, if that is ten seconds or more."},
	{Name: "hook", OID: "8.100", Field: "Hooks", Index: []Column{
		{Name: "plugin", Number: 1, Help: "Name of the plugin."},
		{Name: "hook", Number: 2, Help: "Name of the hook."},
	}, Help: "Calls of plugins, by hook. Hooks that were never called have no row."},
	{Name: "plugin_metric", OID: "8.110", Field: "PluginMetrics", FactsOnly: true, Index: []Column{
		{Name: "plugin_metric", Field: "Name", Number: 1, Help: "Name of the metric."},
	}, Facts: []Column{
		{Name: "kind", Field: "Kind", Number: 2, Words: []string{"", "counter", "gauge", "histogram"}, Help: "Kind of the metric."},
		{Name: "unit", Field: "Unit", Number: 3, Help: "Unit of the metric."},
		{Name: "value", Field: "Value", Number: 4, Integer: true, Help: "Value of the metric; of a histogram, the number of observations. A negative value is shown as 0."},
	}, Help: "Metrics that plugins define."},
	{Name: "drop", OID: "9.100", Index: []Column{
		{Name: "reason", Number: 1, Words: dropReasons[:], Help: "Why deliveries were dropped."},
	}, Help: "Dropped deliveries, by reason."},
	{Name: "peer", OID: "10.100", Field: "Peers", Index: []Column{
		{Name: "peer", Field: "Name", Number: 1, Help: "Name of the node."},
	}, Facts: []Column{
		{Name: "address", Field: "Address", Number: 2, Help: "Address of its links, HOST:PORT."},
		{Name: "state", Field: "State", Number: 3, Words: []string{"", "up", "down", "gone"}, Help: "Whether there is a link to it; gone = it has no lease in etcd either."},
		{Name: "version", Field: "Version", Number: 4, Help: "Version of its build."},
		{Name: "since", Field: "Since", Time: true, Number: 5, Help: "When it entered that state."},
		{Name: "error", Field: "Error", Number: 6, Help: "Why there is no link, empty when there is one."},
	}, Help: "The other nodes of the cluster."},
	{Name: "member", OID: "10.101", Field: "Members", Index: []Column{
		{Name: "member", Field: "Name", Number: 1, Help: "Name of the node."},
	}, Facts: []Column{
		{Name: "state", Field: "State", Number: 2, Words: []string{"", "healthy", "degraded", "failed over", "offline"}, Help: "degraded = a replica is not in sync; failedOver = it runs on the machine of another node; offline = it runs on no reachable machine."},
		{Name: "machine", Field: "Machine", Number: 3, Help: "The node on whose machine it runs, empty while it is offline."},
	}, Help: "All nodes with their replication state, as this one sees them. A broker without a cluster lists itself."},
	{Name: "listener", OID: "14.100", Field: "Listeners", Index: []Column{
		{Name: "listener", Field: "Name", Number: 1, Help: "Name of the listener, KIND.NAME."},
	}, Facts: []Column{
		{Name: "kind", Field: "Kind", Number: 2, Help: "Kind of the listener: tcp, ssl, ws, wss, http, https."},
		{Name: "address", Field: "Address", Number: 3, Help: "Address it is bound to, HOST:PORT or the path of a socket."},
		{Name: "state", Field: "State", Number: 4, Words: []string{"", "running", "paused", "closed"}, Help: "Whether it accepts connections; paused = by a command, closed = after a failure."},
		{Name: "mountpoint", Field: "Mountpoint", Number: 5, Help: "Mountpoint (topic namespace) of its clients."},
		{Name: "certificate_end", Field: "CertificateEnd", Time: true, Number: 6, Help: "When its certificate expires, absent without one."},
	}, Help: "MQTT and HTTP listeners."},
	{Name: "exporter", OID: "15.100", Field: "Exporters", Index: []Column{
		{Name: "exporter", Field: "Kind", Number: 1, Words: []string{"", "graphite", "snmp"}, Help: "Kind of the exporter."},
		{Name: "target", Field: "Name", Number: 2, Help: "Name of the target."},
	}, Facts: []Column{
		{Name: "address", Field: "Address", Number: 3, Help: "Address of the target."},
		{Name: "state", Field: "State", Number: 4, Words: []string{"", "up", "down"}, Help: "Whether the target accepts what it is sent. Unknown for traps."},
		{Name: "error", Field: "Error", Number: 5, Help: "The last failure, empty when the last attempt succeeded."},
	}, Help: "Targets that metrics and notifications are sent to."},
	{Name: "alarm", OID: "16.100", Field: "AlarmRows", Index: []Column{
		{Name: "alarm", Field: "Name", Number: 1, Help: "Name of the alarm."},
		{Name: "subject", Field: "Subject", Number: 2, Help: "The file, listener or script that the alarm is about; empty for the broker itself."},
	}, Facts: []Column{
		{Name: "severity", Field: "Severity", Number: 3, Words: []string{"", "", "", "warning", "critical"}, Help: "Severity of the alarm, numbered as in notifications."},
		{Name: "text", Field: "Text", Number: 4, Help: "The problem, and what the broker does about it."},
		{Name: "since", Field: "Since", Time: true, Number: 5, Help: "When it was raised."},
	}, Help: "Active alarms."},
	{Name: "resource", OID: "17.100", Field: "Resources", Index: []Column{
		{Name: "resource", Field: "Name", Number: 1, Help: "connections, descriptors, disk, memory, retained, or spools for the fullest spool."},
	}, Help: "Resources that have a limit."},
	{Name: "spool", OID: "27.100", Field: "Spools", Index: []Column{
		{Name: "spool", Field: "Name", Number: 1, Help: "Name of the spool, such as sink.db; that of its dead letters ends in .rejected."},
	}, Help: "Spools: the stored backlogs of sinks, bridges and delayed messages."},
	{Name: "watched_client", OID: "35.100", Field: "WatchedClients", FactsOnly: true, Index: []Column{
		{Name: "mountpoint", Field: "Mountpoint", Number: 1, Help: "Mountpoint of the client."},
		{Name: "client", Field: "ClientID", Number: 2, Help: "Client identifier."},
	}, Facts: []Column{
		{Name: "state", Field: "State", Number: 3, Words: []string{"", "online", "offline", "missing"}, Help: "missing = offline for longer than presence.NAME.alarm_after."},
		{Name: "since", Field: "Since", Time: true, Number: 4, Help: "When it connected or disconnected."},
		{Name: "reason", Field: "Reason", Number: 5, Help: "Why it disconnected, empty while it is online."},
		{Name: "node", Field: "Node", Number: 6, Help: "The node of its last connection."},
		{Name: "rule", Field: "Rule", Number: 7, Help: "The NAME of presence.NAME."},
	}, Help: "The clients of the whole cluster that have a presence.NAME.alarm_after. Of more than 2,000, missing and then offline ones are preferred."},
}

// versionWords are the values of the label mqtt_version.
var versionWords = []string{"", "", "", "", "4", "5"}
