package router

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// Restricted is a Subscriber that may not receive all messages that its subscriptions match. It drops the others in
// Deliver.
type Restricted interface {
	MayReceive(topic string) bool
}

// SetFiltered sets whether subscribers can be Restricted at present.
func (r *Router) SetFiltered(on bool) { r.filtered.Store(on) }

// permittedMember returns chosen, unless it may not receive m and another member of the group, except not, may. A member
// without the permission would otherwise take messages from those that have it. If no local member may, the
// result is another node, which decides for its own members; the node from which m came is the last choice. hops is
// how often m was passed on; it stays once it can have been at each node.
func (r *Router) permittedMember(m *mqtt.Message, g *subtrie.Group[Subscriber], chosen subtrie.Match[Subscriber],
	not Subscriber, hops uint32) subtrie.Match[Subscriber] {
	if !r.filtered.Load() {
		return chosen
	}
	if s, ok := chosen.Subscriber.(Restricted); !ok || s.MayReceive(m.Topic) {
		return chosen
	}
	remote := hops < min(maxHops, 2*otherNodes(g))
	const unfit, sender, otherNode, local = 0, 1, 2, 3
	n, top := g.Members.Len(), unfit
	start := int(g.Next.Load() % uint64(n))
	for i := range n {
		x, rank := g.Members.At((start+i)%n), unfit
		switch s, ok := x.Subscriber.(Restricted); {
		case ok && x.Subscriber != not && s.MayReceive(m.Topic):
			rank = local + int(x.Subscriber.Readiness())
		case !remote || x.Options.Flags&subtrie.Remote == 0:
		case x.Subscriber == not:
			rank = sender
		default:
			rank = otherNode
		}
		if rank > top {
			chosen, top = x, rank
		}
	}
	return chosen
}

// firstHop returns the hops of a message of this node for permittedMember.
func firstHop(p Policy) uint32 {
	if p == LocalOnly {
		return maxHops
	}
	return 0
}

// otherNodes returns the number of other nodes with members of a group.
func otherNodes(g *subtrie.Group[Subscriber]) (n uint32) {
	for i := range g.Members.Len() {
		if g.Members.At(i).Options.Flags&subtrie.Remote != 0 {
			n++
		}
	}
	return n
}

// Subscribes reports whether a subscription of s that is not shared matches m.
func (r *Router) Subscribes(s Subscriber, m *mqtt.Message) bool {
	return subtrie.Of(r.subs).Matches(m.Mountpoint, m.Topic, s)
}
