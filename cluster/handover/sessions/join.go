package sessions

import (
	"context"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// warnJoiningAfter is how long a new node waits for the other members before it logs that.
const warnJoiningAfter = 5 * time.Second

// confirmJoinWithin limits one attempt of confirmJoin. It allows for two commits on slow disks.
const confirmJoinWithin = 10 * time.Second

// joining is the state of a new member until the others are known to have learned of it. Guarded by the table's lock.
type joining struct {
	aware  map[membership.Node]bool // the members that have confirmed it; false = confirmJoin runs
	warned bool
}

// readJoining returns nil if this node has joined already.
func readJoining(s store.Store) (*joining, error) {
	switch value, err := store.ReadRecord(s, format.Joining); {
	case err != nil:
		return nil, fmt.Errorf("cluster: reading from the store whether this node has joined: %w", err)
	case value == nil:
		return nil, nil
	}
	return &joining{aware: map[membership.Node]bool{}}, nil
}

// joined reports whether at most one member may be unaware of this node. Two that are cut off from etcd could move a session between
// them, and its old owner would then drop this node's messages. One alone cannot: a migration to it waits until it knows all members
// that the old owner knows, and of a session that it has taken earlier, the old owner has the new routes. Called with the table's lock held.
func (s *Sessions) joined(now time.Time) bool {
	j := s.joining
	if j == nil {
		return true
	}
	view := s.Node.Directory.View()
	if _, member := view.Member(s.Node.Self); !member { // it has started alone, and joins later
		return true
	}
	var unaware []string
	for _, m := range view.Members {
		aware, asked := j.aware[m.ID]
		if !asked && s.Members.Peer(m.ID).Up() && s.Table.Current(m.ID) {
			j.aware[m.ID] = false
			s.Node.Go(func() { s.confirmJoin(j, m.ID) })
		}
		if !aware && m.ID != s.Node.Self {
			unaware = append(unaware, m.Name)
		}
	}
	if len(unaware) > 1 {
		if !j.warned && !s.opening && now.Sub(s.Node.Started()) >= warnJoiningAfter {
			j.warned = true
			s.Node.Log.Warn("cluster: this node is new, and serves no clients until it has the records of all other members but one",
				"waiting_for", unaware, "remedy", "if they are unreachable, start them or repair the network, or remove them with cluster leave")
		}
		return false
	}
	s.joining = nil
	b := store.Batch{Sync: true, Admitted: true}
	b.DropRecord(format.Joining)
	b.Submit(s.Node.Store, s.Node.Committed)
	return true
}

// confirmJoin has a member commit, and fetches its records. Its store then has this node as a member (package members). A link alone
// proves nothing: it may lead to an incarnation whose successor already runs.
func (s *Sessions) confirmJoin(j *joining, n membership.Node) {
	ctx, cancel := context.WithTimeout(s.Node.Context, confirmJoinWithin)
	defer cancel()
	confirmed := s.Recovery.Fetch(ctx, n) == nil
	if !confirmed {
		s.Node.Sleep(s.Node.Context, Interval)
	}
	s.Table.Lock()
	defer s.Table.Unlock()
	if confirmed {
		j.aware[n] = true
		s.Node.Wake()
	} else {
		delete(j.aware, n)
	}
}

// Joining reports whether this node is new, and may lack the records of several members.
func (s *Sessions) Joining() bool {
	s.Table.Lock()
	defer s.Table.Unlock()
	return s.joining != nil
}
