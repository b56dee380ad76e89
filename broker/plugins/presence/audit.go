package presence

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// The audits of all mountpoints together check clientsPerTick clients at each tick, so they take a few percent of one processor at
// most. Mountpoints take turns of clientsPerTurn.
const (
	tick           = time.Second
	clientsPerTick = 10_000
	clientsPerTurn = 100
)

// auditors has the auditor of each mountpoint with a rule, for one node. Owned by one goroutine, which finally calls close.
type auditors struct {
	node  *broker.Node
	all   []*auditor
	turns fair.Queue[*auditor] // those with an audit in progress
}

// auditor compares the retained states of one mountpoint with the connections of one node.
type auditor struct {
	node       *broker.Node
	mountpoint string
	rules      rules // of that mountpoint alone
	// suspects has the states that were wrong in the last audit. One is repaired if it stays, since it may only have been
	// ahead of an event, or behind it.
	suspects map[mqtt.SessionKey]State
	// cutFrom and cutUntil enclose the time in which another node was unreachable; zero = none was.
	cutFrom, cutUntil time.Time
	running           *progress // nil between audits
}

// progress is an audit that has begun.
type progress struct {
	census *census
	next   func() (mqtt.SessionKey, bool) // checks one client
	stop   func()
}

func newAuditors(n *broker.Node, all rules) *auditors {
	x := &auditors{node: n}
	for _, mountpoint := range slices.Sorted(maps.Keys(all)) {
		x.all = append(x.all, &auditor{node: n, mountpoint: mountpoint, rules: rules{mountpoint: all[mountpoint]}})
	}
	return x
}

func (x *auditors) close() {
	for x.turns.Len() > 0 {
		x.turns.Pop().running.stop()
	}
}

// settleTime covers the time to notice that a node is unreachable, and that for its old messages to arrive afterwards.
const settleTime = 5 * time.Second

// watchLinks is called at each tick.
func (x *auditors) watchLinks(now time.Time) {
	if k := x.node.Lifecycle().Cluster; k == nil || k.ReachesAll() {
		return
	}
	for _, a := range x.all {
		if a.cutFrom.IsZero() {
			a.cutFrom = now.Add(-settleTime)
		}
		a.cutUntil = now
	}
}

// begin starts an audit of each mountpoint that has none in progress.
func (x *auditors) begin(now time.Time, leader bool) {
	for _, a := range x.all {
		if a.running == nil {
			p := &progress{census: newCensus()}
			p.next, p.stop = iter.Pull(a.audit(now, leader, p.census.add))
			a.running = p
			x.turns.Push(a.mountpoint, a)
		}
	}
}

// advance does the work of one tick. It returns the results of the audits that have ended, by mountpoint.
func (x *auditors) advance() map[string]*census {
	ended := map[string]*census{}
	for left := clientsPerTick; left > 0 && x.turns.Len() > 0; {
		a, more := x.turns.Pop(), true
		for i := 0; more && i < clientsPerTurn; i++ {
			_, more = a.running.next()
			left--
		}
		if more {
			x.turns.Push(a.mountpoint, a)
		} else {
			ended[a.mountpoint], a.running = a.running.census, nil
		}
	}
	return ended
}

// audit repairs wrong states, calls visit for each client with a state, and yields each client that it has checked. The leader answers
// for nodes that are no longer members. A client whose connection changes during the audit is a suspect until the next one.
//
// After a partition, subscribers may get older states from the other side. So the states that this node has written meanwhile
// are published again.
func (a *auditor) audit(now time.Time, leader bool, visit func(client)) iter.Seq[mqtt.SessionKey] {
	journal, self, others := a.node.Lifecycle(), a.node.Name(), a.node.Others()
	open := map[mqtt.SessionKey]uint64{}
	for _, c := range journal.Connections(a.mountpoint) {
		if a.rules.of(c.Key) != nil {
			open[c.Key] = c.Number
		}
	}
	cutFrom := a.cutFrom
	healed := !cutFrom.IsZero() && now.Sub(a.cutUntil) >= settleTime
	if healed {
		a.cutFrom = time.Time{}
	}
	wrong := map[mqtt.SessionKey]State{}
	suspect := func(key mqtt.SessionKey, s State) {
		wrong[key] = s
		if before, was := a.suspects[key]; was && before == s {
			journal.Check(key)
		}
	}
	return func(yield func(mqtt.SessionKey) bool) {
		for c := range a.rules.clients(a.node, "+") {
			s := c.state
			switch number, connected := open[c.key]; {
			case connected && (!s.Online || s.Connection != number),
				!connected && s.Online && (s.Node == self || leader && !slices.Contains(others, s.Node)):
				suspect(c.key, s)
			case healed && s.Node == self && c.since().After(cutFrom):
				journal.Check(c.key)
			}
			delete(open, c.key)
			visit(c)
			if !yield(c.key) {
				return
			}
		}
		for key := range open {
			suspect(key, State{})
			if !yield(key) {
				return
			}
		}
		a.suspects = wrong
	}
}
