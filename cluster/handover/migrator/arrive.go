package migrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// describeAsk sets the payload and Number of an Ask. It returns false if no connection waits for that migration any
// longer: the Ask would close a newer connection of the client.
func (w *worker) describeAsk(msg *migration.Message, p *migration.Payload) (wanted bool) {
	msg.Number = uint64(w.migrator.table.Clock(time.Now()))
	w.session.locked(func() {
		wanted = w.migrator.machine.Asks(msg.Client, msg.ID)
		if w.session.wait != nil {
			p.Waited = time.Since(w.session.wait.began)
		} else if wanted { // a prepared migration has restarted without its client
			wanted = false
			w.migrator.applyEffects(msg.Client, w.migrator.machine.Cancel(msg.Client))
		}
	})
	return wanted
}

// answer ends a wait after the commit, unless it is nil or has ended. What was decided for one connection does not hold for
// the client's next one.
func (w *worker) answer(wait *Wait, err error) {
	if failed := w.commit(); err == nil {
		err = failed
	}
	var waits bool
	w.session.locked(func() {
		waits = wait != nil && wait == w.session.wait
		if waits {
			w.session.wait = nil
		}
		if waits && err == nil {
			w.migrator.admitted[w.session.name] = make(chan struct{})
		}
	})
	if waits {
		wait.then(err)
	}
}

// admit gives the client its session. If that was replaced meanwhile, it asks for the replacement.
func (w *worker) admit(wait *Wait) {
	var replaced bool
	w.session.locked(func() { replaced = w.session.replacing > 0 })
	if replaced {
		w.absent(wait, w.migrator.node.Self)
	} else {
		w.answer(wait, nil)
	}
}

// fail ends a migration that this node cannot complete, and refuses the client.
func (w *worker) fail(err error) {
	var wait *Wait
	w.migrator.event(w.session.name, func(machine *migration.Machine) []migration.Effect {
		wait = w.session.wait
		return machine.Cancel(w.session.name)
	})
	w.answer(wait, err)
}

// absent asks the next node, if one has claimed a session that the last one does not know. Else there is no session.
// Each ownership record is followed once: its node may name the last one again.
func (w *worker) absent(wait *Wait, asked membership.Node) {
	m, again := w.migrator, false
	c := m.table.Lookup(w.session.name)
	if owner := m.Owner(c); owner != 0 && owner != asked {
		w.session.locked(func() {
			again = wait != nil && wait == w.session.wait && wait.followed != c.Stamp
			if again {
				wait.followed = c.Stamp
				m.applyEffects(w.session.name, m.machine.Connect(w.session.name, owner))
			}
		})
	}
	if !again {
		w.answer(wait, nil)
	}
}

// subscribe has this node take part in routing for the session of a Ready. Share groups follow when the session is
// here, since their messages have only one delivery.
func (w *worker) subscribe(msg *migration.Message) {
	w.cancelArrival()
	owner, r := format.Read(msg.Payload().Owner), format.Read(msg.Payload().Session)
	w.session.claim = readOwnership(&owner)
	w.session.emptyQueue = nil
	if msg.Payload().Empty {
		w.session.emptyQueue = &migration.Message{Type: migration.Queue, Client: msg.Client, ID: msg.ID, Number: msg.Number}
	}
	rec := r.Session(w.session.key)
	defer w.migrator.HoldMemory(w.session.name, recordBytes(rec)).Close()
	err := cmp.Or(owner.End(), r.End())
	if err == nil {
		rebase(rec, time.Since(time.UnixMilli(msg.Payload().Sent)))
		if recordBytes(rec) > smallRecord {
			w.awaitTenant()
		}
		err = w.beginArrival(rec, msg.Number)
	}
	if err != nil {
		w.fail(err)
		return
	}
	w.inTurns(slices.DeleteFunc(rec.Subscriptions, isShared), func(part []mqtt.Subscription) { w.route(w.session.client, part, true) })
}

// rebase converts the times of a session to this machine's wall clock, which is ahead of the old owner's by skew. Less
// than a second is taken for latency.
func rebase(rec *store.Session, skew time.Duration) {
	for _, at := range []*time.Time{&rec.Offline, &rec.WillDue} {
		if !at.IsZero() && skew.Abs() >= time.Second {
			*at = at.Add(skew)
		}
	}
}

func isShared(sub mqtt.Subscription) bool { return sub.ShareName != "" }

// beginArrival adds a session to the registry, and as a draft to the store.
func (w *worker) beginArrival(rec *store.Session, last uint64) (err error) {
	before := len(w.batch.Ops)
	w.session.locked(func() { w.session.arriving, w.session.granted, w.session.copiedShared = true, false, false })
	w.setRecord(format.Draft, []byte{})
	w.setRecord(format.NextOwnership, appendOwnership(nil, &w.session.claim))
	w.migrator.members.CountAbsent() // the session may come sooner after a failover than the periodic count
	w.session.client, err = w.migrations.BeginArrival(time.Now(), rec, last, w.migrator.node.Limits(), w.session, &w.batch)
	if w.session.client == nil {
		w.batch.Ops = w.batch.Ops[:before]
		w.session.locked(func() { w.session.arriving = false })
		return err
	}
	w.batch.Reset()
	w.session.attached = true
	w.report(err)
	return err
}

// prepare completes the copy of a queue.
func (w *worker) prepare(e *migration.Effect) {
	if e.Reserve {
		w.session.offered = w.migrator.reserve(w.session.offered, e.Message.Number)
	}
	if backlog := w.session.offered; backlog != nil {
		w.session.saveBacklog(backlog, &w.batch)
		w.session.locked(func() { w.session.backlog = backlog })
	}
	w.session.offered = nil
	w.setRecord(format.Draft, nil)
}

// cancelArrival deletes a session that has not come, if there is one.
func (w *worker) cancelArrival() {
	if w.session.client == nil {
		return
	}
	if rec, err := w.migrator.node.Store.Session(w.session.key); err == nil && rec != nil {
		w.route(w.session.client, rec.Subscriptions, false)
	}
	w.migrations.CancelArrival(w.session.key, &w.batch)
	w.setRecord(format.Draft, nil)
	w.setRecord(format.NextOwnership, nil)
	w.setRecord(format.Segments, nil)
	_ = w.commit()
	w.session.client, w.session.offered, w.session.attached = nil, nil, false
	w.session.locked(func() { w.session.arriving, w.session.backlog, w.session.decided = false, nil, decisions{} })
}

// own completes a session that has come, and claims it.
func (w *worker) own() {
	w.migrator.node.Report(local.Event{Kind: local.SessionMigrated, Session: w.session.key})
	w.migrator.node.Log.Debug("cluster: a session has migrated to this node", "client_id", w.session.key.ClientID)
	w.forgetDecisions()
	for err := w.endArrival(); err != nil; err = w.endArrival() { // this is the only copy, so a failed read is repeated
		w.fail(err)
		n := w.migrator.node
		if n.Commit(&store.Batch{}) != nil || n.Registry.Get(w.session.key) == nil || !n.Sleep(n.Context, local.Patience) {
			return
		}
		n.Log.Warn("cluster: cannot read a session that has migrated to this node; trying again", "client_id", w.session.key.ClientID, "err", err)
	}
	w.openBacklog()
	w.putOwnership()
}

// endArrival gives the registry the whole session, and the routing table all its subscriptions.
func (w *worker) endArrival() error {
	n := w.migrator.node
	w.setRecord(format.Draft, nil)
	err := w.commit()
	if err == nil {
		err = w.migrations.EndArrival(time.Now(), w.session.key, n.Limits(), n.Context.Done())
	}
	if err != nil {
		return err
	}
	w.session.client = nil
	if rec, _ := w.migrations.Record(w.session.key); rec != nil {
		w.inTurns(rec.Subscriptions, func(part []mqtt.Subscription) { w.migrations.ResubscribeTo(w.session.key, part) })
	}
	return nil
}

// putOwnership claims a session above the ownership record of its last owner. A greater one means that the session was
// replaced while it moved.
func (w *worker) putOwnership() {
	m := w.migrator
	m.table.Publish() // a node that has the ownership record has the subscriptions
	m.table.Lock()
	defer m.table.Unlock()
	w.session.locked(func() { w.session.arriving = false })
	if !m.table.PutOwnership(w.session.name, w.session.claim.Stamp.Epoch+1, true, &w.session.claim.Facts) {
		m.Abandon(w.session.name, table.Ownership{Node: m.node.Self, Stamp: m.table.Stamp(w.session.claim.Stamp.Epoch + 1), Facts: w.session.claim.Facts})
	}
	m.table.Later(func() { // behind the ownership record
		var b store.Batch
		b.DropRecord(format.NextOwnership + w.session.name)
		b.Submit(m.node.Store, m.node.Committed)
	})
}
