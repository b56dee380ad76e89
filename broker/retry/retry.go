package retry

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Backoff is the state of one series of attempts. The zero value is at its beginning. Not safe for concurrent use.
type Backoff struct{ series backoff.ExponentialBackOff }

// Next returns the pause before the next attempt. Pauses double from first to limit, and each is shortened by up to a quarter at
// random. So limit, which may change between calls, is never exceeded.
func (b *Backoff) Next(first, limit time.Duration) time.Duration {
	s := &b.series
	s.InitialInterval, s.MaxInterval, s.Multiplier, s.RandomizationFactor = min(first, limit), limit, 2, 1.0/7
	return min(s.NextBackOff()/8*7, limit)
}

// Reset begins a new series, usually after a success.
func (b *Backoff) Reset() { *b = Backoff{} }

// Failing reports whether Next was called in this series.
func (b *Backoff) Failing() bool { return *b != Backoff{} }

// Sleep waits for d or until ctx ends, and reports whether ctx still lasts.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepUnless(ctx.Done(), d) }

// SleepUnless waits for d or until stop is closed, and reports whether stop is still open.
func SleepUnless(stop <-chan struct{}, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-stop:
		}
	}
	select {
	case <-stop:
		return false
	default:
		return true
	}
}
