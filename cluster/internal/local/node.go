package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Patience is how long a node waits for the gossip of another one before it continues with what it knows.
const Patience = time.Second

// Parts are the dependencies of a cluster.
type Parts struct {
	Config    *Config
	Directory membership.Directory
	Name      string // nodename
	Version   string // of the build
	Address   string // HOST:PORT at which other nodes reach this one
	Trust     *link.Trust
	Dial      func(ctx context.Context, address string) (net.Conn, error) // nil = TCP
	// Machine is the nodename of the machine to which this node has failed over, "" = it runs on its own machine.
	Machine string
	// Replication is zero unless the stores of nodes have replicas on other machines.
	Replication Replication

	Router   *router.Router
	Registry *registry.Registry
	Services Services
	Store    store.Store
	Metrics  *metric.Broker
	Alarms   *alarm.List
	Log      *slog.Logger
	Spans    *span.Hub // may be nil
	// Shared has the shared records of the machine on which the node runs. SetAside is shared.SyncConfig.SetAside.
	Shared   *shared.Replica
	SetAside func(save func(path string) error) error
	// StoreFailing is closed when Store cannot commit for the rest of this incarnation; nil = never.
	StoreFailing <-chan struct{}
	// InTenantTurn and Pace are the methods of conn.Server, and MemoryPool is that of core.Node.
	InTenantTurn func(ctx context.Context, mountpoint string, route func()) error
	MemoryPool   func(name string, divisor int64) *ledger.Pool
	Pace         func(mountpoint string, bytes int) time.Duration
	// Limits returns the limits of an offline client's queue.
	Limits func() queue.Limits
	// QueuePage is about how many bytes of a migrating queue are transferred at a time; 0 = 256 KiB.
	QueuePage int
	// StormSize is the number of migrations from one node at a time that count as a reconnect storm; 0 = 128.
	StormSize int
	// AssumesQuorum, if set, reports whether this node acts as if it had a quorum. Tests create second sessions that way.
	AssumesQuorum func() bool
	// Paced is replica.Store.Paced; nil = never.
	Paced func() bool
	// Reserved reports whether a session belongs to a plugin.
	Reserved func(mqtt.SessionKey) bool
	// AwaitsRecords is conn.Server.AwaitsRecords.
	AwaitsRecords func(*mqtt.Message) bool
	// Admission is conn.Server.Admission. It opens when a node that starts has the shared records of the reachable members.
	Admission interface {
		Opened() bool
		Wait(context.Context) error
	}
	// WaitingWill and ExpectWill are the methods of conn.Server.
	WaitingWill func(key mqtt.SessionKey) <-chan struct{}
	ExpectWill  func(key mqtt.SessionKey) (end func(...*mqtt.Will))
	// PublishWill routes a will, see registry.Deps.Publish.
	PublishWill func(now time.Time, info *hook.Client, w *mqtt.Will, b *store.Batch) (flush func())
	// Parting, if set, returns what the operator must do before this node leaves, "" = nothing. force is --yes.
	Parting func(force bool) string
	// Pending, if set, describes a change of the directory's own members that is under way, "" = none.
	Pending func(context.Context) string
	// Dropped, if set, is called for each dropped message that was meant for another node.
	Dropped func(m *mqtt.Message, r mqtt.DropReason)
	// Observe, if set, is called for each Event. It must not block.
	Observe func(Event)
}

// Services are the services of the node's plugins, and their spools. core.Control implements it.
type Services interface {
	Spools() *spool.Set
	// Connect gives the services access to those of other nodes.
	Connect(Peers)
	// Pause ends the services and waits for them. Resume starts them again.
	Pause(ctx context.Context) error
	Resume()
	// Serve answers the call of a service on another node. served is false if the service does not run here.
	Serve(ctx context.Context, from, service string, request []byte) (answer []byte, served bool, err error)
}

// Peers is core.Peers.
type Peers = interface {
	Others() []string
	Call(ctx context.Context, node, service string, request []byte) (answer []byte, served bool, err error)
	Forward(ctx context.Context, from *spool.Spool, node, into string) error
}

// Replication describes the replicas of the nodes' stores. Immutable.
type Replication struct {
	// Port has the links of all nodes in this process.
	Port *link.Port
	// Failover is the time within which the node of a lost machine runs on another one. 0 = it does not.
	Failover time.Duration
	// FailoverAfter is cluster.failover_after.
	FailoverAfter time.Duration
	// Tenure is placement.Machine.Tenure; nil = unlimited.
	Tenure func(n membership.Node) time.Duration
	// Unreplicated returns an error while this node must wait for the first replicas of its store; nil = never.
	Unreplicated func() error
	// Needed is placement.Machine.Needed; nil for a node that has failed over.
	Needed func() bool
	// Standalone is set if the node runs without other machines. It stores nothing, and has no links.
	Standalone bool
	// Summary is placement.Machine.Summary.
	Summary func(n membership.Node) (copies, problem string)
}

// Node is this node. Safe for concurrent use; its lock is a leaf.
type Node struct {
	Parts
	Self        membership.Node
	Incarnation uint32 // the incarnation

	migrated atomic.Int64 // see CountMigrated
	// Context ends when the node stops.
	Context context.Context

	cancel  context.CancelFunc
	wake    chan struct{}
	idle    chan func() // on which goroutines of Go wait for more work; nil ends one
	soon    Throttle    // of wake
	started atomic.Pointer[time.Time]
	origins atomic.Pointer[[]membership.Node] // by mqtt.Message.Origin; replaced under mu
	ticks   atomic.Pointer[ticks]

	mu     sync.Mutex
	closed bool
	work   sync.WaitGroup
}

// New returns a node that has not started.
func New(p Parts) *Node {
	n := &Node{Parts: p, idle: make(chan func()), wake: make(chan struct{}, 1)}
	n.soon.Do = n.Wake
	n.Self, n.Incarnation = p.Directory.Self()
	n.Context, n.cancel = context.WithCancel(context.Background())
	n.started.Store(&time.Time{})
	n.ticks.Store(&ticks{})
	n.origins.Store(&[]membership.Node{n.Self})
	return n
}

// Start records that the node begins to open links.
func (n *Node) Start(now time.Time) { n.started.Store(&now) }

// Started returns the time of Start, zero before it.
func (n *Node) Started() time.Time { return *n.started.Load() }

// Stop ends Context.
func (n *Node) Stop() { n.cancel() }

// Stopped reports whether Stop was called.
func (n *Node) Stopped() bool { return n.Context.Err() != nil }

// Go runs f in a goroutine, unless Wait was called.
func (n *Node) Go(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	select {
	case n.idle <- f:
	default:
		n.work.Go(func() {
			for ; f != nil; f = <-n.idle { // a new goroutine would have to grow its stack again
				f()
			}
		})
	}
}

// EndIdle ends the goroutines of Go that have no work.
func (n *Node) EndIdle() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for !n.closed {
		select {
		case n.idle <- nil:
		default:
			return
		}
	}
}

// Wait waits for the goroutines of Go.
func (n *Node) Wait() {
	n.mu.Lock()
	if !n.closed {
		close(n.idle)
	}
	n.closed = true
	n.mu.Unlock()
	n.work.Wait()
}

// Sleep waits for d. It returns false earlier if ctx ends or the node stops.
func (n *Node) Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-n.Context.Done():
	}
	return false
}

// Wake makes the cluster's loop run soon. It does not block.
func (n *Node) Wake() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// BatchFor is how long a busy node collects changes for which no client waits.
const BatchFor = 5 * time.Millisecond

// WakeSoon is Wake for such changes.
func (n *Node) WakeSoon() { n.soon.Call(BatchFor) }

// Woken returns the channel on which the loop waits for Wake.
func (n *Node) Woken() <-chan struct{} { return n.wake }

// The loop runs every second. A pause of haltedAfter is long enough for a client to connect to another node without this
// one's consent. One of warnAfter is unusual even on a busy machine.
const (
	haltedAfter = 2 * time.Second
	warnAfter   = 4 * time.Second
)

// ticks has times of Tick, with monotonic readings so that they stay in the past when the wall clock is set back. Immutable.
type ticks struct {
	last            time.Time
	halted, resumed time.Time // before and after the latest halt
}

// pause returns the time since the last Tick. Only the wall clock runs while the machine is suspended.
func (t *ticks) pause(now time.Time) time.Duration {
	if t.last.IsZero() {
		return 0
	}
	return max(now.Sub(t.last), now.Round(0).Sub(t.last))
}

// Tick records a turn of the loop. A long pause means that the process was halted.
func (n *Node) Tick(now time.Time) {
	halted, resumed := n.LastHalt(now)
	if pause := n.ticks.Swap(&ticks{now, halted, resumed}).pause(now); pause > warnAfter {
		n.Log.Warn("cluster: this node was stalled: its process or machine was paused or overloaded, or the clock was changed",
			"for", pause.Round(time.Second).String(),
			"remedy", "links and clients that timed out reconnect automatically")
	}
}

// Resumed returns when this node last continued after a halt: now, if the loop has not run since.
func (n *Node) Resumed(now time.Time) time.Time {
	_, resumed := n.LastHalt(now)
	return resumed
}

// LastHalt returns the last time at which this node ran before its latest halt, and Resumed.
func (n *Node) LastHalt(now time.Time) (halted, resumed time.Time) {
	t := n.ticks.Load()
	if pause := t.pause(now); pause > haltedAfter {
		return now.Add(-pause), now
	}
	return t.halted, t.resumed
}

// NameOf returns the nodename of a member, or the number of a former member.
func (n *Node) NameOf(id membership.Node) string {
	if m, ok := n.Directory.View().Member(id); ok {
		return m.Name
	}
	return id.String()
}

// HasReplicas reports whether a member's store has replicas on other machines, one of which runs the member after a
// failure. In a cluster of two, each store has one replica.
func (n *Node) HasReplicas(id membership.Node) bool {
	v := n.Directory.View()
	m, _ := v.Member(id)
	return m.Machine != "" && n.Replication.Failover > 0 && len(v.Members) > 2
}

// Origin returns the value of mqtt.Message.Origin for messages that were published at a node.
func (n *Node) Origin(id membership.Node) uint32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := *n.origins.Load()
	if i := slices.Index(all, id); i >= 0 {
		return uint32(i)
	}
	all = append(slices.Clip(all), id)
	n.origins.Store(&all)
	return uint32(len(all) - 1)
}

// LastID returns the mqtt.Message.ID before the first one of this incarnation. An ID is the node plus a number that
// grows, also over restarts.
func (n *Node) LastID() uint64 { return uint64(n.Self) + uint64(membership.FirstSeq(n.Incarnation)) }

// Number returns the node at which a message was published and its number there, or zeros if it has no ID.
func (n *Node) Number(m *mqtt.Message) (origin membership.Node, number uint64) {
	if m.ID == 0 {
		return 0, 0
	}
	origin = (*n.origins.Load())[m.Origin]
	return origin, m.ID - uint64(origin)
}

// Line returns a number above which the messages of this node use the present routing table. Messages up to it have
// been given to their subscribers. It is valid for some mountpoints; without any, for all.
func (n *Node) Line(mountpoints ...string) uint64 {
	return n.Router.Barrier(mountpoints...) - uint64(n.Self)
}

// Commit stores a batch, and waits until it and all earlier ones are in stable storage.
func (n *Node) Commit(b *store.Batch) error {
	done := make(chan error, 1)
	b.Sync = true
	b.Submit(n.Store, func(err error) { done <- err })
	return <-done
}

// EachRecord calls f with the stored records under a letter of package format. The names lack the letter.
func (n *Node) EachRecord(letter string, f func(name string, value []byte) error) (err error) {
	failed := n.Store.Records(letter, func(name string, value []byte) bool {
		if err = f(name[len(letter):], value); err != nil {
			err = fmt.Errorf("cluster: the record %q of the store is damaged: %w", name, err)
		}
		return err == nil
	})
	return errors.Join(failed, err)
}

// Committed logs the error of a commit for which no caller waits.
func (n *Node) Committed(err error) {
	if err != nil && !errors.Is(err, store.ErrFenced) {
		n.Log.Error("cluster: cannot store a change", "err", err)
	}
}

// Drop counts a dropped message that was meant for another node.
func (n *Node) Drop(m *mqtt.Message, r mqtt.DropReason) {
	n.Registry.CountDrops(r, 1)
	n.Metrics.ClusterBytesDropped.Inc(int64(m.Size()))
	if n.Dropped != nil {
		n.Dropped(m, r)
	}
}

// CountMigrated adds or removes a session of this node that still gets messages by way of earlier owners.
func (n *Node) CountMigrated(add bool) {
	if add {
		n.migrated.Add(1)
	} else {
		n.migrated.Add(-1)
	}
}

// NamesPublishers reports whether messages for other nodes must name their publisher. An earlier owner of its session needs that
// for No Local (MQTT 5.0 §3.8.3.1).
func (n *Node) NamesPublishers() bool { return n.migrated.Load() > 0 }
