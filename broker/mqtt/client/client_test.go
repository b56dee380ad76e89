package client_test

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// pair returns both ends of a connection; the server's learns the version from CONNECT.
func pair(t *testing.T) (c, server *client.Conn) {
	near, far := net.Pipe()
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return client.New(near, mqtt.V5), client.New(far, 0)
}

// TestReceive_KeptPackets: later packets do not change those that were received before.
func TestReceive_KeptPackets(t *testing.T) {
	c, server := pair(t)
	failed := make(chan error, 1)
	go func() {
		_, err := c.Connect(&packet.Connect{Version: mqtt.V5, ClientID: "c"})
		for i := range 100 {
			payload := make([]byte, 100*i)
			for k := range payload {
				payload[k] = byte(i)
			}
			p := packet.Publish{Topic: string(rune('A' + i)), Payload: payload}
			err = errors.Join(err, c.Send(&p, &p))
		}
		failed <- errors.Join(err, c.Close())
	}()
	p, err := server.Receive()
	if connect, ok := p.(*packet.Connect); !ok || connect.ClientID != "c" || server.Version != mqtt.V5 {
		t.Fatalf("got %+v, %v", p, err)
	}
	if err := server.Send(&packet.Connack{}); err != nil {
		t.Fatal(err)
	}
	var all []*packet.Publish
	for {
		p, err := server.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p.(*packet.Publish))
	}
	if err := <-failed; err != nil || len(all) != 200 {
		t.Fatalf("%d packets, %v", len(all), err)
	}
	for n, p := range all {
		i := n / 2
		if p.Topic != string(rune('A'+i)) || len(p.Payload) != 100*i || i > 0 && (p.Payload[0] != byte(i) || p.Payload[100*i-1] != byte(i)) {
			t.Errorf("packet %d has changed: topic %q, %d bytes", n, p.Topic, len(p.Payload))
		}
	}
}

func TestReceive_Timeout(t *testing.T) {
	c, server := pair(t)
	c.Timeout = time.Millisecond
	if p, err := c.Receive(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, %v", p, err)
	}
	c.Timeout = 0
	_ = c.SetReadDeadline(time.Time{})
	go func() { _ = server.Send(&packet.Pingresp{}) }()
	if p, err := c.Receive(); err != nil || p.Type() != packet.TypePingresp {
		t.Errorf("got %v, %v", p, err)
	}
}

func TestConnect_OtherAnswer(t *testing.T) {
	c, server := pair(t)
	go func() {
		_, _ = server.Receive()
		_ = server.Send(&packet.Pingresp{})
	}()
	if ack, err := c.Connect(&packet.Connect{Version: mqtt.V5}); err == nil {
		t.Errorf("accepted as %+v", ack)
	}
}

// TestAnswer follows one QoS 2 message to its end.
func TestAnswer(t *testing.T) {
	var p packet.Packet = &packet.Publish{QoS: mqtt.ExactlyOnce, PacketID: 7}
	for _, want := range []packet.Type{packet.TypePubrec, packet.TypePubrel, packet.TypePubcomp} {
		if p = client.Answer(p); p == nil || p.Type() != want {
			t.Fatalf("got %+v, want %v", p, want)
		}
	}
	if p = client.Answer(p); p != nil {
		t.Errorf("PUBCOMP was answered with %v", p.Type())
	}
	refused := &packet.Pubrec{PacketID: 1, Code: mqtt.QuotaExceeded}
	if p := client.Answer(refused); p != nil {
		t.Errorf("a refusal was answered with %v", p.Type())
	}
}
