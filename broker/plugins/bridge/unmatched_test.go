package bridge_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
)

// leaveMessages returns a broker at which the session c has the messages far/x/1 and far/x/2, with these QoS.
func leaveMessages(t *testing.T) *brokertest.Broker {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{}, remote.Addr, "client_id=c", "mqtt_version=5", "topic.1=x/* in 2 near/ far/")
	p.wait("up", isUp)
	local.Stop()
	pub, _ := remote.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	pub.Publish(packet.Publish{Topic: "far/x/1", QoS: 1})
	pub.Publish(packet.Publish{Topic: "far/x/2", QoS: 2})
	return remote
}

func expectLeftMessages(t *testing.T, sub *brokertest.Client) {
	t.Helper()
	if a, b := sub.Take().Topic, sub.Take().Topic; min(a, b) != "near/x/1" || max(a, b) != "near/x/2" {
		t.Errorf("got %s and %s", a, b)
	}
}

func TestBridge_UnmatchedIncomingIsDeadLetter(t *testing.T) {
	remote := leaveMessages(t)
	local, p := start(t, brokertest.Options{}, remote.Addr, "client_id=c", "mqtt_version=5", "topic.1=y in 1")
	r := p.wait("both messages", func(r bridge.Row) bool { return r.DeadLetters+r.Dropped == 2 })
	if r.Dropped > 0 {
		t.Fatalf("%d messages were dropped", r.Dropped)
	}
	sub := subscriber(local, "#")
	local.Admin("spool retry name=bridge.br.incoming")
	p.wait("the dead letters back", func(r bridge.Row) bool { return r.DeadLetters == 2 && r.SetAside == 0 })
	sub.Quiet()
	p.configure(append(p.set, "bridge.tcp.br.topic.2=x/* in 2 near/ far/")...)
	p.wait("up", isUp)
	local.Admin("spool retry name=bridge.br.incoming")
	expectLeftMessages(t, sub)
}

func TestBridge_WithoutIncomingPatternsLeavesMessagesAtRemote(t *testing.T) {
	remote := leaveMessages(t)
	there := subscriber(remote, "y")
	local, p := start(t, brokertest.Options{}, remote.Addr, "client_id=c", "mqtt_version=5", "topic.1=y out 1")
	for range 2 { // acknowledgements would precede the second message
		send(t, local, "y=1")
		there.Take()
		if r := p.wait("idle", isIdle); r.Dropped > 0 {
			t.Fatalf("%d messages were dropped", r.Dropped)
		}
	}
	sub := subscriber(local, "near/#")
	p.configure(append(p.set, "bridge.tcp.br.topic.2=x/* in 2 near/ far/")...)
	expectLeftMessages(t, sub)
}
