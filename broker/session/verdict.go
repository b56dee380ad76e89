package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Undecided is a message that may be sent now if a plugin permits it.
type Undecided struct {
	Item mqtt.Queued
	// Sent says that it has been in flight before the broker was restarted, and
	// is about to be repeated.
	Sent bool
	seq  uint64 // if Sent
}

// Verdict is a plugin's decision on a message: Drop, or send Message in its place unless that is
// nil.
type Verdict struct {
	Drop    bool
	Message *mqtt.Message // immutable
}

// RequireVerdicts sets whether each message needs a verdict before it is sent. Messages that were
// sent before need none.
func (m *Machine) RequireVerdicts(on bool) { m.needsVerdicts = on }

// VerdictSelector says which messages need a verdict, by their topic names. It must not block.
type VerdictSelector interface {
	NeedsVerdict(topic string) bool
}

// SelectVerdicts makes Flow send queued messages that s does not select without a verdict.
func (m *Machine) SelectVerdicts(s VerdictSelector) { m.ensureExtra().verdicts = s }

// awaitsVerdict reports whether a queued message needs a verdict.
func (m *Machine) awaitsVerdict(msg *mqtt.Message) bool {
	return m.needsVerdicts && (m.extra == nil || m.extra.verdicts == nil || m.extra.verdicts.NeedsVerdict(msg.Topic))
}

// Backlogged reports whether a new message would have to wait behind others.
func (m *Machine) Backlogged() bool {
	return m.resume || m.st.Queue.Len() > 0 || m.st.backlog.len() > 0
}

// Undecided returns the next message that needs a verdict. It returns none while the client or the
// store must do something first. The message stays the same until Decide is called.
func (m *Machine) Undecided() (q Undecided, ok bool) {
	if !m.needsVerdicts || m.phase < Connected || m.phase == Ended {
		return q, false
	}
	if m.resume {
		return m.undecidedResumed()
	}
	it := m.next()
	if it == nil {
		return q, false
	}
	q.Item = *it
	return q, true
}

// undecidedResumed returns the first message in flight that has not been sent again, if it needs a
// verdict.
func (m *Machine) undecidedResumed() (q Undecided, ok bool) {
	if m.Suspended() || m.PausedForDrops() || !m.mayAssign() || !m.hasQuota() || m.out.pending() >= softOutput {
		return q, false
	}
	list := m.st.window.all()
	for i := range list {
		if f := &list[i]; !f.onWire && f.step != stepDone {
			return Undecided{Item: f.item, Sent: true, seq: f.seq}, f.undecided() && !f.missing()
		}
	}
	return q, false
}

// undecided reports whether the message needs a verdict: it came from the store, which does not say
// what plugins decided.
func (f *inflight) undecided() bool {
	return !f.decided && (f.step == stepSent || f.step == stepAssigning)
}

// Decide sends or drops the message of q, if it is still the next one. A message in flight is sent
// by the next Flow. b gets what is to be stored, see Flow.
func (m *Machine) Decide(now time.Time, q Undecided, a Verdict, b *store.Batch) {
	if m.phase < Connected || m.phase == Ended {
		return
	}
	if q.Sent {
		m.decideResumed(now, q, a, b)
		return
	}
	if m.resume || !m.maySend(q.Item.Delivery.QoS) || m.overtakes(q.Item.Delivery.QoS) {
		return
	}
	it, ok := m.st.Queue.Take(m.params.Online.LIFO, q.matches)
	switch {
	case !ok:
	case a.Drop:
		m.Drop(it, mqtt.DropHook, b)
		m.paceDrop(now, &it, b, 0)
	case !m.emit(now, &it, a.Message, b):
		m.paceDrop(now, &it, b, 0)
	}
}

// matches reports whether it is the message that was decided on. Equal deliveries of one message are
// interchangeable.
func (q *Undecided) matches(it mqtt.Queued) bool {
	d := &q.Item.Delivery
	return it.Number == q.Item.Number && it.Message == q.Item.Message && it.Delivery.QoS == d.QoS &&
		it.Delivery.Retain == d.Retain &&
		it.Delivery.SubscriptionID == d.SubscriptionID && it.Delivery.Share == d.Share
}

// decideResumed takes the verdict on a message in flight. A QoS 2 message cannot be dropped: the
// client may hold its packet identifier, which must not name another message before both sides have
// finished with it.
//
// Spec: MQTT 5.0 §4.3.3, §4.4.
func (m *Machine) decideResumed(now time.Time, q Undecided, a Verdict, b *store.Batch) {
	f := m.st.window.find(seqID(q.seq))
	if f == nil || f.seq != q.seq || f.onWire || !f.undecided() {
		return
	}
	if a.Drop && q.Item.Delivery.QoS == mqtt.AtLeastOnce {
		m.end(f, mqtt.DropHook, b)
		m.paceDrop(now, &q.Item, b, 0)
		return
	}
	f.decided = true
	if a.Message != nil && !a.Drop && m.fits(time.Time{}, &f.item.Delivery, a.Message) { // [MQTT-3.1.2-24]
		f.sent = a.Message
	}
}
