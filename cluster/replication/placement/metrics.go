package placement

import "github.com/lunemq/lunemq/cluster/membership"

// Metrics is the state of replication after a placement pass. Immutable.
type Metrics struct {
	Nodes map[membership.Node]NodeStatus
	// Lag is the greatest raftlog.Status.Lag of the groups that this machine leads.
	Lag uint64
}

// Metrics returns the state at the last placement pass, normally within a second. Unlike Overview it takes no lock.
func (m *Machine) Metrics() Metrics {
	if last := m.metrics.Load(); last != nil {
		return *last
	}
	return Metrics{}
}
