package schema

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// The greatest numbers in answers.
const (
	maxCount    = 1<<31 - 1
	maxInterval = 1<<32 - 1
)

// Modifiers of auth_on_register.
var registerModifiers = []*Field{
	{Name: "subscriber_id", Kind: Object, least: 2,
		Doc: "new identity of the session; Lua scripts must set both mountpoint and client_id",
		at:  itself, Members: []*Field{newMountpoint, newClientID, webhookOnly(newUsername)}},
	webhookOnly(newMountpoint), webhookOnly(newClientID), newUsername,
	{Name: "roles", Kind: List, Since: 2, Members: filters.Members,
		Doc: "names of roles that decide what the client may do, instead of those of a stored user with its name",
		at: func(v *Values) any {
			if v.reading {
				v.Answer.Register.Grants = new(acl.Grants)
			}
			return v.given(v.Answer.Register.Grants != nil, v)
		}, list: &list{
			get: func(v *Values, i int) bool {
				roles := v.Answer.Register.Grants.Roles
				if i < len(roles) {
					v.filter = roles[i]
				}
				return i < len(roles)
			},
			add: func(v *Values) error {
				g := v.Answer.Register.Grants
				g.Roles = append(g.Roles, v.filter)
				return nil
			},
		}},
	{Name: "clean_session", Kind: Boolean, only: mqtt.V311,
		Doc: "replaces the clean session flag",
		at:  func(v *Values) any { return &v.Answer.Register.CleanStart }},
	only(mqtt.V5, ignored("clean_session", Boolean)),
	{Name: "clean_start", Kind: Boolean, only: mqtt.V5,
		Doc: "replaces the clean start flag",
		at:  func(v *Values) any { return &v.Answer.Register.CleanStart }},
	{Name: "max_message_size", Kind: Integer, max: maxCount,
		Doc: "largest message that the client may publish, in bytes",
		at:  func(v *Values) any { return &v.Answer.Register.MaxMessageSize }},
	{Name: "max_message_rate", Kind: Integer, max: maxCount,
		Doc: "messages per second that the client may publish; 0 is unlimited",
		at:  func(v *Values) any { return &v.Answer.Register.MaxMessageRate }},
	{Name: "max_inflight_messages", Kind: Integer, max: maxCount,
		Doc: "unacknowledged messages that the broker sends to the client; 0 is unlimited",
		at:  func(v *Values) any { return &v.Answer.Register.MaxInflight }},
	{Name: "max_connection_lifetime", Kind: Integer, max: maxInterval, unit: time.Second,
		Doc: "time after which the connection is closed",
		at:  func(v *Values) any { return &v.Answer.Register.MaxConnectionLifetime }},
	expireAt(func(v *Values) *time.Time { return &v.Answer.Register.Expires }),
	{Name: "retry_interval", Kind: Integer, max: maxInterval, unit: time.Millisecond,
		Doc: "time after which an unacknowledged message is sent again; no effect with MQTT 5.0",
		at:  func(v *Values) any { return &v.Answer.Register.RetryInterval }},
	{Name: "upgrade_qos", Kind: Boolean, Doc: "deliver messages with the QoS of the subscription, even if it is higher",
		at: func(v *Values) any { return &v.Answer.Register.UpgradeQoS }},
	{Name: "max_online_messages", Kind: Integer, min: -1, max: maxCount,
		Doc: "queue length while the client is connected; -1 is unlimited",
		at:  func(v *Values) any { return &v.Answer.Register.MaxOnlineMessages }},
	{Name: "max_offline_messages", Kind: Integer, min: -1, max: maxCount,
		Doc: "queue length while the client is offline; -1 is unlimited",
		at:  func(v *Values) any { return &v.Answer.Register.MaxOfflineMessages }},
	{Name: "queue_type", Kind: Text, words: []string{"fifo", "lifo"},
		Doc: "order in which queued messages are delivered",
		at:  func(v *Values) any { return &v.Answer.Register.QueueType }},
	{Name: "shared_subscription_policy", Kind: Text,
		Doc:   "how the client's messages are distributed in shared subscriptions",
		words: []string{"prefer_local", "local_only", "random", "prefer_online_before_local"},
		at:    func(v *Values) any { return &v.Answer.Register.SharedSubscriptionPolicy }},
	{Name: "max_delivery_rate", Kind: Integer, max: maxCount, Since: 3,
		Doc: "messages per second that the broker sends to the client; 0 is unlimited",
		at:  func(v *Values) any { return &v.Answer.Register.MaxDeliveryRate }},
	{Name: "subscriptions", Kind: Topics, Since: 3, Members: topics5.Members,
		Doc:  "subscriptions to make before CONNACK, if the client is permitted them; filters may have the placeholders of auto_subscribe",
		at:   func(v *Values) any { return v.given(v.Answer.Register.Subscriptions != nil, v) },
		list: &list{get: (*Values).beginSubscription, add: (*Values).addSubscription}},
	{Name: "properties", Kind: Object, only: mqtt.V5,
		Doc: "properties for CONNACK",
		at:  beginProperties, done: (*Values).endRegisterProperties, Members: []*Field{users, sessionExpiry}},

	// These matter while members of a cluster are unreachable.
	ignored("allow_register", Boolean), ignored("allow_publish", Boolean),
	ignored("allow_subscribe", Boolean), ignored("allow_unsubscribe", Boolean),
	// Queues are not drained in steps here.
	ignored("max_drain_time", Integer), ignored("max_msgs_per_drain_step", Integer),
}

// expireAt returns the modifier for the expiry of a client's credential.
func expireAt(at func(v *Values) *time.Time) *Field {
	return &Field{Name: "expire_at", Kind: Integer, max: maxInterval, unit: time.Second, Since: 2,
		Doc: "Unix time at which the credential expires and the connection is closed, unless the client re-authenticates",
		at:  func(v *Values) any { return v.given(!at(v).IsZero(), at(v)) }}
}

// ignored returns a modifier of VerneMQ that is checked and has no effect here.
func ignored(name string, kind Kind) *Field {
	return &Field{Name: name, Kind: kind, max: maxCount, ignored: true, at: func(v *Values) any {
		if kind == Boolean {
			return &v.ignoredFlag
		}
		return &v.ignoredNumber
	}}
}

// Modifiers that change the identity of the client.
var (
	newUsername = &Field{Name: "username", Kind: Text,
		Doc: "replaces the user name",
		at:  func(v *Values) any { return &v.Answer.Register.Username }}
	newMountpoint = &Field{Name: "mountpoint", Kind: Text, Doc: "replaces the mountpoint",
		at: func(v *Values) any { return &v.newKey().Mountpoint }}
	newClientID = &Field{Name: "client_id", Kind: Text, check: validClientID,
		Doc: "replaces the client identifier",
		at:  func(v *Values) any { return &v.newKey().ClientID }}
)

func validClientID(s string) error {
	if s == "" {
		return errors.New("want a client identifier")
	}
	return nil
}

func (v *Values) newKey() *mqtt.SessionKey {
	if v.Answer.Register.Key == nil {
		v.Answer.Register.Key = new(v.Key)
	}
	return v.Answer.Register.Key
}

// webhookOnly returns a modifier that other formats do not have.
func webhookOnly(f *Field) *Field {
	c := *f
	c.webhook = true
	return &c
}

// beginProperties begins the properties of an answer that is not about a message.
func beginProperties(v *Values) any {
	v.clear()
	return v
}

func (v *Values) endRegisterProperties() error {
	out := v.Answer.Register
	out.UserProperties, out.SessionExpiry = v.own.User, interval(v.own.SessionExpiry)
	if out.SessionExpiry != nil && *out.SessionExpiry == maxInterval*time.Second {
		*out.SessionExpiry = forever
	}
	return nil
}

// Modifiers of a message.
var (
	newTopic = &Field{Name: "topic", Kind: Text, check: validName,
		Doc: "replaces the topic name",
		at:  func(v *Values) any { return &v.Answer.Publish.Topic }}
	newPayload = &Field{Name: "payload", Kind: Bytes, Doc: "replaces the payload",
		at: func(v *Values) any { return &v.Answer.Publish.Payload }}

	publishModifiers = []*Field{
		newTopic, newPayload,
		{Name: "qos", Kind: Integer, Doc: "replaces the QoS",
			max: 2, at: func(v *Values) any { return &v.Answer.Publish.QoS }},
		{Name: "retain", Kind: Boolean, Doc: "replaces the retain flag",
			at: func(v *Values) any { return &v.Answer.Publish.Retain }},
		{Name: "mountpoint", Kind: Text, Doc: "publishes the message in another mountpoint",
			at: func(v *Values) any { return &v.Answer.Publish.Mountpoint }},
		{Name: "throttle", Kind: Integer, max: maxInterval, unit: time.Millisecond,
			Doc: "time for which the broker stops reading from the publisher",
			at:  func(v *Values) any { return v.given(v.Answer.Publish.Throttle > 0, &v.Answer.Publish.Throttle) }},
		{Name: "properties", Kind: Object, only: mqtt.V5, at: (*Values).beginChange, done: (*Values).endChange,
			Doc:     "properties of the message",
			Members: messageProperties.Members},
	}
	deliverModifiers = []*Field{newTopic, newPayload, {Name: "properties", Kind: Object, only: mqtt.V5,
		Doc: "properties of this delivery",
		at:  (*Values).beginChange, done: (*Values).endChange,
		Members: []*Field{payloadFormat, contentType, responseTopic, correlationData, users}}}
)

// Modifiers of the other hooks.
var (
	subscribeModifiers = []*Field{
		{Name: "topics", Kind: Topics,
			Doc:     "replaces the requested subscriptions, by position",
			Members: topics5.Members, list: &list{get: (*Values).beginTopic, add: (*Values).addTopic},
			at: func(v *Values) any {
				v.Answer.Subscribe.Topics = []hook.Topic{}
				return v
			}},
		{Name: "properties", Kind: Object, only: mqtt.V5, at: beginProperties, Members: []*Field{users},
			Doc:  "properties for SUBACK",
			done: func(v *Values) error { v.Answer.Subscribe.UserProperties = v.own.User; return nil }},
	}
	sinkModifiers = []*Field{
		{Name: "topic", Kind: Text, check: validName, Doc: "replaces the topic name",
			at: func(v *Values) any { return &v.Answer.Sink.Topic }},
		{Name: "payload", Kind: Bytes, Doc: "replaces the payload",
			at: func(v *Values) any { return &v.Answer.Sink.Payload }},
		{Name: "fields", Kind: Scalars, LuaOnly: true, Doc: "values of the sink's fields by name: strings, numbers or booleans; only in Lua",
			at: func(v *Values) any { return &v.Answer.Sink.Fields }},
		{Name: "rows", Kind: Rows, LuaOnly: true, Doc: "a table like fields for each row that the message becomes; only in Lua",
			at: func(v *Values) any { return &v.Answer.Sink.Rows }},
	}
	unsubscribeModifiers = []*Field{{Name: "topics", Kind: List, Doc: "replaces the topic filters, by position", Members: filters.Members, at: func(v *Values) any {
		v.Answer.Filters = []string{}
		return v
	}, list: &list{
		get: func(*Values, int) bool { return false },
		add: func(v *Values) error { v.Answer.Filters = append(v.Answer.Filters, v.filter); return nil },
	}}}
	authModifiers = []*Field{
		{Name: "reason_code", Kind: Integer, Doc: "success, continue_authentication, or a reason code that refuses the client",
			at: func(v *Values) any { return &v.Answer.Verdict.Code }},
		{Name: "properties", Kind: Object, Doc: "properties for AUTH or CONNACK",
			at: beginProperties, done: (*Values).endAuthProperties,
			Members: []*Field{authMethod, authData, reasonString, users}},
		expireAt(func(v *Values) *time.Time { return &v.Answer.Auth.Expires }),
	}
)
