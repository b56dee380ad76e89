package copies

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// fault is something that is wrong with the store of a node.
type fault struct {
	alarm alarm.Name
	node  string // nodename
}

// Times for which a fault must last before there is an alarm.
const (
	missingPatience = time.Minute // copies are filled after each change of the members
	leaderPatience  = 10 * time.Second
)

// watch raises and clears the alarms about the nodes that this machine knows of.
func (m *Machine) watch(now time.Time) {
	members := m.view.Load().Members
	name := func(n membership.Node) string {
		if x, is := m.view.Load().Member(n); is {
			return x.Name
		}
		return n.String()
	}
	present := map[fault]bool{}
	raise := func(a alarm.Name, node membership.Node, patience time.Duration, text string) {
		f := fault{a, name(node)}
		present[f] = true
		if m.since[f].IsZero() {
			m.since[f] = now
		}
		if now.Sub(m.since[f]) >= patience {
			m.c.Alarms.Raise(a, f.node, text)
		}
	}
	for node, s := range m.Overview() {
		own, has := m.Status(node)
		here := s.On == m.c.Self.ID
		if here && node != m.c.Self.ID {
			raise(alarm.NodeGuest, node, 0, "it runs on the machine of "+name(m.c.Self.ID))
		}
		if here && len(s.Current) < s.Wanted {
			raise(alarm.CopiesMissing, node, missingPatience, summary(members, node, m.c.Copies, s))
		}
		if has && own.Leader == 0 && own.Changed > 0 {
			var on []string
			for _, c := range own.Copies {
				on = append(on, name(c.Node))
			}
			raise(alarm.NoMajority, node, m.c.FailoverAfter+leaderPatience, "its copies are on the machines of "+strings.Join(on, ", "))
		}
	}
	for f := range m.since {
		if !present[f] {
			delete(m.since, f)
			m.c.Alarms.Clear(f.alarm, f.node)
		}
	}
}

// Summary says how many copies of a node's store are current, and what the loss of one more machine would cost. healthy
// is false if copies are missing, or if the node runs elsewhere or nowhere.
func (m *Machine) Summary(node membership.Node) (text string, healthy bool) {
	s := m.Overview()[node]
	text = summary(m.view.Load().Members, node, m.c.Copies, s)
	if host, is := m.view.Load().Member(s.On); is && s.On != node {
		text = "it runs on the machine of " + host.Name + "; " + text
	}
	return text, s.On == node && len(s.Current) == s.Wanted
}

// summary says which copies are current, and what the loss of one more machine would cost.
func summary(members []membership.Member, node membership.Node, copies int, s NodeStatus) string {
	if s.On == 0 {
		return "it runs nowhere, as far as this machine knows"
	}
	var missing []string
	wanted := machines(members, node, copies)
	for _, x := range members {
		if slices.Contains(wanted, x.ID) && !slices.Contains(s.Current, x.ID) {
			missing = append(missing, x.Name)
		}
	}
	cost := "nothing"
	switch {
	case len(s.Current) == 1:
		cost = "what waits on this node, if the disk is lost"
	case len(s.Current) <= s.Wanted/2+1 && len(s.Current) < s.Wanted:
		cost = "the service of this node until another one is back"
	}
	text := fmt.Sprintf("%d of %d copies are current", len(s.Current), s.Wanted)
	if len(missing) > 0 {
		text += ", those on " + strings.Join(missing, ", ") + " are not"
	}
	return text + "; the loss of one more machine costs " + cost
}
