package schema

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Arguments.
var (
	addr = &Field{Name: "addr", Webhook: "peer_addr", Kind: Address, Doc: "IP address of the client",
		at: func(v *Values) any { return &v.Client.Peer }}
	port = &Field{Name: "port", Webhook: "peer_port", Kind: Integer, Doc: "port of the client", max: 65535,
		at: func(v *Values) any { return &v.Client.Peer }}
	mountpoint = &Field{Name: "mountpoint", Kind: Text, Doc: "mountpoint, usually empty",
		at: func(v *Values) any { return &v.Key.Mountpoint }}
	clientID = &Field{Name: "client_id", Kind: Text, Doc: "client identifier",
		at: func(v *Values) any { return &v.Key.ClientID }}
	username = &Field{Name: "username", Kind: Bytes, Optional: true, Null: true, Doc: "user name",
		at: func(v *Values) any { return v.flagged(&v.Client.HasUser, &v.Client.Username) }}
	password = &Field{Name: "password", Kind: Bytes, Optional: true, Null: true,
		Doc: "obfuscated password, see obf.decrypt",
		at:  func(v *Values) any { return v.given(v.Register.Password != nil, &v.Register.Password) }}
	cleanSession = &Field{Name: "clean_session", Kind: Boolean, Doc: "clean session flag", only: mqtt.V311,
		at: func(v *Values) any { return &v.Register.CleanStart }}
	cleanStart = &Field{Name: "clean_start", Kind: Boolean, Doc: "clean start flag", only: mqtt.V5,
		at: func(v *Values) any { return &v.Register.CleanStart }}

	clientCert = &Field{Name: "client_cert", Kind: Binary, Optional: true,
		Doc: "certificate of the client in DER, with forward_connection_opts",
		at:  func(v *Values) any { return v.certificate() }}
	listenerAddr = &Field{Name: "listener_addr", Kind: Address, Optional: true,
		Doc: "address of the listener, with forward_connection_opts",
		at:  func(v *Values) any { l := v.listener(); return v.given(l.Forward, &l.Addr) }}
	listenerPort = &Field{Name: "listener_port", Kind: Integer, Optional: true,
		Doc: "port of the listener, with forward_connection_opts", max: 65535,
		at: func(v *Values) any { l := v.listener(); return v.given(l.Forward, &l.Addr) }}
	listenerType = &Field{Name: "listener_type", Kind: Text, Optional: true,
		Doc: "mqtt, mqtts, mqttws or mqttwss, with forward_connection_opts",
		at:  func(v *Values) any { l := v.listener(); return v.given(l.Forward, &l.Type) }}

	qos = &Field{Name: "qos", Kind: Integer, Doc: "0, 1 or 2", max: 2,
		at: func(v *Values) any { return &v.QoS }}
	topicName = &Field{Name: "topic", Kind: Text, Doc: "topic name",
		at: func(v *Values) any { return &v.Message.Topic }}
	payload = &Field{Name: "payload", Kind: Bytes, Doc: "payload, any bytes",
		at: func(v *Values) any { return &v.Message.Payload }}
	retain = &Field{Name: "retain", Kind: Boolean, Doc: "retain flag",
		at: func(v *Values) any { return &v.Retain }}
	reason = &Field{Name: "reason", Kind: Text, Doc: "why the message was dropped",
		at: func(v *Values) any { return &v.Reason }}
	disconnectReason = &Field{Name: "reason", Kind: Text, Since: 3,
		Doc: "why the connection ended: normal, tcp_closed, keepalive_timeout, kicked, takenover, discarded, node_lost, or the name of a reason code",
		at:  func(v *Values) any { return &v.Reason }}
	// connection is text because WebAssembly's records have 32-bit integers.
	connection = &Field{Name: "connection", Kind: Text, Optional: true, Since: 3,
		Doc: "number of the connection in decimal, as in client events",
		at:  func(v *Values) any { return v.given(v.Connection != "", &v.Connection) }}
	stale = &Field{Name: "stale", Kind: Boolean, Since: 3,
		Doc: "do not mark the client offline: it has connected again after node_lost, or this node is cut off and cannot tell",
		at:  func(v *Values) any { return &v.Stale }}

	sinkName = &Field{Name: "sink", Kind: Text, Doc: "name of the sink",
		at: func(v *Values) any { return &v.Sink.Name }}
	sinkID = &Field{Name: "id", Kind: Text, Doc: "identifies the message; the same in every repeat",
		at: func(v *Values) any { return &v.Sink.ID }}
	sinkTime = &Field{Name: "ts", Kind: Integer, LuaOnly: true, max: 1 << 53, Doc: "time of arrival in Unix microseconds; only in Lua",
		at: func(v *Values) any { return &v.Sink.Time }}

	topics3 = &Field{Name: "topics", Kind: Topics, Doc: topicsDoc, only: mqtt.V311,
		Members: []*Field{filter, topicQoS}, at: itself, list: topicList}
	topics5 = &Field{Name: "topics", Kind: Topics, Doc: topicsDoc, only: mqtt.V5,
		Members: []*Field{filter, topicQoS, noLocal, rap, retainHandling, subID}, at: itself, list: topicList}
	filters = &Field{Name: "topics", Kind: List, Doc: topicsDoc, Members: []*Field{{Kind: Text,
		at: func(v *Values) any { return &v.filter }}}, list: filterList,
		at: func(v *Values) any {
			if v.Filters == nil && !v.reading {
				return &allTopics
			}
			return v
		}}
	changes = &Field{Name: "changed", Kind: Changes, Doc: "values of settings", at: itself}

	properties = &Field{Name: "properties", Kind: Object, Doc: propertiesDoc, at: itself,
		Members: []*Field{users, sessionExpiry, authMethod, authData, receiveMax, maxPacketSize,
			topicAliasMax, requestResponse, requestProblem, subscriptionID}}
	messageProperties = &Field{Name: "properties", Kind: Object, Doc: propertiesDoc,
		at: (*Values).messageProperties, done: (*Values).setMessageProperties,
		Members: []*Field{payloadFormat, contentType, responseTopic, correlationData, users, messageExpiry, willDelay}}
)

// only returns a copy of f that exists only in one version of MQTT.
func only(version mqtt.Version, f *Field) *Field {
	c := *f
	c.only = version
	return &c
}

const (
	topicsDoc     = "of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }"
	propertiesDoc = "properties of MQTT 5.0 by name, such as p_user_property"
)

// allTopics stands for all filters of a session, as in VerneMQ.
var allTopics = "all_topics"

// itself is the place of objects and lists that are ready to be read and written.
func itself(v *Values) any { return v }

// Members of topics.
var (
	filter = &Field{Name: "topic", Kind: Text, Doc: "topic filter",
		at: func(v *Values) any { return &v.topic.Filter }}
	topicQoS = &Field{Name: "qos", Kind: Integer, Doc: "0, 1 or 2; a value from 128 is the reason code that refuses the filter",
		at: func(v *Values) any { return &v.topic }}
	noLocal = &Field{Name: "no_local", Kind: Boolean,
		Doc: "do not deliver the client's own messages",
		at:  func(v *Values) any { return &v.topic.Subscription.NoLocal }}
	rap = &Field{Name: "rap", Kind: Boolean,
		Doc: "retain as published: keep the retain flag when forwarding",
		at:  func(v *Values) any { return &v.topic.Subscription.RetainAsPublished }}
	retainHandling = &Field{Name: "retain_handling", Kind: Text,
		Doc: "when to send retained messages",
		words: []string{mqtt.SendRetained: "send_retain", mqtt.SendRetainedIfNew: "send_if_new_sub",
			mqtt.DoNotSendRetained: "dont_send"},
		at: func(v *Values) any { return &v.topic.Subscription.RetainHandling }}
	subID = &Field{Name: "sub_id", Webhook: "-", Kind: Integer, Optional: true, max: 268435455,
		Doc: "subscription identifier",
		at:  func(v *Values) any { return v.given(v.topic.Subscription.ID > 0, &v.topic.Subscription.ID) }}
)

// Properties of MQTT 5.0, in arguments and in answers.
var (
	users = &Field{Name: "p_user_property", Kind: UserProperties, list: userList,
		Doc: "user properties, in order",
		at:  func(v *Values) any { return v.given(len(v.Properties.User) > 0, v) },
		Members: []*Field{{Name: "key", Kind: Binary,
			Doc: "name",
			at:  func(v *Values) any { return &v.user.Key }}, {Name: "val", Kind: Binary,
			Doc: "value",
			at:  func(v *Values) any { return &v.user.Value }}}}
	sessionExpiry = &Field{Name: "p_session_expiry_interval", Kind: Integer, max: 1<<32 - 1,
		Doc: "seconds for which the session is kept after a disconnect",
		at:  func(v *Values) any { return &v.Properties.SessionExpiry }}
	authMethod = &Field{Name: "p_authentication_method", Kind: Text,
		Doc: "method of enhanced authentication",
		at:  func(v *Values) any { return v.given(v.Properties.AuthMethod != "", &v.Properties.AuthMethod) }}
	authData = &Field{Name: "p_authentication_data", Kind: Binary, max: maxProperty,
		Doc: "data of enhanced authentication",
		at:  func(v *Values) any { return v.given(v.Properties.AuthData != nil, &v.Properties.AuthData) }}
	receiveMax = &Field{Name: "p_receive_max", Kind: Integer, max: 65535,
		Doc: "number of QoS 1 and 2 messages that the client accepts in flight",
		at:  func(v *Values) any { return v.given(v.Properties.ReceiveMaximum > 0, &v.Properties.ReceiveMaximum) }}
	maxPacketSize = &Field{Name: "p_max_packet_size", Kind: Integer, max: 1<<32 - 1,
		Doc: "largest packet that the client accepts, in bytes",
		at:  func(v *Values) any { return v.given(v.Properties.MaxPacketSize > 0, &v.Properties.MaxPacketSize) }}
	topicAliasMax = &Field{Name: "p_topic_alias_max", Kind: Integer, max: 65535,
		Doc: "highest topic alias that the client accepts",
		at:  func(v *Values) any { return &v.Properties.TopicAliasMax }}

	requestResponse = &Field{Name: "p_request_response_info", Kind: Boolean,
		Doc: "the client requests response information",
		at:  func(v *Values) any { return &v.Properties.RequestResponse }}
	requestProblem = &Field{Name: "p_request_problem_info", Kind: Boolean,
		Doc: "the client accepts reason strings and user properties after failures",
		at:  func(v *Values) any { return &v.Properties.RequestProblem }}
	subscriptionID = &Field{Name: "p_subscription_id", Kind: List, list: idList,
		Doc: "subscription identifier, as a list with one entry",
		at:  func(v *Values) any { return v.given(v.Properties.SubscriptionID > 0, v) },
		Members: []*Field{{Kind: Integer, max: 268435455,
			at: func(v *Values) any { return &v.Properties.SubscriptionID }}}}

	payloadFormat = &Field{Name: "p_payload_format_indicator", Kind: Text, max: 1,
		Doc:   "whether the payload is UTF-8",
		words: []string{"unspecified", "utf8", "undefined"},
		at:    func(v *Values) any { return v.flagged(&v.message.HasPayloadFormat, &v.message.PayloadFormat) }}
	contentType = &Field{Name: "p_content_type", Kind: Text, max: maxProperty,
		Doc: "content type of the payload",
		at:  func(v *Values) any { return v.flagged(&v.message.HasContentType, &v.message.ContentType) }}
	responseTopic = &Field{Name: "p_response_topic", Kind: Text, check: validName,
		Doc: "topic name for a response",
		at:  func(v *Values) any { return v.flagged(&v.message.HasResponseTopic, &v.message.ResponseTopic) }}
	correlationData = &Field{Name: "p_correlation_data", Kind: Bytes, max: maxProperty,
		Doc: "data that matches a response to its request",
		at:  func(v *Values) any { return v.flagged(&v.message.HasCorrelationData, &v.message.CorrelationData) }}
	messageExpiry = &Field{Name: "p_message_expiry_interval", Kind: Integer, max: 1<<32 - 1,
		Doc: "seconds until the message expires",
		at:  func(v *Values) any { return &v.expiry }}
	willDelay = &Field{Name: "p_will_delay_interval", Kind: Integer, max: 1<<32 - 1,
		Doc: "seconds by which a will is delayed; no effect on other messages",
		at:  func(v *Values) any { return &v.willDelay }} // without effect on what is no will

	reasonString = &Field{Name: "p_reason_string", Kind: Text, max: maxProperty,
		Doc: "explanation that is sent to the client",
		at:  func(v *Values) any { return &v.Answer.Verdict.ReasonString }}
	serverReference = &Field{Name: "p_server_ref", Kind: Text, max: maxProperty,
		Doc: "another server that the client should use",
		at:  func(v *Values) any { return &v.Answer.Verdict.ServerReference }}
)

func validName(s string) error { return topic.ValidateName(s, 0) }

// Lists.
var (
	userList = &list{add: (*Values).addUser, get: func(v *Values, i int) bool {
		v.user = (mqtt.UserProperty{})
		if i < len(v.Properties.User) {
			v.user = v.Properties.User[i]
			return true
		}
		return false
	}}
	idList     = &list{get: func(_ *Values, i int) bool { return i == 0 }, add: func(*Values) error { return nil }}
	filterList = &list{
		get: func(v *Values, i int) bool {
			if i < len(v.Filters) {
				v.filter = v.Filters[i]
			}
			return i < len(v.Filters)
		},
		add: func(v *Values) error { v.Filters = append(v.Filters, v.filter); return nil },
	}
	topicList = &list{get: (*Values).beginTopic, add: func(v *Values) error {
		err := splitFilter(&v.topic)
		v.Topics = append(v.Topics, v.topic)
		return err
	}}
)
