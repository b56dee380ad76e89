package core

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestTally: the gauges of a snapshot share one pass, however long it takes. With many sessions no snapshot waits for it,
// and passes take a small share of the time.
func TestTally(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var passes atomic.Int64
		slow := func() totals {
			<-time.After(2 * time.Second)
			return totals{queued: passes.Add(1)}
		}
		var x tally
		for range 3 {
			if got := x.get(manySessions, slow); got.queued != 1 {
				t.Fatalf("got the result of pass %d, want 1", got.queued)
			}
		}
		for range 100 {
			began := <-time.After(time.Second)
			if x.get(manySessions+1, slow); time.Since(began) > 0 {
				t.Fatal("a snapshot has waited")
			}
		}
		if got := x.get(manySessions+1, slow); got.queued != 4 {
			t.Errorf("%d passes, want 4", got.queued)
		}
	})
}
