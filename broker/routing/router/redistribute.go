package router

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// Postpone keeps a QoS 1 or 2 message that has left one member of a share group until another has room, and adds to b what must be
// stored. payer is that of the full member, if any. If it returns false, the message is delivered all the same, and
// is subject to the limits of that queue.
//
// Spec: MQTT 5.0 §4.8.2.
type Postpone = func(it mqtt.Queued, payer mqtt.Principal, b *store.Batch) bool

// visitsPerMessage is the average number of members that Redistribute considers for a message.
const visitsPerMessage = 32

// redistribution is what one call of Redistribute remembers of a group.
type redistribution struct {
	to      subtrie.Match[Subscriber] // the last choice
	rank    rank                      // its rank then
	repeats int                       // further messages for which it holds

	searched bool       // fullMember was called
	awaited  Subscriber // the one for which a message was postponed; later ones must not overtake it
}

// Redistribute delivers undelivered messages of one member of a share group to other members, in order. b is the commit that
// removes them from it. It returns the messages that remain, and the subscribers to flush after b is submitted.
//
// If postpone is nil, the messages can stay where they are, and only online members with room get them. Otherwise the member has
// left permanently. postpone then gets a message for which there is no room yet, and all later QoS 1 and 2 messages of its group.
//
// Spec: MQTT 5.0 §4.8.2.
func (r *Router) Redistribute(now time.Time, mountpoint string, from Subscriber, postpone Postpone,
	items []mqtt.Queued, b *store.Batch) (left []mqtt.Queued, flush []Subscriber) {
	if r.hasSections(mountpoint) {
		defer r.routing.enter(mountpoint).leave()
	}
	groups, permanently := map[mqtt.Share]*redistribution{}, postpone != nil
	for _, it := range items {
		x := groups[*it.Delivery.Share]
		if x == nil {
			x = new(redistribution)
			groups[*it.Delivery.Share] = x
		}
		if postponeFor(x.awaited, postpone, it, b) {
			continue
		}
		q := search{policy: r.Policy(), m: it.Message, not: from, passedOn: true}
		var to subtrie.Match[Subscriber]
		g, found := subtrie.Of(r.subs).Group(mountpoint, *it.Delivery.Share)
		if found {
			to, found = r.nextMember(q, &g, x, permanently)
		}
		// An offline member would drop it, and one whose session has ended or migrated would pass it back.
		if !found || r.shared(it.Message, &g, to).QoS == mqtt.AtMostOnce && isOfflineHere(to.Subscriber) {
			left = append(left, it)
			continue
		}
		d := r.shared(it.Message, &g, to)
		room := hasRoom(to.Subscriber, it.Message, d)
		if permanently && it.Delivery.QoS > mqtt.AtMostOnce {
			x.awaited = r.awaited(&q, &g, x, to, room, offline)
		}
		switch {
		case !permanently && !room: // if a member here seems ready, nothing would offer it the message again
			if to.Options.Flags&subtrie.Remote != 0 || !mayGetRoom(to.Subscriber) || !postponeFor(to.Subscriber, r.Postpone, it, b) {
				left = append(left, it)
			}
		case postponeFor(x.awaited, postpone, it, b):
		case r.passTo(now, to.Subscriber, it.Message, d, room, b):
			flush = append(flush, to.Subscriber)
		}
	}
	return left, flush
}

// MayPostpone reports whether Redistribute might have to postpone a message of a group. It does not if all members are other nodes
// whose handoff queues have room, or if there is none.
func (r *Router) MayPostpone(mountpoint string, share mqtt.Share) (may bool) {
	r.Members(mountpoint, share, func(s Subscriber) {
		node, remote := s.(HandoffSubscriber)
		may = may || !remote || !node.HasRoom(mountpoint)
	})
	return may
}

// nextMember returns the member or node that gets a message from Redistribute.
func (r *Router) nextMember(q search, g *subtrie.Group[Subscriber], x *redistribution, permanently bool) (subtrie.Match[Subscriber], bool) {
	var owner keyOwner
	if s := r.Strategy(g.Share.Name); s != RoundRobin {
		owner = r.byKey(q.m, g, keySearch{strategy: s, not: q.not})
	}
	to := owner.to
	switch {
	case owner.standing == disconnected && !permanently:
		return to, false
	case owner.standing == taking || owner.standing == disconnected:
	case x.repeats > 0 && r.rank(&q, g, x.to, noMember) >= x.rank:
		to, x.repeats = x.to, x.repeats-1
	default:
		var top rank
		to, top = r.choose(q, g)
		if top <= wouldDrop && permanently && q.policy == LocalOnly {
			q.policy = PreferLocal
			to, top = r.choose(q, g)
		}
		if top == noMember {
			return to, false
		}
		if top < idle { // the choice has visited all members, so in a large group it holds for several messages
			x.to, x.rank, x.repeats = to, top, g.Members.Len()/visitsPerMessage
		}
	}
	hops := firstHop(r.Policy())
	if permanently { // as above, another node is better than a drop
		hops = 0
	}
	to = r.permittedMember(q.m, g, to, q.not, hops)
	if s, restricted := to.Subscriber.(Restricted); restricted && r.filtered.Load() && !s.MayReceive(q.m.Topic) {
		return to, false
	}
	return to, permanently || owner.standing == taking || r.rank(&q, g, to, offline) > full
}

// awaited returns the subscriber for which a message had better wait than go to the best one, to, or nil. It also waits for a full
// member of this node if to would drop it, or is a node whose rank is at most doubtful: it could circulate between nodes with full members.
func (r *Router) awaited(q *search, g *subtrie.Group[Subscriber], x *redistribution, to subtrie.Match[Subscriber], room bool,
	doubtful rank) Subscriber {
	if !room && mayGetRoom(to.Subscriber) {
		return to.Subscriber
	}
	if to.Options.Flags&subtrie.Remote == 0 {
		doubtful = wouldDrop
	}
	if x.searched || r.rank(q, g, to, noMember) > doubtful {
		return nil
	}
	x.searched = true
	return r.fullMember(q, g)
}

// receivePassedOn handles a QoS 1 or 2 message that another node has redistributed, and has passed so many others since. It returns false if
// the message can neither wait nor be stored for to.
func (r *Router) receivePassedOn(now time.Time, q search, g *subtrie.Group[Subscriber], to subtrie.Match[Subscriber], d mqtt.Delivery,
	hops uint32, b *Batch) bool {
	room, doubtful := hasRoom(to.Subscriber, q.m, d), noMember
	if hops > 0 { // the members of other nodes may lack the permission
		doubtful = idle
	}
	it := mqtt.Queued{Message: q.m, Delivery: mqtt.Delivery{QoS: q.m.QoS, Share: g.Share}}
	if postponeFor(r.awaited(&q, g, new(redistribution), to, room, doubtful), r.Postpone, it, &b.Store) {
		return true
	}
	// Unless each hop stores it, the acknowledgements of a message that comes back would wait for each other.
	if room && r.passTo(now, to.Subscriber, q.m, d, room, &b.Store) {
		b.AddFlush(to.Subscriber)
	}
	return room
}

// hasRoom reports whether a member, or the handoff queue for another node, takes a delivery without dropping a message.
func hasRoom(s Subscriber, m *mqtt.Message, d mqtt.Delivery) bool {
	switch s := s.(type) {
	case HandoffSubscriber:
		return s.HasRoom(m.Mountpoint)
	case Queue:
		return d.QoS == mqtt.AtMostOnce || s.HasSpareRoom(m, d)
	}
	return true
}

// isOfflineHere reports whether a subscriber is a session of this node without a connection.
func isOfflineHere(s Subscriber) bool {
	_, local := s.(Queue)
	return local && s.Readiness() <= mqtt.Offline
}

// mayGetRoom reports whether waiting helps if a subscriber has no room. What does not fit into an empty queue never will.
func mayGetRoom(s Subscriber) bool {
	q, local := s.(Queue)
	return !local || q.MayGetRoom()
}

// postponeFor calls postpone for a QoS 1 or 2 message that waits for s, unless one of the two is nil.
func postponeFor(s Subscriber, postpone Postpone, it mqtt.Queued, b *store.Batch) bool {
	var payer mqtt.Principal
	if q, local := s.(Queue); local {
		payer = q.Payer()
	}
	return s != nil && postpone != nil && it.Delivery.QoS > mqtt.AtMostOnce && postpone(it, payer, b)
}

// fullMember returns a member on this node, other than q.not, that has no room for a message yet, or nil.
func (r *Router) fullMember(q *search, g *subtrie.Group[Subscriber]) Subscriber {
	for i := range g.Members.Len() {
		x := g.Members.At(i)
		if x.Subscriber != q.not && x.Options.Flags&subtrie.Remote == 0 && mayGetRoom(x.Subscriber) &&
			!hasRoom(x.Subscriber, q.m, r.shared(q.m, g, x)) {
			return x.Subscriber
		}
	}
	return nil
}

// passTo delivers a message that no publisher would send again, and reports whether s must be flushed. room is the result of hasRoom,
// which holds even if publishers have taken that room meanwhile.
func (r *Router) passTo(now time.Time, s Subscriber, m *mqtt.Message, d mqtt.Delivery, room bool, b *store.Batch) (flush bool) {
	node, remote := s.(HandoffSubscriber)
	queue, local := s.(Queue)
	switch {
	case d.QoS > mqtt.AtMostOnce && remote:
		r.metrics.RouterMatchesRemote.Inc(1)
		d.SubscriptionID |= passedOnFlag
		node.DeliverViaHandoff(now, m, d, false, b)
	case d.QoS > mqtt.AtMostOnce && local && room:
		flush = queue.DeliverAdmitted(now, m, d, b)
	default:
		_, flush = s.Deliver(now, packet.Single(m), d, mqtt.Offline, b)
	}
	return flush
}
