package conn

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestFence: it outdates only the decisions about its clients, until it has forgotten some. It never misses one.
func TestFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Fence
		began, first, other := time.Now(), mqtt.SessionKey{ClientID: "0"}, mqtt.SessionKey{ClientID: "other"}
		for i := range 3 * fenceClients {
			f.Raise(mqtt.SessionKey{ClientID: strconv.Itoa(i)})
			if !f.outdates(first, began) || f.outdates(other, began) != (i >= 2*fenceClients) || f.outdates(first, began.Add(1)) {
				t.Fatalf("wrong after %d clients", i+1)
			}
		}
	})
}
