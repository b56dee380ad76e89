package retain

import (
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Cursor is a position in an iteration. Comparable. The zero value is the start. A cursor never
// becomes invalid.
type Cursor struct {
	mountpoint string
	topic      string // of the last visited message
	moved      bool
	maxRound   uint64 // selects messages up to this round of the store; 0 = all
}

// After returns the cursor after a topic, which need not have a message.
func After(mountpoint, topic string) Cursor { return Cursor{}.Behind(mountpoint, topic) }

// Behind returns the cursor after a topic that selects the same messages as c.
func (c Cursor) Behind(mountpoint, topic string) Cursor {
	return Cursor{mountpoint, topic, true, c.maxRound}
}

// Position returns the topic name that the cursor is after, "" at the start, and the round of Join, 0 without one.
func (c Cursor) Position() (after string, round uint64) { return c.topic, c.maxRound }

// At returns the cursor in a mountpoint that has a Position.
func At(mountpoint, after string, round uint64) Cursor {
	return Cursor{mountpoint, after, after != "", round}
}

// sees reports whether the cursor selects the message.
func (c Cursor) sees(e *entry) bool { return c.maxRound == 0 || e.origin.round() <= c.maxRound }

// Limits for the work while the lock is held, in visited messages.
const (
	pageBudget = 4096
	// contendedBudget applies while space.writers wait. In a cluster they hold locks that all mountpoints need.
	contendedBudget = 128
	longFilter      = 32   // bytes of a filter that count as another message in each step
	seekCost        = 16   // of finding a position in the tree
	longTopic       = 1024 // bytes of a topic name that count as another message
)

func cost(name string) int { return 1 + len(name)/longTopic }

// Page appends to dst up to limit messages of a mountpoint that match a valid filter, in the order
// of topic levels after the cursor. next is the cursor for the next call. more = false means that
// there are no further messages. With more = true there may be few or no messages, because the work
// per call is limited.
//
// Expired messages are omitted, as are those that were stored after a cursor of Join. A message
// that is stored or deleted between two pages may be missed. All others are returned once. The
// messages share read-only memory with the store.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-9], §4.7.
func (s *Store) Page(now time.Time, mountpoint, filter string, cursor Cursor, limit int,
	dst []*mqtt.Message) (out []*mqtt.Message, next Cursor, more bool) {
	sp := s.rlock(mountpoint)
	defer sp.mu.RUnlock()
	if !topic.HasWildcard(filter) {
		if e := sp.byTopic[filter]; e != nil && !cursor.moved && cursor.sees(e) && !e.expired(now) {
			dst = append(dst, Snapshot{*e, mountpoint}.Message())
		}
		return dst, cursor.Behind(mountpoint, filter), false
	}
	from := literal(filter)
	if cursor.moved {
		from = after(cursor.topic)
	}
	return sp.pageLocked(now, filter, from, cursor, limit, dst)
}

// pageLocked is Page for callers that hold the lock.
func (sp *space) pageLocked(now time.Time, filter, from string, cursor Cursor, limit int,
	dst []*mqtt.Message) (out []*mqtt.Message, next Cursor, more bool) {
	full, made, spent := len(dst)+max(limit, 1), messageAllocator{}, 0
	for jumped := true; jumped; {
		jumped = false
		sp.ascend(from, func(e *entry) bool {
			does, to := matchStep(filter, e.topic())
			if does == done {
				return false
			}
			if does == matches && cursor.sees(e) && !e.expired(now) {
				if more = len(dst) == full; more {
					return false
				}
				m := made.next(sp.mountpoint, e)
				e.message(sp.mountpoint, m)
				dst = append(dst, m)
			}
			cursor = cursor.Behind(sp.mountpoint, e.topic())
			spent += cost(e.topic()) + len(filter)/longFilter
			if more = spent > pageBudget || spent > contendedBudget && sp.writers.Load() > 0; more {
				return false
			}
			if does == jump {
				jumped, from = true, to
				spent += seekCost * cost(e.topic())
			}
			return !jumped
		})
	}
	return dst, cursor, more
}

// Expiring returns the mountpoints that have messages with an expiry, in order.
func (s *Store) Expiring() (mountpoints []string) {
	for sp := s.spaceFrom(""); sp != nil; sp = s.spaceFrom(sp.mountpoint + "\x00") {
		sp.mu.RLock()
		if sp.expiring > 0 {
			mountpoints = append(mountpoints, sp.mountpoint)
		}
		sp.mu.RUnlock()
	}
	return mountpoints
}

// Expired appends to dst up to limit messages of a mountpoint that have expired at now.
// Otherwise it works like Page. DeleteIf deletes them.
//
// Spec: MQTT 5.0 §3.3.2.3.3.
func (s *Store) Expired(now time.Time, mountpoint string, cursor Cursor, limit int, dst []*mqtt.Message) (out []*mqtt.Message,
	next Cursor, more bool) {
	cursor.mountpoint = mountpoint
	return s.scan(cursor, limit, dst, func(sp *space) bool { return sp.mountpoint == mountpoint }, func(e *entry) bool { return e.expired(now) })
}

// Each calls f for each message, including expired ones, by mountpoint and topic levels, until f
// returns false. It holds no lock while f runs. Concurrent changes have the same effect as with
// Page.
func (s *Store) Each(f func(*mqtt.Message) bool) { s.From(Cursor{}, f) }

// From is Each after a cursor.
func (s *Store) From(cursor Cursor, f func(*mqtt.Message) bool) {
	var page []*mqtt.Message
	for more := true; more; {
		page, cursor, more = s.scan(cursor, eachPage, page[:0], func(*space) bool { return true }, func(*entry) bool { return true })
		for _, m := range page {
			if !f(m) {
				return
			}
		}
	}
}

const eachPage = 256

// scan appends up to limit messages that want selects. It ends at the first mountpoint for which in is false.
func (s *Store) scan(cursor Cursor, limit int, dst []*mqtt.Message, in func(*space) bool, want func(*entry) bool) (out []*mqtt.Message,
	next Cursor, more bool) {
	full, made, spent := len(dst)+max(limit, 1), messageAllocator{}, 0
	for sp := s.spaceFrom(cursor.mountpoint); sp != nil && !more && in(sp); sp = s.spaceFrom(sp.mountpoint + "\x00") {
		sp.mu.RLock()
		from := ""
		if cursor.moved && cursor.mountpoint == sp.mountpoint {
			from = after(cursor.topic)
		}
		spent += seekCost
		sp.ascend(from, func(e *entry) bool {
			if more = spent > pageBudget || want(e) && len(dst) == full; more {
				return false
			}
			if want(e) {
				m := made.next(sp.mountpoint, e)
				e.message(sp.mountpoint, m)
				dst = append(dst, m)
			}
			cursor = cursor.Behind(sp.mountpoint, e.topic())
			spent += cost(e.topic())
			return true
		})
		sp.mu.RUnlock()
	}
	return dst, cursor, more
}

// ReservedRoots returns up to limit first levels of topics that begin with "$", in order. No wildcard matches them.
//
// Spec: MQTT 5.0 §4.7.2 [MQTT-4.7.2-1].
func (s *Store) ReservedRoots(mountpoint string, limit int) (levels []string) {
	sp := s.rlock(mountpoint)
	defer sp.mu.RUnlock()
	for from := "$"; len(levels) < limit; from = below(levels[len(levels)-1]) {
		var level string
		sp.ascend(from, func(e *entry) bool {
			level = firstLevel(e.topic())
			return false
		})
		if !strings.HasPrefix(level, "$") {
			break
		}
		levels = append(levels, strings.Clone(level))
	}
	return levels
}
