package metric

// Broker holds the instruments of the broker. Packages that count keep a pointer to it
// or to single fields. Each field is an entry of the catalogue, which finds it by name.
// It must not be copied. Safe for concurrent use.
type Broker struct {
	// Sockets: one unit is a network connection, or a byte on the wire.
	SocketOpen, SocketClose, SocketCloseTimeout, SocketError Counter
	BytesReceived, BytesSent                                 Counter
	ConnectionsRefused                                       Counter // closed by a connection limit before CONNECT
	ConnectionsShed                                          Counter // ended because memory_limit was nearly reached
	// times a client was not read for the rest of a second
	MaxMessageRateReached Counter
	// times a listener paused for max_connection_rate
	MaxConnectionRateReached Counter

	// Queues: one unit is a session's queue, or a message in it.
	QueueSetup, QueueInitializedFromStorage, QueueTeardown Counter
	QueueMessageIn, QueueMessageOut                        Counter
	QueueMessageDrop, QueueMessageExpired                  Counter
	QueueMessageUnhandled                                  Counter
	ClientExpired                                          Counter // sessions whose expiry interval ran out
	ClientNotOwner                                         Counter // clients refused: another user has their session

	RetainRefused Counter // messages not retained because memory was full

	// Router: one unit is a subscriber that a message was routed to.
	RouterMatchesLocal, RouterMatchesRemote Counter

	// Packets by version, those of 5.0 with a reason code by that as well.
	MQTTConnectReceived                          Versioned
	MQTTConnackSent                              Connacks
	MQTTPublishReceived, MQTTPublishSent         Versioned
	MQTTPubackReceived, MQTTPubackSent           Reasoned
	MQTTPubrecReceived, MQTTPubrecSent           Reasoned
	MQTTPubrelReceived, MQTTPubrelSent           Reasoned
	MQTTPubcompReceived, MQTTPubcompSent         Reasoned
	MQTTSubscribeReceived, MQTTSubackSent        Versioned
	MQTTUnsubscribeReceived, MQTTUnsubackSent    Versioned
	MQTTPingreqReceived, MQTTPingrespSent        Versioned
	MQTTDisconnectReceived                       Reasoned
	MQTTDisconnectSent                           Coded
	MQTTAuthReceived, MQTTAuthSent               Coded
	MQTTPublishAuthError, MQTTSubscribeAuthError Versioned
	MQTTPublishRepeated                          Counter
	MQTTInvalidMsgSizeError                      Versioned
	MQTTPublishError                             Versioned
	MQTTSubscribeError, MQTTUnsubscribeError     Versioned
	MQTTPubackInvalidError                       Versioned
	MQTTPubrecInvalidError                       Versioned
	MQTTPubcompInvalidError                      Versioned
	ClientKeepaliveExpired                       Versioned
	ConnectUnanswered                            Outages
	ConnectDelayed, ConnectRefusedFromMemory     Counter
	ConnectBanned, ClientCredentialExpired       Counter
	LoginFailures                                Counter

	// Latencies, from the read of a packet to the write that it causes. The samplers select the writes that are timed.
	ConnectLatency, PubackLatency, DeliveryLatency Histogram
	PubackSampler, DeliverySampler                 Sampler

	// The message balance. When the broker is idle:
	//	MessagesReceived = MessagesRefused + MessagesRouted + MessagesUnrouted
	//	DeliveriesMade + DeliveriesRestored + DeliveriesTakenOver =
	//		DeliveriesCompleted + queued + in flight + MessagesDropped + DeliveriesHandedOver
	MessagesReceived     Counter // PUBLISH taken from clients, wills and the broker's own
	MessagesRefused      Counter // not routed: no permission, limit, malformed
	MessagesRouted       Counter // routed to at least one subscriber
	MessagesUnrouted     Counter // routed, without a subscriber
	DeliveriesMade       Counter // one per local receiver or chosen share member
	DeliveriesRestored   Counter // loaded from the store at the start
	DeliveriesTakenOver  Counter // received with sessions from other nodes
	DeliveriesHandedOver Counter // migrated to other nodes with their sessions
	DeliveriesCompleted  Counter // QoS 0 written to the socket's buffer, 1 and 2 acknowledged
	MessagesDropped      Drops   // deliveries discarded on purpose, by reason

	// The cluster.
	NetsplitDetected, NetsplitResolved  Counter
	ClusterBytesDropped                 Counter // of messages for other nodes
	Peers                               Rows[PeerRow]
	Members                             Rows[MemberRow]
	Failovers                           Counter
	FailoverTime                        Gauge // of the last one, in milliseconds
	SessionMigrations, SessionsReplaced Counter

	// Hooks and files.
	Hooks                             Vector[HookRow] // calls, per plugin and hook
	HookErrors                        Counter         // hook calls that failed rather than decided
	ConfigReloads, ConfigReloadErrors Counter
	CertificateReloadErrors           Counter

	// Custom has the metrics that are defined at run time.
	Custom Custom

	// Alarms, a change of text not counted.
	AlarmsRaised Counter

	// Tables; the owners of the rows set them.
	Listeners       Rows[ListenerRow]
	Exporters       Rows[ExporterRow]
	AlarmRows       Rows[AlarmRow]
	Spools          Rows[SpoolRow]
	Resources       Rows[ResourceRow]
	SlowSubscribers Rows[SlowSubscriberRow]
	WatchedClients  Rows[WatchedClientRow]
	PluginMetrics   Rows[PluginMetricRow] // set by NewCatalogue

	// Store: commits, and the time of its operations in microseconds.
	StoreCommits, StoreErrors  Counter
	StorageRead, StorageWrite  Histogram
	StorageDelete, StorageScan Histogram
	StoreCommit                Histogram
}

// NewBroker returns instruments with the value 0.
func NewBroker() *Broker { return new(Broker) }

// Dropped returns the counter of deliveries dropped for a reason, an index of
// DropReasons.
func (b *Broker) Dropped(reason int) *Counter { return b.MessagesDropped.For(reason) }
