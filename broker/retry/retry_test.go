package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	var b Backoff
	seen := map[time.Duration]bool{}
	for range 100 {
		for _, seconds := range []time.Duration{1, 2, 4, 5, 5} {
			d, most := b.Next(time.Second, 5*time.Second), seconds*time.Second
			if d > most || d < most*74/100 || !b.Failing() {
				t.Fatalf("got %v, want up to a quarter less than %v", d, most)
			}
			seen[d] = true
		}
		if d := b.Next(time.Second, time.Millisecond); d > time.Millisecond {
			t.Fatalf("%v is above a lowered limit", d)
		}
		b.Reset()
	}
	if len(seen) < 400 || b.Failing() {
		t.Errorf("%d different pauses of 500; failing after Reset: %t", len(seen), b.Failing())
	}
}

func TestSleepUnless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop := make(chan struct{})
		time.AfterFunc(3*time.Second, func() { close(stop) })
		check := func(d, want time.Duration, wantOpen bool) {
			t.Helper()
			start := time.Now()
			if open := SleepUnless(stop, d); open != wantOpen || time.Since(start) != want {
				t.Errorf("got %t after %v, want %t after %v", open, time.Since(start), wantOpen, want)
			}
		}
		check(0, 0, true)
		check(time.Second, time.Second, true)
		check(time.Hour, 2*time.Second, false)
		check(0, 0, false)
	})
}
