package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// TestTenure_EndsBeforeAnElection: a leader never counts on time in which another replica leads. That also holds if its
// loop hangs as in an fsync, or if it still hears the others.
func TestTenure_EndsBeforeAnElection(t *testing.T) {
	for _, fault := range []string{"hangs", "is not heard"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, func(int) StateMachine { return newList() })
				timetest.Sleep(time.Minute)
				if leader, follower := c.groups[0].Tenure(), c.groups[1].Tenure(); leader < 4*time.Second || follower != 0 {
					t.Errorf("the leader has a tenure of %v, a follower %v", leader, follower)
				}
				c.sending.Store(new(func(from membership.Node) bool {
					if from == 1 && fault == "hangs" {
						<-t.Context().Done()
					}
					return from != 1
				}))
				var promised time.Time
				for began := time.Now(); c.groups[1].Status().Leader <= 1; timetest.Sleep(10 * time.Millisecond) {
					if time.Since(began) > time.Minute {
						t.Fatal("no other replica leads")
					}
					if end := time.Now().Add(c.groups[0].Tenure()); end.After(promised) {
						promised = end
					}
				}
				if left := time.Until(promised); left > 0 {
					t.Errorf("another replica leads %v before the end of the tenure", left)
				}
			})
		})
	}
}

// TestTenure_LastsUnderLoad: a leader sends heartbeats also if its loop never runs out of work.
func TestTenure_LastsUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(int) StateMachine { return newList() })
		timetest.Sleep(time.Minute)
		r := begin(t, c.groups[0])
		c.sending.Store(new(func(from membership.Node) bool {
			if from == 1 {
				r.Propose([]byte("x"), func(error) {})
				timetest.Sleep(50 * time.Millisecond) // stands for an fsync
			}
			return true
		}))
		defer timetest.Sleep(time.Second) // until the last turn has ended
		defer c.sending.Store(nil)
		for i := range 15 {
			if timetest.Sleep(time.Second); c.groups[0].Tenure() < 3*time.Second {
				t.Fatalf("after %d s the tenure is %v", i+1, c.groups[0].Tenure())
			}
		}
	})
}
