package node

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/cluster/membership"
)

func TestMemoryRefusals(t *testing.T) {
	var r memoryRefusals
	now := time.Now()
	for i, x := range []struct {
		after   time.Duration
		node    membership.Node
		level   pressure.Level
		refused bool
	}{
		{0, 1, pressure.Normal, false},
		{0, 1, pressure.High, true},
		{time.Second, 2, pressure.High, true},
		{time.Second, 1, pressure.High, false}, // no other machine has taken it
		{time.Second, 2, pressure.Full, true},
		{time.Second, 2, pressure.Severe, false},
		{time.Hour, 1, pressure.High, true},
	} {
		now = now.Add(x.after)
		if got := r.refuses(now, x.node, x.level); got != x.refused {
			t.Errorf("offer %d: refused is %v", i, got)
		}
	}
}
