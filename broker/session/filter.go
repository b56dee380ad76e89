package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Filter decides which messages a client may receive. It must not block.
type Filter interface {
	MayReceive(topic string) bool
}

// SetFilter makes the machine drop the messages that f does not permit instead of sending them. This covers
// messages that were queued under other rules, or for another user of the session.
func (m *Machine) SetFilter(f Filter) { m.ensureExtra().filter = f }

// forbidden reports whether the filter keeps a message from the client.
func (m *Machine) forbidden(msg *mqtt.Message) bool {
	return m.extra != nil && m.extra.filter != nil && !m.extra.filter.MayReceive(msg.Topic)
}

// dropForbidden drops the messages in flight that the filter does not permit. A QoS 2 message is released
// instead, as in dropOversized. Messages that are still in the store are checked by a later call.
func (m *Machine) dropForbidden(b *store.Batch) {
	if m.extra == nil || m.extra.filter == nil {
		return
	}
	var gone []uint16
	m.st.window.each(func(f *inflight) {
		switch {
		case f.onWire || f.step == stepReleased || f.step == stepDone || f.missing() || !m.forbidden(f.item.Message):
		case f.awaited() == awaitsPubrec:
			f.step = stepReleased
			m.st.putRelease(f, b)
		default:
			gone = append(gone, f.id())
		}
	})
	for _, id := range gone {
		m.end(m.st.window.find(id), mqtt.DropNoPermission, b)
	}
}
