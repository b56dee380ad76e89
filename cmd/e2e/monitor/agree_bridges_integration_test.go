//go:build integration

package monitor

import (
	"fmt"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// bridges starts two bridges that forward messages in both directions to another broker. That
// broker sends messages of one bridge back over the other, refuses a large one, and then stops.
func (x *agreeing) bridges() {
	other := e2etest.StartProcess(x.t, x.t.TempDir(), "max_packet_size=10kB")
	set := []string{"set", "plugins.bridge=on"}
	for _, name := range []string{"one", "two"} {
		key := "bridge.tcp." + name
		set = append(set, key+"="+other.Ready["tcp.default"], key+".mqtt_version=5", key+".restart_timeout=1", key+".max_outgoing_buffered_messages=3")
		for q := range 3 {
			set = append(set, fmt.Sprintf("%s.topic.%d=open/over%d/* both %d", key, q+1, q, q))
		}
	}
	x.admin(x.t, set...)
	for _, name := range []string{"one", "two"} {
		x.await("gauge.bridge_up{bridge="+name+"}", some)
	}
	there, here := (&traffic{Process: other, t: x.t}).client(packet.Connect{}), x.client(packet.Connect{})
	for q := mqtt.AtMostOnce; q <= mqtt.ExactlyOnce; q++ {
		here.Publish(packet.Publish{Topic: fmt.Sprintf("open/over%d/there", q), QoS: q})
		there.Publish(packet.Publish{Topic: fmt.Sprintf("open/over%d/here", q), QoS: q})
		for _, way := range []string{"in", "out"} {
			x.await(fmt.Sprintf("counter.vmq_bridge_publish_%s_%d{bridge=one}", way, q), some)
		}
	}
	x.await("counter.bridge_looped{bridge=one}", some)
	here.Publish(packet.Publish{Topic: "open/over1/large", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 20<<10)})
	x.await("gauge.bridge_dead_letters{bridge=one}", some)
	other.Kill()
	x.await("gauge.bridge_up{bridge=one}", func(n int64) bool { return n == 0 })
	for range 10 {
		here.Publish(packet.Publish{Topic: "open/over1/there", QoS: mqtt.AtLeastOnce})
	}
	x.expect("counter.vmq_bridge_dropped_msgs{bridge=one}", "gauge.bridge_waiting{bridge=one}", "gauge.bridge_oldest_seconds{bridge=one}")
}
