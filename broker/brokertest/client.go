package brokertest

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

// Patience is how long a client waits for a packet.
const Patience = 10 * time.Second

// Client speaks MQTT packet by packet. Owned by one goroutine.
type Client struct {
	t  testing.TB
	c  *client.Conn
	id uint16
	// later holds packets that Await has skipped.
	later []packet.Packet
}

// NewClient wraps a network connection.
func NewClient(t testing.TB, nc net.Conn, v mqtt.Version) *Client {
	c := client.New(nc, v)
	c.Timeout = Patience
	return &Client{t: t, c: c}
}

// Connect connects to a TCP address; the version is 5.0 unless p says otherwise. The CONNACK is
// nil if the broker closes the connection without one.
func Connect(t testing.TB, address string, p packet.Connect) (*Client, *packet.Connack) {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	if p.Version == 0 {
		p.Version = mqtt.V5
	}
	c := NewClient(t, nc, p.Version)
	return c, c.Connect(p)
}

// Connect dials and sends c; the version is 5.0 unless c says otherwise. It
// returns the client and the CONNACK.
func (b *Broker) Connect(c packet.Connect) (*Client, *packet.Connack) {
	b.t.Helper()
	x, ack := b.TryConnect(c)
	if ack == nil {
		b.t.Fatal("the broker closed the connection without CONNACK")
	}
	return x, ack
}

// TryConnect is Connect for a broker that may close the connection without a
// CONNACK, which then is nil.
func (b *Broker) TryConnect(c packet.Connect) (*Client, *packet.Connack) {
	b.t.Helper()
	if c.Version == 0 {
		c.Version = mqtt.V5
	}
	x := NewClient(b.t, b.Dial(), c.Version)
	return x, x.Connect(c)
}

// Connect sends CONNECT and returns the CONNACK, nil if the broker closes the
// connection without one.
func (c *Client) Connect(p packet.Connect) *packet.Connack {
	c.t.Helper()
	ack, err := c.c.Connect(&p)
	if err != nil && !errors.Is(err, io.EOF) {
		c.t.Fatalf("waiting for CONNACK: %v", err)
	}
	return ack
}

// Version returns the client's protocol version.
func (c *Client) Version() mqtt.Version { return c.c.Version }

// Send writes packets.
func (c *Client) Send(ps ...packet.Packet) {
	c.t.Helper()
	if err := c.c.Send(ps...); err != nil {
		c.t.Fatalf("send %s: %v", ps[0].Type(), err)
	}
}

// TrySend is Send for a connection that the broker may have closed.
func (c *Client) TrySend(ps ...packet.Packet) { _ = c.c.Send(ps...) }

// Raw writes bytes as they are.
func (c *Client) Raw(p []byte) {
	c.t.Helper()
	if _, err := c.c.Write(p); err != nil {
		c.t.Fatalf("send % x: %v", p, err)
	}
}

// Receive returns the next packet, or the error of the connection: io.EOF when
// the broker closed it.
func (c *Client) Receive() (packet.Packet, error) {
	if len(c.later) > 0 {
		p := c.later[0]
		c.later = c.later[1:]
		return p, nil
	}
	return c.c.Receive()
}

// Await returns the next packet of type P; others that come before stay for
// Receive.
func Await[P packet.Packet](c *Client) P {
	c.t.Helper()
	for {
		p, err := c.c.Receive()
		if err != nil {
			c.t.Fatalf("waiting for %T: %v", *new(P), err)
		}
		if x, ok := p.(P); ok {
			return x
		}
		c.later = append(c.later, p)
	}
}

// Silent checks that nothing comes within d.
func (c *Client) Silent(d time.Duration) {
	c.t.Helper()
	c.c.Timeout = d
	defer func() { c.c.Timeout = Patience }()
	if p, err := c.c.Receive(); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("got %+v %v, want silence", p, err)
	}
}

// Next returns the next packet, which must be of type P.
func Next[P packet.Packet](c *Client) P {
	c.t.Helper()
	p, err := c.Receive()
	if err != nil {
		c.t.Fatalf("waiting for %T: %v", *new(P), err)
	}
	x, ok := p.(P)
	if !ok {
		c.t.Fatalf("got %s %+v, want %T", p.Type(), p, *new(P))
	}
	return x
}

// Ended waits until the broker closes the connection and returns the
// DISCONNECT it sent before, if any. Other packets are skipped.
func (c *Client) Ended() *packet.Disconnect {
	c.t.Helper()
	var last *packet.Disconnect
	for {
		p, err := c.Receive()
		if errors.Is(err, io.EOF) {
			return last
		}
		if err != nil {
			c.t.Fatalf("waiting for the end: %v", err)
		}
		if d, ok := p.(*packet.Disconnect); ok {
			last = d
		}
	}
}

// Quiet checks that nothing is in transit to the client: whatever was sent
// before a PINGREQ is answered before it.
func (c *Client) Quiet() {
	c.t.Helper()
	c.Send(&packet.Pingreq{})
	if p, err := c.Receive(); err != nil || p.Type() != packet.TypePingresp {
		c.t.Fatalf("got %v %+v, want silence", err, p)
	}
}

// Subscribe makes subscriptions and returns the SUBACK's codes.
func (c *Client) Subscribe(q mqtt.QoS, filters ...string) []mqtt.ReasonCode {
	c.t.Helper()
	c.id = c.id%65535 + 1 // 0 is not a packet identifier
	p := &packet.Subscribe{PacketID: c.id}
	for _, f := range filters {
		p.Topics = append(p.Topics, packet.TopicFilter{Filter: f, QoS: q})
	}
	c.Send(p)
	ack := Await[*packet.Suback](c)
	if ack.PacketID != c.id {
		c.t.Fatalf("SUBACK for %d, want %d", ack.PacketID, c.id)
	}
	return ack.Codes
}

// Publish publishes a message and completes the handshake.
func (c *Client) Publish(p packet.Publish) mqtt.ReasonCode {
	c.t.Helper()
	if p.QoS > 0 && p.PacketID == 0 {
		c.id = c.id%65535 + 1
		p.PacketID = c.id
	}
	c.Send(&p)
	switch p.QoS {
	case mqtt.AtLeastOnce:
		return Await[*packet.Puback](c).Code
	case mqtt.ExactlyOnce:
		rec := Await[*packet.Pubrec](c)
		if !rec.Code.IsError() {
			c.Send(&packet.Pubrel{PacketID: p.PacketID})
			Await[*packet.Pubcomp](c)
		}
		return rec.Code
	}
	return mqtt.Success
}

// Take receives one PUBLISH and completes its handshake.
func (c *Client) Take() *packet.Publish {
	c.t.Helper()
	p := Next[*packet.Publish](c)
	if ack := client.Answer(p); ack != nil {
		c.Send(ack)
	}
	if p.QoS == mqtt.ExactlyOnce {
		c.Send(client.Answer(Await[*packet.Pubrel](c)))
	}
	return p
}

// Close drops the network connection without a DISCONNECT.
func (c *Client) Close() { _ = c.c.Close() }
