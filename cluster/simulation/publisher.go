package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// route chooses the topic of a message, and may change its other fields.
type route func(r *rand.Rand, sent *history.Event)

func to(topic string) route { return func(_ *rand.Rand, e *history.Event) { e.Topic = topic } }

// maxOpen is the number of messages for which a publisher waits at a time.
const maxOpen = 12

// publisher publishes a few messages in each burst, and sometimes changes nodes.
type publisher struct {
	*client
	routes []route
	lastID uint16
	open   []*outgoing // in the order of sending
}

// outgoing is a message whose handshake is not complete.
type outgoing struct {
	packet   packet.Publish
	message  int
	received bool // PUBREC has come
}

// publish starts a publisher.
func (c *client) publish(routes ...route) {
	p := &publisher{client: c, routes: routes}
	c.w.setup.Add(1)
	c.w.clients.Go(p.run)
}

func (p *publisher) run() {
	w := p.w
	p.reconnect(packet.Connect{})
	w.setup.Done()
	for !w.over.Load() || len(p.open) > 0 {
		open := p.receive(w.burst(p.rand, 1), p.handle)
		busy := w.active()
		n, pause, moves := p.rand.IntN(4), burstLength/4, p.rand.IntN(8) == 0
		if w.surge() && p.at == nil {
			n, pause, moves = 4+p.rand.IntN(12), burstLength/6, p.rand.IntN(2) == 0
		}
		for ; n > 0 && open && busy && len(p.open) < maxOpen; n-- {
			p.send()
			open = p.receive(time.Now().Add(upTo(p.rand, pause)), p.handle)
		}
		if !open || busy && moves {
			p.resume()
		}
	}
}

func (p *publisher) send() {
	payload := p.w.newMessage()
	e := history.Event{Kind: history.Sent, Message: messageNumber(payload, nil), QoS: pick(p.rand, mqtt.AtLeastOnce, mqtt.ExactlyOnce)}
	pick(p.rand, p.routes...)(p.rand, &e)
	p.lastID++
	x := packet.Publish{Topic: e.Topic, QoS: e.QoS, Retain: e.Retain, PacketID: p.lastID, Payload: payload}
	if e.Empty {
		x.Payload, x.Properties = nil, append(append([]byte(contentType), byte(len(payload))), payload...)
	}
	if e.Wait > 0 {
		x.Topic = fmt.Sprintf("$delayed/%d/%s", e.Wait/time.Second, e.Topic)
	}
	p.open = append(p.open, &outgoing{packet: x, message: e.Message})
	p.add(e)
	_ = p.conn.Send(&x) // the next receive fails too
}

// resume reconnects, and repeats the packets that were not answered.
//
// Spec: MQTT 5.0 §4.4.
func (p *publisher) resume() {
	if !p.reconnect(packet.Connect{}) {
		p.open = nil
	}
	for _, x := range p.open {
		if x.received {
			_ = p.conn.Send(&packet.Pubrel{PacketID: x.packet.PacketID})
			continue
		}
		x.packet.Dup = true
		p.add(history.Event{Kind: history.Repeated, Message: x.message})
		_ = p.conn.Send(&x.packet)
	}
}

func (p *publisher) handle(got packet.Packet) {
	switch a := got.(type) {
	case *packet.Puback:
		p.answered(a.Ack, true)
	case *packet.Pubrec:
		p.answered(a.Ack, a.Code.IsError())
	case *packet.Pubcomp:
		p.answered(a.Ack, true)
	}
}

func (p *publisher) answered(a packet.Ack, complete bool) {
	i := slices.IndexFunc(p.open, func(x *outgoing) bool { return x.packet.PacketID == a.PacketID })
	if i < 0 {
		return
	}
	if a.Code.IsError() && !p.open[i].received && (p.w.recovered.Load() || len(p.w.plan.Faults) == 0) {
		p.w.report.addFindings(history.Finding{Rule: NoService, Message: p.open[i].message, Client: p.id,
			Text: fmt.Sprintf("message %d was refused with %v", p.open[i].message, a.Code)})
	}
	if x := p.open[i]; !x.received && !a.Code.IsError() {
		x.received = true
		p.add(history.Event{Kind: history.Acked, Message: x.message})
	} else if !x.received {
		p.add(history.Event{Kind: history.Rejected, Message: x.message, Text: a.Code.String()})
	}
	if complete {
		p.open = slices.Delete(p.open, i, i+1)
	}
}
