package session

import (
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// extra has the state that most clients do not need. It is allocated on first use.
type extra struct {
	aliasIn    map[uint16]string // topic names by alias
	aliasOut   map[string]uint16
	authMethod string
	filter     Filter          // nil = the client may receive all messages
	suspended  bool            // see Suspend
	acks       AckObserver     // nil = none
	feeds      FeedObserver    // nil = none
	expires    time.Duration   // of the client's credential, relative to Machine.opened; 0 = never
	verdicts   VerdictSelector // nil = all messages
	rate       deliveryRate
	nextRetry  time.Time
	retryMark  uint64 // sequence numbers below were sent before the last retry
}

// ensureExtra returns m.extra, which it allocates if necessary.
func (m *Machine) ensureExtra() *extra { return ensure(&m.extra) }

// initialParams are the parameters before CONNECT.
var initialParams = new(Params)

// Phase returns how far the connection has come.
func (m *Machine) Phase() Phase { return m.phase }

// Version returns the protocol version, 0 before CONNECT.
func (m *Machine) Version() mqtt.Version { return m.version }

// SetVersion sets the version in which a CONNECT that could not be accepted is answered.
func (m *Machine) SetVersion(v mqtt.Version) { m.version = v }

// Params returns the active limits; read-only.
func (m *Machine) Params() *Params { return m.params }

// SetParams replaces the limits. p must not change afterwards.
func (m *Machine) SetParams(p *Params) { m.params = p }

// validCode returns code, or UnspecifiedError if packets of type t cannot carry it. Plugins choose
// such codes.
func validCode(t packet.Type, code mqtt.ReasonCode) mqtt.ReasonCode {
	if !packet.Carries(t, code) {
		return mqtt.UnspecifiedError
	}
	return code
}

// send encodes a packet. It leaves out reason string and user properties if the client would not
// accept the packet with them, and sends nothing if it is still too large.
//
// Spec: MQTT 5.0 §3.1.2.11.4 [MQTT-3.1.2-24].
func (m *Machine) send(p packet.Packet) (sent bool) {
	if m.maxPacket > 0 && !packet.Fit(p, m.version, int(m.maxPacket)) {
		return false
	}
	o := ensure(&m.out)
	o.own = p.Append(o.own, m.version)
	m.ensureTally().Sent[p.Type()]++
	return true
}

// encode appends the PUBLISH of one message. It returns false if the client does not accept a
// packet of that size.
func (m *Machine) encode(now time.Time, d *mqtt.Delivery, msg *mqtt.Message, id uint16, dup bool) bool {
	return m.encodeAs(now, d, msg, id, dup, m.refersTo(msg.Mountpoint, len(msg.Topic)+len(msg.Properties)+len(msg.Payload)))
}

// refersTo reports whether the output references a message of a size in bytes, instead of copying it. Outside the default mountpoint
// one client can be sent a message many times over before its tenant's memory is measured, so fewer are copied there.
func (m *Machine) refersTo(mountpoint string, size int) bool {
	return size >= shareFrom || mountpoint != "" && size >= leastShared && m.out.pending() >= mostCopied
}

// encodeAs is encode with the result of refersTo.
func (m *Machine) encodeAs(now time.Time, d *mqtt.Delivery, msg *mqtt.Message, id uint16, dup, refers bool) bool {
	o := ensure(&m.out)
	if !refers && !dup && m.maxPacket == 0 && m.aliasMax == 0 && d.SubscriptionID == 0 && len(msg.Properties) == 0 &&
		msg.Expires.IsZero() && msg.Trace == nil {
		o.own = packet.AppendPlain(o.own, m.version, d.QoS, d.Retain, msg.Topic, id, len(msg.Payload))
		o.own = append(o.own, msg.Payload...)
		m.ensureTally().published(1, msg.Received)
		return true
	}
	p := &packet.Publish{Dup: dup, PacketID: id}
	m.fill(p, now, d, msg)
	if !m.accepts(p.Size(m.version)) {
		return false
	}
	if m.aliasMax > 0 {
		m.alias(p)
	}
	if refers {
		o.addPublish(p, m.version)
	} else {
		o.own = p.Append(o.own, m.version)
	}
	received := msg.Received
	if dup {
		received = 0
	}
	m.ensureTally().published(1, received)
	if msg.Trace != nil {
		m.tally.trace(Traced{msg, now, dup})
		if id != 0 {
			m.st.window.traced = true
		}
	}
	return true
}

// fill makes p the PUBLISH of one message, apart from DUP and the packet identifier.
func (m *Machine) fill(p *packet.Publish, now time.Time, d *mqtt.Delivery, msg *mqtt.Message) {
	p.Retain, p.QoS, p.Topic, p.Properties, p.Payload = d.Retain, d.QoS, msg.Topic, msg.Properties, msg.Payload
	if id := d.SubscriptionID; id != 0 {
		scratch := m.ensureTally()
		scratch.ids = append(append(scratch.ids[:0], id), d.MoreIDs...)
		p.SubscriptionIDs = scratch.ids
	}
	if !msg.Expires.IsZero() { // [MQTT-3.3.2-6]
		p.HasMessageExpiry, p.MessageExpiry = true, msg.ExpiryInterval(now)
	}
}

// accepts reports whether the client accepts a packet of so many bytes.
//
// Spec: MQTT 5.0 §3.1.2.11.4 [MQTT-3.1.2-24].
func (m *Machine) accepts(size int) bool { return m.maxPacket == 0 || size <= int(m.maxPacket) }

// fits reports whether the client's maximum packet size allows the message.
func (m *Machine) fits(now time.Time, d *mqtt.Delivery, msg *mqtt.Message) bool {
	if m.maxPacket == 0 {
		return true
	}
	var p packet.Publish
	m.fill(&p, now, d, msg)
	return m.accepts(p.Size(m.version))
}

// acknowledge encodes an acknowledgement without an allocation. Each client accepts its size.
func (m *Machine) acknowledge(t packet.Type, id uint16, code mqtt.ReasonCode) {
	a, o := packet.Ack{PacketID: id, Code: code}, ensure(&m.out)
	switch t {
	case packet.TypePuback:
		p := packet.Puback{Ack: a}
		o.own = p.Append(o.own, m.version)
	case packet.TypePubrec:
		p := packet.Pubrec{Ack: a}
		o.own = p.Append(o.own, m.version)
	case packet.TypePubrel:
		p := packet.Pubrel{Ack: a}
		o.own = p.Append(o.own, m.version)
	case packet.TypePubcomp:
		p := packet.Pubcomp{Ack: a}
		o.own = p.Append(o.own, m.version)
	}
	m.ensureTally().Sent[t]++
}

// longestAliased is the length in bytes of the longest topic name that gets an alias. Each receiver keeps a copy of it.
const longestAliased = 1 << 10

// alias replaces the topic name of a packet by a topic alias that the client knows, or
// adds a new alias. The first topics get the aliases and keep them.
//
// Spec: MQTT 5.0 §3.3.2.3.4.
func (m *Machine) alias(p *packet.Publish) {
	x := m.ensureExtra()
	if a, known := x.aliasOut[p.Topic]; known {
		p.HasTopicAlias, p.TopicAlias, p.Topic = true, a, ""
		return
	}
	if len(x.aliasOut) >= int(m.aliasMax) || len(p.Topic) > longestAliased {
		return
	}
	if x.aliasOut == nil {
		x.aliasOut = make(map[string]uint16)
	}
	a := uint16(len(x.aliasOut) + 1)
	x.aliasOut[strings.Clone(p.Topic)] = a
	p.HasTopicAlias, p.TopicAlias = true, a
	if !m.accepts(p.Size(m.version)) { // the alias' own bytes are too many
		delete(x.aliasOut, p.Topic)
		p.HasTopicAlias, p.TopicAlias = false, 0
	}
}

// AliasTopic returns the topic name of an alias towards the client.
func (m *Machine) AliasTopic(alias uint16) string {
	for name, a := range m.ensureExtra().aliasOut {
		if a == alias {
			return name
		}
	}
	return ""
}

// ForgetAliases frees the topic aliases of a connection that has ended.
func (m *Machine) ForgetAliases() {
	if m.extra != nil {
		m.extra.aliasIn, m.extra.aliasOut, m.aliasMax = nil, nil, 0
	}
}

// NameBytes returns the approximate memory of the connection's topic aliases, in bytes.
func (m *Machine) NameBytes() (n int) {
	const entry = 48 // of a map
	if m.extra == nil {
		return 0
	}
	for _, name := range m.extra.aliasIn {
		n += entry + len(name)
	}
	for name := range m.extra.aliasOut {
		n += entry + len(name)
	}
	return n
}
