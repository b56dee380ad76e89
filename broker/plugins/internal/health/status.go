package health

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

const (
	// alarmDelay is how long a flow is down before its alarm is raised.
	alarmDelay = 10 * time.Second
	// failingAfter is the number of consecutive dead letters at which a flow that has delivered before is failing.
	failingAfter = 3
)

// Status is the health of a flow on this machine. It outlives changes of the flow's settings. Safe for concurrent use.
type Status struct {
	Kind, Name string // such as sink and db
	Warning    string // is logged when it goes down
	Log        *slog.Logger
	Alarms     *alarm.List
	Alarm      alarm.Name

	mu    sync.Mutex // Alarms is called with it held
	nodes map[string]*Node
}

// Node is the part of one node.
type Node struct {
	Results
	State string // starting, up, failing or down; "" while the flow does not run for the node
	Since time.Time
	Error string // why it is failing or down
}

// Results count what has become of messages.
type Results struct {
	Sent, Skipped, Batches int64

	streak int    // dead letters since the last message that was sent
	reason string // of the last one
}

// Add counts the next message: a dead letter by its reason, or with "" one that was sent.
func (r *Results) Add(reason string) {
	r.streak, r.reason = r.streak+1, reason
	if reason == "" {
		r.Sent, r.streak = r.Sent+1, 0
	}
}

func (r *Results) append(later Results) {
	if later.Sent > 0 {
		r.streak, r.reason = 0, ""
	}
	*r = Results{r.Sent + later.Sent, r.Skipped + later.Skipped, r.Batches + later.Batches, r.streak + later.streak, cmp.Or(later.reason, r.reason)}
}

func (s *Status) nodeLocked(node string) *Node {
	if s.nodes == nil {
		s.nodes = map[string]*Node{}
	}
	if s.nodes[node] == nil {
		s.nodes[node] = new(Node)
	}
	return s.nodes[node]
}

// Count adds the latest results of a node.
func (s *Status) Count(node string, r Results) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodeLocked(node).append(r)
}

// Set records the state of a node, logs changes, and raises or clears the alarm. err is "" unless it is down. The state
// up becomes failing while all messages are dead letters.
func (s *Status) Set(node, state, err string) {
	s.mu.Lock()
	n := s.nodeLocked(node)
	if state == "starting" {
		n.streak = 0
	}
	if state == "up" && (n.streak >= failingAfter || n.streak > 0 && n.Sent == 0) {
		state, err = "failing", fmt.Sprintf("messages become dead letters, %d in a row: %s", n.streak, n.reason)
	}
	before := n.State
	n.Error = err
	if state != before {
		n.State, n.Since = state, time.Now()
	}
	if all := s.totalLocked(); all.State != "down" {
		s.Alarms.Clear(s.Alarm, s.Name)
	} else if time.Since(all.Since) >= alarmDelay {
		s.Alarms.Raise(s.Alarm, s.Name, all.Error)
	}
	s.mu.Unlock()
	switch { // publishers can switch between up and failing at will, so that is not logged
	case state == "down" && before != "down":
		s.Log.Warn(s.Warning, s.Kind, s.Name, "node", node, "err", err)
	case state == "up" && before != "up" && before != "failing":
		s.Log.Info("a "+s.Kind+" is up", s.Kind, s.Name, "node", node)
	}
}

// Of returns the status of a node.
func (s *Status) Of(node string) Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *s.nodeLocked(node)
}

// Total returns the sum of the counters of all nodes, with the worst of their states.
func (s *Status) Total() Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.totalLocked()
}

func (s *Status) totalLocked() (all Node) {
	rank := func(state string) int { return slices.Index([]string{"up", "starting", "failing", "down"}, state) }
	for _, node := range slices.Sorted(maps.Keys(s.nodes)) {
		n := s.nodes[node]
		all.append(n.Results)
		if rank(n.State) > rank(all.State) || n.State == all.State && n.Since.Before(all.Since) {
			all.State, all.Since, all.Error = n.State, n.Since, n.Error
		}
	}
	return all
}
