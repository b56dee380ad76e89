package beat

import "time"

// Next returns the first time after now at which the wall clock is a multiple of period, which must be positive. The
// result keeps the monotonic reading of now, so setting the clock does not prolong a wait for it.
func Next(now time.Time, period time.Duration) time.Time {
	return now.Add(period - now.Sub(now.Truncate(period)))
}

// Until returns the time until the next beat. It is positive and at most period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return Next(now, period).Sub(now)
}

// After is like time.After, but fires at the next beat.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

var started = time.Now()

// Stamp returns a time as a positive number of nanoseconds, for an atomic variable. Unlike with time.Time.UnixNano, the
// difference of two stamps does not change when the clock is set. A stamp means nothing in another process.
func Stamp(now time.Time) int64 { return started.UnixNano() + int64(now.Sub(started)) }
