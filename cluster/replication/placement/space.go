package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

// space says how much room a machine's disk has, as in reports.
type space byte

const (
	enough space = iota
	low          // less than min_free_disk
	full         // less than half of that
)

func spaceOn(w *pressure.Watch) space {
	switch {
	case w.FullDisk():
		return full
	case w.LowDisk():
		return low
	}
	return enough
}

// nearlyLow is raftlog.Options.NearlyLow. Tenants can fill a disk until 1.5 times min_free_disk is free, and replicas must
// still be able to catch up then. So the logs get half of that margin.
func nearlyLow(w *pressure.Watch) bool {
	free, minFree := w.ShortDisk()
	return free < minFree+minFree/4
}

// measureReplicas looks at the local replicas that may need a snapshot. Tenants must leave room for the largest, minus the snapshots
// that are arriving. It also sets Machine.roomy.
func (m *Machine) measureReplicas() {
	var largest, sum, arrived int64
	n, w := 0, m.config.Disk
	for _, node := range m.nodes() {
		if len(m.wanted(node)) > 1 {
			size, received := m.local(node).replica.SnapshotSize()
			n, largest, sum, arrived = n+1, max(largest, size), sum+size, arrived+received
		}
	}
	w.SetReplicas(n, max(0, largest-arrived))
	m.roomy.Store(w == nil || w.FreeDisk()-w.MinDisk() > 2*sum) // a snapshot may be larger than the state that it replaces
}

// replicaShortage returns the worst shortage on the linked machines that have replicas of the nodes that run here. With more machines
// than replicas, theirs can be full while this one is empty.
func (m *Machine) replicaShortage() (worst pressure.DiskShortage) {
	for _, node := range m.nodes() {
		status, ok := m.Status(node)
		if !ok || status.Leader != m.config.Self.ID {
			continue
		}
		m.mu.Lock()
		for _, c := range status.Replicas {
			if o := m.remotes[c.Node]; o != nil && o.link != nil {
				for class := range worst {
					worst[class] = max(worst[class], o.shortage[class])
				}
			}
		}
		m.mu.Unlock()
	}
	return worst
}

// disks are those of all machines, as this one knows them at a moment.
type disks map[membership.Node]disk

type disk struct {
	name  string // nodename of the machine
	space space
	// reached says that there is a link, or was one a moment ago: the machine may be back soon.
	reached bool
}

func (m *Machine) disks() disks {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := disks{}
	for _, x := range m.view.Load().Members {
		if o := m.remotes[x.ID]; o != nil {
			d[x.ID] = disk{x.Name, o.space, o.link != nil || time.Since(o.ended) < leaderPatience}
		}
	}
	d[m.config.Self.ID] = disk{m.config.Self.Name, spaceOn(m.config.Disk), true}
	return d
}

// usable returns d as it counts for the quorum of one group: a machine that is back without its replica, or with one
// that was rolled back, acknowledges nothing, like one that cannot be reached.
func (m *Machine) usable(node membership.Node, status raftlog.Status, d disks) disks {
	d = maps.Clone(d)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range status.Replicas {
		o := m.remotes[c.Node]
		if c.Voter && o != nil && (c.Health >= raftlog.RolledBack || o.reports != nil && o.reports[node].id != c.ID) {
			x := d[c.Node]
			x.reached = false
			d[c.Node] = x
		}
	}
	return d
}

// quorum reports whether a quorum of a group's voters is on machines that can be reached and have space. crowded are
// the names of machines that have too little.
func (d disks) quorum(status raftlog.Status) (is bool, crowded []string) {
	voters, room := 0, 0
	for _, c := range status.Replicas {
		if !c.Voter {
			continue
		}
		voters++
		switch x := d[c.Node]; {
		case x.space != enough:
			crowded = append(crowded, x.name)
		case x.reached:
			room++
		}
	}
	slices.Sort(crowded)
	return 2*room > voters, crowded
}

// successors returns the machines that should run a node instead of this one, which is short of disk space. It returns
// none if the node could not commit there either.
func (d disks) successors(self membership.Node, status raftlog.Status) (list []membership.Node) {
	if quorum, _ := d.quorum(status); !quorum || d[self].space == enough {
		return nil
	}
	for _, c := range status.Replicas {
		if x := d[c.Node]; c.Voter && c.Active && x.reached && x.space == enough {
			list = append(list, c.Node)
		}
	}
	return list
}

// Free space may hover around its limit, and each failover disconnects clients. So nodes leave a machine when its disk
// has been low for leaveAfter, and its own node returns when it has had enough space for returnAfter.
const (
	leaveAfter  = 2 * time.Second
	returnAfter = 10 * time.Second
)

// shortages has the latest period of low disk space of each machine that has had one recently.
type shortages map[membership.Node]struct{ first, last time.Time }

func (s shortages) update(now time.Time, d disks) {
	for machine, x := range s {
		if now.Sub(x.last) >= returnAfter {
			delete(s, machine)
		}
	}
	for machine, disk := range d {
		if disk.space == enough {
			continue
		}
		x := s[machine]
		if now.Sub(x.last) > 2*interval {
			x.first = now
		}
		x.last = now
		s[machine] = x
	}
}

// lasting reports whether a machine's latest shortage has lasted for leaveAfter.
func (s shortages) lasting(machine membership.Node) bool {
	return s[machine].last.Sub(s[machine].first) >= leaveAfter
}

// over reports whether a machine has had enough space for returnAfter.
func (s shortages) over(machine membership.Node) bool { return s[machine].last.IsZero() }

// refusal returns the error with which the store of a node refuses what needs more space, nil if there is enough for a
// quorum of its replicas. Deletions, which make room, must still find one.
func (d disks) refusal(status raftlog.Status) error {
	is, crowded := d.quorum(status)
	if is || len(crowded) == 0 {
		return nil
	}
	return fmt.Errorf("%w on the machines with replicas of this store: %s", store.ErrFull, strings.Join(crowded, ", "))
}

// failoverReason returns a clause for operators if a node has failed over because of its disk, else "".
func (d disks) failoverReason(node membership.Node) string {
	if x := d[node]; x.reached && x.space != enough {
		return ", because its own machine has less free disk space than min_free_disk"
	}
	return ""
}
