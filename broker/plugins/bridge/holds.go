package bridge

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

// holds are the topics that wait because one of their messages was refused. The messages stay in their spool, and only
// their positions are in memory. The first message of a topic is retried with a back-off. Once it is accepted the others
// follow, at first one at a time, so that a further refusal does not change their order. The zero value is ready.
type holds struct {
	maxBytes int // of the positions, and as much for the topics; 0 = only the fixed limits apply
	byTopic  map[topicKey]*hold
	ready    []*hold // those that take looks at
	waiting  int     // sum of len(hold.waiting)
	taken    int     // sum of hold.taken
	changed  bool    // a topic was added or removed
	loading  bool    // the spool may have unread messages of restored topics

	scanned time.Time
	passed  int // messages since then
}

// hold is the state of one topic.
type hold struct {
	waiting  []position // ascending
	taken    int        // messages that are being sent
	streak   int        // messages that have passed since the last refusal
	ready    bool       // it is in holds.ready
	restored bool

	refused position      // of the last refusal
	backoff retry.Backoff // reset when the last message has passed
	due     time.Time     // of the next attempt
	since   time.Time     // of the first refusal in a row
	accepts uint64        // search.accepts at the last refusal; in an inbox, inbox.direct at the first
}

// topicKey is the hash of a topic name. Topics with the same key wait together, which does no harm.
type topicKey uint64

func keyOfTopic(name string) topicKey {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return topicKey(h.Sum64())
}

// position is the number of an entry, with the index of its source in the highest bit. It sorts in the order of sending.
type position uint64

func positionOf(source int, number uint64) position { return position(uint64(source)<<63 | number) }

func (p position) source() int { return int(p >> 63) }

func (p position) number() uint64 { return uint64(p) &^ (1 << 63) }

// Limits of holds.
const (
	maxHeldTopics   = 10_000
	maxHeldMessages = 4_000_000 // 8 bytes each
	maxTaken        = maxItems / 4
	retriesPerScan  = 50 // while none succeeds
	streakPerSlot   = 32 // accepted messages for each further one in flight
)

// full reports whether no more messages should be added. Then all topics wait.
func (s *holds) full() bool {
	return len(s.byTopic) >= s.maxTopics() || s.waiting >= s.maxWaiting()
}

// nearlyFull reports whether the holds, or a spool that may have maxEntries (0 = any number), have reached three quarters of a limit. A topic
// that waits for long would then block all others.
func (s *holds) nearlyFull(x spool.Stats, maxEntries int64) bool {
	return x.MaxBytes > 0 && x.Bytes >= x.MaxBytes/4*3 || maxEntries > 0 && x.Entries >= maxEntries/4*3 || s.waiting >= s.maxWaiting()/4*3
}

func (s *holds) maxTopics() int {
	const topicBytes = 100
	return min(maxHeldTopics, cmp.Or(s.maxBytes/topicBytes, maxHeldTopics))
}

func (s *holds) maxWaiting() int { return cmp.Or(s.maxBytes/8, maxHeldMessages) }

// find returns the hold of a topic, or nil.
func (s *holds) find(topic string) *hold {
	if len(s.byTopic) == 0 {
		return nil
	}
	return s.byTopic[keyOfTopic(topic)]
}

// ensure returns the hold of a topic, and adds it if necessary.
func (s *holds) ensure(key topicKey) *hold {
	if s.byTopic == nil {
		s.byTopic = map[topicKey]*hold{}
	}
	if s.byTopic[key] == nil {
		s.byTopic[key], s.changed = &hold{}, true
	}
	return s.byTopic[key]
}

// put makes a message wait.
func (s *holds) put(h *hold, p position) {
	at, _ := slices.BinarySearch(h.waiting, p)
	h.waiting = slices.Insert(h.waiting, at, p)
	s.waiting++
	s.resume(h)
}

// precedes reports whether an earlier message waits. h may be nil.
func (h *hold) precedes(p position) bool { return h != nil && len(h.waiting) > 0 && h.waiting[0] < p }

// resume lets a topic continue at once, unless it is backing off.
func (s *holds) resume(h *hold) {
	if !h.backoff.Failing() && !h.ready {
		h.ready, s.ready = true, append(s.ready, h)
	}
}

// take returns the next message to send, or a nil hold. The caller must call release for it.
func (s *holds) take(now time.Time) (*hold, position) {
	s.scan(now)
	for len(s.ready) > 0 && s.taken < maxTaken {
		h := s.ready[0]
		s.ready[0], s.ready, h.ready = nil, s.ready[1:], false
		if len(h.waiting) == 0 || h.taken > h.streak/streakPerSlot || now.Before(h.due) {
			continue
		}
		p := h.waiting[0]
		h.waiting = h.waiting[1:]
		s.waiting--
		s.acquire(h)
		s.resume(h)
		return h, p
	}
	return nil, 0
}

// scan makes the topics ready whose back-off is over, and removes those without messages.
func (s *holds) scan(now time.Time) {
	if len(s.byTopic) == 0 || now.Sub(s.scanned) < initialBackoff {
		return
	}
	budget := retriesPerScan + 2*s.passed
	s.scanned, s.passed = now, 0
	if s.waiting+s.taken == 0 && s.full() { // the limit has shrunk since restore, and nothing would be read
		s.loading = false
	}
	for key, h := range s.byTopic { // in random order, so each gets its turn
		switch {
		case h.taken > 0:
		case len(h.waiting) == 0 && !(h.restored && s.loading):
			delete(s.byTopic, key)
			s.changed = true
		case len(h.waiting) > 0 && !h.ready && budget > 0 && !now.Before(h.due):
			h.ready, s.ready = true, append(s.ready, h)
			budget--
		}
	}
}

// acquire counts a message of the topic that is being sent.
func (s *holds) acquire(h *hold) {
	h.taken++
	s.taken++
}

// release ends the attempt to send a message. Unless it has passed, it waits again.
func (s *holds) release(h *hold, p position, passed bool) {
	h.taken--
	s.taken--
	if !passed {
		s.put(h, p)
		return
	}
	if !h.precedes(p) && p >= h.refused {
		h.backoff, h.due = retry.Backoff{}, time.Time{}
		h.streak++
		s.passed++
	}
	s.resume(h)
}

// backOff records that the first message of a topic was refused, and returns for how long that has been so.
func (h *hold) backOff(p position, now time.Time, limit time.Duration) time.Duration {
	if h.since.IsZero() {
		h.since = now
	}
	h.refused, h.due, h.streak = p, now.Add(h.backoff.Next(initialBackoff, max(initialBackoff, limit))), 0
	return now.Sub(h.since)
}

// encode returns the topics for restore. It leaves room for new ones.
func (s *holds) encode() (b []byte) {
	for key := range s.byTopic {
		b = binary.BigEndian.AppendUint64(b, uint64(key))
		if len(b)/8 == s.maxTopics()/2 {
			break
		}
	}
	return b
}

// restore adds topics, so that their messages are not sent all at once after a restart.
func (s *holds) restore(b []byte) {
	for ; len(b) >= 8 && len(s.byTopic) < s.maxTopics()/2; b = b[8:] {
		s.ensure(topicKey(binary.BigEndian.Uint64(b))).restored = true
	}
	s.loading, s.changed = true, false
}
