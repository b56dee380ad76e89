package router

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// Queue is a Subscriber that can tell beforehand whether it has room: a session of this node.
type Queue interface {
	// Full returns the limit that a QoS 1 or 2 delivery would exceed, or DropNone. So many other sessions of its
	// mountpoint get m, too. It does not keep m.
	Full(m *mqtt.Message, d mqtt.Delivery, others int) mqtt.DropReason
	// HasSpareRoom reports whether the queue is not Full and, if its client is connected, less than half full. The other half is for
	// publishers, whose messages cannot wait. A connected client may exceed its tenant's quota by the overflow reserve.
	HasSpareRoom(m *mqtt.Message, d mqtt.Delivery) bool
	// MayGetRoom reports whether waiting helps if there is no room: messages are queued or in flight, or memory or disk space is short for a while.
	MayGetRoom() bool
	// LacksDisk reports whether a tenant's QoS 1 or 2 delivery exceeds its share of the disk and no other limit, and whether it would then be
	// dropped because the overflow reserve is used up. So many other sessions need that for m, too. It does not keep m.
	LacksDisk(m *mqtt.Message, d mqtt.Delivery, others int) (lacks, drops bool)
	// Payer returns the principal that is charged for the messages.
	Payer() mqtt.Principal
	admitter
}

// admitter is a Subscriber that Admit asks for room.
type admitter interface {
	// Refuses reports whether the publisher is refused if there is no room for a QoS 1 or 2 delivery. Otherwise a message is
	// dropped. It does not keep m.
	Refuses(m *mqtt.Message, d mqtt.Delivery) bool
	// DeliverAdmitted is Deliver for a QoS 1 or 2 message for which there was room, even if that is gone meanwhile.
	DeliverAdmitted(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (flush bool)
}

// FullError is the error of Admit.
type FullError struct {
	Node     string          // the other node that has the subscriber, or ""
	ClientID string          // of a subscriber on this node
	Reason   mqtt.DropReason // DropNone for a queue on another node
}

// Error implements error.
func (e *FullError) Error() string {
	what := fmt.Sprintf("the queue of the subscriber %q has reached max_queue_bytes, max_online_messages or max_offline_messages", e.ClientID)
	switch {
	case e.Reason == mqtt.DropLinkFull:
		return "the handoff queue for the node " + e.Node + " is near cluster.spill_limit, or the tenant near its share of that, of memory " +
			"or of the disk: check that node and ledger show, or raise the limit"
	case e.Node != "":
		return "the queue of a subscriber on the node " + e.Node + " is full, or that node is short of disk space: check ledger show there"
	case e.Reason == mqtt.DropTenantFull:
		what = "the tenant has reached its max_queued_bytes"
	case e.Reason == mqtt.DropUserFull:
		return fmt.Sprintf("the queue of the subscriber %q has reached its fair share of the memory or the disk: "+
			"let subscribers catch up, delete abandoned sessions, or free disk space (see ledger show)", e.ClientID)
	}
	return what + ", and queue_when_full is refuse: let subscribers catch up, delete abandoned sessions, or raise the limit"
}

// Admit returns a *FullError if a subscriber, or the handoff queue for its node, has no room for m with QoS 1 or 2 and refuses its
// publisher. In a share group that is the member whose turn it is. Otherwise m must be the next message that is published with b,
// alone; a queue of this node that has room now then takes it in any case.
func (r *Router) Admit(m *mqtt.Message, b *Batch) error {
	if r.isTenant(m.Mountpoint) { // for IsRouting
		defer r.routing.enter(m.Mountpoint).leave()
	}
	r.match(m, b)
	result := admission{granted: true}
	others, forwarded := 0, map[Subscriber]int{}
	room := func(s Subscriber, d mqtt.Delivery) error {
		switch q := s.(type) {
		case Queue:
			if why := q.Full(m, d, others); why != mqtt.DropNone {
				return &FullError{ClientID: s.Key().ClientID, Reason: why}
			}
			others++
		case HandoffSubscriber:
			forwarded[s]++
			if !q.Fits(m, d, forwarded[s]) {
				return &FullError{Node: q.Node(), Reason: mqtt.DropLinkFull}
			}
		}
		return nil
	}
	check := func(s Subscriber, d mqtt.Delivery) error {
		if d.QoS == mqtt.AtMostOnce {
			return nil
		}
		if node, ok := s.(HandoffSubscriber); ok {
			if err := r.fullNodes.refuses(node, m, d.Share); err != nil {
				return err
			}
		}
		if err := room(s, d); err == nil || s.(admitter).Refuses(m, d) {
			return err
		}
		if result.full == nil {
			result.full = map[Subscriber]bool{}
		}
		result.full[s] = true
		return nil
	}
	merged := map[Subscriber]bool{} // overlapping subscriptions get one delivery
	persistent := map[Subscriber]bool{}
	for _, x := range b.result.Plain {
		if x.Options.Flags&subtrie.Remote != 0 && x.Options.Flags&subtrie.Persistent != 0 {
			persistent[x.Subscriber] = true
		}
	}
	for _, x := range b.result.Plain {
		if d, ok := delivery(m, x); ok && !merged[x.Subscriber] {
			d.Persistent = persistent[x.Subscriber]
			merged[x.Subscriber] = (!r.each || x.Options.Flags&subtrie.Remote != 0) && d.QoS > mqtt.AtMostOnce && d.SubscriptionID == 0
			if err := check(x.Subscriber, d); err != nil {
				return err
			}
		}
	}
	for i := range b.result.Groups {
		g := withOwnCursor(b.result.Groups[i])
		x, ok := r.member(m, &g, b)
		if !ok {
			continue
		}
		if err := check(x.Subscriber, r.shared(m, &g, x)); err != nil {
			return err
		}
		if result.members == nil {
			result.members = map[mqtt.Share]subtrie.Match[Subscriber]{}
		}
		result.members[*g.Share] = x
	}
	b.admission = result
	return nil
}

// NodeMayRefuse reports whether Admit could fail because of another node, for m or for one of n messages like it. It costs much less.
func (r *Router) NodeMayRefuse(m *mqtt.Message, n int, b *Batch) bool {
	if r.cluster == nil {
		return false
	}
	r.match(m, b)
	mayRefuse := func(s Subscriber, d mqtt.Delivery) bool {
		node, ok := s.(HandoffSubscriber)
		return ok && d.QoS > mqtt.AtMostOnce && (r.fullNodes.refuses(node, m, d.Share) != nil || !node.Fits(m, d, n) && node.Refuses(m, d))
	}
	for _, x := range b.result.Plain {
		if x.Options.Flags&subtrie.Remote != 0 {
			if d, ok := delivery(m, x); ok && mayRefuse(x.Subscriber, d) {
				return true
			}
		}
	}
	for i := range b.result.Groups {
		g := withOwnCursor(b.result.Groups[i])
		if x, ok := r.member(m, &g, b); ok && mayRefuse(x.Subscriber, r.shared(m, &g, x)) {
			return true
		}
	}
	return false
}

// ReceiverLacksDisk reports whether Receive might drop a message from another node, see Queue.LacksDisk. In a share group, that must
// hold for a connected member, or for all on this node. It changes nothing.
func (r *Router) ReceiverLacksDisk(m *mqtt.Message, share *mqtt.Share, b *Batch) bool {
	if share == nil {
		r.matchLocal(m, b)
		others := 0
		return slices.ContainsFunc(b.result.Plain, func(x subtrie.Match[Subscriber]) bool {
			d, ok := delivery(m, x)
			q, local := x.Subscriber.(Queue)
			if !ok || !local || d.QoS == mqtt.AtMostOnce {
				return false
			}
			lacks, drops := q.LacksDisk(m, d, others)
			if lacks {
				others++
			}
			return drops
		})
	}
	g, ok := subtrie.Of(r.subs).Group(m.Mountpoint, *share)
	some, all := false, true
	for i := 0; ok && i < g.Members.Len(); i++ {
		x := g.Members.At(i)
		q, local := x.Subscriber.(Queue)
		if d := r.shared(m, &g, x); local && d.QoS > mqtt.AtMostOnce {
			_, drops := q.LacksDisk(m, d, 0)
			if drops && x.Subscriber.Readiness() > mqtt.Offline {
				return true
			}
			some, all = some || drops, all && drops
		}
	}
	return some && all
}

// dropsForDisk is the second result of Queue.LacksDisk, and false for other subscribers.
func dropsForDisk(s Subscriber, m *mqtt.Message, d mqtt.Delivery) (drops bool) {
	if q, local := s.(Queue); local {
		_, drops = q.LacksDisk(m, d, 0)
	}
	return drops
}

// admission is the result of Admit for the next message of a batch.
type admission struct {
	granted bool
	members map[mqtt.Share]subtrie.Match[Subscriber] // that were chosen
	full    map[Subscriber]bool                      // those that have no room, and apply their own limits
}

// Admitted reports whether Admit has accepted the next message.
func (b *Batch) Admitted() bool { return b.admission.granted }

// fullNodes has the subscriptions of other nodes whose queues are full. Safe for concurrent use.
type fullNodes struct {
	mu     sync.Mutex                          // serializes changes; a leaf
	byName atomic.Pointer[map[string]fullNode] // immutable
}

type fullNode struct {
	subs  subtrie.Handle[Subscriber] // without subscribers
	until time.Time
}

// SetFull replaces the subscriptions, by mountpoint, for which Admit refuses messages to another node until a time.
// Their filters must be valid.
func (r *Router) SetFull(node string, full map[string][]mqtt.Share, until time.Time) {
	subs := subtrie.NewHandle[Subscriber]()
	for mountpoint, list := range full {
		for _, of := range list {
			subtrie.Of(subs).Put(mountpoint, of, subtrie.Options{}, nil)
		}
	}
	f, next := &r.fullNodes, map[string]fullNode{}
	f.mu.Lock()
	defer f.mu.Unlock()
	if old := f.byName.Load(); old != nil {
		maps.Copy(next, *old)
	}
	next[node] = (fullNode{subs, until})
	if len(full) == 0 {
		delete(next, node)
	}
	f.byName.Store(&next)
}

// refuses returns a *FullError if another node has no room for m. share is nil for its subscriptions that are not shared.
func (f *fullNodes) refuses(peer HandoffSubscriber, m *mqtt.Message, share *mqtt.Share) error {
	all := f.byName.Load()
	if all == nil || len(*all) == 0 {
		return nil
	}
	x, full := (*all)[peer.Node()]
	switch {
	case !full || time.Now().After(x.until):
		return nil
	case share != nil:
		_, full = subtrie.Of(x.subs).Group(m.Mountpoint, *share)
	default:
		var matches subtrie.Result[Subscriber]
		subtrie.Of(x.subs).Match(m.Mountpoint, m.Topic, &matches)
		full = len(matches.Plain) > 0
	}
	if !full {
		return nil
	}
	return &FullError{Node: peer.Node()}
}
