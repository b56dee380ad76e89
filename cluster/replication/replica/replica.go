package replica

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
)

// markName is the name of the record that has the position of the replica in the log.
const markName = "replica/mark"

// Replica is one machine's replica of a node's store. It is the state machine of the node's group.
type Replica struct {
	store atomic.Pointer[pebblestore.Store] // replaced by Restore
	lead  func(bool)
	// refusal is the error for what needs more space, nil = there is enough.
	refusal atomic.Pointer[error]
}

var _ raftlog.StateMachine = (*Replica)(nil)

// Open opens the replica in dir, or creates an empty one. It may have been the store of a node without replicas. lead
// is called with true when the replica leads the group and an incarnation may be started, and with false when that has
// ended. It must not block.
func Open(dir string, o pebblestore.Options, lead func(bool)) (*Replica, error) {
	o.Sync = false // the log is in stable storage
	o.Replica = true
	s, err := pebblestore.Open(dir, o)
	if err != nil {
		return nil, err
	}
	c := &Replica{lead: lead}
	c.store.Store(s)
	return c, nil
}

// Close closes the replica, after the group has been closed or dropped.
func (c *Replica) Close() error { return c.store.Load().Close() }

// Delete closes the replica and deletes it, after the group has been dropped.
func (c *Replica) Delete() error { return c.store.Load().Delete() }

// ForgetInbound is datadir.ForgetInbound for the only replica of a group that was just rebuilt. It bypasses the log.
func (c *Replica) ForgetInbound() error {
	return errors.Join(datadir.ForgetInbound(c.store.Load()), c.Sync())
}

// Scrub verifies the checksums of all files, see pebblestore.Store.Scrub.
func (c *Replica) Scrub(ctx context.Context, pause func(bytes int64)) error {
	return c.store.Load().Scrub(ctx, pause)
}

// Damage describes the damage that was found in the replica, also before a restart; "" = none.
func (c *Replica) Damage() string { return c.store.Load().Damage() }

// SnapshotSize is pebblestore.Store.SnapshotSize.
func (c *Replica) SnapshotSize() (size, received int64) { return c.store.Load().SnapshotSize() }

// Failed returns the error that has made the replica's store fail, nil while it works.
func (c *Replica) Failed() error { return c.store.Load().Failed() }

// Refuse makes the stores of this replica refuse whatever needs more space with err, until it is called with nil.
func (c *Replica) Refuse(err error) {
	if err == nil {
		c.refusal.Store(nil)
	} else {
		c.refusal.Store(&err)
	}
}

// batches has empty batches with the capacity of earlier ones.
var batches = sync.Pool{New: func() any { return &store.Batch{} }}

// maxSpareOps is the largest capacity of such a batch.
const maxSpareOps = 1 << 13

// Apply implements raftlog.StateMachine.
func (c *Replica) Apply(bodies [][]byte, mark []byte) error {
	b := batches.Get().(*store.Batch)
	for _, body := range bodies {
		if err := pebblestore.ReadOps(body, b); err != nil {
			return err
		}
	}
	b.PutRecord(markName, mark)
	done := make(chan error, 1)
	c.store.Load().Commit(b, func(err error) { done <- err })
	b.Reset()
	if cap(b.Ops) <= maxSpareOps {
		batches.Put(b)
	}
	return <-done
}

// Mark implements raftlog.StateMachine.
func (c *Replica) Mark() (mark []byte, err error) {
	err = c.store.Load().Records(markName, func(_ string, value []byte) bool {
		mark = value
		return false
	})
	return mark, err
}

// Sync implements raftlog.StateMachine.
func (c *Replica) Sync() error { return c.store.Load().Sync() }

// Snapshot implements raftlog.StateMachine.
func (c *Replica) Snapshot() (io.ReadCloser, error) { return c.store.Load().Snapshot() }

// Restore implements raftlog.StateMachine. An incarnation of this replica that has ended cannot read any more.
func (c *Replica) Restore(snapshot io.Reader) error {
	s, err := c.store.Load().Replace(snapshot)
	if s != nil {
		c.store.Store(s)
	}
	return err
}

// Lead implements raftlog.StateMachine.
func (c *Replica) Lead(leads bool) { c.lead(leads) }
