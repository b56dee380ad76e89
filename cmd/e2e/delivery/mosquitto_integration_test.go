//go:build integration

package delivery

import (
	"strconv"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// mosquittoBridge starts Mosquitto as the remote broker of a bridge. A persistent session there collects the messages.
func mosquittoBridge(t *testing.T) destination {
	port := e2etest.PortOfFive(t)
	conf := []string{"user root", "persistence true", "persistence_location " + t.TempDir() + "/", "max_queued_messages 0"}
	server := e2etest.StartMosquitto(t, port, conf...)
	connect := func() *brokertest.Client {
		c, _ := brokertest.Connect(t, "127.0.0.1:"+port, packet.Connect{Version: mqtt.V311, ClientID: "collector"})
		return c
	}
	c := connect()
	c.Subscribe(mqtt.AtLeastOnce, "load/+", "end")
	c.Close()
	var numbers []int
	rounds := 0
	return destination{
		name: "Mosquitto",
		settings: []string{"plugins.bridge=on", "bridge.tcp.far=127.0.0.1:" + port, "bridge.tcp.far.mqtt_version=4",
			"bridge.tcp.far.restart_timeout=1", "bridge.tcp.far.max_inflight_messages=200", "bridge.tcp.far.topic.1=load/+ out 1"},
		stop: func() {
			_ = server.Process.Signal(syscall.SIGTERM) // it saves its sessions
			defer timetest.KillLater(server.Process)()
			_ = server.Wait()
		},
		start: func() { server = e2etest.StartMosquitto(t, port, conf...) },
		received: func() []int {
			c := connect()
			defer c.Close()
			rounds++
			c.Publish(packet.Publish{Topic: "end", Payload: []byte(strconv.Itoa(rounds)), QoS: mqtt.AtLeastOnce})
			for {
				m := c.Take()
				if n, _ := strconv.Atoi(string(m.Payload)); m.Topic != "end" {
					numbers = append(numbers, n)
				} else if n == rounds {
					return numbers
				}
			}
		},
	}
}
