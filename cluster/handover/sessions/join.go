package sessions

import (
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// warnJoiningAfter is how long a new node waits for the other members before it logs that.
const warnJoiningAfter = 5 * time.Second

// joining is the state of a new member until the others are known to have learned of it. Guarded by the table's lock.
type joining struct {
	linked map[membership.Node]bool // the members whose records this node has received at some time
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
	return &joining{linked: map[membership.Node]bool{}}, nil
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
		if m.ID == s.Node.Self || s.Members.Peer(m.ID).Up() && s.Table.Current(m.ID) {
			j.linked[m.ID] = true
		}
		if !j.linked[m.ID] {
			unaware = append(unaware, m.Name)
		}
	}
	if len(unaware) > 1 {
		if !j.warned && !s.opening && now.Sub(s.Node.Started()) >= warnJoiningAfter {
			j.warned = true
			s.Node.Log.Warn("cluster: this node is new, and serves no clients until it has reached all other members but one",
				"unreachable", unaware, "remedy", "start them or repair the network, or remove them with cluster leave")
		}
		return false
	}
	s.joining = nil
	b := store.Batch{Sync: true, Admitted: true}
	b.DropRecord(format.Joining)
	b.Submit(s.Node.Store, s.Node.Committed)
	return true
}
