package client

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Conn is one network connection that speaks MQTT. Owned by one goroutine; any may close it.
type Conn struct {
	net.Conn
	Version mqtt.Version  // 0 on the server side until the first packet, a CONNECT
	Timeout time.Duration // of each Receive; 0 = none
	in      []byte        // read and not yet decoded
}

// readSize is the minimum buffer space for a read, in bytes.
const readSize = 4096

// New returns a connection for a protocol version.
func New(nc net.Conn, v mqtt.Version) *Conn { return &Conn{Conn: nc, Version: v} }

// Send writes packets in one piece.
func (c *Conn) Send(ps ...packet.Packet) error {
	var out []byte
	for _, p := range ps {
		out = p.Append(out, c.Version)
	}
	_, err := c.Write(out)
	return err
}

// Receive returns the next packet, which the caller may keep.
//
// Errors: io.EOF when the other side has closed or reset the connection,
// os.ErrDeadlineExceeded after Timeout, *mqtt.Error for bytes that are no packet.
func (c *Conn) Receive() (packet.Packet, error) {
	if c.Timeout > 0 {
		_ = c.SetReadDeadline(time.Now().Add(c.Timeout))
	}
	for {
		// A decoder of its own and bytes that are never overwritten let the caller keep the packet.
		dec := packet.Decoder{Version: c.Version}
		p, n, err := dec.Decode(c.in)
		if err != nil {
			return nil, err
		}
		if n > 0 {
			c.Version, c.in = dec.Version, c.in[n:]
			return p, nil
		}
		c.in = slices.Grow(c.in, readSize)
		n, err = c.Read(c.in[len(c.in):cap(c.in)])
		c.in = c.in[:len(c.in)+n]
		if n == 0 && err != nil {
			if os.IsTimeout(err) {
				return nil, err
			}
			return nil, io.EOF
		}
	}
}

// Buffered returns the bytes that were read behind the last packet.
func (c *Conn) Buffered() []byte { return c.in }

// Connect sends CONNECT and returns the CONNACK, whatever its reason code is.
func (c *Conn) Connect(p *packet.Connect) (*packet.Connack, error) {
	if err := c.Send(p); err != nil {
		return nil, err
	}
	answer, err := c.Receive()
	if err != nil {
		return nil, err
	}
	ack, ok := answer.(*packet.Connack)
	if !ok {
		return nil, fmt.Errorf("client: expected CONNACK, got %v", answer.Type())
	}
	return ack, nil
}

// Answer returns the packet that acknowledges p, or nil if none is due.
//
// Spec: MQTT 5.0 §4.3.
func Answer(p packet.Packet) packet.Packet {
	switch p := p.(type) {
	case *packet.Publish:
		switch p.QoS {
		case mqtt.AtLeastOnce:
			return &packet.Puback{PacketID: p.PacketID}
		case mqtt.ExactlyOnce:
			return &packet.Pubrec{PacketID: p.PacketID}
		}
	case *packet.Pubrec:
		if !p.Code.IsError() {
			return &packet.Pubrel{PacketID: p.PacketID}
		}
	case *packet.Pubrel:
		return &packet.Pubcomp{PacketID: p.PacketID}
	}
	return nil
}
