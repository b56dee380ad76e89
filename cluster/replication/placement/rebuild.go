package placement

import (
	"slices"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// rebuildRequest is a call of Rebuild.
type rebuildRequest struct {
	nodes []membership.Node
	done  chan struct{}
}

// Lost returns the nodes for which this machine reaches no quorum of the replicas. Such a node cannot store anything,
// although its leader takes some seconds to notice that.
func (m *Machine) Lost() (list []membership.Node) {
	for _, node := range m.nodes() {
		s, _ := m.Status(node)
		voters, reached, rolledBack := 0, 0, 0
		for _, c := range s.Replicas {
			if c.Voter {
				voters++
			}
			if c.Voter && (c.ID == s.Self.ID || m.reaches(node, c.Replica)) {
				reached++
				if c.Health >= raftlog.RolledBack {
					rolledBack++
				}
			}
		}
		if reached < voters { // these vote only if all voters take part
			reached -= rolledBack
		}
		if !m.Reaches(s.Leader) && voters > 0 && reached <= voters/2 {
			list = append(list, node)
		}
	}
	return list
}

// reaches reports whether there is a link with the machine that has a replica. With a new disk it has another one.
func (m *Machine) reaches(node membership.Node, c raftlog.Replica) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.remotes[c.Node]
	return o != nil && o.link != nil && o.reports[node].id == c.ID
}

// Rebuild restarts nodes that have lost their quorum from the replicas on this machine. What only the other replicas
// had is lost. If this machine's node runs, its incarnation ends, as its store may have advanced without it. Rebuild
// returns when the replicas are open again, or when the machine is closed.
func (m *Machine) Rebuild(nodes []membership.Node) {
	o := rebuildRequest{nodes, make(chan struct{})}
	select {
	case m.rebuilds <- o:
	case <-m.ended:
		return
	}
	m.wake()
	select {
	case <-o.done:
	case <-m.ended:
	}
}

// rebuild executes the calls of Rebuild.
func (m *Machine) rebuild() {
	select {
	case o := <-m.rebuilds:
		defer close(o.done)
		for _, node := range o.nodes {
			if !slices.Contains(m.nodes(), node) {
				continue
			}
			h := m.detach(node)
			h.group.Close()
			if err := h.replica.Close(); err != nil {
				m.config.Log.Warn("a replica was not closed cleanly", "node", node, "err", err)
			}
			m.open(node, m.rebuildGroup)
		}
	default:
	}
}

// rebuildGroup is raftlog.Log.Rebuild for a replica, which may lack the release of QoS 2 messages.
func (m *Machine) rebuildGroup(node membership.Node, r *replica.Replica) (*raftlog.Group, error) {
	g, err := m.log.Rebuild(node, r)
	if err == nil {
		if err = r.ForgetInbound(); err != nil {
			g.Close()
		}
	}
	return g, err
}
