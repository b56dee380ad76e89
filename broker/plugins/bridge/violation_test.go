package bridge_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
)

// liar accepts one connection of a bridge with MQTT 5.0, answers each message with wrong packets,
// and returns the reason code of the DISCONNECT that ends it.
func liar(t *testing.T, l net.Listener, first packet.Packet, answer func(id uint16) packet.Packet) mqtt.ReasonCode {
	t.Helper()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	x := client.New(c, 0)
	for {
		p, err := x.Receive()
		if err != nil {
			t.Fatalf("closed without DISCONNECT: %v", err)
		}
		switch p := p.(type) {
		case *packet.Connect:
			_ = x.Send(&packet.Connack{})
		case *packet.Subscribe:
			_ = x.Send(&packet.Suback{PacketID: p.PacketID, Codes: make([]mqtt.ReasonCode, len(p.Topics))})
			if first != nil {
				_ = x.Send(first)
			}
		case *packet.Publish:
			_ = x.Send(answer(p.PacketID))
		case *packet.Disconnect:
			return p.Code
		}
	}
}

// TestBridge_Violation: a bridge disconnects when the other broker violates the protocol, and
// reports why. It does not acknowledge that message, and keeps its own.
func TestBridge_Violation(t *testing.T) {
	ack := func(id uint16) packet.Ack { return packet.Ack{PacketID: id} }
	for name, c := range map[string]struct {
		first  packet.Packet
		answer func(id uint16) packet.Packet
		code   mqtt.ReasonCode
		says   string
	}{
		"wildcard":    {first: &packet.Publish{Topic: "a/+", QoS: 1, PacketID: 1}, code: mqtt.TopicNameInvalid, says: "wildcard"},
		"no name":     {first: &packet.Publish{QoS: 1, PacketID: 1}, code: mqtt.TopicNameInvalid, says: "is empty"},
		"topic alias": {first: &packet.Publish{Topic: "a", HasTopicAlias: true, TopicAlias: 1}, code: mqtt.TopicAliasInvalid, says: "alias"},
		"SUBSCRIBE":   {first: &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a"}}}, code: mqtt.ProtocolError, says: "SUBSCRIBE from a server"},
		"PUBACK":      {answer: func(id uint16) packet.Packet { return &packet.Puback{Ack: ack(id)} }, code: mqtt.ProtocolError, says: "PUBACK for packet identifier"},
		"PUBCOMP":     {answer: func(id uint16) packet.Packet { return &packet.Pubcomp{Ack: ack(id)} }, code: mqtt.ProtocolError, says: "PUBCOMP for packet identifier"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			local, p := start(t, brokertest.Options{}, l.Addr().String(), "topic.1=# both 2", "mqtt_version=5", "restart_timeout=86400")
			if c.answer != nil {
				publish(local, "t", 2, 1)
			}
			if code := liar(t, l, c.first, c.answer); code != c.code {
				t.Errorf("the bridge says %s, want %s", code, c.code)
			}
			r := p.wait("down", func(r bridge.Row) bool { return r.State == "down" && r.Error != "" })
			if !strings.Contains(r.Error, c.says) || r.Dropped != 0 || c.answer != nil && r.Waiting+r.InFlight != 1 {
				t.Errorf("got %+v", r)
			}
		})
	}
}

// TestBridge_LeavesRemoteUnread: incoming messages wait at the remote broker while their tenant is paused.
func TestBridge_LeavesRemoteUnread(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	local, _ := start(t, brokertest.Options{}, l.Addr().String(), "topic.1=# in 1", "mqtt_version=5", "mountpoint=acme")
	local.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	x := client.New(c, 0)
	_, _ = x.Receive()
	_ = x.Send(&packet.Connack{})
	_, _ = x.Receive() // SUBSCRIBE
	local.Tenants.Of("acme").Uncommitted.Add(1 << 30)
	sent := uint16(0)
	for m := (packet.Publish{Topic: "a", QoS: 1, Payload: make([]byte, 200_000)}); ; sent++ {
		if m.PacketID = sent + 1; sent == 600 {
			t.Fatal("the bridge has read 120 MB")
		}
		_ = c.SetWriteDeadline(time.Now().Add(500 * time.Millisecond))
		if _, err := c.Write(m.Append(nil, mqtt.V5)); err != nil {
			break
		}
	}
	local.Tenants.Of("acme").Uncommitted.Add(-1 << 30)
	for sent > 0 {
		p, err := x.Receive()
		if err != nil {
			t.Fatalf("%d messages are not acknowledged: %v", sent, err)
		}
		if p.Type() == packet.TypePuback {
			sent--
		}
	}
}
