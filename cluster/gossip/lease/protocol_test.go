package lease

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster/internal/local"
)

// TestGrant_Contested: a witness reports the lease of a successor for as long as it lasts.
func TestGrant_Contested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Lease{node: &local.Node{Parts: local.Parts{Store: memstore.New()}}, granted: map[holder]time.Time{}}
		for i, step := range []struct{ sole, want bool }{{true, true}, {false, false}, {true, false}, {true, true}} {
			if _, err := l.grant(holder{2, 1}, 3*time.Second, step.sole); err != nil || l.holdersAreSole() != step.want {
				t.Errorf("grant %d: sole is %v, error %v", i, l.holdersAreSole(), err)
			}
			timetest.Sleep(2 * time.Second)
		}
	})
}
