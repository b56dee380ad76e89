package peer

import "time"

// catchUpGrace is how long a peer may be silent after a change of the shared records. It is below the second after which a command
// reports a node as not reached.
const catchUpGrace = 500 * time.Millisecond

// catchUp tracks whether the peer may have missed a change of the shared records. Guarded by the peer's lock.
type catchUp struct {
	began    bool
	checked  uint64 // ID of the last change that the peer has not missed; 0 = none
	checking bool
	holdFrom time.Time // valid while checking
}

// RecordsChanged is called after a change of the shared records. The writer would notice it too late if it waits for a full socket.
func (p *Peer) RecordsChanged() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != nil && p.conn.catchUp.began {
		p.conn.holds(time.Now())
	}
}

// holds reports whether messages and frames must wait until the peer has caught up. It starts a check after each change. Called with
// the peer's lock held.
func (c *conn) holds(now time.Time) bool {
	p, s := c.writer.p, &c.catchUp
	if id := p.node.Shared.LastChange(); id != s.checked && !s.checking {
		s.checking, s.holdFrom = true, now
		if s.began {
			s.holdFrom = now.Add(catchUpGrace)
		}
		holdFrom := s.holdFrom
		p.node.Go(func() { c.check(id, holdFrom) })
	}
	s.began = true
	return s.checking && !now.Before(s.holdFrom)
}

// check makes the peer catch up, unless it answers before holdFrom. Then it has heard of the change, or does so within half a second.
// So a change that merely takes long to store delays no message.
func (c *conn) check(id uint64, holdFrom time.Time) {
	p := c.writer.p
	if time.Now().Before(holdFrom) {
		p.links.Ping(p.ID)
	}
	if !time.Now().Before(holdFrom) {
		p.links.CatchUp(p.ID)
	}
	p.mu.Lock()
	c.catchUp.checked, c.catchUp.checking = id, false
	p.mu.Unlock()
	p.RecordsChanged() // perhaps they have, meanwhile
	c.link.Wake()
}
