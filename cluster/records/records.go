package records

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

const (
	// linkWait is how long a node that starts waits for links to members that run, if it needs them for a quorum.
	linkWait = 5 * time.Second
	// alarmAfter is the time without a quorum after which a running node raises the alarm.
	alarmAfter = 5 * time.Second
)

var errFailedOver = errors.New("its machine is unavailable")

// Records synchronizes the shared records of this machine. Safe for concurrent use. The methods of nil do nothing.
type Records struct {
	node    *local.Node
	members *members.Members
	calls   *call.Calls
	sync    *shared.Sync

	failingSince time.Time // owned by report; zero while there is a quorum
}

// New makes the node answer other members. It returns nil for a node without Parts.Shared.
func New(n *local.Node, m *members.Members, calls *call.Calls) *Records {
	if n.Shared == nil {
		calls.Handle(call.Records, func(context.Context, membership.Node, []byte, io.Writer) error { return errFailedOver })
		return nil
	}
	r := &Records{node: n, members: m, calls: calls}
	r.sync = n.Shared.Join(shared.SyncConfig{Network: network{r}, Register: register{n.Directory}, Name: n.Name, Member: n.Self.String(),
		Log: n.Log, SetAside: n.SetAside, Report: r.report})
	calls.Handle(call.Records, func(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
		return r.sync.Serve(ctx, n.NameOf(from), request, w)
	})
	return r
}

// Start starts the periodic synchronization.
func (r *Records) Start() {
	if r != nil {
		r.sync.Start()
	}
}

// Wake synchronizes now. It does not block.
func (r *Records) Wake() {
	if r != nil {
		r.sync.Wake()
	}
}

// Close stops the synchronization.
func (r *Records) Close() {
	if r != nil {
		r.sync.Close()
	}
}

// CatchUp returns when this node has the records of the reachable members. Without a quorum it raises the alarm.
func (r *Records) CatchUp(ctx context.Context) {
	if r == nil {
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
		if !r.node.Sleep(ctx, 50*time.Millisecond) {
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
