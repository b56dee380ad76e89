package session

import (
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
)

// Gap describes queued messages that another node still stores. They arrive under numbers that are reserved for them.
// No message behind the first missing one is sent, except with QoS 0.
//
// Spec: MQTT 5.0 §4.6.
type Gap struct {
	After uint64 // the store has all messages up to this number
	UpTo  uint64 // the numbers above After and up to this one are all reserved
	Last  uint64 // the greatest reserved number
	// Messages and Bytes estimate what is missing. They count as queued.
	Messages, Bytes int
}

// HasGap reports whether the queue has a Gap.
func (s *State) HasGap() bool { return s.backlog != nil && s.backlog.gap != nil }

// AtGap reports whether the next message to load is missing.
func (s *State) AtGap() bool { return s.HasGap() && s.backlog.after >= s.backlog.gap.After }

// Missing returns the number and size of the messages in the Gap.
func (s *State) Missing() (messages, bytes int) {
	if !s.HasGap() {
		return 0, 0
	}
	return s.backlog.gap.Messages, s.backlog.gap.Bytes
}

// SetGap opens, moves or, with nil, closes the Gap. messages and bytes are what has been committed to the store from
// the previous one. No message behind a new Gap may be in flight.
func (s *State) SetGap(g *Gap, messages, bytes int) {
	l := ensure(&s.backlog)
	if l.gap == nil && g != nil {
		s.unloadAfter(g.After)
	}
	n, size := s.Missing()
	l.count, l.bytes, l.gap = l.count-n+messages, max(0, l.bytes-size+bytes), nil
	if g != nil {
		x := *g
		x.Messages = max(1, x.Messages) // so that new messages join the backlog
		l.count, l.bytes, l.gap = l.count+x.Messages, l.bytes+x.Bytes, &x
		s.number = max(s.number, x.Last)
	}
	l.drop = min(l.drop, l.count)
}

// WidenGap adds a missing message of a size in bytes to the Gap, which must exist.
func (s *State) WidenGap(size int) {
	l := s.backlog
	l.count, l.bytes = l.count+1, l.bytes+size
	l.gap.Messages, l.gap.Bytes = l.gap.Messages+1, l.gap.Bytes+size
}

// NoteShared notes that messages for a share group have arrived from the Gap.
func (s *State) NoteShared() { ensure(&s.backlog).shared = true }

// unloadAfter returns the queued messages above a number from memory to the backlog.
func (s *State) unloadAfter(number uint64) {
	l := s.backlog
	if l.count == 0 || l.after > number {
		l.after = number
	}
	var uncommitted []pending
	var shared []mqtt.Queued
	for range s.Queue.Len() { // one rotation keeps the order
		it, _ := s.Queue.Pop(false)
		if it.Delivery.QoS == mqtt.AtMostOnce || it.Number <= number {
			s.Queue.Push(it, queue.Limits{Messages: -1})
			continue
		}
		l.count, l.bytes = l.count+1, l.bytes+it.Message.Size()
		l.shared = l.shared || it.Delivery.Share != nil
		if it.Ticket.Pending() {
			uncommitted = append(uncommitted, pending{number: it.Number, ticket: it.Ticket})
			if it.Delivery.Share != nil {
				shared = append(shared, it)
			}
		}
	}
	if uncommitted != nil {
		x := ensure(&l.corrections)
		x.pending, x.recent = slices.Concat(uncommitted, x.pending), slices.Concat(shared, x.recent)
	}
}

// SkipToGap notes that the store has no message between two numbers that WantsLoad has returned. It reports whether
// loading has thereby come closer to the Gap.
func (s *State) SkipToGap(after, before uint64) bool {
	if l := s.backlog; s.HasGap() && l.after == after && after < before-1 && before-1 <= l.gap.After {
		l.after = before - 1
		return true
	}
	return false
}

// LastInflight returns the greatest number of a message in flight, 0 if there is none.
func (s *State) LastInflight() (number uint64) {
	s.window.each(func(f *inflight) { number = max(number, f.item.Number) })
	return number
}
