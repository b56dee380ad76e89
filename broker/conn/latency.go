package conn

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// timing is a number of packets whose latency is being measured. The zero value has none.
type timing struct {
	received int64 // beat.Stamp
	count    int64
}

// end records the latency.
func (t timing) end(h *metric.Histogram) {
	if t.count > 0 && t.received != 0 {
		now := time.Now()
		h.ObserveAt(now, time.Duration(beat.Stamp(now)-t.received), t.count)
	}
}

// parkedInput is the oldest part of the input that has been read, and waits behind an earlier packet.
type parkedInput struct {
	received int64 // beat.Stamp
	bytes    int
}

// arrival says when the input that a reader is processing was read.
type arrival struct {
	stamp  int64 // beat.Stamp of the current packet
	parked int   // bytes at the beginning of the input that were read before this Receive; 0 once they are processed
}

// timeInput dates the beginning of the input. Called with the lock held, when Receive begins.
func (c *Conn) timeInput(now time.Time) {
	if in, p := c.reader, c.pending; p != nil && p.parked.bytes > 0 {
		in.arrival = arrival{stamp: p.parked.received, parked: p.parked.bytes}
	} else {
		in.arrival = arrival{stamp: beat.Stamp(now)}
	}
}

// timePacket returns the beat.Stamp of the packet that ends after n bytes of the input.
func (in *reader) timePacket(now time.Time, n int) int64 {
	if in.arrival.parked > 0 && n > in.arrival.parked {
		in.arrival = arrival{stamp: beat.Stamp(now)}
	}
	return in.arrival.stamp
}

// timeParked dates the input that is left after n bytes. Unless stopped is set, that is an incomplete packet, which waits
// for its client. Called with the lock held, when Receive ends.
func (c *Conn) timeParked(now time.Time, n int, stopped bool) {
	switch in := c.reader; {
	case stopped && n < in.arrival.parked:
		c.ensurePending().parked = parkedInput{in.arrival.stamp, in.arrival.parked - n}
	case stopped:
		c.ensurePending().parked = parkedInput{beat.Stamp(now), int(c.unread.Load())}
	case c.pending != nil && c.pending.parked.bytes > 0:
		c.pending.parked = parkedInput{}
		c.releasePending()
	}
}

// timeAcknowledgements returns the timing of the PUBACK and PUBREC packets of the batch, if it is sampled.
func (in *reader) timeAcknowledgements(now time.Time) (t timing) {
	if in.counts.acknowledged > 0 {
		t = timing{in.arrival.stamp, int64(in.counts.acknowledged) * in.conn.srv.Metrics.PubackSampler.Take(now)}
	}
	return t
}

// unwritten describes messages in the output that the socket has not taken yet.
type unwritten struct {
	session.Arrivals
	bytes int // of the output, up to their end
}

// maxPoints limits the observations that stand for the messages of one write, and the groups of unwritten messages.
const maxPoints = 32

// timeDeliveries measures the latency of the messages that were encoded since the last flush. Called with the lock held,
// after the output was offered to the socket.
func (c *Conn) timeDeliveries(now time.Time, sent session.Arrivals) {
	blocked, weight := c.m.Pending() > 0, int64(1)
	if !blocked {
		weight = c.srv.Metrics.DeliverySampler.Take(now)
	}
	switch {
	case weight == 0 || c.ended:
	case min(sent.First, sent.Last) < beat.Stamp(c.m.Opened()): // how long a client was offline says nothing about the broker
	case blocked:
		p := c.ensurePending()
		p.unwritten = append(withRoom(p.unwritten), unwritten{sent, c.m.Pending()})
	default:
		c.observeDeliveries(sent, weight)
	}
}

// withRoom joins the two smallest neighbours of a full list.
func withRoom(list []unwritten) []unwritten {
	if len(list) < maxPoints {
		return list
	}
	best := 0
	for i := range len(list) - 1 {
		if list[i].Count+list[i+1].Count < list[best].Count+list[best+1].Count {
			best = i
		}
	}
	list[best+1].First = list[best].First
	list[best+1].Count += list[best].Count
	return slices.Delete(list, best, best+1)
}

// timeWritten notes that the socket has taken n bytes. Called with the lock held.
func (c *Conn) timeWritten(n int) {
	p, written := c.pending, 0
	for i := range p.unwritten {
		u := &p.unwritten[i]
		u.bytes -= n
		if u.bytes <= 0 {
			c.observeDeliveries(u.Arrivals, 1)
			written++
		}
	}
	p.unwritten = slices.Delete(p.unwritten, 0, written)
}

// observeDeliveries records messages that have just been written, as if they had arrived at an even rate.
func (c *Conn) observeDeliveries(sent session.Arrivals, weight int64) {
	now, points := time.Now(), min(sent.Count, maxPoints)
	if sent.First == sent.Last {
		points = 1
	}
	first, step := beat.Stamp(now)-sent.First, (sent.Last-sent.First)/max(1, points-1)
	for i := range points {
		n := (i+1)*sent.Count/points - i*sent.Count/points
		c.srv.Metrics.DeliveryLatency.ObserveAt(now, time.Duration(first-i*step), n*weight)
	}
}
