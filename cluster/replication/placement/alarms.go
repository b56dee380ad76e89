package placement

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// problem is an alarm condition of a node's store.
type problem struct {
	alarm alarm.Name
	node  string // nodename
}

// Times for which a problem must last before there is an alarm.
const (
	missingPatience = time.Minute // replicas are filled after each change of the members
	leaderPatience  = 10 * time.Second
)

// updateAlarms raises and clears the alarms about the nodes that this machine knows of, and updates Metrics.
func (m *Machine) updateAlarms(now time.Time) {
	name := func(n membership.Node) string {
		if x, is := m.view.Load().Member(n); is {
			return x.Name
		}
		if n == theLog {
			return "log"
		}
		return n.String()
	}
	present := map[problem]bool{}
	raise := func(a alarm.Name, node membership.Node, patience time.Duration, text string) {
		f := problem{a, name(node)}
		present[f] = true
		if m.since[f].IsZero() {
			m.since[f] = now
		}
		if now.Sub(m.since[f]) >= patience {
			m.config.Alarms.Raise(a, f.node, text)
		}
	}
	metrics := &Metrics{Nodes: m.Overview()}
	defer m.metrics.Store(metrics)
	for node, s := range metrics.Nodes {
		own, has := m.Status(node)
		metrics.Lag = max(metrics.Lag, own.Lag)
		here := s.On == m.config.Self.ID
		if here && node != m.config.Self.ID {
			raise(alarm.NodeFailedOver, node, 0, "it has failed over to "+name(m.config.Self.ID)+m.disks().failoverReason(node))
		}
		if here && len(s.Current) < s.Wanted {
			risk := m.placementOf(node).risk(s)
			raise(alarm.ReplicasMissing, node, missingPatience,
				fmt.Sprintf("%d of %d replicas are current; %s", len(s.Current), s.Wanted, risk))
		}
		if has && own.Leader == 0 && own.Changed > 0 && s.On == 0 && m.leaderBeyondCut(node) == 0 { // a removed replica has no leader either
			var on []string
			for _, c := range own.Replicas {
				on = append(on, name(c.Node))
			}
			text := "its replicas are on the machines of " + strings.Join(on, ", ")
			if q := m.quorumOf(node); q.lostWithout(len(q.cutOff) + len(q.recent) + len(q.gone)) {
				text += "; " + q.advice()
			}
			raise(alarm.NoQuorum, node, m.config.FailoverAfter+leaderPatience, text)
		}
	}
	for node, x := range m.incidents {
		raise(alarm.ReplicaDamaged, node, 0, x.text())
	}
	if x := m.incidents[m.config.Self.ID]; x != nil && x.sole && !x.retry.IsZero() {
		m.soleDamage.Store(new(x.text()))
	} else {
		m.soleDamage.Store(nil)
	}
	for f := range m.since {
		if !present[f] {
			delete(m.since, f)
			m.config.Alarms.Clear(f.alarm, f.node)
		}
	}
}

// Summary says how many replicas of a node's store are current, as "2 of 3". problem is "" if that is all of them, and
// the node runs on its own machine.
func (m *Machine) Summary(node membership.Node) (copies, problem string) {
	s, p := m.Overview()[node], m.placementOf(node)
	lost := s.On == m.config.Self.ID && slices.Contains(m.Lost(), node) // a leader notices a lost quorum late
	if s.On == 0 || lost {
		if text := m.soleDamage.Load(); text != nil && node == m.config.Self.ID {
			return fmt.Sprintf("0 of %d", s.Wanted), *text
		}
		if x, is := m.view.Load().Member(node); is && m.allEmpty(node) {
			return fmt.Sprintf("0 of %d", s.Wanted), "no replica of its store is left: run cluster leave node=" + x.Name +
				" --yes, then lunemq rejoin on its machine"
		}
		if x, is := m.view.Load().Member(m.leaderBeyondCut(node)); is {
			return fmt.Sprintf("? of %d", s.Wanted), "it has a quorum, but the link between this machine and " + x.Name + " is down; repair the network"
		}
		q := m.quorumOf(node)
		return fmt.Sprintf("? of %d", s.Wanted), q.advice()
	}
	if host, is := m.view.Load().Member(s.On); is && s.On != node {
		problem = "failed over to " + host.Name + m.disks().failoverReason(node) + "; "
	}
	if s.On != node || len(s.Current) != s.Wanted {
		problem += p.risk(s)
	}
	return fmt.Sprintf("%d of %d", len(s.Current), s.Wanted), problem
}

// allEmpty reports whether all members have reported, and no machine has data of a node's store. Any member may have a
// replica from an earlier placement.
func (m *Machine) allEmpty(node membership.Node) bool {
	own, has := m.Status(node)
	members := m.view.Load().Members
	wanted := machines(members, node, m.replicaCount(node))
	m.mu.Lock()
	defer m.mu.Unlock()
	opened := map[membership.Node]bool{m.config.Self.ID: has}
	for _, o := range m.remotes {
		x, reported := o.reports[node]
		opened[o.node] = reported
		if x.changed > 0 {
			return false
		}
	}
	for _, x := range members {
		o := m.remotes[x.ID]
		if x.ID != m.config.Self.ID && (o == nil || o.link == nil || o.reports == nil) {
			return false
		}
	}
	unopened := func(machine membership.Node) bool { return !opened[machine] }
	return own.Changed == 0 && !slices.ContainsFunc(wanted, unopened)
}

// placement has the machines that should have a replica of a node's store.
type placement []membership.Member

func (m *Machine) placementOf(node membership.Node) (p placement) {
	for _, machine := range m.wanted(node) {
		x, _ := m.view.Load().Member(machine)
		p = append(p, x)
	}
	return p
}

// risk describes which replicas are not current, and the effect of losing one more machine.
func (p placement) risk(s NodeStatus) (text string) {
	if _, missing := p.split(func(n membership.Node) bool { return slices.Contains(s.Current, n) }); missing != nil {
		text = "no current replica on " + strings.Join(missing, ", ") + "; "
	}
	cost := "be tolerated"
	switch {
	case len(s.Current) == 1:
		cost = "lose the messages queued on this node, if the disk is lost"
	case len(s.Current) <= s.Wanted/2+1 && len(s.Current) < s.Wanted:
		cost = "take this node offline"
	}
	return text + "one more failure will " + cost
}

// split returns the names of the machines that f accepts, and of the rest.
func (p placement) split(f func(membership.Node) bool) (accepted, rest []string) {
	for _, x := range p {
		if f(x.ID) {
			accepted = append(accepted, x.Name)
		} else {
			rest = append(rest, x.Name)
		}
	}
	return accepted, rest
}
