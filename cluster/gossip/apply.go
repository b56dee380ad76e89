package gossip

import (
	"fmt"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// reset tracks a log that is being sent from its beginning. Keys that were not sent are removed at its
// end. Its records are applied immediately, so that no value flaps.
type reset struct {
	from Node
	at   Seq
	seen map[recordKey]bool
}

// Receive handles a message from a connected peer. After an error the caller must close the link: the
// peer violates the protocol or runs under this node's identity.
func (t *Table) Receive(now time.Time, from Node, m Message) error {
	p := t.peers[from]
	if p == nil {
		return fmt.Errorf("gossip: %T from %d, which is not connected", m, from)
	}
	p.touch()
	switch m := m.(type) {
	case *Records:
		t.records(now, p, m)
	case *Digest:
		t.clock.synchronize(now, m.Clock)
		return t.digest(now, p, m)
	case *Want:
		t.wanted(p, m)
	}
	return nil
}

func (t *Table) records(now time.Time, p *peer, m *Records) {
	if m.Log.Node == t.c.Self {
		t.recoverOwn(now, p, m)
		return
	}
	if t.members[m.Log.Node] == nil {
		return // the node has left or is not known yet; a digest will ask again
	}
	l, s := m.Log, t.log(m.Log)
	if s.from == p.node && !m.More {
		s.from = 0
	}
	if !l.Durable && m.Last.Incarnation() > s.Have.Incarnation() {
		start := membership.FirstSeq(m.Last.Incarnation())
		if m.Prev > start {
			t.want(now, p, l, s, s.Have, false)
			return
		}
		t.void(l, s, 0)
		s.Have = start
	}
	switch {
	case m.Merge:
		t.apply(now, l, s, m, 0)
	case m.Reset:
		t.applyReset(now, p, s, m)
	case m.Prev > s.Have:
		t.want(now, p, l, s, s.Have, false)
		return
	case m.Last > s.Have:
		t.apply(now, l, s, m, s.Have)
		s.Have = m.Last
	}
	t.st.Mark(l, s.Marks)
	if m.More && l.Node != p.node && !m.Reset && s.from == p.node {
		s.asked = now
		p.queue(&Want{Log: l, After: m.Last, Merge: m.Merge})
	}
}

// apply stores the records of another node's log that follow a number.
func (t *Table) apply(now time.Time, l Log, s *logState, m *Records, have Seq) {
	for i, r := range m.Records {
		if r.Seq <= have {
			continue
		}
		t.clock.synchronize(now, r.Stamp.Clock)
		if old, had := t.st.Get(l, r.Kind, r.Key); !had || old.Seq < r.Seq || m.Reset && !old.same(&r) {
			t.change(l, r.Kind, r.Key, func() { t.keep(l, s, r) })
			if r.Kind&Shared != 0 && r.Op != Withdraw {
				t.yieldIfSuperseded(r.Kind, r.Key)
			} else if r.Kind == kindGap {
				t.adoptGap(l, s, r.Value, m.Records[i+1:])
			}
		}
	}
}

// applyReset handles a page of a log that is sent from its beginning.
func (t *Table) applyReset(now time.Time, p *peer, s *logState, m *Records) {
	if m.Prev == 0 {
		s.reset = &reset{from: p.node, seen: map[recordKey]bool{}}
	}
	x := s.reset
	if x == nil || x.from != p.node || x.at != m.Prev {
		s.reset = nil
		t.want(now, p, m.Log, s, s.Have, false)
		return
	}
	for _, r := range m.Records {
		x.seen[recordKey{r.Kind, r.Key}] = true
	}
	t.apply(now, m.Log, s, m, 0)
	x.at = m.Last
	if m.More {
		return
	}
	var gone []Record
	t.st.After(m.Log, 0, func(r Record) bool {
		if r.Seq <= m.Last && !x.seen[recordKey{r.Kind, r.Key}] {
			gone = append(gone, r)
		}
		return r.Seq <= m.Last
	})
	for _, r := range gone {
		t.change(m.Log, r.Kind, r.Key, func() { t.drop(m.Log, s, r) })
	}
	s.reset, s.Have, s.Forgot, s.newest = nil, m.Last, 0, 0
}

// recoverOwn handles a peer's replica of an own log. It was requested because this node's disk has lost records, or
// after a long absence.
func (t *Table) recoverOwn(now time.Time, p *peer, m *Records) {
	c := p.streams[m.Log]
	if c == nil || !c.asking {
		return
	}
	for _, r := range m.Records {
		if c.kept != nil {
			c.kept[recordKey{r.Kind, r.Key}] = true
		}
		if !m.Log.Durable || r.Seq <= c.end || r.Seq > membership.FirstSeq(t.c.Incarnation) {
			continue
		}
		old, had := t.st.Get(m.Log, r.Kind, r.Key)
		if !had && r.Seq <= min(t.ownEnd, t.peek(m.Log).Forgot) { // deleted and forgotten here, not lost
			continue
		}
		if !had || old.Seq < r.Seq ||
			old.Op != Withdraw && r.Stamp.Compare(old.Stamp) > 0 { // another peer has kept less
			t.changes = append(t.changes, Change{Kind: r.Kind, Key: r.Key, Lost: true,
				Now: Entry{Node: t.c.Self, Stamp: r.Stamp, Present: r.Op == Put, Value: r.Value}})
		}
	}
	if m.More {
		c.asked = now
		p.queue(&Want{Log: m.Log, After: m.Last})
		return
	}
	if c.kept != nil {
		t.giveUp(p, m.Log, c)
	}
	c.asking, c.kept, c.ready = false, nil, true
	for _, other := range p.streams {
		if other.kept != nil {
			return
		}
	}
	l := Log{t.c.Self, true}
	s := t.log(l)
	s.Overruled = max(s.Overruled, p.overruled)
	t.st.Mark(l, s.Marks)
}
