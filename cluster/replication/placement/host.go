package placement

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// leads is called by a group when this replica leads it and has no incarnation, and when that has ended.
func (r *localReplica) leads(is bool) {
	select {
	case <-r.lead: // only the latest call counts
	default:
	}
	r.lead <- is
}

// host runs a node on this machine while its group is led here, until ctx ends.
func (m *Machine) host(ctx context.Context, node membership.Node, h *localReplica) {
	defer close(h.done)
	var run *replica.Store
	var stop func()
	var alone <-chan time.Time
	if node == m.config.Self.ID && m.config.Alone != nil {
		alone = time.After(interval)
	}
	for {
		var leads bool
		var to membership.Node
		select {
		case leads = <-h.lead:
		case to = <-h.transferTo:
		case <-alone:
			alone = nil
			if stop == nil && !m.runAlone(ctx, h) {
				alone = time.After(interval)
			}
			continue
		case <-ctx.Done():
		}
		if stop != nil {
			if node == m.config.Self.ID && to == 0 {
				run.End()
				if !leads {
					m.awaitLeader(ctx, node, h)
				}
			}
			stop()
			stop = nil
		}
		if ctx.Err() != nil {
			return
		}
		if to != 0 { // if that fails, leads follows
			h.group.Transfer(to)
			continue
		}
		m.wake()
		if leads {
			run, stop = m.begin(node, h)
		}
	}
}

// runAlone runs this machine's node with a store that refuses all commits, until it could run with other machines. It
// returns false if the node must wait.
func (m *Machine) runAlone(ctx context.Context, h *localReplica) bool {
	if s := h.group.Status(); s.Changed == 0 || m.served() || !m.config.Alone() { // without a change, this disk has nothing
		return false
	}
	stop, err := m.config.Run(m.config.Self.ID, h.replica.FencedStore())
	if err != nil {
		m.config.Log.Error("this node cannot run without other machines", "err", err)
		return false
	}
	defer stop()
	t := time.NewTicker(interval / 20)
	defer t.Stop()
	for len(h.lead) == 0 && !m.served() && m.config.Alone() {
		select {
		case <-t.C:
		case <-ctx.Done():
			return true
		}
	}
	return true
}

// served reports whether any node with replicas runs, as far as this machine knows.
func (m *Machine) served() bool {
	for _, s := range m.Overview() {
		if s.On != 0 {
			return true
		}
	}
	return false
}

// awaitLeader returns when the group of this machine's own node has a leader again. Until then the node serves those
// clients that need no store: no other node does.
func (m *Machine) awaitLeader(ctx context.Context, node membership.Node, h *localReplica) {
	t := time.NewTicker(interval / 20)
	defer t.Stop()
	for ctx.Err() == nil && len(h.lead) == 0 {
		if s, ok := m.Status(node); ok && s.Leader != 0 {
			return
		}
		select {
		case <-t.C:
		case <-ctx.Done():
		}
	}
}

// begin begins an incarnation of a node. It returns nil if there is none.
func (m *Machine) begin(node membership.Node, h *localReplica) (run *replica.Store, stop func()) {
	if to := m.disks().successors(m.config.Self.ID, h.group.Status()); to != nil {
		h.group.Transfer(to[rand.N(len(to))]) // one of them may be unable to run the node
		return nil, nil
	}
	member, _ := m.view.Load().Member(node)
	begun := make(chan *replica.Store, 1)
	h.group.Begin(member.Incarnation, func(r *raftlog.Incarnation, err error) {
		if err != nil {
			begun <- nil
			return
		}
		begun <- h.replica.StartStore(r)
	})
	if run = <-begun; run == nil { // the leadership is lost again
		return nil, nil
	}
	end, err := m.config.Run(node, run)
	if err != nil {
		m.config.Log.Error("a node cannot run on this machine; another machine with a replica takes it over", "node", node, "err", err)
		_ = run.Close()
		time.Sleep(interval) // there may be no other
		h.group.Transfer(0)
		return nil, nil
	}
	return run, func() {
		end()
		_ = run.Close() // its error is that of an incarnation that has ended
		if node != m.config.Self.ID {
			run.End() // work that end has not waited for must resign its lease, and publish no wills
		}
	}
}
