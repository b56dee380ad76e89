package lease

import (
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// record tells the next incarnation of a node which leases and grants may outlast this one. It is committed before the
// first grant.
type record struct {
	FailoverAfter time.Duration `cbor:"1,keyasint,omitempty"`
	Machine       string        `cbor:"2,keyasint,omitempty"` // local.Parts.Machine
	Stopped       bool          `cbor:"3,keyasint,omitempty"` // the incarnation has given up its lease
	Overlaps      bool          `cbor:"4,keyasint,omitempty"` // an earlier one may still hold a lease
}

// predecessors describes the earlier incarnations of this node. Immutable.
type predecessors struct {
	failoverAfter time.Duration // the greatest of those whose grants may be valid
	leaseEnd      time.Time     // until when one may hold a lease; zero if all have stopped
	grantsEnd     time.Time     // until when their grants may be valid
}

// readPredecessors is called after this incarnation was elected. No earlier one can extend its tenure from then on.
func (l *Lease) readPredecessors() error {
	r := record{FailoverAfter: l.node.Replication.FailoverAfter, Stopped: true}
	value, err := store.ReadRecord(l.node.Store, format.Lease)
	if err == nil && value != nil {
		r = record{}
		err = wire.Unmarshal(value, &r)
	}
	if err != nil {
		return fmt.Errorf("cluster: reading the lease of the previous incarnation from the store: %w", err)
	}
	now := time.Now()
	l.earlier = predecessors{failoverAfter: r.FailoverAfter, grantsEnd: now.Add(withDrift(termOf(r.FailoverAfter)))}
	if r.Overlaps || !r.Stopped && r.Machine != l.node.Machine { // a machine runs one incarnation at a time
		l.earlier.leaseEnd, l.earlier.grantsEnd = now.Add(r.FailoverAfter), now.Add(r.FailoverAfter)
	}
	return nil
}

// overlaps reports whether an earlier incarnation of this node may still hold a lease.
func (l *Lease) overlaps() bool { return time.Until(l.earlier.leaseEnd) > 0 }

// record returns the present record of this incarnation.
func (l *Lease) record() record {
	r := record{FailoverAfter: l.node.Replication.FailoverAfter, Machine: l.node.Machine, Overlaps: l.overlaps()}
	if time.Until(l.earlier.grantsEnd) > 0 {
		r.FailoverAfter = max(r.FailoverAfter, l.earlier.failoverAfter)
	}
	return r
}

// save commits a record. It does not block.
func (l *Lease) save(r record) {
	b := store.Batch{Sync: true}
	b.PinRecord(format.Lease, wire.Marshal(r))
	b.Submit(l.node.Store, func(err error) {
		l.node.Committed(err)
		if err == nil {
			l.recorded.Store(true)
			l.Wake()
		}
	})
}

// keepRecord stores the record, and again when the earlier incarnations no longer matter.
func (l *Lease) keepRecord() {
	first := l.record()
	l.save(first)
	if l.node.Sleep(l.node.Context, time.Until(l.earlier.grantsEnd)) && l.record() != first {
		l.save(l.record())
	}
}

// Close gives up the lease, so that no SUBACK waits for it after a handover to another machine. It is called after the node's
// goroutines have ended, and before its store is closed.
func (l *Lease) Close() {
	if l.recorded.Load() {
		l.resign()
		r := l.record()
		r.Stopped = true
		l.save(r)
	}
}
