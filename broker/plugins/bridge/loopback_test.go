package bridge_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// TestBridge_SelfCopies: a bridge to its own broker copies each message to another topic, also
// equal messages from clients or other bridges. An equal message from another broker is not taken
// for a repetition of the copy.
func TestBridge_SelfCopies(t *testing.T) {
	far := brokertest.Start(t, brokertest.Options{Set: []string{"listener.tcp.default.allowed_protocol_versions=3,4,5"}}) // it sends back what it gets
	a, p := start(t, brokertest.Options{}, nowhere)
	p.configure("bridge.tcp.br="+a.Addr, "bridge.tcp.br.topic.1=* in 1 copy/ $empty", "bridge.tcp.br.mqtt_version=4",
		"bridge.tcp.far="+far.Addr, "bridge.tcp.far.topic.1=* both 1", "bridge.tcp.far.mqtt_version=4")
	p.wait("up", func(bridge.Row) bool {
		return !slices.ContainsFunc(p.Rows(), func(r bridge.Row) bool { return r.State != "up" })
	})
	here, there := subscriber(a, "#"), subscriber(far, "#")
	f := func(b *brokertest.Broker, topic string, want ...string) {
		t.Helper()
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		pub.Publish(packet.Publish{Topic: topic, Payload: []byte("x"), QoS: 1})
		pub.Close()
		for _, c := range []*brokertest.Client{here, there} {
			var got []string
			for range want {
				got = append(got, c.Take().Topic)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s: got %s", topic, strings.Join(got, ", "))
			}
		}
	}
	f(a, "t", "copy/t", "t")
	f(a, "copy/t", "copy/copy/t", "copy/t")
	f(far, "copy/t", "copy/copy/t", "copy/t")
	f(far, "u", "copy/u", "u")
	here.Quiet()
}

// TestGreeting_Strangers: any client can claim to be a bridge. It may then greet from one broker
// only, does not receive greetings of other bridges, and leaves no state behind.
func TestGreeting_Strangers(t *testing.T) {
	b, p := start(t, brokertest.Options{ACL: "topic a"}, nowhere)
	c, _ := b.Connect(packet.Connect{Version: mqtt.V311, Bridge: true, ClientID: "stranger", CleanStart: true})
	for _, filter := range []string{"+", "#", "a/b", "", strings.Repeat("x", 1000)} {
		if codes := c.Subscribe(0, "$lunemq-bridge/"+filter); !codes[0].IsError() {
			t.Errorf("%.20q is granted", filter)
		}
	}
	for _, brokerID := range []string{"ONE", "TWO", "THREE"} {
		if codes := c.Subscribe(0, "$lunemq-bridge/"+brokerID); codes[0].IsError() {
			t.Errorf("a greeting from %s: %s", brokerID, codes[0])
		}
	}
	if n := p.Bridges.Twins(); n != 1 {
		t.Errorf("one client stands for %d brokers", n)
	}
	c.Send(&packet.Disconnect{})
	c.Ended()
	p.wait("forgotten", func(bridge.Row) bool { return p.Bridges.Twins() == 0 })
}

// TestGreeting_Impostor: a client that greets with the name of the other broker, before or after that
// broker's bridge and with or without a guessed proof, does not disable loop detection.
func TestGreeting_Impostor(t *testing.T) {
	for _, direction := range []string{"out", "in"} {
		t.Run(direction, func(t *testing.T) {
			a, pa := start(t, brokertest.Options{}, nowhere)
			b, pb := start(t, brokertest.Options{}, nowhere)
			impersonate := func(id string) {
				for at, brokerID := range map[*brokertest.Broker]string{a: pb.BrokerID(), b: pa.BrokerID()} {
					c, _ := at.Connect(packet.Connect{Version: mqtt.V311, Bridge: true, ClientID: id, CleanStart: true})
					c.Subscribe(0, "$lunemq-bridge/"+brokerID)
					c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"x", "$lunemq-bridge-proof/" + brokerID}})
					brokertest.Await[*packet.Unsuback](c)
					c.Subscribe(0, "$lunemq-bridge/"+brokerID)
				}
			}
			impersonate("early")
			for p, to := range map[*plugin]string{pa: b.Addr, pb: a.Addr} {
				p.configure("bridge.tcp.br="+to, "bridge.tcp.br.topic.1=t/* "+direction+" 1",
					"bridge.tcp.br.mqtt_version=4", "bridge.tcp.br.client_id=real")
			}
			for p, other := range map[*plugin]*plugin{pa: pb, pb: pa} {
				p.wait("proven", func(r bridge.Row) bool { return isUp(r) && p.Proven(other.BrokerID()) == "real" })
			}
			impersonate("late")
			// A copy of the first message that came back to a would be ahead of the second one from b.
			here, there := subscriber(a, "t/#"), subscriber(b, "t/#")
			publish(a, "t/first", 1, 0)
			there.Take()
			publish(b, "t/second", 1, 0)
			copies := 0
			for here.Take().Topic == "t/first" {
				copies++
			}
			if copies != 1 {
				t.Errorf("the first message was delivered %d times", copies)
			}
			if pa.Proven(pb.BrokerID()) != "real" || pb.Proven(pa.BrokerID()) != "real" {
				t.Error("an impostor has replaced the bridge")
			}
		})
	}
}

// TestGreeting_ImpostorOfADevice: a user that greets under a device's client identifier cannot have that device's backlog taken for a loop.
func TestGreeting_ImpostorOfADevice(t *testing.T) {
	far, remote := start(t, brokertest.Options{}, nowhere)
	disk, err := pebblestore.Open("db", pebblestore.Options{FS: vfs.NewMem()}) // unlike memstore, it has only what is encoded
	if err != nil {
		t.Fatal(err)
	}
	b, p := start(t, brokertest.Options{Store: disk, Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}},
		nowhere, "topic.1=t/* out 1", "mqtt_version=4")
	login := packet.Connect{Version: mqtt.V311, ClientID: "device", CleanStart: true, HasUsername: true, Username: "device"}
	c, _ := b.Connect(login)
	c.Publish(packet.Publish{Topic: "t/a", QoS: 1})
	c.Send(&packet.Disconnect{})
	c.Ended()
	login.Username, login.Bridge = "other", true
	c, _ = b.Connect(login)
	c.Subscribe(0, "$lunemq-bridge/"+remote.BrokerID())
	sub := subscriber(far, "t/#")
	p.configure(append(p.set, "bridge.tcp.br="+far.Addr)...)
	sub.Take()
}

// TestGreeting_OnlyTheAskerIsAnswered: otherwise a SUBSCRIBE would cause a fan-out that nothing paces.
func TestGreeting_OnlyTheAskerIsAnswered(t *testing.T) {
	b, _ := start(t, brokertest.Options{ACL: "topic $lunemq-bridge/#"}, nowhere)
	other, _ := b.Connect(packet.Connect{ClientID: "other"})
	other.Subscribe(0, "$lunemq-bridge/+")
	c, _ := b.Connect(packet.Connect{Version: mqtt.V311, Bridge: true, ClientID: "asker", CleanStart: true})
	c.Subscribe(0, "$lunemq-bridge/ONE")
	c.Take()
	other.Quiet()
	b.Balanced()
}
