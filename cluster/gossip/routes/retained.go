package routes

import (
	"bytes"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Retained replicates retained messages through the table. It implements router.Replicator. Safe for concurrent use.
//
// The router has the table's message of each topic, unless a write is pending. The store gets a message in the commit
// that has its record.
type Retained struct {
	node    *local.Node
	table   *table.Table
	members *members.Members
	backup  *backup // nil unless the store was restored; guarded by the table's lock
	merged  *merged // nil until this incarnation has resolved that backup; likewise

	mu      sync.Mutex // held while the router's messages change; after the table's lock
	pending map[place]*write
}

// write is a write of this node that the table does not have yet.
type write struct {
	m      *mqtt.Message // empty for a deletion
	clock  gossip.Clock
	will   bool // the write replaces the message that this node has, whatever its clock
	stored []func(error)
}

// place names a retained message.
type place struct{ mountpoint, topic string }

func (p place) key() string { return p.mountpoint + "\x00" + p.topic }

// local reports whether the message is not replicated.
func (p place) local() bool { return router.NodeLocal(p.topic) }

func placeOf(key string) (p place) {
	p.mountpoint, p.topic, _ = strings.Cut(key, "\x00")
	return p
}

// NewRetained returns Retained as a source and watcher of the table.
func NewRetained(n *local.Node, t *table.Table, m *members.Members) (r *Retained, err error) {
	r = &Retained{node: n, table: t, members: m, pending: map[place]*write{}}
	if r.backup, err = readBackup(n.Store); err != nil {
		return nil, err
	}
	t.AddSource(func() func(time.Time) { return r.publish })
	t.Watch(r.watch)
	return r, nil
}

// Write implements router.Replicator.
func (r *Retained) Write(change func() *mqtt.Message, at router.Stamp, stored func(error)) {
	r.mu.Lock()
	w := &write{m: change(), clock: gossip.Clock(at.Clock), will: at.Will && at.Clock != 0}
	if w.clock == 0 {
		w.clock = r.table.Clock(time.Now())
	}
	p := place{w.m.Mountpoint, w.m.Topic}
	if old := r.pending[p]; old != nil {
		w.clock, w.stored = max(w.clock, old.clock), old.stored
	}
	if stored != nil {
		w.stored = append(w.stored, stored)
	}
	if a := payer(r.node, p.mountpoint); a != nil {
		w.stored = append(w.stored, a.ChargeCommit(tenancy.RecordCost(w.m.Size()), 0))
	}
	r.pending[p] = w
	r.mu.Unlock()
	if r.node.Stopped() { // the loop has ended
		r.Flush()
	}
	r.node.Wake()
}

// Flush implements router.Replicator.
func (r *Retained) Flush() { r.table.Publish() }

// Expire implements router.Replicator. The deletion does not replace a later message that has not arrived yet.
func (r *Retained) Expire(list []*mqtt.Message, stored func(error)) (n int) {
	r.table.Lock()
	defer r.table.Unlock()
	r.publish(time.Now())
	var cost int64
	for _, m := range list {
		p := place{m.Mountpoint, m.Topic}
		r.mu.Lock()
		deleted := r.pending[p] == nil && r.node.Router.Retained().DeleteIf(m)
		r.mu.Unlock()
		if !deleted {
			continue
		}
		if has := r.table.Get(table.Retained, p.key()); has.Present {
			r.table.Delete(true, table.Retained, p.key(), has.Stamp.Next())
		}
		r.store(p, nil)
		n, cost = n+1, cost+tenancy.RecordCost(len(m.Topic))
	}
	if a := payer(r.node, list[0].Mountpoint); a != nil {
		r.table.AfterCommit(a.ChargeCommit(cost, 0))
	}
	r.table.AfterCommit(stored)
	r.table.Apply()
	r.node.Wake()
	return n
}

// Unpublished reports whether the router has changes that the table lacks.
func (r *Retained) Unpublished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending) > 0
}

// publish gives the table all pending writes. None may stay behind: a later commit can have the packet identifier or the
// deletion that keeps its message from being published again. Called with the table's lock held.
func (r *Retained) publish(time.Time) {
	var due map[place]*write
	r.mu.Lock()
	if len(r.pending) > 0 {
		due, r.pending = r.pending, map[place]*write{}
	}
	r.mu.Unlock()
	for p, w := range due {
		for _, stored := range w.stored {
			r.table.AfterCommit(stored)
		}
		r.table.WriteFor(payer(r.node, w.m.Publisher.Mountpoint), func() { // a hook may have moved the message
			if !r.put(p, w.m, r.stamp(p, w)) {
				r.follow(p)
			}
		})
	}
}

// stamp returns the stamp of a write. Writes of this node win in the order in which they were routed.
func (r *Retained) stamp(p place, w *write) gossip.Stamp {
	stamp, has := gossip.Stamp{Clock: w.clock, Node: r.node.Self}, r.table.Get(table.Retained, p.key()).Stamp
	if (w.will || has.Node == r.node.Self) && has.Clock != 0 && has.Compare(stamp) >= 0 {
		return has.Next()
	}
	return stamp
}

// put writes a record, and stores the message. m is empty for a deletion. It returns false if the table has a later
// record.
func (r *Retained) put(p place, m *mqtt.Message, stamp gossip.Stamp) (won bool) {
	if len(m.Payload) == 0 {
		// Beyond its share, a tenant gets no tombstone for a topic that has no record.
		omitted := r.table.MayAddRecord(p.mountpoint) != nil && r.table.Get(table.Retained, p.key()).Stamp.Clock == 0
		m, won = nil, omitted || r.table.Delete(true, table.Retained, p.key(), stamp)
	} else {
		won = r.table.Put(true, table.Retained, p.key(), stamp, format.AppendRetained(nil, m))
	}
	if won {
		r.store(p, m)
	}
	return won
}

// store adds a topic's message, nil for none, to the table's commit.
func (r *Retained) store(p place, m *mqtt.Message) {
	op := store.Op{Kind: store.PutRetained, Lazy: true, Message: m}
	if m == nil {
		op.Kind, op.Message = store.DropRetained, &mqtt.Message{Mountpoint: p.mountpoint, Topic: p.topic}
	}
	r.table.Store(op)
	r.forgetBackupOf(p)
}

func (r *Retained) watch(changes []gossip.Change) {
	for i := range changes {
		switch x := &changes[i]; {
		case x.Kind != table.Retained:
		case x.Lost: // other nodes have a record that this node's disk has lost
			r.table.Recover(x)
			r.follow(placeOf(x.Key))
			r.node.Wake()
		case x.Now.Node != r.node.Self || !x.Now.Present:
			r.backup.observe(x.Key, &x.Now)
			if moved := x.Before.Present && x.Now.Present && x.Before.Stamp == x.Now.Stamp && bytes.Equal(x.Before.Value, x.Now.Value); !moved {
				r.follow(placeOf(x.Key))
			}
		}
	}
	r.resolveBackup()
}

// follow gives store and router the table's message of a topic. The router keeps a pending write.
func (r *Retained) follow(p place) {
	if p.local() {
		return
	}
	has, kept := r.table.Get(table.Retained, p.key()), r.node.Router.Retained()
	if r.backup.newer(p, has.Stamp) {
		return
	}
	var m *mqtt.Message
	if has.Present {
		if len(has.Value) <= gossip.MaxCopied { // the router keeps the message; see gossip.Memory
			has.Value = bytes.Clone(has.Value)
		}
		var err error
		if m, err = format.ParseRetained(has.Value); err != nil {
			r.node.Log.Error("cluster: cannot read a retained message from another node", "topic", p.topic, "err", err)
			return
		}
		m.Mountpoint, m.Topic = strings.Clone(p.mountpoint), strings.Clone(p.topic)
	}
	r.store(p, m)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.pending[p] != nil:
	case m == nil:
		kept.Delete(p.mountpoint, p.topic)
	default:
		kept.PutRemote(m)
	}
}

// Reconcile gives the table the changes that were made without it: before this node joined the cluster, or just before
// an earlier version crashed. Their time is unknown, so they replace only the message that the table has. It is called
// once, when the router has the store's messages, and takes the table's lock.
func (r *Retained) Reconcile() {
	t, kept := r.table, r.node.Router.Retained()
	t.Lock()
	defer t.Unlock()
	r.publish(time.Now())
	r.mu.Lock()
	defer r.mu.Unlock()
	first := t.Stamp(0)
	if r.backup != nil {
		first.Clock = min(first.Clock, t.ClockAt(time.Now(), r.backup.made))
	}
	var value []byte
	kept.Each(func(m *mqtt.Message) bool {
		p := place{m.Mountpoint, m.Topic}
		if p.local() || r.pending[p] != nil {
			return true
		}
		value = format.AppendRetained(value[:0], m)
		switch has := t.Get(table.Retained, p.key()); {
		case bytes.Equal(has.Value, value), r.backup.has(p, value):
		case has.Stamp.Clock == 0:
			r.put(p, m, first)
		default:
			r.put(p, m, has.Stamp.Next())
		}
		return true
	})
	var deleted []place
	for l := range t.Logs() {
		t.Each(l, table.Retained, 0, func(x gossip.Record) bool {
			r.backup.observe(x.Key, &gossip.Entry{Stamp: x.Stamp, Present: l.Node != r.node.Self})
			if p := placeOf(x.Key); !p.local() && r.pending[p] == nil && kept.Get(p.mountpoint, p.topic) == nil {
				deleted = append(deleted, p)
			}
			return true
		})
	}
	for _, p := range deleted {
		if has := t.Get(table.Retained, p.key()); has.Present {
			r.put(p, &mqtt.Message{}, has.Stamp.Next())
		}
	}
}
