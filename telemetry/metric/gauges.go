package metric

// Gauges are the values that owners supply on request. A function must not
// block and is called at most once a second, by one goroutine at a time; nil
// reads as 0.
type Gauges struct {
	ActiveMQTTConnections   func() int64 // clients over TCP, TLS, Unix sockets
	ActiveMQTTWSConnections func() int64 // clients over WebSocket
	TotalActiveConnections  func() int64 // clients
	QueueProcesses          func() int64 // queues, of connected and offline sessions
	RouterSubscriptions     func() int64 // subscriptions
	RouterMemory            func() int64 // bytes
	RetainMessages          func() int64 // messages
	RetainMemory            func() int64 // bytes
	DeliveriesQueued        func() int64 // deliveries in queues
	DeliveriesInflight      func() int64 // deliveries sent and not completed
	AlarmsActive            func() int64 // alarms
	SessionsOffline         func() int64 // sessions without a connection
	LimitMemory             func() int64 // bytes, 0 = none
	LimitMemoryUsed         func() int64 // bytes
	LimitRetainMemory       func() int64 // bytes
	LimitConnections        func() int64 // connections, 0 = any number
	LimitConnectionsUsed    func() int64 // connections
	LimitDiskFree           func() int64 // bytes to be kept free
	LimitDiskAvailable      func() int64 // bytes free
	LimitDescriptors        func() int64 // descriptors, 0 = not known
	LimitDescriptorsUsed    func() int64 // descriptors
	SharedRecords           func() int64 // records
	SharedRecordsBytes      func() int64 // bytes
	ClusterMembers          func() int64 // nodes
	ClusterHash             func() int64 // equal on nodes that have converged
	LeaseHeld               func() int64 // 1 or 0
	ReplicaLag              func() int64 // Raft entries
	Ready                   func() int64 // 1 or 0
	QueueOldest             func() int64 // seconds
	QueueOnlineOldest       func() int64 // seconds
}
