package migrator

import (
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
)

// hasEnded reports whether no session takes the messages of a generation, given the client's present ownership record.
func hasEnded(claim table.Ownership, generation gossip.Clock) bool {
	return claim.Node == 0 || fences(claim.Facts, generation)
}

// fences reports whether a session has ended another generation by a clean start.
func fences(f table.Facts, generation gossip.Clock) bool {
	return f.Cleared > generation && generation != f.Generation
}

// AwaitRoutes waits until a node that has just started knows the members of share groups on the nodes that run. It returns false if the node stops.
func (m *Migrator) AwaitRoutes() bool {
	select {
	case <-m.Opened: // which gives up on a member without a link
	case <-m.node.Context.Done():
		return false
	}
	return m.table.Until(m.node.Context, m.hasRoutes) == nil
}

// hasRoutes reports whether the router has the routes of all members that run. Called with the table's lock held.
func (m *Migrator) hasRoutes() bool { return m.members.Current() && !m.RoutesStale() }

// LacksRoutes reports whether AwaitRoutes would wait. Called without a lock.
func (m *Migrator) LacksRoutes() bool {
	select {
	case <-m.Opened:
	default:
		return true
	}
	m.table.Lock()
	defer m.table.Unlock()
	return !m.hasRoutes()
}

// EndedBacklogs returns the number of remainders that only have messages for share groups to pass on.
func (m *Migrator) EndedBacklogs() (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.remainders {
		if r.Ended {
			n++
		}
	}
	return n
}
