//go:build integration

package mosquitto

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_WideSubscriptionInCluster: messages from other nodes are filtered too, live and after the session has
// migrated.
func TestAcceptance_WideSubscriptionInCluster(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Set = []string{"acl.format=mosquitto", "check_usernames=off", "acl.acl_file=" + site{t, t.TempDir()}.write("acl", twoUsers)}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	hello := packet.Connect{ClientID: "viewer", HasSessionExpiry: true, SessionExpiry: 600, HasUsername: true, Username: "bob"}
	viewer, _ := x.Connect(1, hello)
	viewer.Subscribe(1, "#")
	sensor, _ := x.Connect(2, packet.Connect{ClientID: "sensor", CleanStart: true})
	send := func(topics ...string) {
		for _, name := range topics {
			sensor.Publish(packet.Publish{Topic: name, QoS: 1})
		}
	}
	send("office/live", "plant/live")
	wantNext(t, viewer, "plant/live")
	viewer.Quiet()
	leave(viewer)
	send("office/queued", "plant/queued")
	viewer, _ = x.Connect(3, hello)
	wantNext(t, viewer, "plant/queued")
}
