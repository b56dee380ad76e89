package session

import (
	"math"
	"slices"
	"time"
)

// Counter selects one of the statistics of a client's traffic.
type Counter uint8

// The counters. Messages are PUBLISH packets; bytes are those of all packets.
const (
	MessagesReceived Counter = iota
	MessagesSent
	BytesReceived
	BytesSent
	Counters // their number
)

// Count adds n to a counter. The machine has only 16 bits for each, which is enough for an idle client. If the sum does
// not fit, Count resets the counter and returns the sum, which the caller keeps elsewhere. Otherwise it returns 0.
func (m *Machine) Count(c Counter, n int) (carry int) {
	n += int(m.counts[c])
	if n > math.MaxUint16 {
		m.counts[c] = 0
		return n
	}
	m.counts[c] = uint16(n)
	return 0
}

// Counts returns what Count has not returned as a carry.
func (m *Machine) Counts() [Counters]uint16 { return m.counts }

// TakeCounts is like Counts, and resets them.
func (m *Machine) TakeCounts() (counts [Counters]uint16) {
	counts, m.counts = m.counts, counts
	return counts
}

// Opened returns when the connection was opened.
func (m *Machine) Opened() time.Time { return m.opened }

// LastReceive returns when the last packet arrived, or the broker last resumed reading.
func (m *Machine) LastReceive() time.Time { return m.opened.Add(m.lastReceive) }

// ackTimer measures the time to acknowledge for one message at a time, as TCP measures its round-trip time.
type ackTimer struct {
	sent time.Duration // relative to the opening of the connection
	last uint32        // the last result in microseconds, 0 = none
	id   uint16        // packet identifier of the message that is being timed, 0 = none
}

// stop records the acknowledgement of the timed message.
func (t *ackTimer) stop(now time.Duration) {
	t.id, t.last = 0, uint32(min(max((now-t.sent).Microseconds(), 1), math.MaxUint32))
}

// AckTime returns the time from PUBLISH to PUBACK or PUBREC of the last message that was timed, 0 if there was none.
func (s *State) AckTime() time.Duration {
	if s.window == nil {
		return 0
	}
	return time.Duration(s.window.timer.last) * time.Microsecond
}

// arrival says that the messages from a number on entered the session in a certain second or later. Arrivals give the
// age of messages without a time stamp in each of them, wherever they are kept.
type arrival struct {
	number uint32 // the low bits
	at     uint32 // Unix time, 0 = no arrival
}

// maxArrivals is the number of earlier arrivals that a session keeps.
const maxArrivals = 16

// NoteArrival records the time of the message that gets the next number.
func (s *State) NoteArrival(now time.Time) {
	if at := uint32(now.Unix()); at > s.arrival.at {
		s.replaceArrival(arrival{uint32(s.number + 1), at})
	}
}

// replaceArrival makes next the newest arrival. It keeps the earlier ones that messages of the session still refer to.
func (s *State) replaceArrival(next arrival) {
	previous := s.arrival
	s.arrival = next
	oldest, _ := s.Oldest()
	if oldest == 0 || previous.at == 0 {
		if s.window != nil {
			s.window.arrivals = nil
		}
		return
	}
	kept := ensure(&ensure(&s.window).arrivals)
	list := *kept
	for len(list) > 1 && s.numberOf(list[1]) <= oldest {
		list = slices.Delete(list, 0, 1)
	}
	if len(list) == maxArrivals { // join the two neighbouring periods that are shortest together
		best := 1
		for i := 2; i < len(list)-1; i++ {
			if list[i+1].at-list[i-1].at < list[best+1].at-list[best-1].at {
				best = i
			}
		}
		list = slices.Delete(list, best, best+1)
	}
	*kept = append(list, previous)
}

// numberOf returns the whole number of the first message of an arrival.
func (s *State) numberOf(a arrival) uint64 {
	return s.number + 1 - uint64(uint32(s.number+1)-a.number)
}

// Oldest returns the number of the oldest QoS 1 or 2 message that is queued or in flight, 0 if there is none. If stored is
// set, the message is only in the store, where it is the first one with this or a higher number.
func (s *State) Oldest() (number uint64, stored bool) {
	if list := s.window.all(); len(list) > 0 {
		number = list[0].item.Number
	}
	if it := s.Queue.Next(false); it != nil && it.Number > 0 && (number == 0 || it.Number < number) {
		number = it.Number
	}
	if after, unread := s.Unread(); number == 0 && unread > 0 {
		return after + 1, true
	}
	return number, false
}

// Arrived returns when the message with a number entered the session, rounded down to seconds. In a backlog that has built
// up over a long time and is partly consumed, the result may be early by about an eighth of that time. Times are not stored:
// for a message that was restored from the store, known is false and at is when that happened.
func (s *State) Arrived(number uint64) (at time.Time, known bool) {
	if s.arrival.at != 0 && s.numberOf(s.arrival) <= number {
		return time.Unix(int64(s.arrival.at), 0), true
	}
	var list []arrival
	if s.window != nil && s.window.arrivals != nil {
		list = *s.window.arrivals
	}
	for _, a := range slices.Backward(list) {
		if a.at != 0 && s.numberOf(a) <= number {
			return time.Unix(int64(a.at), 0), true
		}
	}
	return time.Unix(int64(s.Since), 0), false
}
