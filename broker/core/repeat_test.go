package core_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestReusedPacketIdentifierIsReported: all repeats are counted, but a retransmission with DUP is no fault.
func TestReusedPacketIdentifierIsReported(t *testing.T) {
	var log brokertest.Output
	b := brokertest.Start(t, brokertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
	for i, step := range []struct{ dup, reported bool }{{false, false}, {true, false}, {false, true}} {
		c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "radio"})
		c.Send(&packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 1, Dup: step.dup})
		brokertest.Next[*packet.Pubrec](c)
		c.Send(&packet.Disconnect{})
		c.Ended()
		repeats, journal := b.Metrics.MQTTPublishRepeated.Count(), b.Server.Journal.Of(mqtt.SessionKey{ClientID: "radio"})
		if repeats != int64(i) || len(journal) > 0 != step.reported || strings.Contains(log.String(), "without sending PUBREL") != step.reported {
			t.Errorf("step %d: %d repeats, journal %v, log:\n%s", i, repeats, journal, log.String())
		}
	}
}
