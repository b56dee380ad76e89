package wills

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// Wills publishes the wills of this node's clients. Safe for concurrent use; callers hold no lock unless a method says so.
type Wills struct {
	// TakenOver reports whether a new connection of a client, here or at another node, is waiting for the session on this node.
	// The old connection's will must precede it. Called with the table's lock held; set before the node starts.
	TakenOver func(name string) (here, elsewhere bool)

	node    *local.Node
	table   *table.Table
	members *members.Members
	calls   *call.Calls
	lease   *lease.Lease
	backup  Backup
	memory  *ledger.Pool    // of held and discarded wills
	running context.Context // until stop is called
	stop    context.CancelFunc

	counts   sync.Map // of *counts, by mountpoint
	expected expectations

	// Guarded by the table's lock:
	held     held
	discards discards
}

// counts has the number of published wills of a mountpoint, and how many of them Flush has waited for.
type counts struct {
	published, flushed atomic.Uint64
	waiting            atomic.Int64 // for their tenant's turn; they count as published again afterwards
}

func (w *Wills) countsOf(mountpoint string) *counts {
	c, _ := w.counts.LoadOrStore(mountpoint, new(counts))
	return c.(*counts)
}

// due is a will that is due.
type due struct {
	key  mqtt.SessionKey
	name string
	info *hook.Client // nil after a restart
	will *mqtt.Will
	// known is the last time at which this node knew that the client had no other connection; 0 = it still does.
	known  gossip.Clock
	at     time.Time
	behind bool // this node was halted, or is starting

	// Of a will that is held:
	record      string
	clientBytes int // of info
	memory      *ledger.Hold
	ticket      *mqtt.Ticket // of the batch that writes the record
	superseded  bool         // guarded by the table's lock
	requested   bool         // likewise; the new connection waits for it
	released    bool         // likewise
	admitted    bool         // likewise; see publish
	once        sync.Once
}

func newDue(info *hook.Client, will *mqtt.Will) *due {
	pending := &due{key: will.Message.Publisher, info: info, will: will, at: time.Now()}
	if info != nil {
		pending.key, pending.clientBytes = info.Key, info.Grants().Bytes()+info.CertBytes()
	}
	pending.name = format.SessionName(pending.key)
	return pending
}

// silentAfter is how long a healthy link may be silent.
const silentAfter = link.Beat * 3 / 2

// New returns Wills as a watcher of the table.
func New(n *local.Node, t *table.Table, m *members.Members, calls *call.Calls, l *lease.Lease, backup Backup) *Wills {
	w := &Wills{node: n, table: t, members: m, calls: calls, lease: l, backup: backup}
	w.running, w.stop = context.WithCancel(n.Context)
	w.expected.byNode, w.expected.byName = map[membership.Node][]*expectation{}, map[string]*expectation{}
	w.memory = n.Registry.Ledger.Pool(ledger.Budget{Name: "held_wills", Resource: ledger.Memory, Limit: func() int64 { return maxHeld }})
	t.Watch(w.watch)
	calls.Handle(call.Wills, w.serve)
	return w
}

// Set is registry.Coordinator.Will.
func (w *Wills) Set(key mqtt.SessionKey, will *mqtt.Will) {
	switch {
	case will.Clock != 0:
	case w.node.Started().IsZero(): // it is restored with its session, and the client may have connected elsewhere since
		will.Clock = clockUnknown
		if c := w.table.Lookup(format.SessionName(key)); c.Node == w.node.Self {
			will.Clock = uint64(c.Stamp.Clock)
		}
	default:
		will.Clock = uint64(w.table.Clock(time.Now()))
	}
}

// Publish is registry.Deps.Publish.
func (w *Wills) Publish(now time.Time, info *hook.Client, will *mqtt.Will, b *store.Batch) (flush func()) {
	if w.fenced() && !will.Volatile {
		return func() {}
	}
	pending := newDue(info, will)
	w.table.Lock()
	uncertain, superseded := w.assess(pending), w.superseded(pending)
	admitted := !uncertain && w.canPublish(pending.key) && !w.node.AwaitsRecords(will.Message)
	hold := !admitted && !superseded && !will.Volatile && !w.awaited(pending)
	if hold {
		pending.record, pending.ticket = registry.KeepWill(will, b), b.Ticket()
		pending.memory = w.memory.Hold(ledger.Mountpoint(pending.key.Mountpoint))
		pending.memory.Charge(int64(pending.size())) // Admit limits them
		w.held.add(pending)
		w.table.RequestMissing(pending.at)
	}
	if superseded {
		w.discard(pending, b)
	}
	discard := superseded || w.outdated(pending)
	w.table.Unlock()
	if hold || discard {
		return func() {}
	}
	return w.publish(now, pending, admitted, b)
}

// fenced reports whether the store has failed for the rest of this incarnation.
func (w *Wills) fenced() bool { return w.node.Store.Refuses(false) != nil }

// MayHaveSuccessor reports whether this node has just continued after a halt that outlasted its lease. It may have failed over meanwhile,
// and its wills may be published already. A commit decides that: if it fails, this incarnation publishes no stored will.
func (w *Wills) MayHaveSuccessor() bool {
	now := time.Now()
	return !w.lease.Held() && now.Sub(w.node.Resumed(now)) < holdMost
}

// canPublish reports whether a will would reach all persistent sessions, and be authorized by current records.
func (w *Wills) canPublish(key mqtt.SessionKey) bool {
	return w.lease.Held() && w.node.Admission.Opened() && w.node.Registry.WillReserve.Refuses(key.Mountpoint) == nil
}

// awaited reports whether a new connection waits for a will. After a halt that has outlasted the lease, the request of another node
// may be old, and a successor of this node may have published the will. Called with the table's lock held.
func (w *Wills) awaited(pending *due) bool {
	here, elsewhere := w.TakenOver(pending.name)
	return here || elsewhere && (!pending.behind || w.lease.Held())
}

// reachesAll reports whether all other nodes take messages, and none is silent.
func (w *Wills) reachesAll() bool {
	for _, p := range w.members.Peers() {
		if s := p.Status(); !s.Takes || time.Since(s.Heard) > silentAfter {
			return false
		}
	}
	return true
}

// superseded reports whether the client has connected to another node, and may have published there. Called with the table's lock held.
func (w *Wills) superseded(pending *due) bool {
	return !pending.requested && (pending.superseded || w.table.ConnectedElsewhere(pending.name, gossip.Clock(pending.will.Clock)))
}

// assess sets pending.known and pending.behind, and reports whether the ownership record of a later connection may be about to arrive.
// Called with the table's lock held.
func (w *Wills) assess(pending *due) (uncertain bool) {
	since := pending.at
	for n, p := range w.members.Peers() {
		if s := p.Status(); !s.Takes || pending.at.Sub(s.Heard) > silentAfter {
			uncertain = uncertain || !w.members.IsGone(n)
			if s.Heard.Before(since) {
				since = s.Heard
			}
		}
	}
	pending.behind = w.node.Started().IsZero()
	if halted, resumed := w.node.LastHalt(pending.at); pending.at.Sub(resumed) <= holdLeast {
		pending.behind = true
		if halted.Before(since) {
			since = halted
		}
	}
	if since.Before(pending.at) {
		pending.known = max(gossip.Clock(pending.will.Clock), w.table.ClockAt(pending.at, since))
	}
	return uncertain || pending.behind
}

// publish adds the deliveries of a will to b, which deletes it. admitted says that canPublish has let the will pass. Then b is not
// refused, even if the disk has filled up since, or other wills have used up the reserve.
func (w *Wills) publish(now time.Time, pending *due, admitted bool, b *store.Batch) (flush func()) {
	will := *pending.will
	will.Clock = uint64(pending.known)
	if w.overwritten(pending) {
		m := *will.Message
		m.Retain, will.Message = false, &m
	}
	defer w.countsOf(pending.key.Mountpoint).published.Add(1)
	b.Admitted = b.Admitted || admitted
	defer w.node.Registry.WillReserve.Admit(pending.key.Mountpoint, b)()
	flush = w.node.PublishWill(now, pending.info, &will, b)
	w.followWaiting(pending.key)
	return flush
}

// followWaiting does what is due when the local.Node.WaitingWill of a client ends, if it has one.
func (w *Wills) followWaiting(key mqtt.SessionKey) {
	done := w.node.WaitingWill(key)
	if done == nil {
		return
	}
	c := w.countsOf(key.Mountpoint)
	c.waiting.Add(1)
	w.node.Go(func() {
		defer c.waiting.Add(-1)
		if w.awaitTurn(done) && !w.fenced() {
			c.published.Add(1)
			w.node.Registry.Coordinator.Ended(key) // its ownership record may have stayed for the will
		}
	})
}

// awaitTurn waits for a channel, such as a result of local.Node.WaitingWill. It returns false if the node stops.
func (w *Wills) awaitTurn(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-w.node.Context.Done():
		return false
	}
}

// Flush is called before a client continues at another node. It publishes the client's held wills and events, and waits until the
// reachable nodes have all wills of its mountpoint, for local.Patience at most. It also waits for their commit: after a crash, this
// node would discard the will of a client that has connected elsewhere. It returns false if the store has failed or the node stops
// before the client's will is published; the client must then wait for the next incarnation.
func (w *Wills) Flush(name string) bool {
	if w.MayHaveSuccessor() && w.node.Commit(&store.Batch{}) != nil {
		return false
	}
	w.awaitLease(name)
	w.Release(name)
	key := format.ParseSession(name)
	if done := w.node.WaitingWill(key); done != nil && !w.awaitTurn(done) {
		return false
	}
	w.node.Registry.Lifecycle.Flush(key, local.Patience)
	w.awaitPublished(key.Mountpoint)
	if !w.fenced() {
		return true
	}
	w.table.Lock()
	defer w.table.Unlock()
	return !w.leftToSuccessor(name)
}

// leftToSuccessor reports whether the store has failed, and may still have a will of a client. Called with the table's lock held.
func (w *Wills) leftToSuccessor(name string) bool {
	if !w.fenced() {
		return false
	}
	c := w.table.Ownership(name)
	return c.Node == w.node.Self && c.Will
}

// awaitPublished is the part of Flush that concerns all wills of a mountpoint.
func (w *Wills) awaitPublished(mountpoint string) {
	c := w.countsOf(mountpoint)
	waiting, count := c.waiting.Load(), c.published.Load()
	if waiting == 0 && count <= c.flushed.Load() {
		return
	}
	defer c.flushed.Store(count)
	ctx, cancel := context.WithTimeout(w.node.Context, local.Patience)
	defer cancel()
	w.awaitPeers(ctx, mountpoint)
	w.node.Committed(w.node.Commit(&store.Batch{}))
}

// awaitPeers waits until the reachable nodes have the messages of a mountpoint that were routed so far, or ctx ends. Just after
// the start it waits for all nodes, because links open one by one.
func (w *Wills) awaitPeers(ctx context.Context, mountpoint string) {
	starting := time.Since(w.node.Started()) < local.Patience
	for _, p := range w.members.Peers() {
		if s := p.Status(); s.LinkIncarnation == 0 && !starting || s.Takes && time.Since(s.Heard) > silentAfter {
			continue
		}
		if p.AwaitIn(ctx, mountpoint) != nil {
			return
		}
	}
}

// awaitLease waits for the lease and the shared records, for local.Patience at most, if a will of a client is held. Other nodes can ask for a session
// before a node that starts has its first lease, and with it the subscriptions that were made in its absence.
func (w *Wills) awaitLease(name string) {
	w.table.Lock()
	holds := w.Holds(name) && !w.fenced()
	w.table.Unlock()
	if holds {
		ctx, cancel := context.WithTimeout(w.node.Context, local.Patience)
		defer cancel()
		_ = w.lease.Wait(ctx) // without a quorum, the will still has to precede the next connection
		_ = w.node.Admission.Wait(ctx)
	}
}
