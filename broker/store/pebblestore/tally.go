package pebblestore

import (
	"cmp"
	"slices"
	"time"
)

// A tail is counted when it has maxTail entries or maxTailBytes, or when it grows although none of its entries was
// completed for tailAge. These limits bound what a start must read of one queue.
const (
	maxTail      = 2048
	maxTailBytes = 8 << 20
	tailAge      = 2 // seconds
)

// tally keeps the summary of a session up to date. Owned by the committer.
//
// A session whose client consumes its messages has a tail, so that its appends and completions do not change the
// summary. Any other session has none: its new entries are counted in the commit that appends them.
type tally struct {
	summary         // after the current group
	written summary // in the database
	// off is set for deleted sessions, and for those of store.InternalMountpoint, whose owners count for themselves.
	off bool

	tailLen, tailBytes int64 // estimated
	progress           int64 // Unix time at which the tail was last empty or had a completion

	group tallyGroup
}

// tallyGroup is what the current group does to a session.
type tallyGroup struct {
	listed     bool // in plan.tallies
	appended   bool
	completed  bool
	identified bool // it writes a record of kindState or kindInbound
	trimmed    bool
	left       bool // the client has disconnected
}

// readTally reads the summary of a session whose last number is known.
func (p *plan) readTally(s *session, internal bool) (err error) {
	t := &s.tally
	t.written, err = readSummary(p.db, s.sid)
	t.summary, t.off = t.written, internal && t.written == summary{}
	if t.tail && s.last > t.through { // its length is unknown
		t.tailLen = 2 * maxTail
	}
	return err
}

// changes returns the current group's changes of a session, and notes that summarize must look at them.
func (p *plan) changes(s *session) *tallyGroup {
	g := &s.tally.group
	if !g.listed && !s.tally.off {
		g.listed, p.tallies = true, append(p.tallies, s)
	}
	return g
}

// deleteSummary deletes the summary of a session that ends.
func (p *plan) deleteSummary(s *session) error {
	s.tally.off = true
	if s.tally.written == (summary{}) {
		return nil
	}
	p.key = appendID(p.key[:0], tagSummary, s.sid)
	return p.b.Delete(p.key, nil)
}

// summarize adds the changes of summaries to the group. The database does not have the group's changes yet.
func (p *plan) summarize() error {
	for i := range p.entries {
		p.noteEntry(&p.entries[i])
	}
	if len(p.tallies) == 0 {
		return nil
	}
	c, now := counter{db: p.db}, time.Now().Unix()
	defer c.close()
	for _, s := range p.tallies {
		if t := &s.tally; !t.off {
			if err := t.advance(&c, s, now); err != nil {
				return err
			}
		}
	}
	if err := p.countEntries(&c); err != nil {
		return err
	}
	for _, s := range p.tallies {
		if err := p.writeSummary(s); err != nil {
			return err
		}
	}
	clear(p.tallies)
	p.tallies = p.tallies[:0]
	return nil
}

// noteEntry notes what the group does to an entry, and updates the estimate of the tail.
func (p *plan) noteEntry(x *entry) {
	t := &x.session.tally
	if t.off || x.gone && x.disk == kindEnd {
		return
	}
	g := p.changes(x.session)
	switch {
	case x.gone:
		g.completed = true
		if x.at.number > t.through && t.tailLen > 0 {
			t.tailBytes -= t.tailBytes / t.tailLen
			t.tailLen--
		}
		return
	case x.fresh:
		g.appended = true
		if t.tailLen == 0 {
			t.progress = startsNow
		}
		t.tailLen++
		t.tailBytes += int64(x.item.Message.Size())
	}
	g.identified = g.identified || x.state
}

// startsNow is the progress of a tail that was empty, until advance has the time.
const startsNow = -1

// advance decides which entries the summary covers after the group. It counts the stored entries that this adds, and
// subtracts the trimmed ones.
func (t *tally) advance(c *counter, s *session, now int64) error {
	g := t.group
	if g.completed || t.progress == startsNow {
		t.progress = now
	}
	long := t.tailLen >= maxTail || t.tailBytes >= maxTailBytes || now-t.progress > tailAge
	if g.left || t.tail && g.appended && long {
		if err := c.settle(s.sid, &t.summary); err != nil {
			return err
		}
	}
	if g.trimmed {
		for _, k := range [...]kind{kindInline, kindShared} {
			if err := c.count(s.sid, k, 0, min(s.trimmed, t.through), -1, &t.summary); err != nil {
				return err
			}
		}
	}
	if !t.tail {
		t.through, t.tailLen, t.tailBytes = max(t.through, s.last), 0, 0
		t.tail = g.completed && !g.left
	}
	t.identifiers = t.identifiers || g.identified
	return nil
}

// countEntries applies the group's appends and completions to the summaries that cover them.
func (p *plan) countEntries(c *counter) error {
	var removed []*entry
	for i := range p.entries {
		x := &p.entries[i]
		t := &x.session.tally
		if t.off || x.at.number > t.through {
			continue
		}
		if x.disk != kindEnd && (x.gone || x.fresh) && x.at.number > x.session.trimmed {
			removed = append(removed, x)
		}
		if x.fresh && !x.gone {
			t.messages++
			t.bytes += int64(x.item.Message.Size())
		}
	}
	slices.SortFunc(removed, func(x, y *entry) int {
		return cmp.Or(cmp.Compare(x.at.sid, y.at.sid), cmp.Compare(x.disk, y.disk), cmp.Compare(x.at.number, y.at.number))
	})
	for _, x := range removed { // complete has not checked that the entry exists
		if err := c.count(x.at.sid, x.disk, x.at.number, x.at.number, -1, &x.session.tally.summary); err != nil {
			return err
		}
	}
	return nil
}

// writeSummary ends the group for a session, and stores its summary if that has changed.
func (p *plan) writeSummary(s *session) error {
	t := &s.tally
	t.group = (tallyGroup{})
	if t.messages == 0 && !t.tail && !t.identifiers {
		t.summary = summary{}
	}
	if t.off || t.summary == t.written {
		return nil
	}
	t.written, p.key = t.summary, appendID(p.key[:0], tagSummary, s.sid)
	if t.summary == (summary{}) {
		return p.b.Delete(p.key, nil)
	}
	p.scratch = t.summary.append(p.scratch[:0])
	return p.b.Set(p.key, p.scratch, nil)
}
