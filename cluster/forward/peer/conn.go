package peer

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/cluster/transport/wire"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// turnBytes is how much a channel sends in one turn, unless it is alone.
const turnBytes = 32 << 10

// ackPaced is the body of an acknowledgement from a node that pauses between its commits. Otherwise the body is empty.
const ackPaced = 1

// conn is one link to a peer. It implements link.User.
type conn struct {
	link   *link.Link
	number int // see Peer.attached
	writer writer
	reader reader

	// Guarded by the peer's lock:
	openBy  time.Time    // when Open is sent at the latest; zero = it was sent
	frames  []link.Frame // of Peer.Send, except
	records []link.Frame // those of the kind link.Records, which never wait for catchUp
	catchUp catchUp
}

// writer encodes messages. Owned by the goroutine that writes the link.
type writer struct {
	p          *Peer
	mountpoint string    // of the last link.Channel
	lastID     uint64    // of the last message
	buffers    []*[]byte // of the bursts in the present batch
	head       []byte    // scratch
	congestion congestion
}

// Fill implements link.User.
func (c *conn) Fill(l *link.Link, b *link.Batch) {
	w, p := &c.writer, c.writer.p
	w.releaseBuffers()
	p.mu.Lock()
	frames := len(c.frames) // later ones may depend on gossip that is not in this batch
	p.mu.Unlock()
	if p.links.Unpublished() {
		p.links.Table.Publish()
	}
	all, opens := c.fillGossip(b)
	if !all {
		return
	}
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != c { // the peer was removed
		return
	}
	p.dirty = false
	if opens {
		var body []byte // for each channel: mountpoint | mark of QoS 1 | mark of QoS 2
		for _, ch := range p.channels {
			marks := ch.in.Marks()
			body = wire.AppendUvarints(format.AppendBytes(body, ch.mountpoint), uint64(marks[0]), uint64(marks[1]))
		}
		b.Add(link.Open, body, nil)
	}
	spare, free := 0, b.Room()
	if len(p.turns) > 0 { // the pages of streams and work queues must not displace all messages
		spare = b.Room() / 2
	}
	c.records = addFrames(b, c.records, len(c.records), spare)
	if c.holds(now) {
		for _, ch := range p.turns {
			w.addReceipts(b, ch)
		}
		return
	}
	c.frames = addFrames(b, c.frames, frames, spare)
	done := 0
	for ; done < len(p.turns) && b.Room() > 0; done++ {
		ch, room := p.turns[done], b.Room()
		if done+1 < len(p.turns) {
			room = min(room, turnBytes)
		}
		ch.scheduled = false
		if w.addTurn(b, now, ch, room) {
			ch.schedule()
		}
	}
	p.turns = slices.Delete(p.turns, 0, done)
	if w.congestion.addOthers(free, b.Room() == 0) {
		l.Wake() // for fillGossip
	}
}

// addFrames adds up to n frames while the batch has more than spare bytes of room, and returns the others.
func addFrames(b *link.Batch, frames []link.Frame, n, spare int) []link.Frame {
	for ; n > 0 && b.Room() > spare; n-- {
		b.Add(frames[0].Kind, frames[0].Body, nil)
		frames[0], frames = link.Frame{}, frames[1:]
	}
	return frames
}

// addReceipts adds the acknowledgements of a channel, and its credit. Called with the peer's lock held.
func (w *writer) addReceipts(b *link.Batch, ch *channel) {
	for k, kind := range [...]link.Kind{link.Ack1, link.Ack2} {
		if upTo, changed := ch.in.Acknowledge(stream.Class(k)); changed {
			w.switchTo(b, ch)
			w.head = w.head[:0]
			if paced := w.p.node.Paced; paced != nil && paced() {
				w.head = append(w.head, ackPaced)
			}
			b.AddNumbered(kind, upTo, w.head, nil)
		}
	}
	if ch.owesCredit() {
		w.switchTo(b, ch)
		b.Add(link.Credit, binary.AppendUvarint(nil, uint64(ch.credit)), nil)
		ch.credit = 0
	}
}

// addTurn adds the receipts of a channel, and about room bytes of its messages. It reports whether there may be more. Called with the
// peer's lock held.
func (w *writer) addTurn(b *link.Batch, now time.Time, ch *channel, room int) (more bool) {
	w.addReceipts(b, ch)
	list := ch.next(room)
	for i := range list {
		w.switchTo(b, ch)
		ch.addInTransit(w.addMessage(b, now, &list[i]))
	}
	return len(list) > 0
}

// switchTo makes the following frames those of a channel. A link begins with that of the default mountpoint.
func (w *writer) switchTo(b *link.Batch, ch *channel) {
	if w.mountpoint != ch.mountpoint {
		w.mountpoint = ch.mountpoint
		b.Add(link.Channel, []byte(ch.mountpoint), nil)
	}
}

// fillGossip adds gossip to a batch, and reports whether that was all and has left room. opens says that Open is to follow.
func (c *conn) fillGossip(b *link.Batch) (all, opens bool) {
	p, t := c.writer.p, c.writer.p.links.Table
	t.Lock()
	defer t.Unlock()
	added := 0
	add := func() {
		for _, m := range t.Outgoing(p.ID) {
			if _, is := m.(*gossip.Digest); is { // the peer forgets deletions by it, and would have to resend its log after a crash
				t.Save()
			}
			body := gossip.Append(nil, m)
			b.Add(link.Gossip, body, nil)
			added += len(body)
		}
	}
	for t.Pending(p.ID) && b.Room() > 0 {
		add()
	}
	t.SetCongested(p.ID, c.writer.congestion.addGossip(added, b.Room() == 0))
	t.ReleaseSent()
	if b.Room() == 0 {
		return false, false
	}
	p.mu.Lock()
	if by := c.openBy; !by.IsZero() && (t.Current(p.ID) && !p.links.Hold() || !time.Now().Before(by)) {
		opens, c.openBy = true, time.Time{}
	}
	p.mu.Unlock()
	if opens {
		t.Greet(p.ID)
		add()
	}
	return true, opens
}

// addMessage adds a message, or a burst, to a batch, and returns its windowBytes.
func (w *writer) addMessage(b *link.Batch, now time.Time, x *item) int64 {
	if run := x.Message.burst; run != nil {
		w.addBurst(b, now, x.Message)
		return windowBytes(len(w.head)+len(run.Packets), run.Count)
	}
	m := x.Message.m
	var publisher string
	share := x.Message.d.Share
	isKey := share != nil && w.p.node.Router.Strategy(share.Name).ByPublisher()
	if (isKey || x.Seq != 0 && w.p.node.NamesPublishers()) && m.Publisher.Mountpoint == m.Mountpoint {
		publisher = m.Publisher.ClientID
	}
	w.head = appendMessage(w.head[:0], now, m, &x.Message.d, publisher, &w.lastID)
	if x.Seq != 0 {
		b.AddNumbered(link.Publish1+link.Kind(x.Class), x.Seq, w.head, m.Payload)
	} else {
		b.Add(link.Publish0, w.head, m.Payload)
		w.p.node.Metrics.DeliveriesHandedOver.Inc(1)
	}
	return windowBytes(len(w.head)+len(m.Payload), 1)
}

// addBurst adds the messages of a burst as they came from the publisher:
//
//	packets have properties 1 | first message without payload | PUBLISH packets
func (w *writer) addBurst(b *link.Batch, now time.Time, x *outgoing) {
	m, run := *x.m, x.burst
	w.buffers = append(w.buffers, run.buffer)
	w.p.node.Metrics.DeliveriesHandedOver.Inc(int64(run.Count))
	m.ID = run.ID
	w.head = appendMessage(format.AppendFlag(w.head[:0], run.V5), now, &m, &x.d, "", &w.lastID)
	w.lastID += uint64(run.Count - 1)
	b.Add(link.Burst, w.head, run.Packets)
}

// releaseBuffers frees the memory of the bursts in the batch that was written last.
func (w *writer) releaseBuffers() {
	for _, buffer := range w.buffers {
		if cap(*buffer) <= maxPooled {
			buffers.Put(buffer)
		}
	}
	clear(w.buffers)
	w.buffers = w.buffers[:0]
}

// Receive implements link.User.
func (c *conn) Receive(_ *link.Link, f link.Frame) error {
	p, r := c.reader.p, format.Read(f.Body)
	if f.Kind != link.Gossip && c.link.Peer.Incarnation < p.newest.Load() { // gossip tells that node what is wrong
		return link.OldIncarnation
	}
	switch f.Kind {
	case link.Publish0, link.Publish1, link.Publish2:
		return c.reader.message(f)
	case link.Burst:
		return c.reader.burst(f.Body)
	case link.Channel:
		c.reader.switchTo(string(f.Body))
		return nil
	case link.Ack1, link.Ack2:
		now, ch := time.Now(), c.reader.intake().channel
		p.mu.Lock()
		p.paced = r.Byte() == ackPaced
		awaited, logged := ch.out.Acknowledged(now, stream.Class(f.Kind-link.Ack1), f.Seq)
		p.mu.Unlock()
		p.acknowledged(ch, awaited, logged)
		return nil
	case link.Open:
		marks := map[string][2]membership.Seq{}
		for len(r.Rest) > 0 && !r.Bad {
			mountpoint := r.String()
			marks[mountpoint] = [2]membership.Seq{membership.Seq(r.Uvarint()), membership.Seq(r.Uvarint())}
		}
		if r.Complete() {
			c.open(marks)
		}
		return r.End()
	case link.Credit:
		n, ch := int64(r.Uvarint()), c.reader.intake().channel
		p.mu.Lock()
		ch.addInTransit(-n)
		ch.schedule()
		p.mu.Unlock()
		c.link.Wake()
		return r.End()
	case link.Gossip:
		return c.reader.gossip(f.Body)
	case link.Ownership, link.Migration, link.Call, link.Records:
		return p.links.Receive(p.ID, f.Kind, f.Body)
	}
	return fmt.Errorf("%w: %v", format.ErrMalformed, f.Kind)
}

// open lets messages go to the peer, which has those up to marks.
func (c *conn) open(marks map[string][2]membership.Seq) {
	p := c.reader.p
	p.links.Table.Lock() // a node that takes messages must not count as gone
	p.mu.Lock()
	is, all := p.conn == c, p.channels
	awaited, logged := make([][]item, len(all)), make([][]item, len(all))
	if is {
		p.takes = true
		for i, ch := range all {
			awaited[i], logged[i] = ch.out.Up(time.Now(), marks[ch.mountpoint])
			ch.schedule()
		}
	}
	p.mu.Unlock()
	if is {
		p.links.Opened(p)
	}
	p.links.Table.Unlock()
	for i, ch := range all {
		p.acknowledged(ch, awaited[i], logged[i])
	}
	c.link.Wake()
}

// Pause implements link.User.
func (c *conn) Pause(*link.Link) { c.reader.pause() }

// maxSkew is by how much clocks may differ without an alarm.
const maxSkew = 500 * time.Millisecond

// Clock implements link.User.
func (c *conn) Clock(_ *link.Link, skew, rtt time.Duration) {
	p, was := c.reader.p, c.reader.skewed
	c.reader.skewed = max(skew, -skew)-rtt/2 > maxSkew
	if !c.reader.skewed {
		p.node.Alarms.Clear(alarm.ClocksDiffer, p.Node())
	} else if !was {
		p.node.Alarms.Raise(alarm.ClocksDiffer, p.Node(), "by "+skew.Round(time.Millisecond).String())
	}
}
