package presence

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// auditor compares the retained states with the connections of one node. Owned by one goroutine.
type auditor struct {
	node  *broker.Node
	rules rules
	// suspects has the states that were wrong in the last audit. One is repaired if it stays, since it may only have been
	// ahead of an event, or behind it.
	suspects map[mqtt.SessionKey]State
	// cutFrom and cutUntil enclose the time in which another node was unreachable; zero = none was.
	cutFrom, cutUntil time.Time
}

// settleTime covers the time to notice that a node is unreachable, and that for its old messages to arrive afterwards.
const settleTime = 5 * time.Second

// watchLinks is called at each tick.
func (a *auditor) watchLinks(now time.Time) {
	if k := a.node.Lifecycle().Cluster; k != nil && !k.ReachesAll() {
		if a.cutFrom.IsZero() {
			a.cutFrom = now.Add(-settleTime)
		}
		a.cutUntil = now
	}
}

// audit repairs wrong states, calls visit for each client, and returns their number. The leader answers for nodes that are no
// longer members.
//
// After a partition, subscribers may get older states from the other side. So the states that this node has written meanwhile
// are published again.
func (a *auditor) audit(now time.Time, leader bool, visit func(client)) (count int) {
	journal, self, others := a.node.Lifecycle(), a.node.Name(), a.node.Others()
	open := map[mqtt.SessionKey]uint64{}
	for _, c := range journal.Connections() {
		if a.rules.of(c.Key) != nil {
			open[c.Key] = c.Number
		}
	}
	healed := !a.cutFrom.IsZero() && now.Sub(a.cutUntil) >= settleTime
	wrong := map[mqtt.SessionKey]State{}
	for c := range a.rules.clients(a.node, "+") {
		s := c.state
		switch number, connected := open[c.key]; {
		case connected && (!s.Online || s.Connection != number),
			!connected && s.Online && (s.Node == self || leader && !slices.Contains(others, s.Node)):
			wrong[c.key] = s
		case healed && s.Node == self && c.since().After(a.cutFrom):
			journal.Check(c.key)
		}
		delete(open, c.key)
		visit(c)
		count++
	}
	for key := range open {
		wrong[key] = State{}
	}
	for key, s := range wrong {
		if before, was := a.suspects[key]; was && before == s {
			journal.Check(key)
		}
	}
	a.suspects = wrong
	if healed {
		a.cutFrom = time.Time{}
	}
	return count + len(open)
}
