package wills

import (
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
)

// restarts has the wills that earlier incarnations of other nodes have left.
type restarts struct {
	wills map[string]leftWill
	next  time.Time // when the first of them is due
	// stored has the incarnations that this node knows only from before its own restart. If such a incarnation has
	// ended meanwhile, other nodes have dealt with its wills.
	stored map[membership.Node]uint32
	ended  map[membership.Node]gossip.Clock // of the last link to each node
}

// leftWill is the will of a client that was connected to a node when its incarnation ended.
type leftWill struct {
	claim  gossip.Stamp
	ended  gossip.Clock // the client was still connected then
	will   *mqtt.Will
	node   membership.Node
	at     time.Time // when it is due, unless the client is back
	queued bool      // at includes the turns of the nodes that come before this one
}

// turn is how long a node waits for each one that comes before it. That one may have been down, too.
const turn = 5 * time.Second

// recheck is how long a due will waits while lacksWrites.
const recheck = 100 * time.Millisecond

func newRestarts(self membership.Node, t *table.Table) restarts {
	r := restarts{wills: map[string]leftWill{}, stored: map[membership.Node]uint32{},
		ended: map[membership.Node]gossip.Clock{}}
	for l, m := range t.Logs() {
		if !l.Durable && l.Node != self {
			r.stored[l.Node] = m.Have.Incarnation()
		}
	}
	return r
}

// Link is called when a link has opened or ended.
func (w *Wills) Link(n membership.Node, open bool) {
	if r := &w.restarts; !open {
		r.ended[n] = w.table.Clock(time.Now())
	} else if r.stored[n] == w.members.Peer(n).Status().LinkIncarnation {
		delete(r.stored, n)
	}
}

// findRestarted collects the wills that have ended with the run of their node.
func (w *Wills) findRestarted(changes []gossip.Change) {
	r, now := &w.restarts, time.Now()
	ended := map[string]gossip.Stamp{} // sessions that have ended with it
	for i := range changes {
		if x := &changes[i]; x.Kind == table.Session && x.Before.Present && (x.Over || !w.table.Keeps(x.Before.Node)) {
			ended[x.Key] = x.Before.Stamp
		}
	}
	for i := range changes {
		x := &changes[i]
		if x.Kind == table.Will && x.Now.Present && r.wills[x.Key].node == x.Now.Node {
			// The new incarnation has it: it is delayed.
			delete(r.wills, x.Key)
		}
		if x.Kind != table.Will || !x.Over || r.stored[x.Before.Node] != 0 {
			continue
		}
		l := leftWill{claim: ended[x.Key], will: parse(x.Before.Value), node: x.Before.Node, at: now}
		if l.will == nil {
			continue
		}
		if c := w.table.Ownership(x.Key); l.claim.Epoch == 0 && c.Node == l.node && c.Stamp.Clock <= r.ended[l.node] {
			l.claim, l.at = c.Stamp, now.Add(l.will.Delay)
		}
		// The deletion of an ownership record is one tick later than the ownership record, and is no new connection.
		l.ended = max(l.claim.Clock+1, r.ended[l.node])
		if l.claim.Epoch > 0 && !w.publishedSince(x.Key, l.claim) {
			if r.wills[x.Key] = l; l.at.Before(r.next) || len(r.wills) == 1 {
				r.next = l.at
			}
			w.node.Wake()
		}
	}
	maps.DeleteFunc(r.stored, func(n membership.Node, run uint32) bool {
		return w.table.Have(gossip.Log{Node: n}).Incarnation() != run
	})
}

// lacksWrites reports whether the durable log of a restarted node is still arriving. A retained will must not be stamped
// before the client's last retained messages are here, or it would lose to them.
func (w *Wills) lacksWrites(n membership.Node) bool {
	return !w.members.IsGone(n) &&
		w.table.Have(gossip.Log{Node: n, Durable: true}).Incarnation() < w.table.Have(gossip.Log{Node: n}).Incarnation()
}

// dueOfRestarted returns those of them that this node has to publish now.
func (w *Wills) dueOfRestarted(now time.Time) (list []due) {
	r := &w.restarts
	if len(r.wills) == 0 || now.Before(r.next) {
		return nil
	}
	all, checked := w.executors(), 0
	r.next = now.Add(time.Hour)
	for name, x := range r.wills {
		if checked == willsPerTurn {
			r.next = now
			w.node.Wake()
			break
		}
		if !now.Before(x.at) {
			if checked++; !x.queued {
				nodes := slices.DeleteFunc(slices.Clone(all), func(n membership.Node) bool { return n == x.node })
				x.at, x.queued = x.at.Add(time.Duration(slices.Index(ownership.Order(name, nodes), w.node.Self))*turn), true
				r.wills[name] = x
			}
		}
		if !now.Before(x.at) && w.lacksWrites(x.node) {
			x.at = now.Add(recheck)
			r.wills[name] = x
		}
		if now.Before(x.at) {
			if x.at.Before(r.next) {
				r.next = x.at
			}
			continue
		}
		delete(r.wills, name)
		if !w.publishedSince(name, x.claim) {
			list = append(list, due{name, x.claim.Epoch, x.ended, x.will})
		}
	}
	return list
}
