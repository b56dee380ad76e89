package session

import "time"

// deliveryRate is the state of Params.DeliveryRate. Times are relative to Machine.opened. It is no rate.Limiter because it runs
// for each message; see BenchmarkPace in package tenancy, which has the same algorithm.
type deliveryRate struct {
	paidUntil   time.Duration // when the messages sent so far would have left at exactly that rate
	pausedUntil time.Duration // 0 = messages may be sent; reset by Machine.Deadline
}

const (
	// rateCredit is the idle time that a client may make up for. It also absorbs late timers.
	rateCredit = 100 * time.Millisecond
	// minRatePause keeps a high rate from needing a timer for each message.
	minRatePause = 10 * time.Millisecond
)

// RateLimited reports whether messages must wait because of Params.DeliveryRate. NextDeadline then includes the end of the pause.
func (m *Machine) RateLimited() bool { return m.extra != nil && m.extra.rate.pausedUntil != 0 }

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
