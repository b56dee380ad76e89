package spools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// Mover moves the spools of this node, and takes those of others. Safe for concurrent use.
type Mover struct {
	node    *local.Node
	members *members.Members
	calls   *call.Calls
	set     *spool.Set
	leaving atomic.Bool

	sending sync.Mutex    // held while a parcel is sent, so that it is not taken back meanwhile
	sentTo  atomic.Uint64 // the node that may have the parcel in the outbox, 0 = none

	mu      sync.Mutex // guards what follows, and the senders
	senders map[membership.Node]*sender
}

// New returns the mover of a node, and connects its services with the other nodes.
func New(n *local.Node, m *members.Members, calls *call.Calls) (*Mover, error) {
	x := &Mover{node: n, members: m, calls: calls, set: n.Services.Spools(), senders: map[membership.Node]*sender{}}
	if err := x.readSenders(); err != nil {
		return nil, err
	}
	if p := x.set.Outbox(); p != nil {
		x.sentTo.Store(p.To)
	}
	calls.Handle(call.Outbox, x.serveOutbox)
	calls.Handle(call.Parcel, x.receive)
	calls.Handle(call.Service, x.serve)
	n.Services.Connect(x)
	return x, nil
}

// Start continues the moves that an earlier incarnation has taken part in. It is called once, before links open.
func (x *Mover) Start() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for n, s := range x.senders {
		x.node.Go(func() { x.settle(n, s) })
	}
	x.node.Go(x.finish)
}

// receive handles call.Parcel. The answer is empty, or the reason why this node declines the parcel. An empty parcel
// only asks for that.
func (x *Mover) receive(_ context.Context, from membership.Node, parcel []byte, w io.Writer) error {
	err := x.set.Declines(x.leaving.Load())
	if len(parcel) > 0 {
		err = x.importFrom(from, parcel)
	}
	if errors.Is(err, spool.ErrDeclined) {
		_, err = io.WriteString(w, err.Error())
	}
	return err
}

// retryAfter is the time between two attempts to finish an interrupted move.
const retryAfter = time.Second

// finish sends the parcel of an interrupted move, if there is one, until it has a result or the node stops.
func (x *Mover) finish() {
	for p := x.set.Outbox(); p != nil && p == x.set.Outbox(); {
		if _, err := x.send(x.node.Context, p); err == nil || !x.node.Sleep(x.node.Context, retryAfter) {
			return
		}
	}
}

// send sends a parcel to its node. If that declines it or is no longer a member, send takes it back and says why. After
// an error the parcel is still on its way.
func (x *Mover) send(ctx context.Context, p *spool.Parcel) (declined string, err error) {
	x.sending.Lock()
	defer x.sending.Unlock()
	if x.set.Outbox() != p {
		return "", nil
	}
	x.sentTo.Store(p.To)
	to := membership.Node(p.To)
	if _, is := x.node.Directory.View().Member(to); !is || to == x.node.Self {
		declined = "not another member of the cluster"
	} else if declined, err = x.offer(ctx, to, p.Data); err != nil {
		return "", err
	}
	if declined != "" {
		err = x.set.TakeBack(p)
	} else {
		err = x.set.Delivered(p)
	}
	if err == nil {
		x.sentTo.Store(0)
	}
	return declined, err
}

// offer calls receive on a node.
func (x *Mover) offer(ctx context.Context, to membership.Node, parcel []byte) (declined string, err error) {
	if !x.members.Linked(to) {
		return "", call.ErrNoLink
	}
	err = x.calls.Call(ctx, to, call.Parcel, parcel, func(part []byte) error {
		declined = string(part)
		return nil
	})
	return declined, err
}

// Begin ends the services of this node, which is about to leave. The caller calls Abort if it stays.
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
	x.node.Go(x.finish)
}

// Remaining returns the number of entries on this node.
func (x *Mover) Remaining() int64 {
	entries, _ := x.set.Backlog()
	return entries
}

// sealBelow is the backlog in bytes below which the spools refuse new messages, so that the move ends.
const sealBelow = 8 << 20

// Move moves all spools, after Begin. It returns what remains to be done, "" = nothing: then the spools are empty and
// refuse new messages.
func (x *Mover) Move(ctx context.Context) (remains string) {
	to := x.node.Self // until a node is needed; Export then only confirms that there is nothing to move
	for ctx.Err() == nil {
		entries, bytes := x.set.Backlog()
		if entries > 0 && to == x.node.Self {
			var err error
			if to, err = x.choose(ctx); err != nil {
				return x.remains(err.Error())
			}
		}
		if bytes < sealBelow {
			x.set.Seal(true)
		}
		p, empty, err := x.set.Export(uint64(to))
		switch {
		case err != nil:
			return x.remains(err.Error())
		case empty:
			return ""
		case p == nil:
			return "messages are still being stored in its spools"
		}
		switch declined, err := x.send(ctx, p); {
		case ctx.Err() != nil:
		case err != nil:
			return x.remains(fmt.Sprintf("%s has not confirmed the last of them: %v", x.node.NameOf(membership.Node(p.To)), err))
		case declined != "":
			return x.remains(x.node.NameOf(membership.Node(p.To)) + ": " + declined)
		}
	}
	return x.remains("the time was too short, see --timeout")
}

// choose returns a node that takes parcels. It asks first, because a parcel that comes back loses its place in the order.
func (x *Mover) choose(ctx context.Context) (membership.Node, error) {
	err := errors.New("no other node is reachable")
	for _, n := range x.targets() {
		var declined string
		if declined, err = x.offer(ctx, n, nil); err == nil && declined == "" {
			return n, nil
		} else if err == nil {
			err = errors.New(declined)
		}
		err = fmt.Errorf("%s: %w", x.node.NameOf(n), err)
	}
	return 0, err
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
