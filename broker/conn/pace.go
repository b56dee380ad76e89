package conn

import (
	"time"
)

// A write to a subscriber costs more than routing a message, and so does the acknowledgement that it causes. A
// subscriber of many slow publishers would get one write for each message. So it gets one write per writeInterval,
// once it has needed more than that for a while.
//
// Messages of other publishers are never delayed: these may be waiting for an answer before they send the next one.
const (
	slowPublisher = 100 * time.Millisecond // silence before a packet
	writeInterval = time.Millisecond
	writeBurst    = 32 // writes in excess of that rate that are not delayed
)

// pacedReceivers is the router.Postponer for the batch of a slow publisher, which arrived at now.
type pacedReceivers struct{ now time.Time }

// Postpone implements router.Postponer.
func (p *pacedReceivers) Postpone(s interface{ Flush(now time.Time) }, _ bool) bool {
	client, ok := s.(interface{ FlushPaced(now time.Time) })
	if ok {
		client.FlushPaced(p.now)
	}
	return ok
}

// DelayFlush implements registry.Pacer. It is a leaky bucket: each write moves c.writesPaid ahead by one interval.
// That takes two bytes of each connection, where a rate.Limiter would take 80.
func (c *Conn) DelayFlush(now time.Time) bool {
	if c.ended || c.socket.has(unwritable) { // there would be no write
		return false
	}
	elapsed := c.m.Since(now)
	interval := uint16(elapsed / writeInterval)
	debt := c.writesPaid - interval
	if debt > writeBurst+2 { // it is in the past; the extra interval allows for a caller whose time is slightly old
		debt = 0
	}
	if debt <= writeBurst { // otherwise the next write is counted already
		c.writesPaid = interval + debt + 1
	}
	if debt < writeBurst {
		return false
	}
	if wait := writeInterval - elapsed%writeInterval; c.armed == 0 || elapsed+wait < c.armed {
		c.armed = elapsed + wait
		c.ec.SetDeadline(now.Add(wait)) // Deadline flushes
	}
	return true
}
