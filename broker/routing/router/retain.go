package router

import (
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// change is a retained message that was stored, or deleted if it is empty, and the previous one.
type change struct {
	m   *mqtt.Message
	old retain.Snapshot
}

// retain stores or deletes the retained message of a topic. Present subscriptions have matched when
// it returns and receive m. Later ones receive the retained message.
//
// If the publisher waits for an acknowledgement, the change is reverted when the commit fails.
// Otherwise it is final, and the store accepts it even if little space is left. If there is no room
// for the message, the topic has no retained message afterwards.
//
// Spec: MQTT 5.0 §3.3.1.3 [MQTT-3.3.1-5], [MQTT-3.3.1-6], [MQTT-3.3.1-7].
func (r *Router) retain(m *mqtt.Message, b *Batch) {
	m = m.WithoutTrace() // later subscribers are not part of the trace
	op := store.Op{Kind: store.PutRetained, Message: m, Lazy: b.NoAck || m.QoS == mqtt.AtMostOnce}
	if r.replicates(m.Topic) {
		r.retainReplicated(m, b, !op.Lazy)
		return
	}
	m, old := r.replaceRetained(m, func() { r.match(m, b) }, !op.Lazy && !b.unchecked) // searches again only if a subscription has changed
	if len(m.Payload) == 0 {
		if !old.Exists() {
			return
		}
		op.Kind, op.Message = store.DropRetained, m
	}
	b.Store.Add(op)
	b.Store.Sync = b.Store.Sync || m.QoS > mqtt.AtMostOnce
	if !op.Lazy {
		b.changes = append(b.changes, change{m, old})
	}
}

// replaceRetained changes the retained message in memory. It returns m, or an empty message if there is no room
// for m, and the previous message. match and promised are those of retain.Store.Publish.
func (r *Router) replaceRetained(m *mqtt.Message, match func(), promised bool) (*mqtt.Message, retain.Snapshot) {
	old, kept := r.retained.Publish(m, match, promised)
	if !kept && len(m.Payload) > 0 {
		r.metrics.RetainRefused.Inc(1)
		m = &mqtt.Message{Mountpoint: m.Mountpoint, Topic: m.Topic, Publisher: m.Publisher, QoS: m.QoS,
			Retain: true, ID: m.ID}
	}
	return m, old
}

// Submit commits the batch's changes. If that fails, it reverts the retained messages before it
// calls done.
func (b *Batch) Submit(r *Router, st store.Committer, done func(error)) {
	b.flushReplicated(r)
	if b.changes == nil {
		b.Store.Submit(st, done)
		return
	}
	list := b.changes
	b.changes = nil
	b.Store.Submit(st, func(err error) {
		for i := len(list) - 1; i >= 0 && err != nil; i-- {
			r.retained.Revert(list[i].m, list[i].old)
		}
		done(err)
	})
}

// Refused returns an error if m cannot be acknowledged, because the store accepts nothing at present and m
// must be stored: as a retained message, or for a persistent session. It changes nothing.
func (r *Router) Refused(m *mqtt.Message, b *Batch, st store.Committer) error {
	err := st.Refuses(true)
	if err == nil || r.needsStore(m, b) {
		return err
	}
	if m.Retain && m.QoS > mqtt.AtMostOnce {
		switch {
		case len(m.Payload) > 0:
			return err
		case r.replicates(m.Topic) || r.retained.Get(m.Mountpoint, m.Topic) != nil:
			return st.Refuses(false)
		}
	}
	return nil
}

// needsStore reports whether m must be stored for a session or another node.
func (r *Router) needsStore(m *mqtt.Message, b *Batch) bool {
	r.match(m, b)
	for i := range b.result.Groups {
		if r.storesForGroup(m, &b.result.Groups[i]) {
			return true
		}
	}
	return slices.ContainsFunc(b.result.Plain, func(x subtrie.Match[Subscriber]) bool { return stores(m, x) })
}

// ReceiveNeedsStore reports whether Receive may have to store a message from another node. It changes nothing.
func (r *Router) ReceiveNeedsStore(m *mqtt.Message, share *mqtt.Share, b *Batch) bool {
	if share != nil {
		g, ok := subtrie.Of(r.subs).Group(m.Mountpoint, *share)
		for k := 0; ok && k < g.Members.Len(); k++ { // also for another node: it may have to wait in the handoff queue
			if r.shared(m, &g, g.Members.At(k)).QoS > mqtt.AtMostOnce {
				return true
			}
		}
		return false
	}
	r.matchLocal(m, b)
	return slices.ContainsFunc(b.result.Plain, func(x subtrie.Match[Subscriber]) bool { return stores(m, x) })
}

func (r *Router) storesForGroup(m *mqtt.Message, g *subtrie.Group[Subscriber]) bool {
	for k := range g.Members.Len() {
		x := g.Members.At(k)
		d := r.shared(m, g, x)
		if stores(m, x) || d.Persistent && d.QoS > mqtt.AtMostOnce && (x.Options.Flags&subtrie.Remote == 0 || m.QoS == mqtt.ExactlyOnce) {
			return true
		}
	}
	return false
}

// stores reports whether the delivery of m to a subscriber is stored. QoS 2 for another node always is, and so
// is a QoS 2 message that a persistent session of another node receives with QoS 1.
func stores(m *mqtt.Message, x subtrie.Match[Subscriber]) bool {
	d, _ := delivery(m, x)
	return d.QoS == mqtt.ExactlyOnce && x.Options.Flags&subtrie.Remote != 0 ||
		d.QoS > mqtt.AtMostOnce && (m.QoS == mqtt.ExactlyOnce && d.Persistent || x.Subscriber.Persistent())
}
