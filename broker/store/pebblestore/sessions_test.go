package pebblestore

import (
	"math/rand/v2"
	"testing"
)

// TestSession_Skipped: a number that was appended never counts as skipped, and one that was recently passed over does.
func TestSession_Skipped(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, spread := range []uint64{3, 100, skipWindow, 3 * skipWindow} {
		s, appended := &session{}, map[uint64]bool{1: true}
		s.advance(1)
		for range 500 {
			number := max(s.last, spread) - spread + 1 + r.Uint64N(2*spread)
			s.advance(number)
			appended[number] = true
			for n := s.last - min(s.last, 2*skipWindow) + 1; n <= s.last; n++ {
				if want := !appended[n] && s.last-n < skipWindow; s.wasSkipped(n) != want {
					t.Fatalf("spread %d: after %d, with %d as the last, %d counts as skipped: %v", spread, number, s.last, n, !want)
				}
			}
		}
	}
}
