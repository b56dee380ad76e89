package session

import (
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// The messages of some subscriptions come from a feed, which keeps them itself. They bypass the queue and the store, and
// leave the window when their connection ends. The session keeps only the feed's position.

// feedMark begins a RetainedCursor.After that is the position in a feed. No topic name has this character, and so
// positions are stored and migrated in the same field.
const feedMark = "\x00"

// fed reports whether the cursor, which may be nil, is the position in a feed.
func (c *RetainedCursor) fed() bool { return c != nil && strings.HasPrefix(c.After, feedMark) }

// FeedPosition returns the position of the subscription to a filter, and whether it belongs to a feed.
func (s *State) FeedPosition(filter string) (position []byte, fed bool) {
	c := s.subscriptions.cursor(filter)
	if !c.fed() || c.After == feedMark {
		return nil, c.fed()
	}
	return []byte(c.After[len(feedMark):]), true
}

// SetFeedPosition sets the position of the subscription to a filter, if there is one. It reports whether that has changed
// anything. The caller stores it with PutSubscription.
func (s *State) SetFeedPosition(filter string, position []byte) (changed bool) {
	after := feedMark + string(position)
	if c := s.subscriptions.cursor(filter); c != nil && c.After == after {
		return false
	}
	if _, subscribed := s.subscriptions.get(filter); !subscribed {
		return false
	}
	s.subscriptions.setCursor(filter, &RetainedCursor{After: after})
	return true
}

// FeedObserver knows which messages in flight were sent with SendFed. It must not block or call the machine.
type FeedObserver interface {
	// Answered takes the PUBACK for the message with a number, and reports whether that is of a feed.
	Answered(number uint64, code mqtt.ReasonCode) (fed bool)
}

// ObserveFeeds must be called before SendFed.
func (m *Machine) ObserveFeeds(o FeedObserver) { m.ensureExtra().feeds = o }

// completeFed ends a message in flight if it is of a feed, and reports whether it is.
func (m *Machine) completeFed(f *inflight, code mqtt.ReasonCode) bool {
	if m.extra == nil || m.extra.feeds == nil || !m.extra.feeds.Answered(f.item.Number, code) {
		return false
	}
	if !code.IsError() {
		m.accepted(f)
	}
	m.st.window.fed = max(0, m.st.window.fed-int(f.size))
	m.remove(f)
	return true
}

// unacknowledgedRoom is the result of FeedRoom for QoS 0.
const unacknowledgedRoom = 256

// FeedRoom returns how many messages of a feed may be sent now, with QoS 0 or 1. The session's own messages go first.
func (m *Machine) FeedRoom(q mqtt.QoS) int {
	switch {
	case m.phase < Connected || m.phase == Ended || m.Backlogged() || m.assigning > 0:
		return 0
	case m.out.pending() >= softOutput || !m.maySend(q):
		return 0
	case q == mqtt.AtMostOnce:
		return m.withinRate(unacknowledgedRoom)
	}
	return m.withinRate(m.params.MaxInflight - int(m.onWire))
}

// SendFed sends a message of a feed, or its replacement sent if that is not nil. FeedRoom must be positive. It returns
// the number of a QoS 1 message, or why the client does not get the message.
func (m *Machine) SendFed(now time.Time, msg, sent *mqtt.Message, d mqtt.Delivery) (number uint64, skipped mqtt.DropReason) {
	out := msg
	if sent != nil {
		out = sent
	}
	switch {
	case msg.Expired(now): // [MQTT-3.3.2-5]
		return 0, mqtt.DropExpired
	case m.withheld(msg.Topic):
		return 0, mqtt.DropNoPermission
	case !m.fits(now, &d, out): // [MQTT-3.1.2-25]
		return 0, mqtt.DropTooLarge
	}
	m.st.NoteArrival(now)
	m.countForRate(now)
	it, id := mqtt.Queued{Number: m.st.NextNumber(d.QoS), Message: msg, Delivery: d}, uint16(0)
	if d.QoS > mqtt.AtMostOnce {
		f, _ := ensure(&m.st.window).add(&it, stepSent, true)
		m.st.window.fed += int(f.size)
		m.putOnWire(now, f)
		f.decided, f.sent, id = true, sent, f.id()
	}
	m.encode(now, &d, out, id, false)
	return it.Number, mqtt.DropNone
}

// ForgetFed removes the messages in flight for whose number fed returns true. Call it when the connection ends, before
// anything else uses the session.
func (m *Machine) ForgetFed(fed func(number uint64) bool) {
	var ids []uint16
	m.st.window.each(func(f *inflight) {
		m.st.window.fed = 0
		if fed(f.item.Number) {
			ids = append(ids, f.id())
		}
	})
	for _, id := range ids {
		m.remove(m.st.window.find(id))
	}
}

// PutPosition adds a changed position to b. Nothing needs to wait for the commit: if it is lost, messages are only sent
// again.
func (s *State) PutPosition(filter string, b *store.Batch) {
	sync := b.Sync
	s.PutSubscription(b, filter, false)
	b.Sync = sync
}
