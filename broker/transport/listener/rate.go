package listener

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/lunemq/lunemq/broker/retry"
)

// pacer spaces the connections that a listener accepts. Owned by the acceptor goroutine; the zero value has no limit.
type pacer struct {
	limiter *rate.Limiter // nil = unlimited
	pause   time.Duration // before the next connection
}

// accepted counts a connection under a limit of perSecond, 0 = unlimited. A tenth of a second's connections may come
// at once, which makes up for late timers.
func (p *pacer) accepted(perSecond int) {
	if perSecond == 0 {
		*p = pacer{}
		return
	}
	if p.limiter == nil || p.limiter.Limit() != rate.Limit(perSecond) {
		p.limiter = rate.NewLimiter(rate.Limit(perSecond), max(1, perSecond/10))
	}
	now := time.Now()
	p.limiter.ReserveN(now, 1)
	p.pause = time.Duration((1 - p.limiter.TokensAt(now)) / float64(perSecond) * float64(time.Second))
}

// waitForRate waits until Spec.MaxRate allows one more connection. It returns false if stop is closed first.
func (l *Listener) waitForRate(p *pacer, stop <-chan struct{}) bool {
	if p.pause <= 0 {
		return true
	}
	if l.spec.Events.Throttled != nil {
		l.spec.Events.Throttled()
	}
	pause := p.pause
	p.pause = 0
	return retry.SleepUnless(stop, pause)
}
