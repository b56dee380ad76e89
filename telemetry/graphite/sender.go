package graphite

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// Snapshots returns the current metrics, as *metric.Catalogue does. It is called once per
// interval and target.
type Snapshots interface {
	Snapshot(now time.Time) *metric.Snapshot
}

// Deps are the dependencies of a Sender.
type Deps struct {
	Node      string // for {node} in prefixes
	Buckets   bool   // send the buckets of histograms also without include_labels, as VerneMQ does
	Snapshots Snapshots
	Log       *slog.Logger
	// Dial opens connections; nil = with net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (d *Deps) dial() func(ctx context.Context, network, address string) (net.Conn, error) {
	if d.Dial != nil {
		return d.Dial
	}
	return new(net.Dialer).DialContext
}

// closeGrace is the time for sending waiting points when the sender is closed.
const closeGrace = time.Second

// Sender sends to all targets. Safe for concurrent use.
type Sender struct {
	deps Deps

	mu      sync.Mutex // serializes Configure and Close
	targets map[string]*target
	// running is for Stats, which must not wait for mu: the holder of mu may be waiting for a
	// target that is taking a snapshot, and a snapshot calls Stats.
	running atomic.Pointer[[]*target]
}

// Start returns a Sender that is running.
func Start(c *Config, d Deps) *Sender {
	s := &Sender{deps: d, targets: map[string]*target{}}
	s.Configure(c)
	return s
}

// Configure applies a configuration. Targets that do not change keep running. One that
// changes keeps its waiting points and its counts.
func (s *Sender) Configure(c *Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configure(c.targets(), 0)
}

// Close stops sending. Waiting points are sent for at most a second.
func (s *Sender) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configure(nil, closeGrace)
}

func (s *Sender) configure(want map[string]Target, grace time.Duration) {
	states := map[string]*targetState{}
	var ends sync.WaitGroup
	for name, t := range s.targets {
		if cfg, stays := want[name]; stays && reflect.DeepEqual(cfg, t.cfg) {
			continue
		}
		ends.Go(func() { t.close(grace) })
		states[name] = t.state
		delete(s.targets, name)
	}
	ends.Wait()
	for name, cfg := range want {
		if s.targets[name] != nil {
			continue
		}
		a := states[name]
		if a == nil {
			a = &targetState{buffer: newBuffer()}
		}
		s.targets[name] = startTarget(name, cfg, &s.deps, a)
	}
	var running []*target
	for _, name := range slices.Sorted(maps.Keys(s.targets)) {
		running = append(running, s.targets[name])
	}
	s.running.Store(&running)
}

// Stats is the state of one target.
type Stats struct {
	Target     string // its name
	Address    string
	Connected  bool   // over UDP: the port is not known to be closed
	Sent       int64  // points written, each once
	Dropped    int64  // points dropped because the buffer was full
	Waiting    int64  // points that wait to be written
	Reconnects int64  // connections made after the first
	Errors     int64  // attempts to connect that failed, and connections that ended
	LastError  string // the last of these, "" when there was none
}

// Stats returns the state of all targets, by name. It does not wait.
func (s *Sender) Stats() (list []Stats) {
	for _, t := range *s.running.Load() {
		x := Stats{Target: t.name, Address: t.cfg.address(), Connected: t.state.connected.Load(), Waiting: int64(t.state.buffer.waiting()),
			Reconnects: max(t.state.connections.Load()-1, 0), Errors: t.state.errors.Load()}
		x.Sent, x.Dropped = t.state.buffer.counts()
		if e := t.state.lastError.Load(); e != nil {
			x.LastError = *e
		}
		list = append(list, x)
	}
	return list
}
