package spools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// Mover moves the entries of this node's spools, and takes those of others. Safe for concurrent use.
type Mover struct {
	// Replicated is lease.Lease.Replicated. Set before Start.
	Replicated <-chan struct{}

	node      *local.Node
	members   *members.Members
	calls     *call.Calls
	transfers *transfer.Transfers
	set       *spool.Set
	leaving   atomic.Bool

	mu       sync.Mutex         // guards what follows
	outboxes map[uint64]*outbox // transfers from this node, by ID
	cursors  map[uint64]*cursor // transfers to it
}

// New returns the mover of a node, and connects its services with the other nodes.
func New(n *local.Node, m *members.Members, calls *call.Calls, transfers *transfer.Transfers) (*Mover, error) {
	x := &Mover{node: n, members: m, calls: calls, transfers: transfers, set: n.Services.Spools(),
		outboxes: map[uint64]*outbox{}, cursors: map[uint64]*cursor{}}
	if err := x.readCursors(); err != nil {
		return nil, err
	}
	for _, p := range x.set.Parcels() {
		x.addOutbox(p.Transfer, membership.Node(p.To), p.Target).parcel = p
	}
	transfers.Hold(transfer.Outbox, x.servePage)
	calls.Handle(call.Offer, x.serveOffer)
	calls.Handle(call.Service, x.serve)
	n.Services.Connect(x)
	return x, nil
}

// Start continues the transfers that an earlier incarnation has taken part in. It is called once, before links open.
func (x *Mover) Start() {
	for _, o := range x.unfinished() {
		x.node.Go(func() { x.keepFinishing(o) })
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range x.cursors {
		c.settling = true
		x.node.Go(func() { x.settle(c) })
	}
}

// Forward moves the oldest entries of a spool to one of another node, see core.Node.Forward.
func (x *Mover) Forward(ctx context.Context, from *spool.Spool, node, into string) error {
	m, found := x.node.Directory.View().Named(node)
	if !found {
		return fmt.Errorf("%s is not a member of the cluster", node)
	}
	t := spool.Forwarded(into)
	for _, o := range x.unfinished() {
		if o.to == m.ID && o.target == t { // it has the older entries
			if err := x.finish(ctx, o); err != nil {
				return err
			}
		}
	}
	_, err := x.send(ctx, m.ID, t, func(a spool.Address) (*spool.Parcel, error) { return from.Export(a, t) })
	return err
}

// Begin pauses the services of this node, which is about to leave. The caller calls Abort if it stays.
func (x *Mover) Begin(ctx context.Context) error {
	x.leaving.Store(true)
	if err := x.node.Services.Pause(ctx); err != nil {
		return errors.New("sinks or bridges of this node have not stopped in time; run the command again")
	}
	return nil
}

// Abort makes the node continue with the entries that it still has.
func (x *Mover) Abort() {
	x.leaving.Store(false)
	x.set.Seal(false)
	x.node.Services.Resume()
}

// Remaining returns the number of entries on this node.
func (x *Mover) Remaining() int64 {
	entries, _ := x.set.Backlog()
	return entries
}

// MoveEarly moves what the spools and schedules have at present, after Begin. Their services are paused, so that is for a leave that is
// held up by something else. What fails is left to Move.
func (x *Mover) MoveEarly(ctx context.Context) {
	// An interrupted move has the older entries. A forwarded parcel, such as that of one tenant's bridge, must not hold up all spools.
	if slices.ContainsFunc(x.unfinished(), func(o *outbox) bool { return !o.target.IsForwarded() }) ||
		!slices.ContainsFunc(x.set.All(), func(q spool.Queue) bool { return q.Stats().Entries > 0 }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, earlyTimeout)
	defer cancel()
	for _, to := range x.targets() {
		if finished, err := x.send(ctx, to, "", x.set.ExportQueues); err == nil || !finished {
			return
		}
	}
}

// earlyTimeout limits a call of MoveEarly, so that a silent node does not hold up the sessions.
const earlyTimeout = 5 * time.Second

// sealBelow is the backlog in bytes below which the spools refuse new messages, so that the move ends.
const sealBelow = 8 << 20

// Move moves all spools, after Begin. It returns what remains to be done, "" = nothing: then the spools are empty and
// refuse new messages.
func (x *Mover) Move(ctx context.Context) (remains string) {
	for _, o := range x.unfinished() {
		if err := x.finish(ctx, o); err != nil {
			return x.unconfirmedBy(o.to, err)
		}
	}
	targets, refusal := x.targets(), "no other node is reachable"
	for accepted := false; ctx.Err() == nil; {
		if entries, bytes := x.set.Backlog(); entries == 0 || accepted && bytes < sealBelow {
			x.set.Seal(true)
		}
		switch empty, final, err := x.set.Empty(); {
		case err != nil:
			return x.remains(err.Error())
		case final:
			return ""
		case empty:
			return "messages are still being stored in its spools"
		case len(targets) == 0:
			return x.remains(refusal)
		}
		switch finished, err := x.send(ctx, targets[0], "", x.set.Export); {
		case err == nil || ctx.Err() != nil:
			accepted = true
		case !finished:
			return x.unconfirmedBy(targets[0], err)
		default:
			targets, refusal = targets[1:], fmt.Sprintf("%s: %v", x.node.NameOf(targets[0]), err)
		}
	}
	return x.remains("the time was too short, see --timeout")
}

func (x *Mover) unconfirmedBy(n membership.Node, err error) string {
	why := fmt.Sprintf("%s has not confirmed the last of them: %v", x.node.NameOf(n), err)
	if errors.Is(err, call.ErrNoLink) {
		why += "; start it, or if it is lost permanently, remove it with cluster leave node=" + x.node.NameOf(n)
	}
	return x.remains(why)
}

func (x *Mover) remains(why string) string {
	return fmt.Sprintf("%d messages of sinks, bridges, streams, queues or delayed publishes remain in its spools (%s)", x.Remaining(), why)
}

// targets returns the nodes that can take spools. All entries go to the first one that accepts them, so that they keep
// their order. Nodes that run on their own machines come first.
func (x *Mover) targets() (list []membership.Node) {
	var failedOver []membership.Node
	for _, n := range x.members.Reachable() {
		_, member := x.node.Directory.View().Member(n)
		switch p := x.members.Peer(n); {
		case p == nil || !member || !x.members.Linked(n):
		case p.Status().FailedOver:
			failedOver = append(failedOver, n)
		default:
			list = append(list, n)
		}
	}
	return append(list, failedOver...)
}
