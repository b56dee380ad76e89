package tenancy

import (
	"testing"
	"time"
	"unsafe"

	"golang.org/x/time/rate"
)

// setBack returns what time.Now would have returned if the clock had been set back. Package time has no function for that.
func setBack(t *testing.T, now time.Time, seconds int64) time.Time {
	stepped := now
	*(*uint64)(unsafe.Pointer(&stepped)) -= uint64(seconds) << 30
	if stepped.Sub(now) != 0 || now.Unix()-stepped.Unix() != seconds {
		t.Fatal("the layout of time.Time has changed")
	}
	return stepped
}

// TestPace_IgnoresAStepOfTheClock: a tenant within its rate is not throttled when the clock is set back.
func TestPace_IgnoresAStepOfTheClock(t *testing.T) {
	var a Account
	a.limits.Store(&Limits{MessageRate: 20})
	now := time.Now()
	a.Pace(now)
	now = setBack(t, now, 80)
	if connect, publish := a.Wait(now), a.Pace(now); connect != 0 || publish != 0 {
		t.Errorf("a new connection waits %v, and a publisher %v", connect, publish)
	}
}

// TestPace_TimesOutOfOrder: the rate holds for event loops whose reads began at different times.
func TestPace_TimesOutOfOrder(t *testing.T) {
	var a Account
	a.limits.Store(&Limits{MessageRate: 1000})
	now := time.Now()
	for range 1500 {
		a.Pace(now)
		a.Pace(now.Add(-5 * time.Millisecond))
	}
	if got := a.Wait(now); got != 2*time.Second {
		t.Errorf("3000 messages at 1000 a second cause a wait of %v, want 2s", got)
	}
}

// BenchmarkPace compares the cost per message with that of a rate.Limiter.
func BenchmarkPace(b *testing.B) {
	run := func(name string, pace func(time.Time) time.Duration) {
		b.Run(name, func(b *testing.B) {
			b.RunParallel(func(pb *testing.PB) {
				for now := time.Now(); pb.Next(); now = now.Add(time.Microsecond) {
					pace(now)
				}
			})
		})
	}
	var a Account
	a.limits.Store(&Limits{MessageRate: 1e8})
	run("account", a.Pace)
	l := rate.NewLimiter(1e8, 1e8)
	run("rate.Limiter", func(now time.Time) time.Duration { return l.ReserveN(now, 1).DelayFrom(now) })
}
