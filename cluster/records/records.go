package records

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

const (
	// linkWait is how long a node that starts waits for links to members that run, if it needs them for a quorum.
	linkWait = 5 * time.Second
	// catchUpLimit is how long a node tries to catch up when another one asks it to. Messages must also reach one whose disk has stalled.
	catchUpLimit = 3 * time.Second
	// storeLimit is how long AwaitPeers waits for a peer whose disk has stalled.
	storeLimit = 5 * time.Second
	// linkPoll is the time between two attempts while a link is expected.
	linkPoll = 50 * time.Millisecond
	// alarmAfter is the time without a quorum after which a running node raises the alarm.
	alarmAfter = 5 * time.Second
)

var errFailedOver = errors.New("its machine is unavailable")

// Records synchronizes the shared records of this machine. Safe for concurrent use.
type Records struct {
	node    *local.Node
	members *members.Members
	calls   *call.Calls  // of their own, because all others wait for a node that lacks records (package peer)
	sync    *shared.Sync // nil if the node has failed over

	failingSince time.Time // owned by report; zero while there is a quorum
}

// New makes the node answer other members.
func New(n *local.Node, t *table.Table, m *members.Members) *Records {
	r := &Records{node: n, members: m}
	r.calls = call.New(call.Config{Self: n.Self, Context: n.Context, Go: n.Go,
		Send: func(to membership.Node, frame []byte) bool { return m.Peer(to).Send(link.Records, frame) }})
	if n.Machine == "" {
		r.sync = n.Shared.Join(shared.SyncConfig{Network: network{r}, Register: register{n.Directory}, Name: n.Name, Member: n.Self.String(),
			Log: n.Log, SetAside: n.SetAside, Report: r.report})
	}
	r.calls.Handle(call.Records, func(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
		if r.sync == nil {
			return errFailedOver
		}
		return r.sync.Serve(ctx, n.NameOf(from), request, w)
	})
	r.calls.Handle(call.Ping, func(ctx context.Context, _ membership.Node, _ []byte, _ io.Writer) error { return t.Sync(ctx) })
	r.calls.Handle(call.CatchUp, func(ctx context.Context, _ membership.Node, machine []byte, _ io.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, catchUpLimit)
		defer cancel()
		for { // if either node has failed over, the link between their machines may open a moment later
			err := n.Shared.Follow(ctx, string(machine))
			if !errors.Is(err, call.ErrNoLink) || !n.Sleep(ctx, linkPoll) {
				return err
			}
		}
	})
	return r
}

// Receive takes a frame of the kind link.Records, see call.Calls.Receive.
func (r *Records) Receive(from membership.Node, frame []byte) error {
	return r.calls.Receive(from, frame)
}

// Severed ends the calls from and to a node after its link has ended.
func (r *Records) Severed(n membership.Node) { r.calls.Severed(n) }

// Ping implements peer.Links.Ping.
func (r *Records) Ping(to membership.Node) { _ = r.calls.Call(r.node.Context, to, call.Ping, nil, nil) }

// AwaitPeers implements table.Table.AwaitPeers.
func (r *Records) AwaitPeers() {
	ctx, cancel := context.WithTimeout(r.node.Context, storeLimit)
	defer cancel()
	linked := slices.DeleteFunc(slices.Sorted(maps.Keys(r.members.Peers())), func(n membership.Node) bool { return !r.members.Linked(n) })
	call.Each(linked, func(to membership.Node) error { return r.calls.Call(ctx, to, call.Ping, []byte("sync"), nil) })
}

// AskToCatchUp implements peer.Links.CatchUp.
func (r *Records) AskToCatchUp(to membership.Node) {
	_ = r.calls.Call(r.node.Context, to, call.CatchUp, []byte(cmp.Or(r.node.Machine, r.node.Name)), nil)
}

// Start starts the periodic synchronization.
func (r *Records) Start() {
	r.node.Go(r.tellPeers)
	if r.sync != nil {
		r.sync.Start()
	}
}

// tellPeers calls peer.Peer.RecordsChanged, until the node stops.
func (r *Records) tellPeers() {
	for {
		changed := r.node.Shared.Changed()
		for _, p := range r.members.Peers() {
			p.RecordsChanged()
		}
		select {
		case <-changed:
		case <-r.node.Context.Done():
			return
		}
	}
}

// Wake synchronizes now. It does not block.
func (r *Records) Wake() {
	if r.sync != nil {
		r.sync.Wake()
	}
}

// Close stops the synchronization.
func (r *Records) Close() {
	if r.sync != nil {
		r.sync.Close()
	}
}

// CatchUp returns when this node has the records of the reachable members. Without a quorum it raises the alarm.
func (r *Records) CatchUp(ctx context.Context) {
	if r.sync == nil {
		return
	}
	for began := time.Now(); ; {
		expected := time.Since(began) < linkWait && !r.node.Replication.Standalone &&
			slices.ContainsFunc(r.members.List(), func(m members.Member) bool { return !m.Self && m.Alive && !m.Linked })
		err := r.sync.CatchUp(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if !expected {
			r.raise(err)
			return
		}
		if !r.node.Sleep(ctx, linkPoll) {
			return
		}
	}
}

func (r *Records) raise(err error) {
	r.node.Alarms.Raise(alarm.SharedRecordsStale, "", "this node decides by the records that it last knew, and refuses changes: "+err.Error())
}

// report implements shared.SyncConfig.Report.
func (r *Records) report(err error) {
	switch {
	case err == nil:
		r.failingSince = time.Time{}
		r.node.Alarms.Clear(alarm.SharedRecordsStale, "")
	case r.failingSince.IsZero():
		r.failingSince = time.Now()
	case time.Since(r.failingSince) >= alarmAfter:
		r.raise(err)
	}
}

// network implements shared.Network.
type network struct{ *Records }

func (n network) Others() (names []string, ok bool) {
	for _, m := range n.node.Directory.View().Members {
		if m.ID == n.node.Self {
			ok = true
		} else {
			names = append(names, m.Name)
		}
	}
	return names, ok
}

func (n network) Call(ctx context.Context, member string, request []byte, each func([]byte) error) error {
	m, _ := n.node.Directory.View().Named(member)
	if m.ID != n.node.Self && !n.members.Linked(m.ID) {
		return call.ErrNoLink
	}
	return n.calls.Call(ctx, m.ID, call.Records, request, each)
}

// register implements shared.Register.
type register struct{ directory membership.Directory }

func (r register) Head(ctx context.Context) (string, error) {
	return r.directory.Read(ctx, membership.Records)
}

func (r register) SwapHead(ctx context.Context, old, next string) (string, error) {
	return r.directory.Swap(ctx, membership.Records, old, next)
}
