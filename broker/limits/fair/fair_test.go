package fair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestQueue_MountpointsTakeTurns(t *testing.T) {
	var q Queue[string]
	for _, x := range []string{"a1", "a2", "a3", "b1", "c1", "b2"} {
		q.Push(x[:1], x)
	}
	got := ""
	for q.Len() > 0 {
		got += q.Pop()
	}
	if got != "a1b1c1a2b2a3" || len(q.items) > 0 {
		t.Errorf("got %s, and %v is left", got, q.items)
	}
}

func TestSlots_LimitEachMountpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		take := func(mountpoint string) func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			release, _ := s.Take(ctx, mountpoint, 1)
			return release
		}
		release := take("a")
		if take("a") != nil || take("b") == nil {
			t.Error("the limit is not that of one mountpoint")
		}
		if release(); take("a") == nil {
			t.Error("the slot was not released")
		}
	})
}
