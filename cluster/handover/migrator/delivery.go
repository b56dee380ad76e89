package migrator

import (
	"encoding/binary"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// DeliveryOf returns origin and number of a message that was routed here, or zeros if it has no other delivery.
func (m *Migrator) DeliveryOf(msg *mqtt.Message, d mqtt.Delivery) (c migration.Delivery) {
	if d.Share == nil {
		c.Origin, c.Number = m.node.Number(msg)
	}
	return c
}

// AcceptsDelivery implements registry.Transit.
func (s *session) AcceptsDelivery(msg *mqtt.Message, d mqtt.Delivery) bool {
	if d.QoS == mqtt.AtMostOnce { // it is never passed on
		return true
	}
	m, c := s.migrator, s.migrator.DeliveryOf(msg, d)
	m.mu.Lock()
	defer m.mu.Unlock()
	s.last = (recordedDelivery{Delivery: c})
	if s.replacing > 0 {
		return true
	}
	if s.arriving && s.state.Copying && !s.state.Left {
		return false
	}
	decided := s.decide(c)
	s.last = recordedDelivery{Delivery: decided.Delivery, afterRelease: decided.to != m.node.Self}
	return decided.to == m.node.Self || decided.to != 0 && !s.arriving // a session that is about to leave takes the message along
}

// Queued implements registry.Transit.
func (s *session) Queued(it mqtt.Queued) {
	s.locked(func() {
		if s.recordingDeliveries && it.Number != 0 {
			s.last.Queued = it
			s.record(s.last)
		}
	})
}

// recordedBytes is about the memory of a recordedDelivery without its message.
const recordedBytes = 200

// record keeps a delivery for the next owner. If a tenant has no room for it, the migration starts again, and copies these messages
// with the queue. Called with the lock held.
func (s *session) record(x recordedDelivery) {
	m := s.migrator
	if s.recordedMemory == nil && m.node.Registry.Tenants.Of(s.key.Mountpoint) != nil {
		s.recordedMemory = m.recording.Hold(ledger.Mountpoint(s.key.Mountpoint))
	}
	s.recorded = append(s.recorded, x)
	if size := int64(x.Message.Size() + recordedBytes); s.recordedMemory.Size()+size <= smallQueue { // ordinary traffic always fits
		s.recordedMemory.Charge(size)
	} else if s.recordedMemory.Reserve(size) != nil {
		m.applyEffects(s.name, m.machine.Restart(s.name))
	}
}

// stopRecording returns the recorded deliveries, and forgets them. Called with the lock held.
func (s *session) stopRecording() (recorded []recordedDelivery) {
	s.recordedMemory.Close()
	recorded, s.recorded, s.recordedMemory, s.recordingDeliveries = s.recorded, nil, nil, false
	return recorded
}

// Busy implements registry.Transit.
func (s *session) Busy() (is bool) {
	s.locked(func() {
		is = s.busy()
		s.reportedBusy = s.reportedBusy || is
	})
	return is
}

// Ended implements registry.Transit.
func (s *session) Ended(fresh bool) {
	s.locked(func() {
		switch {
		case s.state.Left || s.arriving:
		case fresh:
			s.migrator.applyEffects(s.name, s.migrator.machine.End(s.name))
		default:
			s.migrator.applyEffects(s.name, s.migrator.machine.Remove(s.name))
		}
	})
}

// Forward implements registry.Transit. Members that have a link to the new owner send messages of QoS 0 there, too; the
// others count them as dropped.
func (s *session) Forward(now time.Time, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	m := s.migrator
	p := forwardHeader{Delivery: m.DeliveryOf(msg, d)}.of(d)
	var to membership.Node
	var replaced bool
	s.locked(func() {
		p.generation, replaced = s.generation, s.replacing > 0
		decided := s.decide(p.Delivery)
		p.Delivery, to = decided.Delivery, decided.to
	})
	if d.Share != nil && (d.QoS == mqtt.AtMostOnce || to != m.node.Self && m.members.Peer(to) == nil) { // another member of the group gets it
		return false
	}
	m.node.Metrics.DeliveriesHandedOver.Inc(1)
	switch {
	case d.QoS == mqtt.AtMostOnce:
	case replaced:
		m.Salvage(now, s.name, p.generation, p.Delivery, msg, d, b)
	case to != 0 && to != m.node.Self:
		m.pass(now, to, s.name, p, msg, d, b)
	case to != 0 && p.Number == 0: // the session is here again, and gets other messages itself
		flushAfter(b, m.deliver(now, s.name, p, msg, d, b))
	}
	return true
}

// flushAfter flushes a client, if not nil, after the commit of b.
func flushAfter(b *store.Batch, c *registry.Client) {
	if c != nil {
		b.Then(func(error) { go c.Flush(time.Now()) })
	}
}

// forwardHeader describes a message that is forwarded for one session. It is the Note of a peer.Address, which is empty for a
// message that an operator has moved:
//
//	generation | origin | number | earlier owner | its migration | flags 1 | [share name, filter] | subscription identifier | [orphaned]
type forwardHeader struct {
	migration.Delivery
	generation gossip.Clock // of the session that the message was sent to
	salvaged   bool         // it has not taken the paths of package migration
	operator   bool
	separate   bool            // see mqtt.Delivery.Separate
	share      *mqtt.Share     // the group whose other members get the message if the session ends
	id         uint32          // subscription identifier
	orphaned   int64           // remainder.Orphaned, of an orphan from a node that leaves; else 0
	from       membership.Node // the node that has sent it, if any; not part of the note
	rerouted   bool            // see reroute; not part of the note
}

// Flags of a note.
const (
	noteSalvaged = 1 << iota
	noteShared
	noteSeparate
	noteOrphaned
)

// of returns p for a delivery that the session was to get.
func (p forwardHeader) of(d mqtt.Delivery) forwardHeader {
	p.separate, p.share, p.id, p.operator = d.Separate, d.Share, d.SubscriptionID, p.operator || d.Moved
	return p
}

// delivery is the inverse of of. It takes QoS and Retain from d.
func (p forwardHeader) delivery(d mqtt.Delivery) mqtt.Delivery {
	return mqtt.Delivery{QoS: d.QoS, Retain: d.Retain, Separate: p.separate, Moved: p.operator, Share: p.share, SubscriptionID: p.id}
}

func (p forwardHeader) address(client string) peer.Address {
	return peer.Address{Kind: peer.Passed, Session: client, Note: p.note()}
}

func (p *forwardHeader) note() string {
	if p.operator {
		return ""
	}
	var b []byte
	for _, n := range [...]uint64{uint64(p.generation), uint64(p.Origin), p.Number, uint64(p.By.Node), p.By.ID} {
		b = binary.AppendUvarint(b, n)
	}
	flags := byte(0)
	if p.salvaged {
		flags = noteSalvaged
	}
	if p.separate {
		flags |= noteSeparate
	}
	if p.orphaned != 0 {
		flags |= noteOrphaned
	}
	if p.share == nil {
		b = append(b, flags)
	} else {
		b = format.AppendBytes(format.AppendBytes(append(b, flags|noteShared), p.share.Name), p.share.Filter)
	}
	b = binary.AppendUvarint(b, uint64(p.id))
	if p.orphaned != 0 {
		b = binary.AppendUvarint(b, uint64(p.orphaned))
	}
	return string(b)
}

func parseForwardHeader(note string) (p forwardHeader) {
	r := format.Read([]byte(note))
	p.generation, p.Origin, p.Number = gossip.Clock(r.Uvarint()), membership.Node(r.Uvarint()), r.Uvarint()
	p.By = migration.Former{Node: membership.Node(r.Uvarint()), ID: r.Uvarint()}
	flags := r.Byte()
	p.salvaged = flags&noteSalvaged != 0
	if flags&noteShared != 0 {
		p.share = &mqtt.Share{Name: r.String(), Filter: r.String()}
	}
	p.separate, p.id = flags&noteSeparate != 0, uint32(r.Uvarint())
	if flags&noteOrphaned != 0 {
		p.orphaned = int64(r.Uvarint())
	}
	if !r.Complete() {
		return forwardHeader{operator: true}
	}
	return p
}

// pass adds a message for a session of another node to b.
func (m *Migrator) pass(now time.Time, to membership.Node, client string, p forwardHeader, msg *mqtt.Message, d mqtt.Delivery,
	b *store.Batch) {
	if !m.members.Pass(now, to, p.address(client), msg, d, b) {
		m.reroute(now, client, p, msg, d, b)
	}
}

// reroute takes a message for a node that has been removed, as Redirect takes those in its handoff queue. Called without a lock.
func (m *Migrator) reroute(now time.Time, client string, p forwardHeader, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	switch {
	case (p.orphaned != 0 || m.lostOwner(client, p)) && m.keepOrphan(client, p.generation, p.orphaned, msg, p.delivery(d), b):
	case p.rerouted:
		m.drop(now, client, p, msg, b)
	default:
		p.By, p.salvaged, p.rerouted = migration.Former{}, !p.operator, true
		flushAfter(b, m.deliver(now, client, p, msg, d, b))
	}
}

// drop takes a message for a session that has ended, or no longer wants it. One for a share group goes to another member
// in the commit of b. Others are counted as dropped. Called without a lock.
//
// Spec: MQTT 5.0 §4.8.2.
func (m *Migrator) drop(now time.Time, client string, p forwardHeader, msg *mqtt.Message, b *store.Batch) {
	key := format.ParseSession(client)
	if p.share == nil {
		m.node.Metrics.DeliveriesMade.Inc(1)
		m.node.Registry.Dropped(key, msg, mqtt.DropSessionEnded)
		return
	}
	m.leaveGroup(client, *p.share)
	it := mqtt.Queued{Message: msg, Delivery: mqtt.Delivery{QoS: msg.QoS, Share: p.share}}
	flush := m.node.Registry.Migrations().PassOnShared(now, key, []mqtt.Queued{it}, b)
	b.Then(func(error) { go flush() })
}

// leaveGroup removes the subscribers that stand in for a session from a share group, because they would bring a message
// back to drop. One that forwards to the next owner stays.
func (m *Migrator) leaveGroup(client string, group mqtt.Share) {
	m.mu.Lock()
	s, key := m.sessions[client], format.ParseSession(client)
	forwards := s != nil && s.state.Left && s.replacing == 0
	m.mu.Unlock()
	m.node.Router.Members(key.Mountpoint, group, func(member router.Subscriber) {
		c, isClient := member.(*registry.Client)
		if member.Key() == key && !(isClient && (forwards || c == m.node.Registry.Get(key))) {
			m.node.Router.Unsubscribe(key.Mountpoint, mqtt.Subscription{ShareName: group.Name, Filter: group.Filter}, member)
		}
	})
}

// deliver gives a message that was passed on to its session, or passes it further. It returns a client that needs a
// flush. Called without a lock.
func (m *Migrator) deliver(now time.Time, client string, p forwardHeader, msg *mqtt.Message, d mqtt.Delivery,
	b *store.Batch) (flush *registry.Client) {
	m.node.Router.Routing(format.ParseSession(client).Mountpoint, func() { // the next node may be removed meanwhile
		flush = m.deliverOrPass(now, client, p, msg, d, b)
	})
	return flush
}

func (m *Migrator) deliverOrPass(now time.Time, client string, p forwardHeader, msg *mqtt.Message, d mqtt.Delivery,
	b *store.Batch) (flush *registry.Client) {
	claim, self := m.table.Lookup(client), m.node.Self
	c, old := p.Delivery, p.salvaged || !p.operator && p.generation != claim.Generation
	switch {
	case claim.Node == 0 && m.lostOwner(client, p) && m.KeepOrphan(client, p.generation, msg, p.delivery(d), b):
		return nil
	case claim.Node == 0 && m.table.Lookup(client).Node != 0: // its owner has just rejoined
		return m.deliverOrPass(now, client, p, msg, d, b)
	case !old:
	case hasEnded(claim, p.generation):
		m.drop(now, client, p, msg, b)
		return nil
	case claim.Node != self:
		m.pass(now, claim.Node, client, p, msg, d, b)
		return nil
	default: // the paths of this generation do not apply
		c = migration.Delivery{}
	}
	due := p.operator || !old && p.Number != 0
	var to membership.Node
	taken := false
	how := p.delivery(d)
	flush, found := m.node.Registry.Migrations().DeliverForwarded(now, format.ParseSession(client), msg, how, b, func(wanted bool) (bool, func()) {
		m.mu.Lock()
		defer m.mu.Unlock()
		to, taken = m.takeForwarded(client, c, wanted || due)
		if !taken || !m.machine.Late(client, p.from, c) {
			return taken, nil
		}
		holder := m.get(client).backlog.Reserved()
		if holder.Node != self {
			return true, nil
		}
		return true, func() { m.keepLate(&remainder{Client: client, ID: holder.ID, Epoch: Epoch(claim.Facts)}, msg, how, b) }
	})
	if !found {
		m.mu.Lock()
		to, _ = m.takeForwarded(client, c, false)
		m.mu.Unlock()
	}
	if to == 0 && c.Number == 0 { // this node has forgotten the session, and there is no other delivery
		to = claim.Node
	}
	if !taken && (to == self || to == 0) && m.table.Lookup(client).Stamp != claim.Stamp { // it may have been replaced meanwhile
		return m.deliver(now, client, p, msg, d, b)
	}
	if !taken && (to == self || to == 0 && (p.share != nil || p.operator)) {
		m.drop(now, client, p, msg, b)
	} else if !taken && to != 0 {
		m.pass(now, to, client, p, msg, d, b)
	} else if !taken && c.Number != 0 {
		m.awaitSteps(client, b)
	}
	return flush
}

// awaitSteps makes b wait for the pending entries of a session. The state machine is ahead of the store, and a delivery
// that it has discarded may count again after a restart. Its sender must keep it until then.
func (m *Migrator) awaitSteps(client string, b *store.Batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.sessions[client]; s != nil && (s.working || s.failed) {
		done := b.AddDependency()
		s.push(step{do: func(w *worker) { done(w.settle()) }})
	}
}

// takeForwarded returns the node that is to have such a message, 0 if another delivery counts. taken says that the
// registry's session takes it, which must have asked for it. One that is about to leave, or to be abandoned, takes it
// along. Called with the lock held.
func (m *Migrator) takeForwarded(client string, c migration.Delivery, wanted bool) (to membership.Node, taken bool) {
	s := m.sessions[client]
	to = m.machine.Take(client, &c)
	if s == nil {
		return to, to != 0 && wanted
	}
	if s.replacing > 0 && (!s.arriving || s.granted) {
		to = m.node.Self
	}
	taken = wanted && (to == m.node.Self || to != 0 && !s.arriving)
	if taken {
		s.last = recordedDelivery{Delivery: c, afterRelease: to != m.node.Self}
	}
	return to, taken
}

// Addressed is peer.Links.Addressed.
func (m *Migrator) Addressed(now time.Time, from membership.Node, to peer.Address, msg *mqtt.Message,
	b *router.Batch) error {
	if to.Kind == peer.Passed {
		d, p := mqtt.Delivery{QoS: msg.QoS, Retain: msg.Retain}, parseForwardHeader(to.Note)
		p.from = from
		if p.orphaned != 0 && m.keepPassed(to.Session, p, msg, &b.Store) {
			return nil
		}
		if c := m.deliver(now, to.Session, p, msg, d, &b.Store); c != nil {
			b.AddFlush(c)
		}
		return nil
	}
	control, err := migration.ParseMessage(msg.Payload)
	if err != nil {
		return err
	}
	isMark := control.Type == migration.Mark || control.Type == migration.Return
	switch {
	case control.Type == migration.Fetched:
		m.fetched(control, &b.Store)
		return nil
	case control.Type == migration.Released && m.table.Lookup(control.Client).Node == from && !m.knows(control.Client):
		m.dismiss(from, control, &b.Store)
		return nil
	}
	done := b.Store.AddDependency() // the other node keeps the message until its effects are stored
	m.mu.Lock()
	defer m.mu.Unlock()
	if isMark && !m.machine.State(control.Client).Left {
		b.Store.Then(func(err error) { // the messages ahead of it are committed
			if err != nil {
				done(err)
			} else {
				m.node.Go(func() { m.receiveMark(from, control, done) })
			}
		})
		return nil
	}
	m.applyEffects(control.Client, m.machine.Receive(from, control))
	m.get(control.Client).push(step{do: func(w *worker) { done(w.settle()) }})
	return nil
}

// dismiss answers the Released for a session that was discarded here, if no ownership record tells the old owner so. A
// clean start that is in progress completes first: until its record exists, messages for it go by way of the old owner.
func (m *Migrator) dismiss(from membership.Node, msg *migration.Message, b *store.Batch) {
	done := b.AddDependency()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.get(msg.Client).push(step{do: func(w *worker) {
		if m.table.Lookup(msg.Client).Node == from {
			m.sendDurably(from, &migration.Message{Type: migration.Forget, Client: msg.Client, ID: msg.ID}, &w.batch)
		}
		done(w.settle())
	}})
}
