package placement

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

const (
	// formingTime is how long a new node expects the other nodes of a new cluster to join.
	formingTime = 15 * time.Second
	// firstReplicaPatience is how long a store without replicas waits for all of its machines. Then it uses those that
	// have answered.
	firstReplicaPatience = 5 * time.Second
)

// Unreplicated returns an error while this machine's node must wait for the first replicas of its store. v is the view
// of the directory, and founders the number of nodes with which a new cluster begins, 0 if that is unknown.
//
// A node does not wait if fewer than three machines keep replicas, or if its store was rebuilt from a single one. The
// third machine of a cluster also waits, for up to a minute, until the stores of the other two are replicated.
func (m *Machine) Unreplicated(v *membership.View, founders int) error {
	self, age := m.config.Self.ID, time.Since(m.opened)
	status, _ := m.Status(self)
	if m.config.Replicas < 3 || !m.config.Bootstrap && (voters(status) > 1 || raftlog.Generation(status.Changed) > 0) {
		return nil
	}
	expected, without := 0, 0
	for _, x := range v.Members {
		switch {
		case x.Machine != "" || x.ID == self:
			expected++
		case x.Address != "": // it has run without replicas
			without++
		}
	}
	if m.config.Bootstrap && age < formingTime {
		expected = max(len(v.Members), founders) - without
	}
	if expected < 3 {
		return nil
	}
	placed := m.view.Load()
	if len(placed.Members) < 3 {
		return fmt.Errorf("only %d of %d machines have joined", len(placed.Members), expected)
	}
	all, disks := m.Overview(), m.disks()
	for _, x := range placed.Members {
		if x.ID != self && (!m.config.Bootstrap || len(placed.Members) > 3 || age > missingPatience || !disks[x.ID].reached) {
			continue
		}
		current := all[x.ID].Current
		wanted := m.placementOf(x.ID)
		_, filling := wanted.split(func(n membership.Node) bool {
			return slices.Contains(current, n) || !disks[n].reached || disks[n].space != enough
		})
		if filling != nil {
			return fmt.Errorf("the store of %s is being replicated to %s", x.Name, strings.Join(filling, ", "))
		}
		if x.ID == self && len(current) < 2 {
			_, missing := wanted.split(func(n membership.Node) bool { return n == self })
			return fmt.Errorf("the machines for its replicas are down or short of disk space: %s; start one, or remove them with cluster leave",
				strings.Join(missing, ", "))
		}
	}
	return nil
}

// Tenure returns how long a node that runs on this machine will not fail over for its silence, see raftlog.Group.Tenure.
func (m *Machine) Tenure(node membership.Node) time.Duration {
	if h := m.local(node); h != nil {
		return h.group.Tenure()
	}
	return 0
}

func voters(s raftlog.Status) (n int) {
	for _, c := range s.Replicas {
		if c.Voter {
			n++
		}
	}
	return n
}
