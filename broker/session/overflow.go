package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// MessageBytes returns the size (mqtt.Message.Size) of the messages that are queued or in flight, in memory or in the
// store. Messages of feeds do not count. It takes constant time.
func (s *State) MessageBytes() int {
	_, n := s.Queued()
	if w := s.window; w != nil {
		n += w.bytes - w.fed
	}
	return n
}

// QueueLimits returns the limits that Deliver applies to the next message of QoS 1 or 2.
func (m *Machine) QueueLimits() queue.Limits { return m.limits(mqtt.AtLeastOnce) }

// Enqueue queues a QoS 1 or 2 message for the next Flow, whatever the limits. short is that of Spill.
func (m *Machine) Enqueue(it mqtt.Queued, short bool) {
	if l := m.params.Online.Lifted(); m.spills(&it, short) {
		m.st.appendBacklog(&it, l, true)
	} else {
		m.st.Push(it, l)
	}
}

// RemoveOldest removes and returns the oldest queued message in memory, unless there is none or its batch is not
// submitted yet. Its completion goes into b.
func (s *State) RemoveOldest(b *store.Batch) (it mqtt.Queued, ok bool) {
	if it, ok = s.Queue.Take(false, func(it mqtt.Queued) bool { return !it.Ticket.Held() }); ok {
		s.Complete(it, b)
	}
	return it, ok
}

// RemoveOldestStored is RemoveOldest for an empty queue in memory. e must be the entry of the store that follows
// Backlog.After. It returns false if e is not queued, and was only skipped.
func (s *State) RemoveOldestStored(e *store.Entry, b *store.Batch) bool {
	l := s.backlog
	l.after = e.Number
	if e.PacketID != 0 || l.count == 0 || l.isGone(e.Number) {
		return false
	}
	if l.count > 1 || e.Number >= l.last { // as in Loaded
		l.count--
	}
	l.bytes, l.drop = max(0, l.bytes-e.Message.Size()), max(0, l.drop-1)
	if l.count == 0 {
		l.bytes = 0
	}
	s.Complete(e.Queued, b)
	return true
}
