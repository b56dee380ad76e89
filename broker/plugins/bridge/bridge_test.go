package bridge_test

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
)

// subscriber is a client that subscribes to all topics.
func subscriber(b *brokertest.Broker, filters ...string) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	c.Subscribe(2, filters...)
	return c
}

// TestBridge_Directions: messages are forwarded out, in and in both directions, with each QoS and
// each version of MQTT, and prefixes are replaced.
func TestBridge_Directions(t *testing.T) {
	for _, version := range []int{3, 4, 5} {
		for _, direction := range []string{"out", "in", "both"} {
			for q := range 3 {
				t.Run(fmt.Sprintf("v%d/%s/%d", version, direction, q), func(t *testing.T) {
					t.Parallel()
					remote := brokertest.Start(t, brokertest.Options{Set: []string{"listener.tcp.default.allowed_protocol_versions=3,4,5,131,132"}})
					local, p := start(t, brokertest.Options{}, remote.Addr, fmt.Sprintf("mqtt_version=%d", version),
						fmt.Sprintf("topic.1=* %s %d here/ there/", direction, q), "topic.2=plain out")
					p.wait("up", isUp)
					check := func(from, to *brokertest.Broker, at, arrives string) {
						t.Helper()
						sub := subscriber(to, "#")
						defer sub.Close()
						pub, _ := from.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
						defer pub.Close()
						for i := range 3 {
							pub.Publish(packet.Publish{Topic: at, Payload: fmt.Append(nil, i), QoS: 2})
							if m := sub.Take(); m.Topic != arrives || string(m.Payload) != fmt.Sprint(i) || int(m.QoS) != q {
								t.Errorf("got %s %q QoS %d", m.Topic, m.Payload, m.QoS)
							}
						}
						sub.Quiet()
					}
					if direction != "in" {
						check(local, remote, "here/a/b", "there/a/b")
					}
					if direction != "out" {
						check(remote, local, "there/a/b", "here/a/b")
					}
					local.Balanced()
					remote.Balanced()
				})
			}
		}
	}
}

// TestBridge_Limits: max_message_size and max_message_rate apply to messages from the other broker.
func TestBridge_Limits(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{Set: []string{"max_message_size=100", "max_message_rate=1"}}, remote.Addr, "topic.1=* in 1")
	p.wait("up", isUp)
	sub := subscriber(local, "#")
	pub, _ := remote.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	pub.Publish(packet.Publish{Topic: "large", Payload: make([]byte, 100), QoS: 1})
	pub.Publish(packet.Publish{Topic: "small", QoS: 1})
	if got := sub.Take().Topic; got != "small" {
		t.Errorf("got %s", got)
	}
	p.wait("limited", func(r bridge.Row) bool {
		return r.DeadLetters == 1 && r.Dropped == 0 && local.Metrics.MaxMessageRateReached.Count() == 1
	})
}
