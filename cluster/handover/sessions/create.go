package sessions

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
)

var errNoQuorum = errors.New("a new persistent session needs a quorum of the nodes; see cluster show")

// creates reports whether a connection that was admitted would begin a persistent session that another node might have, or
// be about to begin. A clean start that fences a session has had its quorum.
func (s *Sessions) creates(x *registration) bool {
	key := x.conn.Info.Key
	if x.conn.Expiry == 0 || x.discarded && !x.volatile || len(s.Node.Directory.View().Members) < 2 || s.Node.Reserved(key) {
		return false
	}
	c := s.Node.Registry.Get(key)
	return c == nil || !c.Persistent()
}

// propose writes the claim for a new session, and has a quorum commit it. All claims that wait when a round begins share it.
func (s *Sessions) propose(x *registration) {
	if err := s.Node.Store.Refuses(false); err != nil {
		s.refuseAdmitted(x, err)
		return
	}
	s.Table.Lock()
	defer s.Table.Unlock()
	s.Table.Put(true, table.Claim, x.name, gossip.Stamp{}, nil)
	if s.proposed = append(s.proposed, x); !s.proposing {
		s.proposing = true
		s.Node.Go(s.runRounds)
	}
}

// runRounds decides about claims until none waits.
func (s *Sessions) runRounds() {
	for {
		s.Table.Lock()
		list := s.proposed
		s.proposed, s.proposing = nil, len(list) > 0
		s.Table.Apply()
		s.Table.Unlock()
		if len(list) == 0 {
			return
		}
		confirmed := s.Recovery.SyncWithQuorum(!s.Lease.Required())
		s.Table.Lock()
		for _, x := range list {
			s.decide(x, confirmed)
		}
		s.Table.Unlock()
	}
}

// decide continues a registration after the round of its claim. Any two quorums share a node, so of two nodes that claim a
// session, at least one now has the other's claim or ownership record. Called with the table's lock held.
func (s *Sessions) decide(x *registration, confirmed bool) {
	c, rival := s.Table.Ownership(x.name), s.rival(x.name)
	exists := c.Node != 0 && c.Node != s.Node.Self && c.Stamp != x.known
	if confirmed && !exists && rival != 0 && x.conn.CleanStart && !s.Members.Peer(rival).Up() {
		x.discarded, rival = true, 0 // this fences the session, if that node has stored one
	}
	if confirmed && !exists && rival == 0 {
		s.Table.Later(func() { s.proceed(x) })
		return
	}
	s.withdrawClaim(x.name)
	limit := s.patience(s.Node.Self)
	if !confirmed && s.Lease.Required() { // no failover helps
		limit = s.Node.Replication.FailoverAfter
	}
	var err error
	switch {
	case s.Node.Stopped():
		err = members.ErrLeaves
	case exists:
		s.Migrator.Attached(x.name)
		s.admit(x, &ownership.Admit{Epoch: max(x.epoch, c.Stamp.Epoch+1), Owner: c.Node})
		return
	case time.Since(x.began) < limit:
		time.AfterFunc(Interval/2+rand.N(Interval), func() { s.Node.Go(func() { s.propose(x) }) }) // at random: both may yield
		return
	case rival != 0:
		err = s.unreachable(rival, "it was creating the session")
	case s.Lease.Required():
		err = fmt.Errorf("cluster: %w", errNoQuorum)
	default:
		err = fmt.Errorf("cluster: %w, or may be: %w", registry.ErrUnreachable, errNoQuorum)
	}
	s.Table.Later(func() { s.refuseAdmitted(x, err) })
}

func (s *Sessions) refuseAdmitted(x *registration, err error) {
	s.release(x, true)
	x.then(false, err)
}

// rival returns another member that has a claim for a session, or 0. Called with the table's lock held.
func (s *Sessions) rival(name string) membership.Node {
	for _, m := range s.Members.View().Members {
		if m.ID != s.Node.Self && s.Table.Of(m.ID, table.Claim, name).Present {
			return m.ID
		}
	}
	return 0
}

// withdrawClaim deletes this node's claim, if it has one. Called with the table's lock held.
func (s *Sessions) withdrawClaim(name string) {
	if s.Table.Of(s.Node.Self, table.Claim, name).Present {
		s.Table.Delete(true, table.Claim, name, gossip.Stamp{})
		s.Node.Wake()
	}
}

// withdrawOldClaims deletes the claims of earlier incarnations. The sessions that these have stored have ownership records by now.
func (s *Sessions) withdrawOldClaims() {
	var names []string
	s.Table.Scan(s.Node.Self, table.Claim, func(r gossip.Record) { names = append(names, r.Key) })
	s.Table.Lock()
	defer s.Table.Unlock()
	for _, name := range names {
		s.withdrawClaim(name)
	}
}
