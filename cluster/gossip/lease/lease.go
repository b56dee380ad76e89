package lease

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// Reasons why a node has no lease.
var (
	ErrNoQuorum     = errors.New("cluster: this node cannot confirm the subscriptions of other nodes with a quorum of the members; check the links with cluster show")
	ErrUnreplicated = errors.New("cluster: the store of this node is not replicated yet")
)

// retryInterval is the time between two attempts after a failure.
const retryInterval = 100 * time.Millisecond

// Lease is this node's lease, and its grants to other nodes. Safe for concurrent use; its lock is a leaf.
type Lease struct {
	// Uninformed reports whether this node is new, and may lack subscriptions that a quorum has. Set before Run.
	Uninformed func() bool

	node    *local.Node
	table   *table.Table
	members *members.Members
	calls   *call.Calls
	term    time.Duration
	earlier predecessors

	recorded   atomic.Bool               // the record of this incarnation is committed
	expiry     atomic.Pointer[time.Time] // nil while no lease is required; replaced under mu
	wake       chan struct{}             // capacity 1: renew now
	replicated chan struct{}             // closed when the store is replicated
	stopping   chan struct{}             // closed by Stopping
	stopOnce   sync.Once

	mu       sync.Mutex
	renewed  chan struct{}                 // closed and replaced when expiry changes
	received map[membership.Node]time.Time // expiry of the latest grant from each node, including this one
	granted  map[holder]time.Time          // expiry of the grants to other nodes
	known    []membership.Member           // as of the last followMembers
	leftEnd  time.Time                     // until when the grants of former members may be valid
	pending  []propagation                 // for the next round of propagate
	running  bool                          // a goroutine starts these rounds

	lastRound chan struct{} // closed when the latest round has reported its result; owned by that goroutine
}

// holder is an incarnation of a node.
type holder struct {
	node        membership.Node
	incarnation uint32 // 0 = any
}

// termOf returns how long a grant lasts at most.
func termOf(failoverAfter time.Duration) time.Duration { return failoverAfter * 4 / 5 }

// New returns a Lease that is not held yet, and registers its handler with calls. It fails if the store is unreadable.
func New(n *local.Node, t *table.Table, m *members.Members, calls *call.Calls) (*Lease, error) {
	l := &Lease{node: n, table: t, members: m, calls: calls, term: termOf(n.Replication.FailoverAfter),
		wake: make(chan struct{}, 1), replicated: make(chan struct{}), stopping: make(chan struct{}),
		renewed: make(chan struct{}), received: map[membership.Node]time.Time{}, granted: map[holder]time.Time{}}
	if l.enabled() {
		now := time.Now()
		l.expiry.Store(&now)
	} else {
		close(l.replicated)
	}
	calls.Handle(call.Lease, l.serve)
	return l, l.readPredecessors()
}

// enabled reports whether this node is configured for replicas, and has not started standalone.
func (l *Lease) enabled() bool {
	c := &l.node.Replication
	return c.Failover > 0 && c.FailoverAfter > 0 && !c.Standalone
}

// Required reports whether this node needs a lease. Clusters of fewer than three members have no replicas.
func (l *Lease) Required() bool { return l.enabled() && len(l.node.Directory.View().Members) > 2 }

// Held reports whether this node may acknowledge the messages that it has received so far. It takes no lock.
func (l *Lease) Held() bool {
	expiry := l.expiry.Load()
	if expiry == nil {
		return true
	}
	// The monotonic clock stands still while the machine is suspended, and the wall clock can be set back.
	now := time.Now()
	return now.Before(*expiry) && now.UnixNano() < expiry.UnixNano()
}

// Wait returns nil as soon as the lease is held. It returns ErrNoQuorum or ErrUnreplicated when the lease has been
// expired for cluster.failover_after, when the node stops, or when ctx ends.
func (l *Lease) Wait(ctx context.Context) error {
	for {
		l.mu.Lock()
		renewed, expiry := l.renewed, l.expiry.Load()
		l.mu.Unlock()
		if expiry == nil || l.Held() {
			return nil
		}
		select {
		case <-renewed:
			continue
		case <-time.After(time.Until(expiry.Add(l.node.Replication.FailoverAfter))):
		case <-l.stopping:
		case <-ctx.Done():
		}
		return l.reason()
	}
}

// Err returns why this node has no lease. It returns nil while it has one, and during a short gap between two.
func (l *Lease) Err() error {
	if expiry := l.expiry.Load(); expiry == nil || time.Since(*expiry) < l.term/8 {
		return nil
	}
	return l.reason()
}

func (l *Lease) reason() error {
	select {
	case <-l.replicated:
		return ErrNoQuorum
	default:
		return ErrUnreplicated
	}
}

// Replicated returns a channel that is closed when this node's store has its first replicas, or needs none.
func (l *Lease) Replicated() <-chan struct{} { return l.replicated }

// Stopping ends all calls of Wait, also future ones.
func (l *Lease) Stopping() { l.stopOnce.Do(func() { close(l.stopping) }) }

// Wake renews the lease soon, after a change of links or members. It does not block.
func (l *Lease) Wake() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run renews the lease until the node stops.
func (l *Lease) Run() {
	if c := &l.node.Replication; c.FailoverAfter > 0 && !c.Standalone { // a node that needs no lease still grants them
		l.node.Go(l.keepRecord)
	}
	if !l.enabled() {
		return
	}
	l.node.Go(l.awaitReplicas)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for lost := false; ; {
		select {
		case <-timer.C:
		case <-l.wake:
		case <-l.node.StoreFailing:
			l.resign()
			return
		case <-l.node.Context.Done():
			return
		}
		l.renew()
		next := beat.Until(l.term / 4)
		if expiry := l.expiry.Load(); expiry != nil {
			next = min(next, max(retryInterval, time.Until(*expiry)/2))
		}
		timer.Reset(next)
		switch err := l.Err(); {
		case !lost && errors.Is(err, ErrNoQuorum) && time.Since(l.node.Started()) > l.term:
			lost = true
			l.node.Log.Warn("cluster: this node acknowledges no QoS 1 or 2 messages until it reaches a quorum of the members")
		case lost && err == nil:
			lost = false
			l.node.Log.Info("cluster: this node acknowledges QoS 1 and 2 messages again")
		}
	}
}

// awaitReplicas closes replicated when the store is.
func (l *Lease) awaitReplicas() {
	const logInterval = 15 * time.Second
	for logged := time.Now(); l.node.Replication.Unreplicated != nil; {
		err := l.node.Replication.Unreplicated()
		if err == nil {
			break
		}
		if time.Since(logged) >= logInterval {
			logged = time.Now()
			l.node.Log.Warn("cluster: this node accepts no clients until its store is replicated", "reason", err)
		}
		if !l.node.Sleep(l.node.Context, retryInterval) {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.replicated)
	l.setExpiry(new(time.Now())) // the time without a lease counts from here
	l.update()
}

// renew asks all members for a grant. It does not wait for their answers.
func (l *Lease) renew() {
	now := time.Now()
	l.mu.Lock()
	l.update()
	l.mu.Unlock()
	tenure := l.tenure()
	if !l.Required() || tenure <= 0 {
		return
	}
	expiry := now.Add(l.term)
	l.receive(l.node.Self, now.Add(min(l.term, tenure)))
	for _, n := range l.members.Reachable() {
		l.node.Go(func() {
			ctx, cancel := context.WithDeadline(l.node.Context, expiry)
			defer cancel()
			a, err := l.call(ctx, n, request{op: opGrant, term: l.term, have: l.fingerprint(), incarnation: l.node.Incarnation})
			if err == nil && l.reach(ctx, n, a.at) == nil {
				l.receive(n, now.Add(a.term))
			}
		})
	}
}

// tenure returns how long the grants of this incarnation may last. It ends within cluster.failover_after of the election of
// a successor.
func (l *Lease) tenure() time.Duration {
	if !l.recorded.Load() && l.term > 0 || errors.Is(l.node.Store.Refuses(false), store.ErrFenced) {
		return 0
	} else if tenure := l.node.Replication.Tenure; tenure != nil {
		return tenure(l.node.Self)
	}
	return math.MaxInt64
}

// resign ends the lease early.
func (l *Lease) resign() {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.received, l.node.Self)
	if expiry := l.expiry.Load(); expiry != nil && time.Until(*expiry) > 0 {
		l.setExpiry(new(time.Now()))
	}
}

// receive records a grant to this node.
func (l *Lease) receive(from membership.Node, expiry time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if expiry.After(l.received[from]) {
		l.received[from] = expiry
		l.update()
	}
}

// update derives the expiry of the lease from the grants. Called with mu held.
func (l *Lease) update() {
	l.followMembers()
	old := l.expiry.Load()
	if errors.Is(l.reason(), ErrUnreplicated) {
		return
	}
	all := l.node.Directory.View().Members
	if len(all) <= 2 {
		if old != nil {
			l.setExpiry(nil)
		}
		return
	}
	if old == nil { // the third member has joined
		old = new(time.Now())
		l.setExpiry(old)
	}
	var others []time.Time
	for _, m := range all {
		if m.ID != l.node.Self {
			others = append(others, l.received[m.ID])
		}
	}
	slices.SortFunc(others, func(a, b time.Time) int { return b.Compare(a) })
	expiry := others[quorum(len(all))-2]
	if own := l.received[l.node.Self]; own.Before(expiry) {
		expiry = own
	}
	if expiry.After(*old) {
		l.setExpiry(&expiry)
	}
}

// followMembers updates leftEnd. Called with mu held.
func (l *Lease) followMembers() {
	view := l.node.Directory.View()
	for _, m := range l.known {
		if _, stays := view.Member(m.ID); !stays {
			l.leftEnd = time.Now().Add(withDrift(l.term))
		}
	}
	l.known = view.Members
}

// setExpiry is called with mu held.
func (l *Lease) setExpiry(t *time.Time) {
	l.expiry.Store(t)
	close(l.renewed)
	l.renewed = make(chan struct{})
}

// quorum returns the size of a quorum of n members.
func quorum(n int) int { return n/2 + 1 }
