package local

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var done atomic.Int64
		x := Throttle{Do: func() { done.Add(1) }}
		for range 2 {
			for range 1000 {
				x.Call(BatchFor)
			}
			first := done.Swap(0)
			timetest.Sleep(BatchFor + 1)
			if later := done.Swap(0); first != throttleBurst || later != 1 {
				t.Errorf("%d calls at once, and %d later", first, later)
			}
			timetest.Sleep(time.Second)
		}
	})
}
