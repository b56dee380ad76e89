package stream

import (
	"slices"
	"testing"

	"github.com/lunemq/lunemq/cluster/membership"
)

// TestInbox_RestartsTwice: the mark does not fall behind what the last incarnation has stored, nor does a failed commit forget that.
func TestInbox_RestartsTwice(t *testing.T) {
	in := NewInbox([2]membership.Seq{QoS2: 100})
	in.Lacks(QoS2, []membership.Seq{5, 8})
	for range 2 {
		for seq, want := range []bool{true, false, false, true} {
			if fresh, _ := in.Received(QoS2, membership.Seq(5+seq)); fresh != want {
				t.Errorf("%d: fresh is %t", 5+seq, fresh)
			}
		}
		if upTo, missing := in.Stored(QoS2, 5); upTo != 100 || !slices.Equal(missing, []membership.Seq{8}) {
			t.Errorf("up to %d, without %v", upTo, missing)
		}
		in.Rewind()
	}
}
