package sink

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

// alarmDelay is how long a sink fails before its alarm is raised.
const alarmDelay = 10 * time.Second

// status has the counters and the health of a sink on this machine. It outlives changes of the sink's settings. Safe for
// concurrent use.
type status struct {
	name   string
	log    *slog.Logger
	alarms *alarm.List

	mu    sync.Mutex // the list of alarms is called with it held
	nodes map[string]*nodeStatus
}

// nodeStatus is the part of one node.
type nodeStatus struct {
	counts
	state string // starting, up or down; "" while the sink does not run for the node
	since time.Time
	err   string // why it is down
}

// counts are the results of a sink since the broker started.
type counts struct{ sent, skipped, batches int64 }

func (c *counts) add(d counts) {
	*c = counts{c.sent + d.sent, c.skipped + d.skipped, c.batches + d.batches}
}

func (s *status) nodeLocked(node string) *nodeStatus {
	if s.nodes == nil {
		s.nodes = map[string]*nodeStatus{}
	}
	if s.nodes[node] == nil {
		s.nodes[node] = &nodeStatus{}
	}
	return s.nodes[node]
}

func (s *status) count(node string, d counts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodeLocked(node).add(d)
}

// set records the state of a node's worker, logs changes, and raises or clears the alarm. err is "" unless it is down.
func (s *status) set(node, state, err string) {
	s.mu.Lock()
	n := s.nodeLocked(node)
	before := n.state
	if state != before {
		n.state, n.since = state, time.Now()
	}
	n.err = err
	if all := s.totalLocked(); all.state != "down" {
		s.alarms.Clear(AlarmDown, s.name)
	} else if time.Since(all.since) >= alarmDelay {
		s.alarms.Raise(AlarmDown, s.name, all.err)
	}
	s.mu.Unlock()
	switch {
	case state == "down" && before != "down":
		s.log.Warn("a sink cannot write; it keeps its messages and retries", "sink", s.name, "node", node, "err", err)
	case state == "up" && before != "up":
		s.log.Info("a sink is up", "sink", s.name, "node", node)
	}
}

// of returns the status of a node.
func (s *status) of(node string) nodeStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *s.nodeLocked(node)
}

// total returns the sum of the counters of all nodes, with the worst of their states.
func (s *status) total() nodeStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.totalLocked()
}

func (s *status) totalLocked() (all nodeStatus) {
	rank := func(state string) int { return slices.Index([]string{"up", "starting", "down"}, state) }
	for _, node := range slices.Sorted(maps.Keys(s.nodes)) {
		n := s.nodes[node]
		if all.add(n.counts); rank(n.state) > rank(all.state) || n.state == all.state && n.since.Before(all.since) {
			all.state, all.since, all.err = n.state, n.since, n.err
		}
	}
	return all
}
