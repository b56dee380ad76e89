package bridge

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
)

// outbox sends the entries of a bridge's spools to the remote broker. It outlives connections, so that it can repeat
// unacknowledged messages under their packet identifiers. One goroutine owns it.
//
// Spec: MQTT 5.0 §4.3, §4.4, §4.9.
type outbox struct {
	alarmed bool // AlarmDown is raised because all messages are refused

	b       *bridge
	sources *sources
	journal journal
	ids     packetIDs
	search  search
	holds   holds

	items []*item // read from the sources, and not yet trimmed
	bytes int     // of their messages
	next  int     // items before this index are in flight or finished

	limit  int          // of bytes, see reserve
	memory *ledger.Hold // nil outside a tenant

	link     *link   // nil between connections
	inFlight int     // items with that flag
	finished int     // items that have finished since the last trim
	releases []*item // PUBREL is due once the journal is saved
}

// link is what the outbox needs of a connection.
type link struct {
	send   func(packet.Packet)
	room   func() bool // more output may be queued
	limits limits
	window int  // messages in flight
	noEcho bool // the remote broker does not return messages of this connection
	// healthy is set once the remote broker has answered a packet after CONNECT.
	healthy bool
}

// phase is the progress of an item.
type phase uint8

const (
	unsent   phase = iota
	sent           // PUBLISH may have reached the remote broker
	received       // PUBREC has arrived; PUBREL is repeated, not PUBLISH
	finished
)

// item is an entry on its way to the remote broker.
type item struct {
	spool.Entry         // zero if only a PUBREL is due, see journal
	from        *source // nil likewise
	pattern     *Topic  // nil if none matches any more
	topic       string  // at the remote broker

	phase    phase
	qos      mqtt.QoS
	id       uint16    // packet identifier, 0 = none
	inFlight bool      // sent on the current connection, and not finished
	waitsAt  time.Time // since when its acknowledgement is due
	rejected string    // why it becomes a dead letter
	pubacked bool      // the remote broker has accepted it with QoS 1
	passed   bool      // a later message of its topic was acknowledged first
	suspicion

	hold *hold // of its topic; nil if there is none, or the item is finished
	kept bool  // it is finished, but its entry waits in a hold
}

// Limits of the entries that an outbox keeps in memory. It reads at least one.
const (
	maxItems = 2 * maxInFlight
	maxBytes = 16 << 20
)

func newOutbox(b *bridge, store stateStore, spools []*spool.Spool) *outbox {
	return &outbox{b: b, limit: b.pageBytes(),
		sources: newSources(spools, spool.ConsumerConfig{Mountpoint: b.spec.mountpoint()}), journal: journal{store: store, key: b.journalKey()}}
}

// load reads the journal and the held topics.
func (o *outbox) load() error {
	held, err := o.journal.store.LoadState(o.b.holdsKey())
	if err != nil {
		return err
	}
	o.holds.maxBytes = o.b.holdsBytes()
	o.holds.restore(held)
	orphans, err := o.journal.load()
	for _, id := range orphans {
		it := &item{phase: received, qos: mqtt.ExactlyOnce, id: id}
		o.items = append(o.items, it)
		o.ids.assign(it)
	}
	for _, r := range o.journal.restored {
		o.ids.reserve(r.id)
	}
	return err
}

// close removes the finished entries from the spools. If that fails, they are sent again later.
func (o *outbox) close() {
	_ = o.trim()
	o.sources.close()
	o.memory.Close()
	o.clearAlarm()
	o.b.setAside.Store(0)
}

// connected starts a connection. sessionMayExist is false if the remote broker has no packet identifiers in use.
func (o *outbox) connected(l *link, sessionMayExist bool) {
	o.link, o.next = l, 0
	if !sessionMayExist {
		o.republish()
	}
	o.ids.connected(sessionMayExist)
	l.window = o.search.limit(l.window)
	if slices.ContainsFunc(o.items, func(it *item) bool { return it.phase == sent && it.cuts > 0 }) {
		l.send(&packet.Pingreq{}) // see link.healthy
	}
}

// republish makes the QoS 2 messages that wait for PUBCOMP start again with PUBLISH. Some brokers, such as Mosquitto,
// deliver a message only at PUBREL, and lose it with the session.
func (o *outbox) republish() {
	for _, it := range o.items {
		if it.phase == received && it.from != nil {
			it.phase, o.journal.dirty = sent, true
		}
	}
	for k, r := range o.journal.restored {
		if r.phase == received {
			o.journal.restored[k], o.journal.dirty = record{sent, r.id}, true
		}
	}
}

// disconnected ends a connection. If a message may have caused that, suspect is true, and the returned error may name it.
func (o *outbox) disconnected(err error, suspect bool) error {
	var flying []*item
	for _, it := range o.items {
		if it.inFlight && it.phase == sent {
			flying = append(flying, it)
		}
		it.inFlight = false
	}
	o.setInFlight(0)
	o.releases = nil
	if suspect && len(flying) > 0 {
		err = o.blame(flying, err)
		flying[0].from.Fail(err.Error())
	}
	o.link = nil
	_ = o.trim() // the next connection tries again
	o.charge()
	return err
}

func (o *outbox) setInFlight(n int) {
	o.inFlight = n
	o.b.inFlight.Store(int64(n))
}

// hasRoom reports whether a further page of entries may be read.
func (o *outbox) hasRoom() bool {
	return len(o.items) <= maxItems/2+o.link.window/2 && o.freeBytes() > 0
}

func (o *outbox) newItem(src *source, e spool.Entry) *item {
	it := &item{Entry: e, from: src}
	it.pattern, it.topic = matchOut(o.b.topics, e.Message.Topic)
	if it.pattern != nil {
		it.qos = it.pattern.QoS
	}
	return it
}

// fill reads entries while there is room for them.
func (o *outbox) fill() error {
	for held := false; !held && o.hasRoom() && !o.holds.full(); {
		src, page, err := o.sources.read(maxItems-len(o.items), o.freeBytes())
		if err != nil {
			return fmt.Errorf("bridge: reading the spool: %w", err)
		}
		if src == nil {
			for _, r := range o.journal.dropRestored() { // their entries were purged
				o.ids.unreserve(r.id)
			}
			o.holds.loading = false
		}
		if len(page) == 0 {
			return nil
		}
		for _, e := range page {
			it := o.newItem(src, e)
			o.journal.restore(it)
			if it.id != 0 {
				o.ids.assign(it)
			}
			if h := o.holds.find(it.topic); h != nil && it.phase == unsent {
				o.holds.put(h, it.position())
				held = true // it takes no room, so the loop would not end for a long backlog
				signal(o.sources.ready)
				continue
			}
			o.attach(it)
			if it.phase == finished {
				o.finished++
			}
			o.items, o.bytes = append(o.items, it), o.bytes+e.Message.Size()
		}
	}
	return nil
}

// flush sends what the window permits.
func (o *outbox) flush(now time.Time) error {
	o.reserve()
	defer o.charge()
	if err := o.reload(now); err != nil {
		return err
	}
	if err := o.fill(); err != nil {
		return err
	}
	batch := o.nextBatch(now)
	o.b.setAside.Store(int64(o.holds.waiting))
	if err := o.journal.save(o.items); err != nil {
		return err
	}
	for _, it := range o.releases {
		o.link.send(&packet.Pubrel{PacketID: it.id})
	}
	o.releases = o.releases[:0]
	for _, it := range batch {
		o.transmit(it, now)
	}
	if stalled := o.freeBytes() <= 0 && o.items[0].phase == finished; o.finished < trimAfter && !stalled {
		return nil
	}
	signal(o.sources.ready) // there will be room for more
	return o.trim()
}

// nextBatch selects the items to send, and gives them packet identifiers.
func (o *outbox) nextBatch(now time.Time) (batch []*item) {
	for o.link.room() && o.inFlight < o.link.window {
		it, alone := o.pick()
		if it == nil {
			break
		}
		if it.phase != received && !o.admit(it, now) {
			continue
		}
		if it.passed && it.phase != received {
			o.repeatAfter(it)
		}
		if it.qos > mqtt.AtMostOnce {
			if it.id == 0 && !o.ids.allocate(it, o.link.send) {
				break
			}
			o.journal.dirty = o.journal.dirty || it.qos == mqtt.ExactlyOnce && it.phase == unsent
			it.inFlight, it.waitsAt = true, now
			o.setInFlight(o.inFlight + 1)
		} else {
			o.finish(it)
		}
		batch = append(batch, it)
		if alone && it.inFlight {
			break
		}
	}
	return batch
}

// repeatAfter queues the QoS 1 messages again that have passed an item of their topic, so that the newest one arrives
// last. They are still in the spool, because the item precedes them.
func (o *outbox) repeatAfter(first *item) {
	first.passed = false
	for _, it := range o.items[slices.Index(o.items, first)+1:] {
		if it.pubacked && it.topic == first.topic {
			it.phase, it.pubacked, it.suspicion = sent, false, suspicion{}
			o.attach(it)
		}
	}
}

// pick returns the next item to send, or nil. alone is true if no other message may be in flight with it.
func (o *outbox) pick() (it *item, alone bool) {
	for o.next < len(o.items) && (o.items[o.next].inFlight || o.items[o.next].phase == finished) {
		o.next++
	}
	if o.search.probe != nil && o.search.probe.inFlight || o.next == len(o.items) {
		return nil, false
	}
	if it = o.items[o.next]; it.phase == received || !it.suspected() {
		return it, false
	}
	if o.inFlight > 0 || !o.link.healthy {
		return nil, false
	}
	o.search.probe = o.probeFor(it)
	return o.search.probe, true
}

// admit reports whether an item is to be sent. If not, it finishes it.
func (o *outbox) admit(it *item, now time.Time) bool {
	m, limits := it.Message, &o.link.limits
	switch {
	case it.hold.precedes(it.position()) && it.mayWait():
		o.setAside(it)
	case it.pattern == nil || it.topic == "":
		o.reject(it, "its topic matches no outgoing pattern")
	case o.b.wouldLoop(m):
		o.b.history.looped.Add(1)
		o.finish(it)
	case it.phase == unsent && m.Expired(now):
		o.b.drop(m.Topic, "it has expired")
		o.finish(it)
	case len(it.topic) > math.MaxUint16:
		o.reject(it, "its topic name is too long with the prefix")
	default:
		it.qos = min(it.qos, limits.qos)
		p := o.publish(it, now)
		if size := p.Size(mqtt.Version(o.b.spec.Version)); limits.packet > 0 && size > limits.packet {
			o.reject(it, fmt.Sprintf("it exceeds the maximum packet size of the remote broker, %d bytes", limits.packet))
		} else if o.search.isRefused(it, now, o.sources.retries()) {
			o.reject(it, "the remote broker has just closed the connection for a message with this topic that was no larger")
		} else {
			return true
		}
	}
	return false
}

// publish returns the packet of an item.
func (o *outbox) publish(it *item, now time.Time) packet.Publish {
	m := it.Message
	p := packet.Publish{Topic: it.topic, QoS: it.qos, Payload: m.Payload, Properties: o.b.addMark(m.Properties),
		Retain: m.Retain && it.pattern.Retain && o.link.limits.retain}
	if it.qos > mqtt.AtMostOnce {
		p.PacketID, p.Dup = it.id, it.phase == sent
	}
	if !m.Expires.IsZero() { // [MQTT-3.3.2-6]
		p.HasMessageExpiry, p.MessageExpiry = true, m.ExpiryInterval(now)
	}
	return p
}

func (o *outbox) transmit(it *item, now time.Time) {
	if it.phase == received {
		o.link.send(&packet.Pubrel{PacketID: it.id})
		return
	}
	p := o.publish(it, now)
	if it.phase == unsent {
		it.phase = sent
	}
	if back, _ := matchIn(o.b.topics, it.topic); back != nil && o.b.echoed(back, o.link.noEcho) {
		o.b.echoes.sent(p.Topic, p.Payload, now, o.b.echoLimit)
	}
	o.link.send(&p)
	o.b.history.out[p.QoS].Add(1)
}

// acknowledged handles PUBACK, PUBREC or PUBCOMP. An error ends the connection.
//
// Spec: MQTT 5.0 §4.3, §4.13; MQTT 3.1.1 §4.8.
func (o *outbox) acknowledged(t packet.Type, a packet.Ack, now time.Time) error {
	if t == packet.TypePubcomp && o.ids.released(a.PacketID) {
		return nil
	}
	it := o.ids.inUse[a.PacketID]
	if it == nil || !it.inFlight {
		return nil // it belongs to an earlier connection
	}
	switch {
	case it.qos == mqtt.AtLeastOnce && t == packet.TypePuback:
	case it.qos == mqtt.ExactlyOnce && (t == packet.TypePubrec || t == packet.TypePubcomp && it.phase == received):
	default:
		return mqtt.Errorf("bridge: acknowledge", mqtt.ProtocolError, "%s for packet identifier %d, a message of QoS %d", t, a.PacketID, it.qos)
	}
	progress(o.items, it, now)
	switch {
	case t == packet.TypePubcomp:
		o.ids.confirm(it.id)
		o.finish(it)
	case it.phase == received: // a repeated PUBREC
	case isPermanent(a.Code):
		o.reject(it, "the remote broker refused it: "+withReason(a.Code, a.ReasonString))
	case a.Code.IsError():
		o.refusedForNow(it, a, now)
	case t == packet.TypePubrec:
		o.accepted(it)
		it.phase, it.waitsAt, o.journal.dirty = received, now, true
		o.releases = append(o.releases, it)
	case it.hold.precedes(it.position()): // it is repeated, so that the newest message arrives last
		o.accepted(it)
		o.setAside(it)
	default:
		o.accepted(it)
		it.pubacked = true
		o.finish(it)
	}
	return nil
}

// isPermanent reports whether a reason code refuses a message for good.
func isPermanent(code mqtt.ReasonCode) bool {
	return code == mqtt.NotAuthorized || code == mqtt.TopicNameInvalid || code == mqtt.PayloadFormatInvalid || code == mqtt.PacketTooLarge
}

// overdue returns an error if the oldest message in flight has waited too long for its acknowledgement.
func (o *outbox) overdue(now time.Time) error {
	for _, it := range o.items {
		if !it.inFlight {
			continue
		}
		limit := o.b.set.timing.Ack
		if it.phase == sent { // time to transmit it, at about 1 kB/s
			limit += limit * time.Duration(len(it.Message.Payload)/largeMessage)
		}
		if now.Sub(it.waitsAt) > limit {
			return &closed{code: mqtt.UnspecifiedError, text: fmt.Sprintf("the remote broker has not acknowledged a message within %s", limit)}
		}
		break
	}
	return nil
}

// reject finishes an item as a dead letter.
func (o *outbox) reject(it *item, why string) {
	it.rejected = why
	o.finish(it)
	o.b.noteDeadLetter(it.Message.Topic, why)
}

func (o *outbox) finish(it *item) {
	if it.inFlight {
		o.setInFlight(o.inFlight - 1)
	}
	o.ids.free(it)
	if it.hold != nil {
		o.holds.release(it.hold, it.position(), !it.kept)
		signal(o.sources.ready) // the next message of its topic may be due
	}
	it.phase, it.inFlight, it.hold = finished, false, nil
	o.finished++
}

// Finished entries are trimmed when there are trimAfter of them, when they keep further ones out, or after trimDelay.
const (
	trimAfter = 256
	trimDelay = 20 * time.Millisecond
)

// trim removes the finished items at the front from memory and from their spools.
func (o *outbox) trim() error {
	if err := o.saveHolds(); err != nil {
		return err
	}
	for len(o.items) > 0 && o.items[0].phase == finished {
		src, n, bytes := o.items[0].from, 0, 0
		for ; n < len(o.items) && o.items[n].phase == finished && o.items[n].from == src; n++ {
			if it := o.items[n]; src != nil {
				bytes += it.Message.Size()
				if it.rejected != "" {
					src.Reject(it.Entry, it.rejected)
				} else if !it.kept {
					src.Ack(it.Entry)
				}
			}
		}
		if src == nil {
			o.journal.dirty = true
		} else if err := src.Commit(); err != nil {
			src.Fail(err.Error())
			return fmt.Errorf("bridge: %w", err)
		}
		clear(o.items[:n])
		o.items, o.bytes, o.next = o.items[n:], o.bytes-bytes, max(0, o.next-n)
	}
	o.finished = 0 // not after an error, so that the next connection tries again
	return nil
}
