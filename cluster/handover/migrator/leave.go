package migrator

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// disconnect ends the client's connection, and waits until its packets are processed. A connection that was admitted
// gets the session first.
func (w *worker) disconnect() {
	var admitted chan struct{}
	w.session.locked(func() { admitted = w.t.admitted[w.session.name] })
	await := func(c chan struct{}) {
		select {
		case <-c:
		case <-w.t.node.Context.Done():
		}
	}
	if admitted != nil {
		await(admitted)
	}
	idle := make(chan struct{})
	w.session.attached = true
	w.migrations.BeginDeparture(time.Now(), w.session.key, w.session, func() { close(idle) })
	await(idle)
}

// describe sets the payload and Number of a Ready. It returns false if the session has ended, as one without expiry does
// with its connection.
func (w *worker) describe(m *migration.Message, p *migration.Payload) bool {
	rec, last := w.migrations.Record(w.session.key)
	c := w.t.table.Lookup(w.session.name)
	if rec == nil {
		w.session.Ended(false)
		return false
	}
	w.session.locked(func() { w.session.generation, w.session.epoch = c.Generation, epochOf(c) })
	m.Number, p.Sent = last, time.Now().UnixMilli()
	p.Owner, p.Session = appendOwnership(nil, &c), format.AppendSession(nil, rec)
	return true
}

// leave gives the session to the node that has its queue up to a number. Later messages are passed on.
func (w *worker) leave(x *step) {
	t, now := w.t, time.Now()
	r, _ := migration.ParseRecord(x.record)
	t.log(x.To, &x.Message, &w.b)
	next, stranded := t.members.Peer(x.To), []mqtt.Queued(nil) // the next owner may have left the cluster
	former, err := w.migrations.EndDeparture(w.session.key, &w.b, func(_ uint64, subs []mqtt.Subscription) bool {
		w.saveFormer(subs)
		w.leaveBacklog(x.Message.ID)
		var notes []note
		var p passed
		w.session.locked(func() {
			notes, p.generation, w.session.noting, w.session.notes = w.session.notes, w.session.generation, false, nil
		})
		for i := range notes {
			if n := &notes[i]; n.Queued.Number > x.Message.Number {
				if p.Delivery = n.Delivery; !n.passed {
					p.By = r.By(t.node.Self, n.Origin, n.Delivery.Number)
				}
				if next == nil {
					stranded = append(stranded, n.Queued)
					continue
				}
				next.Pass(now, p.of(n.Queued.Delivery).address(w.session.name), n.Message, n.Queued.Delivery, &w.b)
			}
		}
		return true
	})
	for _, it := range stranded { // not under the client's lock
		t.drop(now, w.session.name, passed{}.of(it.Delivery), it.Message, &w.b)
	}
	w.session.former, w.session.attached = former, false
	w.report(err)
}

// notifyFormers has earlier owners learn the present subscriptions.
func (w *worker) notifyFormers() {
	w.session.locked(func() {
		if w.session.subscribed = false; w.t.machine.Owns(w.session.name) {
			w.t.take(w.session.name, w.t.machine.Subscribed(w.session.name))
		}
	})
}

// resubscribe gives the subscriber for a session that has left the subscriptions that the session has by now.
func (w *worker) resubscribe(body []byte) {
	r := format.Read(body)
	subs := r.Session(w.session.key).Subscriptions
	if w.session.former == nil || r.End() != nil {
		return
	}
	kept := map[mqtt.Share]bool{}
	for _, sub := range subs {
		kept[mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}] = true
	}
	w.route(w.session.former, subs, true)
	w.route(w.session.former, slices.DeleteFunc(w.session.subs, func(sub mqtt.Subscription) bool {
		return kept[mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}]
	}), false)
	w.saveFormer(subs)
}

// removeFormer removes that subscriber. Other nodes know subscriptions by client and filter, so those of a session that
// is here again are published again.
func (w *worker) removeFormer() {
	if w.session.former == nil {
		return
	}
	w.route(w.session.former, w.session.subs, false)
	w.session.former, w.session.subs = nil, nil
	w.setRecord(format.Former, nil)
	w.migrations.Resubscribe(w.session.key)
}
