package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// queueLimits returns the limits of a queue with the given maximum number of messages.
func (c *Config) queueLimits(messages int) queue.Limits {
	l := queue.Limits{Messages: messages, LIFO: c.QueueType == "lifo"}
	l.Bytes, l.StoredBytes = c.MaxQueueBytes.Bytes()
	return l
}

// connect checks a CONNECT against the limits and sets the connection's
// parameters from it. The broker answers with Accept or Refuse.
//
// Errors: ClientIdentifierNotValid (too long, or empty where the version
// forbids it), UnspecifiedError for a keep alive above max_keepalive in 3.x,
// TopicNameInvalid, QoSNotSupported, RetainNotSupported for the will.
//
// Spec: MQTT 5.0 §3.1; MQTT 3.1.1 §3.1.
func (m *Machine) connect(p *packet.Connect) (Event, error) {
	const op = "session: connect"
	m.version = p.Version
	m.phase = Connecting
	m.noProblemInfo, m.bridge = p.NoProblemInfo, p.Bridge
	m.maxPacket = p.MaximumPacketSize
	m.aliasMax = uint16(min(int(p.TopicAliasMaximum), m.cfg.TopicAliasMaxBroker))
	if p.AuthMethod != "" {
		m.ensureExtra().authMethod = p.AuthMethod
	}
	if err := m.checkClientID(p); err != nil {
		return Event{}, err
	}
	m.keepAlive = p.KeepAlive
	if limit := m.cfg.MaxKeepAlive; limit > 0 && (p.KeepAlive == 0 || int(p.KeepAlive) > limit) {
		if p.Version != mqtt.V5 {
			return Event{}, mqtt.Errorf(op, mqtt.ClientIdentifierNotValid, "keep alive of %d s is above max_keepalive = %d", p.KeepAlive, limit)
		}
		m.keepAlive = uint16(limit)
	}
	if w := p.Will; w != nil {
		if err := topic.ValidateName(w.Topic, m.cfg.TopicMaxDepth); err != nil {
			return Event{}, err
		}
		if int(w.QoS) > m.cfg.MaxQoS { // [MQTT-3.2.2-12]
			return Event{}, mqtt.Errorf(op, mqtt.QoSNotSupported, "will has QoS %d, max_qos is %d", w.QoS, m.cfg.MaxQoS)
		}
		if w.Retain && !m.cfg.RetainAvailable { // [MQTT-3.2.2-13]
			return Event{}, mqtt.Errorf(op, mqtt.RetainNotSupported, "will is retained, retain_available is off")
		}
	}
	d := m.defaults(p)
	m.params = &d
	if p.AuthMethod != "" {
		m.phase = Authenticating
	}
	return Event{Kind: WantConnect, Packet: p}, nil
}

// checkClientID: an empty identifier needs a clean session in 3.1.1 and is
// refused in 3.1; in 5.0 the broker assigns one.
//
// Spec: MQTT 5.0 §3.1.3.1; MQTT 3.1.1 §3.1.3.1 [MQTT-3.1.3-7], [MQTT-3.1.3-8].
func (m *Machine) checkClientID(p *packet.Connect) error {
	const op = "session: connect"
	if len(p.ClientID) > m.cfg.MaxClientIDSize {
		return mqtt.Errorf(op, mqtt.ClientIdentifierNotValid, "client identifier %.40q... has %d bytes, max_client_id_size is %d", p.ClientID, len(p.ClientID), m.cfg.MaxClientIDSize)
	}
	if p.ClientID == "" && (p.Version == mqtt.V31 || p.Version == mqtt.V311 && !p.CleanStart) {
		return mqtt.Errorf(op, mqtt.ClientIdentifierNotValid, "client identifier is empty")
	}
	return nil
}

// defaults are the parameters before hooks have changed them.
func (m *Machine) defaults(p *packet.Connect) Params {
	c := m.cfg
	d := Params{
		MaxInflight:    c.MaxInflight,
		ReceiveMaximum: maxID,
		MaxMessageSize: int(c.MaxMessageSize),
		DeliveryRate:   c.MaxDeliveryRate,
		UpgradeQoS:     c.UpgradeQoS,
		RetryInterval:  c.RetryInterval,
		Online:         c.queueLimits(c.MaxOnline),
	}
	if p.Version == mqtt.V5 {
		d.MaxInflight, d.ReceiveMaximum, d.RetryInterval = c.ReceiveMaxClient, c.ReceiveMaxBroker, 0
		if p.ReceiveMaximum > 0 {
			d.MaxInflight = min(d.MaxInflight, int(p.ReceiveMaximum)) // [MQTT-4.9.0-1]
		}
	}
	if d.MaxInflight == 0 {
		d.MaxInflight = maxID
	}
	return d
}

// OfflineLimits are those of a session without a connection.
func (c *Config) OfflineLimits() queue.Limits {
	l := c.queueLimits(c.MaxOffline)
	l.KeepsBacklog = c.KeepsBacklog(c.MaxOnline, c.MaxOffline)
	return l
}

// usualMaxOffline is the default of max_offline_messages in VerneMQ, and of max_queued_messages in Mosquitto.
const usualMaxOffline = 1000

// KeepsBacklog returns queue.Limits.KeepsBacklog for a session with these values of max_online_messages and
// max_offline_messages. An operator who sets the latter lower than usual wants short offline queues.
func (c *Config) KeepsBacklog(maxOnline, maxOffline int) bool {
	return c.OverrideOnline && maxOnline < 0 && maxOffline >= usualMaxOffline
}

// SessionExpiry is how long the session of this CONNECT outlives its
// connection: 5.0 by its property, 3.x without clean session by
// persistent_client_expiration.
//
// Spec: MQTT 5.0 §3.1.2.11.2; MQTT 3.1.1 §3.1.2.4.
func (c *Config) SessionExpiry(p *packet.Connect) time.Duration {
	if p.Version == mqtt.V5 {
		return expiry(p.SessionExpiry)
	}
	if p.CleanStart {
		return 0
	}
	if limit, ok := c.PersistentExpiry.Limit(); ok && limit > 0 {
		return limit
	}
	return store.Forever
}

// expiry turns the wire's seconds into a duration.
func expiry(seconds uint32) time.Duration {
	if seconds == 0xFFFFFFFF {
		return store.Forever
	}
	return time.Duration(seconds) * time.Second
}

// Accepted is what Accept tells the client beside the limits.
type Accepted struct {
	SessionPresent bool
	AssignedID     string        // 5.0: the identifier we chose, "" if the client did
	SessionExpiry  time.Duration // as granted
	Asked          time.Duration // as the client asked; told in CONNACK if it differs
	KeepAlive      uint16        // as the client asked, seconds
	AuthData       []byte        // last step of enhanced authentication
	UserProperties []mqtt.UserProperty
	Shared         bool // shared subscriptions are available
}

// Accept answers CONNECT with success and attaches the session. The caller then calls Flow, which
// sends messages in flight again. b gets the completion of messages above max_online_messages. If
// the client does not accept the CONNACK's size, it returns PacketTooLarge, and nothing has
// happened.
//
// Spec: MQTT 5.0 §3.2, §4.4 [MQTT-4.4.0-1], [MQTT-4.4.0-2].
func (m *Machine) Accept(now time.Time, st *State, a Accepted, b *store.Batch) *mqtt.Error {
	if !m.sendConnack(m.connack(a)) {
		return m.CheckAccept(a)
	}
	m.st, m.phase = st, Connected
	m.ensureTally().code(packet.TypeConnack, mqtt.Success)
	m.lastReceive, m.resume, m.sessionPresent = m.Since(now), true, a.SessionPresent
	st.window.each(func(f *inflight) { f.onWire = false })
	if m.params.RetryInterval > 0 {
		m.ensureExtra().nextRetry = now.Add(m.params.RetryInterval)
	}
	if m.cfg.OverrideOnline {
		m.keepBacklog()
	} else if !m.params.KeepsQueue {
		m.trim(b)
	}
	return nil
}

// sendConnack is send without an allocation for most clients. A CONNACK has the size class of a client's long-lived objects, and would
// leave a gap in the heap beside each.
func (m *Machine) sendConnack(ack packet.Connack) (sent bool) {
	if m.maxPacket > 0 {
		return m.send(new(ack))
	}
	o := ensure(&m.out)
	o.own = ack.Append(o.own, m.version)
	m.ensureTally().Sent[packet.TypeConnack]++
	return true
}

// CheckAccept returns the error that Accept would return. It changes nothing.
func (m *Machine) CheckAccept(a Accepted) *mqtt.Error {
	if m.maxPacket == 0 {
		return nil
	}
	ack := m.connack(a)
	if packet.Fit(&ack, m.version, int(m.maxPacket)) {
		return nil
	}
	return mqtt.Errorf("session: accept", mqtt.PacketTooLarge, "CONNACK has %d bytes, the client's maximum packet size is %d", packet.Size(&ack, m.version), m.maxPacket)
}

func (m *Machine) connack(a Accepted) packet.Connack {
	ack := packet.Connack{SessionPresent: a.SessionPresent, UserProperties: a.UserProperties}
	if m.version == mqtt.V5 {
		m.announce(&ack, a)
	}
	return ack
}

// announce fills the properties of CONNACK. Values that are the standard's default are left out.
//
// Spec: MQTT 5.0 §3.2.2.3.
func (m *Machine) announce(ack *packet.Connack, a Accepted) {
	c := m.cfg
	ack.AssignedClientID = a.AssignedID
	if a.SessionExpiry != a.Asked {
		ack.HasSessionExpiry, ack.SessionExpiry = true, Seconds(a.SessionExpiry)
	}
	if m.params.ReceiveMaximum < maxID {
		ack.ReceiveMaximum = uint16(m.params.ReceiveMaximum)
	}
	if c.MaxQoS < 2 {
		ack.HasMaximumQoS, ack.MaximumQoS = true, mqtt.QoS(c.MaxQoS)
	}
	ack.RetainUnavailable = !c.RetainAvailable
	ack.SharedUnavailable = !a.Shared
	if limit := m.connectedLimit(); limit < packet.MaxRemaining {
		ack.MaximumPacketSize = uint32(limit)
	}
	ack.TopicAliasMaximum = uint16(c.TopicAliasMaxClient)
	if ka := m.keepAlive; ka != a.KeepAlive {
		ack.HasServerKeepAlive, ack.ServerKeepAlive = true, ka // [MQTT-3.1.2-21]
	}
	if method := m.AuthMethod(); method != "" {
		ack.AuthMethod, ack.AuthData = method, a.AuthData
	}
}

// Seconds turns a session expiry interval into the wire's seconds.
func Seconds(d time.Duration) uint32 {
	if d >= 0xFFFFFFFF*time.Second {
		return 0xFFFFFFFF
	}
	return uint32(d / time.Second)
}

// PacketLimit returns the largest packet of a type that is accepted at present, in bytes, and the setting
// for it. 5.0 clients have one limit for all types.
func (m *Machine) PacketLimit(t packet.Type) (most int, key string) {
	switch all := int(m.cfg.MaxPacketSize); {
	case m.phase < Connected:
		return int(m.cfg.MaxConnectSize), "max_connect_size"
	case (t == packet.TypePublish || m.version == mqtt.V5) && m.connectedLimit() < all:
		return m.connectedLimit(), "max_message_size"
	default:
		return all, "max_packet_size"
	}
}

// connectedLimit returns the largest PUBLISH accepted from a connected client, in bytes.
func (m *Machine) connectedLimit() int { return m.cfg.PublishLimit(m.params.MaxMessageSize) }

// PublishLimit returns the largest PUBLISH accepted from a client with that Params.MaxMessageSize, in
// bytes.
func (c *Config) PublishLimit(maxMessageSize int) int {
	limit := int(c.MaxPacketSize)
	if maxMessageSize > 0 {
		limit = min(limit, maxMessageSize)
	}
	return limit
}

// Refuse answers CONNECT with an error code. The phase is Ended afterwards.
//
// Spec: MQTT 5.0 §3.2.2.2 [MQTT-3.2.2-6]; MQTT 3.1.1 §3.2.2.3.
func (m *Machine) Refuse(code mqtt.ReasonCode, reason string) {
	ack := packet.Connack{Code: code}
	if !m.noProblemInfo {
		ack.ReasonString = reason
	}
	m.refuse(&ack)
}

// RefuseMoved is Refuse with the server reference of a plugin.
func (m *Machine) RefuseMoved(code mqtt.ReasonCode, reason, server string) {
	ack := packet.Connack{Code: code, ServerReference: server}
	if !m.noProblemInfo {
		ack.ReasonString = reason
	}
	m.refuse(&ack)
}

// Abandon ends the connection without a packet. The phase is Ended afterwards.
func (m *Machine) Abandon() { m.phase = Ended }

func (m *Machine) refuse(ack *packet.Connack) {
	if m.version == 0 {
		m.version = mqtt.V5
	}
	ack.Code = validCode(packet.TypeConnack, ack.Code)
	if m.send(ack) {
		m.ensureTally().code(packet.TypeConnack, ack.Code)
	}
	m.phase = Ended
}

// keepBacklog raises the connection's limit by a backlog above max_online_messages. New messages would otherwise be
// dropped until the client has read most of it.
func (m *Machine) keepBacklog() {
	limit := m.params.Online.Messages
	if n, _ := m.st.Queued(); limit > 0 && n > limit {
		if m.cfg.MaxOffline >= 0 { // or each takeover would raise it further
			n = min(n, m.cfg.MaxOffline)
		}
		own := *m.params
		own.Online.Messages += n
		m.params = &own
	}
}
