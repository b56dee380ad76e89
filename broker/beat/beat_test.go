package beat

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestAfter: waits that begin at different times end together, and none is longer than its period.
func TestAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		for i, c := range []struct{ work, period, want time.Duration }{
			{0, time.Second, time.Second},
			{time.Nanosecond, time.Second, 2 * time.Second},
			{499 * time.Millisecond, time.Second / 2, 2500 * time.Millisecond},
			{700 * time.Millisecond, 2 * time.Second, 4 * time.Second},
		} {
			<-time.After(c.work)
			if got := (<-After(c.period)).Sub(start); got != c.want {
				t.Errorf("wait %d ended after %v, want %v", i, got, c.want)
			}
		}
	})
}
