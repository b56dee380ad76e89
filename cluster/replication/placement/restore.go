package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// wanted returns the machines that should have a replica of a node's store now, none if the node is not a member.
//
// Each machine judges absence by its own links. They need not agree: a replica moves only when the leader wants it on a
// machine that has opened one, and it is deleted only when its group no longer counts it.
func (m *Machine) wanted(node membership.Node) []membership.Node {
	members := m.view.Load().Members
	usual := machines(members, node, m.replicaCount(node))
	if m.config.RestoreAfter == 0 || len(usual) <= 1 || !m.anyAbsent(usual) {
		return usual
	}
	home := slices.IndexFunc(members, func(x membership.Member) bool { return x.ID == node })
	var ring []membership.Node
	absent := map[membership.Node]time.Duration{}
	unfit := map[membership.Node]int{} // 1 for a spare machine that would take no snapshot, because its disk is low
	ownLow := spaceOn(m.config.Disk) != enough
	if ownLow {
		own, _ := m.Status(node)
		ownLow = own.Changed == 0
	}
	m.mu.Lock()
	for i := range members {
		machine := members[(home+i)%len(members)].ID
		ring = append(ring, machine)
		if d := m.silence(machine); d >= m.config.RestoreAfter {
			absent[machine] = d
		}
		switch o := m.remotes[machine]; {
		case i < len(usual):
		case machine == m.config.Self.ID && ownLow, o != nil && o.space != enough && o.reports[node].changed == 0:
			unfit[machine] = 1
		}
	}
	m.mu.Unlock()
	if len(ring)-len(absent) <= len(usual)/2 { // no quorum could be placed; this machine may be the one that is cut off
		return usual
	}
	// If there are too few spare machines, those that were seen last have the newest replicas.
	slices.SortStableFunc(ring, func(a, b membership.Node) int {
		return cmp.Or(cmp.Compare(absent[a], absent[b]), cmp.Compare(unfit[a], unfit[b]))
	})
	return ring[:len(usual)]
}

// anyAbsent reports whether one of some machines has been silent for Config.RestoreAfter.
func (m *Machine) anyAbsent(machines []membership.Node) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(machines, func(n membership.Node) bool { return m.silence(n) >= m.config.RestoreAfter })
}
