package session

import (
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
)

// publish checks a PUBLISH from the client. A repeated QoS 2 message is answered, and not routed
// again. For a persistent session the answer waits for a commit: that of the first PUBLISH, on an earlier
// connection, may still be pending.
//
// Above the receive maximum, packets stay unread while responses are pending, see Crowded. When
// none is, the client must first release QoS 2 messages, and it cannot do that behind a packet that
// is not read. A further QoS 2 message then ends the connection, and a QoS 1 message is accepted.
//
// Errors: TopicAliasInvalid, ProtocolError, TopicNameInvalid, QoSNotSupported,
// RetainNotSupported, ReceiveMaximumExceeded, PacketTooLarge.
//
// Spec: MQTT 5.0 §3.3, §3.3.4 [MQTT-3.3.4-7], §4.3, §4.9; MQTT 3.1.1 §3.3.
func (m *Machine) publish(p *packet.Publish, b *store.Batch) (Event, error) {
	const op = "session: publish"
	name, err := m.resolve(p)
	if err != nil {
		return Event{}, err
	}
	if len(p.SubscriptionIDs) > 0 { // [MQTT-3.3.4-6]
		return Event{}, mqtt.Errorf(op, mqtt.ProtocolError, "subscription identifier from a client")
	}
	if err := m.cfg.Publishable(p.QoS, p.Retain); err != nil {
		return Event{}, err
	}
	if limit := m.params.MaxMessageSize; limit > 0 && p.Size(m.version) > limit {
		return Event{}, mqtt.Errorf(op, mqtt.PacketTooLarge, "%d bytes, max_message_size is %d", p.Size(m.version), limit)
	}
	if p.QoS == mqtt.ExactlyOnce {
		if m.st.inbound.has(p.PacketID) { // [MQTT-4.3.3-10]
			ev := m.repeated(p.PacketID, b)
			ev.Repeat, ev.Topic = true, name
			return ev, nil
		}
		if int(m.awaiting) >= m.params.ReceiveMaximum {
			return Event{}, mqtt.Errorf(op, mqtt.ReceiveMaximumExceeded, "more than %d messages unacknowledged", m.params.ReceiveMaximum)
		}
	}
	return Event{Kind: WantPublish, Packet: p, Topic: name, Slot: m.admit(p.QoS, p.PacketID)}, nil
}

// ReceiveAlike takes a PUBLISH of size bytes that differs only in packet identifier and payload from the one for which
// Receive has just returned WantPublish, see packet.Burst.Extend. Its response has the next slot. If it returns false,
// nothing has changed, and the packet must be passed to Receive.
func (m *Machine) ReceiveAlike(q mqtt.QoS, id uint16, size int) bool {
	if size > m.connectedLimit() || q > mqtt.AtMostOnce && int(m.awaiting) >= m.params.ReceiveMaximum ||
		q == mqtt.ExactlyOnce && (m.st.stored || m.st.ManyInbound() || m.st.inbound.has(id)) {
		return false
	}
	m.admit(q, id)
	return true
}

// admit counts an accepted PUBLISH against the receive maximum, and returns the slot of its response.
func (m *Machine) admit(q mqtt.QoS, id uint16) Slot {
	if q == mqtt.AtMostOnce {
		return 0
	}
	m.awaiting++
	if q == mqtt.AtLeastOnce {
		return m.expect(packet.TypePuback, id)
	}
	m.st.accept(id)
	return m.expect(packet.TypePubrec, id)
}

// repeated answers a QoS 2 message that the session has accepted before.
func (m *Machine) repeated(id uint16, b *store.Batch) Event {
	if m.responses.pending(packet.TypePubrec, id) {
		return Event{}
	}
	slot := m.expect(packet.TypePubrec, id)
	if !m.st.stored {
		m.Respond(slot, mqtt.Success, "")
		return Event{}
	}
	b.Add(store.Op{Kind: store.PutInbound, Replaces: true, Key: *m.st.Key, PacketID: id})
	b.Sync = true
	return Event{Kind: WantCommit, Slot: slot}
}

// TakesWill returns PacketTooLarge if the will is above max_message_size as a PUBLISH.
func (p *Params) TakesWill(w *packet.Will, v mqtt.Version) error {
	m := packet.Publish{QoS: w.QoS, Topic: w.Topic, MessageExpiry: w.MessageExpiry,
		HasMessageExpiry: w.HasMessageExpiry, Properties: w.Properties, Payload: w.Payload}
	if limit := p.MaxMessageSize; limit > 0 && m.Size(v) > limit {
		return mqtt.Errorf("session: connect", mqtt.PacketTooLarge, "the will has %d bytes as a PUBLISH, max_message_size is %d", m.Size(v), limit)
	}
	return nil
}

// CheckPayload returns PacketTooLarge if a payload is above max_payload_size.
func (c *Config) CheckPayload(payload []byte) error {
	if c.ExceedsPayload(len(payload)) {
		return mqtt.Errorf("session: publish", mqtt.PacketTooLarge, "the payload has %d bytes, max_payload_size is %d", len(payload), int(c.MaxPayloadSize))
	}
	return nil
}

// Publishable returns an error if no client may publish with that QoS and RETAIN.
func (c *Config) Publishable(q mqtt.QoS, retain bool) error {
	if int(q) > c.MaxQoS { // [MQTT-3.2.2-11]
		return mqtt.Errorf("session: publish", mqtt.QoSNotSupported, "QoS %d, max_qos is %d", q, c.MaxQoS)
	}
	if retain && !c.RetainAvailable { // [MQTT-3.2.2-14]
		return mqtt.Errorf("session: publish", mqtt.RetainNotSupported, "retain_available is off")
	}
	return nil
}

// resolve returns the topic name of a PUBLISH, from its alias if necessary, and remembers a new alias.
//
// Spec: MQTT 5.0 §3.3.2.1, §3.3.2.3.4.
func (m *Machine) resolve(p *packet.Publish) (string, error) {
	const op = "session: topic alias"
	if p.HasTopicAlias && (p.TopicAlias == 0 ||
		int(p.TopicAlias) > m.cfg.TopicAliasMaxClient) { // [MQTT-3.3.2-8], [MQTT-3.3.2-9]
		return "", mqtt.Errorf(op, mqtt.TopicAliasInvalid, "alias %d, topic_alias_max_client is %d", p.TopicAlias, m.cfg.TopicAliasMaxClient)
	}
	if p.Topic == "" && p.HasTopicAlias {
		if name, known := m.ensureExtra().aliasIn[p.TopicAlias]; known {
			return name, nil
		}
		return "", mqtt.Errorf(op, mqtt.ProtocolError, "alias %d was never set", p.TopicAlias) // [MQTT-3.3.2-7]
	}
	if p.Topic == "" && m.version == mqtt.V5 {
		return "", mqtt.Errorf(op, mqtt.ProtocolError, "no topic name and no alias")
	}
	if err := topic.ValidateName(p.Topic, m.cfg.TopicMaxDepth); err != nil {
		return "", err
	}
	if p.HasTopicAlias && m.ensureExtra().aliasIn[p.TopicAlias] != p.Topic {
		if m.extra.aliasIn == nil {
			m.extra.aliasIn = map[uint16]string{}
		}
		m.extra.aliasIn[p.TopicAlias] = strings.Clone(p.Topic)
	}
	return p.Topic, nil
}

// pubrel releases the packet identifier of an inbound QoS 2 message and answers with PUBCOMP. For a
// persistent session the release is stored first. An unknown identifier is answered, too: the client may
// have missed the PUBCOMP. If the client has resumed its session, that is no error; MQTT.js would report
// one for a message that was delivered. That answer waits for a commit as well, since the release on the earlier
// connection may not be stored yet.
//
// Spec: MQTT 5.0 §3.6, §3.7.2.1, §4.3.3 [MQTT-4.3.3-11].
func (m *Machine) pubrel(p *packet.Pubrel, b *store.Batch) (Event, error) {
	slot, known := m.expect(packet.TypePubcomp, p.PacketID), m.st.inbound.has(p.PacketID)
	m.st.inbound.remove(p.PacketID)
	if !known {
		m.awaiting++ // answered decrements it
	}
	switch {
	case !known && !m.sessionPresent && m.version == mqtt.V5:
		m.Respond(slot, mqtt.PacketIDNotFound, "")
		return Event{}, nil
	case !known && !m.sessionPresent, !m.st.stored:
		m.Respond(slot, mqtt.Success, "")
		return Event{}, nil
	}
	b.Add(store.Op{Kind: store.DropInbound, Key: *m.st.Key, PacketID: p.PacketID})
	b.Sync = true
	return Event{Kind: WantCommit, Slot: slot}, nil
}
