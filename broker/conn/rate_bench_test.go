package conn

import (
	"testing"
	"time"

	"golang.org/x/time/rate"
)

// BenchmarkRateWindow compares the cost per message with that of a rate.Limiter.
func BenchmarkRateWindow(b *testing.B) {
	now := time.Now()
	b.Run("window", func(b *testing.B) {
		var w rateWindow
		for b.Loop() {
			now = now.Add(time.Millisecond)
			w.add(now, 1)
		}
	})
	b.Run("rate.Limiter", func(b *testing.B) {
		l := rate.NewLimiter(2000, 2000)
		for b.Loop() {
			now = now.Add(time.Millisecond)
			l.AllowN(now, 1)
		}
	})
}
