package placement

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// interval is the time between two placement passes. A change causes an extra pass.
const interval = time.Second

func (m *Machine) wake() {
	select {
	case m.kick <- struct{}{}:
	default:
	}
}

// run maintains the replicas and the alarms until ctx ends.
func (m *Machine) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-beat.After(interval):
		case <-m.kick:
		}
		m.place()
		m.updateAlarms(time.Now())
	}
}

// machines returns the machines that should have a replica of a node's store, the node's own first. It returns none if
// the node is not a member. The number is odd: of two replicas, both would be needed, and a node would stop more often
// than with one.
func machines(members []membership.Member, node membership.Node, copies int) (list []membership.Node) {
	home := slices.IndexFunc(members, func(m membership.Member) bool { return m.ID == node })
	if home < 0 {
		return nil
	}
	for i := range (min(copies, len(members))-1)/2*2 + 1 {
		list = append(list, members[(home+i)%len(members)].ID)
	}
	return list
}

// replicaCount returns the number of replicas that a node's store should have. The node's own machine decides, so that all
// machines agree while the setting is changed on one after the other.
func (m *Machine) replicaCount(node membership.Node) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if o := m.remotes[node]; o != nil && o.replicas > 0 {
		return o.replicas
	}
	return m.config.Replicas
}

// place opens the replicas that this machine has or should have, has the groups that it leads add and remove replicas,
// and deletes what is not needed any more.
func (m *Machine) place() {
	members := m.view.Load().Members
	m.connect(members)
	m.checkForgotten(time.Now(), members)
	if len(members) == 0 {
		return
	}
	m.rebuild()
	m.heal(time.Now())
	for _, node := range m.stored() { // a group may need this replica until it has another one
		m.open(node, nil)
	}
	for _, x := range members {
		if slices.Contains(m.wanted(x.ID), m.config.Self.ID) {
			m.open(x.ID, nil)
		}
	}
	left, disks := len(machines(members, m.config.Self.ID, 1)) == 0, m.disks()
	m.shortages.update(time.Now(), disks)
	m.measureReplicas()
	m.config.Disk.SetReplicaShortage(m.replicaShortage())
	for _, node := range m.nodes() {
		wanted := m.wanted(node)
		status, ok := m.Status(node)
		usable := m.usable(node, status, disks)
		others, _ := usable.quorum(status)
		m.local(node).group.Suspend(others && disks[m.config.Self.ID].space == full)
		switch {
		case ok && m.outdated(node, status):
			m.dropOutdated(node)
			m.wake()
		case !ok || len(wanted) == 0 && node == m.config.Self.ID: // it may have left during this pass, and must keep running
		case len(wanted) == 0:
			m.drop(node)
		case status.Leader == m.config.Self.ID:
			m.local(node).replica.Refuse(usable.refusal(status))
			m.complete(node, wanted, status)
			switch to := disks.successors(m.config.Self.ID, status); {
			case m.handedBack(node, status):
			case status.Health != raftlog.Healthy:
				m.resign(node, m.current(status), status)
			case left:
				m.resign(node, wanted, status)
			case to != nil && m.shortages.lasting(m.config.Self.ID):
				m.resign(node, to, status)
			case node != m.config.Self.ID && m.shortages.over(node): // else it would refuse there what it takes here
				m.resign(node, []membership.Node{node}, status)
			}
		case !slices.Contains(wanted, m.config.Self.ID) && m.removed(node, status):
			m.drop(node)
		}
	}
	m.report()
}

// connect keeps links with the members. A machine that has left keeps its link until it has deleted its replicas, since
// their groups may need them to get others.
func (m *Machine) connect(members []membership.Member) {
	var peers []link.Peer
	for _, x := range members {
		if x.ID != m.config.Self.ID {
			peers = append(peers, link.Peer{Node: x.ID, Name: x.Name, Address: x.Machine})
		}
	}
	m.mu.Lock()
	for _, p := range m.peers {
		o := m.remotes[p.Node]
		if len(machines(members, p.Node, 1)) == 0 && o != nil && o.link != nil && o.hasForeignReplicas() {
			peers = append(peers, p)
		}
	}
	m.mu.Unlock()
	for _, node := range m.nodes() {
		status, _ := m.Status(node)
		for _, c := range status.Replicas {
			known := slices.ContainsFunc(peers, func(p link.Peer) bool { return p.Node == c.Node })
			if !known && c.Node != m.config.Self.ID {
				peers = append(peers, link.Peer{Node: c.Node, Name: c.Node.String()}) // it has left, and dials this one
			}
		}
	}
	m.peers = peers
	m.mesh.Peers(peers)
}

// forgottenAfter outlasts the start of a machine, which refuses former members until it has opened its replicas, and the pause
// before the next attempt to link.
const forgottenAfter = 15 * time.Second

// checkForgotten notes whether this machine has left, and all members refuse its links. Then its replicas were replaced while it was
// unreachable, and no report will tell it so.
func (m *Machine) checkForgotten(now time.Time, members []membership.Member) {
	if m.known.IsZero() || slices.ContainsFunc(members, func(x membership.Member) bool {
		s := m.mesh.State(x.ID)
		return x.ID == m.config.Self.ID || s.Up || !errors.Is(s.Err, link.UnknownNode)
	}) {
		m.known = now
	}
	m.forgotten.Store(now.Sub(m.known) >= forgottenAfter)
}

// stored returns the nodes that have a replica in Config.Dir.
func (m *Machine) stored() (list []membership.Node) {
	names, err := m.config.Store.Stores(m.config.Dir)
	if err != nil {
		m.config.Log.Error("cannot list the replicas on this machine", "dir", m.config.Dir, "err", err)
	}
	for _, name := range names {
		if n, err := strconv.ParseUint(name, 16, 64); err == nil && membership.Node(n).String() == name {
			list = append(list, membership.Node(n))
		}
	}
	return list
}

// nodes returns the nodes that have a replica open on this machine.
func (m *Machine) nodes() []membership.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.replicas))
}

// open opens this machine's replica of a node's store, unless it is open. join may be nil.
func (m *Machine) open(node membership.Node, join func(membership.Node, *replica.Replica) (*raftlog.Group, error)) {
	if m.local(node) != nil || !m.mayOpen(node) {
		return
	}
	m.resume(node)
	ctx, end := context.WithCancel(context.Background())
	h := &localReplica{dir: m.config.dir(node), end: end,
		lead: make(chan bool, 1), transferTo: make(chan membership.Node, 1), done: make(chan struct{})}
	if join == nil {
		join = m.joinGroup
	}
	var err error
	var damage string
	h.replica, err = replica.Open(h.dir, m.config.Store, h.leads)
	if err == nil {
		if h.group, err = join(node, h.replica); err != nil {
			damage, err = h.replica.Damage(), fmt.Errorf("%w: %w", errJoin, err)
			_ = h.replica.Close()
		}
	}
	if err != nil {
		end()
		m.config.Log.Error("this machine has no replica of a node's store; retrying", "node", node, "err", err)
		m.openFailed(node, damage, err)
		return
	}
	m.bootstrapped = m.bootstrapped || node == m.config.Self.ID
	h.group.SetDamaged(h.replica.Damage() != "")
	m.mu.Lock()
	m.replicas[node] = h
	m.mu.Unlock()
	go m.host(ctx, node, h)
}

// joinGroup connects a replica with its group. The first start of this machine's node creates that.
func (m *Machine) joinGroup(node membership.Node, r *replica.Replica) (*raftlog.Group, error) {
	if node == m.config.Self.ID && m.config.Bootstrap && !m.bootstrapped {
		return m.log.Create(node, r)
	}
	return m.log.Join(node, r)
}

// detach ends the node's incarnation here, if there is one, and removes its replica from the list.
func (m *Machine) detach(node membership.Node) *localReplica {
	m.mu.Lock()
	h := m.replicas[node]
	delete(m.replicas, node)
	m.mu.Unlock()
	h.close()
	return h
}

// drop deletes this machine's replica of a node's store.
func (m *Machine) drop(node membership.Node) {
	h := m.detach(node)
	h.group.Drop()
	m.forget(node)
	err := h.replica.Delete()
	if err != nil {
		m.config.Log.Warn("cannot delete a replica that is no longer needed", "node", node, "dir", h.dir, "err", err)
	}
}

// dropOutdated is drop for a replica without which its group was rebuilt. It may have newer data, so it is only set aside.
func (m *Machine) dropOutdated(node membership.Node) {
	h := m.detach(node)
	h.group.Drop()
	m.forget(node)
	if err := errors.Join(h.replica.Close(), m.setAside(node, divergedSuffix)); err != nil {
		m.config.Log.Warn("cannot set aside a replica of a store that was rebuilt without it", "node", node, "dir", h.dir, "err", err)
	}
}

// complete has a group that this machine leads keep the replicas on the wanted machines, once it knows them all. A
// rebuilt group that lacks replicas adds each machine as soon as it has reported. Otherwise the first machine that is
// replaced would wait for its store until the last one is. So does a group with a single voter, since a new node is not
// ready without a replica.
//
// This machine keeps its replica as long as it leads, in place of the last wanted machine. If only the replica on the
// node's own machine is wanted, a node that has failed over keeps all replicas.
func (m *Machine) complete(node membership.Node, wanted []membership.Node, status raftlog.Status) {
	switch {
	case slices.Contains(wanted, m.config.Self.ID):
	case len(wanted) > 1:
		wanted = append(slices.Clone(wanted[:len(wanted)-1]), m.config.Self.ID)
	default: // the replica on the node's own machine may be stale, so replicas are removed only once that machine leads
		for _, x := range status.Replicas {
			if !slices.Contains(wanted, x.Node) {
				wanted = append(slices.Clip(wanted), x.Node)
			}
		}
	}
	var list []raftlog.Replica
	m.mu.Lock()
	for _, machine := range wanted {
		c := raftlog.Replica{Node: machine}
		for _, x := range status.Replicas { // also of a machine that has sent no report yet
			if x.Node == machine {
				c = x.Replica
			}
		}
		if o := m.remotes[machine]; o != nil && o.reports[node].id != 0 {
			x := o.reports[node]
			c.ID = x.id
			if x.changed > 0 && raftlog.Generation(x.changed) < raftlog.Generation(status.Changed) {
				c.ID = 0 // that machine is about to replace it
			}
		}
		if c.ID != 0 {
			list = append(list, c)
		}
	}
	group := m.replicas[node].group
	m.mu.Unlock()
	if len(list) < len(wanted) {
		for _, x := range status.Replicas { // none is removed before all machines are known
			if !slices.ContainsFunc(list, func(c raftlog.Replica) bool { return c.Node == x.Node }) {
				list = append(list, x.Replica)
			}
		}
		first := voters(status) == 1 && time.Since(m.opened) > firstReplicaPatience
		if raftlog.Generation(status.Changed) == 0 && !first || len(list) > len(wanted) {
			return
		}
	}
	if voters(status) == 1 { // a machine with a low disk takes no snapshot, and the second voter would wait for it
		d := m.disks()
		list = slices.DeleteFunc(list, func(c raftlog.Replica) bool { return c.Node != m.config.Self.ID && d[c.Node].space != enough })
	}
	group.SetReplicas(list)
}

// resign gives the leadership of a group to a machine in to, if one can take it. The incarnation here ends before, so
// that no message reaches a node that can no longer store it.
func (m *Machine) resign(node membership.Node, to []membership.Node, status raftlog.Status) {
	for _, c := range status.Replicas {
		if c.Voter && c.Active && c.Current && c.Health == raftlog.Healthy && slices.Contains(to, c.Node) {
			select {
			case m.local(node).transferTo <- c.Node:
			default: // it is about to go
			}
			return
		}
	}
}

// outdated reports whether a group was rebuilt without this replica, which belongs to the earlier generation. A new
// replica takes its place.
func (m *Machine) outdated(node membership.Node, status raftlog.Status) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.remotes {
		if raftlog.Generation(o.reports[node].changed) > raftlog.Generation(status.Changed) && status.Changed > 0 {
			return true
		}
	}
	return false
}

// removed reports whether a group has removed the replica on this machine. Reports may be old, so one that does not
// know of a change that this replica knows is no proof. A leader sends only to the members of its group.
func (m *Machine) removed(node membership.Node, status raftlog.Status) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.remotes {
		x, ok := o.reports[node]
		if ok && status.Leader == 0 && x.changed >= status.Changed && !slices.Contains(x.replicaIDs, status.Self.ID) {
			return true
		}
	}
	return false
}
