package listener

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMaxRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pauses := 0
		l := &Listener{spec: Spec{Events: Events{Throttled: func() { pauses++ }}}}
		var p pacer
		stop := make(chan struct{})
		accept := func(n, perSecond int) time.Duration {
			began := time.Now()
			for range n {
				l.waitForRate(&p, stop)
				p.accepted(perSecond)
			}
			return time.Since(began).Round(time.Millisecond)
		}
		if took := accept(1000, 0); took != 0 || pauses != 0 {
			t.Errorf("without a limit: %s, %d pauses", took, pauses)
		}
		if took := accept(210, 100); took != 2*time.Second || pauses != 200 {
			t.Errorf("a burst of 10 and 200 more at 100 a second: %s, %d pauses", took, pauses)
		}
		if close(stop); l.waitForRate(&p, stop) {
			t.Error("a closed listener waits")
		}
	})
}
