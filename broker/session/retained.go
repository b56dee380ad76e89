package session

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// RetainedCursor is the position of a subscription in the retained messages that it has yet to receive. They
// enter the queue page by page, so a persistent session keeps the position until its next connection. It is
// stored with the subscription. Guarded by the client's lock.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-9], §4.1.
type RetainedCursor struct {
	After string // topic name up to which the messages have been queued; "" = none. See also feedMark
	// Round excludes the messages that were retained after the subscription, and so were delivered live; see
	// retain.Cursor. It is valid in this process only. 0 excludes none.
	Round uint64
}

// bytes returns the approximate memory of the cursor, which may be nil.
func (c *RetainedCursor) bytes() int64 {
	if c == nil {
		return 0
	}
	return 80 + int64(len(c.After))
}

// cursor returns the cursor of the subscription to a filter, nil if it has none.
func (l *subscriptions) cursor(filter string) *RetainedCursor {
	if l.more == nil || l.more.extras == nil {
		return nil
	}
	return l.more.extras.cursors[filter]
}

// setCursor sets the cursor of an existing subscription.
func (l *subscriptions) setCursor(filter string, c *RetainedCursor) {
	old := l.cursor(filter)
	more := l.expand()
	if ensure(&more.extras).cursors == nil {
		more.extras.cursors = map[string]*RetainedCursor{}
	}
	more.extras.cursors[filter] = c
	more.bytes += c.bytes() - old.bytes()
}

// dropCursor removes the cursor of a subscription, if it has one.
func (l *subscriptions) dropCursor(filter string) {
	c, more := l.cursor(filter), l.more
	if c == nil {
		return
	}
	more.bytes -= c.bytes()
	shrink.Delete(&more.extras.cursors, &more.extras.peakCursors, filter)
	if len(more.extras.cursors) == 0 {
		more.extras.cursors, more.extras.missed = nil, false
		l.releaseExtras()
	}
}

// AwaitRetained notes that the subscription to a filter is to receive all its retained messages, and returns its new
// cursor. It returns nil if the session ends with its connection.
func (s *State) AwaitRetained(filter string, round uint64) *RetainedCursor {
	if !s.stored {
		s.subscriptions.dropCursor(filter)
		return nil
	}
	c := &RetainedCursor{Round: round}
	s.subscriptions.setCursor(filter, c)
	return c
}

// AdvanceRetained moves a cursor after a topic name, or removes it if there are no more messages. b gets the change,
// and must also have the messages up to there. It does nothing if c is nil or no longer the subscription's cursor.
func (s *State) AdvanceRetained(filter string, c *RetainedCursor, after string, more bool, b *store.Batch) {
	switch {
	case c == nil || s.subscriptions.cursor(filter) != c || more && after == c.After:
		return
	case more:
		s.subscriptions.more.bytes += int64(len(after) - len(c.After))
		c.After = strings.Clone(after) // the name may share memory with a payload
	default:
		s.subscriptions.dropCursor(filter)
	}
	s.PutPosition(filter, b)
}

// MissedRetained notes that a live message with RETAIN was dropped. It may have replaced one that a cursor has not reached,
// so the next connection does not exclude the messages that were retained after the subscription.
func (s *State) MissedRetained() {
	if more := s.subscriptions.more; more != nil && more.extras != nil && more.extras.cursors != nil {
		more.extras.missed = true
	}
}

// ResumeRetained returns the subscriptions that have yet to receive retained messages, ordered by filter, with their
// cursors. It is called for each new connection.
func (s *State) ResumeRetained() iter.Seq2[mqtt.Subscription, *RetainedCursor] {
	return func(yield func(mqtt.Subscription, *RetainedCursor) bool) {
		more := s.subscriptions.more
		if more == nil || more.extras == nil {
			return
		}
		for _, filter := range slices.Sorted(maps.Keys(more.extras.cursors)) {
			c := more.extras.cursors[filter]
			if c.fed() {
				continue
			}
			if more.extras.missed {
				c.Round = 0
			}
			if sub, _ := s.Subscription(filter); !yield(sub, c) {
				return
			}
		}
	}
}

// RetainedPosition returns the value of mqtt.Subscription.Retained for the stored form of a subscription.
func (s *State) RetainedPosition(sent string) *mqtt.RetainedPosition {
	if c := s.subscriptions.cursor(sent); c != nil {
		return &mqtt.RetainedPosition{After: c.After}
	}
	return nil
}
