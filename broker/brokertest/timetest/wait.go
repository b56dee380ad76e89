package timetest

import "time"

// Sleep lets simulated time pass. It panics outside a synctest bubble, so a helper that calls it cannot
// make a test wait for real time.
func Sleep(d time.Duration) {
	mustBeSimulated()
	time.Sleep(d)
}

// AfterFunc calls f after d of simulated time. It panics outside a synctest bubble.
func AfterFunc(d time.Duration, f func()) {
	mustBeSimulated()
	time.AfterFunc(d, f)
}

func mustBeSimulated() {
	if now := time.Now(); now != now.Round(0) { // only the clock of a bubble has no monotonic reading
		panic("waiting for real time: use synctest.Test, or wait for a condition with timetest.Until")
	}
}

// Until polls done, on the real or the simulated clock, and reports whether it returned true within limit.
// The last call starts after the limit, so a stalled process does not cause a timeout by itself.
func Until(limit time.Duration, done func() bool) bool {
	start := time.Now()
	for {
		waited := time.Since(start)
		if done() {
			return true
		}
		if waited > limit {
			return false
		}
		time.Sleep(min(time.Millisecond+waited/100, 50*time.Millisecond))
	}
}
