package wills

import (
	"context"
	"io"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// answerBytes is the size from which an answer takes no further will.
const answerBytes = 1 << 20

// discards has the superseded wills of the last holdMost, in case the node of the new connection requests them. They are not in the
// store: after a restart, the record that supersedes them may be forgotten. Guarded by the table's lock.
type discards struct {
	byName map[string]*discard
	queue  []*discard // oldest first; some are no longer in byName
}

type discard struct {
	*due
	at     time.Time
	memory *ledger.Hold
	// passedTo is the connection whose node has got the will in an answer. Only that one may get it again.
	passedTo gossip.Clock
}

// discard keeps a superseded will, which b deletes, if there is room. Called with the table's lock held.
func (w *Wills) discard(pending *due, b *store.Batch) {
	who, size := ledger.Mountpoint(pending.key.Mountpoint), pending.will.Message.Size()+pending.clientBytes+heldOverhead
	if pending.will.Volatile || pending.will.Clock == clockOfBackup || pending.will.Clock == clockOfRepair {
		return
	}
	d := &discard{due: &due{key: pending.key, name: pending.name, info: pending.info, will: pending.will, ticket: b.Ticket()},
		at: time.Now(), memory: w.memory.Hold(who)}
	if d.memory.Reserve(int64(size)) != nil {
		return
	}
	if w.discards.byName == nil {
		w.discards.byName = map[string]*discard{}
	}
	w.discards.byName[d.name], w.discards.queue = d, append(w.discards.queue, d)
}

// expire forgets the wills that no node has requested in time.
func (d *discards) expire(now time.Time) {
	for len(d.queue) > 0 && now.Sub(d.queue[0].at) >= holdMost {
		oldest := d.queue[0]
		d.queue[0], d.queue = nil, d.queue[1:]
		oldest.memory.Close()
		if d.byName[oldest.name] == oldest {
			delete(d.byName, oldest.name)
		}
	}
	if len(d.queue) == 0 {
		*d = discards{}
	}
}

// Discard removes the delayed will of a session that another node has replaced.
func (w *Wills) Discard(key mqtt.SessionKey) {
	w.node.Registry.DropWill(key, func(info *hook.Client, will *mqtt.Will, b *store.Batch) {
		w.table.Lock()
		defer w.table.Unlock()
		w.discard(newDue(info, will), b)
	})
}

// Start writes ownership records for the wills of the last incarnation whose sessions have ended with it. The next connections of their
// clients then ask this node. The records are below those that they stand for, and so below those of later connections.
func (w *Wills) Start() {
	w.table.Lock()
	defer w.table.Unlock()
	for name, list := range w.held.byName {
		last := list[len(list)-1]
		c, connected := w.table.Ownership(name), gossip.Clock(last.will.Clock)
		if c.Node == 0 && c.Stamp.Clock < connected && connected > clockOfRepair && w.node.Registry.Get(last.key) == nil {
			f := table.Facts{Generation: connected, Cleared: c.Fenced(), Connected: connected, Will: true}
			w.table.Put(false, table.Session, name, gossip.Stamp{Epoch: c.Stamp.Epoch, Clock: connected, Node: w.node.Self}, f.Append(nil))
		}
	}
}

// serve handles call.Wills. If this node lacks a link, it passes the wills to the requesting node. Published here, they would reach some
// subscribers only after the repair.
func (w *Wills) serve(ctx context.Context, via membership.Node, data []byte, out io.Writer) error {
	var q request
	if err := wire.Unmarshal(data, &q); err != nil {
		return err
	}
	if q.To != w.node.Self {
		return w.calls.Call(ctx, q.To, call.Wills, data, func(part []byte) error {
			_, err := out.Write(part)
			return err
		})
	}
	a, size, pass := answer{Settled: map[int][]byte{}}, 0, via != q.From || !w.reachesAll()
	for i, c := range q.Clients {
		if size >= answerBytes || ctx.Err() != nil || w.table.Clock(time.Now()).Sub(q.Sent) > local.Patience {
			break
		}
		if will, settled := w.settle(q.From, c, pass); settled {
			a.Settled[i], size = will, size+len(will)
		}
	}
	mountpoints := map[string]bool{}
	for i := range a.Settled {
		if key := format.ParseSession(q.Clients[i].Name); w.node.WaitingWill(key) != nil {
			delete(a.Settled, i)
		} else {
			mountpoints[key.Mountpoint] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, local.Patience)
	defer cancel()
	for mountpoint := range mountpoints {
		w.awaitPeers(ctx, mountpoint)
	}
	if len(a.Settled) > 0 {
		if err := w.node.Commit(&store.Batch{}); err != nil { // a successor of this incarnation must not have the wills
			return err
		}
	}
	_, err := out.Write(wire.Marshal(a))
	return err
}

// settle publishes the will of a client that has connected to the node from, or with pass returns it. It returns false if the request
// has to be repeated.
func (w *Wills) settle(from membership.Node, q requestedWill, pass bool) (will []byte, settled bool) {
	key := format.ParseSession(q.Name)
	attached := w.node.Registry.HasWill(key)
	w.table.Lock()
	c := w.table.Ownership(q.Name)
	switch {
	case c.Stamp.Node != from && c.Time() > q.Connected: // a third connection may have published
		w.table.Unlock()
		return nil, true
	case attached || w.fenced() || !w.canPublish(key): // the new ownership record ends the old connection
		w.table.RequestMissing(time.Now())
		w.table.Unlock()
		return nil, false
	}
	for _, pending := range w.held.byName[q.Name] {
		pending.superseded, pending.requested, pending.admitted = pass, !pass, true
	}
	w.table.Unlock()
	w.Release(q.Name)

	w.table.Lock()
	d := w.discards.byName[q.Name]
	switch {
	case d == nil || d.passedTo != 0 && d.passedTo != q.Connected:
		w.table.Unlock()
		return nil, true
	case d.ticket.Held():
		w.table.Unlock()
		return nil, false
	case pass || d.passedTo != 0:
		d.passedTo = q.Connected
		w.table.Unlock()
		return format.AppendWill(nil, d.will), true
	}
	delete(w.discards.byName, q.Name)
	d.known = q.Connected
	w.table.Unlock()
	var b store.Batch
	flush := w.publish(time.Now(), d.due, true, &b)
	b.Submit(w.node.Store, w.node.Committed)
	flush()
	return nil, true
}
