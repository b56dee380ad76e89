package timetest

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep_OnlyInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if Sleep(time.Hour); time.Since(start) != time.Hour {
			t.Errorf("slept for %s", time.Since(start))
		}
	})
	defer func() {
		if recover() == nil {
			t.Error("no panic in real time")
		}
	}()
	Sleep(0)
}

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if Until(time.Second, func() bool { return false }) {
			t.Error("no timeout")
		}
		calls := 0
		if !Until(time.Second, func() bool { Sleep(time.Minute); calls++; return calls == 2 }) {
			t.Error("no further call after a stall")
		}
	})
}
