package gossip

import (
	"maps"
	"slices"
	"time"
)

// exempt reports whether a member has been offline for so long that deletions are forgotten without
// it.
func (t *Table) exempt(now time.Time, n Node, m *member) bool {
	return t.peers[n] == nil && now.Sub(m.lastSeen) > t.c.ForgetAfter
}

// complete reports whether this node has every log as far as its writer has announced it. Only then
// can no older record of a key still arrive. The marks of a member must be those of the last incarnation that any node knows of,
// because an earlier one may have announced what it never stored. And no member may still have the log of a node that has left.
func (t *Table) complete(now time.Time) bool {
	for n, m := range t.members {
		if t.exempt(now, n, m) {
			continue
		}
		for _, l := range [...]Log{{n, false}, {n, true}} {
			if t.Have(l) < m.marks[l] {
				return false
			}
		}
		for l := range m.marks {
			if l.Durable && !t.Keeps(l.Node) {
				return false
			}
		}
		own := Log{n, true}
		if m.marks[own].Incarnation() < t.lastIncarnation(own) {
			return false
		}
	}
	return true
}

// lastIncarnation returns the greatest incarnation up to which this node or a member has a log.
func (t *Table) lastIncarnation(l Log) uint32 {
	last := t.Have(l)
	for _, m := range t.members {
		last = max(last, m.marks[l])
	}
	return last.Incarnation()
}

// forgetPerTick is by how many tombstones a log shrinks at most in one Tick. Millions can become due at once when a member
// returns, and the caller holds a lock that each CONNECT needs.
const forgetPerTick = 1 << 15

// forget removes the deletions and withdrawals of a log that every member is
// known to have stored. The table must be complete.
func (t *Table) forget(now time.Time, l Log, s *logState) {
	if len(s.tombs) == 0 {
		return
	}
	passed := s.storedHave(l)
	for n, m := range t.members {
		if !t.exempt(now, n, m) {
			passed = min(passed, m.stored[l])
		}
		if passed < s.tombs[0].seq {
			return
		}
	}
	n := 0
	for stay := max(0, s.lastTombs-forgetPerTick); n < len(s.tombs)-stay && s.tombs[n].seq <= passed; n++ {
		x := s.tombs[n]
		r, ok := t.st.Get(l, x.kind, x.key)
		if !ok || r.Seq != x.seq {
			continue // there is a newer record of the key
		}
		if r.Op == Delete && x.kind&Shared != 0 && t.older(now, l, &r) {
			t.yieldIfSuperseded(x.kind, x.key)
			if t.older(now, l, &r) {
				break
			}
		}
		t.forgetOne(now, l, s, r)
	}
	t.trimTombs(l, s, n)
}

// follow forgets the deletions that a peer has forgotten. The conditions were met there, so a record
// that looks older than a deletion was written without knowledge of it.
func (t *Table) follow(now time.Time, p *peer, l Log, s *logState, forgot Seq) {
	n := 0
	for ; n < len(s.tombs) && s.tombs[n].seq <= forgot; n++ {
		x := s.tombs[n]
		if r, ok := t.st.Get(l, x.kind, x.key); ok && r.Seq == x.seq {
			t.change(l, x.kind, x.key, func() {
				if r.Op == Delete && r.Kind&Shared != 0 {
					t.dropOverruled(p, &r)
				}
				t.forgetOne(now, l, s, r)
			})
		}
	}
	t.trimTombs(l, s, n)
}

// dropOverruled drops the values of absent members that a peer has dropped with a deletion. Such a member need not be
// exempt here yet.
func (t *Table) dropOverruled(p *peer, deletion *Record) {
	for _, o := range t.versions(deletion.Kind, deletion.Key) {
		if o.Op != Put || o.Stamp.Compare(deletion.Stamp) > 0 || o.Log.Node == t.c.Self || t.peers[o.Log.Node] != nil {
			continue
		}
		s := t.log(o.Log)
		if s.orphan != nil || slices.ContainsFunc(p.has, func(x LogMark) bool { return x.Log == o.Log && x.Have == s.Have && x.Sum != s.sum }) {
			t.drop(o.Log, s, o.Record)
			t.overruleMember(o.Log.Node, deletion.Stamp.Clock)
		}
	}
}

// forgetOne removes one deletion or withdrawal.
func (t *Table) forgetOne(now time.Time, l Log, s *logState, r Record) {
	t.drop(l, s, r)
	s.Forgot = max(s.Forgot, r.Seq)
	if r.Kind&Shared != 0 && r.Op == Delete {
		t.overrule(now, r.Stamp.Clock)
		t.raiseFloor(r.Stamp.Epoch)
	}
}

// trimTombs removes the first n tombstones from the list.
func (t *Table) trimTombs(l Log, s *logState, n int) {
	if n == 0 {
		return
	}
	clear(s.tombs[:n])
	s.tombs = s.tombs[n:]
	if len(s.tombs) <= n { // free the memory, at a cost that the removed ones bound
		s.tombs = append([]tomb(nil), s.tombs...)
	}
	t.st.Mark(l, s.Marks)
}

// raiseFloor records the epoch of a forgotten deletion.
func (t *Table) raiseFloor(epoch uint64) {
	l := Log{t.c.Self, true}
	if s := t.log(l); epoch > s.Floor {
		s.Floor = epoch
		t.st.Mark(l, s.Marks)
	}
}

// older reports whether another log has an older value of a deleted key. It drops such values from the replicas of
// exempt members' logs.
func (t *Table) older(now time.Time, in Log, r *Record) (found bool) {
	for _, o := range t.versions(r.Kind, r.Key) {
		if o.Log == in || o.Op != Put || o.Stamp.Compare(r.Stamp) > 0 {
			continue
		}
		if m := t.members[o.Log.Node]; m != nil && t.exempt(now, o.Log.Node, m) {
			t.drop(o.Log, t.log(o.Log), o.Record)
			continue
		}
		found = true
	}
	return found
}

// overrule records for each exempt member that a deletion was forgotten without it.
func (t *Table) overrule(now time.Time, c Clock) {
	for n, m := range t.members {
		if t.exempt(now, n, m) {
			t.overruleMember(n, c)
		}
	}
}

func (t *Table) overruleMember(n Node, c Clock) {
	l := Log{n, true}
	s := t.log(l)
	s.Overruled = max(s.Overruled, c)
	t.st.Mark(l, s.Marks)
}

// accept records that a member has caught up with the deletions that were forgotten without it.
func (t *Table) accept(n Node, c Clock) {
	l := Log{n, true}
	if s := t.logs[l]; s != nil && s.Overruled != 0 && c >= s.Overruled {
		s.Overruled = 0
		t.st.Mark(l, s.Marks)
		if m := t.members[n]; m != nil {
			m.overruled = true
		}
	}
}

// dropFormer drops the values of former members up to the clock of an overruling peer, which has inherited those that were not deleted.
// This node may not know yet that they have left.
func (t *Table) dropFormer(p *peer) {
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		s := t.logs[l]
		current := slices.ContainsFunc(p.has, func(x LogMark) bool { return x.Log == l && x.Have != orphanMark })
		if l.Node == t.c.Self || !l.Durable || s.orphan == nil && (current || t.peers[l.Node] != nil) {
			continue
		}
		s.dropped = true
		var gone []Record
		t.st.After(l, 0, func(r Record) bool {
			if r.Op == Put && t.inherits(&r) && r.Stamp.Clock <= p.overruled {
				gone = append(gone, r)
			}
			return true
		})
		for _, r := range gone {
			t.change(l, r.Kind, r.Key, func() { t.drop(l, s, r) })
		}
	}
}

// giveUp withdraws own values of shared keys that a peer no longer has, if they date from up to the clock of its overruling, or from up to
// stream.lost. A write of an inherited kind that the peer has not received stays: no forgotten deletion knew of it.
//
// The values of former members are given up too, because the peer has inherited them, unless this node has overruled the peer as well.
// After such a partition both would otherwise rely on each other's copies.
func (t *Table) giveUp(p *peer, l Log, c *stream) {
	m := t.members[p.node]
	mutual := m != nil && m.overruled || t.peek(Log{p.node, true}).Overruled != 0
	if l.Durable && p.overruled != 0 && !mutual {
		t.dropFormer(p)
	}
	var gone []Record
	t.st.After(l, 0, func(r Record) bool {
		unseen := r.Seq > c.at && (r.Stamp.Node == t.c.Self || mutual) && t.inherits(&r)
		old := r.Stamp.Clock <= p.overruled && !unseen || r.Seq <= c.lost
		if r.Op == Put && r.Kind&Shared != 0 && old && !c.kept[recordKey{r.Kind, r.Key}] {
			gone = append(gone, r)
		}
		return true
	})
	for _, r := range gone {
		t.change(l, r.Kind, r.Key, func() { t.add(l, Record{Kind: r.Kind, Op: Withdraw, Key: r.Key}) })
	}
}
