package shipped

// dashboards describes the dashboards for graphite-web and for both data sources of Grafana, three graphs to a row.
var dashboards = []dashboard{overview, clients, cluster, scripts, flows}

var overview = dashboard{"overview", "Overview", []graph{
	{title: "Nodes ready", unit: count("nodes"), stacked: true,
		help:  "One band for each node that serves clients. A band that ends is a node that is down, not ready, or not reporting.",
		lines: []line{{metric: "health_ready", by: byNode}}},
	{title: "Active alarms", unit: count("alarms"), stacked: true, sparse: true,
		help:  "lunemq-admin alarm show has the subject and the remedy of each.",
		lines: []line{{metric: "alarm_active", by: "alarm", combine: highest}}},
	{title: "Replicas of the least protected node", unit: count("replicas"), softMax: 4,
		help: "With fewer in sync than wanted, one more failure may take a node offline. A single broker has one.",
		lines: []line{
			{metric: "replicas_wanted", legend: "wanted", combine: lowest, color: grey},
			{metric: "replicas_in_sync", legend: "in sync", combine: lowest, color: green}}},

	{title: "Connected clients", unit: count("clients"), stacked: true,
		help:  "By node. The top edge is the total.",
		lines: []line{{metric: "total_active_connections", by: byNode}}},
	logins,
	{title: "Messages", unit: rate("messages"),
		help: "PUBLISH packets from and to clients. Refused messages lack a permission, exceed a limit, or meet a failing hook.",
		lines: []line{
			{metric: "mqtt_publish_received", legend: "received", color: blue},
			{metric: "mqtt_publish_sent", legend: "sent", color: green},
			{metric: "messages_refused", legend: "refused", color: red}}},

	{title: "Dropped messages by reason", unit: rate("messages"), sparse: true,
		help: "queue_full and output_full mean that a subscriber is too slow or has been offline for too long.",
		lines: append([]line{
			{metric: "messages_dropped", by: "reason"},
			{metric: "probe_lost", legend: "lost by the probe"}}, flowDrops...)},
	{title: "Latency, 99th percentile", unit: milliseconds,
		help: "Of the slowest node. delivery is the time to the subscriber's socket, probe a round trip between two nodes.",
		lines: []line{
			{metric: "connect_latency_microseconds", value: p99, legend: "login", color: orange},
			{metric: "puback_latency_microseconds", value: p99, legend: "PUBACK", color: blue},
			{metric: "delivery_latency_microseconds", value: p99, legend: "delivery", color: green},
			{metric: "probe_latency_microseconds", value: p99, legend: "probe", color: grey}}},
	{title: "Longest wait for a connected subscriber", unit: seconds, softMax: 10,
		help:  "Age of the oldest unacknowledged message. It rises steadily while a subscriber has stalled.",
		lines: []line{{metric: "queue_online_oldest_seconds", by: byNode}}},

	hookErrors,
	backlog,
	{title: "Resources in use, fullest node", unit: percent,
		help: "Percentage of each limit. The highest line is what runs out next.",
		lines: []line{
			{metric: "limit_used_percent", by: "resource", combine: highest},
			{metric: "system_utilization", legend: "CPU", combine: highest, color: grey}}},
}}

// Graphs and lines that are on two dashboards.
var (
	logins = graph{title: "Logins", unit: rate("logins"),
		help: "Unanswered logins fail because of the broker: a script, a database, the store or memory.",
		lines: []line{
			{metric: "connect_unanswered", legend: "unanswered", color: orange},
			{metric: "connect_banned", legend: "banned", color: grey},
			{metric: "login_failures", legend: "bad credentials", color: red},
			{metric: "connect_latency_microseconds", value: observations, legend: "accepted", color: green}}}
	hookErrors = graph{title: "Script and webhook errors", unit: rate("errors"), sparse: true,
		help:  "Failed calls by script. lunemq-admin script show has the last error of each.",
		lines: []line{{metric: "script_errors", by: "script"}, {metric: "webhook_errors", legend: "webhooks"}}}
	backlog = graph{title: "Backlog of sinks, bridges and queues", unit: count("messages"), softMax: 100, sparse: true,
		help:  "Messages in each spool. A line that keeps rising is a target that is down or too slow.",
		lines: []line{{metric: "spool_entries", by: "spool"}}}
	flowDrops = []line{
		{metric: "spool_dropped_full", legend: "spool full"},
		{metric: "spool_dropped_oldest", legend: "spool full, oldest"},
		{metric: "spool_dropped_store", legend: "spool not stored"},
		{metric: "stream_dropped", legend: "streams"},
		{metric: "vmq_bridge_dropped_msgs", legend: "bridges"}}
)

// latency returns the graph of one histogram.
func latency(title, metric, help string) graph {
	return graph{title: title, unit: milliseconds, help: help + " Of the slowest node.", lines: []line{
		{metric: metric, value: p99, legend: "99th percentile", color: orange},
		{metric: metric, value: p50, legend: "median", color: blue}}}
}

var clients = dashboard{"clients", "Clients", []graph{
	{title: "Connections by listener", unit: count("connections"), stacked: true, sparse: true,
		help:  "Including HTTP, and clients that have not logged in yet.",
		lines: []line{{metric: "listener_connections", by: "listener"}}},
	{title: "Sessions", unit: count("sessions"), stacked: true,
		help: "Offline sessions keep their subscriptions and queue messages.",
		lines: []line{
			{metric: "total_active_connections", legend: "connected", color: green},
			{metric: "sessions_offline", legend: "offline", color: grey}}},
	{title: "Traffic", unit: bytesPerSecond, help: "From and to clients.",
		lines: []line{{metric: "bytes_received", legend: "received", color: blue}, {metric: "bytes_sent", legend: "sent", color: green}}},

	logins,
	{title: "Lost and refused connections", unit: rate("connections"), sparse: true,
		help: "Many keep alive timeouts at once point to the network.",
		lines: []line{
			{metric: "client_keepalive_expired", legend: "keep alive timeout"},
			{metric: "socket_error", legend: "socket error"},
			{metric: "connections_refused", legend: "connection limit"},
			{metric: "connections_shed", legend: "memory limit"}}},
	{title: "Denied by the ACL or a hook", unit: rate("packets"), sparse: true,
		help:  "lunemq-admin explain last says which rule has decided.",
		lines: []line{{metric: "mqtt_publish_auth_error", legend: "PUBLISH"}, {metric: "mqtt_subscribe_auth_error", legend: "SUBSCRIBE"}}},

	latency("Login latency", "connect_latency_microseconds", "From CONNECT to CONNACK."),
	latency("PUBACK latency", "puback_latency_microseconds", "From PUBLISH to PUBACK or PUBREC."),
	latency("Delivery latency", "delivery_latency_microseconds", "From PUBLISH to the subscriber's socket."),

	{title: "Waiting messages", unit: count("messages"), softMax: 100, help: "Of all sessions, connected and offline.",
		lines: []line{{metric: "deliveries_queued", legend: "queued", color: orange}, {metric: "deliveries_inflight", legend: "in flight", color: blue}}},
	{title: "Age of the oldest queued message", unit: seconds, softMax: 10, help: "QoS 1 and 2, including offline sessions.",
		lines: []line{{metric: "queue_oldest_seconds", by: byNode}}},
	{title: "Retained messages", unit: count("messages"), help: "Each node of a cluster has all of them.",
		lines: []line{{metric: "retain_messages", by: byNode}}},
}}

var cluster = dashboard{"cluster", "Cluster", []graph{
	{title: "Replicas in sync", unit: count("replicas"), stacked: true,
		help:  "Of the store of each node. A missing band is a node that some machine sees as offline.",
		lines: []line{{metric: "replicas_in_sync", by: "member", combine: lowest}}},
	{title: "Replica lag", unit: count("Raft entries"), softMax: 100,
		help:  "What the slowest replica lacks, by the machine that leads it. It rises while another machine is down.",
		lines: []line{{metric: "replica_lag", by: byNode}}},
	{title: "Leases held", unit: count("nodes"), stacked: true,
		help:  "A node without its lease acknowledges no QoS 1 or 2 message.",
		lines: []line{{metric: "cluster_lease_held", by: byNode}}},

	{title: "Nodes failed over or offline", unit: count("nodes"), sparse: true,
		help: "A node that has failed over runs on another machine. An offline one runs nowhere.",
		lines: []line{
			{metric: "member_failed_over", legend: "failed over", combine: highest, color: orange},
			{metric: "member_offline", legend: "offline", combine: highest, color: red}}},
	{title: "Duration of the last failover", unit: seconds, sparse: true,
		help:  "By the machine that took over, including the time to notice the failure.",
		lines: []line{{metric: "cluster_failover_milliseconds", by: byNode}}},
	{title: "Session migrations", unit: rate("sessions"), sparse: true,
		help: "Clients that reconnect to another node. A clean start replaces a session whose node is unreachable.",
		lines: []line{
			{metric: "cluster_session_migrations", legend: "migrated", color: blue},
			{metric: "cluster_sessions_replaced", legend: "replaced", color: red}}},

	{title: "Messages waiting for a node", unit: count("messages"), softMax: 100, sparse: true,
		help:  "By the node that has not acknowledged them.",
		lines: []line{{metric: "cluster_waiting", by: "peer"}}},
	{title: "Probe round trip", unit: milliseconds, sparse: true,
		help:  "By target, from the slowest sender. It needs probe.enabled.",
		lines: []line{{metric: "probe_rtt_microseconds", by: "target", combine: highest}}},
	{title: "Commit latency, 99th percentile", unit: milliseconds,
		help:  "Until a quorum of the replicas has the data on disk. One high line is a slow disk.",
		lines: []line{{metric: "store_commit_microseconds", value: p99, by: byNode}}},

	{title: "CPU", unit: percent, help: "Of the processors that the broker may use.",
		lines: []line{{metric: "system_utilization", by: byNode}}},
	{title: "Memory", unit: bytes, help: "Resident memory of the broker.",
		lines: []line{{metric: "process_resident_memory_bytes", by: byNode}}},
	{title: "Free disk space", unit: bytes, help: "On the disk of data_dir. The limit is min_free_disk.",
		lines: []line{
			{metric: "limit_disk_available_bytes", by: byNode},
			{metric: "limit_disk_free_bytes", legend: "limit", combine: highest, color: red}}},
}}

var scripts = dashboard{"scripts", "Scripts", []graph{
	{title: "Calls by script", unit: rate("calls"), sparse: true, help: "Hooks and timers.",
		lines: []line{{metric: "script_calls", by: "script"}}},
	hookErrors,
	{title: "Refusals by script", unit: rate("requests"), sparse: true, help: "Logins, messages and subscriptions that a script has refused.",
		lines: []line{{metric: "script_refused", by: "script"}}},

	{title: "Call duration, 99th percentile", unit: milliseconds, sparse: true, help: "Including the wait for a free Lua state. Of the slowest node.",
		lines: []line{{metric: "script_latency", value: p99, by: "script"}}},
	{title: "Overload", unit: rate("calls"), sparse: true, help: "Calls that exceeded a limit, or were never made because their receiver was too slow.",
		lines: []line{
			{metric: "script_limit_breaches", legend: "limit exceeded"},
			{metric: "script_events_dropped", legend: "events dropped"},
			{metric: "script_ticks_skipped", legend: "timers skipped"},
			{metric: "webhook_dropped", legend: "webhooks dropped"}}},
	{title: "Reloads since the start", unit: count("reloads"), sparse: true, help: "After a failed reload the previous version stays active.",
		lines: []line{
			{metric: "script_reloads", value: total, legend: "applied", color: green},
			{metric: "script_load_errors", value: total, legend: "failed", color: red}}},
}}

var flows = dashboard{"flows", "Data flows", []graph{
	{title: "Sinks up", unit: count("sinks"), stacked: true, optional: true, help: "A missing band is a sink that fails on at least one node.",
		lines: []line{{metric: "sink_up", by: "sink", combine: lowest}}},
	{title: "Written by sinks", unit: rate("messages"), optional: true, help: "Messages that each target has confirmed.",
		lines: []line{{metric: "sink_sent", by: "sink"}}},
	{title: "Bridges up", unit: count("bridges"), stacked: true, optional: true, help: "A missing band is a bridge that is not connected.",
		lines: []line{{metric: "bridge_up", by: "bridge", combine: lowest}}},

	backlog,
	{title: "Age of the backlog", unit: seconds, softMax: 10, sparse: true, help: "Of the oldest message in each spool.",
		lines: []line{{metric: "spool_oldest_seconds", by: "spool", combine: highest}}},
	{title: "Refused, rejected and dropped", unit: rate("messages"), sparse: true,
		help: "A full spool refuses publishers. Rejected messages are kept as dead letters. The others are lost.",
		lines: append([]line{
			{metric: "spool_refused", legend: "refused"},
			{metric: "spool_rejected", legend: "rejected"}}, flowDrops...)},

	{title: "Jobs completed", unit: rate("jobs"), optional: true, help: "By work queue.",
		lines: []line{{metric: "workqueue_completed", by: "queue"}}},
	{title: "Stored in streams", unit: rate("messages"), optional: true, help: "By stream.",
		lines: []line{{metric: "stream_stored", by: "stream"}}},
	{title: "Size of streams", unit: bytes, optional: true, help: "On all nodes together, without replicas.",
		lines: []line{{metric: "stream_bytes", by: "stream"}}},
}}
