package metric

var routerEntries = []Entry{
	{Name: "router_matches_local", Field: "RouterMatchesLocal", Unit: "subscriptions", OID: "4.1", Help: "Subscriptions on this node that a message matched."},
	{Name: "router_matches_remote", Field: "RouterMatchesRemote", Unit: "subscriptions", OID: "4.2", Help: "Subscriptions on other nodes that a message matched."},
	{Name: "router_subscriptions", Field: "RouterSubscriptions", Kind: KindGauge, Unit: "subscriptions", OID: "4.3", Help: "Subscriptions in the routing table."},
	{Name: "router_memory", Field: "RouterMemory", Kind: KindGauge, Unit: "bytes", OID: "4.4", Help: "Bytes used by the routing table."},
}

var retainEntries = []Entry{
	{Name: "retain_messages", Field: "RetainMessages", Kind: KindGauge, Unit: "messages", OID: "5.1", Help: "Retained messages."},
	{Name: "retain_memory", Field: "RetainMemory", Kind: KindGauge, Unit: "bytes", OID: "5.2", Help: "Bytes used by retained messages."},
	{Name: "retain_refused", Field: "RetainRefused", Unit: "messages", OID: "5.3", Help: "Messages with RETAIN that were refused, or routed and not retained, because max_retained_memory was reached, or their user held most of it or of a nearly full disk."},
	{Name: "limit_retain_memory_bytes", Field: "LimitRetainMemory", Kind: KindGauge, Unit: "bytes", OID: "5.4", Help: "max_retained_memory in bytes, 0 = none."},
}

var queueEntries = []Entry{
	{Name: "queue_setup", Field: "QueueSetup", Unit: "queues", OID: "3.1", Help: "Queues created."},
	{Name: "queue_initialized_from_storage", Field: "QueueInitializedFromStorage", Unit: "queues", OID: "3.2", Help: "Queues restored from the store."},
	{Name: "queue_teardown", Field: "QueueTeardown", Unit: "queues", OID: "3.3", Help: "Queues deleted."},
	{Name: "queue_message_in", Field: "QueueMessageIn", Unit: "messages", OID: "3.4", Help: "Messages put into queues."},
	{Name: "queue_message_out", Field: "QueueMessageOut", Unit: "messages", OID: "3.5", Help: "Messages taken out of queues to be sent."},
	{Name: "queue_message_drop", Field: "QueueMessageDrop", Unit: "messages", OID: "3.6", Help: "Messages dropped because a queue was full."},
	{Name: "queue_message_expired", Field: "QueueMessageExpired", Unit: "messages", OID: "3.7", Help: "Messages that expired in a queue."},
	{Name: "queue_message_unhandled", Field: "QueueMessageUnhandled", Unit: "messages", OID: "3.8", Help: "Messages discarded when their session ended, and QoS 0 messages for offline clients."},
	{Name: "client_expired", Field: "ClientExpired", Unit: "sessions", OID: "3.9", Help: "Sessions that expired."},
	{Name: "queue_processes", Field: "QueueProcesses", Kind: KindGauge, Unit: "queues", OID: "3.10", Help: "Queues that exist, of connected and of offline sessions."},
	{Name: "sessions_offline", Field: "SessionsOffline", Kind: KindGauge, Unit: "sessions", OID: "3.11", Help: "Sessions without a connection."},
	{Name: "client_not_owner", Field: "ClientNotOwner", Unit: "clients", OID: "3.12", Help: "Clients refused because the session of their client identifier belongs to another user name."},
	{Name: "queue_oldest_seconds", Field: "QueueOldest", Kind: KindGauge, Unit: "seconds", OID: "3.13", Help: "Age of the oldest QoS 1 or 2 message that is queued or in flight in any session, 0 if there is none. After a restart, failover or session migration it counts from then."},
	{Name: "queue_online_oldest_seconds", Field: "QueueOnlineOldest", Kind: KindGauge, Unit: "seconds", OID: "3.14", Help: "Longest time for which a QoS 1 or 2 message has been queued or in flight while its subscriber is connected. It rises when a subscriber has stalled."},
}
