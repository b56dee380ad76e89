package migrator

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// recipient is a client of another node to which an operator moves messages. The commit that takes them from one
// session puts them into the handoff queue for the other.
type recipient struct {
	migrator *Migrator
	p        *peer.Peer
	name     string
}

// Elsewhere is registry.Deps.Elsewhere.
func (m *Migrator) Elsewhere(key mqtt.SessionKey) registry.Recipient {
	name := format.SessionName(key)
	if p := m.members.Peer(m.table.Lookup(name).Node); p != nil {
		return recipient{m, p, name}
	}
	return nil
}

// Room implements registry.Recipient.
func (r recipient) Room() bool {
	return r.migrator.members.Peer(r.p.ID) == r.p && r.p.HasRoom(format.ParseSession(r.name).Mountpoint)
}

// fitRequest is the request of call.Fit, and fitAnswer its answer. See registry.Recipient.
type (
	fitRequest struct {
		Client string           `cbor:"1,keyasint,omitempty"`
		Offers []registry.Offer `cbor:"2,keyasint,omitempty"`
	}
	fitAnswer struct {
		Count int `cbor:"1,keyasint,omitempty"`
	}
)

// Fit implements registry.Recipient. It asks the other node once that has the earlier messages.
func (r recipient) Fit(ctx context.Context, offers []registry.Offer) (int, error) {
	m := r.migrator
	ctx, cancel := context.WithTimeout(ctx, m.node.Config.TakeoverTimeout)
	defer cancel()
	var a fitAnswer
	err := r.p.AwaitIn(ctx, format.ParseSession(r.name).Mountpoint)
	if err == nil {
		err = m.calls.Call(ctx, r.p.ID, call.Fit, wire.Marshal(fitRequest{r.name, offers}), func(part []byte) error { return wire.Unmarshal(part, &a) })
	}
	if err != nil {
		return 0, fmt.Errorf("cannot ask %s whether the target has room; the remaining messages were not moved: %w", r.p.Node(), err)
	}
	return min(max(a.Count, 0), len(offers)), nil
}

// serveFit handles call.Fit.
func (m *Migrator) serveFit(ctx context.Context, _ membership.Node, request []byte, w io.Writer) error {
	var q fitRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	c := m.node.Registry.Get(format.ParseSession(q.Client))
	if c == nil {
		return registry.ErrMigrating
	}
	count, err := c.Fit(ctx, q.Offers)
	if err == nil {
		_, err = w.Write(wire.Marshal(fitAnswer{count}))
	}
	return err
}

// Deliver implements registry.Recipient.
func (r recipient) Deliver(now time.Time, run *packet.Burst, d mqtt.Delivery, _ mqtt.Readiness,
	b *store.Batch) (n int, flush bool) {
	for i := range run.Count {
		r.migrator.pass(now, r.p.ID, r.name, forwardHeader{operator: true}, run.Message(i), d, b)
	}
	return run.Count, true
}

// Flush implements registry.Recipient.
func (r recipient) Flush(now time.Time) { r.p.Flush(now) }
