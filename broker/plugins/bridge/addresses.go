package bridge

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/conf/value"
)

// errFirstIsBack ends the connection to a fallback address.
var errFirstIsBack = errors.New("bridge: the first address accepts connections again")

// maxProbeInterval limits the time between probes, which doubles whenever the first address accepts a probe but not the bridge.
const maxProbeInterval = 5 * time.Minute

// address returns the address that the bridge uses or tries.
func (b *bridge) address() value.Address {
	if i := b.position.Load(); i > 0 {
		return b.spec.Fallbacks[i-1]
	}
	return b.spec.Remote
}

// moveTo selects an address by its position, modulo their number.
func (r *runner) moveTo(position int32) {
	if n := int32(len(r.spec.Fallbacks)); n > 0 {
		r.position.Store(position % (1 + n))
		r.peer.Store(nil)
		r.noBridgeFlag = false
	}
}

// watchFirst returns a context that ends with errFirstIsBack when the bridge should return to its first address. A probe sends no
// CONNECT, which would take over the session if both addresses lead to one cluster.
func (r *runner) watchFirst(ctx context.Context) (_ context.Context, stop func()) {
	if r.position.Load() == 0 || r.spec.RoundRobin {
		r.returns.Reset()
		r.probeEvery = 0
		return ctx, func() {}
	}
	interval := cmp.Or(r.probeEvery, r.set.timing.Probe)
	ctx, cancel := context.WithCancelCause(ctx)
	var probing sync.WaitGroup
	probing.Go(func() {
		for retry.Sleep(ctx, interval) {
			if nc, err := r.spec.dial(ctx, r.spec.Remote, r.openSocket); err == nil {
				_ = nc.Close()
				cancel(errFirstIsBack)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		probing.Wait()
	}
}

// sessionAt names the bridge's session at an address.
func (b *bridge) sessionAt(address string) string { return address + "\x00" + *b.clientID.Load() }

// adoptAddress is called after CONNACK. If the last connection had another address or client identifier, this may be another session,
// new or old. A packet identifier then names different messages on the two sides, and one with QoS 2 would be taken for a
// repetition and lost. So both directions forget their identifiers.
func (r *runner) adoptAddress(out *outbox) error {
	current := r.sessionAt(r.address().String())
	if r.lastAddress == current {
		return nil
	}
	r.lastAddress, r.sessionLost, r.resubscribe = "unknown", false, true // until all steps have succeeded
	if err := out.forgetIdentifiers(); err != nil {
		return err
	}
	if r.hasIncoming() {
		local, _, err := r.connectLocal(r.sessionKey(r.node), true)
		if err != nil {
			return err
		}
		local.disconnect()
	}
	if err := r.node.SaveState(r.addressKey(), []byte(current)); err != nil {
		return err
	}
	r.lastAddress = current
	return nil
}

func (b *bridge) addressKey() string { return b.service() + "/address" }

// loadAddress reads what adoptAddress has stored. Earlier versions stored no client identifier, and nothing for the first address.
// The current settings complete such a record at once, so that a later change is noticed even if no connection succeeds until then.
func (r *runner) loadAddress() error {
	last, err := r.node.LoadState(r.addressKey())
	r.lastAddress = string(last)
	if err != nil || strings.Contains(r.lastAddress, "\x00") {
		return err
	}
	r.lastAddress = r.sessionAt(cmp.Or(r.lastAddress, r.spec.Remote.String()))
	_ = r.node.SaveState(r.addressKey(), []byte(r.lastAddress)) // the backlog must be sent all the same; the next start tries again
	return nil
}

// forgetIdentifiers makes the unfinished messages start again, under identifiers that are released first (see packetIDs).
func (o *outbox) forgetIdentifiers() error {
	for _, it := range o.items {
		switch {
		case it.phase == finished:
		case it.from == nil:
			o.finish(it)
		default:
			it.phase, it.id = unsent, 0
		}
	}
	maps.DeleteFunc(o.journal.restored, func(_ entryKey, r record) bool { return r.phase != finished })
	o.ids, o.journal.dirty = packetIDs{}, true
	return o.journal.save(o.items)
}
