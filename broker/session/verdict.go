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
// or dropped by the next Flow. b gets what is to be stored, see Flow.
func (m *Machine) Decide(now time.Time, q Undecided, a Verdict, b *store.Batch) {
	if m.phase < Connected || m.phase == Ended {
		return
	}
	if q.Sent {
		m.decideResumed(q, a)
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

// withheld is inflight.sent for a message that a plugin has refused.
var withheld = new(mqtt.Message)

// decideResumed takes the verdict on a message in flight. The original must not be sent in place of a refused or too large one, because the
// plugin may have removed secrets from the first copy. refusesAgain finds both.
func (m *Machine) decideResumed(q Undecided, a Verdict) {
	f := m.st.window.find(seqID(q.seq))
	if f == nil || f.seq != q.seq || f.onWire || !f.undecided() {
		return
	}
	f.decided, f.sent = true, a.Message
	if a.Drop {
		f.sent = withheld
	}
}
