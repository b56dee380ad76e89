package migrator

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// answer ends the wait of the client's connection, after the commit.
func (w *worker) answer(err error) {
	if failed := w.commit(); err == nil {
		err = failed
	}
	var x *Wait
	w.session.locked(func() {
		if x, w.session.wait = w.session.wait, nil; x != nil && err == nil {
			w.t.admitted[w.session.name] = make(chan struct{})
		}
	})
	if x != nil {
		x.then(err)
	}
}

// admit gives the client its session. If that was replaced meanwhile, it asks for the replacement.
func (w *worker) admit() {
	var replaced bool
	if w.session.locked(func() { replaced = w.session.replacing > 0 }); replaced {
		w.absent(w.t.node.Self)
	} else {
		w.answer(nil)
	}
}

// fail ends a migration that this node cannot complete, and refuses the client.
func (w *worker) fail(err error) {
	w.t.event(w.session.name, func(m *migration.Machine) []migration.Effect { return m.Cancel(w.session.name) })
	w.answer(err)
}

// absent asks the next node, if one has claimed a session that the last one does not know. Else there is no session.
// Each ownership record is followed once: its node may name the last one again.
func (w *worker) absent(asked membership.Node) {
	t, again := w.t, false
	c := t.table.Lookup(w.session.name)
	if owner := t.Owner(c); owner != 0 && owner != asked {
		w.session.locked(func() {
			if again = w.session.wait != nil && w.session.wait.followed != c.Stamp; again {
				w.session.wait.followed = c.Stamp
				t.take(w.session.name, t.machine.Connect(w.session.name, owner))
			}
		})
	}
	if !again {
		w.answer(nil)
	}
}

// subscribe has this node take part in routing for the session of a Ready. Share groups follow when the session is
// here, since their messages have only one delivery.
func (w *worker) subscribe(m *migration.Message) {
	w.cancelArrival()
	owner, r := format.Read(m.Payload().Owner), format.Read(m.Payload().Session)
	w.session.claim = readOwnership(&owner)
	rec := r.Session(w.session.key)
	err := cmp.Or(owner.End(), r.End())
	if err == nil {
		rebase(rec, time.Since(time.UnixMilli(m.Payload().Sent)))
		err = w.beginArrival(rec, m.Number)
	}
	if err != nil {
		w.fail(err)
		return
	}
	w.route(w.session.client, slices.DeleteFunc(rec.Subscriptions, isShared), true)
}

// rebase converts the times of a session to this machine's wall clock, which is ahead of the old owner's by skew. Less
// than a second is taken for latency.
func rebase(rec *store.Session, skew time.Duration) {
	for _, t := range []*time.Time{&rec.Offline, &rec.WillDue} {
		if !t.IsZero() && skew.Abs() >= time.Second {
			*t = t.Add(skew)
		}
	}
}

func isShared(sub mqtt.Subscription) bool { return sub.ShareName != "" }

// beginArrival adds a session to the registry, and as a draft to the store.
func (w *worker) beginArrival(rec *store.Session, last uint64) (err error) {
	before := len(w.b.Ops)
	w.session.locked(func() { w.session.arriving = true })
	w.setRecord(format.Draft, []byte{})
	w.setRecord(format.NextOwnership, appendOwnership(nil, &w.session.claim))
	w.t.members.CountAbsent() // the session may come sooner after a failover than the periodic count
	w.session.client, err = w.migrations.BeginArrival(time.Now(), rec, last, w.t.node.Limits(), w.session, &w.b)
	if w.session.client == nil {
		w.b.Ops = w.b.Ops[:before]
		w.session.locked(func() { w.session.arriving = false })
		return err
	}
	w.b.Reset()
	w.session.attached = true
	w.report(err)
	return err
}

// prepare completes the copy of a queue. It deletes the copied messages that count as sent here directly.
func (w *worker) prepare(record []byte) {
	r, _ := migration.ParseRecord(record)
	for i := range w.session.copied {
		if n := &w.session.copied[i]; r.Arrival.Direct(n.Origin, n.Delivery.Number) {
			w.b.Add(store.Op{Kind: store.Complete, Key: w.session.key, Entry: store.Entry{Queued: n.Queued}})
		}
	}
	if x := w.session.offered; x != nil {
		w.session.saveBacklog(x, &w.b)
		w.session.locked(func() { w.session.backlog = x })
	}
	w.session.copied, w.session.offered = nil, nil
	w.setRecord(format.Draft, nil)
}

// cancelArrival deletes a session that has not come, if there is one.
func (w *worker) cancelArrival() {
	if w.session.client == nil {
		return
	}
	if rec, err := w.t.node.Store.Session(w.session.key); err == nil && rec != nil {
		w.route(w.session.client, rec.Subscriptions, false)
	}
	w.migrations.CancelArrival(w.session.key, &w.b)
	w.setRecord(format.Draft, nil)
	w.setRecord(format.NextOwnership, nil)
	w.setRecord(format.Segments, nil)
	_ = w.commit()
	w.session.client, w.session.copied, w.session.offered, w.session.attached = nil, nil, nil, false
	w.session.locked(func() { w.session.arriving, w.session.backlog = false, nil })
}

// own completes a session that has come, and claims it.
func (w *worker) own(record []byte) {
	w.logArrival(record)
	if err := w.endArrival(); err != nil {
		w.answer(err)
		return
	}
	w.openBacklog()
	w.putOwnership()
}

// line gives the state machine the Line of a member for a session that is here. From then on the member's direct messages
// count. The record that says so is submitted ahead of them: without it, a restart would also count their deliveries by way
// of the earlier owner.
func (w *worker) line(from membership.Node, x *migration.Message) {
	t, s := w.t, w.session
	if w.commit() != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(s.steps, func(x step) bool { return x.do == nil && x.Do.Entry() }) { // older records go first
		s.push(step{do: func(w *worker) { w.line(from, x) }})
		return
	}
	effects := t.machine.Receive(from, x)
	for i := range effects {
		if e := &effects[i]; e.Do == migration.Save && len(e.Record.Paths) > 0 {
			var b store.Batch
			b.PinRecord(format.Migration+s.name, e.Record.Append(nil))
			b.Submit(t.node.Store, t.node.Committed)
		}
	}
	t.take(s.name, effects)
}

// logArrival logs a migration, with the members that it has not waited for: their messages may arrive out of order.
func (w *worker) logArrival(record []byte) {
	n := w.t.node
	if n.Observe == nil && !n.Log.Enabled(n.Context, slog.LevelDebug) {
		return
	}
	r, _ := migration.ParseRecord(record)
	var names []string
	for _, member := range r.Indirect() {
		names = append(names, n.NameOf(member))
	}
	n.Report(local.Event{Kind: local.SessionMigrated, Session: w.session.key, NotAwaited: names})
	n.Log.Debug("cluster: a session has migrated to this node", "client_id", w.session.key.ClientID, "not_awaited", strings.Join(names, " "))
}

// endArrival gives the registry the whole session, and the routing table all its subscriptions.
func (w *worker) endArrival() error {
	n := w.t.node
	w.setRecord(format.Draft, nil)
	err := w.commit()
	if err == nil {
		err = w.migrations.EndArrival(time.Now(), w.session.key, n.Limits(), n.Context.Done())
	}
	if err != nil {
		return err
	}
	w.session.client = nil
	w.migrations.Resubscribe(w.session.key)
	return nil
}

// putOwnership claims a session above the ownership record of its last owner. A greater one means that the session was
// replaced while it moved.
func (w *worker) putOwnership() {
	t := w.t
	t.table.Publish() // a node that has the ownership record has the subscriptions
	t.table.Lock()
	defer t.table.Unlock()
	w.session.locked(func() { w.session.arriving = false })
	if !t.table.PutOwnership(w.session.name, w.session.claim.Stamp.Epoch+1, true, &w.session.claim.Facts) {
		t.Abandon(w.session.name, w.session.claim.Facts)
	}
	t.table.Later(func() { // behind the ownership record
		var b store.Batch
		b.DropRecord(format.NextOwnership + w.session.name)
		b.Submit(t.node.Store, t.node.Committed)
	})
}
