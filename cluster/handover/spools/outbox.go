package spools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// offerRequest is the request of call.Offer. The answer is empty, or the reason why the node declines. It declines only after it
// has confirmed all parcels that it has imported.
type offerRequest struct {
	ID     uint64       `cbor:"1,keyasint,omitempty"` // of the transfer
	Target spool.Target `cbor:"2,keyasint,omitempty"` // "" = any
	Force  bool         `cbor:"3,keyasint,omitempty"` // see spool.Set.Import
}

// exporter makes the next parcel of a transfer, or returns nil.
type exporter func(spool.Address) (*spool.Parcel, error)

// outbox is the holder's side of a transfer. Only its first offer has new parcels; further ones repeat the last.
type outbox struct {
	id       uint64
	to       membership.Node
	target   spool.Target  // "" = any
	offering chan struct{} // has an element during an offer

	locked chan struct{} // guards what follows, also during the commits of parcels
	offer  *offer        // nil between offers
	last   uint64        // number of the last parcel
	parcel *spool.Parcel // that one, until it is confirmed or taken back
}

// lock also forgets a parcel that was purged. It is not a sync.Mutex, because simulated time stands still while a goroutine waits for one.
func (o *outbox) lock() (unlock func()) {
	o.locked <- struct{}{}
	if o.parcel != nil && o.parcel.Deleted() {
		o.parcel = nil
	}
	return func() { <-o.locked }
}

// offer is the state of a call.Offer that has not returned.
type offer struct {
	export exporter // nil = no new parcels
	served bool     // a parcel was sent, perhaps to the handler of an earlier offer
}

const (
	// parcelsPerOffer limits how long an offer lasts while entries keep arriving.
	parcelsPerOffer = 4
	// retryAfter is the time between two attempts to finish an interrupted transfer.
	retryAfter = time.Second
	// finishTimeout limits one such attempt, and warnAfter is when their failure is logged.
	finishTimeout = 30 * time.Second
	warnAfter     = 30 * time.Second
)

// addOutbox returns a new outbox, whose requests are served until it is finished.
func (x *Mover) addOutbox(id uint64, to membership.Node, t spool.Target) *outbox {
	o := &outbox{id: id, to: to, target: t, offering: make(chan struct{}, 1), locked: make(chan struct{}, 1)}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.outboxes[id] = o
	return o
}

// unfinished returns the outboxes that may have a parcel.
func (x *Mover) unfinished() []*outbox {
	x.mu.Lock()
	defer x.mu.Unlock()
	var list []*outbox
	for _, id := range slices.Sorted(maps.Keys(x.outboxes)) {
		list = append(list, x.outboxes[id])
	}
	return list
}

// send transfers up to parcelsPerOffer parcels to a node. If one of them stays unfinished, it is repeated in the background.
func (x *Mover) send(ctx context.Context, to membership.Node, t spool.Target, export exporter) (finished bool, err error) {
	o := x.addOutbox(rand.Uint64(), to, t)
	o.offering <- struct{}{}
	finished, err = x.offer(ctx, o, export)
	<-o.offering
	if !finished {
		x.node.Go(func() { x.keepFinishing(o) })
	}
	return finished, err
}

// finish repeats the offer of an outbox. It returns nil once that has no parcel.
func (x *Mover) finish(ctx context.Context, o *outbox) error {
	select {
	case o.offering <- struct{}{}:
		defer func() { <-o.offering }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if finished, err := x.offer(ctx, o, nil); !finished {
		return err
	}
	return nil
}

// keepFinishing calls finish until it succeeds or the node stops.
func (x *Mover) keepFinishing(o *outbox) {
	for began, warned := time.Now(), false; x.node.Sleep(x.node.Context, retryAfter); {
		ctx, cancel := context.WithTimeout(x.node.Context, finishTimeout)
		err := x.finish(ctx, o)
		cancel()
		if err == nil {
			return
		}
		if !warned && time.Since(began) >= warnAfter && !x.node.Stopped() {
			warned = true
			x.node.Log.Warn("cluster: a node has not confirmed messages that were moved to its spools; they wait until it does or is removed",
				"node", x.node.NameOf(o.to), "err", err)
		}
	}
}

var (
	errNoMember    = errors.New("it is not another member of the cluster")
	errUnconfirmed = errors.New("it has not confirmed the last messages")
)

// offer has the receiver fetch the parcels of an outbox. finished is set if no parcel remains. err is nil only if that is so,
// and the call has succeeded and was not declined. Called with o.offering held.
func (x *Mover) offer(ctx context.Context, o *outbox, export exporter) (finished bool, err error) {
	now, q := &offer{export: export}, offerRequest{ID: o.id, Target: o.target, Force: x.leaving.Load()}
	unlock := o.lock()
	if o.parcel != nil {
		q.Target = o.parcel.Target
	}
	needed := o.parcel != nil || export != nil
	o.offer = now
	unlock()

	var declined string
	_, member := x.node.Directory.View().Member(o.to)
	switch {
	case !needed:
	case !member || o.to == x.node.Self:
		err = errNoMember
	case !x.members.Linked(o.to):
		err = call.ErrNoLink
	default:
		err = x.calls.Call(ctx, o.to, call.Offer, wire.Marshal(q), func(part []byte) error {
			declined = string(part)
			return nil
		})
	}

	defer o.lock()()
	o.offer = nil
	takeBack := errors.Is(err, errNoMember)
	if err == nil && declined != "" {
		err = errors.New(declined)
		takeBack = !now.served && !q.Target.IsForwarded() // forwarded entries wait, or they would lose their place in the order
	}
	if takeBack && o.parcel != nil {
		if err := x.set.TakeBack(o.parcel); err != nil {
			return false, fmt.Errorf("taking back messages: %w", err)
		}
		o.parcel = nil
	}
	if o.parcel != nil {
		if err == nil {
			err = errUnconfirmed
		}
		return false, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.outboxes, o.id)
	return true, err
}

// servePage is the transfer.Holder of outboxes. The numbers of the transfer are those of its parcels.
func (x *Mover) servePage(from membership.Node, q transfer.Request) (*transfer.Page, error) {
	end := &transfer.Page{Through: q.UpTo}
	x.mu.Lock()
	o := x.outboxes[q.ID]
	x.mu.Unlock()
	if o == nil || o.to != from {
		return end, x.node.Commit(&store.Batch{}) // this incarnation may have been replaced by one that knows it
	}
	defer o.lock()()
	if o.parcel != nil && o.parcel.Number <= q.After {
		if err := x.set.Delivered(o.parcel); err != nil {
			return nil, err
		}
		o.parcel = nil
	}
	if q.After == q.UpTo || o.offer == nil {
		return end, nil
	}
	if o.parcel == nil && o.offer.export != nil && o.last < parcelsPerOffer {
		var err error
		o.last++
		if o.parcel, err = o.offer.export(spool.Address{To: uint64(o.to), Transfer: o.id, Number: o.last}); err != nil {
			return nil, err
		}
	}
	if o.parcel == nil {
		return end, nil
	}
	o.offer.served = true
	return &transfer.Page{Entries: o.parcel.Entries, Through: o.parcel.Number, Spool: string(o.parcel.Target)}, nil
}
