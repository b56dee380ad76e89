package peer

import (
	"bytes"
	"net"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// reader decodes the messages of a link, and gives them to their channels. Owned by the goroutine that reads the link.
type reader struct {
	p     *Peer
	conn  *conn
	began time.Time // of the link

	intakes  map[string]*intake // by mountpoint
	current  *intake            // nil before the first frame of a channel
	arrivals []arrival          // for current, unless that is of the default mountpoint
	now      time.Time          // when the first message of the batch came; zero = there is none
	stamp    int64              // of now

	lastID uint64 // of the last message,
	topic  string // and its topic name
	skewed bool   // the alarm about the peer's clock was raised
}

// switchTo makes the following frames those of a mountpoint's channel.
func (r *reader) switchTo(mountpoint string) {
	r.enqueue()
	r.current = r.intakes[mountpoint]
	if r.current == nil {
		r.p.mu.Lock()
		defer r.p.mu.Unlock()
		r.current = &intake{p: r.p, conn: r.conn, channel: r.p.channelLocked(mountpoint), pace: pace{since: r.began}}
		r.intakes[mountpoint] = r.current
	}
}

// intake returns that of the present channel.
func (r *reader) intake() *intake {
	if r.current == nil {
		r.switchTo("")
	}
	return r.current
}

// start returns the time of the present batch.
func (r *reader) start() time.Time {
	if r.now.IsZero() {
		r.now = time.Now()
		r.stamp = beat.Stamp(r.now)
	}
	return r.now
}

// gossip applies a frame of gossip.
func (r *reader) gossip(body []byte) error {
	m, err := gossip.Decode(body)
	if err != nil {
		return err
	}
	if records, is := m.(*gossip.Records); is && !r.awaitStore(records.Log) {
		return net.ErrClosed
	}
	t := r.p.links.Table
	t.Lock()
	defer t.Unlock()
	r.p.Gossiped = time.Now()
	err = t.Receive(r.p.Gossiped, r.p.ID, m)
	t.Apply()
	return err
}

// storePoll is the time between two checks of awaitStore.
const storePoll = 5 * time.Millisecond

// awaitStore stops reading while a log is backlogged. The link then fills, and the peer pauses the tenants that write records. It
// returns false if the link has ended or the node stops.
func (r *reader) awaitStore(l gossip.Log) bool {
	n, t := r.p.node, r.p.links.Table
	for {
		t.Lock()
		r.p.Gossiped = time.Now() // a node that starts must not conclude that it has all records
		backlogged := t.Backlogged(l)
		t.Unlock()
		if !backlogged {
			return true
		}
		r.pause() // earlier messages need not wait
		if r.conn.link.Ended() || !n.Sleep(n.Context, storePoll) {
			return false
		}
	}
}

// parse decodes a message.
func (r *reader) parse(now time.Time, body []byte) (x received, err error) {
	if x, err = parseMessage(now, body, &r.lastID, r.topic); err != nil {
		return x, err
	}
	r.topic, x.m.Origin, x.m.Received = x.m.Topic, r.p.origin, r.stamp
	return x, nil
}

// message takes one message.
func (r *reader) message(f link.Frame) error {
	x, err := r.parse(r.start(), f.Body)
	if err != nil {
		return err
	}
	a := arrival{received: x, body: len(f.Body)}
	if f.Kind != link.Publish0 {
		a.number = numbered{stream.Class(f.Kind - link.Publish1), f.Seq}
	}
	return r.take(a)
}

// burst takes messages of QoS 0 that have come together.
func (r *reader) burst(body []byte) error {
	if len(body) == 0 {
		return format.ErrMalformed
	}
	if r.intake().channel.mountpoint != "" { // it is routed later
		body = bytes.Clone(body)
	}
	v := mqtt.V311
	if body[0] != 0 {
		v = mqtt.V5
	}
	x, _, packets, err := parseHead(r.start(), body[1:], &r.lastID, r.topic)
	if err != nil {
		return err
	}
	dec := packet.Decoder{Version: v}
	decoded, size, _ := dec.Decode(packets)
	first, ok := decoded.(*packet.Publish)
	if !ok || first.Topic != x.m.Topic {
		return format.ErrMalformed
	}
	var run packet.Burst
	run.Begin(x.m, first, packets[:size], v)
	run.Extend(packets, len(packets), func(uint16, int) bool { return true })
	if !isPlain(&run) || len(run.Packets) < len(packets) || x.share != nil {
		return format.ErrMalformed
	}
	run.ID, x.m.Origin, x.m.Received = x.m.ID, r.p.origin, r.stamp
	r.topic, r.lastID = x.m.Topic, r.lastID+uint64(run.Count-1)
	return r.take(arrival{received: x, burst: &run, body: len(body)})
}

// take routes an arrival of the default mountpoint, and collects any other for its channel.
func (r *reader) take(a arrival) (err error) {
	in := r.intake()
	if in.channel.mountpoint != "" {
		r.arrivals = append(r.arrivals, a)
	} else {
		err = in.route(r.now, a)
	}
	if len(r.arrivals) >= maxBatch || in.channel.mountpoint == "" && len(in.taken) >= maxBatch {
		r.pause()
	}
	return err
}

// enqueue passes on the arrivals that take has collected.
func (r *reader) enqueue() {
	if len(r.arrivals) > 0 {
		r.current.enqueue(r.arrivals)
		r.arrivals = nil
	}
}

// pause ends the batch.
func (r *reader) pause() {
	r.now = time.Time{}
	r.enqueue()
	if in := r.intakes[""]; in != nil {
		in.commit()
		in.pace.wait(r.p.node.Context.Done())
	}
}
