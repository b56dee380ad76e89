package tenancy

import (
	"testing"
	"time"
	"unsafe"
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
