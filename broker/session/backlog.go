package session

import (
	"math"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// backlog describes the queued messages that are only in the store and follow those in memory: all with a
// number above after. New messages are appended to it, so that the order is kept. nil is empty.
type backlog struct {
	count       int
	bytes       int
	after       uint64       // number of the newest message that is, or was, in memory
	last        uint64       // number of a message that is known to be in the backlog, usually the newest; 0 = none
	shared      bool         // it may have messages for share groups
	drop        int          // number of the newest messages that exceed max_online_messages
	corrections *corrections // nil if there are none, which is the common case
	gap         *Gap         // nil if the store has all messages; count and bytes include those of the gap
}

// corrections say how the messages in the store differ from the backlog.
type corrections struct {
	// pending are the messages that readers of the store may not see yet, in order. Batches of different
	// publishers are committed in any order, so nothing after the first of them may be read.
	pending []pending
	// recent are the newest pending messages of a connected client, see CatchUp. Of an offline client it has those for
	// share groups, see TakeBacklog.
	recent []mqtt.Queued
	// gone were removed, but readers of the store may see them.
	gone map[uint64]struct{}
	// settled are those of gone whose removal is committed. Only a page that is being read may still have them.
	settled []uint64
}

// forgetSettled removes settled from gone. No page may be in progress that matters for the backlog.
func (l *backlog) forgetSettled() {
	x := l.corrections
	if x == nil {
		return
	}
	for _, number := range x.settled {
		delete(x.gone, number)
	}
	x.settled = nil
	if len(x.gone) == 0 {
		x.gone = nil
	}
}

// len returns the number of messages.
func (l *backlog) len() int {
	if l == nil {
		return 0
	}
	return l.count
}

func (l *backlog) isGone(number uint64) bool {
	if l.corrections == nil {
		return false
	}
	_, is := l.corrections.gone[number]
	return is
}

// pending are messages of one batch with consecutive numbers.
type pending struct {
	number uint64 // of the first
	more   uint64 // how many follow it
	ticket *mqtt.Ticket
}

// visible returns the number before which the store can be read.
func (l *backlog) visible() uint64 {
	if l == nil || l.corrections == nil {
		return math.MaxUint64
	}
	list := l.corrections.pending
	for len(list) > 0 && !list[0].ticket.Pending() {
		list = list[1:]
	}
	if x := l.corrections; len(list) > 0 {
		for x.pending = list; len(x.recent) > 0 && x.recent[0].Number < list[0].number; {
			x.recent[0], x.recent = mqtt.Queued{}, x.recent[1:]
		}
		return list[0].number
	}
	l.corrections.pending, l.corrections.recent = nil, nil
	if l.corrections.gone == nil {
		l.corrections = nil
	}
	return math.MaxUint64
}

// Stored reports whether all messages up to a number are committed.
func (s *State) Stored(upTo uint64) bool { return s.FirstUncommitted() > upTo }

// FirstUncommitted returns the number of the first message whose commit has not completed, or math.MaxUint64.
func (s *State) FirstUncommitted() uint64 {
	first := s.backlog.visible()
	s.Each(func(it mqtt.Queued) {
		if it.Ticket.Pending() {
			first = min(first, it.Number)
		}
	})
	return first
}

// Held returns the messages whose batches are not submitted yet, with only Number and Ticket set.
func (s *State) Held() (list []mqtt.Queued) {
	s.Each(func(it mqtt.Queued) {
		if it.Ticket.Held() {
			list = append(list, mqtt.Queued{Number: it.Number, Ticket: it.Ticket})
		}
	})
	if l := s.backlog; l != nil && l.corrections != nil {
		for _, p := range l.corrections.pending {
			if !p.ticket.Held() {
				continue
			}
			for n := range p.more + 1 {
				list = append(list, mqtt.Queued{Number: p.number + n, Ticket: p.ticket})
			}
		}
	}
	return list
}

// LoadPage is how many messages are read from the store at a time. The next ones are read when
// at most as many are left in memory.
const LoadPage = 256

// LoadBytes is the size in bytes (mqtt.Message.Size) at which a page ends early. No further page is read
// while as much is left in memory.
const LoadBytes = 256 << 10

// residentBytes is the size in bytes (mqtt.Message.Size) from which the queue of a connected client continues in the store.
const residentBytes = 4 << 20

// Queued returns the number and size of the queued messages, including those in the store.
func (s *State) Queued() (messages, bytes int) {
	messages, bytes = s.Queue.Len(), s.Queue.Bytes()
	if l := s.backlog; l != nil {
		messages, bytes = messages+l.count, bytes+l.bytes
	}
	return messages, bytes
}

// Unread returns how many messages are only in the store. All have a number above after.
func (s *State) Unread() (after uint64, n int) {
	if s.backlog == nil {
		return 0, 0
	}
	return s.backlog.after, s.backlog.count
}

// Backlog describes the messages of a session that are only in the store. Its JSON encoding is stored.
type Backlog struct {
	Messages      int
	After, Before uint64              // those that can be read have numbers in between
	Shared        bool                // some may be for share groups
	Inflight      bool                // entries that are in flight with QoS 1 count too
	Gone          map[uint64]struct{} // see Removed
	Gap           *Gap                // a page of it may be in the store already; the other node still has that page
	// Spilled has the ascending numbers of further entries, wherever they are: messages that return to their share groups.
	Spilled []uint64 `json:",omitempty"`
}

// Start returns the number after which its first entry in the store is.
func (l Backlog) Start() uint64 {
	if len(l.Spilled) > 0 {
		return min(l.After, l.Spilled[0]-1)
	}
	return l.After
}

// Has reports whether an entry of the store with a number below Before is one of its messages.
func (l Backlog) Has(e *store.Entry) bool {
	if _, found := slices.BinarySearch(l.Spilled, e.Number); found {
		return true
	}
	return e.Number > l.After && (e.PacketID == 0 || l.Inflight && e.Delivery.QoS == mqtt.AtLeastOnce) && !l.Removed(e.Number)
}

// Advance leaves out the entries up to a number.
func (l *Backlog) Advance(through uint64) {
	done, _ := slices.BinarySearch(l.Spilled, through+1)
	l.After, l.Spilled = max(l.After, through), l.Spilled[done:]
}

// Removed reports whether an entry of the store has left the backlog. It is for the result of TakeBacklog.
func (l Backlog) Removed(number uint64) bool {
	_, is := l.Gone[number]
	return is || l.Gap != nil && l.Gap.After < number && number <= l.Gap.UpTo
}

// Backlog returns the messages that are only in the store.
func (s *State) Backlog() Backlog {
	l := s.backlog
	if l.len() == 0 {
		return Backlog{}
	}
	_, before, _ := s.WantsLoad()
	return Backlog{Messages: l.count, After: l.after, Before: min(before-1, s.number) + 1, Shared: l.shared}
}

// TakeBacklog is Backlog for a session that ends. The session forgets the messages. The newest ones, which cannot
// be read from the store yet, return to the queue in memory instead if the client is connected or they are for share groups.
// The result includes the messages behind a Gap, and those in flight that must be read for other members.
func (s *State) TakeBacklog() Backlog {
	var gap *Gap
	if s.HasGap() {
		gap, s.backlog.gap = s.backlog.gap, nil
	}
	l := s.Backlog()
	l.Gap = gap
	if l.Messages > 0 && s.backlog.corrections != nil {
		x := s.backlog.corrections
		l.Before, l.Gone = s.number+1, x.gone
		if l.Gone == nil { // committed messages may follow a pending one
			l.Gone = map[uint64]struct{}{}
		}
		for _, it := range x.recent {
			if !l.Removed(it.Number) {
				ensure(&s.Queue).Push(it, queue.Limits{Messages: -1})
				l.Messages--
				l.Gone[it.Number] = struct{}{}
			}
		}
	}
	s.LoseBacklog()
	if spilled := s.takeSpilled(); spilled != nil {
		if l.Before == 0 { // there is no backlog
			l.After, l.Before = s.number, s.number+1
		}
		l.Messages, l.Shared, l.Spilled = l.Messages+len(spilled), true, spilled
	}
	return l
}

// Bound returns the limits that apply to the queue as it is now.
func (s *State) Bound(l queue.Limits) queue.Limits {
	if s.backlog.len() > 0 {
		return l.Stored()
	}
	return l
}

// Spill removes the queued messages from memory that are also in the store. With queue_type = lifo it does nothing, and unless
// shared is set, neither if there is a message for a share group.
func (s *State) Spill(l queue.Limits, shared bool) {
	if s.backlog.visible() != math.MaxUint64 {
		x := s.backlog.corrections
		x.recent = slices.DeleteFunc(x.recent, func(it mqtt.Queued) bool { return it.Delivery.Share == nil })
	}
	if !s.stored || l.LIFO || s.Queue.Len() == 0 || s.Queue.AtMostOnce() > 0 {
		return
	}
	hasShared := s.queuesShared()
	if hasShared && !shared {
		return
	}
	var uncommitted []pending
	var recent []mqtt.Queued
	s.Queue.Each(func(it mqtt.Queued) bool {
		if it.Ticket.Pending() {
			uncommitted = append(uncommitted, pending{number: it.Number, ticket: it.Ticket})
			if it.Delivery.Share != nil {
				recent = append(recent, it)
			}
		}
		return true
	})
	n, bytes := s.Queued()
	rest := ensure(&s.backlog)
	if rest.count == 0 {
		rest.last = s.Queue.Next(true).Number
	}
	rest.count, rest.bytes, rest.after = n, bytes, s.Queue.Next(false).Number-1
	rest.shared = rest.shared || hasShared
	if uncommitted != nil {
		x := ensure(&rest.corrections)
		x.pending, x.recent = append(uncommitted, x.pending...), append(recent, x.recent...)
	}
	s.Queue = nil
}

// appendBacklog adds the newest message, which is stored, to the backlog. If the limits do not permit it, ok is false.
func (s *State) appendBacklog(it *mqtt.Queued, l queue.Limits, connected bool) (ok bool) {
	n, bytes := s.Queued()
	size := it.Message.Size()
	if !l.Stored().Fits(n, bytes, size) {
		return false
	}
	rest := ensure(&s.backlog)
	if rest.count == 0 {
		rest.after, rest.shared = it.Number-1, false
	}
	rest.count, rest.bytes, rest.last = rest.count+1, rest.bytes+size, it.Number
	rest.shared = rest.shared || it.Delivery.Share != nil
	if it.Ticket.Pending() {
		x := ensure(&rest.corrections)
		if n := len(x.pending); n > 0 && x.pending[n-1].ticket == it.Ticket && x.pending[n-1].number+x.pending[n-1].more+1 == it.Number {
			x.pending[n-1].more++
		} else {
			x.pending = append(x.pending, pending{number: it.Number, ticket: it.Ticket})
		}
		if connected || it.Delivery.Share != nil {
			x.recent = append(x.recent, *it)
		}
	}
	rest.visible()
	return true
}

// Push queues a message within the limits, in memory or in the backlog. Messages of QoS 0 overtake
// a backlog. It returns the message that was dropped, if any.
func (s *State) Push(it mqtt.Queued, l queue.Limits) (dropped mqtt.Queued, ok bool) {
	if s.backlog.len() > 0 && it.Delivery.QoS > mqtt.AtMostOnce {
		return it, s.appendBacklog(&it, l, true)
	}
	return ensure(&s.Queue).Push(it, l)
}

// PushOffline is Push for a QoS 1 or 2 message of a session without a connection. The message is only in the store
// afterwards. Exceptions are a queue with lifo, and one page of messages for share groups, which other members can then
// take at once, unless the session is Confined.
func (s *State) PushOffline(it mqtt.Queued, l queue.Limits) (dropped mqtt.Queued, ok bool) {
	resident := l.LIFO || it.Delivery.Share != nil && !s.Confined && s.Queue.Len() < LoadPage && s.Queue.Bytes() < LoadBytes
	if s.backlog.len() > 0 || s.stored && !resident {
		return it, s.appendBacklog(&it, l, false)
	}
	return ensure(&s.Queue).Push(it, l)
}

// Spill is Deliver for a stored message if the queue has enough in memory, or if short says that it must not take more.
// The message is then only in the store. Otherwise Spill does nothing and returns false.
func (m *Machine) Spill(it *mqtt.Queued, short bool, b *store.Batch) bool {
	if !m.spills(it, short) {
		return false
	}
	if !m.st.appendBacklog(it, m.limits(it.Delivery.QoS), true) {
		m.Drop(*it, mqtt.DropQueueFull, b)
	}
	return true
}

func (m *Machine) spills(it *mqtt.Queued, short bool) bool {
	return (short || m.st.Queue.Bytes() >= residentBytes || m.st.Confined && m.st.Queue.Len() > 0) && it.Ticket != nil && m.st.stored && m.params.Online.Spills
}

// CatchUp ends the backlog if all its messages are still in memory, because they are not committed yet. Under steady
// traffic a client would otherwise never get past the commits in progress. The caller has loaded all messages below the
// number before. CatchUp reports whether it has ended the backlog.
func (s *State) CatchUp(before uint64) bool {
	l := s.backlog
	if l.len() == 0 || l.corrections == nil || l.corrections.gone != nil || l.drop > 0 {
		return false
	}
	recent := l.corrections.recent
	if len(recent) != l.count || recent[0].Number != before {
		return false
	}
	for _, it := range recent {
		ensure(&s.Queue).Push(it, queue.Limits{Messages: -1})
	}
	*l = backlog{after: recent[len(recent)-1].Number}
	return true
}

// Takes reports whether Push would queue a QoS 1 or 2 message of the given size.
func (s *State) Takes(size int, l queue.Limits) bool {
	if s.backlog.len() > 0 {
		n, bytes := s.Queued()
		return l.Stored().Fits(n, bytes, size)
	}
	return s.Queue.Takes(size, l)
}

// WantsLoad reports whether the next page of the backlog is due, and between
// which numbers it lies, both exclusive.
func (s *State) WantsLoad() (after, before uint64, wants bool) {
	after, n := s.Unread()
	before = s.backlog.visible()
	if s.HasGap() {
		before = min(before, s.backlog.gap.After+1)
	}
	return after, before, n > 0 && !s.AtGap() && s.Queue.Len() <= LoadPage && s.Queue.Bytes() < LoadBytes
}

// Loaded takes a page of the backlog into memory, in the order of the store. It drops messages
// above the limit of a connected client, and skips those in flight. progress is false if the page
// held nothing new.
func (m *Machine) Loaded(now time.Time, page []store.Entry, b *store.Batch) (progress bool) {
	l := ensure(&m.st.backlog)
	for _, e := range page {
		if e.Number <= l.after {
			continue
		}
		progress = true
		l.after = e.Number
		if e.PacketID != 0 || l.count == 0 || l.isGone(e.Number) {
			continue
		}
		if l.count <= l.drop {
			l.drop--
			m.Drop(e.Queued, mqtt.DropQueueFull, b)
			m.paceDrop(now, &e.Queued, b, 0)
		} else {
			ensure(&m.st.Queue).Push(e.Queued, queue.Limits{Messages: -1})
		}
		if l.count > 1 || e.Number >= l.last { // a wrong count must not cut off the newest messages
			l.count--
		}
		l.bytes = max(0, l.bytes-e.Message.Size())
	}
	if l.count == 0 {
		l.bytes, l.drop = 0, 0
	}
	l.forgetSettled()
	return progress
}

// LoseBacklog gives up messages that are missing in the store, and returns how many.
func (s *State) LoseBacklog() (n int) {
	if l := s.backlog; l != nil {
		n = l.count
		*l = backlog{after: l.after}
	}
	return n
}
