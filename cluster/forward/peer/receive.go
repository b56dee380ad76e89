package peer

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// maxBatch is how many numbered messages are routed before their commit.
const maxBatch = 256

// reader routes the messages of a link, and commits them in batches. Owned by the goroutine that reads the link.
type reader struct {
	p *Peer

	// Of the present batch:
	batch router.Batch
	taken []numbered
	held  []numbered // those of taken that also wait for something else than the commit
	bytes int64
	now   time.Time // when the first message came; zero = there is none
	stamp int64     // of now

	lastID uint64 // of the last message,
	topic  string // and its topic name
	pace   pace
	skewed bool // the alarm about the peer's clock was raised
	// deferred is set, by class, once a message could not be stored. It and all later ones stay with the sender.
	deferred [2]bool
}

// numbered names a message of a stream.
type numbered struct {
	class stream.Class
	seq   membership.Seq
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
	t := r.p.links.Table
	t.Lock()
	defer t.Unlock()
	r.p.Gossiped = time.Now()
	err = t.Receive(r.p.Gossiped, r.p.ID, m)
	t.Apply()
	return err
}

// parse decodes a message.
func (r *reader) parse(now time.Time, body []byte) (x received, err error) {
	if x, err = parseMessage(now, body, &r.lastID, r.topic); err != nil {
		return x, err
	}
	r.topic, x.m.Origin, x.m.Received = x.m.Topic, r.p.origin, r.stamp
	return x, nil
}

// message routes one message to this node's clients.
func (r *reader) message(c *conn, f link.Frame) error {
	p, now := r.p, r.start()
	x, err := r.parse(now, f.Body)
	if err != nil {
		return err
	}
	r.bytes += int64(x.m.Size())
	if r.batch.NoAck = f.Kind == link.Publish0; !r.batch.NoAck {
		n := numbered{stream.Class(f.Kind - link.Publish1), f.Seq}
		if r.defers(c, n.class, x) {
			return nil
		}
		p.mu.Lock()
		fresh, err := p.in.Received(n.class, n.seq)
		p.mu.Unlock()
		if err != nil || !fresh {
			return err
		}
		r.taken = append(r.taken, n)
	}
	awaited := r.batch.Store.Dependencies()
	if to := addressOf(x.share); to.Kind != 0 {
		err = p.links.Addressed(now, p.ID, to, x.m, &r.batch)
	} else if p.node.Router.Receive(now, x.m, x.share, p, x.hops, &r.batch) == 0 && x.share != nil && !r.batch.NoAck {
		p.offer(x, r.batch.Store.AddDependency())
	}
	// Other messages wait only for earlier commits of this store (router.Router.HoldRoute), and must not come twice.
	if x.share != nil && !r.batch.NoAck && r.batch.Store.Dependencies() > awaited {
		r.held = append(r.held, r.taken[len(r.taken)-1])
	}
	if len(r.taken) >= maxBatch {
		r.commit(c)
	}
	return err
}

// errRetransmit ends a link, so that the peer sends all unacknowledged messages again.
var errRetransmit = errors.New("cluster: this node can store messages again and is reconnecting to fetch the queued ones")

// retryEvery is the time between two checks whether a deferred message can be stored.
const retryEvery = 200 * time.Millisecond

// defers reports whether a message must stay with its sender, because it or an earlier one of its class cannot be
// stored. That is decided before any subscriber has it, so its retransmission is no duplicate.
func (r *reader) defers(c *conn, k stream.Class, x received) bool {
	p := r.p
	if r.deferred[k] || !p.unstorable(x, &r.batch) {
		return r.deferred[k]
	}
	r.deferred[k] = true
	p.node.Log.Warn("cluster: cannot store messages from another node; they stay queued there", "node", p.Node(), "qos", int(k)+1,
		"err", p.node.Store.Refuses(true))
	p.node.Go(func() {
		var b router.Batch
		for p.node.Sleep(p.node.Context, retryEvery) && p.uses(c) {
			if !p.unstorable(x, &b) {
				c.link.End(errRetransmit)
				return
			}
		}
	})
	return true
}

// unstorable reports whether a message needs space in the store, and the store refuses that at present.
func (p *Peer) unstorable(x received, b *router.Batch) bool {
	if p.node.Store.Refuses(true) == nil {
		return false
	}
	if to := addressOf(x.share); to.Kind != 0 {
		return to.Kind != Control
	}
	return p.node.Router.ReceiveNeedsStore(x.m, x.share, b)
}

// uses reports whether c is the present link.
func (p *Peer) uses(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn == c
}

// burst routes messages of QoS 0 that have come together.
func (r *reader) burst(body []byte) error {
	if len(body) == 0 {
		return format.ErrMalformed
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
	r.bytes += int64(run.Count*x.m.Size() + run.PayloadSize())
	r.batch.NoAck = true
	r.p.node.Router.ReceiveBurst(r.now, &run, &r.batch)
	return nil
}

// offer gives a message to a member of its share group once one is known here, and then calls done. The last member may
// be between two nodes. After a second the group counts as ended.
func (p *Peer) offer(x received, done func(error)) {
	p.node.Go(func() {
		for began := time.Now(); p.node.Sleep(p.node.Context, 20*time.Millisecond); {
			var b router.Batch
			now := time.Now()
			n := p.node.Router.Receive(now, x.m, x.share, p, x.hops, &b)
			if n == 0 && now.Sub(began) < local.Patience {
				continue
			}
			if n == 0 {
				p.node.Metrics.DeliveriesMade.Inc(1)
				p.node.Drop(x.m, mqtt.DropSessionEnded)
			}
			b.Store.Admitted = true
			b.Submit(p.node.Router, p.node.Store, done)
			b.Flush(now, p.node.Router)
			return
		}
	})
}

// commit submits the batch with the marks up to which messages are here, and flushes its receivers.
func (r *reader) commit(c *conn) {
	p, now := r.p, time.Now()
	taken, held, bytes := r.taken, r.held, r.bytes
	r.taken, r.held, r.bytes, r.now = nil, nil, 0, time.Time{}
	if bytes == 0 && len(taken) == 0 {
		return
	}
	done := func(err error) { c.committed(taken, held, bytes, err) }
	if st := &r.batch.Store; st.Empty() {
		done(nil)
	} else {
		var marks [2]membership.Seq
		for _, n := range taken {
			marks[n.class] = n.seq
		}
		p.mu.Lock()
		p.held = append(p.held, held...)
		for k, seq := range marks {
			if seq > 0 {
				st.PinRecord(markName(p.ID, k), appendMark(nil, stream.Class(k), seq, p.held))
			}
		}
		p.mu.Unlock()
		st.Admitted = len(taken) > 0
		r.batch.Submit(p.node.Router, p.node.Store, done)
		st.Reset()
	}
	r.pace.receivers(now, p.node.Resumed(now), &r.batch)
	r.batch.Flush(now, p.node.Router)
	r.pace.wait(p.node.Context.Done())
}

// committed has the messages of a batch acknowledged. If their commit has failed, it ends the link, so that they come
// again.
func (c *conn) committed(taken, held []numbered, bytes int64, err error) {
	p := c.reader.p
	p.mu.Lock()
	if len(held) > 0 {
		p.held = slices.DeleteFunc(p.held, func(n numbered) bool { return slices.Contains(held, n) })
	}
	if p.failed = p.failed || err != nil; err == nil {
		for _, n := range taken {
			p.in.Done(n.class, n.seq)
		}
		c.credit += bytes
	}
	present, sends := p.conn, len(taken) > 0 || c.credit >= window/8
	p.mu.Unlock()
	switch {
	case present == nil:
	case err != nil:
		p.node.Committed(err)
		present.link.End(err)
	case sends:
		present.link.Wake()
	}
}

// appendMark appends the record of the number up to which a peer's messages are here. Behind it are the numbers of held
// messages, which must come again after a restart. Each has 8 bytes.
func appendMark(b []byte, k stream.Class, upTo membership.Seq, held []numbered) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(upTo))
	for _, n := range held {
		if n.class == k {
			b = binary.BigEndian.AppendUint64(b, uint64(n.seq))
		}
	}
	return b
}

func parseMark(p []byte) (upTo membership.Seq, held []membership.Seq) {
	for i := 0; i+8 <= len(p); i += 8 {
		held = append(held, membership.Seq(binary.BigEndian.Uint64(p[i:])))
	}
	if len(held) == 0 {
		return 0, nil
	}
	slices.Sort(held[1:])
	return held[0], held[1:]
}
