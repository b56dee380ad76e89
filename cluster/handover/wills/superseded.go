package wills

import (
	"cmp"
	"context"
	"io"
	"slices"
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

// discards has the superseded wills for as long as the node of the new connection may request them. They are not in the store: after a
// restart, the record that supersedes them may be forgotten. Guarded by the table's lock.
type discards struct {
	byName map[string][]*discard // in the order of the connections
	queue  []*discard            // oldest first; some are no longer in byName
}

type discard struct {
	*due    // nil once it is removed
	expires time.Time
	// passedTo is the connection whose node has got the will in an answer. Only that one may get it again.
	passedTo gossip.Clock
}

// discard keeps a superseded will, which b deletes. Called with the table's lock held.
func (w *Wills) discard(pending *due, b *store.Batch) {
	if pending.will.Volatile || pending.will.Clock == clockOfBackup || pending.will.Clock == clockOfRepair {
		return
	}
	d := &discard{due: newDue(pending.info, pending.will), expires: time.Now().Add(w.patience() + requestTimeout)}
	d.ticket, d.memory = b.Ticket(), w.memory.Hold(ledger.Mountpoint(d.key.Mountpoint))
	d.memory.Charge(int64(d.size())) // Admit limits them
	if w.discards.byName == nil {
		w.discards.byName = map[string][]*discard{}
	}
	list := append(w.discards.byName[d.name], d)
	slices.SortStableFunc(list, func(a, b *discard) int { return cmp.Compare(a.will.Clock, b.will.Clock) })
	w.discards.byName[d.name], w.discards.queue = list, append(w.discards.queue, d)
}

// remove forgets a will, unless that has been done.
func (s *discards) remove(d *discard) {
	if d.due == nil {
		return
	}
	s.byName[d.name] = slices.DeleteFunc(s.byName[d.name], func(o *discard) bool { return o == d })
	if len(s.byName[d.name]) == 0 {
		delete(s.byName, d.name)
	}
	d.memory.Close()
	d.due = nil
}

// expire forgets the wills that no node can request any more.
func (s *discards) expire(now time.Time) {
	for len(s.queue) > 0 && s.queue[0].expires.Before(now) {
		s.remove(s.queue[0])
		s.queue = s.queue[1:]
	}
	if len(s.queue) == 0 {
		*s = discards{}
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
			stamp := gossip.Stamp{Clock: connected, Node: w.node.Self}
			if c.Stamp.Node != 0 { // of an earlier deletion; the epoch of an unknown key says nothing about this client
				stamp.Epoch = c.Stamp.Epoch
			}
			f := table.Facts{Generation: connected, Cleared: c.Fenced(), Connected: connected, Will: true}
			w.table.Put(false, table.Session, name, stamp, f.Append(nil))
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
	mountpoints := map[string]bool{}
	for i, c := range q.Clients {
		if size >= answerBytes || ctx.Err() != nil || w.table.Clock(time.Now()).Sub(q.Sent) > local.Patience {
			break
		}
		if w.overtaken(q.From, c) {
			a.Settled[i] = nil
			continue
		}
		key := format.ParseSession(c.Name)
		if wills, settled := w.settle(c, pass); settled && w.node.WaitingWill(key) == nil {
			a.Settled[i], size, mountpoints[key.Mountpoint] = wills, size+len(wills), true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, local.Patience)
	defer cancel()
	for mountpoint := range mountpoints {
		w.awaitPeers(ctx, mountpoint)
	}
	if len(mountpoints) > 0 {
		if err := w.node.Commit(&store.Batch{}); err != nil { // a successor of this incarnation must not have the wills
			return err
		}
	}
	_, err := out.Write(wire.Marshal(a))
	return err
}

// overtaken reports whether a client has connected to a node other than from since, and may have published there.
func (w *Wills) overtaken(from membership.Node, q requestedWill) bool {
	w.table.Lock()
	defer w.table.Unlock()
	c := w.table.Ownership(q.Name)
	return c.Stamp.Node != from && c.Time() > q.Connected
}

// settle publishes the wills of a client, or with pass returns them. It returns false if the request has to be repeated.
func (w *Wills) settle(q requestedWill, pass bool) (wills []byte, settled bool) {
	key := format.ParseSession(q.Name)
	attached := w.node.Registry.HasWill(key)
	w.table.Lock()
	if attached || w.fenced() || !w.canPublish(key) {
		w.table.RequestMissing(time.Now()) // the new ownership record ends the old connection
		w.table.Unlock()
		return nil, false
	}
	for _, pending := range w.held.byName[q.Name] {
		pending.superseded, pending.requested, pending.admitted = pass, !pass, true
	}
	w.table.Unlock()
	w.Release(q.Name)

	var own []*due
	w.table.Lock()
	list := slices.Clone(w.discards.byName[q.Name])
	if slices.ContainsFunc(list, func(d *discard) bool { return d.ticket.Held() }) { // the deletion must precede the publication
		w.table.Unlock()
		return nil, false
	}
	for _, d := range list {
		switch {
		case d.passedTo == 0 && !pass:
			d.known, own = q.Connected, append(own, d.due)
			w.discards.remove(d)
		case d.passedTo == 0 || d.passedTo == q.Connected:
			d.passedTo, wills = q.Connected, format.AppendWill(wills, d.will)
		}
	}
	w.table.Unlock()
	for _, pending := range own {
		var b store.Batch
		flush := w.publish(time.Now(), pending, true, &b)
		b.Submit(w.node.Store, w.node.Committed)
		flush()
	}
	return wills, true
}
