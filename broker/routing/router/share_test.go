package router

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// polled is an idle subscriber that counts the calls of Readiness.
type polled struct {
	recorder
	calls *int
}

func (s *polled) Readiness() mqtt.Readiness {
	*s.calls++
	return mqtt.Idle
}

// TestChoose_LargeGroup: a standalone broker does not visit all members of a group to find an idle one.
func TestChoose_LargeGroup(t *testing.T) {
	r, calls := New(nil, false, nil), 0
	for range 1000 {
		r.Subscribe("", mqtt.Subscription{ShareName: "g", Filter: "t"}, &polled{calls: &calls}, false)
	}
	g, _ := subtrie.Of(r.subs).Group("", mqtt.Share{Name: "g", Filter: "t"})
	for p, name := range policyNames {
		calls = 0
		if _, top := r.choose(search{policy: Policy(p), m: &mqtt.Message{}}, &g); top == noMember || calls != 1 {
			t.Errorf("%s: found a member of rank %d after visiting %d", name, top, calls)
		}
	}
}
