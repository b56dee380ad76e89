package conn

import (
	"math/bits"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

const (
	// stalledAfter is how long a client may acknowledge or read nothing before other members of its share groups are
	// preferred to it.
	stalledAfter = 2 * time.Second
	// fewOutstanding is the number of queued and unacknowledged messages from which a client is not idle.
	fewOutstanding = 32
)

// Readiness implements registry.Attachment. It falls by one level whenever the client's outstanding messages double,
// so that members of a share group with a similar load take turns.
//
// Spec: MQTT 5.0 §4.8.2 leaves the choice of a member to the server.
func (c *Conn) Readiness() mqtt.Readiness {
	queued, inflight := c.m.Outstanding()
	switch {
	case queued > 0 && !c.HasRoom(1):
		return mqtt.Full
	case inflight > 0 && time.Since(c.m.LastProgress()) >= stalledAfter,
		c.socket.has(unwritable) && c.pending != nil && time.Since(c.pending.stuck) >= stalledAfter:
		return mqtt.Stalled
	}
	levels := bits.Len(uint((queued + inflight) / fewOutstanding))
	if queued > 0 || c.socket.has(unwritable) {
		levels++
	}
	return mqtt.Idle - min(mqtt.Readiness(levels), mqtt.Idle-mqtt.Busy)
}
