package gossip

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/cluster/membership"
)

// wantAgain is how long an answer to a Want may take before another peer is
// asked.
const wantAgain = 2 * time.Second

// full makes a full digest for a peer.
func (t *Table) full(p *peer, reply bool) *Digest {
	own := t.log(Log{t.c.Self, true})
	d := &Digest{Full: true, Reply: reply, Accepted: t.accepted, Floor: own.Floor}
	d.Overruled = t.peek(Log{p.node, true}).Overruled
	d.Marks, d.Hash = t.marks()
	return d
}

// Tick sends a digest to a random peer, forgets deletions and expires unanswered requests. It returns
// when it is due next.
func (t *Table) Tick(now time.Time) time.Time {
	if now.Before(t.next) {
		return t.next
	}
	t.next = beat.Next(now, digestEvery)
	t.Clock(now) // for the digest
	t.yieldRetained()
	complete := t.complete(now)
	for _, l := range slices.SortedFunc(maps.Keys(t.logs), Log.compare) {
		s := t.logs[l]
		if s.from != 0 && now.Sub(s.asked) >= wantAgain {
			s.from = 0
		}
		if complete {
			t.forget(now, l, s)
		}
		s.lastTombs = len(s.tombs)
	}
	if nodes := slices.Sorted(maps.Keys(t.peers)); len(nodes) > 0 {
		p := t.peers[nodes[t.c.Rand.IntN(len(nodes))]]
		_, hash := t.marks()
		p.queue(&Digest{Hash: hash})
	}
	return t.next
}

func (t *Table) digest(now time.Time, p *peer, d *Digest) error {
	mine, hash := t.marks()
	m := t.members[p.node]
	if !d.Full {
		if d.Hash != hash {
			p.digestDue, p.wantsReply = true, true
			return nil
		}
		if !d.Reply {
			p.queue(&Digest{Hash: hash, Reply: true})
		}
		d = &Digest{Full: true, Reply: true, Marks: mine, Hash: hash, Accepted: p.accepted, Overruled: p.overruled}
	}
	p.digestDue = p.digestDue || !d.Reply
	theirs := make(map[Log]LogMark, len(d.Marks))
	for _, x := range d.Marks {
		theirs[x.Log] = x
	}
	if m != nil {
		m.lastSeen = now
		m.marks, m.stored = make(map[Log]Seq, len(theirs)), make(map[Log]Seq, len(theirs))
		for l, x := range theirs {
			m.marks[l], m.stored[l] = x.Have, x.Have-x.Unstored
		}
	}
	p.overruled, p.accepted = d.Overruled, d.Accepted
	p.has = append([]LogMark{}, d.Marks...)
	t.accept(p.node, d.Accepted)
	if m != nil && d.Overruled == 0 {
		m.overruled = false
	}
	t.raiseFloor(d.Floor)
	for _, durable := range []bool{false, true} {
		if err := t.startStream(now, p, Log{t.c.Self, durable}, theirs[Log{t.c.Self, durable}]); err != nil {
			return err
		}
	}
	for _, x := range d.Marks {
		if x.Log.Node == t.c.Self {
			t.follow(now, p, x.Log, t.log(x.Log), x.Forgot)
			continue
		}
		t.compare(now, p, x)
	}
	return nil
}

// startStream starts the stream of an own log at the peer's position. If the peer has records that
// this node has lost, it requests those first.
func (t *Table) startStream(now time.Time, p *peer, l Log, x LogMark) error {
	s := t.log(l)
	if x.Have > s.Have {
		return fmt.Errorf("gossip: node %d has this node's log up to %v, which stands at %v: another process runs under the identity of node %d, or this one's data is older than its last incarnation", p.node, x.Have, s.Have, t.c.Self)
	}
	c := p.streams[l]
	if c == nil {
		c = &stream{}
		p.streams[l] = c
	}
	if c.asking && now.Sub(c.asked) < wantAgain {
		return nil
	}
	if !c.ready {
		c.end = t.storedUpTo(l, x.Have)
	}
	switch first := membership.FirstSeq(t.c.Incarnation); {
	case p.overruled > t.log(Log{t.c.Self, true}).Overruled:
		c.ask(now, x.Have)
		c.kept, c.lost = map[recordKey]bool{}, 0
		p.queue(&Want{Log: l})
	case !c.ready && l.Durable && x.Have > c.end && x.Have < first:
		c.ask(now, x.Have)
		w := &Want{Log: l, After: c.end}
		if x.Forgot > c.end { // a missing key has been deleted since
			w.After, c.kept, c.lost = 0, map[recordKey]bool{}, c.end
		}
		p.queue(w)
	case !c.ready:
		c.ready, c.at = true, x.Have
		if x.Have > 0 && x.Have < s.Forgot {
			c.at, c.reset = 0, true
		}
	case x.Have == s.Have && c.at == s.Have && x.Sum != s.sum && !c.reset:
		c.at, c.reset = 0, true
	}
	return nil
}

// storedUpTo returns how far the disk certainly had an own log, for a peer whose replica ends at have. The end on disk
// says nothing about an earlier incarnation: the records that one has sent but not stored are a gap.
func (t *Table) storedUpTo(l Log, have Seq) (end Seq) {
	if !l.Durable || have == 0 || have.Incarnation() >= t.ownEnd.Incarnation() {
		return t.ownEnd
	}
	t.st.After(l, 0, func(r Record) bool {
		if r.Seq <= have {
			end = r.Seq
		}
		return r.Seq < have
	})
	return end
}

// compare requests the records that a peer's replica of another node's log has and this replica lacks.
func (t *Table) compare(now time.Time, p *peer, x LogMark) {
	l := x.Log
	if t.members[l.Node] == nil {
		return
	}
	s := t.log(l)
	t.follow(now, p, l, s, x.Forgot)
	if s.Forgot < x.Forgot && x.Forgot <= s.Have && s.reset == nil { // this replica has never had these deletions
		s.Forgot = x.Forgot
		t.st.Mark(l, s.Marks)
	}
	if l.Node == p.node {
		// The peer streams this log. If the replica has not advanced between two of its digests, the streamed records
		// were not applied here.
		if x.Have > s.Have && s.behind == s.Have+1 {
			t.want(now, p, l, s, s.Have, false)
		}
		s.behind = s.Have + 1
		return
	}
	switch {
	case x.Have <= s.Have && t.peers[l.Node] != nil: // its writer streams it
	case x.Have > s.Have:
		t.want(now, p, l, s, s.Have, false)
	case x.Have == s.Have && x.Sum != s.sum && !s.dropped && t.peek(Log{l.Node, true}).Overruled == 0:
		// Only the writer knows which replica is right. Until it is back, the replicas are merged, unless that could
		// bring back values whose deletions were forgotten.
		t.want(now, p, l, s, 0, true)
	}
}

// Greet sends a peer a full digest immediately, so that it requests the records it lacks.
func (t *Table) Greet(n Node) {
	if p := t.peers[n]; p != nil {
		p.queue(t.full(p, true))
	}
}

// Refresh asks every peer for a full digest, so that this node requests the records it lacks.
func (t *Table) Refresh() {
	for _, p := range t.peers {
		p.digestDue, p.wantsReply = true, true
		p.touch()
	}
}

// Fetch asks a peer for another node's log if this node does not have it up to a number
// that the peer has.
func (t *Table) Fetch(now time.Time, n Node, l Log, upTo Seq) {
	if p, s := t.peers[n], t.log(l); p != nil && l.Node != t.c.Self && t.members[l.Node] != nil && s.Have < upTo {
		t.want(now, p, l, s, s.Have, false)
	}
}

// Current reports whether this node has all records that a peer's last digest listed, those of its own
// logs included.
func (t *Table) Current(n Node) bool {
	p := t.peers[n]
	if p == nil || p.has == nil {
		return false
	}
	for _, c := range p.streams {
		if c.asking {
			return false
		}
	}
	for _, x := range p.has {
		if x.Log.Node != t.c.Self && t.members[x.Log.Node] != nil && t.peek(x.Log).Have < x.Have {
			return false
		}
	}
	return true
}

// want asks a peer for the rest of a log, unless that was asked already.
func (t *Table) want(now time.Time, p *peer, l Log, s *logState, after Seq, merge bool) {
	if s.from != 0 && t.peers[s.from] != nil && now.Sub(s.asked) < wantAgain {
		return
	}
	s.from, s.asked = p.node, now
	p.queue(&Want{Log: l, After: after, Merge: merge})
}
