package wills

import (
	"maps"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
)

// deadNode is a node that has been gone for cluster.node_down_after, with the wills that no node has published yet.
type deadNode struct {
	since time.Time
	upTo  [2]gossip.Seq // how much of its logs was here when the wills were collected
	now   []lostWill    // to be checked in this pass,
	later []lostWill    // and in the next
}

type lostWill struct {
	name      string
	notBefore time.Time
}

// dueOfDead checks some wills of dead nodes, and reports whether this pass has more. nextPass begins a pass if the last
// one is over.
func (w *Wills) dueOfDead(now time.Time, nextPass bool) (list []due, more bool) {
	gone, after := w.members.Gone(), w.node.Config.NodeDownAfter
	maps.DeleteFunc(w.dead, func(n membership.Node, x *deadNode) bool { return !gone[n].Equal(x.since) })
	if now.Sub(w.members.Leased()) < after && !w.members.Current() { // other nodes may have published them meanwhile
		return nil, false
	}
	for n, since := range gone {
		if now.Sub(since) < after {
			continue
		}
		x := w.dead[n]
		if x == nil {
			x = &deadNode{since: since}
			w.dead[n] = x
		}
		if nextPass && len(x.now) == 0 {
			x.now, x.later = x.later, nil
		}
		x.collect(w.table, n)
		list = append(list, w.check(now, n, x)...)
		more = more || len(x.now) > 0
	}
	return list, more
}

// collect finds the wills in the node's log, unless its logs are as they were.
func (x *deadNode) collect(t *table.Table, n membership.Node) {
	upTo := [2]gossip.Seq{t.Have(gossip.Log{Node: n}), t.Have(gossip.Log{Node: n, Durable: true})}
	if upTo == x.upTo {
		return
	}
	x.upTo, x.now, x.later = upTo, nil, nil
	t.Each(gossip.Log{Node: n}, table.Will, 0, func(r gossip.Record) bool {
		x.now = append(x.now, lostWill{name: r.Key})
		return true
	})
}

// check takes wills from x.now, and returns those that this node has to publish. A recent ownership record means that
// the node is back and other nodes reach it.
func (w *Wills) check(now time.Time, n membership.Node, x *deadNode) (list []due) {
	if len(x.now) == 0 {
		return nil
	}
	recent, nodes := w.table.ClockAt(now, now.Add(-w.node.Config.NodeDownAfter)), w.executors()
	page := x.now[:min(len(x.now), willsPerTurn)]
	x.now = x.now[len(page):]
	for _, l := range page {
		if now.Before(l.notBefore) {
			x.later = append(x.later, l)
			continue
		}
		owner := w.table.Get(table.Session, l.name)
		if !owner.Present || owner.Node != n || w.Published(l.name) {
			continue
		}
		if owner.Stamp.Clock <= recent && ownership.Order(l.name, nodes)[0] == w.node.Self {
			will := parse(w.table.Of(n, table.Will, l.name).Value)
			if will == nil {
				continue
			}
			if l.notBefore = x.since.Add(will.Delay); !now.Before(l.notBefore) {
				list = append(list, due{l.name, owner.Stamp.Epoch, max(owner.Stamp.Clock, w.table.ClockAt(now, x.since)), will})
				continue
			}
		}
		x.later = append(x.later, l)
	}
	return list
}
