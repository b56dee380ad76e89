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
			for _, s := range t.logs {
				if s.orphan != nil {
					s.orphan.lacked = true
				}
			}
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

// inheritBytes is the size of keys and values that fills a page, like Config.InheritPage records.
const inheritBytes = 1 << 20

// pageToInherit returns the first records of a log after a number that want selects, and whether they fill a page.
func (t *Table) pageToInherit(l Log, after Seq, want func(*Record) bool) (page []Record, full bool) {
	bytes := 0
	t.st.After(l, after, func(r Record) bool {
		if want(&r) {
			page, bytes = append(page, r), bytes+len(r.Key)+len(r.Value)
			full = len(page) >= t.c.InheritPage || bytes >= inheritBytes
		}
		return !full
	})
	return page, full
}

// reassign copies the records that stay from the log of a node that has left to the own log, with their stamps. Every
// member does so, because their replicas may differ. All but one withdraw the duplicates again. It returns false, and does
// nothing, if they fill a page.
func (t *Table) reassign(left Log) (done bool) {
	if !left.Durable {
		return true
	}
	all, full := t.pageToInherit(left, 0, t.inherits)
	if full {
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
// all others, but are not sent to peers. To those it is as if this node had not learned of the leave yet, so they forget no
// deletion (see complete).
type orphan struct {
	at Seq // where Inherit continues
	// rest is set after a first pass, in which each member copies another share of the keys. So few are copied twice.
	rest bool
	// lacked is set if a member may never have had the log.
	lacked bool
	// before has the ends of the members' logs at the leave. A copy up to there may have been withdrawn in favour of the orphan's.
	before map[Node]Seq
}

// orphanMark is the Marks.Have of an orphan: it is in digests, but below all records.
const orphanMark = 1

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
	x := &orphan{before: map[Node]Seq{}}
	for n, m := range t.members {
		x.before[n], x.lacked = t.Have(Log{n, true}), x.lacked || m.marks[l] == 0
	}
	*s = logState{Marks: Marks{Have: orphanMark}, sum: s.sum, puts: s.puts, orphan: x}
	t.st.Mark(l, s.Marks)
}

// hasCopy reports whether the own durable log has the value of a key with a stamp.
func (t *Table) hasCopy(k Kind, key string, stamp Stamp) bool {
	r, has := t.st.Get(Log{t.c.Self, true}, k, key)
	return has && r.Op == Put && r.Stamp == stamp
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

// Inherit moves a page of the records of a node that has left to the own log, unless another log has them by now. The caller
// repeats it while Inheriting, each time after its changes are stored. urgent is set if a member may lack these records until then.
func (t *Table) Inherit() (urgent bool) {
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		if s := t.logs[l]; s.orphan != nil {
			t.inheritPage(l, s)
			return s.orphan.lacked
		}
	}
	return false
}

func (t *Table) inheritPage(l Log, s *logState) {
	var rank uint64
	for n := range t.members {
		if n < t.c.Self {
			rank++
		}
	}
	x := s.orphan
	page, _ := t.pageToInherit(l, x.at, func(r *Record) bool {
		x.at = r.Seq
		return x.rest || mix(uint64(r.Seq))%uint64(1+len(t.members)) == rank
	})
	for _, r := range page {
		_, in := t.best(r.Kind, r.Key)
		copied := slices.ContainsFunc(t.versions(r.Kind, r.Key), func(o Version) bool {
			return o.Stamp == r.Stamp && o.Log.Durable && t.members[o.Log.Node] != nil && o.Seq > x.before[o.Log.Node]
		})
		t.change(l, r.Kind, r.Key, func() {
			t.drop(l, s, r)
			if in == l && !copied {
				t.add(Log{t.c.Self, true}, r)
			}
		})
	}
	switch {
	case len(page) > 0: // the log ends only after the last page is stored
	case !x.rest:
		x.at, x.rest = 0, true
	default:
		t.st.Clear(l)
		delete(t.logs, l)
	}
}
