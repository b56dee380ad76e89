package routes

import (
	"context"
	"io"
	"sync"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Takers asks other nodes whether the members of a share group have room. Safe for concurrent use.
type Takers struct {
	node        *local.Node
	calls       *call.Calls
	lacksRoutes func() bool
}

// takersRequest and takersAnswer are the arguments and results of registry.Registry.Takers.
type (
	takersRequest struct {
		Mountpoint  string `cbor:"1,keyasint,omitempty"`
		Name        string `cbor:"2,keyasint,omitempty"`
		Filter      string `cbor:"3,keyasint,omitempty"`
		Permanently bool   `cbor:"4,keyasint,omitempty"`
	}
	takersAnswer struct {
		Connected bool `cbor:"1,keyasint,omitempty"`
		Ready     bool `cbor:"2,keyasint,omitempty"`
	}
)

// NewTakers returns Takers that handle call.Takers. lacksRoutes reports whether a node that runs, or is yet to be restored, may have
// members of which this one does not know yet.
func NewTakers(n *local.Node, calls *call.Calls, lacksRoutes func() bool) *Takers {
	t := &Takers{n, calls, lacksRoutes}
	calls.Handle(call.Takers, t.serve)
	return t
}

// Ask is registry.Deps.RemoteTakers.
func (t *Takers) Ask(mountpoint string, share mqtt.Share, permanently bool) (connected, ready bool) {
	if permanently && t.lacksRoutes() {
		known := false
		t.node.Router.Members(mountpoint, share, func(router.Subscriber) { known = true })
		if !known { // the messages would be dropped
			return true, false
		}
	}
	if t.node.Router.Policy() == router.LocalOnly {
		if here, _ := t.node.Registry.Takers(mountpoint, share, permanently); here || !permanently {
			return false, false
		}
	}
	ctx, cancel := context.WithTimeout(t.node.Context, local.Patience)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	t.node.Router.Members(mountpoint, share, func(s router.Subscriber) {
		p, remote := s.(*peer.Peer)
		if !remote {
			return
		}
		all.Go(func() {
			a := t.ask(ctx, p, takersRequest{mountpoint, share.Name, share.Filter, permanently})
			mu.Lock()
			defer mu.Unlock()
			connected, ready = connected || a.Connected, ready || a.Ready
			if ready {
				cancel()
			}
		})
	})
	all.Wait()
	return connected, ready
}

// ask asks one node, once that has the earlier pages. A node counts as busy if it does not answer, or its handoff queue is filling up.
func (t *Takers) ask(ctx context.Context, p *peer.Peer, q takersRequest) (a takersAnswer) {
	busy := takersAnswer{Connected: true}
	switch {
	case !p.HasRoom(q.Mountpoint):
		return busy
	case !p.Up():
		return a
	}
	if p.AwaitIn(ctx, q.Mountpoint) != nil {
		return busy
	}
	if t.calls.Call(ctx, p.ID, call.Takers, wire.Marshal(q), func(part []byte) error { return wire.Unmarshal(part, &a) }) != nil {
		return busy
	}
	return a
}

// serve handles call.Takers.
func (t *Takers) serve(_ context.Context, _ membership.Node, request []byte, w io.Writer) error {
	var q takersRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	var a takersAnswer
	a.Connected, a.Ready = t.node.Registry.Takers(q.Mountpoint, mqtt.Share{Name: q.Name, Filter: q.Filter}, q.Permanently)
	_, err := w.Write(wire.Marshal(a))
	return err
}
