package stream

import (
	"fmt"
	"time"
)

// Some libraries ignore a message that exceeds their buffer, and acknowledge the later ones. This file stores such messages with the
// position, so that only they are repeated, and reports them.

const (
	// maxUnacked limits position.unacked. It is above the default window of MQTT 3.x. All that follows a further one is repeated.
	maxUnacked = 1024
	// stuckAfter is how long a position may stay at one message before it is reported.
	stuckAfter = time.Minute
)

// Position implements broker.FeedReader.
func (r *reader) Position() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, resumed, room := r.finished.clone(), &r.merger.resumed, maxUnacked
	at.unacked = map[uint64][]uint64{}
	for id := range resumed.unacked {
		room -= len(resumed.unackedAfter(id, at.Last[id]))
	}
	for _, x := range r.open[:max(r.answered, r.first)-r.first] {
		if x.message != nil {
			if !r.isRepeat(x) {
				room--
			}
			if room < 0 {
				break
			}
			at.unacked[x.partition] = append(at.unacked[x.partition], x.number)
		}
		at.Last[x.partition] = x.number
	}
	for id := range resumed.unacked { // what earlier connections know about the rest
		at.unacked[id] = append(at.unacked[id], resumed.unackedAfter(id, at.Last[id])...)
		at.advance(id, resumed.Last[id])
	}
	return at.encode()
}

// isRepeat reports whether an earlier connection has left out the message of a step.
func (r *reader) isRepeat(x openStep) bool { return x.number <= r.merger.resumed.Last[x.partition] }

// watchLocked has the first open message reported if it is still open after stuckAfter.
func (r *reader) watchLocked() {
	if r.watch != nil || r.reported || len(r.open) == 0 {
		return
	}
	first := r.first
	r.watch = time.AfterFunc(stuckAfter, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.first == first {
			r.reportLocked()
		}
		r.watch = nil
		r.watchLocked()
	})
}

// endWatch reports a message that the client has left out, since its connections may be shorter than stuckAfter.
func (r *reader) endWatch() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watch != nil {
		r.watch.Stop()
	}
	if len(r.open) > 0 && (r.answered > r.first || r.isRepeat(r.open[0])) {
		r.reportLocked()
	}
	r.reported = true // for a timer that has fired
}

// reportLocked reports the first open message, once for each reader.
func (r *reader) reportLocked() {
	if r.reported {
		return
	}
	r.reported = true
	m := r.open[0].message
	r.usage.stuck.Add(1)
	r.usage.recordError(r.client.Mountpoint, fmt.Sprintf("the position of client %q is stuck: it has not acknowledged a message to %.200s with %d bytes of payload",
		r.client.ClientID, m.Topic, len(m.Payload)))
	r.log.Warn("the position of a stream's reader is stuck at a message that it has not acknowledged", "stream", r.stream.name,
		"client_id", r.client.ClientID, "mountpoint", r.client.Mountpoint, "topic", m.Topic, "payload_bytes", len(m.Payload),
		"remedy", "check that the client is working, and that the message fits its receive buffer")
}
