# Module lunemq for snmp_exporter 0.23 or newer, for sites whose Prometheus cannot
# reach the page /metrics of the broker. Versions before have neither auths nor
# modules: remove both lines, what is below auths, and two spaces before the rest.
auths:
  lunemq:
    version: 3
    username: noc
    security_level: authPriv
    auth_protocol: SHA256
    password: AUTH-PASSPHRASE
    priv_protocol: AES
    priv_password: PRIV-PASSPHRASE
modules:
  lunemq:
    walk: [1.3.6.1.4.1.8072.9999.9999.1883.1]
    metrics:
      - name: lmqSocketOpen
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.1
        type: counter
        help: "Network connections accepted."
      - name: lmqSocketClose
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.2
        type: counter
        help: "Network connections closed."
      - name: lmqSocketCloseTimeout
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.3
        type: counter
        help: "Network connections closed because no CONNECT arrived in time."
      - name: lmqSocketError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.4
        type: counter
        help: "Errors of network connections."
      - name: lmqBytesReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.5
        type: counter
        help: "Bytes received from clients."
      - name: lmqBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.6
        type: counter
        help: "Bytes sent to clients."
      - name: lmqConnectionsRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.7
        type: counter
        help: "Network connections closed by a connection limit."
      - name: lmqActiveMqttConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.8
        type: gauge
        help: "Clients connected over TCP, TLS and Unix sockets."
      - name: lmqActiveMqttwsConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.9
        type: gauge
        help: "Clients connected over WebSocket."
      - name: lmqTotalActiveConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.10
        type: gauge
        help: "Clients connected over any transport."
      - name: lmqConnectionsShed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.11
        type: counter
        help: "Network connections closed because memory_limit was nearly reached and they or their user used much of it."
      - name: lmqMaxMessageRateReached
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.12
        type: counter
        help: "How often a client reached max_message_rate and was throttled for the rest of the second."
      - name: lmqMaxConnectionRateReached
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.1.13
        type: counter
        help: "How often a listener reached max_connection_rate and paused before it accepted the next connection."
      - name: lmqMqttConnectReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.1
        type: counter
        help: "CONNECT packets received. The sum of all rows."
      - name: lmqMqttConnackSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.2
        type: counter
        help: "CONNACK packets sent. The sum of all rows."
      - name: lmqMqttPublishReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.3
        type: counter
        help: "PUBLISH packets received. The sum of all rows."
      - name: lmqMqttPublishSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.4
        type: counter
        help: "PUBLISH packets sent. The sum of all rows."
      - name: lmqMqttPubackReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.5
        type: counter
        help: "PUBACK packets received. The sum of all rows."
      - name: lmqMqttPubackSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.6
        type: counter
        help: "PUBACK packets sent. The sum of all rows."
      - name: lmqMqttPubrecReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.7
        type: counter
        help: "PUBREC packets received. The sum of all rows."
      - name: lmqMqttPubrecSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.8
        type: counter
        help: "PUBREC packets sent. The sum of all rows."
      - name: lmqMqttPubrelReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.9
        type: counter
        help: "PUBREL packets received. The sum of all rows."
      - name: lmqMqttPubrelSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.10
        type: counter
        help: "PUBREL packets sent. The sum of all rows."
      - name: lmqMqttPubcompReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.11
        type: counter
        help: "PUBCOMP packets received. The sum of all rows."
      - name: lmqMqttPubcompSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.12
        type: counter
        help: "PUBCOMP packets sent. The sum of all rows."
      - name: lmqMqttSubscribeReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.13
        type: counter
        help: "SUBSCRIBE packets received. The sum of all rows."
      - name: lmqMqttSubackSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.14
        type: counter
        help: "SUBACK packets sent. The sum of all rows."
      - name: lmqMqttUnsubscribeReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.15
        type: counter
        help: "UNSUBSCRIBE packets received. The sum of all rows."
      - name: lmqMqttUnsubackSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.16
        type: counter
        help: "UNSUBACK packets sent. The sum of all rows."
      - name: lmqMqttPingreqReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.17
        type: counter
        help: "PINGREQ packets received. The sum of all rows."
      - name: lmqMqttPingrespSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.18
        type: counter
        help: "PINGRESP packets sent. The sum of all rows."
      - name: lmqMqttDisconnectReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.19
        type: counter
        help: "DISCONNECT packets received. The sum of all rows."
      - name: lmqMqttDisconnectSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.20
        type: counter
        help: "DISCONNECT packets sent. The sum of all rows."
      - name: lmqMqttAuthReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.21
        type: counter
        help: "AUTH packets received. The sum of all rows."
      - name: lmqMqttAuthSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.22
        type: counter
        help: "AUTH packets sent. The sum of all rows."
      - name: lmqMqttPublishAuthError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.23
        type: counter
        help: "PUBLISH packets refused for lack of permission. The sum of all rows."
      - name: lmqMqttSubscribeAuthError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.24
        type: counter
        help: "SUBSCRIBE packets refused for lack of permission. The sum of all rows."
      - name: lmqMqttInvalidMsgSizeError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.25
        type: counter
        help: "PUBLISH packets, and wills, refused for their size. The sum of all rows."
      - name: lmqMqttPublishError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.26
        type: counter
        help: "PUBLISH packets that failed. The sum of all rows."
      - name: lmqMqttSubscribeError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.27
        type: counter
        help: "SUBSCRIBE packets that failed. The sum of all rows."
      - name: lmqMqttUnsubscribeError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.28
        type: counter
        help: "UNSUBSCRIBE packets that failed. The sum of all rows."
      - name: lmqMqttPubackInvalidError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.29
        type: counter
        help: "PUBACK packets without a message in flight. The sum of all rows."
      - name: lmqMqttPubrecInvalidError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.30
        type: counter
        help: "PUBREC packets without a message in flight. The sum of all rows."
      - name: lmqMqttPubcompInvalidError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.31
        type: counter
        help: "PUBCOMP packets without a message in flight. The sum of all rows."
      - name: lmqClientKeepaliveExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.32
        type: counter
        help: "Clients disconnected because their keep alive expired. The sum of all rows."
      - name: lmqConnectUnanswered
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.33
        type: counter
        help: "Connections closed without CONNACK because the broker could not authenticate the client; the clients retry. The sum of all rows."
      - name: lmqMqttConnackAcceptedSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.34
        type: counter
        help: "MQTT 3.x CONNACK packets that accept the client. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqConnackUnacceptableProtoSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.35
        type: counter
        help: "MQTT 3.x CONNACK packets that refuse the protocol version. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqConnackIdentifierRejectedSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.36
        type: counter
        help: "MQTT 3.x CONNACK packets that refuse the client identifier. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqConnackServerUnavailableSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.37
        type: counter
        help: "MQTT 3.x CONNACK packets that report the server as unavailable. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqMqttConnackBadCredentialsSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.38
        type: counter
        help: "MQTT 3.x CONNACK packets that refuse the user name or password. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqMqttConnackNotAuthorizedSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.39
        type: counter
        help: "MQTT 3.x CONNACK packets that report the client as not authorized. See mqtt_connack_sent for all return codes. The sum of all rows."
      - name: lmqConnectDelayed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.40
        type: counter
        help: "Logins that were delayed after repeated failures from the same address or for the same user name."
      - name: lmqConnectRefusedFromMemory
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.41
        type: counter
        help: "Logins that were refused without asking the plugins, because the same credentials had just been refused; see login_refusal_memory."
      - name: lmqClientCredentialExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.42
        type: counter
        help: "Connections closed because the client's token or other credential expired."
      - name: lmqConnectBanned
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.43
        type: counter
        help: "Logins that were refused because the client is banned, over MQTT and HTTP."
      - name: lmqLoginFailures
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.44
        type: counter
        help: "Logins that were refused for wrong or missing credentials, or as not authorized, over MQTT and HTTP."
      - name: lmqConnectLatencyMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.45
        type: counter
        help: "Number of observations: time from reading CONNECT (or the last AUTH) to writing the CONNACK that accepts the client."
      - name: lmqPubackLatencyMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.46
        type: counter
        help: "Number of observations: time from reading PUBLISH to writing the PUBACK or PUBREC that accepts it, including hooks and the commit. Sampled under load."
      - name: lmqDeliveryLatencyMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.47
        type: counter
        help: "Number of observations: time from reading a message, from its publisher or from another node, to writing it to a subscriber's socket. Sampled under load. Messages that waited for an offline client or were read from disk do not count."
      - name: lmqMqttPublishRepeated
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.48
        type: counter
        help: "QoS 2 PUBLISH packets that were acknowledged but not delivered, because their packet identifier was still in use. A few are normal after reconnects."
      - name: lmqPacketName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.100.1.4
        type: DisplayString
        help: "The code's name in labels of other exporters, empty when there is none."
        indexes:
          - {labelname: lmqPacketMetric, type: gauge}
          - {labelname: lmqPacketMqttVersion, type: gauge}
          - {labelname: lmqPacketCode, type: gauge}
      - name: lmqPacketCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.100.1.5
        type: counter
        help: "Number of packets or errors."
        indexes:
          - {labelname: lmqPacketMetric, type: gauge}
          - {labelname: lmqPacketMqttVersion, type: gauge}
          - {labelname: lmqPacketCode, type: gauge}
      - name: lmqPacketTypeReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.101.1.3
        type: counter
        help: "Packets received."
        indexes:
          - {labelname: lmqPacketTypeType, type: gauge}
          - {labelname: lmqPacketTypeVersion, type: gauge}
      - name: lmqPacketTypeSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.101.1.4
        type: counter
        help: "Packets sent."
        indexes:
          - {labelname: lmqPacketTypeType, type: gauge}
          - {labelname: lmqPacketTypeVersion, type: gauge}
      - name: lmqOutageConnectUnanswered
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.102.1.2
        type: counter
        help: "Connections closed without CONNACK because the broker could not authenticate the client; the clients retry."
        indexes:
          - {labelname: lmqOutageReason, type: gauge}
        lookups:
          - {labels: [lmqOutageReason], labelname: lmqOutageReason, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.102.1.101, type: DisplayString}
      - name: lmqOutageReasonName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.102.1.101
        type: DisplayString
        help: "The part that failed: plugin is a script, a webhook or its database; memory is memory_limit; cluster is another node; connections means that nearly all are in use, most by the same user or network; input is data from clients that are not logged in."
        indexes:
          - {labelname: lmqOutageReason, type: gauge}
        lookups:
          - {labels: [lmqOutageReason], labelname: lmqOutageReason, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.2.102.1.101, type: DisplayString}
      - name: lmqQueueSetup
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.1
        type: counter
        help: "Queues created."
      - name: lmqQueueInitializedFromStorage
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.2
        type: counter
        help: "Queues restored from the store."
      - name: lmqQueueTeardown
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.3
        type: counter
        help: "Queues deleted."
      - name: lmqQueueMessageIn
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.4
        type: counter
        help: "Messages put into queues."
      - name: lmqQueueMessageOut
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.5
        type: counter
        help: "Messages taken out of queues to be sent."
      - name: lmqQueueMessageDrop
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.6
        type: counter
        help: "Messages dropped because a queue was full."
      - name: lmqQueueMessageExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.7
        type: counter
        help: "Messages that expired in a queue."
      - name: lmqQueueMessageUnhandled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.8
        type: counter
        help: "Messages discarded when their session ended, and QoS 0 messages for offline clients."
      - name: lmqClientExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.9
        type: counter
        help: "Sessions that expired."
      - name: lmqQueueProcesses
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.10
        type: gauge
        help: "Queues that exist, of connected and of offline sessions."
      - name: lmqSessionsOffline
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.11
        type: gauge
        help: "Sessions without a connection."
      - name: lmqClientNotOwner
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.12
        type: counter
        help: "Clients refused because the session of their client identifier belongs to another user name."
      - name: lmqQueueOldestSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.13
        type: gauge
        help: "Age of the oldest QoS 1 or 2 message that is queued or in flight in any session, 0 if there is none. After a restart, failover or session migration it counts from then."
      - name: lmqQueueOnlineOldestSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.14
        type: gauge
        help: "Longest time for which a QoS 1 or 2 message has been queued or in flight while its subscriber is connected. It rises when a subscriber has stalled."
      - name: lmqSlowSubscriberWaitSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.100.1.3
        type: gauge
        help: "How long its oldest message has waited during this connection."
        indexes:
          - {labelname: lmqSlowSubscriberMountpoint, type: DisplayString}
          - {labelname: lmqSlowSubscriberClient, type: DisplayString}
      - name: lmqSlowSubscriberQueued
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.100.1.4
        type: gauge
        help: "Messages in its queue."
        indexes:
          - {labelname: lmqSlowSubscriberMountpoint, type: DisplayString}
          - {labelname: lmqSlowSubscriberClient, type: DisplayString}
      - name: lmqSlowSubscriberInflight
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.100.1.5
        type: gauge
        help: "Messages that it has not acknowledged."
        indexes:
          - {labelname: lmqSlowSubscriberMountpoint, type: DisplayString}
          - {labelname: lmqSlowSubscriberClient, type: DisplayString}
      - name: lmqSlowSubscriberMountpointName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.100.1.101
        type: DisplayString
        help: "Mountpoint of the client."
        indexes:
          - {labelname: lmqSlowSubscriberMountpoint, type: DisplayString}
          - {labelname: lmqSlowSubscriberClient, type: DisplayString}
      - name: lmqSlowSubscriberClientName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.3.100.1.102
        type: DisplayString
        help: "Client identifier."
        indexes:
          - {labelname: lmqSlowSubscriberMountpoint, type: DisplayString}
          - {labelname: lmqSlowSubscriberClient, type: DisplayString}
      - name: lmqRouterMatchesLocal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.4.1
        type: counter
        help: "Subscriptions on this node that a message matched."
      - name: lmqRouterMatchesRemote
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.4.2
        type: counter
        help: "Subscriptions on other nodes that a message matched."
      - name: lmqRouterSubscriptions
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.4.3
        type: gauge
        help: "Subscriptions in the routing table."
      - name: lmqRouterMemory
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.4.4
        type: gauge
        help: "Bytes used by the routing table."
      - name: lmqRouterMemoryMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.4.204
        type: gauge
        help: "Bytes used by the routing table. In megabytes of 1048576 bytes."
      - name: lmqRetainMessages
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.1
        type: gauge
        help: "Retained messages."
      - name: lmqRetainMemory
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.2
        type: gauge
        help: "Bytes used by retained messages."
      - name: lmqRetainRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.3
        type: counter
        help: "Messages with RETAIN that were refused, or routed and not retained, because max_retained_memory was reached, or their user held most of it or of a nearly full disk."
      - name: lmqLimitRetainMemoryBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.4
        type: gauge
        help: "max_retained_memory in bytes, 0 = none."
      - name: lmqRetainMemoryMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.202
        type: gauge
        help: "Bytes used by retained messages. In megabytes of 1048576 bytes."
      - name: lmqLimitRetainMemoryMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.5.204
        type: gauge
        help: "max_retained_memory in bytes, 0 = none. In megabytes of 1048576 bytes."
      - name: lmqSystemContextSwitches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.1
        type: counter
        help: "Context switches of the process, voluntary and involuntary."
      - name: lmqSystemGcCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.2
        type: counter
        help: "Garbage collections completed."
      - name: lmqSystemIoIn
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.3
        type: counter
        help: "Bytes read by the process from sockets and files (Linux)."
      - name: lmqSystemIoOut
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.4
        type: counter
        help: "Bytes written by the process to sockets and files (Linux)."
      - name: lmqSystemRuntime
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.5
        type: counter
        help: "CPU time used by the process in milliseconds."
      - name: lmqSystemWallclock
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.6
        type: counter
        help: "Time since the broker started, in milliseconds."
      - name: lmqSystemRunQueue
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.7
        type: gauge
        help: "Goroutines that wait for a processor."
      - name: lmqSystemProcessCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.8
        type: gauge
        help: "Goroutines."
      - name: lmqSystemUtilization
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.9
        type: gauge
        help: "Share of the usable processors that the process used since the previous snapshot, in percent."
      - name: lmqVmMemoryTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.10
        type: gauge
        help: "Bytes of memory mapped by Go's runtime."
      - name: lmqGoMemoryObjectsBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.11
        type: gauge
        help: "Bytes of heap objects, live or not yet swept."
      - name: lmqGoMemoryStacksBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.12
        type: gauge
        help: "Bytes of goroutine stacks."
      - name: lmqGoMemoryReleasedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.13
        type: gauge
        help: "Bytes of heap returned to the operating system."
      - name: lmqGoMemoryGoalBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.14
        type: gauge
        help: "Heap size at which the running garbage collection should end."
      - name: lmqGoMemoryFreedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.15
        type: counter
        help: "Bytes of heap objects freed by garbage collection."
      - name: lmqGoGcCpuMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.16
        type: counter
        help: "CPU time spent on garbage collection in microseconds, as the runtime estimates it."
      - name: lmqProcessResidentMemoryBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.17
        type: gauge
        help: "Resident memory of the process (Linux)."
      - name: lmqHealthReady
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.18
        type: gauge
        help: "1 while /health/ready succeeds, otherwise 0."
      - name: lmqVmMemoryTotalMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.210
        type: gauge
        help: "Bytes of memory mapped by Go's runtime. In megabytes of 1048576 bytes."
      - name: lmqGoMemoryObjectsMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.211
        type: gauge
        help: "Bytes of heap objects, live or not yet swept. In megabytes of 1048576 bytes."
      - name: lmqGoMemoryStacksMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.212
        type: gauge
        help: "Bytes of goroutine stacks. In megabytes of 1048576 bytes."
      - name: lmqGoMemoryReleasedMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.213
        type: gauge
        help: "Bytes of heap returned to the operating system. In megabytes of 1048576 bytes."
      - name: lmqGoMemoryGoalMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.214
        type: gauge
        help: "Heap size at which the running garbage collection should end. In megabytes of 1048576 bytes."
      - name: lmqProcessResidentMemoryMB
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.6.217
        type: gauge
        help: "Resident memory of the process (Linux). In megabytes of 1048576 bytes."
      - name: lmqStoreCommits
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.1
        type: counter
        help: "Commits of the store; several writers may share one."
      - name: lmqStoreErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.2
        type: counter
        help: "Operations of the store that failed."
      - name: lmqStorageReadMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.3
        type: counter
        help: "Number of observations: duration of reads of the store in microseconds."
      - name: lmqStorageWriteMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.4
        type: counter
        help: "Number of observations: duration of store writes until they are on disk, in microseconds."
      - name: lmqStorageDeleteMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.5
        type: counter
        help: "Number of observations: duration of deletes of the store in microseconds."
      - name: lmqStorageScanMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.6
        type: counter
        help: "Number of observations: duration of scans of the store in microseconds."
      - name: lmqStoreCommitMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.7.7
        type: counter
        help: "Number of observations: duration of commits of the store, fsync included, in microseconds."
      - name: lmqHookErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.1
        type: counter
        help: "Hook calls that failed instead of deciding."
      - name: lmqAclReloads
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.2
        type: counter
        help: "Reloads of the ACL file that took effect."
      - name: lmqAclReloadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.3
        type: counter
        help: "Reloads of the ACL file that failed; the previous rules stay active."
      - name: lmqPasswdReloads
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.4
        type: counter
        help: "Reloads of the password file that took effect."
      - name: lmqPasswdReloadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.5
        type: counter
        help: "Reloads of the password file that failed; the previous passwords stay active."
      - name: lmqConfigReloads
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.6
        type: counter
        help: "Reloads of the configuration that took effect."
      - name: lmqConfigReloadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.7
        type: counter
        help: "Reloads of the configuration that failed."
      - name: lmqCertificateReloadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.8
        type: counter
        help: "Reloads of certificates that failed; the previous ones stay active."
      - name: lmqHookCallsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.9
        type: counter
        help: "Calls of a plugin's hook. script_calls breaks down the calls of the plugin lua by script. The sum of all rows."
      - name: lmqHookAcceptedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.10
        type: counter
        help: "Calls of a plugin's hook that permitted the request. The sum of all rows."
      - name: lmqHookRefusedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.11
        type: counter
        help: "Calls of a plugin's hook that refused the request. The sum of all rows."
      - name: lmqHookNextTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.12
        type: counter
        help: "Calls of a plugin's hook without a decision, including those of observing hooks. The sum of all rows."
      - name: lmqHookCallErrorsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.13
        type: counter
        help: "Calls of a plugin's hook that panicked or returned an unknown result. The sum of all rows."
      - name: lmqHookLatencyTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.14
        type: counter
        help: "Number of observations: duration of calls of a plugin's hook. For per-message hooks, one call in 64 is timed."
      - name: lmqHookCalls
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.3
        type: counter
        help: "Calls of a plugin's hook. script_calls breaks down the calls of the plugin lua by script."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.4
        type: counter
        help: "Calls of a plugin's hook that permitted the request."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.5
        type: counter
        help: "Calls of a plugin's hook that refused the request."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookNext
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.6
        type: counter
        help: "Calls of a plugin's hook without a decision, including those of observing hooks."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookCallErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.7
        type: counter
        help: "Calls of a plugin's hook that panicked or returned an unknown result."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookLatency
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.8
        type: counter
        help: "Number of observations: duration of calls of a plugin's hook. For per-message hooks, one call in 64 is timed."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookPluginName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.101
        type: DisplayString
        help: "Name of the plugin."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqHookName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.100.1.102
        type: DisplayString
        help: "Name of the hook."
        indexes:
          - {labelname: lmqHookPlugin, type: DisplayString}
          - {labelname: lmqHookHook, type: DisplayString}
      - name: lmqPluginMetricKind
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.110.1.2
        type: gauge
        help: "Kind of the metric."
        indexes:
          - {labelname: lmqPluginMetricPluginMetric, type: DisplayString}
      - name: lmqPluginMetricUnit
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.110.1.3
        type: DisplayString
        help: "Unit of the metric."
        indexes:
          - {labelname: lmqPluginMetricPluginMetric, type: DisplayString}
      - name: lmqPluginMetricValue
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.110.1.4
        type: gauge
        help: "Value of the metric; of a histogram, the number of observations. A negative value is shown as 0."
        indexes:
          - {labelname: lmqPluginMetricPluginMetric, type: DisplayString}
      - name: lmqPluginMetricName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.8.110.1.101
        type: DisplayString
        help: "Name of the metric."
        indexes:
          - {labelname: lmqPluginMetricPluginMetric, type: DisplayString}
      - name: lmqMessagesReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.1
        type: counter
        help: "Messages received from clients, including wills and $SYS messages."
      - name: lmqMessagesRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.2
        type: counter
        help: "Messages received and not routed."
      - name: lmqMessagesRouted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.3
        type: counter
        help: "Messages routed to at least one subscriber."
      - name: lmqMessagesUnrouted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.4
        type: counter
        help: "Messages without a subscriber, such as most of $SYS."
      - name: lmqDeliveriesMade
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.5
        type: counter
        help: "Deliveries created, one per message and receiver."
      - name: lmqDeliveriesRestored
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.6
        type: counter
        help: "Deliveries restored from the store."
      - name: lmqDeliveriesCompleted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.7
        type: counter
        help: "Deliveries completed: QoS 0 written, QoS 1 and 2 acknowledged."
      - name: lmqMessagesDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.8
        type: counter
        help: "Deliveries dropped, by reason. The sum of all rows."
      - name: lmqDeliveriesQueued
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.9
        type: gauge
        help: "Deliveries in queues, connected and offline."
      - name: lmqDeliveriesInflight
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.10
        type: gauge
        help: "Deliveries of QoS 1 and 2 sent and not completed."
      - name: lmqDeliveriesTakenOver
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.11
        type: counter
        help: "Deliveries received with sessions that migrated from other nodes."
      - name: lmqDeliveriesHandedOver
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.12
        type: counter
        help: "Deliveries passed to other nodes, with migrating sessions or for their clients."
      - name: lmqDropMessagesDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.100.1.2
        type: counter
        help: "Deliveries dropped, by reason."
        indexes:
          - {labelname: lmqDropReason, type: gauge}
        lookups:
          - {labels: [lmqDropReason], labelname: lmqDropReason, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.100.1.101, type: DisplayString}
      - name: lmqDropReasonName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.100.1.101
        type: DisplayString
        help: "Why deliveries were dropped."
        indexes:
          - {labelname: lmqDropReason, type: gauge}
        lookups:
          - {labels: [lmqDropReason], labelname: lmqDropReason, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.9.100.1.101, type: DisplayString}
      - name: lmqNetsplitDetected
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.1
        type: counter
        help: "How often a member of the cluster became unreachable."
      - name: lmqNetsplitResolved
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.2
        type: counter
        help: "How often all members of the cluster became reachable again."
      - name: lmqClusterBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.3
        type: counter
        help: "Bytes sent to another node. The sum of all rows."
      - name: lmqClusterBytesReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.4
        type: counter
        help: "Bytes received from another node. The sum of all rows."
      - name: lmqClusterBytesDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.5
        type: counter
        help: "Bytes of messages for other nodes that were dropped."
      - name: lmqClusterLinkUp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.6
        type: gauge
        help: "1 when there is a link to another node, 0 when there is none. The sum of all rows."
      - name: lmqClusterWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.7
        type: gauge
        help: "Messages that another node has not acknowledged. The sum of all rows."
      - name: lmqClusterWaitingBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.8
        type: gauge
        help: "Bytes of messages that another node has not acknowledged. The sum of all rows."
      - name: lmqClusterLogBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.9
        type: gauge
        help: "Bytes of messages on disk in the handoff queue for another node. The sum of all rows."
      - name: lmqClusterMembers
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.10
        type: gauge
        help: "Nodes that belong to the cluster, including this one; 0 = no cluster."
      - name: lmqClusterTableHash
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.11
        type: gauge
        help: "Hash of the subscriptions, sessions and retained messages of the cluster that this node knows: equal on nodes that have converged."
      - name: lmqClusterBatches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.12
        type: counter
        help: "Writes to the link of another node. The sum of all rows."
      - name: lmqClusterFullBatches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.13
        type: counter
        help: "Writes to the link of another node that were full, so that messages had to wait for the next write. The sum of all rows."
      - name: lmqReplicasWanted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.14
        type: gauge
        help: "Replicas that the store of a node should have, including its own; without labels the minimum of all nodes."
      - name: lmqReplicasInSync
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.15
        type: gauge
        help: "Replicas of the store of a node that respond and are current, 0 if the node is offline; without labels the minimum of all nodes."
      - name: lmqReplicasMissing
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.16
        type: gauge
        help: "Replicas of the store of a node that are wanted and not in sync. The sum of all rows."
      - name: lmqMemberFailedOverTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.17
        type: gauge
        help: "1 while a node runs on the machine of another. The sum of all rows."
      - name: lmqMemberOfflineTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.18
        type: gauge
        help: "1 while a node runs on no reachable machine, for example because its replicas have no quorum. The sum of all rows."
      - name: lmqReplicaLag
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.19
        type: gauge
        help: "Committed Raft entries that the slowest replica lacks, of the nodes that run on this machine. An entry has one or more commits."
      - name: lmqClusterLeaseHeld
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.20
        type: gauge
        help: "1 while this node holds its lease or needs none. With 0 it acknowledges no QoS 1 or 2 message."
      - name: lmqClusterFailovers
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.21
        type: counter
        help: "Failovers of other nodes to this machine."
      - name: lmqClusterFailoverMilliseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.22
        type: gauge
        help: "Duration of the last failover to this machine, from the last message of the node's previous machine until the node was ready; 0 if there was none."
      - name: lmqClusterSessionMigrations
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.23
        type: counter
        help: "Sessions that migrated to this node."
      - name: lmqClusterSessionsReplaced
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.24
        type: counter
        help: "Persistent sessions that a clean start at this node replaced while their node was unreachable."
      - name: lmqPeerAddress
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.2
        type: DisplayString
        help: "Address of its links, HOST:PORT."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.3
        type: gauge
        help: "Whether there is a link to it; gone = it has no lease in etcd either."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerVersion
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.4
        type: DisplayString
        help: "Version of its build."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.5
        type: DateAndTime
        help: "When it entered that state."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.6
        type: DisplayString
        help: "Why there is no link, empty when there is one."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.7
        type: counter
        help: "Bytes sent to another node."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterBytesReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.8
        type: counter
        help: "Bytes received from another node."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterLinkUp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.9
        type: gauge
        help: "1 when there is a link to another node, 0 when there is none."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.10
        type: gauge
        help: "Messages that another node has not acknowledged."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterWaitingBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.11
        type: gauge
        help: "Bytes of messages that another node has not acknowledged."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterLogBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.12
        type: gauge
        help: "Bytes of messages on disk in the handoff queue for another node."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterBatches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.13
        type: counter
        help: "Writes to the link of another node."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerClusterFullBatches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.14
        type: counter
        help: "Writes to the link of another node that were full, so that messages had to wait for the next write."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqPeerName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.100.1.101
        type: DisplayString
        help: "Name of the node."
        indexes:
          - {labelname: lmqPeerPeer, type: DisplayString}
      - name: lmqMemberState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.2
        type: gauge
        help: "degraded = a replica is not in sync; failedOver = it runs on the machine of another node; offline = it runs on no reachable machine."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberMachine
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.3
        type: DisplayString
        help: "The node on whose machine it runs, empty while it is offline."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberReplicasWanted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.4
        type: gauge
        help: "Replicas that the store of a node should have, including its own; without labels the minimum of all nodes."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberReplicasInSync
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.5
        type: gauge
        help: "Replicas of the store of a node that respond and are current, 0 if the node is offline; without labels the minimum of all nodes."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberReplicasMissing
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.6
        type: gauge
        help: "Replicas of the store of a node that are wanted and not in sync."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberFailedOver
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.7
        type: gauge
        help: "1 while a node runs on the machine of another."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberOffline
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.8
        type: gauge
        help: "1 while a node runs on no reachable machine, for example because its replicas have no quorum."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqMemberName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.101.1.101
        type: DisplayString
        help: "Name of the node."
        indexes:
          - {labelname: lmqMemberMember, type: DisplayString}
      - name: lmqClusterWaitingMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.208
        type: gauge
        help: "Bytes of messages that another node has not acknowledged. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqClusterLogMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.10.209
        type: gauge
        help: "Bytes of messages on disk in the handoff queue for another node. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqVmqBridgePublishOut0
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.1
        type: counter
        help: "QoS 0 messages that a bridge has sent to the remote broker. The sum of all rows."
      - name: lmqVmqBridgePublishOut1
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.2
        type: counter
        help: "QoS 1 messages that a bridge has sent to the remote broker, including retransmissions. The sum of all rows."
      - name: lmqVmqBridgePublishOut2
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.3
        type: counter
        help: "QoS 2 messages that a bridge has sent to the remote broker, including retransmissions. The sum of all rows."
      - name: lmqVmqBridgePublishIn0
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.4
        type: counter
        help: "QoS 0 messages that a bridge has received from the remote broker. The sum of all rows."
      - name: lmqVmqBridgePublishIn1
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.5
        type: counter
        help: "QoS 1 messages that a bridge has received from the remote broker, including retransmissions. The sum of all rows."
      - name: lmqVmqBridgePublishIn2
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.6
        type: counter
        help: "QoS 2 messages that a bridge has received from the remote broker, including retransmissions. The sum of all rows."
      - name: lmqVmqBridgeDroppedMsgs
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.7
        type: counter
        help: "Messages that a bridge dropped because its queue was full, they had expired, or the local broker refused them. The sum of all rows."
      - name: lmqBridgeLoopedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.8
        type: counter
        help: "Messages that a bridge has not forwarded because they would loop between the brokers. The sum of all rows."
      - name: lmqBridgeWaitingTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.9
        type: gauge
        help: "Messages queued for the remote broker. The sum of all rows."
      - name: lmqBridgeInflightTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.10
        type: gauge
        help: "Messages sent to the remote broker and not acknowledged. The sum of all rows."
      - name: lmqBridgeUpTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.11
        type: gauge
        help: "Bridges that are connected to the remote broker and have all their subscriptions. Each node of a cluster shows the state of the active node. The sum of all rows."
      - name: lmqBridgeOldestSecondsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.12
        type: gauge
        help: "Age of the oldest message that is queued for the remote broker, 0 if there is none. The sum of all rows."
      - name: lmqBridgeDeadLettersTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.13
        type: gauge
        help: "Messages in the dead-letter spool of a bridge, which one of the brokers did not accept. The sum of all rows."
      - name: lmqBridgeErrorsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.14
        type: counter
        help: "Failed and lost connections, refused subscriptions and rejected messages of a bridge. The sum of all rows."
      - name: lmqBridgeRemote
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.2
        type: DisplayString
        help: "Address of the remote broker, HOST:PORT."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.3
        type: gauge
        help: "Whether the bridge is connected; degraded = connected, but a subscription is not granted."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.4
        type: DateAndTime
        help: "When it entered that state."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.5
        type: DisplayString
        help: "The last failure, empty when there was none since it was connected."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishOut0
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.6
        type: counter
        help: "QoS 0 messages that a bridge has sent to the remote broker."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishOut1
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.7
        type: counter
        help: "QoS 1 messages that a bridge has sent to the remote broker, including retransmissions."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishOut2
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.8
        type: counter
        help: "QoS 2 messages that a bridge has sent to the remote broker, including retransmissions."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishIn0
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.9
        type: counter
        help: "QoS 0 messages that a bridge has received from the remote broker."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishIn1
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.10
        type: counter
        help: "QoS 1 messages that a bridge has received from the remote broker, including retransmissions."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgePublishIn2
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.11
        type: counter
        help: "QoS 2 messages that a bridge has received from the remote broker, including retransmissions."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeVmqBridgeDroppedMsgs
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.12
        type: counter
        help: "Messages that a bridge dropped because its queue was full, they had expired, or the local broker refused them."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeLooped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.13
        type: counter
        help: "Messages that a bridge has not forwarded because they would loop between the brokers."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.14
        type: gauge
        help: "Messages queued for the remote broker."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeInflight
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.15
        type: gauge
        help: "Messages sent to the remote broker and not acknowledged."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeUp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.16
        type: gauge
        help: "Bridges that are connected to the remote broker and have all their subscriptions. Each node of a cluster shows the state of the active node."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeOldestSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.17
        type: gauge
        help: "Age of the oldest message that is queued for the remote broker, 0 if there is none."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeDeadLetters
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.18
        type: gauge
        help: "Messages in the dead-letter spool of a bridge, which one of the brokers did not accept."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.19
        type: counter
        help: "Failed and lost connections, refused subscriptions and rejected messages of a bridge."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqBridgeName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.11.100.1.101
        type: DisplayString
        help: "Name of the bridge."
        indexes:
          - {labelname: lmqBridgeBridge, type: DisplayString}
      - name: lmqWebhookRequestsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.1
        type: counter
        help: "Requests to an endpoint for a hook. The sum of all rows."
      - name: lmqWebhookErrorsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.2
        type: counter
        help: "Requests to an endpoint that failed: no connection, a timeout, a status other than 200, or an invalid response. An auth hook then refuses. The sum of all rows."
      - name: lmqWebhookTimeoutsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.3
        type: counter
        help: "Requests that an endpoint did not answer within response_timeout; also counted as errors. The sum of all rows."
      - name: lmqWebhookCancelledTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.4
        type: counter
        help: "Requests cancelled because their client had disconnected. The sum of all rows."
      - name: lmqWebhookDroppedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.5
        type: counter
        help: "Notifications dropped because the queue of an endpoint exceeded webhooks.max_waiting or 64 MB, or because they failed. The sum of all rows."
      - name: lmqWebhookWaitingTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.6
        type: gauge
        help: "Notifications queued for an endpoint. The sum of all rows."
      - name: lmqWebhookBytesSentTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.7
        type: counter
        help: "Bytes of the bodies of requests to an endpoint. The sum of all rows."
      - name: lmqWebhookElapsedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.8
        type: counter
        help: "Total duration of requests to an endpoint. The sum of all rows."
      - name: lmqWebhookCacheHitsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.9
        type: counter
        help: "Requests decided by a cached response of the endpoint. The sum of all rows."
      - name: lmqWebhookCacheMissesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.10
        type: counter
        help: "Requests for which the cache had no response. The sum of all rows."
      - name: lmqWebhookState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.3
        type: gauge
        help: "Whether the endpoint has answered the last request; unused = there was none."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.4
        type: DateAndTime
        help: "When it entered that state."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.5
        type: DisplayString
        help: "Why the last request failed, empty when it did not."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.6
        type: counter
        help: "Requests to an endpoint for a hook."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.7
        type: counter
        help: "Requests to an endpoint that failed: no connection, a timeout, a status other than 200, or an invalid response. An auth hook then refuses."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookTimeouts
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.8
        type: counter
        help: "Requests that an endpoint did not answer within response_timeout; also counted as errors."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookCancelled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.9
        type: counter
        help: "Requests cancelled because their client had disconnected."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.10
        type: counter
        help: "Notifications dropped because the queue of an endpoint exceeded webhooks.max_waiting or 64 MB, or because they failed."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.11
        type: gauge
        help: "Notifications queued for an endpoint."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.12
        type: counter
        help: "Bytes of the bodies of requests to an endpoint."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookElapsed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.13
        type: counter
        help: "Total duration of requests to an endpoint."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookCacheHits
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.14
        type: counter
        help: "Requests decided by a cached response of the endpoint."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookCacheMisses
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.15
        type: counter
        help: "Requests for which the cache had no response."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookEndpointName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.101
        type: DisplayString
        help: "URL of the endpoint."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWebhookHookName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.100.1.102
        type: DisplayString
        help: "Name of the hook."
        indexes:
          - {labelname: lmqWebhookEndpoint, type: DisplayString}
          - {labelname: lmqWebhookHook, type: DisplayString}
      - name: lmqWhAuthOnRegisterRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.201
        type: counter
        help: "Requests for the hook auth_on_register, to all its endpoints."
      - name: lmqWebhooksAuthOnRegisterErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.202
        type: counter
        help: "Requests for the hook auth_on_register that failed."
      - name: lmqWhAuthOnRegisterBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.203
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_register."
      - name: lmqWhAuthOnRegisterCancelled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.204
        type: counter
        help: "Requests for the hook auth_on_register cancelled because their client had disconnected."
      - name: lmqWhAuthOnRegisterTimeouts
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.205
        type: counter
        help: "Requests for the hook auth_on_register that no endpoint answered in time."
      - name: lmqWhAuthOnRegisterElapsedMs
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.206
        type: counter
        help: "Total duration of requests for the hook auth_on_register."
      - name: lmqWhAuthOnRegisterM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.211
        type: counter
        help: "Requests for the hook auth_on_register_m5, to all its endpoints."
      - name: lmqWhAuthOnRegisterM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.212
        type: counter
        help: "Requests for the hook auth_on_register_m5 that failed."
      - name: lmqWhAuthOnRegisterM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.213
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_register_m5."
      - name: lmqWhAuthOnRegisterM5Cancelled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.214
        type: counter
        help: "Requests for the hook auth_on_register_m5 cancelled because their client had disconnected."
      - name: lmqWhAuthOnRegisterM5Timeouts
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.215
        type: counter
        help: "Requests for the hook auth_on_register_m5 that no endpoint answered in time."
      - name: lmqWhAuthOnRegisterM5ElapsedMs
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.216
        type: counter
        help: "Total duration of requests for the hook auth_on_register_m5."
      - name: lmqWebhooksAuthOnPublishRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.221
        type: counter
        help: "Requests for the hook auth_on_publish, to all its endpoints."
      - name: lmqWebhooksAuthOnPublishErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.222
        type: counter
        help: "Requests for the hook auth_on_publish that failed."
      - name: lmqWhAuthOnPublishBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.223
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_publish."
      - name: lmqWhAuthOnPublishM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.231
        type: counter
        help: "Requests for the hook auth_on_publish_m5, to all its endpoints."
      - name: lmqWebhooksAuthOnPublishM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.232
        type: counter
        help: "Requests for the hook auth_on_publish_m5 that failed."
      - name: lmqWhAuthOnPublishM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.233
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_publish_m5."
      - name: lmqWhAuthOnSubscribeRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.241
        type: counter
        help: "Requests for the hook auth_on_subscribe, to all its endpoints."
      - name: lmqWebhooksAuthOnSubscribeErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.242
        type: counter
        help: "Requests for the hook auth_on_subscribe that failed."
      - name: lmqWhAuthOnSubscribeBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.243
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_subscribe."
      - name: lmqWhAuthOnSubscribeM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.251
        type: counter
        help: "Requests for the hook auth_on_subscribe_m5, to all its endpoints."
      - name: lmqWhAuthOnSubscribeM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.252
        type: counter
        help: "Requests for the hook auth_on_subscribe_m5 that failed."
      - name: lmqWhAuthOnSubscribeM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.253
        type: counter
        help: "Bytes of the bodies of requests for the hook auth_on_subscribe_m5."
      - name: lmqWebhooksOnAuthM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.261
        type: counter
        help: "Requests for the hook on_auth_m5, to all its endpoints."
      - name: lmqWebhooksOnAuthM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.262
        type: counter
        help: "Requests for the hook on_auth_m5 that failed."
      - name: lmqWebhooksOnAuthM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.263
        type: counter
        help: "Bytes of the bodies of requests for the hook on_auth_m5."
      - name: lmqWebhooksOnRegisterRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.271
        type: counter
        help: "Requests for the hook on_register, to all its endpoints."
      - name: lmqWebhooksOnRegisterErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.272
        type: counter
        help: "Requests for the hook on_register that failed."
      - name: lmqWebhooksOnRegisterBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.273
        type: counter
        help: "Bytes of the bodies of requests for the hook on_register."
      - name: lmqWebhooksOnRegisterM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.281
        type: counter
        help: "Requests for the hook on_register_m5, to all its endpoints."
      - name: lmqWebhooksOnRegisterM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.282
        type: counter
        help: "Requests for the hook on_register_m5 that failed."
      - name: lmqWebhooksOnRegisterM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.283
        type: counter
        help: "Bytes of the bodies of requests for the hook on_register_m5."
      - name: lmqWebhooksOnPublishRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.291
        type: counter
        help: "Requests for the hook on_publish, to all its endpoints."
      - name: lmqWebhooksOnPublishErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.292
        type: counter
        help: "Requests for the hook on_publish that failed."
      - name: lmqWebhooksOnPublishBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.293
        type: counter
        help: "Bytes of the bodies of requests for the hook on_publish."
      - name: lmqWebhooksOnPublishM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.301
        type: counter
        help: "Requests for the hook on_publish_m5, to all its endpoints."
      - name: lmqWebhooksOnPublishM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.302
        type: counter
        help: "Requests for the hook on_publish_m5 that failed."
      - name: lmqWebhooksOnPublishM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.303
        type: counter
        help: "Bytes of the bodies of requests for the hook on_publish_m5."
      - name: lmqWebhooksOnSubscribeRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.311
        type: counter
        help: "Requests for the hook on_subscribe, to all its endpoints."
      - name: lmqWebhooksOnSubscribeErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.312
        type: counter
        help: "Requests for the hook on_subscribe that failed."
      - name: lmqWebhooksOnSubscribeBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.313
        type: counter
        help: "Bytes of the bodies of requests for the hook on_subscribe."
      - name: lmqWebhooksOnSubscribeM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.321
        type: counter
        help: "Requests for the hook on_subscribe_m5, to all its endpoints."
      - name: lmqWebhooksOnSubscribeM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.322
        type: counter
        help: "Requests for the hook on_subscribe_m5 that failed."
      - name: lmqWhOnSubscribeM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.323
        type: counter
        help: "Bytes of the bodies of requests for the hook on_subscribe_m5."
      - name: lmqWebhooksOnUnsubscribeRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.331
        type: counter
        help: "Requests for the hook on_unsubscribe, to all its endpoints."
      - name: lmqWebhooksOnUnsubscribeErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.332
        type: counter
        help: "Requests for the hook on_unsubscribe that failed."
      - name: lmqWhOnUnsubscribeBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.333
        type: counter
        help: "Bytes of the bodies of requests for the hook on_unsubscribe."
      - name: lmqWhOnUnsubscribeM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.341
        type: counter
        help: "Requests for the hook on_unsubscribe_m5, to all its endpoints."
      - name: lmqWebhooksOnUnsubscribeM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.342
        type: counter
        help: "Requests for the hook on_unsubscribe_m5 that failed."
      - name: lmqWhOnUnsubscribeM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.343
        type: counter
        help: "Bytes of the bodies of requests for the hook on_unsubscribe_m5."
      - name: lmqWebhooksOnDeliverRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.351
        type: counter
        help: "Requests for the hook on_deliver, to all its endpoints."
      - name: lmqWebhooksOnDeliverErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.352
        type: counter
        help: "Requests for the hook on_deliver that failed."
      - name: lmqWebhooksOnDeliverBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.353
        type: counter
        help: "Bytes of the bodies of requests for the hook on_deliver."
      - name: lmqWebhooksOnDeliverM5Requests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.361
        type: counter
        help: "Requests for the hook on_deliver_m5, to all its endpoints."
      - name: lmqWebhooksOnDeliverM5Errors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.362
        type: counter
        help: "Requests for the hook on_deliver_m5 that failed."
      - name: lmqWebhooksOnDeliverM5BytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.363
        type: counter
        help: "Bytes of the bodies of requests for the hook on_deliver_m5."
      - name: lmqWhOnTopicUnsubscribedRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.371
        type: counter
        help: "Requests for the hook on_topic_unsubscribed, to all its endpoints."
      - name: lmqWhOnTopicUnsubscribedErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.372
        type: counter
        help: "Requests for the hook on_topic_unsubscribed that failed."
      - name: lmqWhOnTopicUnsubscribedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.373
        type: counter
        help: "Bytes of the bodies of requests for the hook on_topic_unsubscribed."
      - name: lmqWhOnOfflineMessageRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.381
        type: counter
        help: "Requests for the hook on_offline_message, to all its endpoints."
      - name: lmqWhOnOfflineMessageErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.382
        type: counter
        help: "Requests for the hook on_offline_message that failed."
      - name: lmqWhOnOfflineMessageBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.383
        type: counter
        help: "Bytes of the bodies of requests for the hook on_offline_message."
      - name: lmqWebhooksOnMessageDropRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.391
        type: counter
        help: "Requests for the hook on_message_drop, to all its endpoints."
      - name: lmqWebhooksOnMessageDropErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.392
        type: counter
        help: "Requests for the hook on_message_drop that failed."
      - name: lmqWhOnMessageDropBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.393
        type: counter
        help: "Bytes of the bodies of requests for the hook on_message_drop."
      - name: lmqWhOnClientWakeupRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.401
        type: counter
        help: "Requests for the hook on_client_wakeup, to all its endpoints."
      - name: lmqWebhooksOnClientWakeupErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.402
        type: counter
        help: "Requests for the hook on_client_wakeup that failed."
      - name: lmqWhOnClientWakeupBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.403
        type: counter
        help: "Bytes of the bodies of requests for the hook on_client_wakeup."
      - name: lmqWhOnClientOfflineRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.411
        type: counter
        help: "Requests for the hook on_client_offline, to all its endpoints."
      - name: lmqWebhooksOnClientOfflineErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.412
        type: counter
        help: "Requests for the hook on_client_offline that failed."
      - name: lmqWhOnClientOfflineBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.413
        type: counter
        help: "Bytes of the bodies of requests for the hook on_client_offline."
      - name: lmqWebhooksOnClientGoneRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.421
        type: counter
        help: "Requests for the hook on_client_gone, to all its endpoints."
      - name: lmqWebhooksOnClientGoneErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.422
        type: counter
        help: "Requests for the hook on_client_gone that failed."
      - name: lmqWebhooksOnClientGoneBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.423
        type: counter
        help: "Bytes of the bodies of requests for the hook on_client_gone."
      - name: lmqWhOnSessionExpiredRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.431
        type: counter
        help: "Requests for the hook on_session_expired, to all its endpoints."
      - name: lmqWhOnSessionExpiredErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.432
        type: counter
        help: "Requests for the hook on_session_expired that failed."
      - name: lmqWhOnSessionExpiredBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.433
        type: counter
        help: "Bytes of the bodies of requests for the hook on_session_expired."
      - name: lmqWhOnConfigChangeRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.441
        type: counter
        help: "Requests for the hook on_config_change, to all its endpoints."
      - name: lmqWebhooksOnConfigChangeErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.442
        type: counter
        help: "Requests for the hook on_config_change that failed."
      - name: lmqWhOnConfigChangeBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.443
        type: counter
        help: "Bytes of the bodies of requests for the hook on_config_change."
      - name: lmqWhOnMessageAckedRequests
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.451
        type: counter
        help: "Requests for the hook on_message_acked, to all its endpoints."
      - name: lmqWebhooksOnMessageAckedErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.452
        type: counter
        help: "Requests for the hook on_message_acked that failed."
      - name: lmqWhOnMessageAckedBytesSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.12.453
        type: counter
        help: "Bytes of the bodies of requests for the hook on_message_acked."
      - name: lmqScriptCalls
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.1
        type: counter
        help: "Calls of a script's hook. The sum of all rows."
      - name: lmqScriptAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.2
        type: counter
        help: "Calls that granted the request. The sum of all rows."
      - name: lmqScriptRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.3
        type: counter
        help: "Calls that refused the request. The sum of all rows."
      - name: lmqScriptNext
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.4
        type: counter
        help: "Calls that passed the request on, with or without changes, and those of observing hooks. The sum of all rows."
      - name: lmqScriptErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.5
        type: counter
        help: "Calls that failed: errors of the script, limits exceeded, no free state. The sum of all rows."
      - name: lmqScriptLimitBreaches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.6
        type: counter
        help: "Calls that exceeded the time, instruction or memory limit. The sum of all rows."
      - name: lmqScriptWait
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.7
        type: counter
        help: "Time that calls waited for a free Lua state. The sum of all rows."
      - name: lmqScriptLatency
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.8
        type: counter
        help: "Number of observations: duration of calls, including wait time. Calls below 20 microseconds are sampled under load."
      - name: lmqScriptReloads
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.9
        type: counter
        help: "Reloads of scripts that took effect."
      - name: lmqScriptLoadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.10
        type: counter
        help: "Loads and reloads of scripts that failed; the previous version stays active."
      - name: lmqScriptEventsDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.11
        type: counter
        help: "Events for scripts that were dropped because the script was too slow, or was stopped before it received them."
      - name: lmqAuthCacheHits
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.12
        type: counter
        help: "Publish and subscribe requests decided by rules that scripts inserted into auth_cache."
      - name: lmqScriptStatesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.13
        type: gauge
        help: "Lua states of a script that exist. The sum of all rows."
      - name: lmqScriptLoops
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.14
        type: counter
        help: "Messages of scripts that were not published because they would loop: on_offline_message or on_deliver was called for a message that it had published."
      - name: lmqScriptTimers
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.40
        type: gauge
        help: "Pending timers of scripts."
      - name: lmqScriptTimersRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.41
        type: counter
        help: "Timers that were not started because their script had script.max_timers."
      - name: lmqScriptTimersLost
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.42
        type: counter
        help: "Timers that were dropped because the Lua state or instance that had started them was discarded."
      - name: lmqScriptTicksSkipped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.43
        type: counter
        help: "Calls of repeating timers that were skipped because the timer was late by more than its interval."
      - name: lmqScriptAlarmsDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.44
        type: counter
        help: "Alarms of scripts that were not raised because 500 were active."
      - name: lmqScriptState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.2
        type: gauge
        help: "Whether the version on disk is the active one."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptWhere
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.3
        type: DisplayString
        help: "Where its hooks run: on the event loop, or on workers and why."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptLoaded
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.4
        type: DateAndTime
        help: "When the active version was loaded."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.5
        type: DisplayString
        help: "Why the version on disk is not active, empty when it is."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptStates
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.6
        type: gauge
        help: "Lua states of a script that exist."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.100.1.101
        type: DisplayString
        help: "Name of the script."
        indexes:
          - {labelname: lmqScriptScript, type: DisplayString}
      - name: lmqScriptHookCalls
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.3
        type: counter
        help: "Calls of a script's hook."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.4
        type: counter
        help: "Calls that granted the request."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.5
        type: counter
        help: "Calls that refused the request."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookNext
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.6
        type: counter
        help: "Calls that passed the request on, with or without changes, and those of observing hooks."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.7
        type: counter
        help: "Calls that failed: errors of the script, limits exceeded, no free state."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookLimitBreaches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.8
        type: counter
        help: "Calls that exceeded the time, instruction or memory limit."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookWait
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.9
        type: counter
        help: "Time that calls waited for a free Lua state."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookLatency
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.10
        type: counter
        help: "Number of observations: duration of calls, including wait time. Calls below 20 microseconds are sampled under load."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookScriptName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.101
        type: DisplayString
        help: "Name of the script."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqScriptHookHookName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.13.101.1.102
        type: DisplayString
        help: "Name of the hook."
        indexes:
          - {labelname: lmqScriptHookScript, type: DisplayString}
          - {labelname: lmqScriptHookHook, type: DisplayString}
      - name: lmqListenerConnectionsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.1
        type: gauge
        help: "Connections of a listener. The sum of all rows."
      - name: lmqListenerMaxConnectionsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.2
        type: gauge
        help: "Connection limit of a listener, 0 = none. The sum of all rows."
      - name: lmqListenerAcceptedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.3
        type: counter
        help: "Connections a listener has accepted since it was opened. The sum of all rows."
      - name: lmqListenerCertificateDaysLeast
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.4
        type: gauge
        help: "Whole days until a listener's certificate expires, below 0 when it has expired; without labels the minimum of all. Absent when no listener has a certificate."
      - name: lmqListenerKind
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.2
        type: DisplayString
        help: "Kind of the listener: tcp, ssl, ws, wss, http, https."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerAddress
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.3
        type: DisplayString
        help: "Address it is bound to, HOST:PORT or the path of a socket."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.4
        type: gauge
        help: "Whether it accepts connections; paused = by a command, closed = after a failure."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerMountpoint
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.5
        type: DisplayString
        help: "Mountpoint (topic namespace) of its clients."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerCertificateEnd
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.6
        type: DateAndTime
        help: "When its certificate expires, absent without one."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.7
        type: gauge
        help: "Connections of a listener."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerMaxConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.8
        type: gauge
        help: "Connection limit of a listener, 0 = none."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.9
        type: counter
        help: "Connections a listener has accepted since it was opened."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerCertificateDays
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.10
        type: gauge
        help: "Whole days until a listener's certificate expires, below 0 when it has expired; without labels the minimum of all. Absent when no listener has a certificate."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqListenerName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.14.100.1.101
        type: DisplayString
        help: "Name of the listener, KIND.NAME."
        indexes:
          - {labelname: lmqListenerListener, type: DisplayString}
      - name: lmqExporterSentTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.1
        type: counter
        help: "Points of metrics (Graphite) and notifications (SNMP) sent to a target. The sum of all rows."
      - name: lmqExporterDroppedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.2
        type: counter
        help: "Points dropped from a full buffer while the target could not be reached, and notifications that the target did not acknowledge, including retries, or that were replaced before they could be sent. The sum of all rows."
      - name: lmqExporterErrorsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.3
        type: counter
        help: "Attempts to send to a target, or to connect to it, that failed. The sum of all rows."
      - name: lmqExporterWaitingTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.4
        type: gauge
        help: "Points and notifications that a target has not received yet. The sum of all rows."
      - name: lmqTracingSpansExported
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.21
        type: counter
        help: "Spans that the OpenTelemetry collector has accepted."
      - name: lmqTracingSpansFailed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.22
        type: counter
        help: "Spans in exports that the collector has refused, wholly or in part, or has not answered in time."
      - name: lmqTracingSpansDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.23
        type: counter
        help: "Spans discarded because the export queue was full: the collector is down or slow."
      - name: lmqTracingSpansLimited
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.24
        type: counter
        help: "Spans discarded because tracing.max_span_rate was reached."
      - name: lmqTracingTracesSkipped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.25
        type: counter
        help: "Traces that were not begun because tracing.max_span_rate was nearly reached; a burst of similar messages counts once."
      - name: lmqExporterAddress
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.3
        type: DisplayString
        help: "Address of the target."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.4
        type: gauge
        help: "Whether the target accepts what it is sent. Unknown for traps."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.5
        type: DisplayString
        help: "The last failure, empty when the last attempt succeeded."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.6
        type: counter
        help: "Points of metrics (Graphite) and notifications (SNMP) sent to a target."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.7
        type: counter
        help: "Points dropped from a full buffer while the target could not be reached, and notifications that the target did not acknowledge, including retries, or that were replaced before they could be sent."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.8
        type: counter
        help: "Attempts to send to a target, or to connect to it, that failed."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.9
        type: gauge
        help: "Points and notifications that a target has not received yet."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101
        type: DisplayString
        help: "Kind of the exporter."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqExporterTargetName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.102
        type: DisplayString
        help: "Name of the target."
        indexes:
          - {labelname: lmqExporterExporter, type: gauge}
          - {labelname: lmqExporterTarget, type: DisplayString}
        lookups:
          - {labels: [lmqExporterExporter], labelname: lmqExporterExporter, oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.15.100.1.101, type: DisplayString}
      - name: lmqAlarmsActive
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.1
        type: gauge
        help: "Active alarms."
      - name: lmqAlarmsRaised
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.2
        type: counter
        help: "Alarms raised."
      - name: lmqAlarmActiveTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.3
        type: gauge
        help: "1 for each alarm that is active. The sum of all rows."
      - name: lmqAlarmSeverity
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.3
        type: gauge
        help: "Severity of the alarm, numbered as in notifications."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqAlarmText
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.4
        type: DisplayString
        help: "The problem, and what the broker does about it."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqAlarmSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.5
        type: DateAndTime
        help: "When it was raised."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqAlarmActive
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.6
        type: gauge
        help: "1 for each alarm that is active."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqAlarmName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.101
        type: DisplayString
        help: "Name of the alarm."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqAlarmSubjectName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1.102
        type: DisplayString
        help: "The file, listener or script that the alarm is about; empty for the broker itself."
        indexes:
          - {labelname: lmqAlarmAlarm, type: DisplayString}
          - {labelname: lmqAlarmSubject, type: DisplayString}
      - name: lmqLimitMemoryBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.1
        type: gauge
        help: "memory_limit in bytes, 0 = none."
      - name: lmqLimitMemoryUsedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.2
        type: gauge
        help: "Memory in use, as memory_limit counts it."
      - name: lmqLimitConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.3
        type: gauge
        help: "Limit of client connections over all listeners, 0 = none."
      - name: lmqLimitConnectionsUsed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.4
        type: gauge
        help: "Connections of clients, including those that are not accepted yet."
      - name: lmqLimitDescriptors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.5
        type: gauge
        help: "File descriptors the process may have open, 0 = not known."
      - name: lmqLimitDescriptorsUsed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.6
        type: gauge
        help: "File descriptors the process has open (Linux)."
      - name: lmqLimitDiskFreeBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.7
        type: gauge
        help: "Space that min_free_disk keeps free on the disk of data_dir."
      - name: lmqLimitDiskAvailableBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.8
        type: gauge
        help: "Free space on the disk of data_dir."
      - name: lmqLimitUsedPercent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.9
        type: gauge
        help: "Usage of a resource as a percentage of its limit; without labels the maximum of all. The disk is at 100 when only min_free_disk is left."
      - name: lmqResourceLimitUsedPercent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.100.1.2
        type: gauge
        help: "Usage of a resource as a percentage of its limit; without labels the maximum of all. The disk is at 100 when only min_free_disk is left."
        indexes:
          - {labelname: lmqResourceResource, type: DisplayString}
      - name: lmqResourceName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.100.1.101
        type: DisplayString
        help: "connections, descriptors, disk, memory, retained, or spools for the fullest spool."
        indexes:
          - {labelname: lmqResourceResource, type: DisplayString}
      - name: lmqLimitMemoryMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.201
        type: gauge
        help: "memory_limit in bytes, 0 = none. In megabytes of 1048576 bytes."
      - name: lmqLimitMemoryUsedMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.202
        type: gauge
        help: "Memory in use, as memory_limit counts it. In megabytes of 1048576 bytes."
      - name: lmqLimitDiskFreeMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.207
        type: gauge
        help: "Space that min_free_disk keeps free on the disk of data_dir. In megabytes of 1048576 bytes."
      - name: lmqLimitDiskAvailableMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.17.208
        type: gauge
        help: "Free space on the disk of data_dir. In megabytes of 1048576 bytes."
      - name: lmqVersion
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.1
        type: DisplayString
        help: "Version of the broker."
      - name: lmqNodeName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.2
        type: DisplayString
        help: "Name of the node, from the setting nodename."
      - name: lmqReady
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.3
        type: gauge
        help: "Whether the node serves clients and stores what it must, as /health/ready says."
      - name: lmqStartTime
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.4
        type: DateAndTime
        help: "When the broker was started."
      - name: lmqSnapshotNumber
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.5
        type: counter
        help: "Number of the snapshot that all values of one walk within a second come from. All exporters show the same values at the same number."
      - name: lmqSnapshotTime
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.6
        type: DateAndTime
        help: "When that snapshot was made."
      - name: lmqDiscontinuityTime
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.7
        type: gauge
        help: "Value of sysUpTime when an operator last reset the counters (metrics reset); 0 if that has not happened since the start."
      - name: lmqWorstSeverity
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.18.8
        type: gauge
        help: "Severity of the most urgent alarm that is active; cleared without one."
      - name: lmqHistogramName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.4
        type: DisplayString
        help: "Name of the metric in other exporters."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.5
        type: counter
        help: "Observations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramSum
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.6
        type: counter
        help: "Sum of all durations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramMedian
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.7
        type: gauge
        help: "Median of the last minute; 0 without observations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramP95
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.8
        type: gauge
        help: "95th percentile of the last minute; 0 without observations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramP99
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.9
        type: gauge
        help: "99th percentile of the last minute; 0 without observations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqHistogramMax
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.100.1.10
        type: gauge
        help: "Maximum of the last minute; 0 without observations."
        indexes:
          - {labelname: lmqHistogramArea, type: gauge}
          - {labelname: lmqHistogramNumber, type: gauge}
          - {labelname: lmqHistogramRow, type: DisplayString}
      - name: lmqBucketBound
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.101.1.5
        type: DisplayString
        help: "Largest duration that counts in this bucket, or infinity."
        indexes:
          - {labelname: lmqBucketArea, type: gauge}
          - {labelname: lmqBucketNumber, type: gauge}
          - {labelname: lmqBucketRow, type: DisplayString}
          - {labelname: lmqBucketIndex, type: gauge}
      - name: lmqBucketCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.19.101.1.6
        type: counter
        help: "Observations up to the bound."
        indexes:
          - {labelname: lmqBucketArea, type: gauge}
          - {labelname: lmqBucketNumber, type: gauge}
          - {labelname: lmqBucketRow, type: DisplayString}
          - {labelname: lmqBucketIndex, type: gauge}
      - name: lmqSharedRecords
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.21.1
        type: gauge
        help: "Shared records: users, API keys and other data that is the same on all nodes."
      - name: lmqSharedRecordsBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.21.2
        type: gauge
        help: "Size of the shared records."
      - name: lmqSharedRecordsMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.21.202
        type: gauge
        help: "Size of the shared records. In megabytes of 1048576 bytes."
      - name: lmqTenantConnectionsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.1
        type: gauge
        help: "Connections of a tenant. The sum of all rows."
      - name: lmqTenantSessionsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.2
        type: gauge
        help: "Sessions of a tenant, connected or not. The sum of all rows."
      - name: lmqTenantQueuedBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.3
        type: gauge
        help: "Size of the queued and in-flight messages of a tenant. The sum of all rows."
      - name: lmqTenantRetainedMessagesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.4
        type: gauge
        help: "Retained messages of a tenant. The sum of all rows."
      - name: lmqTenantRetainedBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.5
        type: gauge
        help: "Memory of the retained messages of a tenant. The sum of all rows."
      - name: lmqTenantMessagesReceivedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.6
        type: counter
        help: "Messages that clients of a tenant have published and the broker has accepted. The sum of all rows."
      - name: lmqTenantDeliveriesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.7
        type: counter
        help: "Deliveries that these messages have caused. Another node counts as one receiver. The sum of all rows."
      - name: lmqTenantConnectionsRefusedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.8
        type: counter
        help: "Clients that were refused because of the tenant's max_connections. The sum of all rows."
      - name: lmqTenantThrottledTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.9
        type: counter
        help: "Messages after which a publisher had to wait because of the tenant's max_message_rate, or because the tenant congests the node. The sum of all rows."
      - name: lmqTenantMessagesDroppedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.10
        type: counter
        help: "Messages for clients of a tenant that were dropped, for any reason. The sum of all rows."
      - name: lmqTenantRetainRefusedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.11
        type: counter
        help: "Messages that were not retained because of the tenant's max_retained_bytes. The sum of all rows."
      - name: lmqTenantMemoryBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.12
        type: gauge
        help: "Memory of a tenant that counts towards its max_memory. The sum of all rows."
      - name: lmqTenantConnections
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.2
        type: gauge
        help: "Connections of a tenant."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantSessions
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.3
        type: gauge
        help: "Sessions of a tenant, connected or not."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantQueuedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.4
        type: gauge
        help: "Size of the queued and in-flight messages of a tenant."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantRetainedMessages
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.5
        type: gauge
        help: "Retained messages of a tenant."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantRetainedBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.6
        type: gauge
        help: "Memory of the retained messages of a tenant."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantMessagesReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.7
        type: counter
        help: "Messages that clients of a tenant have published and the broker has accepted."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantDeliveries
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.8
        type: counter
        help: "Deliveries that these messages have caused. Another node counts as one receiver."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantConnectionsRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.9
        type: counter
        help: "Clients that were refused because of the tenant's max_connections."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantThrottled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.10
        type: counter
        help: "Messages after which a publisher had to wait because of the tenant's max_message_rate, or because the tenant congests the node."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantMessagesDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.11
        type: counter
        help: "Messages for clients of a tenant that were dropped, for any reason."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantRetainRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.12
        type: counter
        help: "Messages that were not retained because of the tenant's max_retained_bytes."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantMemoryBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.13
        type: gauge
        help: "Memory of a tenant that counts towards its max_memory."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantMountpointName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.100.1.101
        type: DisplayString
        help: "Mountpoint of the tenant."
        indexes:
          - {labelname: lmqTenantMountpoint, type: DisplayString}
      - name: lmqTenantQueuedMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.203
        type: gauge
        help: "Size of the queued and in-flight messages of a tenant. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqTenantRetainedMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.205
        type: gauge
        help: "Memory of the retained messages of a tenant. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqTenantMemoryMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.22.212
        type: gauge
        help: "Memory of a tenant that counts towards its max_memory. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqUsersStored
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.23.1
        type: gauge
        help: "Users of the plugin users, in all mountpoints."
      - name: lmqUsersRoles
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.23.2
        type: gauge
        help: "Roles of the plugin users, in all mountpoints."
      - name: lmqDynamicSecurityCommands
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.23.3
        type: counter
        help: "Commands of Mosquitto's dynamic security protocol that were answered."
      - name: lmqDynamicSecurityErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.23.4
        type: counter
        help: "Commands of Mosquitto's dynamic security protocol that were answered with an error."
      - name: lmqJwtAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.1
        type: counter
        help: "Valid tokens, at logins and re-authentications."
      - name: lmqJwtInvalid
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.2
        type: counter
        help: "Tokens refused for their signature or their claims, other than expiry."
      - name: lmqJwtExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.3
        type: counter
        help: "Tokens refused because they had expired."
      - name: lmqJwtUnchecked
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.4
        type: counter
        help: "Tokens that could not be checked because the keys of their provider could not be loaded."
      - name: lmqJwtKeyLoads
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.5
        type: counter
        help: "Attempts to load the public keys of a token provider."
      - name: lmqJwtKeyLoadErrors
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.6
        type: counter
        help: "Attempts to load the public keys of a token provider that failed or found no usable key."
      - name: lmqJwtKeys
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.24.7
        type: gauge
        help: "Public keys of all token providers that are in use."
      - name: lmqLdapAccepted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.25.1
        type: counter
        help: "Logins that the LDAP directory has accepted."
      - name: lmqLdapRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.25.2
        type: counter
        help: "Logins of users in the LDAP directory that were refused, mostly for a wrong password."
      - name: lmqLdapUnknown
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.25.3
        type: counter
        help: "Logins with a user name that the LDAP directory does not have; the next plugin decides."
      - name: lmqLdapUnchecked
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.25.4
        type: counter
        help: "Logins that could not be checked because no LDAP server answered."
      - name: lmqBanActive
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.26.1
        type: gauge
        help: "Bans that apply on this node, including automatic ones."
      - name: lmqBanDisconnected
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.26.2
        type: counter
        help: "Connections closed because a new ban matched them."
      - name: lmqBanFlapping
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.26.3
        type: counter
        help: "Automatic bans of clients that connected too often."
      - name: lmqSpoolEntriesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.1
        type: gauge
        help: "Messages in a spool, on the nodes that run on this machine. The sum of all rows."
      - name: lmqSpoolBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.2
        type: gauge
        help: "Size of the messages in a spool, as its max_bytes counts it. The sum of all rows."
      - name: lmqSpoolMaxBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.3
        type: gauge
        help: "Limit of spool_bytes; 0 for a spool that has no limit or is no longer configured. The sum of all rows."
      - name: lmqSpoolOldestSecondsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.4
        type: gauge
        help: "Age of the oldest message in a spool, 0 if it is empty. For delayed messages, how long the first one is overdue. The sum of all rows."
      - name: lmqSpoolAppendedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.5
        type: counter
        help: "Messages stored in a spool. The sum of all rows."
      - name: lmqSpoolRefusedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.6
        type: counter
        help: "Messages whose publishers were refused because of a spool, usually because it was full. The sum of all rows."
      - name: lmqSpoolDroppedFullTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.7
        type: counter
        help: "Messages without an acknowledgement (QoS 0, wills, messages of scripts) that were not stored because a spool was full. The sum of all rows."
      - name: lmqSpoolDroppedOldestTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.8
        type: counter
        help: "Messages deleted from a full spool with when_full = drop_oldest, or from a full dead-letter spool. The sum of all rows."
      - name: lmqSpoolDroppedStoreTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.9
        type: counter
        help: "Messages without an acknowledgement that were not stored in a spool because the disk or their share of it was full, the store had failed, or the node was leaving the cluster. The sum of all rows."
      - name: lmqSpoolConsumedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.10
        type: counter
        help: "Messages that the consumer of a spool, such as a sink, bridge or work queue, has finished and removed. Dead letters do not count. The sum of all rows."
      - name: lmqSpoolRejectedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.11
        type: counter
        help: "Messages that became dead letters of a spool. The sum of all rows."
      - name: lmqSpoolFailedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.12
        type: counter
        help: "Failed attempts of the consumer of a spool to deliver or remove messages. The sum of all rows."
      - name: lmqSpoolEntries
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.2
        type: gauge
        help: "Messages in a spool, on the nodes that run on this machine."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.3
        type: gauge
        help: "Size of the messages in a spool, as its max_bytes counts it."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolMaxBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.4
        type: gauge
        help: "Limit of spool_bytes; 0 for a spool that has no limit or is no longer configured."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolOldestSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.5
        type: gauge
        help: "Age of the oldest message in a spool, 0 if it is empty. For delayed messages, how long the first one is overdue."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolAppended
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.6
        type: counter
        help: "Messages stored in a spool."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolRefused
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.7
        type: counter
        help: "Messages whose publishers were refused because of a spool, usually because it was full."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolDroppedFull
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.8
        type: counter
        help: "Messages without an acknowledgement (QoS 0, wills, messages of scripts) that were not stored because a spool was full."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolDroppedOldest
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.9
        type: counter
        help: "Messages deleted from a full spool with when_full = drop_oldest, or from a full dead-letter spool."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolDroppedStore
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.10
        type: counter
        help: "Messages without an acknowledgement that were not stored in a spool because the disk or their share of it was full, the store had failed, or the node was leaving the cluster."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolConsumed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.11
        type: counter
        help: "Messages that the consumer of a spool, such as a sink, bridge or work queue, has finished and removed. Dead letters do not count."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolRejected
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.12
        type: counter
        help: "Messages that became dead letters of a spool."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolFailed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.13
        type: counter
        help: "Failed attempts of the consumer of a spool to deliver or remove messages."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.100.1.101
        type: DisplayString
        help: "Name of the spool, such as sink.db; that of its dead letters ends in .rejected."
        indexes:
          - {labelname: lmqSpoolSpool, type: DisplayString}
      - name: lmqSpoolMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.202
        type: gauge
        help: "Size of the messages in a spool, as its max_bytes counts it. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqSpoolMaxMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.27.203
        type: gauge
        help: "Limit of spool_bytes; 0 for a spool that has no limit or is no longer configured. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqDelayedPublished
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.28.1
        type: counter
        help: "Delayed messages that were published when they were due."
      - name: lmqDelayedCancelled
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.28.2
        type: counter
        help: "Delayed messages that were cancelled with delayed delete."
      - name: lmqSinkSentTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.1
        type: counter
        help: "Messages that the target of a sink has confirmed. The sum of all rows."
      - name: lmqSinkSkippedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.2
        type: counter
        help: "Messages for which the hook on_sink returned false, or whose list of rows was empty. The sum of all rows."
      - name: lmqSinkBatchesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.4
        type: counter
        help: "Writes of a sink that the target has confirmed. The sum of all rows."
      - name: lmqSinkUpTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.6
        type: gauge
        help: "Sinks whose last attempt to connect or write has succeeded, unless their messages become dead letters. The sum of all rows."
      - name: lmqSourcePublishedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.11
        type: counter
        help: "Kafka records that a source has published. The sum of all rows."
      - name: lmqSourceUpTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.12
        type: gauge
        help: "Sources that are in their consumer group and can publish. The sum of all rows."
      - name: lmqSinkTarget
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.2
        type: DisplayString
        help: "Scheme and hosts of the target."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.3
        type: gauge
        help: "Whether the last attempt to connect or write has succeeded; failing = its messages become dead letters."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.4
        type: DateAndTime
        help: "When it entered that state."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkError
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.5
        type: DisplayString
        help: "Why the sink is down or failing, otherwise empty."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.6
        type: counter
        help: "Messages that the target of a sink has confirmed."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkSkipped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.7
        type: counter
        help: "Messages for which the hook on_sink returned false, or whose list of rows was empty."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkBatches
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.9
        type: counter
        help: "Writes of a sink that the target has confirmed."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkUp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.11
        type: gauge
        help: "Sinks whose last attempt to connect or write has succeeded, unless their messages become dead letters."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSinkName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.100.1.101
        type: DisplayString
        help: "Name of the sink."
        indexes:
          - {labelname: lmqSinkSink, type: DisplayString}
      - name: lmqSourcePublished
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.101.1.2
        type: counter
        help: "Kafka records that a source has published."
        indexes:
          - {labelname: lmqSourceSource, type: DisplayString}
      - name: lmqSourceUp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.101.1.3
        type: gauge
        help: "Sources that are in their consumer group and can publish."
        indexes:
          - {labelname: lmqSourceSource, type: DisplayString}
      - name: lmqSourceName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.29.101.1.101
        type: DisplayString
        help: "Name of the source."
        indexes:
          - {labelname: lmqSourceSource, type: DisplayString}
      - name: lmqMetricSeries
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.1
        type: gauge
        help: "Series of custom metrics, as metrics.max_series counts them."
      - name: lmqMetricSeriesOverflow
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.2
        type: counter
        help: "Updates of custom metrics that were dropped because they needed a new series beyond a limit."
      - name: lmqMetricSeriesExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.3
        type: counter
        help: "Series of custom metrics that were removed because they had no update within their expiry time."
      - name: lmqMetricUpdatesInvalid
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.4
        type: counter
        help: "Updates of custom metrics that were dropped because the value was not a finite number, or would have decreased a counter."
      - name: lmqCustomKind
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.3
        type: gauge
        help: "Kind of the metric."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomValue
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.4
        type: gauge
        help: "The value, multiplied by ten to the power of lmqCustomDecimals and rounded: with 3 decimals, -21.5 is -21500. Of a histogram, the mean. A value beyond the range of the type is shown as its lowest or highest number."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomDecimals
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.5
        type: gauge
        help: "Number of decimal places in lmqCustomValue, and in lmqCustomCount of a counter. It is a part of the metric's definition and does not depend on the value."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomText
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.6
        type: DisplayString
        help: "The same value as a decimal number, neither scaled nor limited."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.7
        type: counter
        help: "Of a counter, its value, scaled like lmqCustomValue. Of a histogram, the number of observations. Of a gauge, 0."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomSum
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.8
        type: DisplayString
        help: "Of a histogram, the sum of the observations as a decimal number. Empty for other kinds."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomUnit
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.9
        type: DisplayString
        help: "Unit of the metric."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomSource
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.10
        type: DisplayString
        help: "The scripts or settings that define the metric."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomHelp
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.11
        type: DisplayString
        help: "Description of the metric."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.101
        type: DisplayString
        help: "Name of the metric."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomLabels
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.100.1.102
        type: DisplayString
        help: "Labels of the series as NAME=VALUE, separated by commas."
        indexes:
          - {labelname: lmqCustomMetric, type: DisplayString}
          - {labelname: lmqCustomSeries, type: DisplayString}
      - name: lmqCustomBucketBound
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.101.1.4
        type: DisplayString
        help: "Largest value that counts in this bucket, or infinity."
        indexes:
          - {labelname: lmqCustomBucketMetric, type: DisplayString}
          - {labelname: lmqCustomBucketSeries, type: DisplayString}
          - {labelname: lmqCustomBucketIndex, type: gauge}
      - name: lmqCustomBucketCount
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.101.1.5
        type: counter
        help: "Observations up to the bound."
        indexes:
          - {labelname: lmqCustomBucketMetric, type: DisplayString}
          - {labelname: lmqCustomBucketSeries, type: DisplayString}
          - {labelname: lmqCustomBucketIndex, type: gauge}
      - name: lmqCustomBucketName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.101.1.101
        type: DisplayString
        help: "Name of the metric."
        indexes:
          - {labelname: lmqCustomBucketMetric, type: DisplayString}
          - {labelname: lmqCustomBucketSeries, type: DisplayString}
          - {labelname: lmqCustomBucketIndex, type: gauge}
      - name: lmqCustomBucketLabels
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.30.101.1.102
        type: DisplayString
        help: "Labels of the series as NAME=VALUE, separated by commas."
        indexes:
          - {labelname: lmqCustomBucketMetric, type: DisplayString}
          - {labelname: lmqCustomBucketSeries, type: DisplayString}
          - {labelname: lmqCustomBucketIndex, type: gauge}
      - name: lmqStreamMessagesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.1
        type: gauge
        help: "Messages that a stream holds. The sum of all rows."
      - name: lmqStreamBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.2
        type: gauge
        help: "Size of the messages that a stream holds. The sum of all rows."
      - name: lmqStreamMaxBytesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.3
        type: gauge
        help: "Size at which a stream deletes its oldest messages. The sum of all rows."
      - name: lmqStreamOldestSecondsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.4
        type: gauge
        help: "Age of the oldest message of a stream. The sum of all rows."
      - name: lmqStreamReadersTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.5
        type: gauge
        help: "Subscriptions of connected clients to a stream. The sum of all rows."
      - name: lmqStreamStoredTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.6
        type: counter
        help: "Messages that were added to a stream. The sum of all rows."
      - name: lmqStreamDroppedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.7
        type: counter
        help: "Messages without an acknowledgement that a stream could not store, because the store refused them or the node was leaving. The sum of all rows."
      - name: lmqStreamExpiredTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.8
        type: counter
        help: "Messages that a stream has deleted because of max_age. The sum of all rows."
      - name: lmqStreamEvictedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.9
        type: counter
        help: "Messages that a stream has deleted because of max_bytes. The sum of all rows."
      - name: lmqStreamDeliveredTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.10
        type: counter
        help: "Messages of a stream that readers have acknowledged, or were sent with QoS 0. The sum of all rows."
      - name: lmqStreamSkippedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.11
        type: counter
        help: "Messages of a stream that a reader refused or was not sent: expired, too large, denied by an ACL or a hook, or its own with No Local. The sum of all rows."
      - name: lmqStreamGapsTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.12
        type: counter
        help: "Times that messages of a stream were deleted before a subscription had read them. The sum of all rows."
      - name: lmqStreamStuckTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.13
        type: counter
        help: "Readers of a stream that left a message unacknowledged for over a minute, or disconnected after acknowledging only later ones. Each counts once per connection. The sum of all rows."
      - name: lmqStreamMessages
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.2
        type: gauge
        help: "Messages that a stream holds."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.3
        type: gauge
        help: "Size of the messages that a stream holds."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamMaxBytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.4
        type: gauge
        help: "Size at which a stream deletes its oldest messages."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamOldestSeconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.5
        type: gauge
        help: "Age of the oldest message of a stream."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamReaders
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.6
        type: gauge
        help: "Subscriptions of connected clients to a stream."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamStored
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.7
        type: counter
        help: "Messages that were added to a stream."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.8
        type: counter
        help: "Messages without an acknowledgement that a stream could not store, because the store refused them or the node was leaving."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.9
        type: counter
        help: "Messages that a stream has deleted because of max_age."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamEvicted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.10
        type: counter
        help: "Messages that a stream has deleted because of max_bytes."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamDelivered
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.11
        type: counter
        help: "Messages of a stream that readers have acknowledged, or were sent with QoS 0."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamSkipped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.12
        type: counter
        help: "Messages of a stream that a reader refused or was not sent: expired, too large, denied by an ACL or a hook, or its own with No Local."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamGaps
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.13
        type: counter
        help: "Times that messages of a stream were deleted before a subscription had read them."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamStuck
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.14
        type: counter
        help: "Readers of a stream that left a message unacknowledged for over a minute, or disconnected after acknowledging only later ones. Each counts once per connection."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.100.1.101
        type: DisplayString
        help: "Name of the stream."
        indexes:
          - {labelname: lmqStreamStream, type: DisplayString}
      - name: lmqStreamMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.202
        type: gauge
        help: "Size of the messages that a stream holds. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqStreamMaxMegabytes
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.31.203
        type: gauge
        help: "Size at which a stream deletes its oldest messages. The sum of all rows. In megabytes of 1048576 bytes."
      - name: lmqWorkqueueSubscribersTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.1
        type: gauge
        help: "Connected subscribers of a work queue. The sum of all rows."
      - name: lmqWorkqueueWaitingTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.2
        type: gauge
        help: "Jobs of a work queue that wait for a subscriber. The sum of all rows."
      - name: lmqWorkqueueInProgressTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.3
        type: gauge
        help: "Jobs of a work queue that a subscriber has and has not acknowledged. The sum of all rows."
      - name: lmqWorkqueueCompletedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.4
        type: counter
        help: "Jobs that a subscriber has acknowledged, or that were sent to one with QoS 0. The sum of all rows."
      - name: lmqWorkqueueExpiredTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.6
        type: counter
        help: "Jobs that were deleted because their message expiry interval had passed. The sum of all rows."
      - name: lmqWorkqueueSubscribers
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.2
        type: gauge
        help: "Connected subscribers of a work queue."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqWorkqueueWaiting
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.3
        type: gauge
        help: "Jobs of a work queue that wait for a subscriber."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqWorkqueueInProgress
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.4
        type: gauge
        help: "Jobs of a work queue that a subscriber has and has not acknowledged."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqWorkqueueCompleted
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.5
        type: counter
        help: "Jobs that a subscriber has acknowledged, or that were sent to one with QoS 0."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqWorkqueueExpired
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.7
        type: counter
        help: "Jobs that were deleted because their message expiry interval had passed."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqWorkqueueQueueName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.32.100.1.101
        type: DisplayString
        help: "Name of the work queue."
        indexes:
          - {labelname: lmqWorkqueueQueue, type: DisplayString}
      - name: lmqSparkplugBirths
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.33.1
        type: counter
        help: "Sparkplug NBIRTH and DBIRTH messages that were published as certificates."
      - name: lmqSparkplugDeaths
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.33.2
        type: counter
        help: "Sparkplug NDEATH wills whose timestamp was corrected."
      - name: lmqSparkplugMalformed
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.33.3
        type: counter
        help: "Sparkplug NDEATH wills and births that could not be read. They are delivered unchanged."
      - name: lmqSparkplugUnknownAliases
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.33.4
        type: counter
        help: "Sparkplug metrics that scripts and sinks have decoded without a name, because no birth defined their alias."
      - name: lmqProbeSentTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.1
        type: counter
        help: "Messages of the delivery probe that this node has acknowledged. The sum of all rows."
      - name: lmqProbeReceivedTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.2
        type: counter
        help: "Messages of the delivery probe that have returned, each counted once. The sum of all rows."
      - name: lmqProbeLostTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.3
        type: counter
        help: "Acknowledged messages of the delivery probe that had not returned probe.timeout after a later one. The sum of all rows."
      - name: lmqProbeDuplicatesTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.4
        type: counter
        help: "Repeated returns of messages of the delivery probe. QoS 1 permits some after a restart or failover. The sum of all rows."
      - name: lmqProbeFailingTotal
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.5
        type: gauge
        help: "1 while the delivery probe to a node is stalled, losing or duplicating. The sum of all rows."
      - name: lmqProbeRttMicrosecondsMax
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.6
        type: gauge
        help: "Round-trip time of the last message of the delivery probe to a node, or how long the next has been under way if that is longer; without labels the maximum."
      - name: lmqProbeLatencyMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.7
        type: counter
        help: "Number of observations: round-trip time of the messages of the delivery probe, to all nodes."
      - name: lmqProbeState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.2
        type: gauge
        help: "off = that node runs no probe, or is starting or leaving; stalled = no reply within probe.timeout; losing and duplicating refer to the last ten minutes."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeSent
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.3
        type: counter
        help: "Messages of the delivery probe that this node has acknowledged."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeReceived
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.4
        type: counter
        help: "Messages of the delivery probe that have returned, each counted once."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeLost
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.5
        type: counter
        help: "Acknowledged messages of the delivery probe that had not returned probe.timeout after a later one."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeDuplicates
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.6
        type: counter
        help: "Repeated returns of messages of the delivery probe. QoS 1 permits some after a restart or failover."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeFailing
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.7
        type: gauge
        help: "1 while the delivery probe to a node is stalled, losing or duplicating."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeRttMicroseconds
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.8
        type: gauge
        help: "Round-trip time of the last message of the delivery probe to a node, or how long the next has been under way if that is longer; without labels the maximum."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqProbeTargetName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.34.100.1.101
        type: DisplayString
        help: "Name of the node."
        indexes:
          - {labelname: lmqProbeTarget, type: DisplayString}
      - name: lmqEventsPublished
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.1
        type: counter
        help: "Client events that were published."
      - name: lmqEventsDropped
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.2
        type: counter
        help: "Events about subscriptions that were dropped because too many events were waiting."
      - name: lmqPresenceMissing
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.3
        type: gauge
        help: "Watched clients that have been offline for longer than presence.NAME.alarm_after. In a cluster, one node counts them all."
      - name: lmqWatchedClientState
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.3
        type: gauge
        help: "missing = offline for longer than presence.NAME.alarm_after."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientSince
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.4
        type: DateAndTime
        help: "When it connected or disconnected."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientReason
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.5
        type: DisplayString
        help: "Why it disconnected, empty while it is online."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientNode
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.6
        type: DisplayString
        help: "The node of its last connection."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientRule
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.7
        type: DisplayString
        help: "The NAME of presence.NAME."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientMountpointName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.101
        type: DisplayString
        help: "Mountpoint of the client."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
      - name: lmqWatchedClientClientName
        oid: 1.3.6.1.4.1.8072.9999.9999.1883.1.35.100.1.102
        type: DisplayString
        help: "Client identifier."
        indexes:
          - {labelname: lmqWatchedClientMountpoint, type: DisplayString}
          - {labelname: lmqWatchedClientClient, type: DisplayString}
