package sessions_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestCluster_Owner: a client neither ends nor resumes the session of another user name on another node, also
// while that node is down.
func TestCluster_Owner(t *testing.T) {
	x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"check_usernames=off"}})
	connect := func(node int, user string, p packet.Connect) (*brokertest.Client, *packet.Connack) {
		t.Helper()
		p.Username, p.HasUsername = user, true
		return x.Node(node).Connect(p)
	}
	refused := func(node int, p packet.Connect) {
		t.Helper()
		for _, clean := range []bool{true, false} {
			p.CleanStart = clean
			if _, ack := connect(node, "bob", p); ack.Code != mqtt.NotAuthorized {
				t.Errorf("node %d, clean start %t: bob gets %v", node, clean, ack.Code)
			}
		}
	}
	ann, _ := connect(3, "ann", scenario.Persistent("c"))
	ann.Subscribe(mqtt.AtLeastOnce, "a")
	short, _ := connect(3, "ann", packet.Connect{ClientID: "short"})
	x.Together()
	refused(1, scenario.Persistent("c"))
	refused(2, packet.Connect{ClientID: "short"})
	ann.Quiet()
	short.Quiet()
	x.Node(3).Stop()
	refused(1, scenario.Persistent("c"))
	brokertest.Eventually(t, func() bool { // the session has ended with its node
		_, ack := connect(2, "bob", packet.Connect{ClientID: "short"})
		return ack.Code == mqtt.Success
	})
	x.Node(3).Start()
	x.Together()
	ann, ack := connect(2, "ann", scenario.Persistent("c"))
	if ack.Code != mqtt.Success {
		t.Fatalf("ann gets %v", ack.Code)
	}
	ann.Publish(packet.Publish{Topic: "a", QoS: 1})
	ann.Take() // her subscription is still there
}
