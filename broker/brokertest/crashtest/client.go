package crashtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// link is one network connection of a client; its end ends run.
type link struct{ *client.Conn }

// dialer opens a network connection to the broker.
type dialer func(context.Context) (net.Conn, error)

// open connects a persistent 5.0 session; ok = false when the broker is gone.
func open(ctx context.Context, dial dialer, id string) (l link, present, ok bool) {
	nc, err := dial(ctx)
	if err != nil {
		return link{}, false, false
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	l = link{client.New(nc, mqtt.V5)}
	ack, err := l.Connect(&packet.Connect{Version: mqtt.V5, ClientID: id, SessionExpiry: 0xFFFFFFFF, HasSessionExpiry: true, KeepAlive: 60})
	return l, err == nil && ack.SessionPresent, err == nil && ack.Code == mqtt.Success
}

// send writes a packet; errors show at the next read.
func (l link) send(p packet.Packet) { _ = l.Send(p) }

// end closes the connection; packets in transit are lost.
func (l link) end() { _ = l.Close() }

// next returns the next packet, nil at the end of the connection.
func (l link) next() packet.Packet {
	p, err := l.Receive()
	if err != nil {
		return nil
	}
	return p
}

// publisher sends numbered messages and repeats, after a reconnect, what was
// not acknowledged, as the standard demands.
type publisher struct {
	index    int
	check    *Checker
	waitFor  []*subscriber // that must have subscribed before the first message
	seq      [3]int
	inflight []*message // in order
	id       uint16
	rng      *rand.Rand
	odds     int // see Plan.CutOdds
}

// message is one that is not completed.
type message struct {
	id       uint16
	q        mqtt.QoS
	seq      int
	released bool // PUBREC was received
}

// window is how many messages a publisher has in flight.
const window = 20

func newPublisher(i int, c *Checker, seed uint64, odds int) *publisher {
	return &publisher{index: i, check: c, odds: odds, rng: rand.New(rand.NewPCG(seed, uint64(i)))}
}

func (p *publisher) packet(m *message, dup bool) packet.Packet {
	if m.released {
		return &packet.Pubrel{PacketID: m.id}
	}
	return &packet.Publish{Topic: "crash/" + fmt.Sprint(p.index), QoS: m.q, PacketID: m.id, Dup: dup, Payload: fmt.Appendf(nil, "%d %d %d", p.index, m.q, m.seq)}
}

// run publishes during one incarnation of the broker.
func (p *publisher) run(ctx context.Context, dial dialer, last bool) {
	for p.connection(ctx, dial, last) {
	}
}

// connection publishes until the connection ends and reports whether to reconnect at once. In the last
// incarnation it only completes the messages in flight.
func (p *publisher) connection(ctx context.Context, dial dialer, last bool) (again bool) {
	for _, s := range p.waitFor {
		select {
		case <-s.subscribed():
		case <-ctx.Done():
			return false
		}
	}
	l, present, ok := open(ctx, dial, fmt.Sprint("publisher", p.index))
	if !ok {
		return false
	}
	defer l.end()
	if !present && len(p.inflight) > 0 { // the session is persistent
		p.check.fail("publisher %d: its session is gone", p.index)
	}
	for _, m := range p.inflight {
		p.check.SentAgain(p.index, m.q, m.seq)
		l.send(p.packet(m, true))
	}
	for {
		for !last && len(p.inflight) < window {
			l.send(p.packet(p.nextMessage(), false))
		}
		if !last && p.rng.IntN(p.odds) == 0 {
			l.end()
			return p.rng.IntN(2) == 0
		}
		if last && len(p.inflight) == 0 {
			return false
		}
		switch a := l.next().(type) {
		case nil:
			return false
		case *packet.Puback:
			p.done(a.PacketID, a.Code, true)
		case *packet.Pubrec:
			if m := p.done(a.PacketID, a.Code, false); m != nil {
				l.send(p.packet(m, false))
			}
		case *packet.Pubcomp:
			p.complete(a.PacketID)
		}
	}
}

// nextMessage makes the next message.
func (p *publisher) nextMessage() *message {
	q := mqtt.QoS(1 + (p.seq[1]+p.seq[2])%2)
	p.seq[q]++
	for used := true; used; {
		p.id++
		used = p.id == 0
		for _, m := range p.inflight {
			used = used || m.id == p.id
		}
	}
	m := &message{id: p.id, q: q, seq: p.seq[q]}
	p.inflight = append(p.inflight, m)
	p.check.Sent(p.index, q, m.seq)
	return m
}

// done handles a PUBACK or PUBREC.
func (p *publisher) done(id uint16, code mqtt.ReasonCode, final bool) *message {
	for _, m := range p.inflight {
		if m.id != id {
			continue
		}
		if code.IsError() {
			p.check.fail("publisher %d: %v", p.index, code)
		} else {
			p.check.Acked(p.index, m.q, m.seq)
		}
		m.released = !final
		if final || code.IsError() {
			p.complete(id)
		}
		return m
	}
	return nil
}

func (p *publisher) complete(id uint16) {
	for i, m := range p.inflight {
		if m.id == id {
			p.inflight = append(p.inflight[:i:i], p.inflight[i+1:]...)
			return
		}
	}
}

// subscriber is a persistent session that receives all messages.
type subscriber struct {
	index   int
	check   *Checker
	inbound map[uint16]bool // QoS 2 identifiers that were delivered and are not released
	ready   readiness
	rng     *rand.Rand
	odds    int // see Plan.CutOdds
	steady  bool
}

func (s *subscriber) subscribed() <-chan struct{} { return s.ready.done() }

// run receives until the connection ends and reports whether to reconnect at once.
func (s *subscriber) run(ctx context.Context, dial dialer, last bool) (again bool) {
	l, present, ok := open(ctx, dial, fmt.Sprint("subscriber", s.index))
	if !ok {
		return false
	}
	defer l.end()
	switch {
	case !present && s.ready.is() && s.steady:
		clear(s.inbound)
	case !present && s.ready.is():
		s.check.fail("subscriber %d: its session is gone", s.index)
		return false
	case !s.ready.is():
		l.send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "crash/+", QoS: mqtt.ExactlyOnce}}})
	}
	for {
		switch p := l.next().(type) {
		case nil:
			return false
		case *packet.Suback:
			s.ready.set()
		case *packet.Publish:
			s.take(l, p, last)
			if !last && s.rng.IntN(s.odds) == 0 {
				return s.rng.IntN(2) == 0
			}
		case *packet.Pubrel:
			delete(s.inbound, p.PacketID)
			l.send(client.Answer(p))
		}
	}
}

// take passes a message to the checker, a QoS 2 message only once, and acknowledges it.
func (s *subscriber) take(l link, p *packet.Publish, last bool) {
	var publisher, seq int
	var q mqtt.QoS
	if _, err := fmt.Sscan(string(p.Payload), &publisher, &q, &seq); err != nil {
		s.check.fail("subscriber %d: payload %q", s.index, p.Payload)
	}
	if !s.inbound[p.PacketID] || p.QoS == mqtt.AtLeastOnce {
		s.check.Got(s.index, publisher, q, seq)
	}
	if p.QoS == mqtt.AtLeastOnce {
		s.check.GotPacketID(s.index, publisher, seq, p.PacketID, p.Dup)
	}
	if p.QoS == mqtt.ExactlyOnce {
		s.inbound[p.PacketID] = true
		if !last && s.rng.IntN(s.odds) == 0 { // the answer is lost with the connection
			l.end()
			return
		}
	}
	l.send(client.Answer(p))
}
