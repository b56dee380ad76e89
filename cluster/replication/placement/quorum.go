package placement

import (
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

// quorum sorts the voting replicas of a node's store by what this machine knows of them. The lists hold the nodenames
// of their machines. It is the only source of the advice to rebuild.
type quorum struct {
	reached []string // this machine, or one that has reported the replica on its present link
	cutOff  []string // no link, but etcd says that the machine runs
	recent  []string // silent for no longer than a restart takes
	gone    []string // silent for longer, or back without the replica
}

// lostWithout reports whether the quorum is lost if so many replicas are.
func (q *quorum) lostWithout(missing int) bool {
	return missing > 0 && 2*missing >= len(q.reached)+len(q.cutOff)+len(q.recent)+len(q.gone)
}

// lost reports whether nothing suggests that the quorum comes back by itself.
func (q *quorum) lost() bool { return q.lostWithout(len(q.gone)) }

// quorumOf returns the state of the replicas of a node's store. It judges by the replicas that the group has. These
// differ from the wanted ones after a rebuild, and while replicas move.
func (m *Machine) quorumOf(node membership.Node) (q quorum) {
	own, _ := m.Status(node)
	view, wanted := m.view.Load(), m.wanted(node)
	m.mu.Lock()
	defer m.mu.Unlock()
	var rolledBack []string // reached, but they vote only if all voters are
	for _, c := range m.voters(node, own, wanted) {
		x, member := view.Member(c.Node)
		if !member {
			x.Name = c.Node.String()
		}
		o, list := m.remotes[c.Node], &q.gone
		switch linked := o != nil && o.link != nil; {
		case c.Node == m.config.Self.ID:
			if own.Changed > 0 && c.ID == own.Self.ID {
				list = &q.reached
			}
		case linked && o.reports == nil:
			list = &q.recent
		case linked:
			if c.ID != 0 && o.reports[node].id == c.ID {
				list = &q.reached
			}
		case member && holdsLease(view, x):
			list = &q.cutOff
		case m.silence(c.Node) < m.config.FailoverAfter+leaderPatience:
			list = &q.recent
		}
		if list == &q.reached && slices.ContainsFunc(own.Replicas, func(s raftlog.ReplicaStatus) bool {
			return s.Replica == c && s.Health >= raftlog.RolledBack
		}) {
			list = &rolledBack
		}
		*list = append(*list, x.Name)
	}
	// They come back with the machines that are missing, or not at all.
	for _, name := range rolledBack {
		switch {
		case q.gone != nil:
			q.gone = append(q.gone, name+" (rolled back)")
		case q.recent != nil:
			q.recent = append(q.recent, name+" (rolled back)")
		case q.cutOff != nil:
			q.cutOff = append(q.cutOff, name+" (rolled back)")
		default:
			q.reached = append(q.reached, name)
		}
	}
	for _, list := range [][]string{q.reached, q.cutOff, q.recent, q.gone} {
		slices.Sort(list)
	}
	return q
}

// voters returns the voting replicas of a node's store. Without a replica of its own, this machine goes by the newest
// report, and assumes that replicas which it cannot place are on the wanted machines. m.mu is held.
func (m *Machine) voters(node membership.Node, own raftlog.Status, wanted []membership.Node) (list []raftlog.Replica) {
	if own.Changed > 0 {
		for _, c := range own.Replicas {
			if c.Voter {
				list = append(list, c.Replica)
			}
		}
		return list
	}
	var newest report
	for _, o := range m.remotes {
		if x := o.reports[node]; x.changed > newest.changed {
			newest = x
		}
	}
	for _, o := range m.remotes {
		if x := o.reports[node]; x.changed > 0 && slices.Contains(newest.replicaIDs, x.id) {
			list = append(list, raftlog.Replica{ID: x.id, Node: o.node})
		}
	}
	for _, machine := range wanted {
		placed := slices.ContainsFunc(list, func(c raftlog.Replica) bool { return c.Node == machine })
		if !placed && (newest.changed == 0 || len(list) < len(newest.replicaIDs)) {
			list = append(list, raftlog.Replica{Node: machine})
		}
	}
	return list
}

// holdsLease reports whether a node that runs on the machine of x, its own or one that has failed over, has a lease.
func holdsLease(v *membership.View, x membership.Member) bool {
	return slices.ContainsFunc(v.Members, func(n membership.Member) bool { return n.Alive && n.Address == x.Machine })
}

// silence returns for how long this machine has had no link with another one; 0 = it has one. m.mu is held.
func (m *Machine) silence(machine membership.Node) time.Duration {
	switch o := m.remotes[machine]; {
	case machine == m.config.Self.ID || o != nil && o.link != nil:
		return 0
	case o != nil:
		return time.Since(o.ended)
	case !m.learned[machine].IsZero():
		return time.Since(m.learned[machine])
	}
	return time.Since(m.learned[m.config.Self.ID])
}

// advice explains why a node's store has no leader, and what to do.
func (q *quorum) advice() string {
	silent := slices.Sorted(slices.Values(slices.Concat(q.recent, q.gone)))
	switch {
	case !q.lostWithout(len(q.cutOff) + len(silent)):
		return "its replicas are being reconfigured or are electing a leader; if this persists, see the alarm no_quorum"
	case !q.lostWithout(len(silent)):
		return "no link to machines with its replicas, which etcd last saw running: " + strings.Join(q.cutOff, ", ") + "; repair the network, or start them"
	}
	text := "its replicas have no quorum; unreachable machines: " + strings.Join(silent, ", ") + "; start them, or repair the network"
	if q.lost() && q.reached != nil {
		text += "; only if they are lost permanently, run cluster rebuild on " + q.reached[0]
	}
	return text
}

// Rebuildable returns those nodes of Lost whose quorum is not known to run beyond a network partition. Rebuilding the
// others would discard what they acknowledge there.
func (m *Machine) Rebuildable() []membership.Node {
	list := slices.DeleteFunc(m.Lost(), func(node membership.Node) bool {
		q := m.quorumOf(node)
		return !q.lostWithout(len(q.recent) + len(q.gone))
	})
	if len(list) == 0 {
		return nil
	}
	return list
}
