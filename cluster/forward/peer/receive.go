package peer

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/membership"
)

// maxBatch is how many numbered messages are routed before their commit.
const maxBatch = 256

// intake routes what one link brings for one channel, and commits it in batches. Owned by the reader for the default
// mountpoint, and otherwise by routeParcels.
type intake struct {
	p       *Peer // immutable, like the next two
	conn    *conn
	channel *channel

	// Of the present batch:
	batch  router.Batch
	taken  []numbered
	held   []numbered // those of taken that also wait for something else than the commit
	offers []offered  // those of held that have found no member
	bytes  int64

	pace pace
	// deferred is set, by class, once a message could not be stored. It and all later ones stay with the sender.
	deferred [2]bool
	warned   bool // by awaitDisk
}

// arrival is a decoded message or burst.
type arrival struct {
	received
	number numbered      // zero for QoS 0
	burst  *packet.Burst // of which m is the template; nil = m alone
	body   int           // bytes of its frame; of a burst that is cut, they count with the last part
}

// size returns the bytes that the sender has counted.
func (a *arrival) size() int64 {
	if a.burst != nil {
		return windowBytes(a.body, a.burst.Count)
	}
	return windowBytes(a.body, 1)
}

// numbered names a message of a stream.
type numbered struct {
	class stream.Class
	seq   membership.Seq
}

// route routes an arrival to this node's clients.
func (r *intake) route(now time.Time, a arrival) (err error) {
	p, x, n := r.p, a.received, a.number
	r.bytes += a.size()
	r.batch.NoAck = n.seq == 0
	if a.burst != nil {
		p.node.Router.ReceiveBurst(now, a.burst, &r.batch)
		return nil
	}
	if !r.batch.NoAck {
		if r.defers(n.class, x) {
			return nil
		}
		fresh := false
		p.mu.Lock()
		if r.conn.number == p.attached { // else the next link brings it again, perhaps behind messages whose commit has failed
			fresh, err = r.channel.in.Received(n.class, n.seq)
		}
		p.mu.Unlock()
		if err != nil || !fresh {
			return err
		}
		r.taken = append(r.taken, n)
	}
	if x.m.Trace != nil {
		p.node.Spans.Forwarded(x.m, p.node.NameOf(p.ID))
	}
	awaited, ops := r.batch.Store.Dependencies(), len(r.batch.Store.Ops)
	if to := addressOf(x.share); to.Kind != 0 {
		err = p.links.Addressed(now, p.ID, to, x.m, &r.batch)
	} else if p.node.Router.Receive(now, x.m, x.share, p, x.hops, &r.batch) == 0 && x.share != nil && !r.batch.NoAck {
		r.offers = append(r.offers, offered{x, n, now, r.batch.Store.AddDependency()})
	}
	if x.m.Trace != nil && len(r.batch.Store.Ops) > ops {
		p.node.Spans.Committing(x.m, &r.batch.Store)
	}
	// Other messages wait only for earlier commits of this store (router.Router.HoldRoute), and must not come twice.
	if x.share != nil && !r.batch.NoAck && r.batch.Store.Dependencies() > awaited {
		r.held = append(r.held, r.taken[len(r.taken)-1])
	}
	return err
}

// errRetransmit ends a link, so that the peer sends all unacknowledged messages again.
var errRetransmit = errors.New("cluster: this node can store messages again and is reconnecting to fetch the queued ones")

// retryEvery is the time between two checks whether a deferred message can be stored.
const retryEvery = 200 * time.Millisecond

// defers reports whether a message must stay with its sender, because it or an earlier one of its class cannot be
// stored. That is decided before any subscriber has it, so its retransmission is no duplicate.
func (r *intake) defers(k stream.Class, x received) bool {
	p := r.p
	if r.deferred[k] || !p.unstorable(x, &r.batch) {
		return r.deferred[k]
	}
	c := r.conn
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

// commit submits the batch with the marks up to which messages are here, and flushes its receivers.
func (r *intake) commit() {
	p, ch, now := r.p, r.channel, time.Now()
	taken, held, bytes := r.taken, r.held, r.bytes
	r.taken, r.held, r.bytes = nil, nil, 0
	if bytes == 0 && len(taken) == 0 {
		return
	}
	done := func(err error) { r.committed(taken, held, bytes, err) }
	if st := &r.batch.Store; st.Empty() {
		done(nil)
	} else {
		ch.marking.Lock()
		var changed [2]bool
		p.mu.Lock()
		if len(held) > 0 {
			ch.held = append(ch.held, held)
		}
		for _, n := range taken {
			ch.marked[n.class], changed[n.class] = n.seq, true
		}
		ch.saveMarks(changed, st)
		p.mu.Unlock()
		st.Admitted = len(taken) > 0
		r.batch.Submit(p.node.Router, p.node.Store, done)
		ch.marking.Unlock()
		st.Reset()
		p.offer(ch, r.offers)
		r.offers = nil
	}
	r.pace.receivers(now, p.node.Resumed(now), &r.batch)
	r.batch.Flush(now, p.node.Router)
}

// committed has the messages of a batch acknowledged. If their commit has failed, it ends the link, so that they come
// again. It is called from any goroutine.
func (r *intake) committed(taken, held []numbered, bytes int64, err error) {
	p, ch := r.p, r.channel
	p.mu.Lock()
	if len(held) > 0 {
		ch.held = slices.DeleteFunc(ch.held, func(list []numbered) bool { return &list[0] == &held[0] })
	}
	ch.failed = ch.failed || err != nil
	if err == nil {
		for _, n := range taken {
			ch.in.Done(n.class, n.seq)
		}
		if p.conn == r.conn {
			ch.credit += bytes
		}
	}
	ch.schedule()
	present, sends := p.conn, len(taken) > 0 || ch.owesCredit()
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

// saveMarks adds the marks of some classes to b. Called with both locks held.
func (ch *channel) saveMarks(classes [2]bool, b *store.Batch) {
	for k, is := range classes {
		if is {
			upTo, missing := ch.in.Stored(stream.Class(k), ch.marked[k])
			value := appendMark(nil, stream.Class(k), upTo, ch.held)
			for _, seq := range missing {
				value = binary.BigEndian.AppendUint64(value, uint64(seq))
			}
			b.PinRecord(markName(ch.peer.ID, k, ch.mountpoint), value)
		}
	}
}

// release removes a message from those that must come again after a restart. Called with the peer's lock held.
func (ch *channel) release(n numbered) {
	for _, list := range ch.held {
		if i := slices.Index(list, n); i >= 0 {
			list[i].seq = 0
		}
	}
}

// appendMark appends the record of the number up to which a peer's messages are here. Behind it are the numbers of held
// messages, which must come again after a restart. Each has 8 bytes.
func appendMark(b []byte, k stream.Class, upTo membership.Seq, held [][]numbered) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(upTo))
	for _, list := range held {
		for _, n := range list {
			if n.class == k && n.seq != 0 {
				b = binary.BigEndian.AppendUint64(b, uint64(n.seq))
			}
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
