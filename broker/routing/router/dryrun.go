package router

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// Candidate is a subscriber with a matching subscription.
type Candidate struct {
	Subscriber Subscriber
	Delivery   mqtt.Delivery // how the subscriber gets the message
	Reason     string        // why the subscriber does not get the message; "" if it does
}

// DryRun returns the subscribers that match m, and whether Publish would deliver to them. It
// delivers nothing and does not advance share groups. p is the policy for share groups, or nil for
// the router's. It uses the same functions as Publish.
func (r *Router) DryRun(now time.Time, m *mqtt.Message, p *Policy) (list []Candidate) {
	b := Batch{policy: p}
	gets := b.startDryRun(&list)
	subtrie.Of(r.subs).Match(m.Mountpoint, m.Topic, &b.result)
	r.dryRunPlain(now, m, &b, gets, &list)
	for i := range b.result.Groups {
		g := withOwnCursor(b.result.Groups[i])
		clear(gets)
		r.share(now, *packet.Single(m), &g, &b)
		list = append(list, b.notChosen(r, &g, gets)...)
	}
	return list
}

// DryRunReceived is DryRun for a message from another node, see Receive. The argument is reports whether a
// subscriber is that node.
func (r *Router) DryRunReceived(now time.Time, m *mqtt.Message, share *mqtt.Share,
	is func(Subscriber) bool) (list []Candidate) {
	var b Batch
	gets := b.startDryRun(&list)
	if share == nil {
		subtrie.Of(r.subs).Match(m.Mountpoint, m.Topic, &b.result)
		b.keepLocal()
		r.dryRunPlain(now, m, &b, gets, &list)
		return list
	}
	g, ok := subtrie.Of(r.subs).Group(m.Mountpoint, *share)
	if !ok {
		return nil
	}
	g = withOwnCursor(g)
	var from Subscriber
	for i := range g.Members.Len() {
		if s := g.Members.At(i).Subscriber; is(s) {
			from = s
		}
	}
	r.forwardShared(now, m, &g, from, 0, &b)
	for _, p := range b.notChosen(r, &g, gets) {
		if p.Subscriber.Key() != (mqtt.SessionKey{}) { // other nodes are reported by the first node
			list = append(list, p)
		}
	}
	return list
}

// startDryRun makes the batch append deliveries to list instead of making them. gets contains the
// subscribers that get one.
func (b *Batch) startDryRun(list *[]Candidate) (gets map[Subscriber]bool) {
	gets = map[Subscriber]bool{}
	b.onDelivery = func(s Subscriber, d mqtt.Delivery) {
		gets[s] = true
		*list = append(*list, Candidate{Subscriber: s, Delivery: d})
	}
	return gets
}

func (r *Router) dryRunPlain(now time.Time, m *mqtt.Message, b *Batch, gets map[Subscriber]bool, list *[]Candidate) {
	r.plain(now, packet.Single(m), b)
	for i := range b.result.Plain {
		if s := b.result.Plain[i].Subscriber; !gets[s] {
			gets[s] = true
			*list = append(*list, Candidate{Subscriber: s, Reason: "the client published the message itself, and its subscription has the No Local option"})
		}
	}
}

// withOwnCursor returns the group with its own round robin cursor, so that the original one does not
// advance.
func withOwnCursor(g subtrie.Group[Subscriber]) subtrie.Group[Subscriber] {
	own := new(subtrie.GroupState)
	own.Next.Store(g.Next.Load())
	if all := rostersOf(&g); all != nil {
		own.Rosters.Store(all)
	}
	g.GroupState = own
	return g
}

// notChosen returns the members of a group that do not get the message.
func (b *Batch) notChosen(r *Router, g *subtrie.Group[Subscriber], gets map[Subscriber]bool) (list []Candidate) {
	why := "another member of the share group " + g.Share.Name + " is next"
	if s := r.Strategy(g.Share.Name); s != RoundRobin {
		why = "the strategy " + string(s) + " selects another member of the share group " + g.Share.Name
	} else if b.policyOr(r) == Random {
		why = "another member of the share group " + g.Share.Name + " was chosen at random; the next message may go to this one"
	}
	for i := range g.Members.Len() {
		if s := g.Members.At(i).Subscriber; !gets[s] {
			list = append(list, Candidate{Subscriber: s, Reason: why})
		}
	}
	return list
}
