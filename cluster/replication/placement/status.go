package placement

import (
	"slices"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

// NodeStatus says where a node runs, and where its store has replicas.
type NodeStatus struct {
	// On is the machine that leads the node's group; 0 = none, as far as this machine knows.
	On membership.Node
	// Current are the machines with a current replica, that of On included. Wanted is their number once all is well.
	Current []membership.Node
	Wanted  int
	// Machines are the Wanted machines that should have a replica.
	Machines []membership.Node
}

// Overview returns the status of each node that has replicas of its store. It is as new as the last reports.
func (m *Machine) Overview() map[membership.Node]NodeStatus {
	members := m.view.Load().Members
	all, reported := map[membership.Node]NodeStatus{}, m.reported()
	for _, x := range members {
		s := NodeStatus{Machines: machines(members, x.ID, m.replicaCount(x.ID))}
		if own, ok := m.Status(x.ID); ok {
			s.Current = m.current(own)
		}
		if s.Current != nil {
			s.On = m.config.Self.ID
		} else {
			s.On, s.Current = reported[x.ID].On, reported[x.ID].Current
		}
		if len(s.Machines) == 1 && s.On != 0 && s.On != x.ID { // after a failover the node keeps its replicas, see complete
			s.Machines = machines(members, x.ID, 3)
		}
		s.Wanted = len(s.Machines)
		all[x.ID] = s
	}
	return all
}

// Needed reports whether this machine has replicas of other nodes' stores that may still be members of their groups.
func (m *Machine) Needed() bool {
	return !m.forgotten.Load() && slices.ContainsFunc(m.nodes(), func(n membership.Node) bool { return n != m.config.Self.ID })
}

// Reaches reports whether there is a link with the machine of another node.
func (m *Machine) Reaches(node membership.Node) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.remotes[node]
	return o != nil && o.link != nil
}

// current returns the machines with a current replica of a group that this machine leads, else nil. A damaged one does
// not count, unless it is the leader's.
func (m *Machine) current(s raftlog.Status) (list []membership.Node) {
	if s.Leader != m.config.Self.ID {
		return nil
	}
	for _, c := range s.Replicas {
		if c.Voter && c.Active && c.Current && (c.Health == raftlog.Healthy || c.Replica == s.Self) {
			list = append(list, c.Node)
		}
	}
	slices.Sort(list)
	return list
}

// reported returns On and Current of the nodes whose groups other machines lead, as those have reported them.
func (m *Machine) reported() map[membership.Node]NodeStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[membership.Node]NodeStatus{}
	for _, o := range m.remotes {
		for node, x := range o.reports {
			if o.link != nil && x.current != nil {
				all[node] = NodeStatus{On: o.node, Current: x.current}
			}
		}
	}
	return all
}

// leaderBeyondCut returns the machine that leads a node's group according to another one, if this machine has had no link to
// it for longer than a failover takes to begin. Otherwise it returns 0. A leader without a quorum steps down.
func (m *Machine) leaderBeyondCut(node membership.Node) membership.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.remotes {
		if leader := o.reports[node].leader; o.link != nil && leader != 0 && m.silence(leader) > m.config.FailoverAfter {
			return leader
		}
	}
	return 0
}
