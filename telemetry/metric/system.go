package metric

// Metrics of the process and of Go's runtime. They have the names of VerneMQ's metrics of
// the Erlang machine if the meaning is the same.
var systemEntries = []Entry{
	{Name: "system_context_switches", Field: "ContextSwitches", Unit: "switches", noReset: true, OID: "6.1", Help: "Context switches of the process, voluntary and involuntary."},
	{Name: "system_gc_count", Field: "GCCount", Unit: "collections", noReset: true, OID: "6.2", Help: "Garbage collections completed."},
	{Name: "system_io_in", Field: "IOIn", Unit: "bytes", noReset: true, OID: "6.3", Help: "Bytes read by the process from sockets and files (Linux)."},
	{Name: "system_io_out", Field: "IOOut", Unit: "bytes", noReset: true, OID: "6.4", Help: "Bytes written by the process to sockets and files (Linux)."},
	{Name: "system_runtime", Field: "Runtime", Unit: "milliseconds", noReset: true, OID: "6.5", Help: "CPU time used by the process in milliseconds."},
	{Name: "system_wallclock", Field: "Wallclock", Unit: "milliseconds", noReset: true, OID: "6.6", Help: "Time since the broker started, in milliseconds."},
	{Name: "system_run_queue", Field: "RunQueue", Kind: KindGauge, Unit: "goroutines", OID: "6.7", Help: "Goroutines that wait for a processor."},
	{Name: "system_process_count", Field: "ProcessCount", Kind: KindGauge, Unit: "goroutines", OID: "6.8", Help: "Goroutines."},
	{Name: "system_utilization", Field: "Utilization", Kind: KindGauge, Unit: "percent", OID: "6.9", Help: "Share of the usable processors that the process used since the previous snapshot, in percent."},
	{Name: "vm_memory_total", Field: "MemoryTotal", Kind: KindGauge, Unit: "bytes", OID: "6.10", Help: "Bytes of memory mapped by Go's runtime."},
	{Name: "go_memory_objects_bytes", Field: "MemoryObjects", Kind: KindGauge, Unit: "bytes", OID: "6.11", Help: "Bytes of heap objects, live or not yet swept."},
	{Name: "go_memory_stacks_bytes", Field: "MemoryStacks", Kind: KindGauge, Unit: "bytes", OID: "6.12", Help: "Bytes of goroutine stacks."},
	{Name: "go_memory_released_bytes", Field: "MemoryReleased", Kind: KindGauge, Unit: "bytes", OID: "6.13", Help: "Bytes of heap returned to the operating system."},
	{Name: "go_memory_goal_bytes", Field: "MemoryGoal", Kind: KindGauge, Unit: "bytes", OID: "6.14", Help: "Heap size at which the running garbage collection should end."},
	{Name: "go_memory_freed_bytes", Field: "MemoryFreed", Unit: "bytes", noReset: true, OID: "6.15", Help: "Bytes of heap objects freed by garbage collection."},
	{Name: "go_gc_cpu_microseconds", Field: "GCCPU", Unit: "microseconds", noReset: true, OID: "6.16", Help: "CPU time spent on garbage collection in microseconds, as the runtime estimates it."},
	{Name: "process_resident_memory_bytes", Field: "Resident", Kind: KindGauge, Unit: "bytes", OID: "6.17", Help: "Resident memory of the process (Linux)."},
	{Name: "health_ready", Field: "Ready", Kind: KindGauge, Unit: "nodes", OID: "6.18", Help: "1 while /health/ready succeeds, otherwise 0."},
}

var socketEntries = []Entry{
	{Name: "socket_open", Field: "SocketOpen", Unit: "connections", OID: "1.1", Help: "Network connections accepted."},
	{Name: "socket_close", Field: "SocketClose", Unit: "connections", OID: "1.2", Help: "Network connections closed."},
	{Name: "socket_close_timeout", Field: "SocketCloseTimeout", Unit: "connections", OID: "1.3", Help: "Network connections closed because no CONNECT arrived in time."},
	{Name: "socket_error", Field: "SocketError", Unit: "errors", OID: "1.4", Help: "Errors of network connections."},
	{Name: "bytes_received", Field: "BytesReceived", Unit: "bytes", OID: "1.5", Help: "Bytes received from clients."},
	{Name: "bytes_sent", Field: "BytesSent", Unit: "bytes", OID: "1.6", Help: "Bytes sent to clients."},
	{Name: "connections_refused", Field: "ConnectionsRefused", Unit: "connections", OID: "1.7", Help: "Network connections closed by a connection limit."},
	{Name: "active_mqtt_connections", Field: "ActiveMQTTConnections", Kind: KindGauge, Unit: "connections", OID: "1.8", Help: "Clients connected over TCP, TLS and Unix sockets."},
	{Name: "active_mqttws_connections", Field: "ActiveMQTTWSConnections", Kind: KindGauge, Unit: "connections", OID: "1.9", Help: "Clients connected over WebSocket."},
	{Name: "total_active_connections", Field: "TotalActiveConnections", Kind: KindGauge, Unit: "connections", OID: "1.10", Help: "Clients connected over any transport."},
	{Name: "connections_shed", Field: "ConnectionsShed", Unit: "connections", OID: "1.11", Help: "Network connections closed because memory_limit was nearly reached and they or their user used much of it."},
	{Name: "max_message_rate_reached", Field: "MaxMessageRateReached", Unit: "pauses", OID: "1.12", Help: "How often a client reached max_message_rate and was throttled for the rest of the second."},
	{Name: "max_connection_rate_reached", Field: "MaxConnectionRateReached", Unit: "pauses", OID: "1.13", Help: "How often a listener reached max_connection_rate and paused before it accepted the next connection."},
}

var alarmEntries = []Entry{
	{Name: "alarms_active", Field: "AlarmsActive", Kind: KindGauge, Unit: "alarms", OID: "16.1", Help: "Active alarms."},
	{Name: "alarms_raised", Field: "AlarmsRaised", Unit: "alarms", OID: "16.2", Help: "Alarms raised."},
	{Name: "alarm_active", Field: "AlarmRows.Active", Table: "alarm", Column: 6, Kind: KindGauge, Unit: "alarms", OID: "16.3", Labels: []string{"alarm", "subject"}, Help: "1 for each alarm that is active."},
}
