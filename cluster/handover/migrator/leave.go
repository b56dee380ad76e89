package migrator

import (
	"math"
	"math/rand/v2"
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
	w.session.locked(func() { admitted = w.migrator.admitted[w.session.name] })
	await := func(c chan struct{}) {
		select {
		case <-c:
		case <-w.migrator.node.Context.Done():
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
// with its connection, or if its record has to wait.
func (w *worker) describe(ready *step, p *migration.Payload) bool {
	rec, last := w.migrations.Record(w.session.key)
	c := w.migrator.table.Lookup(w.session.name)
	if rec == nil {
		w.session.Ended(false)
		return false
	}
	if !w.session.reserveRecord(ready, rec) {
		return false
	}
	empty := w.migrations.IsEmpty(w.session.key) // later messages are recorded, and leave passes them on
	w.session.locked(func() {
		w.session.generation, w.session.epoch = c.Generation, Epoch(c.Facts)
		p.Empty = empty && w.session.backlog == nil
	})
	ready.Message.Number, p.Sent, p.Revision = last, time.Now().UnixMilli(), w.migrator.node.Directory.View().Revision
	p.Owner, p.Session = appendOwnership(nil, &c), format.AppendSession(nil, rec)
	return true
}

// leave gives the session to the node that has its queue up to a number. Later messages are passed on.
func (w *worker) leave(st *step) {
	m, now := w.migrator, time.Now()
	r, _ := migration.ParseRecord(st.record)
	m.sendDurably(st.To, &st.Message, &w.batch)
	var stranded *remainder // the next owner may have been removed
	former, err := w.migrations.EndDeparture(w.session.key, &w.batch, func(_ uint64, subs []mqtt.Subscription) bool {
		w.saveFormer(subs)
		w.leaveBacklog(st.Message.ID)
		var recorded []recordedDelivery
		var p forwardHeader
		w.session.locked(func() {
			recorded, p.generation = w.session.stopRecording(), w.session.generation
		})
		for i := range recorded {
			if n := &recorded[i]; n.Queued.Number > st.Message.Number {
				p.Delivery = n.Delivery
				if !n.afterRelease {
					p.By = r.By(m.node.Self, n.Origin, n.Delivery.Number)
				}
				if p, d := p.of(n.Queued.Delivery), n.Queued.Delivery; !m.members.Pass(now, st.To, p.address(w.session.name), n.Message, d, &w.batch) {
					stranded = w.keepStranded(stranded, n.Message, d)
				}
			}
		}
		return true
	})
	w.session.former, w.session.attached, w.session.subsEpoch = former, false, 0
	w.report(err)
}

// keepStranded adds a message that the next owner cannot take to the batch, and returns the remainder that has it. r is nil for the
// first message. The remainder is forwarded after the commit.
func (w *worker) keepStranded(r *remainder, msg *mqtt.Message, d mqtt.Delivery) *remainder {
	m := w.migrator
	m.mu.Lock()
	defer m.mu.Unlock()
	if r == nil {
		r = &remainder{Client: w.session.name, ID: rand.Uint64(), Epoch: w.session.epoch, UpTo: math.MaxUint64, Released: true}
		m.remainders[r.ID] = r
		w.batch.Then(func(error) { m.node.Go(func() { m.keep(r) }) })
	}
	m.appendTo(r, msg, d, &w.batch)
	return r
}

// resubscribe gives the subscriber for a session that has left the subscriptions that the session has by now. The Number of
// msg is the epoch of its sender's ownership record: the message of a later owner may have overtaken it.
func (w *worker) resubscribe(msg *migration.Message) {
	r := format.Read(msg.Payload().Session)
	subs := r.Session(w.session.key).Subscriptions
	if w.session.former == nil || r.End() != nil || msg.Number < w.session.subsEpoch {
		return
	}
	w.session.subsEpoch = msg.Number
	kept := map[mqtt.Share]bool{}
	for _, sub := range subs {
		kept[mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}] = true
	}
	w.inTurns(subs, func(part []mqtt.Subscription) { w.route(w.session.former, part, true) })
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
