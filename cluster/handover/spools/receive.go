package spools

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// cursor is the receiver's side of a transfer. It is stored from the commit of a parcel until the holder has deleted that. The exported
// fields are its record. They change only under Mover.mu, and by the goroutine that has claimed the cursor.
type cursor struct {
	Holder membership.Node `cbor:"1,keyasint,omitempty"`
	After  uint64          `cbor:"2,keyasint,omitempty"` // number of that parcel, 0 = none

	id       uint64
	claimed  bool // guarded by Mover.mu, like settling
	settling bool // settle runs
}

func (c *cursor) record() string {
	return string(binary.BigEndian.AppendUint64([]byte(format.Cursor), c.id))
}

// readCursors reads the cursors that an earlier incarnation has stored.
func (x *Mover) readCursors() error {
	return x.node.EachRecord(format.Cursor, func(name string, value []byte) error {
		if len(name) != 8 {
			return format.ErrMalformed
		}
		c := &cursor{id: binary.BigEndian.Uint64([]byte(name))}
		x.cursors[c.id] = c
		return wire.Unmarshal(value, c)
	})
}

var errBusy = errors.New("the node is still busy with an earlier attempt")

// serveOffer handles call.Offer.
func (x *Mover) serveOffer(ctx context.Context, from membership.Node, request []byte, w io.Writer) error {
	var q offerRequest
	if err := wire.Unmarshal(request, &q); err != nil {
		return err
	}
	x.mu.Lock()
	c := x.cursors[q.ID]
	if c == nil {
		c = &cursor{id: q.ID}
		x.cursors[q.ID] = c
	} else if c.claimed {
		x.mu.Unlock()
		return errBusy
	}
	c.Holder, c.claimed = from, true // a holder that rejoins is another member
	x.mu.Unlock()
	defer x.release(c)

	refusal := x.receive(ctx, c, q)
	if err := x.confirm(ctx, c); err != nil || !errors.Is(refusal, spool.ErrDeclined) {
		return cmp.Or(err, refusal)
	}
	if err := x.node.Store.Refuses(false); err != nil { // a later incarnation may have the parcel
		return err
	}
	_, err := io.WriteString(w, refusal.Error())
	return err
}

// receive imports parcels until the holder has no more.
func (x *Mover) receive(ctx context.Context, c *cursor, q offerRequest) error {
	select {
	case <-x.Replicated:
	default:
		return fmt.Errorf("%w: the store of this node is not replicated yet", spool.ErrDeclined)
	}
	for more := true; more; {
		if x.leaving.Load() {
			return fmt.Errorf("%w: %w", spool.ErrDeclined, spool.ErrLeaving)
		}
		if err := x.set.Accepts(q.Target, q.Force); err != nil {
			return err
		}
		if err := x.fetch(ctx, c, math.MaxUint64, func(p *transfer.Page) error {
			if more = p.Through != math.MaxUint64; !more {
				x.forget(c)
				return nil
			}
			var b store.Batch
			b.PinRecord(c.record(), wire.Marshal(cursor{Holder: c.Holder, After: p.Through}))
			if err := x.set.Import(spool.Target(p.Spool), p.Entries, q.Force, &b); err != nil {
				return err
			}
			x.mu.Lock()
			defer x.mu.Unlock()
			c.After = p.Through
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

func (x *Mover) fetch(ctx context.Context, c *cursor, upTo uint64, commit func(*transfer.Page) error) error {
	lane := transfer.Lane{Node: c.Holder, Mountpoint: store.InternalMountpoint}
	return x.transfers.Fetch(ctx, lane, transfer.Request{Kind: transfer.Outbox, ID: c.id, After: c.After, UpTo: upTo}, commit)
}

// confirm tells the holder of the last parcel that has arrived, without asking for another.
func (x *Mover) confirm(ctx context.Context, c *cursor) error {
	if c.After == 0 {
		return nil
	}
	return x.fetch(ctx, c, c.After, func(*transfer.Page) error {
		x.forget(c)
		return nil
	})
}

// forget deletes the record of a cursor whose parcel the holder has deleted. If a crash undoes that, it is confirmed again.
func (x *Mover) forget(c *cursor) {
	if c.After == 0 {
		return
	}
	var b store.Batch
	b.DropRecord(c.record())
	b.Submit(x.node.Store, x.node.Committed)
	x.mu.Lock()
	defer x.mu.Unlock()
	c.After = 0
}

// release ends the claim of a cursor.
func (x *Mover) release(c *cursor) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c.claimed = false
	if c.After == 0 {
		delete(x.cursors, c.id)
	} else if !c.settling {
		c.settling = true
		x.node.Go(func() { x.settle(c) })
	}
}

// settle calls confirm until the cursor is gone, the node stops, or the holder is no member. The cursor then stays, because the holder
// may rejoin with the parcel.
func (x *Mover) settle(c *cursor) {
	for x.node.Sleep(x.node.Context, retryAfter) {
		view := x.node.Directory.View()
		x.mu.Lock()
		_, member := view.Member(c.Holder)
		c.settling = member && x.cursors[c.id] == c
		ended, free := !c.settling, c.settling && !c.claimed
		c.claimed = c.claimed || free
		x.mu.Unlock()
		if ended {
			return
		}
		if free {
			_ = x.confirm(x.node.Context, c) // the holder logs why its transfer is unfinished
			x.release(c)
		}
	}
}

// Unconfirmed reports whether a node may not know that its last parcel has arrived here. This node must not leave then.
func (x *Mover) Unconfirmed(n membership.Node) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range x.cursors {
		if c.Holder == n {
			return true
		}
	}
	return false
}
