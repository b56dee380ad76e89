package cmd

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestInsist(t *testing.T) {
	for _, c := range []struct {
		failures, status int
		left             []time.Duration // in seconds
	}{{0, 0, []time.Duration{20}}, {2, 0, []time.Duration{20, 15, 10}}, {9, 1, []time.Duration{20, 15, 10, 5}}} {
		synctest.Test(t, func(t *testing.T) {
			var left []time.Duration
			status := insist(t.Context(), 20*time.Second, func(d time.Duration) int {
				if left = append(left, d/time.Second); len(left) <= c.failures {
					return 1
				}
				return 0
			})
			if status != c.status || !slices.Equal(left, c.left) {
				t.Errorf("%d failures: got status %d after %d", c.failures, status, left)
			}
		})
	}
}
