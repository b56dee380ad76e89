package core

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/spool"
)

// Service is work that a plugin does for each node that runs on this machine: the machine's own node, and each node
// that has failed over to it.
type Service struct {
	// Spools, Schedules and Logs are fed on each node from before its first publish, until the service is removed or the
	// node has disconnected its last client. That does not depend on Run.
	Spools    []spool.Config
	Schedules []spool.ScheduleConfig
	Logs      []spool.LogConfig
	// Observers and Interceptors are called for as long as the spools are fed.
	Observers    []Observer
	Interceptors []router.Interceptor
	// Clients, if set, returns what turns the client events of a node into messages, for as long as the spools are fed. That
	// includes the connections that are open when the service is set. It must not block.
	Clients func(n *Node) lifecycle.Observer
	// Feeds serve the subscriptions whose topic filter begins with the key, which has the form "$NAME/". When a feed is
	// replaced or removed, its readers continue until they return an error.
	Feeds map[string]Feed
	// Run, if set, is called in a goroutine for each node once that is ready. ctx ends when the service is replaced or
	// removed, the plugin stops, or the node stops on this machine, as it does when it is fenced. It also ends when the
	// node begins to leave the cluster, unless RunsWhileLeaving is set; if that is interrupted, Run is called again. Run must then return soon, and may
	// still commit its consumers. Calls for one name and node never overlap.
	Run func(ctx context.Context, n *Node)
	// RunsWhileLeaving keeps Run and Serve going while the node leaves the cluster. The service must not consume spools or schedules.
	RunsWhileLeaving bool
	// Serve, if set, answers Node.Call of other nodes, concurrently. It is called only while the context of Run lasts,
	// and ctx ends with that, or when the answer is sent. from is the name of the calling node. See Node.ChargeCall.
	Serve func(ctx context.Context, n *Node, from string, request []byte) ([]byte, error)
}

// Observer sees the messages that are published on a node and match a topic filter, but not those that other nodes forward
// to it. So a cluster observes each message once.
type Observer struct {
	Mountpoint, Filter string
	// Observe is called concurrently, while the message is routed. It must not block, or keep its arguments.
	Observe func(now time.Time, topic string, payload []byte)
}

// names returns the names of the service's spools, schedules and logs.
func (s *Service) names() (list []string) {
	for i := range s.Spools {
		list = append(list, s.Spools[i].Name)
	}
	for i := range s.Schedules {
		list = append(list, s.Schedules[i].Name)
	}
	for i := range s.Logs {
		list = append(list, s.Logs[i].Name)
	}
	return list
}

// service is a Service that is set.
type service struct {
	Service
	owner   string
	retired bool // the broker is stopping: it keeps its spools, but does not run
}

// Services connects the services of plugins with the nodes that run on this machine. Safe for concurrent use.
type Services struct {
	changed chan struct{} // capacity 1; wakes watchSpools

	mu      sync.Mutex // also guards the state of the nodes; held while spools are opened
	byName  map[string]*service
	nodes   []*Node                   // immutable; the machine's own node is first
	reloads int                       // calls of Reload that run
	former  map[string]spool.Counters // by spool, of nodes that no longer run here
}

func newServices() *Services {
	return &Services{changed: make(chan struct{}, 1), byName: map[string]*service{}, former: map[string]spool.Counters{}}
}

// wake makes watchSpools check the alarms. It does not block.
func (s *Services) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Set adds or replaces a service of a plugin, see broker.Host.SetService.
func (s *Services) Set(owner, name string, x Service) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkLocked(owner, name, &x); err != nil {
		return err
	}
	old := s.byName[name]
	if old != nil && old.retired {
		return ErrNotServing
	}
	s.byName[name] = &service{Service: x, owner: owner}
	err := s.applyLocked()
	if err != nil {
		s.byName[name] = old
		if old == nil {
			delete(s.byName, name)
		}
		_ = s.applyLocked() // the spools of the other services are open
	}
	return err
}

// Reload calls f, which may set and remove services. The spools keep getting the messages that they got before, and all change together
// afterwards. So a message reaches a spool even if its topic moves from one service to another.
func (s *Services) Reload(f func()) {
	s.mu.Lock()
	s.reloads++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reloads--
		_ = s.applyLocked() // it opens no spool
	}()
	f()
}

func (s *Services) checkLocked(owner, name string, x *Service) error {
	for i := range x.Spools {
		if err := x.Spools[i].Check(); err != nil {
			return err
		}
	}
	for i := range x.Schedules {
		if err := x.Schedules[i].Check(); err != nil {
			return err
		}
	}
	for i := range x.Logs {
		if err := x.Logs[i].Check(); err != nil {
			return err
		}
	}
	for _, o := range x.Observers {
		if err := (topic.Filters{o.Filter}).Validate(); err != nil {
			return fmt.Errorf("service %s: %w", name, err)
		}
	}
	if err := s.checkFeedsLocked(name, x); err != nil {
		return err
	}
	names := x.names()
	for other, y := range s.byName {
		if other != name {
			names = append(names, y.names()...)
		} else if y.owner != owner {
			return fmt.Errorf("service %s: the name is in use by the plugin %s", name, y.owner)
		}
	}
	slices.Sort(names)
	for i := 1; i < len(names); i++ {
		if names[i] == names[i-1] {
			return fmt.Errorf("service %s: the spool %s is configured twice", name, names[i])
		}
	}
	return nil
}

// Remove removes a service of a plugin. Its spools keep their entries.
func (s *Services) Remove(owner, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.byName[name]; x != nil && x.owner == owner && !x.retired {
		delete(s.byName, name)
		_ = s.applyLocked() // it opens no spool
	}
}

// Stop ends the services of a plugin, and waits for them until ctx ends. With keepSpools their spools are still fed,
// for a broker that has not disconnected its clients yet.
func (s *Services) Stop(ctx context.Context, owner string, keepSpools bool) {
	s.mu.Lock()
	maps.DeleteFunc(s.byName, func(_ string, x *service) bool {
		x.retired = x.retired || x.owner == owner
		return x.owner == owner && !keepSpools
	})
	_ = s.applyLocked() // it opens no spool
	var ending []*run
	for _, n := range s.nodes {
		for _, r := range n.runs {
			if r.service.owner == owner {
				ending = append(ending, r)
			}
		}
	}
	s.mu.Unlock()
	_ = awaitRuns(ctx, ending) // the node waits again before it closes its store
}

// ending returns the mountpoints of the spools of services that have been cancelled, but still run.
func (s *Services) ending() (mountpoints []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.nodes {
		for _, r := range n.runs {
			select {
			case <-r.done:
			default:
				if r.ctx.Err() != nil && len(r.service.Spools) > 0 {
					mountpoints = append(mountpoints, r.service.Spools[0].Mountpoint)
				}
			}
		}
	}
	return mountpoints
}

// applyLocked brings all nodes up to date.
func (s *Services) applyLocked() error {
	defer s.wake()
	for _, n := range s.nodes {
		if err := n.tapLocked(); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		n.runLocked()
	}
	return nil
}

// Nodes returns the nodes that run on this machine, its own first. The caller must not change the list.
func (s *Services) Nodes() []*Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes
}

// add adds a node whose gate is not open yet.
func (s *Services) add(n *Node) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := n.tapLocked(); err != nil {
		return err
	}
	s.nodes = append(slices.Clone(s.nodes), n)
	s.wake()
	return nil
}

// remove removes a failed-over node that has stopped.
func (s *Services) remove(n *Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = slices.DeleteFunc(slices.Clone(s.nodes), func(x *Node) bool { return x == n })
	for _, q := range n.spools.All() {
		sum := s.former[q.Name()]
		sum.Add(q.Stats().Counters)
		s.former[q.Name()] = sum
	}
	s.wake()
}

// run is a service on one node, from the call of Run until that and all calls of Serve have returned.
type run struct {
	service *service
	ctx     context.Context
	cancel  context.CancelFunc
	serving sync.WaitGroup
	began   chan struct{} // closed when the previous run of the name is done
	done    chan struct{}
}

func awaitRuns(ctx context.Context, list []*run) error {
	for _, r := range list {
		select {
		case <-r.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
