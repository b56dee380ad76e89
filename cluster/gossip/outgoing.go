package gossip

import (
	"maps"
	"slices"
	"time"
)

// peer is a connected node. Messages to it arrive in order; if one is lost, the peer is disconnected.
type peer struct {
	node                Node
	touched             map[Node]struct{} // Table.touched
	out                 []Message
	streams             map[Log]*stream // this node's own logs
	serving             []service       // its requests, in order
	overruled, accepted Clock           // of its last digest
	has                 []LogMark       // of its last digest; nil = none on this connection
	digestDue           bool            // a full digest follows the records; ahead of them it would cause a Want
	wantsReply          bool            // that digest requests a reply
	congested           bool
}

// stream is where the peer is in an own log.
type stream struct {
	ready  bool // at is valid
	at     Seq
	reset  bool // the log is sent from its beginning
	asking bool // the peer's replica is requested first
	asked  time.Time
	end    Seq                // records of earlier incarnations after this number may be missing on this node's disk
	kept   map[recordKey]bool // keys of that replica, after a long absence or a large loss on this node's disk
	lost   Seq                // after such a loss: the last number that the disk still had
}

// ask holds the stream back until the peer has sent its replica.
func (c *stream) ask(now time.Time, at Seq) {
	c.asking, c.ready, c.asked, c.at = true, false, now, at
}

func (p *peer) queue(m Message) {
	p.out = append(p.out, m)
	p.touch()
}

// touch has Notify report the peer.
func (p *peer) touch() { p.touched[p.node] = struct{}{} }

// Connected records that the link to a node is open in both directions.
func (t *Table) Connected(n Node) {
	p := &peer{node: n, touched: t.touched, streams: map[Log]*stream{}}
	t.peers[n] = p
	for _, durable := range []bool{false, true} {
		if s := t.logs[Log{n, durable}]; s != nil {
			s.behind = 0 // digests of the previous link do not count
		}
	}
	p.queue(t.full(p, false))
}

// Disconnected records that the link to a node is closed. The node's last records may have reached
// only other peers, so their digests are requested immediately.
func (t *Table) Disconnected(n Node) {
	delete(t.peers, n)
	_, hash := t.marks()
	for _, n := range slices.Sorted(maps.Keys(t.peers)) {
		t.peers[n].queue(&Digest{Hash: hash})
	}
	for _, s := range t.logs {
		if s.from == n {
			s.from = 0
		}
		if s.reset != nil && s.reset.from == n {
			s.reset = nil
		}
	}
}

// service is an answer to a Want: one page, or all pages of a log that is sent from its beginning.
type service struct {
	Want
	at    Seq
	reset bool
}

// wanted records a peer's request.
func (t *Table) wanted(p *peer, w *Want) {
	old := w.After > 0 && w.After < t.peek(w.Log).Forgot
	if w.Log.Node == t.c.Self {
		if c := p.streams[w.Log]; c != nil && c.ready {
			c.at, c.reset = w.After, old
			if old {
				c.at = 0
			}
		}
		return
	}
	x := service{Want: *w, at: w.After, reset: old && !w.Merge && w.Log.Node != p.node}
	if x.reset {
		x.at = 0
	}
	same := func(o service) bool { return o.Want == x.Want }
	if !slices.ContainsFunc(p.serving, same) && len(p.serving) < 4*(len(t.members)+1) {
		p.serving = append(p.serving, x)
	}
}

// Pending reports whether Outgoing has something for a peer.
func (t *Table) Pending(n Node) bool {
	p := t.peers[n]
	if p == nil {
		return false
	}
	if len(p.out) > 0 || len(p.serving) > 0 || p.digestDue {
		return true
	}
	for l, c := range p.streams {
		if c.ready && (c.at < t.log(l).Have || c.reset) {
			return true
		}
	}
	return false
}

// SetCongested records whether gossip has held up other traffic to a peer. That ends with the link.
func (t *Table) SetCongested(n Node, is bool) {
	if p := t.peers[n]; p != nil {
		p.congested = is
	}
}

// Streamed returns the number up to which Outgoing has returned a log of this node for all peers that are ready for it, or 0 while
// one of them is congested.
func (t *Table) Streamed(l Log) Seq {
	upTo := ^Seq(0)
	for _, p := range t.peers {
		if c := p.streams[l]; c != nil && c.ready {
			if p.congested {
				return 0
			}
			upTo = min(upTo, c.at)
		}
	}
	return upTo
}

// Notify calls f for each peer that has become Pending since the last call, and possibly for other pending ones. Records
// from one peer cause no work for the others.
func (t *Table) Notify(f func(Node)) {
	if t.written {
		for _, p := range t.peers {
			p.touch()
		}
	}
	for n := range t.touched {
		if t.Pending(n) {
			f(n)
		}
	}
	clear(t.touched)
	t.written = false
}

// Outgoing returns the next messages for a peer, in order, with at most one page of each log. The
// caller sends them ahead of everything routed after these changes, and calls again while Pending.
func (t *Table) Outgoing(n Node) []Message {
	p := t.peers[n]
	if p == nil {
		return nil
	}
	out := p.out
	p.out = nil
	for _, durable := range []bool{false, true} {
		l := Log{t.c.Self, durable}
		c := p.streams[l]
		if c == nil || !c.ready || c.at >= t.log(l).Have && !c.reset {
			continue
		}
		m := t.page(l, c.at)
		m.Reset = c.reset
		c.at = m.Last
		if !m.More {
			c.reset = false
		}
		out = append(out, m)
	}
	if p.digestDue {
		out = append(out, t.full(p, !p.wantsReply))
		p.digestDue, p.wantsReply = false, false
	}
	for _, m := range out {
		if d, is := m.(*Digest); is {
			d.Clock = t.clock.observe(0)
		}
	}
	if len(p.serving) > 0 {
		x := &p.serving[0]
		m := t.page(x.Log, x.at)
		m.Merge, m.Reset = x.Merge, x.reset
		x.at = m.Last
		if !m.Reset || !m.More {
			p.serving = p.serving[1:]
		}
		out = append(out, m)
	}
	return out
}
