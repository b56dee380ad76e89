package router

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// Policy is shared_subscription_policy. It selects the member of a share group that gets a message.
// All policies prefer online members. They differ in the order of members and, in a cluster, of
// nodes.
type Policy uint8

// Policies of shared_subscription_policy.
const (
	PreferLocal             Policy = iota // round robin
	Random                                // at random
	LocalOnly                             // round robin
	PreferOnlineBeforeLocal               // round robin
)

var policyNames = [...]string{"prefer_local", "random", "local_only", "prefer_online_before_local"}

// ParsePolicy returns the policy with a name, or false.
func ParsePolicy(s string) (Policy, bool) {
	i := slices.Index(policyNames[:], s)
	return Policy(max(0, i)), i >= 0
}

// search describes the message for which a member of a group is chosen.
type search struct {
	policy Policy
	m      *mqtt.Message
	not    Subscriber // is never chosen; may be nil
	// passedOn is set if another member has had the message. It has no publisher that a full queue could slow down or refuse.
	passedOn bool
}

// rank is how well a member suits a message: its mqtt.Readiness, or one of the lower values below.
type rank int

const (
	noMember     rank = iota - 4
	keepsNothing      // for a message that is passed on: it would drop it, and waiting does not help
	wouldDrop
	cutOff // a node without a link, whose members end with their connections; the message waits in its handoff queue

	offline = rank(mqtt.Offline)
	full    = rank(mqtt.Full)
	stalled = rank(mqtt.Stalled)
	idle    = rank(mqtt.Idle)
)

// rank returns the rank of a member, or of the best member of another node. It does not check whether an offline one has room
// if the best member so far, top, is at least as good.
func (r *Router) rank(q *search, g *subtrie.Group[Subscriber], x subtrie.Match[Subscriber], top rank) rank {
	ready, remote := rank(x.Subscriber.Readiness()), x.Options.Flags&subtrie.Remote != 0
	switch {
	case !remote:
	case ready > offline && x.Options.ID == onlyStalled:
		ready = full
	case ready > offline && x.Options.ID != 0:
		return ready
	case x.Options.Flags&subtrie.Persistent != 0:
		return r.ifHandoffFits(q, g, x, offline)
	case ready <= offline && q.m.QoS > mqtt.AtMostOnce:
		return r.ifHandoffFits(q, g, x, cutOff)
	default:
		return noMember
	}
	if ready == full && q.passedOn || ready == offline && top < offline && !r.keeps(q.m, g, x) {
		if q.passedOn && ready == offline && (r.shared(q.m, g, x).QoS == mqtt.AtMostOnce || !mayGetRoom(x.Subscriber)) {
			return keepsNothing
		}
		return wouldDrop
	}
	return ready
}

// ifHandoffFits returns the rank of another node, or wouldDrop if its handoff queue is full. A message that is passed on can wait for that.
func (r *Router) ifHandoffFits(q *search, g *subtrie.Group[Subscriber], x subtrie.Match[Subscriber], ready rank) rank {
	if node, is := x.Subscriber.(HandoffSubscriber); is && !q.passedOn && q.m.QoS > mqtt.AtMostOnce && !node.Fits(q.m, r.shared(q.m, g, x), 1) {
		return wouldDrop
	}
	return ready
}

// keeps reports whether an offline member would queue a message.
func (r *Router) keeps(m *mqtt.Message, g *subtrie.Group[Subscriber], x subtrie.Match[Subscriber]) bool {
	queue, is := x.Subscriber.(Queue)
	d := r.shared(m, g, x)
	return !is || m.QoS == mqtt.AtMostOnce || d.QoS > mqtt.AtMostOnce && queue.Full(m, d, 0) == mqtt.DropNone
}

// choose returns the member that gets a message. It prefers, in this order, members that are online with few outstanding messages, with
// more, stalled, with a full queue, offline with room, migrating to this node, cut off, and offline without room. A message that is passed on goes
// to a full queue last.
func (r *Router) choose(q search, g *subtrie.Group[Subscriber]) (best subtrie.Match[Subscriber], top rank) {
	n := g.Members.Len()
	start := 0
	if q.policy == Random {
		start = rand.IntN(n)
	} else {
		start = int(g.Next.Add(1) % uint64(n))
	}
	top, hasRemote := noMember, false
	for i := range n {
		x := g.Members.At((start + i) % n)
		if x.Subscriber == q.not {
			continue
		}
		if x.Options.Flags&subtrie.Remote != 0 {
			hasRemote = true
			continue
		}
		if ready := r.rank(&q, g, x, top); ready > top {
			best, top = x, ready
			if ready == idle && (q.policy != Random || r.cluster == nil) { // else other nodes get their part
				break
			}
		}
	}
	if hasRemote && q.policy != LocalOnly {
		return r.chooseNode(&q, g, best, top, start)
	}
	return best, top
}

// chooseNode chooses between the best local member, whose rank is top, and other nodes with members.
//
//	prefer_local                online here, online elsewhere, offline here
//	prefer_online_before_local  online here, online elsewhere, offline elsewhere, offline here
//	random                      in proportion to the online members of each node
//
// Members that are stalled or have a full queue come after all other online members. Other nodes do not tell the two apart.
func (r *Router) chooseNode(q *search, g *subtrie.Group[Subscriber], best subtrie.Match[Subscriber], top rank,
	start int) (subtrie.Match[Subscriber], rank) {
	if q.policy != Random && top > stalled {
		return best, top
	}
	var online, other subtrie.Match[Subscriber]
	seen, here, otherRank := 0, 0, noMember
	n := g.Members.Len()
	for i := range n {
		x := g.Members.At((start + i) % n)
		if x.Subscriber == q.not {
			continue
		}
		switch ready := r.rank(q, g, x, offline); {
		case x.Options.Flags&subtrie.Remote == 0:
			if ready > stalled {
				here++
			}
		case ready > stalled: // at random, in proportion to the members of each node
			seen += int(x.Options.ID)
			if rand.IntN(seen) < int(x.Options.ID) {
				online = x
			}
		case ready > otherRank, ready == wouldDrop && ready == otherRank && x.Options.Flags&subtrie.Persistent != 0:
			other, otherRank = x, ready
		}
	}
	switch {
	case q.policy == Random && here > 0 && rand.IntN(seen+here) < here:
		return best, top
	case online.Subscriber != nil:
		return online, rank(mqtt.Busy)
	case otherRank > top,
		otherRank == top && top == wouldDrop, // that node may also have an offline member
		otherRank == top && top == offline && q.policy == PreferOnlineBeforeLocal:
		return other, otherRank
	}
	return best, top
}

// maxConsecutive limits consecutive messages of a burst for one member of a share group.
const maxConsecutive = 8

// share distributes the messages of a burst among the members of a group. Each member gets as many messages
// as with round robin per message, but consecutive ones. It returns the number of deliveries.
//
// Spec: MQTT 5.0 §4.8.2; RETAIN is cleared.
func (r *Router) share(now time.Time, burst packet.Burst, g *subtrie.Group[Subscriber], b *Batch) (deliveries int) {
	members, together := g.Members.Len(), maxConsecutive
	if r.cluster != nil { // a node stands for several members
		together = 1
	}
	for burst.Count > 0 {
		round := min(burst.Count, members*together)
		each, more := round/members, round%members
		for i := 0; round > 0; i++ {
			n := each
			if i < more {
				n++
			}
			deliveries += r.sharePart(now, burst.Cut(n), g, b)
			round -= n
		}
		if each > 0 { // the members with one more message are not first next time
			g.Next.Add(uint64(more))
		}
	}
	return deliveries
}

// sharePart delivers messages to one member of a group. If the member becomes less ready, other members get
// the rest. It returns the number of deliveries, which is lower if there is no member for the rest.
func (r *Router) sharePart(now time.Time, part packet.Burst, g *subtrie.Group[Subscriber], b *Batch) (deliveries int) {
	for part.Count > 0 {
		x, ok := r.member(part.Template, g, b)
		if !ok {
			break
		}
		least := mqtt.Offline
		if part.Count > 1 {
			least = x.Subscriber.Readiness()
		}
		d := r.shared(part.Template, g, x)
		if x.Options.Flags&subtrie.Remote != 0 {
			d.SubscriptionID = uint32(b.pins(r.Strategy(g.Share.Name)).get(g.Share)) << hopBits
		}
		n := b.deliver(now, &part, x.Subscriber, d, least)
		part.Cut(n)
		deliveries += n
	}
	return deliveries
}

// member returns the member of a group that gets a message which is published on this node, and advances the turn.
func (r *Router) member(m *mqtt.Message, g *subtrie.Group[Subscriber], b *Batch) (x subtrie.Match[Subscriber], ok bool) {
	if b.admission.granted {
		if x, ok = b.admission.members[*g.Share]; ok {
			g.Next.Add(1)
			return x, true
		}
	}
	if s := r.Strategy(g.Share.Name); s != RoundRobin {
		if owner := r.publishedByKey(s, m, g, b); owner.standing != absent {
			return owner.to, true
		}
	}
	policy := b.policyOr(r)
	x, top := r.choose(search{policy: policy, m: m}, g)
	if top == noMember && policy == LocalOnly && b.unchecked { // it was accepted earlier, and a node that has failed over has no clients
		policy = PreferLocal
		x, top = r.choose(search{policy: policy, m: m}, g)
	}
	if top == noMember {
		return x, false
	}
	return r.permittedMember(m, g, x, nil, firstHop(policy)), true
}

// shared returns the delivery for the chosen member.
func (r *Router) shared(m *mqtt.Message, g *subtrie.Group[Subscriber], x subtrie.Match[Subscriber]) mqtt.Delivery {
	d, _ := delivery(m, x)
	d.Retain, d.Share, d.Persistent = false, g.Share, r.durable(g)
	return d
}

// durable reports whether a group can outlive a crash of this node. Its QoS 1 and 2 messages are then stored, whichever member
// has them.
func (r *Router) durable(g *subtrie.Group[Subscriber]) bool {
	return r.cluster != nil || g.Durable.Load()
}

// StoreHeld is called after a member has joined a group. If that has made the group durable, it calls f for each member, whose
// earlier messages may not be stored.
func (r *Router) StoreHeld(mountpoint string, share mqtt.Share, f func(Subscriber)) {
	if g, ok := subtrie.Of(r.subs).Group(mountpoint, share); ok && g.Durable.Load() && !g.Stored.Swap(true) {
		r.Members(mountpoint, share, f)
	}
}

// SetPolicy sets shared_subscription_policy.
func (r *Router) SetPolicy(p Policy) { r.policy.Store(uint32(p)) }

// Policy returns shared_subscription_policy.
func (r *Router) Policy() Policy { return Policy(r.policy.Load()) }

// SetPolicy sets the policy for the batch's publisher. nil selects the router's.
func (b *Batch) SetPolicy(p *Policy) { b.policy = p }

func (b *Batch) policyOr(r *Router) Policy {
	if b.policy != nil {
		return *b.policy
	}
	return r.Policy()
}

// Waiting calls f for the offline members of a group, whose queued messages an online member can
// take.
func (r *Router) Waiting(mountpoint string, share mqtt.Share, f func(Subscriber)) {
	r.Members(mountpoint, share, func(s Subscriber) {
		if s.Readiness() <= mqtt.Offline {
			f(s)
		}
	})
}

// HasConnected reports whether a member of a group is connected: here, or by the routes of other nodes unless the policy is LocalOnly.
// Called without any client's lock.
func (r *Router) HasConnected(mountpoint string, share mqtt.Share) bool {
	g, ok := subtrie.Of(r.subs).Group(mountpoint, share)
	for i := 0; ok && i < g.Members.Len(); i++ {
		x := g.Members.At(i)
		if (x.Options.Flags&subtrie.Remote == 0 || x.Options.ID != 0 && r.Policy() != LocalOnly) && x.Subscriber.Readiness() > mqtt.Offline {
			return true
		}
	}
	return false
}

// Members calls f for the members of a group.
func (r *Router) Members(mountpoint string, share mqtt.Share, f func(Subscriber)) {
	if g, ok := subtrie.Of(r.subs).Group(mountpoint, share); ok {
		for i := range g.Members.Len() {
			f(g.Members.At(i).Subscriber)
		}
	}
}
