package fair

import (
	"context"
	"sync/atomic"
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

// However long the queue is, the server has no more requests of a tenant than it has slots.
func TestSlots_RequestsDoNotTimeOutAtTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		var answered atomic.Int64
		for range 1000 {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				release, err := s.TakeForRequest(ctx, "a", 2)
				if err != nil {
					return
				}
				defer release()
				select {
				case <-time.After(time.Second):
					answered.Add(1)
				case <-ctx.Done():
					t.Error("a request was abandoned")
				}
			}()
			<-time.After(20 * time.Millisecond)
		}
		if <-time.After(time.Minute); answered.Load() < 40 {
			t.Errorf("only %d requests were answered in 20 seconds", answered.Load())
		}
	})
}
