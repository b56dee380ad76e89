package session

import (
	"fmt"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// subscribe hands a SUBSCRIBE to the broker. It returns PacketTooLarge if the client would not
// accept the SUBACK.
//
// Spec: MQTT 5.0 §3.8, §3.1.2.11.4 [MQTT-3.1.2-24].
func (m *Machine) subscribe(p *packet.Subscribe) (Event, error) {
	if err := m.answerable(p.Type(), len(p.Topics)); err != nil {
		return Event{}, err
	}
	slot := m.expect(packet.TypeSuback, p.PacketID)
	return Event{Kind: WantSubscribe, Packet: p, Slot: slot}, nil
}

// answerable returns PacketTooLarge if a SUBACK or UNSUBACK for so many filters would be larger
// than the client accepts.
func (m *Machine) answerable(t packet.Type, filters int) error {
	if m.maxPacket == 0 {
		return nil
	}
	answer := packet.Suback{Codes: make([]mqtt.ReasonCode, filters)} // UNSUBACK looks the same
	if n := packet.Size(&answer, m.version); !m.accepts(n) {
		return mqtt.Errorf("session: subscribe", mqtt.PacketTooLarge, "%s with %d filters: the response has %d bytes, the client's maximum packet size is %d", t, filters, n, m.maxPacket)
	}
	return nil
}

// Check turns one entry of a SUBSCRIBE into a subscription. The code is the
// granted QoS, or an error that refuses just this entry: TopicFilterInvalid,
// SharedSubsNotSupported, QuotaExceeded.
//
// Spec: MQTT 5.0 §3.8.3, §3.9.3; MQTT 3.1.1 §3.9.3.
func (m *Machine) Check(f packet.TopicFilter, id uint32, shared bool) (mqtt.Subscription, mqtt.ReasonCode, error) {
	share, filter, err := splitFilter(f.Filter, m.cfg.TopicMaxDepth)
	if err != nil {
		return mqtt.Subscription{}, mqtt.TopicFilterInvalid, err
	}
	if share != "" && !shared {
		return mqtt.Subscription{}, mqtt.SharedSubsNotSupported, nil
	}
	if share != "" && f.NoLocal { // [MQTT-3.8.3-4]
		return mqtt.Subscription{}, mqtt.ProtocolError, mqtt.Errorf("session: subscribe", mqtt.ProtocolError, "No Local is set on the shared subscription %q", f.Filter)
	}
	if m.Full(f.Filter) {
		return mqtt.Subscription{}, mqtt.QuotaExceeded, nil
	}
	qos := min(f.QoS, mqtt.QoS(m.cfg.MaxQoS))
	s := mqtt.Subscription{Filter: filter, ShareName: share, ID: id, QoS: qos, NoLocal: f.NoLocal || m.bridge &&
		share == "",
		RetainAsPublished: f.RetainAsPublished || m.bridge, RetainHandling: f.RetainHandling,
		UpgradeQoS: m.params.UpgradeQoS}
	return s, mqtt.ReasonCode(qos), nil
}

// splitFilter parses and validates a filter as sent; maxDepth 0 = any number of levels.
func splitFilter(sent string, maxDepth int) (share, filter string, err error) {
	if share, filter, err = topic.Split(sent); err == nil {
		err = topic.ValidateFilter(filter, maxDepth)
	}
	return share, filter, err
}

// Refusal explains to an operator why Check or Full refuses a filter with that code.
func (m *Machine) Refusal(sent string, code mqtt.ReasonCode) string {
	_, _, err := splitFilter(sent, m.cfg.TopicMaxDepth)
	switch {
	case code == mqtt.TopicFilterInvalid && err != nil:
		return err.Error()
	case code == mqtt.QuotaExceeded && m.Full(sent):
		return fmt.Sprintf("the client has reached max_subscriptions_per_client = %d (%s)", m.cfg.MaxSubscriptions, code)
	}
	return code.String()
}

// Full reports whether the session has as many subscriptions as it may, and none to that filter.
func (m *Machine) Full(sent string) bool {
	if m.cfg.MaxSubscriptions == 0 || m.st == nil || m.st.subscriptions.len() < m.cfg.MaxSubscriptions {
		return false
	}
	_, replaces := m.st.Subscription(sent)
	return !replaces
}

// Subscribed stores a granted subscription under the filter as sent and
// reports whether it is new.
func (s *State) Subscribed(sent string, sub mqtt.Subscription) (isNew bool) {
	isNew = s.subscriptions.put(sent, optionsOf(sub))
	s.subscriptions.setRequest(sent, sub.Requested)
	return isNew
}

// RespondSubscribe answers a SUBSCRIBE with one code per topic filter. 5.0 clients get the reason
// string and user properties, too, unless they asked for no problem information.
//
// Spec: MQTT 5.0 §3.9.2.1 [MQTT-3.1.2-29].
func (m *Machine) RespondSubscribe(s Slot, codes []mqtt.ReasonCode, reason string, user []mqtt.UserProperty) {
	if r := m.responses.get(s); r != nil {
		for i, code := range codes {
			codes[i] = validCode(packet.TypeSuback, code)
		}
		p := &packet.Suback{PacketID: r.id, Codes: codes}
		if !m.noProblemInfo {
			p.ReasonString, p.UserProperties = reason, user
		}
		r.full, r.ready = p, true
		m.answer()
	}
}

// unsubscribe hands an UNSUBSCRIBE to the broker. 3.x clients cannot be told that a filter
// is invalid: that ends their connection, before anything is unsubscribed.
//
// Errors: PacketTooLarge as for subscribe, TopicFilterInvalid in 3.x.
//
// Spec: MQTT 5.0 §3.10; MQTT 3.1.1 §3.10, §4.8 [MQTT-4.8.0-1].
func (m *Machine) unsubscribe(p *packet.Unsubscribe) (Event, error) {
	if err := m.answerable(p.Type(), len(p.Filters)); err != nil {
		return Event{}, err
	}
	if m.version != mqtt.V5 {
		for _, f := range p.Filters {
			if _, _, err := splitFilter(f, 0); err != nil {
				return Event{}, err
			}
		}
	}
	slot := m.expect(packet.TypeUnsuback, p.PacketID)
	return Event{Kind: WantUnsubscribe, Packet: p, Slot: slot}, nil
}

// Missing is the code for a filter in UNSUBSCRIBE to which there is no subscription.
func Missing(sent string) mqtt.ReasonCode {
	if _, _, err := splitFilter(sent, 0); err != nil { // topic_max_depth may have been higher before
		return mqtt.TopicFilterInvalid
	}
	return mqtt.NoSubscriptionExisted
}

// Unsubscribed forgets a subscription and returns it, if there was one.
func (s *State) Unsubscribed(sent string) (mqtt.Subscription, bool) {
	sub, had := s.Subscription(sent)
	s.subscriptions.remove(sent)
	return sub, had
}

// RespondUnsubscribe answers an UNSUBSCRIBE with one code per topic filter.
//
// Spec: MQTT 5.0 §3.11.3.
func (m *Machine) RespondUnsubscribe(s Slot, codes []mqtt.ReasonCode) {
	if r := m.responses.get(s); r != nil {
		r.full, r.ready = &packet.Unsuback{PacketID: r.id, Codes: codes}, true
		m.answer()
	}
}
