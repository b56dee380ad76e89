package sessions

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
)

// creates reports whether a connection that was admitted would begin a persistent session that another node might have, or
// be about to begin, or any session beside a shadowed one. A clean start that fences a session has a round of its own.
func (s *Sessions) creates(reg *registration) bool {
	key := reg.conn.Info.Key
	if reg.conn.Expiry == 0 && !reg.shadows || reg.discarded && !reg.volatile || len(s.Node.Directory.View().Members) < 2 || s.Node.Reserved(key) {
		return false
	}
	c := s.Node.Registry.Get(key)
	return c == nil || !c.Persistent()
}

// propose writes the claim for a new session, and has a quorum commit it. All claims that wait when a round begins share it.
func (s *Sessions) propose(reg *registration) {
	if err := s.Node.Store.Refuses(false); err != nil {
		s.refuseAdmitted(reg, err)
		return
	}
	s.Table.Lock()
	defer s.Table.Unlock()
	s.joinRound(reg, nil)
}

// fence ends a persistent session whose owner does not answer, in two rounds. The deletion cannot be undone, and its round may find
// no quorum. So a quorum first commits a claim that announces it, and the client cannot resume the session until that is decided.
func (s *Sessions) fence(reg *registration, then func(error)) {
	if err := s.Node.Store.Refuses(false); err != nil {
		then(err)
		return
	}
	s.Table.Lock()
	defer s.Table.Unlock()
	reg.fenced = func(noQuorum error) {
		if noQuorum != nil {
			then(noQuorum)
		} else {
			s.writeFence(reg, then)
		}
	}
	reg.epoch = max(reg.epoch, s.Table.Ownership(reg.name).Stamp.Epoch+1)
	s.joinRound(reg, binary.AppendUvarint(nil, reg.fenceEpoch()))
}

// fenceEpoch returns the epoch of the announcement, of the deletion, and of the new session.
func (reg *registration) fenceEpoch() uint64 { return reg.epoch + table.GenerationStep }

// pendingFence returns another member that has announced a fence above an ownership record, or 0, and the epoch of that fence.
// Called with the table's lock held.
func (s *Sessions) pendingFence(name string, c table.Ownership) (by membership.Node, epoch uint64) {
	if c.Node == 0 || c.Volatile {
		return 0, 0
	}
	for _, m := range s.Members.View().Members {
		announced, _ := binary.Uvarint(s.Table.Of(m.ID, table.Claim, name).Value)
		if m.ID != s.Node.Self && m.ID != c.Node && announced > max(epoch, c.Stamp.Epoch) {
			by, epoch = m.ID, announced
		}
	}
	return by, epoch
}

// writeFence is the second round of fence. The deletion is in the durable log, because the new session, and its record, may end
// with this incarnation.
func (s *Sessions) writeFence(reg *registration, then func(error)) {
	s.Table.Lock()
	defer s.Table.Unlock()
	if s.Table.Ownership(reg.name).Stamp.Epoch >= reg.fenceEpoch() { // another clean start has overruled the announcement
		s.Table.Later(func() { then(migrator.ErrNewer) })
		return
	}
	awaitDiscard := func() {}
	if reg.bypassed {
		var err error
		if awaitDiscard, err = s.Migrator.Discard(reg.name); err != nil {
			s.Table.Later(func() { then(err) })
			return
		}
	}
	s.Table.Delete(true, table.Session, reg.name, s.Table.Stamp(reg.fenceEpoch()))
	reg.ended = true
	reg.fenced = func(noQuorum error) {
		awaitDiscard()
		then(noQuorum)
	}
	s.joinRound(reg, nil)
}

// joinRound writes the claim of a registration, and adds that to the next round. Called with the table's lock held.
func (s *Sessions) joinRound(reg *registration, claim []byte) {
	s.Table.Put(true, table.Claim, reg.name, gossip.Stamp{}, claim)
	s.proposed = append(s.proposed, reg)
	if !s.proposing {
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
		err := s.Recovery.SyncWithQuorum(!s.Lease.Required())
		s.Table.Lock()
		for _, reg := range list {
			s.decide(reg, err)
		}
		s.Table.Unlock()
	}
}

// decide continues a registration after the round of its claim. Any two quorums share a node, so of two nodes that claim a
// session, at least one now has the other's claim or ownership record. Called with the table's lock held.
func (s *Sessions) decide(reg *registration, noQuorum error) {
	if reg.fenced != nil {
		go reg.fenced(noQuorum)
		return
	}
	c, rival := s.Table.Ownership(reg.name), s.rival(reg.name)
	confirmed := noQuorum == nil
	exists := c.Node != 0 && c.Node != s.Node.Self && c.Stamp != reg.known
	if confirmed && !exists && rival != 0 && reg.conn.CleanStart && !s.Members.Peer(rival).Up() {
		reg.discarded, rival = true, 0            // this fences the session, if that node has stored one
		reg.volatile, reg.bypassed = false, false // these were about another node's session
	}
	if confirmed && !exists && rival == 0 {
		s.Table.Later(func() { s.proceed(reg) })
		return
	}
	s.withdrawClaim(reg.name)
	limit := s.patience(s.Node.Self)
	if !confirmed && s.Lease.Required() { // no failover helps
		limit = s.Node.Replication.FailoverAfter
	}
	var err error
	switch {
	case s.Node.Stopped():
		err = members.ErrLeaves
	case exists:
		s.Migrator.Attached(reg.name)
		s.admit(reg, &ownership.Admit{Epoch: max(reg.epoch, c.Stamp.Epoch+1), Owner: c.Node})
		return
	case time.Since(reg.began) < limit:
		time.AfterFunc(Interval/2+rand.N(Interval), func() { s.Node.Go(func() { s.propose(reg) }) }) // at random: both may yield
		return
	case rival != 0:
		err = s.unreachable(rival, "it has the session or was creating it")
	case s.Lease.Required():
		err = fmt.Errorf("cluster: cannot create or replace a persistent session: %w; see cluster show", noQuorum)
	default:
		err = fmt.Errorf("cluster: %w, or may be: %w; see cluster show", registry.ErrUnreachable, noQuorum)
	}
	s.Table.Later(func() { s.refuseAdmitted(reg, err) })
}

func (s *Sessions) refuseAdmitted(reg *registration, err error) {
	s.release(reg, true)
	reg.then(false, err)
}

// rival returns another member that has a claim for a session or a shadowed ownership record, or 0. Called with the table's lock held.
func (s *Sessions) rival(name string) membership.Node {
	shadowed := s.shadowedOwner(name)
	for _, m := range s.Members.View().Members {
		if m.ID != s.Node.Self && (s.Table.Of(m.ID, table.Claim, name).Present || m.ID == shadowed) {
			return m.ID
		}
	}
	return 0
}

// shadowedOwner returns another node whose ownership record of a session is shadowed, or 0. Called with the table's lock held.
func (s *Sessions) shadowedOwner(name string) membership.Node {
	stored := table.OwnershipOf(s.Table.GetDurable(table.Session, name))
	if stored.Node == s.Node.Self || !s.Table.Shadowed(name, stored) {
		return 0
	}
	return stored.Node
}

// withdrawClaim deletes this node's claim, if it has one. Called with the table's lock held.
func (s *Sessions) withdrawClaim(name string) {
	if s.Table.Of(s.Node.Self, table.Claim, name).Present {
		s.Table.Delete(true, table.Claim, name, gossip.Stamp{})
		s.Node.WakeSoon()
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
