package spools

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// sender is a node that may not know that its last parcel has arrived here. It would take the parcel back if this node left,
// and the entries would exist twice. The store has a record format.Sender for it.
type sender struct {
	begun, ended int // imports of its parcels
}

// readSenders reads the senders that an earlier incarnation has recorded.
func (x *Mover) readSenders() error {
	return x.node.EachRecord(format.Sender, func(name string, _ []byte) error {
		if len(name) != 8 {
			return format.ErrMalformed
		}
		x.senders[membership.Node(binary.BigEndian.Uint64([]byte(name)))] = &sender{}
		return nil
	})
}

// importFrom records a node as a sender, and then imports its parcel.
func (x *Mover) importFrom(from membership.Node, parcel []byte) error {
	if x.leaving.Load() { // only a repeated parcel is not declined
		return x.set.Import(x.node.NameOf(from), parcel, true)
	}
	x.mu.Lock()
	s := x.senders[from]
	if s == nil {
		s = &sender{}
		x.senders[from] = s
		x.node.Go(func() { x.settle(from, s) })
	}
	s.begun++
	x.mu.Unlock()
	defer func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		s.ended++
	}()
	b := store.Batch{Admitted: true} // Import declines if the disk is full
	b.PinRecord(format.NodeName(format.Sender, from), nil)
	if err := x.node.Commit(&b); err != nil {
		return err
	}
	return x.set.Import(x.node.NameOf(from), parcel, x.leaving.Load())
}

// settle forgets a sender once that has no parcel for this node, or is no member.
func (x *Mover) settle(n membership.Node, s *sender) {
	for x.node.Sleep(x.node.Context, retryAfter) {
		x.mu.Lock()
		ended := s.ended
		x.mu.Unlock()
		if _, is := x.node.Directory.View().Member(n); is && x.calls.Call(x.node.Context, n, call.Outbox, nil, nil) != nil {
			continue
		}
		x.mu.Lock()
		settled := s.begun == ended // else the answer may be older than a parcel
		if settled {
			delete(x.senders, n)
			var b store.Batch
			b.DropRecord(format.NodeName(format.Sender, n))
			b.Submit(x.node.Store, x.node.Committed) // under the lock, so that it precedes the next record
		}
		x.mu.Unlock()
		if settled {
			return
		}
	}
}

var errUnconfirmed = errors.New("a parcel is not confirmed")

// serveOutbox handles call.Outbox. The answer is an error if this node has sent the caller a parcel, and has not stored the result.
func (x *Mover) serveOutbox(_ context.Context, from membership.Node, _ []byte, _ io.Writer) error {
	if membership.Node(x.sentTo.Load()) == from {
		return errUnconfirmed
	}
	return nil
}

// Unconfirmed reports whether a node may not know that its last parcel has arrived here. This node must not leave then.
func (x *Mover) Unconfirmed(n membership.Node) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.senders[n] != nil
}
