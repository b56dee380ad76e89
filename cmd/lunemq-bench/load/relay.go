package load

import (
	"fmt"
	"math"
	"net"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// relay forwards bytes without parsing messages, and so shows the least that any broker needs. It
// answers CONNECT, SUBSCRIBE and PINGREQ. The first message of a connection decides which
// subscribers get everything that the connection sends, and all its messages must have the length
// of the first. Owned by its loop.
type relay struct {
	loop    *loop
	filters map[*conn][]string // of subscribers
}

// relayed is one connection of the relay.
type relayed struct {
	relay *relay
	dec   packet.Decoder
	to    []*conn
	unit  int // bytes of a message; 0 = the connection has not published yet
}

// serveRelay runs a relay at the address in args.
func serveRelay(args []string) error {
	ln, err := net.Listen("tcp", append(args, "127.0.0.1:1883")[0])
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	defer ln.Close()
	l, err := newLoop(nil)
	if err != nil {
		return err
	}
	r := &relay{loop: l, filters: map[*conn][]string{}}
	raw, err := ln.(*net.TCPListener).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { l.add(int(fd), &conn{accept: func() error { return r.accept(int(fd)) }}) })
	}
	l.meter.fail(err)
	l.run(func(int64) int64 { return math.MaxInt64 }, func() bool { return false })
	return l.meter.err
}

func (r *relay) accept(ln int) error {
	for {
		fd, err := accept(ln)
		if fd < 0 || err != nil {
			return err
		}
		r.loop.add(fd, &conn{receive: (&relayed{relay: r}).receive})
	}
}

// receive answers packets until the connection publishes, and forwards whole messages from then on.
func (r *relayed) receive(c *conn, p []byte) (used int, err error) {
	for r.unit == 0 {
		pkt, n, err := r.dec.Decode(p[used:])
		if n == 0 || err != nil {
			return used, err
		}
		if _, is := pkt.(*packet.Publish); !is {
			used += n
		}
		if answer := r.answer(c, pkt, n); answer != nil {
			c.out = answer.Append(c.out, r.dec.Version)
		}
	}
	whole := (len(p) - used) / r.unit * r.unit
	for _, to := range r.to {
		if whole > 0 && !to.closed {
			r.relay.loop.send(to, p[used:used+whole])
		}
	}
	return used + whole, nil
}

// answer returns the answer to a packet of n bytes, nil for none.
func (r *relayed) answer(c *conn, p packet.Packet, n int) packet.Packet {
	switch p := p.(type) {
	case *packet.Connect:
		return &packet.Connack{}
	case *packet.Pingreq:
		return &packet.Pingresp{}
	case *packet.Subscribe:
		for _, f := range p.Topics {
			r.relay.filters[c] = append(r.relay.filters[c], f.Filter)
		}
		return &packet.Suback{PacketID: p.PacketID, Codes: make([]mqtt.ReasonCode, len(p.Topics))}
	case *packet.Publish:
		r.unit = n
		for to, filters := range r.relay.filters {
			if slices.ContainsFunc(filters, func(f string) bool { return topic.Match(f, p.Topic) }) {
				r.to = append(r.to, to)
			}
		}
	}
	return nil
}
