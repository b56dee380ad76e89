package router

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// Interest is what a subscription of this node needs from other nodes.
type Interest struct {
	QoS        mqtt.QoS
	Persistent bool // the session outlives its connection
}

// Announcer reports subscriptions of this node to other nodes.
type Announcer interface {
	// Subscribed is called when a subscription is added (before is nil), changed, or
	// removed (now is nil; sub has only filter and share name). It is called with the
	// client's lock held and must not block.
	Subscribed(key mqtt.SessionKey, sub mqtt.Subscription, before, now *Interest)
	// Hold keeps a route announced as a subscription would, until it is called again without held. It must not block.
	Hold(x Route, held bool)
}

// cluster is the part of the router for other nodes.
type cluster struct {
	announcer Announcer
	retained  Replicator
	ids       atomic.Uint64 // last message identifier
	removals  removals
}

// Join makes the router a part of a cluster. Messages get identifiers above lastID, which no other
// incarnation and no other node may use. It must be called before the first client connects.
func (r *Router) Join(a Announcer, retained Replicator, lastID uint64) {
	r.cluster = &cluster{announcer: a, retained: retained}
	r.cluster.ids.Store(lastID)
	r.routing.unnamed.waits = make(chan struct{}, 1)
	r.cluster.removals.filters, r.cluster.removals.pending = subtrie.NewHandle[*removal](), map[*mqtt.Ticket]*removal{}
}

// setID assigns consecutive identifiers to the messages of a burst of this node.
func (n *cluster) setID(burst *packet.Burst) {
	m, count := burst.Template, uint64(burst.Count)
	if m.ID == 0 {
		m.ID = n.ids.Add(count) - count + 1
	}
	burst.ID = m.ID
}

func interest(o subtrie.Options) *Interest {
	return &Interest{QoS: o.QoS, Persistent: o.Flags&subtrie.Persistent != 0}
}

func (n *cluster) subscribe(r *Router, mountpoint string, sub mqtt.Subscription, s Subscriber, persistent bool) {
	of, o := mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}, subtrie.OptionsOf(sub)
	if persistent {
		o.Flags |= subtrie.Persistent
	}
	var before *Interest
	if old, had := subtrie.Of(r.subs).Get(mountpoint, of, s); had {
		before = interest(old)
	}
	subtrie.Of(r.subs).Put(mountpoint, of, o, s)
	n.announcer.Subscribed(s.Key(), sub, before, interest(o))
}

func (n *cluster) unsubscribe(r *Router, mountpoint string, of mqtt.Share, s Subscriber) {
	if old, had := subtrie.Of(r.subs).Get(mountpoint, of, s); had && subtrie.Of(r.subs).Remove(mountpoint, of.Name, of.Filter, s) {
		n.announcer.Subscribed(s.Key(), mqtt.Subscription{ShareName: of.Name, Filter: of.Filter}, interest(old), nil)
	}
}

// HandoffSubscriber is a subscriber that can store a QoS 1 or 2 delivery in a handoff queue before sending
// it: another node.
type HandoffSubscriber interface {
	// Node returns the name of the node.
	Node() string
	// DeliverViaHandoff adds the delivery to b, after earlier ones of the same QoS. A QoS 2 delivery is sent
	// once b is committed. With admitted, the limits of the handoff queue do not apply. It does not block.
	DeliverViaHandoff(now time.Time, m *mqtt.Message, d mqtt.Delivery, admitted bool, b *store.Batch)
	// HasRoom reports whether the handoff queue is far from its limit for a mountpoint.
	HasRoom(mountpoint string) bool
	// Fits reports whether the handoff queue could take n QoS 1 or 2 deliveries of m that are like d. It does not keep m.
	Fits(m *mqtt.Message, d mqtt.Delivery, n int) bool
	admitter
}

// PublishViaHandoff is Publish for a message that no client sends again after a crash, such as a will:
// deliveries to other nodes are also stored in their handoff queues, as part of the batch. It is retained only if there is room now.
func (r *Router) PublishViaHandoff(now time.Time, m *mqtt.Message, b *Batch) (deliveries int) {
	burst := packet.Single(m)
	b.unchecked = true
	b.onDelivery = func(s Subscriber, d mqtt.Delivery) {
		if x, ok := s.(HandoffSubscriber); ok && d.QoS > mqtt.AtMostOnce {
			r.metrics.RouterMatchesRemote.Inc(1)
			x.DeliverViaHandoff(now, m, d, b.Checked && x.Refuses(m, d), &b.Store)
		} else if q, ok := s.(Queue); ok && b.Checked && d.QoS > mqtt.AtMostOnce && q.Refuses(m, d) {
			if q.DeliverAdmitted(now, m, d, &b.Store) {
				b.AddFlush(s)
			}
		} else if _, flush := s.Deliver(now, burst, d, mqtt.Offline, &b.Store); flush {
			b.AddFlush(s)
		}
	}
	defer func() { b.onDelivery, b.unchecked = nil, false }()
	deliveries = r.PublishBurst(now, burst, b)
	b.replicated = b.replicated || m.Retain && r.replicates(m.Topic)
	b.flushReplicated(r)
	return deliveries
}

// Route is the combined interest of another node's clients in a filter or share group.
type Route struct {
	Mountpoint string
	Of         mqtt.Share // without a name: a filter
	QoS        mqtt.QoS   // highest QoS granted
	Persistent bool       // a persistent session has such a subscription
	Online     uint32     // members of the share group that are connected, see Router.Online
	Roster     Roster
	// Subscriptions is, for a filter, the number of those of persistent sessions with QoS 1 or 2. It may be rounded down.
	Subscriptions uint32
}

// AddRoute adds or replaces a route to another node. It reports whether members of a share group have begun to take messages there.
// It keeps the strings of x only for a share group. Calls of AddRoute and RemoveRoute must not overlap.
func (r *Router) AddRoute(peer Subscriber, x Route) (began bool) {
	o := subtrie.Options{ID: x.Online + x.Subscriptions, QoS: x.QoS, Flags: subtrie.Remote | subtrie.RetainAsPublished}
	if x.Persistent {
		o.Flags |= subtrie.Persistent
	}
	if x.Online != 0 && x.Online != onlyStalled {
		old, _ := subtrie.Of(r.subs).Get(x.Mountpoint, x.Of, peer)
		began = old.ID == 0 || old.ID == onlyStalled
	}
	subtrie.Of(r.subs).Put(x.Mountpoint, x.Of, o, peer)
	r.setRoster(peer, x.Mountpoint, x.Of, x.Roster)
	return began
}

// RemoveRoute removes a route to another node.
func (r *Router) RemoveRoute(peer Subscriber, mountpoint string, of mqtt.Share) {
	subtrie.Of(r.subs).Remove(mountpoint, of.Name, of.Filter, peer)
	r.setRoster(peer, mountpoint, of, "")
}

// onlyStalled is the value of Route.Online for a node whose connected members are all stalled or have full queues.
const onlyStalled = 1 << 30

// Online returns Route.Online for a share group: the number of members that are connected to this node and take
// messages, or a special value if all connected ones have stopped taking them.
func (r *Router) Online(mountpoint string, of mqtt.Share) uint32 {
	return r.online(mountpoint, of, Subscriber.Readiness)
}

// EstimateOnline is Online for a caller that must not wait for the lock of a client. A member that is locked counts as busy.
func (r *Router) EstimateOnline(mountpoint string, of mqtt.Share) uint32 {
	return r.online(mountpoint, of, estimateReadiness)
}

func estimateReadiness(s Subscriber) mqtt.Readiness {
	client, is := s.(interface{ TryReadiness() (mqtt.Readiness, bool) })
	if !is {
		return s.Readiness()
	}
	if ready, ok := client.TryReadiness(); ok {
		return ready
	}
	return mqtt.Busy
}

func (r *Router) online(mountpoint string, of mqtt.Share, readiness func(Subscriber) mqtt.Readiness) (n uint32) {
	g, ok := subtrie.Of(r.subs).Group(mountpoint, of)
	if !ok {
		return 0
	}
	connected := false
	for i := range g.Members.Len() {
		if x := g.Members.At(i); x.Options.Flags&subtrie.Remote == 0 {
			ready := readiness(x.Subscriber)
			connected = connected || ready > mqtt.Offline
			if ready > mqtt.Stalled {
				n++
			}
		}
	}
	if n == 0 && connected {
		return onlyStalled
	}
	return n
}

// maxHops limits how often a message for a share group is forwarded between nodes, while members migrate.
// The subscription identifier of a delivery to another node carries the number of hops, and a pin.
const maxHops = 100

// Receive delivers a message from another node to the clients of this one: to one member of share,
// or to all subscribers if share is nil. If the share group has no online member, the message is
// forwarded to another node. hops counts how often it was forwarded before.
func (r *Router) Receive(now time.Time, m *mqtt.Message, share *mqtt.Share, from Subscriber, hops uint32,
	b *Batch) (deliveries int) {
	if share == nil {
		return r.ReceiveBurst(now, packet.Single(m), b)
	}
	defer r.routing.enter(m.Mountpoint).leave()
	if deliveries = r.receiveShared(now, m, share, from, hops, b); deliveries == 0 {
		r.awaitRemovals(m, b)
	}
	b.counts.deliveries += int64(deliveries)
	return deliveries
}

// ReceiveBurst delivers the messages of a burst from another node to all subscribers of this one. It
// returns the number of deliveries.
func (r *Router) ReceiveBurst(now time.Time, burst *packet.Burst, b *Batch) (deliveries int) {
	defer r.routing.enter(burst.Template.Mountpoint).leave()
	r.matchLocal(burst.Template, b)
	burst.Shared = len(b.result.Plain) > 1
	deliveries = r.plain(now, burst, b)
	r.awaitRemovals(burst.Template, b)
	b.counts.deliveries += int64(deliveries)
	return deliveries
}

// matchLocal finds the clients of this node that match m.
func (r *Router) matchLocal(m *mqtt.Message, b *Batch) {
	now := matched{r, m.Mountpoint, subtrie.Of(r.subs).Changes(), true}
	if b.matched == now && string(b.topic) == m.Topic {
		return
	}
	b.result.Reset()
	b.topic = append(b.topic[:0], m.Topic...)
	subtrie.Of(r.subs).Match(m.Mountpoint, m.Topic, &b.result)
	b.keepLocal()
	b.matched = now
}

// keepLocal removes other nodes from the result.
func (b *Batch) keepLocal() {
	here := b.result.Plain[:0]
	for _, x := range b.result.Plain {
		if x.Options.Flags&subtrie.Remote == 0 {
			here = append(here, x)
		}
	}
	clear(b.result.Plain[len(here):])
	b.result.Plain = here
}

func (r *Router) receiveShared(now time.Time, m *mqtt.Message, share *mqtt.Share, from Subscriber, hops uint32,
	b *Batch) int {
	g, ok := subtrie.Of(r.subs).Group(m.Mountpoint, *share)
	if !ok {
		return 0
	}
	return r.forwardShared(now, m, &g, from, hops, b)
}

// forwardShared delivers a message from another node to a member of a share group, here or at
// another node.
func (r *Router) forwardShared(now time.Time, m *mqtt.Message, g *subtrie.Group[Subscriber], from Subscriber,
	hops uint32, b *Batch) int {
	q := search{m: m, not: from, passedOn: hops&passedOnFlag != 0}
	to, ok := r.receivingMember(q, g, pin((hops&^passedOnFlag)>>hopBits), hops%(1<<hopBits))
	if !ok {
		return 0
	}
	d := r.shared(m, g, to)
	if to.Options.Flags&subtrie.Remote != 0 {
		d.SubscriptionID = hops + 1
	}
	if q.passedOn && m.QoS > mqtt.AtMostOnce && r.receivePassedOn(now, q, g, to, d, hops%(1<<hopBits), b) {
		return 1
	}
	b.matched = matched{} // it is that of another message, see tooWide
	return b.deliver(now, packet.Single(m), to.Subscriber, d, mqtt.Offline)
}

// receivingMember returns the member of a group, or the next node, for a message from the node q.not.
func (r *Router) receivingMember(q search, g *subtrie.Group[Subscriber], pinned pin, hops uint32) (subtrie.Match[Subscriber], bool) {
	from := q.not
	if s := r.Strategy(g.Share.Name); s != RoundRobin {
		if owner := r.receivedByKey(q.m, g, keySearch{strategy: s, pinned: pinned, not: from}, hops); owner.standing != absent {
			return owner.to, true
		}
	}
	// A forwarded message stays at a node with a member, so that it does not run in a
	// loop while all members are offline.
	q.policy = LocalOnly
	to, top := r.choose(q, g)
	q.policy = PreferLocal
	if hops == 0 || top == noMember && hops < maxHops {
		to, top = r.choose(q, g)
	}
	// The last member may have migrated to the sending node, or one there may have room.
	deadEnd := top == noMember || top == cutOff || top == wouldDrop && !q.passedOn && to.Options.Flags&subtrie.Remote != 0
	if deadEnd && hops < maxHops || top <= wouldDrop && q.passedOn && hops < min(maxHops, 2*otherNodes(g)) {
		q.not = nil
		to, top = r.choose(q, g)
	}
	if top == noMember {
		return to, false
	}
	return r.permittedMember(q.m, g, to, from, hops), true
}

// Barrier waits until the messages of some mountpoints that are being routed are delivered; without any, those of all. These include all
// with identifiers up to lastID, and later ones use the current routing table.
func (r *Router) Barrier(mountpoints ...string) (lastID uint64) {
	if r.cluster == nil {
		return 0
	}
	lastID = r.cluster.ids.Load() // a message that gets one during the wait is not waited for
	for _, mountpoint := range mountpoints {
		r.routing.of(mountpoint).wait()
	}
	if len(mountpoints) == 0 {
		r.routing.unnamed.wait()
		for _, s := range r.routing.named.Range {
			s.(*sections).wait()
		}
	}
	return lastID
}

// Routing calls f, for which Barrier waits as for a message of a mountpoint that is being routed. Calls may nest. f must not wait for a commit.
func (r *Router) Routing(mountpoint string, f func()) {
	if r.cluster != nil {
		defer r.routing.enter(mountpoint).leave()
	}
	f()
}

// IsRouting reports whether a message of a tenant is being routed.
func (r *Router) IsRouting(mountpoint string) bool {
	s := r.routing.of(mountpoint)
	return s.in[0].Load()+s.in[1].Load() > 0
}

// hasSections reports whether the routing of a mountpoint's messages is a section. Without a cluster, only IsRouting needs that.
func (r *Router) hasSections(mountpoint string) bool {
	return r.cluster != nil || r.isTenant(mountpoint)
}

func (r *Router) isTenant(mountpoint string) bool { return r.accountOf(mountpoint) != nil }

// accountOf returns the account of a tenant, or nil.
func (r *Router) accountOf(mountpoint string) *tenancy.Account {
	if mountpoint == "" || r.Account == nil {
		return nil
	}
	return r.Account(mountpoint)
}

// routing has the sections of each mountpoint, because a tenant decides how long its own last. Safe for concurrent use.
type routing struct {
	unnamed sections // of the default mountpoint
	named   sync.Map // of *sections; none is removed
}

func (x *routing) of(mountpoint string) *sections {
	if mountpoint == "" {
		return &x.unnamed
	}
	s, found := x.named.Load(mountpoint)
	if !found {
		s, _ = x.named.LoadOrStore(strings.Clone(mountpoint), &sections{waits: make(chan struct{}, 1)})
	}
	return s.(*sections)
}

// enter begins an operation for which Barrier waits.
func (x *routing) enter(mountpoint string) section { return x.of(mountpoint).enter() }

// sections counts running operations, so that wait can wait for those that have begun before
// (sleepable read-copy update, McKenney 2006). Safe for concurrent use.
type sections struct {
	phase atomic.Uint32
	in    [2]atomic.Int64
	waits chan struct{} // capacity 1; full while wait runs
}

// section is a running operation: the counter of its phase.
type section struct{ in *atomic.Int64 }

// enter begins an operation. The caller must call leave.
func (s *sections) enter() section {
	for {
		p := s.phase.Load() & 1
		s.in[p].Add(1)
		if s.phase.Load()&1 == p {
			return section{&s.in[p]}
		}
		s.in[p].Add(-1)
	}
}

func (s section) leave() { s.in.Add(-1) }

func (s *sections) wait() {
	s.waits <- struct{}{}
	defer func() { <-s.waits }()
	old := (s.phase.Add(1) - 1) & 1
	for spins := 0; s.in[old].Load() > 0; spins++ {
		if spins < 100 {
			runtime.Gosched()
			continue
		}
		time.Sleep(50 * time.Microsecond)
	}
}
