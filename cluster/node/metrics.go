package node

import (
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/placement"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// replicationMetrics returns the zero value if the store is not replicated.
func (n *node) replicationMetrics() placement.Metrics {
	if n.replication == nil {
		return placement.Metrics{}
	}
	return n.replication.machine.Metrics()
}

// ReplicaLag implements core.Cluster.
func (n *node) ReplicaLag() int64 { return int64(n.replicationMetrics().Lag) }

// memberRows returns the replication state of all members, as far as this machine knows it.
func (n *node) memberRows() (rows []metric.MemberRow) {
	view, replicated := n.directory.View(), n.replicationMetrics().Nodes
	for _, x := range n.cluster.Members() {
		s, is := replicated[x.ID]
		if !is && n.replication != nil && x.Machine != "" { // the next placement pass has it
			continue
		}
		if !is {
			s.Wanted = 1
			if x.Self || x.Linked {
				s.On, s.Current = x.ID, []membership.Node{x.ID}
			}
		}
		host, _ := view.Member(s.On)
		rows = append(rows, metric.NewMemberRow(x.Name, host.Name, s.Wanted, len(s.Current)))
	}
	return rows
}

// countFailover records that the node of another machine is ready on this one.
func (n *node) countFailover(id membership.Node) {
	s, _ := n.replication.machine.Status(id)
	n.broker.Metrics.Failovers.Inc(1)
	n.broker.Metrics.FailoverTime.Update(s.SincePredecessor.Milliseconds())
}
