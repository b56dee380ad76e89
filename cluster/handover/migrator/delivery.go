package migrator

import (
	"encoding/binary"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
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
func (t *Migrator) DeliveryOf(m *mqtt.Message, d mqtt.Delivery) (c migration.Delivery) {
	if d.Share == nil {
		c.Origin, c.Number = t.node.Number(m)
	}
	return c
}

// AcceptsDelivery implements registry.Transit.
func (s *session) AcceptsDelivery(m *mqtt.Message, d mqtt.Delivery) bool {
	if d.QoS == mqtt.AtMostOnce { // it is never passed on
		return true
	}
	t, c := s.t, s.t.DeliveryOf(m, d)
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.last = (note{Delivery: c}); s.replacing > 0 {
		return true
	}
	if s.arriving && s.state.Copying && !s.state.Left {
		return false
	}
	x := s.decide(c)
	s.last = note{Delivery: x.Delivery, passed: x.to != t.node.Self}
	return x.to == t.node.Self || x.to != 0 && !s.arriving // a session that is about to leave takes the message along
}

// Queued implements registry.Transit.
func (s *session) Queued(it mqtt.Queued) {
	s.locked(func() {
		if s.noting && it.Number != 0 {
			s.last.Queued = it
			s.notes = append(s.notes, s.last)
		}
	})
}

// Busy implements registry.Transit.
func (s *session) Busy() (is bool) {
	s.locked(func() {
		is = s.busy()
		s.held = s.held || is
	})
	return is
}

// Ended implements registry.Transit.
func (s *session) Ended(fresh bool) {
	s.locked(func() {
		switch {
		case s.state.Left || s.arriving:
		case fresh:
			s.t.take(s.name, s.t.machine.End(s.name))
		default:
			s.t.take(s.name, s.t.machine.Remove(s.name))
		}
	})
}

// Forward implements registry.Transit. Members that have a link to the new owner send messages of QoS 0 there, too; the
// others count them as dropped.
func (s *session) Forward(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	t := s.t
	p := passed{Delivery: t.DeliveryOf(m, d)}.of(d)
	var to membership.Node
	var replaced bool
	s.locked(func() {
		p.generation, replaced = s.generation, s.replacing > 0
		x := s.decide(p.Delivery)
		p.Delivery, to = x.Delivery, x.to
	})
	if d.Share != nil && (d.QoS == mqtt.AtMostOnce || to != t.node.Self && t.members.Peer(to) == nil) { // another member of the group gets it
		return false
	}
	t.node.Metrics.DeliveriesHandedOver.Inc(1)
	switch {
	case d.QoS == mqtt.AtMostOnce:
	case replaced:
		t.Salvage(now, s.name, p.generation, p.Delivery, m, d, b)
	case to != 0 && to != t.node.Self:
		t.pass(now, to, s.name, p, m, d, b)
	case to != 0 && p.Number == 0: // the session is here again, and gets other messages itself
		flushAfter(b, t.deliver(now, s.name, p, m, d, b))
	}
	return true
}

// flushAfter flushes a client, if not nil, after the commit of b.
func flushAfter(b *store.Batch, c *registry.Client) {
	if c != nil {
		b.Then(func(error) { go c.Flush(time.Now()) })
	}
}

// passed describes a message that is passed on for one session. It is the Note of a peer.Address, which is empty for a
// message that an operator has moved:
//
//	generation | origin | number | earlier owner | its migration | flags 1 | [share name, filter] | subscription identifier
type passed struct {
	migration.Delivery
	generation gossip.Clock // of the session that the message was sent to
	salvaged   bool         // it has not taken the paths of package migration
	operator   bool
	separate   bool            // see mqtt.Delivery.Separate
	share      *mqtt.Share     // the group whose other members get the message if the session ends
	id         uint32          // subscription identifier
	from       membership.Node // the node that has sent it, if any; not part of the note
}

// Flags of a note.
const (
	noteSalvaged = 1 << iota
	noteShared
	noteSeparate
)

// of returns p for a delivery that the session was to get.
func (p passed) of(d mqtt.Delivery) passed {
	p.separate, p.share, p.id = d.Separate, d.Share, d.SubscriptionID
	return p
}

func (p passed) address(client string) peer.Address {
	return peer.Address{Kind: peer.Passed, Session: client, Note: p.note()}
}

func (p *passed) note() string {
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
	if p.share == nil {
		b = append(b, flags)
	} else {
		b = format.AppendBytes(format.AppendBytes(append(b, flags|noteShared), p.share.Name), p.share.Filter)
	}
	return string(binary.AppendUvarint(b, uint64(p.id)))
}

func parsePassed(note string) (p passed) {
	r := format.Read([]byte(note))
	p.generation, p.Origin, p.Number = gossip.Clock(r.Uvarint()), membership.Node(r.Uvarint()), r.Uvarint()
	p.By = migration.Former{Node: membership.Node(r.Uvarint()), ID: r.Uvarint()}
	flags := r.Byte()
	if p.salvaged = flags&noteSalvaged != 0; flags&noteShared != 0 {
		p.share = &mqtt.Share{Name: r.String(), Filter: r.String()}
	}
	p.separate, p.id = flags&noteSeparate != 0, uint32(r.Uvarint())
	if !r.Complete() {
		return passed{operator: true}
	}
	return p
}

// pass adds a message for a session of another node to b.
func (t *Migrator) pass(now time.Time, to membership.Node, client string, p passed, m *mqtt.Message, d mqtt.Delivery,
	b *store.Batch) {
	if x := t.members.Peer(to); x != nil {
		x.Pass(now, p.address(client), m, d, b)
	} else {
		t.drop(now, client, p, m, b)
	}
}

// drop takes a message for a session that has ended, or no longer wants it. One for a share group goes to another member
// in the commit of b. Others are counted as dropped. Called without a lock.
//
// Spec: MQTT 5.0 §4.8.2.
func (t *Migrator) drop(now time.Time, client string, p passed, m *mqtt.Message, b *store.Batch) {
	key := format.ParseSession(client)
	if p.share == nil {
		t.node.Metrics.DeliveriesMade.Inc(1)
		t.node.Registry.Dropped(key, m, mqtt.DropSessionEnded)
		return
	}
	t.leaveGroup(client, *p.share)
	it := mqtt.Queued{Message: m, Delivery: mqtt.Delivery{QoS: m.QoS, Share: p.share}}
	flush := t.node.Registry.Migrations().PassOnShared(now, key, []mqtt.Queued{it}, b)
	b.Then(func(error) { go flush() })
}

// leaveGroup removes the subscribers that stand in for a session from a share group, because they would bring a message
// back to drop. One that forwards to the next owner stays.
func (t *Migrator) leaveGroup(client string, group mqtt.Share) {
	t.mu.Lock()
	s, key := t.sessions[client], format.ParseSession(client)
	forwards := s != nil && s.state.Left && s.replacing == 0
	t.mu.Unlock()
	t.node.Router.Members(key.Mountpoint, group, func(x router.Subscriber) {
		c, isClient := x.(*registry.Client)
		if x.Key() == key && !(isClient && (forwards || c == t.node.Registry.Get(key))) {
			t.node.Router.Unsubscribe(key.Mountpoint, mqtt.Subscription{ShareName: group.Name, Filter: group.Filter}, x)
		}
	})
}

// deliver gives a message that was passed on to its session, or passes it further. It returns a client that needs a
// flush. Called without a lock.
func (t *Migrator) deliver(now time.Time, client string, p passed, m *mqtt.Message, d mqtt.Delivery,
	b *store.Batch) (flush *registry.Client) {
	claim, self := t.table.Lookup(client), t.node.Self
	c, old := p.Delivery, p.salvaged || !p.operator && p.generation != claim.Generation
	switch {
	case !old:
	case claim.Node == 0 || claim.Cleared > p.generation && p.generation != claim.Generation:
		t.drop(now, client, p, m, b)
		return nil
	case claim.Node != self:
		t.pass(now, claim.Node, client, p, m, d, b)
		return nil
	default: // the paths of this generation do not apply
		c = migration.Delivery{}
	}
	due := p.operator || !old && p.Number != 0
	var to membership.Node
	taken := false
	how := mqtt.Delivery{QoS: d.QoS, Retain: d.Retain, Separate: p.separate, Share: p.share, SubscriptionID: p.id}
	flush, found := t.node.Registry.Migrations().DeliverForwarded(now, format.ParseSession(client), m, how, b, func(wanted bool) (bool, func()) {
		t.mu.Lock()
		defer t.mu.Unlock()
		to, taken = t.takePassed(client, c, wanted || due)
		if !taken || !t.machine.Late(client, p.from, c) {
			return taken, nil
		}
		holder := t.get(client).backlog.Reserved()
		if holder.Node != self {
			return true, nil
		}
		return true, func() { t.keepLate(&remainder{Client: client, ID: holder.ID, Epoch: epochOf(claim)}, m, how, b) }
	})
	if !found {
		t.mu.Lock()
		to, _ = t.takePassed(client, c, false)
		t.mu.Unlock()
	}
	if to == 0 && c.Number == 0 { // this node has forgotten the session, and there is no other delivery
		to = claim.Node
	}
	if !taken && (to == self || to == 0) && t.table.Lookup(client).Stamp != claim.Stamp { // it may have been replaced meanwhile
		return t.deliver(now, client, p, m, d, b)
	}
	if !taken && (to == self || to == 0 && p.share != nil) {
		t.drop(now, client, p, m, b)
	} else if !taken && to != 0 {
		t.pass(now, to, client, p, m, d, b)
	} else if !taken && c.Number != 0 {
		t.awaitSteps(client, b)
	}
	return flush
}

// awaitSteps makes b wait for the pending entries of a session. The state machine is ahead of the store, and a delivery
// that it has discarded may count again after a restart. Its sender must keep it until then.
func (t *Migrator) awaitSteps(client string, b *store.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[client]; s != nil && (s.working || s.failed) {
		done := b.AddDependency()
		s.push(step{do: func(w *worker) { done(w.settle()) }})
	}
}

// takePassed returns the node that is to have such a message, 0 if another delivery counts. taken says that the
// registry's session takes it, which must have asked for it. One that is about to leave, or to be abandoned, takes it
// along. Called with the lock held.
func (t *Migrator) takePassed(client string, c migration.Delivery, wanted bool) (to membership.Node, taken bool) {
	s := t.sessions[client]
	to = t.machine.Take(client, &c)
	if s == nil {
		return to, to != 0 && wanted
	}
	if s.replacing > 0 && (!s.arriving || s.state.From == 0) {
		to = t.node.Self
	}
	if taken = wanted && (to == t.node.Self || to != 0 && !s.arriving); taken {
		s.last = note{Delivery: c, passed: to != t.node.Self}
	}
	return to, taken
}

// Addressed is peer.Links.Addressed.
func (t *Migrator) Addressed(now time.Time, from membership.Node, to peer.Address, m *mqtt.Message,
	b *router.Batch) error {
	if to.Kind == peer.Passed {
		d, p := mqtt.Delivery{QoS: m.QoS, Retain: m.Retain}, parsePassed(to.Note)
		p.from = from
		if c := t.deliver(now, to.Session, p, m, d, &b.Store); c != nil {
			b.AddFlush(c)
		}
		return nil
	}
	x, err := migration.ParseMessage(m.Payload)
	if err != nil {
		return err
	}
	isMark := x.Type == migration.Mark || x.Type == migration.Return
	switch owner := t.table.Lookup(x.Client).Node; {
	case x.Type == migration.Fetched:
		t.fetched(x, &b.Store)
		return nil
	case t.knows(x.Client):
	case isMark: // this node passes on nothing more, and the owner must not wait for it
		t.log(owner, x, &b.Store)
		return nil
	case x.Type == migration.Released && owner == from:
		t.dismiss(from, x, &b.Store)
		return nil
	}
	done := b.Store.AddDependency() // the other node keeps the message until its effects are stored
	t.mu.Lock()
	defer t.mu.Unlock()
	if isMark && !t.machine.State(x.Client).Left {
		b.Store.Then(func(err error) { // the messages ahead of it are committed
			if err != nil {
				done(err)
			} else {
				t.node.Go(func() { t.receiveMark(from, x, done) })
			}
		})
		return nil
	}
	t.take(x.Client, t.machine.Receive(from, x))
	t.get(x.Client).push(step{do: func(w *worker) { done(w.settle()) }})
	return nil
}

// dismiss answers the Released for a session that was discarded here, if no ownership record tells the old owner so. A
// clean start that is in progress completes first: until its record exists, messages for it go by way of the old owner.
func (t *Migrator) dismiss(from membership.Node, x *migration.Message, b *store.Batch) {
	done := b.AddDependency()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.get(x.Client).push(step{do: func(w *worker) {
		if t.table.Lookup(x.Client).Node == from {
			t.log(from, &migration.Message{Type: migration.Forget, Client: x.Client, ID: x.ID}, &w.b)
		}
		done(w.settle())
	}})
}

// recipient is a client of another node to which an operator moves messages. The commit that takes them from one
// session puts them into the handoff queue for the other.
type recipient struct {
	t    *Migrator
	p    *peer.Peer
	name string
}

// Elsewhere is registry.Deps.Elsewhere.
func (t *Migrator) Elsewhere(key mqtt.SessionKey) registry.Recipient {
	name := format.SessionName(key)
	if p := t.members.Peer(t.table.Lookup(name).Node); p != nil {
		return recipient{t, p, name}
	}
	return nil
}

// Room implements registry.Recipient.
func (r recipient) Room() bool { return r.p.HasRoom(format.ParseSession(r.name).Mountpoint) }

// Deliver implements registry.Recipient.
func (r recipient) Deliver(now time.Time, run *packet.Burst, d mqtt.Delivery, _ mqtt.Readiness,
	b *store.Batch) (n int, flush bool) {
	for i := range run.Count {
		r.t.pass(now, r.p.ID, r.name, passed{operator: true}, run.Message(i), d, b)
	}
	return run.Count, true
}

// Flush implements registry.Recipient.
func (r recipient) Flush(now time.Time) { r.p.Flush(now) }
