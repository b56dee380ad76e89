package bridge

import (
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Many brokers answer a message that they do not accept by closing the connection, and MQTT 3.x has no other way. The
// outbox then searches for that message, without blaming messages for an outage:
//
//  1. Messages that were in flight when two connections ended are sent one at a time.
//  2. A message that was the only one in flight when a connection ended gets a strike.
//  3. After two strikes a different message is sent ahead, as a witness that the remote broker accepts messages at all.
//  4. If the witness is acknowledged and the suspect gets a further strike, it becomes a dead letter.
//
// Without a witness, a suspect becomes a dead letter after maxStrikes, or sooner if it is unusually large.

// Thresholds of the search.
const (
	suspectAfterCuts    = 2
	witnessAfterStrikes = 2
	maxStrikes          = 20
	largeMessage        = 32 << 10    // bytes of payload; every known broker accepts less
	quickAttempts       = 8           // connections without progress that are retried without a back-off
	refusalMemory       = time.Minute // for which similar messages are rejected unsent
	minWindow           = 10
)

// suspicion is the evidence against an item.
type suspicion struct {
	cuts      int    // connections that ended while it was in flight
	strikes   int    // those of them in which it was alone
	accepts   uint64 // search.accepts at its last strike
	overtaken bool   // a later message was acknowledged while it was in flight
}

func (s *suspicion) suspected() bool { return s.cuts >= suspectAfterCuts }

// search is the state of an outbox for finding refused messages and unannounced limits.
type search struct {
	probe     *item  // the last item that was sent alone
	accepts   uint64 // messages that the remote broker has accepted
	largest   int    // their largest payload
	fruitless int    // connections that were lost with messages in flight since the last accepted one
	recent    bool   // the last connection was one of them

	refused map[string]refusedSize // by topic
	retries int64                  // sources.retries when refused was last valid

	window      int // reduced limit of messages in flight, 0 = none
	windowUntil time.Time
}

// refusedSize is the smallest payload that was refused for a topic.
type refusedSize struct {
	size  int
	until time.Time
}

// blamed is the end of a connection that a message or a subscription has probably caused.
type blamed struct {
	error
	cause string
}

// Error implements error.
func (b *blamed) Error() string { return b.error.Error() + "; " + b.cause }

// Unwrap returns the error of the connection.
func (b *blamed) Unwrap() error { return b.error }

// searching reports, once, that the last connection has ended during a search that should go on at once.
func (o *outbox) searching() bool {
	recent := o.search.recent
	o.search.recent = false
	return recent && o.search.fruitless <= quickAttempts
}

// blame records that a connection has ended with these messages in flight.
func (o *outbox) blame(flying []*item, err error) error {
	s, it, now := &o.search, flying[0], time.Now()
	s.fruitless++
	s.recent = true
	for _, it := range flying {
		it.cuts++
	}
	if len(flying) > minWindow && it.suspected() { // perhaps a limit that the remote broker cannot announce
		s.window, s.windowUntil = max(minWindow, len(flying)/2), now.Add(10*stableAfter)
	}
	if len(flying) > 1 || !o.link.healthy {
		return err
	}
	size := len(it.Message.Payload)
	proven := it.strikes >= witnessAfterStrikes && (s.accepts > it.accepts || it.overtaken)
	unusual := it.strikes >= witnessAfterStrikes && size > max(largeMessage, 2*s.largest) && o.witnessFor(it) == nil
	it.strikes++
	it.accepts = s.accepts
	if it.strikes == 1 {
		return err
	}
	cause := fmt.Sprintf("the only message in flight had the topic %s and %d bytes of payload", it.topic, size)
	if proven || unusual || it.strikes >= maxStrikes {
		o.reject(it, fmt.Sprintf("the connection ended each time that it was sent (%d bytes of payload): %v", size, err))
		s.window = 0
		for _, other := range o.items {
			other.cuts = min(other.cuts, suspectAfterCuts-1+other.strikes)
		}
		o.b.recovered()
	} else if !o.hasRoom() && o.witnessFor(it) == nil {
		o.makeRoom(it)
	}
	if proven {
		s.remember(it.topic, size, now)
	}
	return &blamed{err, cause}
}

// probeFor returns the item to send alone while suspect is the first one.
func (o *outbox) probeFor(suspect *item) *item {
	if suspect.strikes >= witnessAfterStrikes && o.search.accepts == suspect.accepts {
		if w := o.witnessFor(suspect); w != nil && w.strikes < suspect.strikes {
			return w
		}
	}
	return suspect
}

// witnessFor returns the least suspected item that differs from a suspect, or nil. It is the first of its topic, so
// that the order within topics is kept, or else much smaller than a large suspect.
func (o *outbox) witnessFor(suspect *item) (best *item) {
	seen := map[string]bool{suspect.topic: true}
	size := len(suspect.Message.Payload)
	for _, it := range o.items {
		if it == suspect || it.phase > sent {
			continue
		}
		differs := !seen[it.topic] || size > largeMessage && len(it.Message.Payload) < size/2
		seen[it.topic] = true
		if differs && it.pattern != nil && min(it.qos, o.link.limits.qos) > mqtt.AtMostOnce && (best == nil || it.strikes < best.strikes) {
			best = it
		}
	}
	return best
}

// accepted records that the remote broker has accepted a message.
func (s *search) accepted(it *item) {
	s.accepts++
	s.largest, s.fruitless = max(s.largest, len(it.Message.Payload)), 0
}

// progress notes which messages an acknowledged one has overtaken. It restarts the wait of the next one in flight,
// which on a slow network may only now be arriving.
func progress(items []*item, acknowledged *item, now time.Time) {
	at := slices.Index(items, acknowledged)
	for _, it := range items[:at] {
		it.overtaken = it.overtaken || it.inFlight && it.phase == sent && it.qos == acknowledged.qos
		it.passed = it.passed || it.phase <= sent && it.topic == acknowledged.topic
	}
	for _, it := range items[at+1:] {
		if it.inFlight {
			it.waitsAt = now
			return
		}
		if it.phase == unsent {
			return
		}
	}
}

// limit returns the window for a new connection.
func (s *search) limit(window int) int {
	if s.window > 0 && time.Now().Before(s.windowUntil) {
		return min(window, s.window)
	}
	return window
}

func (s *search) remember(topic string, size int, now time.Time) {
	if s.refused == nil {
		s.refused = map[string]refusedSize{}
	}
	for name, r := range s.refused {
		if now.After(r.until) {
			delete(s.refused, name)
		}
	}
	s.refused[topic] = refusedSize{size, now.Add(refusalMemory)}
}

// isRefused reports whether a similar message was refused recently. A change of retries clears that memory.
func (s *search) isRefused(it *item, now time.Time, retries int64) bool {
	if retries != s.retries {
		s.refused, s.retries = nil, retries
	}
	r, ok := s.refused[it.topic]
	return ok && now.Before(r.until) && len(it.Message.Payload) >= r.size
}
