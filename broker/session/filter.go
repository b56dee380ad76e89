package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Filter decides which messages a client may receive. It must not block.
type Filter interface {
	// MayReceive applies the rules on topic names, such as deny rules.
	MayReceive(topic string) bool
	// MaySubscribe reports whether an ACL lets the client subscribe to a topic name.
	MaySubscribe(topic string) bool
	Routes
}

// Routes is the routing table, as far as it concerns one session.
type Routes interface {
	// Subscribes reports whether a subscription of the session that is not shared matches a message. Its time does not grow
	// with their number.
	Subscribes(m *mqtt.Message) bool
}

// SetFilter makes the machine drop the messages that f does not permit, and those of revoked subscriptions, instead of sending
// them. This covers messages that were queued under other rules, or for another user of the session.
func (m *Machine) SetFilter(f Filter) { m.ensureExtra().filter = f }

// Suspend stops all messages until Continue, because the client's permissions must be checked again. New ones are queued.
func (m *Machine) Suspend() { m.ensureExtra().suspended, m.resume = true, true }

// Suspended reports whether Suspend was called last.
func (m *Machine) Suspended() bool { return m.extra != nil && m.extra.suspended }

// Continue reverses Suspend. The next Flow sends what is still permitted.
func (m *Machine) Continue() { m.extra.suspended = false }

// withheld reports whether a rule keeps a topic name from the client.
func (m *Machine) withheld(topic string) bool {
	return m.extra != nil && m.extra.filter != nil && !m.extra.filter.MayReceive(topic)
}

// forbidden reports whether the client may not receive a message of its session.
func (m *Machine) forbidden(it *mqtt.Queued) bool {
	return m.extra != nil && m.extra.filter != nil && (m.withheld(it.Message.Topic) || m.st.revoked(it.Message, it.Delivery.Share, m.extra.filter))
}
