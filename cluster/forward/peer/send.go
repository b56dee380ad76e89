package peer

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/stream"
	"github.com/lunemq/lunemq/cluster/membership"
)

// outgoing is one delivery to another node, or one delivery of each message of a burst.
type outgoing struct {
	m        *mqtt.Message
	burst    *keptBurst // of which m is the template; nil = m alone
	d        mqtt.Delivery
	awaited  func(error) // releases the publisher; nil = it does not wait
	released atomic.Bool // awaited was called
	admitted bool        // the publisher waits, and the disk had space when it began to
	reserved bool        // Fits has found room for it, so the limits of the handoff queue do not apply
}

type item = stream.Item[*outgoing]

// entryBytes is about the memory of an item, its outgoing and its message, beyond what mqtt.Message.Size counts for structures.
const entryBytes = 400

// overhead returns the memory of a delivery in the handoff queue beyond the size of its message. After a restart no two share anything.
func (x *outgoing) overhead() int {
	n := entryBytes + len(x.m.Mountpoint) + len(x.m.Publisher.Mountpoint) + len(x.m.Publisher.ClientID)
	if s := x.d.Share; s != nil {
		n += len(s.Name) + len(s.Filter)
	}
	return n
}

// essential reports whether the handoff queue takes the delivery whatever its limits.
func (x *outgoing) essential() bool { return x.reserved || addressOf(x.d.Share).Kind == Control }

// release lets the publisher continue. Further calls do nothing.
func (x *outgoing) release(err error) {
	if x.awaited != nil && !x.released.Swap(true) {
		x.awaited(err)
	}
}

// each calls f with the messages.
func (x *outgoing) each(f func(*mqtt.Message)) {
	if x.burst == nil {
		f(x.m)
		return
	}
	for i := range x.burst.Count {
		f(x.burst.Message(i))
	}
}

// keptBurst is a burst of QoS 0 that waits for the link.
type keptBurst struct {
	packet.Burst
	template mqtt.Message
	buffer   *[]byte // of Packets; it returns to buffers after the write
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooled is the capacity in bytes above which a buffer is not reused. It would stay in memory for
// as long as messages flow.
const maxPooled = 256 << 10

// Deliver implements router.Subscriber. It takes all messages of the burst.
func (p *Peer) Deliver(now time.Time, run *packet.Burst, d mqtt.Delivery, _ mqtt.Readiness,
	b *store.Batch) (n int, flush bool) {
	if run.Count > 1 && isPlain(run) && d.QoS == mqtt.AtMostOnce && d.Share == nil {
		return run.Count, p.deliverBurst(run, d)
	}
	return run.Count, p.deliverEach(now, run, d, false, b)
}

// spareDivisor gives the part of a mountpoint's handoff queue that Fits leaves to messages without a publisher to refuse, such as wills.
const spareDivisor = 8

// Fits implements router.HandoffSubscriber. Messages that are only on the link count too, because they may be spilled. An idle
// link takes one message of any size.
func (p *Peer) Fits(m *mqtt.Message, d mqtt.Delivery, n int) bool {
	p.mu.Lock()
	queued, logged := p.channelLocked(m.Mountpoint).out.Charges()
	idle := queued == 0 && p.takes
	p.mu.Unlock()
	size := m.Size()
	if m.Mountpoint != "" {
		size += (&outgoing{m: m, d: d}).overhead()
	}
	return idle && n == 1 || p.handoffTakes(m.Mountpoint, queued-logged+queued/spareDivisor+int64(n)*int64(size))
}

// Refuses implements router.HandoffSubscriber.
func (p *Peer) Refuses(m *mqtt.Message, d mqtt.Delivery) bool {
	if p.node.Registry.Tenants.WhenFull(m.Mountpoint) == tenancy.Refuse {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return d.Persistent && p.channelLocked(m.Mountpoint).crowdedOut()
}

// crowdedOut reports whether the channel is a tenant's, and has at most half of cluster.spill_limit. If it has no room, others have taken
// that, or memory or the disk is short. Called with the peer's lock held.
func (ch *channel) crowdedOut() bool {
	if ch.peer.node.Registry.Tenants.Of(ch.mountpoint) == nil {
		return false
	}
	queued, _ := ch.out.Charges()
	return queued <= int64(ch.peer.node.Config.SpillLimit)/2
}

// handoffTakes reports whether the handoff queue has room for so many more bytes of a mountpoint.
func (p *Peer) handoffTakes(mountpoint string, bytes int64) bool {
	return p.pools.handoff.Check(ledger.Mountpoint(mountpoint), bytes) == nil && p.pools.handoff.CheckMargin(mountpoint, bytes) == nil
}

// DeliverAdmitted implements router.HandoffSubscriber.
func (p *Peer) DeliverAdmitted(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (flush bool) {
	return p.deliverEach(now, packet.Single(m), d, true, b)
}

// deliverEach adds the messages of a burst to the outbox one by one.
func (p *Peer) deliverEach(now time.Time, run *packet.Burst, d mqtt.Delivery, reserved bool, b *store.Batch) (flush bool) {
	all := make([]outgoing, run.Count)
	var few [8]stream.Verdict
	verdicts := few[:0]
	p.mu.Lock()
	ch := p.channelLocked(run.Template.Mountpoint)
	ch.schedule()
	for i := range all {
		all[i] = outgoing{m: run.Message(i), d: d, reserved: reserved}
		verdicts = append(verdicts, p.push(ch, now, &all[i], b))
	}
	waits := p.paced && d.Persistent && d.QoS == mqtt.AtLeastOnce // for the peer's next commit in any case
	if !waits {
		flush, p.dirty = !p.dirty, true
	}
	p.mu.Unlock()
	if waits {
		p.WakeSoon()
	}
	p.node.Metrics.RouterMatchesRemote.Inc(int64(run.Count))
	for i, v := range verdicts {
		p.countDrop(all[i].m, v)
	}
	return flush
}

// isPlain reports whether a link can carry the packets of a burst: they have QoS 0, and neither flags nor properties.
func isPlain(run *packet.Burst) bool {
	return run.Verbatim && len(run.Template.Properties) == 0 && run.Template.Expires.IsZero()
}

func (p *Peer) deliverBurst(run *packet.Burst, d mqtt.Delivery) (flush bool) {
	kept := &keptBurst{Burst: *run, template: *run.Template, buffer: buffers.Get().(*[]byte)}
	*kept.buffer = append((*kept.buffer)[:0], run.Packets...)
	kept.template.Topic, kept.template.Payload = strings.Clone(kept.template.Topic), nil
	kept.Packets, kept.Template = *kept.buffer, &kept.template
	x := &outgoing{m: kept.Template, burst: kept, d: d}
	size := run.Count*x.m.Size() + run.PayloadSize()
	p.mu.Lock()
	ch := p.channelLocked(x.m.Mountpoint)
	ch.schedule()
	_, v := ch.out.Push(time.Time{}, x, byte(d.QoS), size)
	flush, p.dirty = !p.dirty, true
	p.mu.Unlock()
	p.node.Metrics.RouterMatchesRemote.Inc(int64(run.Count))
	if v != stream.Queued {
		x.each(func(m *mqtt.Message) { p.countDrop(m, v) })
	}
	return flush
}

// push adds a delivery to the outbox. Called with the lock held.
func (p *Peer) push(ch *channel, now time.Time, x *outgoing, b *store.Batch) stream.Verdict {
	if p.removed {
		return stream.DropDown
	}
	var seq membership.Seq
	var v stream.Verdict
	if x.m.QoS == mqtt.ExactlyOnce && x.d.QoS == mqtt.AtLeastOnce && x.d.Persistent {
		// b may store the packet identifier. After a crash the publisher's retransmission is then not routed again.
		seq, v = ch.out.PushLogged(now, x, stream.QoS1, x.m.Size())
	} else if x.d.QoS == mqtt.AtLeastOnce && p.node.Registry.Tenants.Of(ch.mountpoint) != nil && ch.overrun(x) {
		seq, v = ch.out.PushLogged(now, x, stream.QoS1, x.m.Size()) // the ledger counts the handoff queue
	} else {
		seq, v = ch.out.Push(now, x, byte(x.d.QoS), x.m.Size())
	}
	switch v {
	case stream.Await:
		// Fits has counted it, and other tenants may take that room before it is spilled.
		x.reserved = x.reserved || x.d.Persistent && x.m.QoS > mqtt.AtMostOnce && ch.crowdedOut()
		if x.d.Persistent || ch.out.Crowded() {
			x.awaited, x.admitted = b.AddDependency(), b.Admitted || p.node.Store.Refuses(true) == nil
		}
		p.tickIn(ch, p.node.Config.SpillAfter)
	case stream.Log:
		p.log(ch, classOf(x.d.QoS), seq, x, b)
	}
	return v
}

// maxUnloggedShared is about the number of deliveries outside the handoff queue from which those for a tenant's share groups go into it. One small
// message can make many, and spill would commit them all at once.
const maxUnloggedShared = 4096

// overrun reports whether a tenant's delivery goes into the handoff queue at once. Called with the peer's lock held.
func (ch *channel) overrun(x *outgoing) bool {
	_, bytes, logged := ch.out.Backlog()
	return ch.out.Overrun() || x.d.Share != nil && bytes-logged >= maxUnloggedShared*int64(x.m.Size())
}

// classOf returns the stream of messages of QoS 1 or 2.
func classOf(q mqtt.QoS) stream.Class {
	if q == mqtt.ExactlyOnce {
		return stream.QoS2
	}
	return stream.QoS1
}

// countDrop counts a message if the outbox has refused it.
func (p *Peer) countDrop(m *mqtt.Message, v stream.Verdict) {
	switch v {
	case stream.DropDown:
		p.node.Drop(m, mqtt.DropLinkDown)
	case stream.DropFull:
		p.node.Drop(m, mqtt.DropLinkFull)
	}
}

// DeliverViaHandoff implements router.HandoffSubscriber.
func (p *Peer) DeliverViaHandoff(now time.Time, m *mqtt.Message, d mqtt.Delivery, admitted bool, b *store.Batch) {
	p.pushLogged(now, &outgoing{m: m, d: d, reserved: admitted}, classOf(d.QoS), m.Size(), b)
}

// Pass adds a message with an Address to b. Such messages are sent after the commit, and those of one mountpoint
// arrive in order.
func (p *Peer) Pass(now time.Time, to Address, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	p.node.Metrics.DeliveriesMade.Inc(1)
	d = mqtt.Delivery{QoS: d.QoS, Retain: d.Retain, Persistent: true, Share: to.share()}
	p.pushLogged(now, &outgoing{m: m, d: d}, stream.QoS2, m.Size()+to.excessBytes(), b)
}

func (p *Peer) pushLogged(now time.Time, x *outgoing, k stream.Class, size int, b *store.Batch) {
	p.mu.Lock()
	if p.removed {
		p.mu.Unlock()
		p.countDrop(x.m, stream.DropDown)
		return
	}
	ch := p.channelLocked(channelName(x.m, x.d.Share))
	ch.schedule()
	seq, v := ch.out.PushLogged(now, x, k, size)
	if v == stream.Log {
		p.log(ch, k, seq, x, b)
	}
	p.mu.Unlock()
	p.countDrop(x.m, v)
}

// log adds a message to the handoff queue, in a batch that the caller submits. Called with the lock held.
func (p *Peer) log(ch *channel, k stream.Class, seq membership.Seq, x *outgoing, b *store.Batch) {
	it := mqtt.Queued{Number: uint64(seq), Message: x.m, Delivery: x.d}
	// A disk that is nearly full takes addressed messages. Otherwise no session could leave it.
	lazy := addressOf(x.d.Share).Kind != 0
	b.Add(store.Op{Kind: store.Append, Lazy: lazy, Key: p.logs[k], Entry: store.Entry{Queued: it}})
	b.Sync = true
	p.logging.Add(1)
	b.Then(func(err error) { p.logged(ch, k, seq, x, err) })
}

// logged takes the result of that commit.
func (p *Peer) logged(ch *channel, k stream.Class, seq membership.Seq, x *outgoing, err error) {
	defer p.logging.Add(-1)
	p.mu.Lock()
	var queued bool
	if err != nil {
		queued = ch.out.Unlogged(k, seq)
	} else {
		queued = ch.out.Logged(k, seq)
	}
	ch.schedule()
	removed := p.removed
	p.mu.Unlock()
	switch {
	case !queued && !removed: // the peer was faster than the disk
		p.node.Metrics.DeliveriesHandedOver.Inc(1)
		if err == nil {
			p.trim([]item{{Seq: seq, Class: k}})
		}
	case queued && err != nil && addressOf(x.d.Share).Kind == Control: // no message of a client
		p.node.Metrics.DeliveriesHandedOver.Inc(1)
	case queued && err != nil: // without on_message_drop, which must not run in the store's callback
		p.node.Registry.CountDrops(mqtt.DropStoreFailed, 1)
	}
	p.wake()
}

// acknowledged takes an acknowledgement: it releases publishers and trims the handoff queue.
func (p *Peer) acknowledged(ch *channel, awaited, logged []item) {
	for _, x := range awaited {
		x.Message.release(nil)
	}
	p.trim(logged)
	p.node.Metrics.DeliveriesHandedOver.Inc(int64(len(awaited) + len(logged)))
	ch.passFences()
}

// trim removes messages from the handoff queue.
func (p *Peer) trim(list []item) {
	if len(list) == 0 {
		return
	}
	var b store.Batch
	for _, x := range list {
		e := store.Entry{Number: uint64(x.Seq)}
		b.Add(store.Op{Kind: store.Complete, Lazy: true, Key: p.logs[x.Class], Entry: e})
	}
	b.Submit(p.node.Store, p.node.Committed)
}

// tickIn schedules a call of tick, unless one is pending. Called with the lock held.
func (p *Peer) tickIn(ch *channel, d time.Duration) {
	if !ch.ticking {
		ch.ticking = true
		time.AfterFunc(d, func() { p.tick(ch) })
	}
}

// tick moves messages to the handoff queue if their publishers have waited too long for the peer.
func (p *Peer) tick(ch *channel) {
	p.logging.Add(1)
	defer p.logging.Add(-1)
	now := time.Now()
	p.mu.Lock()
	ch.ticking = false
	logs, dropped, next := ch.out.Tick(now)
	if !next.IsZero() {
		p.tickIn(ch, max(time.Millisecond, next.Sub(now)))
	}
	p.mu.Unlock()
	p.spill(ch, logs, dropped)
}

// spill writes messages to the handoff queue, and then releases their publishers.
func (p *Peer) spill(ch *channel, logs, dropped []item) {
	for _, x := range dropped {
		p.node.Drop(x.Message.m, mqtt.DropLinkFull)
		x.Message.release(nil)
	}
	for len(logs) > 0 {
		n := 0
		for bytes := 0; n < len(logs) && bytes < commitBytes; n++ {
			bytes += logs[n].Size
		}
		p.spillPage(ch, logs[:n])
		logs = logs[n:]
	}
}

// commitBytes is the size of the messages at which a commit for the handoff queue ends.
const commitBytes = 2 << 20

// spillPage is spill for one commit.
func (p *Peer) spillPage(ch *channel, logs []item) {
	// The publishers' own batches are committed. A refusal would make them repeat all their messages, also those of QoS 2.
	b := store.Batch{Admitted: slices.ContainsFunc(logs, func(x item) bool { return x.Message.admitted })}
	p.mu.Lock()
	for _, x := range logs {
		p.log(ch, x.Class, x.Seq, x.Message, &b)
	}
	p.mu.Unlock()
	b.Submit(p.node.Store, func(err error) {
		for _, x := range logs {
			x.Message.release(err)
		}
	})
}
