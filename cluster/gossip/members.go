package gossip

import (
	"maps"
	"slices"
	"time"
)

// Members sets the members of the cluster, this node included. It removes the records of nodes that
// have left, except those that Config.Inherited selects. If these are many, they are left to Inherit.
func (t *Table) Members(now time.Time, nodes []Node) {
	for n := range t.members {
		if !slices.Contains(nodes, n) {
			delete(t.members, n)
		}
	}
	for _, n := range nodes {
		if t.members[n] == nil && n != t.c.Self {
			t.members[n] = &member{lastSeen: now}
		}
	}
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		switch s := t.logs[l]; {
		case t.Keeps(l.Node):
			s.orphan = nil
		case s.orphan != nil:
		case t.reassign(l):
			t.void(l, s, 0)
			delete(t.logs, l)
		default:
			t.abandon(l, s)
		}
	}
}

// Keeps reports whether the table keeps the logs of a node.
func (t *Table) Keeps(n Node) bool { return n == t.c.Self || t.members[n] != nil }

func (t *Table) inherits(r *Record) bool {
	return r.Kind&Shared != 0 && t.c.Inherited != nil && t.c.Inherited(r.Kind)
}

// reassign copies the records that stay from the log of a node that has left to the own log, with their stamps. Every
// member does so, because their replicas may differ. All but one withdraw the duplicates again. It returns false, and does
// nothing, if there are more than Config.InheritPage.
func (t *Table) reassign(left Log) (done bool) {
	if !left.Durable {
		return true
	}
	var all []Record
	t.st.After(left, 0, func(r Record) bool {
		if t.inherits(&r) {
			all = append(all, r)
		}
		return len(all) <= t.c.InheritPage
	})
	if len(all) > t.c.InheritPage {
		return false
	}
	own := Log{t.c.Self, true}
	for _, r := range all {
		if _, in := t.best(r.Kind, r.Key); in == left { // never for a withdrawal
			t.change(own, r.Kind, r.Key, func() { t.add(own, r) })
		}
	}
	return true
}

// orphan is the state of a log whose writer has left, and whose inherited records Inherit has not copied yet. They count like
// all others, but are not sent to peers. To those it is as if this node had not learned of the leave yet.
type orphan struct {
	at Seq // where Inherit continues
	// rest is set after a first pass, in which each member copies another share of the keys. So few are copied twice.
	rest bool
}

// abandon makes a log an orphan.
func (t *Table) abandon(l Log, s *logState) {
	var gone []Record
	t.st.After(l, 0, func(r Record) bool {
		if !t.inherits(&r) {
			gone = append(gone, r)
		}
		return true
	})
	for _, r := range gone {
		t.change(l, r.Kind, r.Key, func() { t.drop(l, s, r) })
	}
	*s = logState{sum: s.sum, puts: s.puts, orphan: &orphan{}}
	t.st.Mark(l, s.Marks)
}

// Inheriting reports whether Inherit has work.
func (t *Table) Inheriting() bool {
	for _, s := range t.logs {
		if s.orphan != nil {
			return true
		}
	}
	return false
}

// Inherit moves up to Config.InheritPage records of a node that has left to the own log, unless another log has them by now. The caller
// repeats it while Inheriting, as fast as its storage and its peers can bear.
func (t *Table) Inherit() {
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		if s := t.logs[l]; s.orphan != nil {
			t.inheritPage(l, s)
			return
		}
	}
}

func (t *Table) inheritPage(l Log, s *logState) {
	var rank uint64
	for n := range t.members {
		if n < t.c.Self {
			rank++
		}
	}
	var page []Record
	x := s.orphan
	t.st.After(l, x.at, func(r Record) bool {
		x.at = r.Seq
		if x.rest || mix(uint64(r.Seq))%uint64(1+len(t.members)) == rank {
			page = append(page, r)
		}
		return len(page) < t.c.InheritPage
	})
	for _, r := range page {
		t.change(l, r.Kind, r.Key, func() {
			t.drop(l, s, r)
			if best, _ := t.best(r.Kind, r.Key); r.Op != Withdraw && best.Stamp.Compare(r.Stamp) < 0 {
				t.add(Log{t.c.Self, true}, r)
			}
		})
	}
	switch {
	case len(page) == t.c.InheritPage:
	case !x.rest:
		*x = orphan{rest: true}
	default:
		t.st.Clear(l)
		delete(t.logs, l)
	}
}

// dropOrphaned drops the values in orphans that a deletion has superseded. It is called before that is forgotten.
func (t *Table) dropOrphaned(deletion *Record) {
	for _, o := range t.versions(deletion.Kind, deletion.Key) {
		if s := t.logs[o.Log]; s != nil && s.orphan != nil && o.Stamp.Compare(deletion.Stamp) < 0 {
			t.drop(o.Log, s, o.Record)
		}
	}
}
