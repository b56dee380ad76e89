package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// deliveryRate is the state of Params.DeliveryRate. Times are relative to Machine.opened. It is no rate.Limiter because it runs
// for each message; see BenchmarkPace in package tenancy, which has the same algorithm.
type deliveryRate struct {
	paidUntil   time.Duration // when the messages sent so far would have left at exactly that rate
	pausedUntil time.Duration // 0 = messages may be sent; reset by Machine.Deadline
	forDrops    bool          // the pause is for LimitBatches
	yielded     bool          // see Machine.SetYielded
}

const (
	// rateCredit is the idle time that a client may make up for. It also absorbs late timers.
	rateCredit = 100 * time.Millisecond
	// minRatePause keeps a high rate from needing a timer for each message.
	minRatePause = 10 * time.Millisecond
)

// Paused reports whether messages must wait because of Params.DeliveryRate, LimitBatches or SetYielded. NextDeadline includes the end
// of the first two.
func (m *Machine) Paused() bool {
	return m.extra != nil && (m.extra.rate.pausedUntil != 0 || m.extra.rate.yielded)
}

// hasTimedPause reports whether Deadline must end a pause.
func (m *Machine) hasTimedPause() bool { return m.extra != nil && m.extra.rate.pausedUntil != 0 }

// SetYielded pauses delivery, or ends that pause. A Filter may call it to end a Flow that takes too long: the message that it is
// asked about is still sent or dropped.
func (m *Machine) SetYielded(on bool) { m.ensureExtra().rate.yielded = on }

// countForRate counts a message that is sent.
func (m *Machine) countForRate(now time.Time) {
	if m.params.DeliveryRate > 0 {
		m.spendRate(now)
	}
}

func (m *Machine) spendRate(now time.Time) {
	r, at := &m.ensureExtra().rate, m.Since(now)
	r.paidUntil = max(r.paidUntil, at-rateCredit) + time.Second/time.Duration(m.params.DeliveryRate)
	if r.paidUntil > at {
		r.pausedUntil = max(r.paidUntil, at+minRatePause)
	}
}

// withinRate limits a number of messages to those that can be sent in a row.
func (m *Machine) withinRate(n int) int {
	if m.params.DeliveryRate == 0 {
		return n
	}
	return min(n, 1+m.params.DeliveryRate/int(time.Second/rateCredit))
}

// LimitBatches limits the changes to the store that need no work from the client; 0 = no limit. Up to n packet identifiers wait for
// their commit, and Accept drops up to n messages. Delivery pauses briefly once a batch has n messages that were dropped instead of
// sent. That pause does not end while n is 1.
func (m *Machine) LimitBatches(n uint16) { m.batchLimit = n }

// mayAssign reports whether LimitBatches allows one more packet identifier. The Flow after Assigned continues.
func (m *Machine) mayAssign() bool { return m.batchLimit == 0 || m.assigning < m.batchLimit }

// PausedForDrops reports whether LimitBatches has paused delivery.
func (m *Machine) PausedForDrops() bool { return m.Paused() && m.extra.rate.forDrops }

// paceDrop applies LimitBatches to a dropped message. more is the number of drops that are neither tallied nor in b yet.
func (m *Machine) paceDrop(now time.Time, it *mqtt.Queued, b *store.Batch, more int) {
	stored := it.Delivery.QoS > mqtt.AtMostOnce && (m.st.stored || it.Delivery.Share != nil)
	if stored && m.batchLimit > 0 && max(len(b.Ops), len(m.ensureTally().Drops))+more >= int(m.batchLimit) {
		r := &m.ensureExtra().rate
		r.pausedUntil, r.forDrops = max(r.pausedUntil, m.Since(now)+time.Millisecond), true
	}
}

// endPause ends a pause whose time is over, or extends it for LimitBatches.
func (m *Machine) endPause(now time.Time) {
	if r := &m.extra.rate; r.forDrops && m.batchLimit == 1 {
		r.pausedUntil = m.Since(now) + 2*minRatePause
	} else {
		r.pausedUntil, r.forDrops = 0, false
	}
}
