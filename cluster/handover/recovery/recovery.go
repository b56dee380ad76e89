package recovery

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Recovery is this node's part in recoveries. Safe for concurrent use; callers hold no lock unless a method says so.
type Recovery struct {
	// Opened is closed when clients can register. Set before Start.
	Opened <-chan struct{}

	node     *local.Node
	table    *table.Table
	members  *members.Members
	calls    *call.Calls
	migrator *migrator.Migrator

	removed  map[membership.Node]*removal // guarded by the table's lock
	emptying atomic.Int64                 // handoff queues of removed nodes that are being emptied
	passing  chan struct{}                // capacity 1; full while PassOrphans runs

	learner     atomic.Bool  // this node is new, and counts in no quorum yet
	released    atomic.Int64 // the revision at which this node has released the tiebreaker, or is doing so; 0 = unknown
	releasing   atomic.Bool  // the work of startRelease runs
	lastRelease attempt      // used only by Turn

	mu       sync.Mutex // a leaf; guards what follows, and the drains
	probes   map[membership.Node]*probe
	drains   map[*drain]struct{}
	flushing map[flushKey]bool // the calls of flush that run
}

// New returns a Recovery that handles its calls, and takes the drains of the migrator.
func New(n *local.Node, t *table.Table, m *members.Members, calls *call.Calls, migrator *migrator.Migrator) *Recovery {
	r := &Recovery{node: n, table: t, members: m, calls: calls, migrator: migrator,
		removed: map[membership.Node]*removal{}, probes: map[membership.Node]*probe{},
		drains: map[*drain]struct{}{}, flushing: map[flushKey]bool{}, passing: make(chan struct{}, 1)}
	learner, err := store.ReadRecord(n.Store, format.Learner)
	r.learner.Store(learner != nil || err != nil) // a second promotion does no harm
	migrator.Drain, migrator.RemovalPending = r.addDrain, r.RemovalPending
	calls.Handle(call.Reach, r.serveReach)
	calls.Handle(call.Line, r.serveLine)
	calls.Handle(call.Fork, r.serveFork)
	calls.Handle(call.Orphans, r.serveOrphans)
	return r
}

// Step returns how long Probe takes at most.
func (r *Recovery) Step() time.Duration { return r.node.Config.TakeoverTimeout / 5 }

// Reach says which nodes a node answers.
type Reach uint8

// The results of Probe.
const (
	Silent   Reach = iota // none
	Indirect              // other nodes, but not this one
	Direct                // this node
)

// probe is one that runs. reach is valid when done is closed.
type probe struct {
	done  chan struct{}
	reach Reach
}

// Probe finds out which nodes a node answers. Calls at the same time share the result.
func (r *Recovery) Probe(n membership.Node) Reach {
	r.mu.Lock()
	p, runs := r.probes[n]
	if !runs {
		p = &probe{done: make(chan struct{})}
		r.probes[n] = p
	}
	r.mu.Unlock()
	if !runs {
		p.reach = r.probe(n)
		r.mu.Lock()
		delete(r.probes, n)
		r.mu.Unlock()
		close(p.done)
	}
	<-p.done
	return p.reach
}

func (r *Recovery) probe(n membership.Node) Reach {
	ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
	defer cancel()
	errs := call.Each(append([]membership.Node{r.node.Self}, r.others(n)...), func(via membership.Node) error {
		return r.calls.Call(ctx, via, call.Reach, wire.Marshal(reachRequest{n}), nil)
	})
	switch slices.Index(errs, nil) {
	case -1:
		return Silent
	case 0:
		return Direct
	}
	return Indirect
}

// others returns the peers that take messages, without one.
func (r *Recovery) others(without membership.Node) []membership.Node {
	return slices.DeleteFunc(r.members.Reachable(), func(n membership.Node) bool { return n == without })
}

// serveReach handles call.Reach. The request is a node, which must answer.
func (r *Recovery) serveReach(ctx context.Context, _ membership.Node, request []byte, _ io.Writer) error {
	var q reachRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	return r.calls.Call(ctx, q.Node, call.Ping, nil, nil)
}

// LinkCut reports whether a node answers other nodes, but not this one. It takes up to Step.
func (r *Recovery) LinkCut(n membership.Node) bool { return r.Probe(n) == Indirect }

// line asks a member for the number above which its messages follow the records up to marks. It also waits
// until this node has acknowledged the member's earlier messages in some mountpoints; nil = in all.
func (r *Recovery) line(ctx context.Context, n membership.Node, marks table.Marks, mountpoints []string, f func(lineAnswer)) error {
	return r.calls.Call(ctx, n, call.Line, wire.Marshal(lineRequest{Marks: marks, Flush: true, Mountpoints: mountpoints}), func(part []byte) error {
		var a lineAnswer
		err := wire.Unmarshal(part, &a)
		if err == nil {
			f(a)
		}
		return err
	})
}

// Fetch has a member commit, and then stores the records that it has, including the retained messages of former members. It fails if the link
// or ctx ends first.
func (r *Recovery) Fetch(ctx context.Context, n membership.Node) error {
	return r.fetch(ctx, n, lineRequest{Inherited: true})
}

func (r *Recovery) fetch(ctx context.Context, n membership.Node, q lineRequest) error {
	if _, err := r.exchange(ctx, n, wire.Marshal(q)); err != nil {
		return err
	}
	return r.table.Sync(ctx)
}

// CatchUp is Fetch for several members, but does not wait for the records of former ones. It returns the members that have not answered in time.
func (r *Recovery) CatchUp(ctx context.Context, nodes []membership.Node) (silent []membership.Node) {
	ctx, cancel := context.WithTimeout(ctx, r.Step())
	defer cancel()
	errs := call.Each(nodes, func(n membership.Node) error {
		return r.fetch(ctx, n, lineRequest{})
	})
	for i, err := range errs {
		if err != nil {
			silent = append(silent, nodes[i])
		}
	}
	return silent
}

// nodes returns all members.
func (r *Recovery) nodes() []membership.Node {
	return slices.AppendSeq([]membership.Node{r.node.Self}, maps.Keys(r.members.Peers()))
}

// Flush returns when a member has all records that this node has, and this node has acknowledged all that it has sent before.
// It reports whether that member is leaving the cluster.
func (r *Recovery) Flush(ctx context.Context, n membership.Node) (leaving bool, err error) {
	err = r.line(ctx, n, r.table.Marks(r.nodes()...), nil, func(a lineAnswer) { leaving = a.Leaving })
	return leaving, err
}

// serveLine handles call.Line.
func (r *Recovery) serveLine(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q lineRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	if q.Inherited {
		if err := r.table.Until(ctx, func() bool { return !r.table.Inheriting() }); err != nil {
			return err
		}
	}
	if err := r.table.Await(ctx, from, q.Marks); err != nil {
		return err
	}
	var line uint64
	if q.Flush { // other callers, such as a new session, must not wait for the messages of all tenants
		if err := r.awaitPassing(ctx); err != nil {
			return err
		}
		line = r.node.Line(q.Mountpoints...)
	}
	_, err := w.Write(wire.Marshal(lineAnswer{Learner: r.learner.Load(), Marks: r.table.Marks(r.nodes()...), Line: line,
		Revision: r.node.Directory.View().Revision, Applied: r.migrator.Revision(), Leaving: r.members.Leaving()}))
	if p := r.members.Peer(from); q.Flush && p != nil && err == nil {
		return awaitAcknowledged(ctx, p, q.Mountpoints)
	}
	return err
}

// awaitAcknowledged waits until a peer has acknowledged the earlier messages of some mountpoints; empty = of all.
func awaitAcknowledged(ctx context.Context, p *peer.Peer, mountpoints []string) error {
	if len(mountpoints) == 0 {
		done := make(chan struct{})
		p.After(func() { close(done) })
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, mountpoint := range mountpoints {
		if err := p.AwaitIn(ctx, mountpoint); err != nil {
			return err
		}
	}
	return nil
}

// parseSubscription reads a record of kind table.Subscription.
func parseSubscription(x gossip.Record) (name string, sub mqtt.Subscription, ok bool) {
	name, filter := table.ParseSubscriptionKey(x.Key)
	r := format.Read(x.Value)
	sub = r.Subscription()
	var err error
	sub.ShareName, sub.Filter, err = topic.Split(filter)
	return name, sub, err == nil && filter != ""
}
