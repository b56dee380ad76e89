package clustertest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// roamer is a client that moves from node to node and records what it sees. Owned by one goroutine.
type roamer struct {
	w      *world
	id     string
	clean  bool // its session ends with its connection
	rand   *rand.Rand
	nc     net.Conn
	in     *brokertest.Client
	node   int          // of the last CONNACK
	opened int          // connections so far
	asked  int          // CONNECTs
	who    string       // in the history: a clean session is a client of its own
	will   *packet.Will // of the next connection, nil = none
	willed Event        // says so
	at     int          // the node where it connects, 0 = any
}

// connect opens a connection to some node that runs, and reports whether the session was there.
func (r *roamer) connect() (present bool, err error) {
	nodes := r.w.running()
	if len(nodes) == 0 {
		return false, errors.New("clustertest: no node runs")
	}
	node := nodes[r.rand.IntN(len(nodes))]
	if r.at > 0 {
		node = r.at
	}
	if r.nc, err = r.w.net.join(r.w.Node(node).Name); err != nil {
		return false, err
	}
	c := packet.Connect{Version: mqtt.V5, ClientID: r.id, CleanStart: r.clean, Will: r.will}
	if !r.clean {
		c.HasSessionExpiry, c.SessionExpiry = true, 3600
	}
	r.in = brokertest.NewClient(r.w.t, r.nc, mqtt.V5)
	if r.who = r.id; r.clean {
		r.asked++
		r.who = fmt.Sprint(r.id, "#", r.asked)
	}
	r.w.Add(Event{Kind: Asked, Client: r.who, Node: node})
	if r.will != nil {
		r.willed.Node = node
		r.w.Add(r.willed)
	}
	if err = r.send(&c); err != nil {
		return false, err
	}
	p, err := r.in.Receive()
	if err != nil {
		return false, err
	}
	ack, ok := p.(*packet.Connack)
	if !ok || ack.Code.IsError() {
		return false, errors.New("clustertest: refused")
	}
	r.w.Add(Event{Kind: Opened, Client: r.who, Present: ack.SessionPresent, Node: node})
	if r.opened++; ack.SessionPresent && r.node != node {
		r.w.cover("takeovers")
	} else if !ack.SessionPresent && !r.clean && r.opened > 1 {
		r.w.cover("sessions replaced")
	}
	r.node = node
	return ack.SessionPresent, nil
}

func (r *roamer) send(ps ...packet.Packet) error {
	var b []byte
	for _, p := range ps {
		b = p.Append(b, mqtt.V5)
	}
	_, err := r.nc.Write(b)
	return err
}

// leave ends the connection, sometimes with DISCONNECT.
func (r *roamer) leave() {
	if r.nc == nil {
		return
	}
	if r.rand.IntN(2) == 0 {
		_ = r.send(&packet.Disconnect{})
	}
	_ = r.nc.Close()
	r.nc = nil
}

// subscriber reads messages. It keeps its half of the session: the messages of QoS 2
// that were not released yet, by packet identifier.
type subscriber struct {
	roamer
	topics []string
	group  string

	mu   sync.Mutex
	held map[uint16]int
}

// holds says which messages of QoS 2 the client waits to have released, "" = none.
func (s *subscriber) holds() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.held) == 0 {
		return ""
	}
	return fmt.Sprintf("%s waits for messages to be released, by packet identifier: %v", s.who, s.held)
}

func (s *subscriber) subscribe() error {
	p := &packet.Subscribe{PacketID: 1}
	for _, t := range s.topics {
		if s.group != "" {
			t = "$share/" + s.group + "/" + t
		}
		p.Topics = append(p.Topics, packet.TopicFilter{Filter: t, QoS: mqtt.ExactlyOnce})
	}
	return s.send(p)
}

// run reads until stop, moving as long as it may.
func (s *subscriber) run(stop <-chan struct{}) {
	defer s.leave()
	for {
		present, err := s.connect()
		if err == nil {
			if !present { // a new session has no subscriptions
				s.mu.Lock()
				clear(s.held)
				s.mu.Unlock()
				err = s.subscribe()
			}
		}
		if err == nil {
			s.read(stop)
		}
		s.leave()
		select {
		case <-stop:
			return
		case <-time.After(rand.N(20 * time.Millisecond)):
		}
	}
}

// read reads until it is time to move, or the connection ends.
func (s *subscriber) read(stop <-chan struct{}) {
	nc := s.nc
	stay := time.Duration(30+s.rand.IntN(250)) * time.Millisecond
	var over atomic.Bool
	defer over.Store(true)
	go func() {
		for {
			select {
			case <-time.After(stay):
			case <-stop:
			}
			if over.Load() || s.w.roams.Load() || closed(stop) {
				_ = nc.Close()
				return
			}
		}
	}()
	for {
		p, err := s.in.Receive()
		if err == nil {
			err = s.take(p)
		}
		if err != nil {
			return
		}
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *subscriber) take(p packet.Packet) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := p.(type) {
	case *packet.Pubrel:
		delete(s.held, p.PacketID)
		return s.send(&packet.Pubcomp{Ack: packet.Ack{PacketID: p.PacketID}})
	case *packet.Suback:
		s.w.subscribed.Add(1)
	case *packet.Publish:
		n, err := number(p)
		if err != nil {
			return err
		}
		if p.Dup {
			s.w.cover("repeats to clients")
		}
		if p.QoS == mqtt.ExactlyOnce {
			if other, held := s.held[p.PacketID]; held {
				if other != n {
					s.w.Add(Event{Kind: Confused, Client: s.who, Message: n})
				}
				return s.send(&packet.Pubrec{Ack: packet.Ack{PacketID: p.PacketID}})
			}
			s.held[p.PacketID] = n
		}
		if !p.Retain {
			s.w.Add(Event{Kind: Got, Client: s.who, Message: n, QoS: p.QoS, Node: s.node})
		}
		switch p.QoS {
		case mqtt.AtLeastOnce:
			return s.send(&packet.Puback{Ack: packet.Ack{PacketID: p.PacketID}})
		case mqtt.ExactlyOnce:
			return s.send(&packet.Pubrec{Ack: packet.Ack{PacketID: p.PacketID}})
		}
	}
	return nil
}

// contentType is the property that has the number of a message without a payload, as text of
// up to 255 bytes.
//
// Spec: MQTT 5.0 §3.3.2.3.9.
const contentType = "\x03\x00"

// number returns which message a packet has.
func number(p *packet.Publish) (int, error) {
	if len(p.Payload) > 0 {
		return strconv.Atoi(string(p.Payload))
	}
	text, is := strings.CutPrefix(string(p.Properties), contentType)
	if !is {
		return 0, fmt.Errorf("clustertest: a message without payload has the properties % x", p.Properties)
	}
	return strconv.Atoi(text[1:])
}

// publisher sends messages, a few at a time. What was not acknowledged when its
// connection ends it repeats if the session is still there.
type publisher struct {
	roamer
	topic string
	next  uint16
	open  []*unanswered // in the order of sending
}

// unanswered is a message whose handshake is not done.
type unanswered struct {
	packet   packet.Publish
	message  int
	received bool // PUBREC came
}

func (p *publisher) run(stop <-chan struct{}) {
	defer p.leave()
	for !closed(stop) || len(p.open) > 0 && !p.w.over.Load() {
		present, err := p.connect()
		if err == nil {
			if !present {
				p.open = nil // their fate is not known
			}
			err = p.repeat()
		}
		for until := time.Now().Add(time.Duration(50+p.rand.IntN(250)) * time.Millisecond); err == nil; {
			if !closed(stop) && len(p.open) < 8 {
				err = p.publish()
			} else if len(p.open) == 0 {
				break
			}
			if err == nil && (len(p.open) >= 8 || closed(stop) || p.rand.IntN(8) == 0) {
				err = p.answer()
			}
			if p.w.roams.Load() && time.Now().After(until) && !closed(stop) {
				break
			}
		}
		p.leave()
		<-time.After(rand.N(20 * time.Millisecond))
	}
}

// repeat sends again what was not answered, in order.
//
// Spec: MQTT 5.0 §4.4.
func (p *publisher) repeat() error {
	for _, x := range p.open {
		p.w.cover("repeats by clients")
		x.packet.Dup = true
		send := packet.Packet(&x.packet)
		if x.received {
			send = &packet.Pubrel{Ack: packet.Ack{PacketID: x.packet.PacketID}}
		} else {
			p.w.Add(Event{Kind: Repeated, Client: p.id, Message: x.message, Node: p.node})
		}
		if err := p.send(send); err != nil {
			return err
		}
	}
	return nil
}

// manyMessages is the number of messages after which publishers slow down, so that a long fault does not take minutes.
const manyMessages = 5000

func (p *publisher) publish() error {
	if p.rand.IntN(3) == 0 {
		<-time.After(rand.N(7 * time.Millisecond))
	}
	if p.w.messages.Load() > manyMessages {
		<-time.After(20 * time.Millisecond)
	}
	n := int(p.w.messages.Add(1))
	q := mqtt.QoS(1 + p.rand.IntN(2))
	p.next++
	x := &unanswered{packet: packet.Publish{Topic: p.topic, QoS: q, PacketID: p.next, Payload: strconv.AppendInt(nil, int64(n), 10)}, message: n}
	if p.rand.IntN(16) == 0 {
		p.retain(&x.packet)
	}
	p.w.Add(Event{Kind: Sent, Client: p.id, Message: n, Topic: x.packet.Topic, QoS: q, Retain: x.packet.Retain, Empty: len(x.packet.Payload) == 0, Node: p.node})
	p.open = append(p.open, x)
	return p.send(&x.packet)
}

// retain makes a message one that is retained, or deletes what is.
func (p *publisher) retain(x *packet.Publish) {
	x.Retain, x.Topic = true, retained[p.rand.IntN(len(retained))]
	if p.rand.IntN(3) == 0 {
		x.Properties = append(append([]byte(contentType), byte(len(x.Payload))), x.Payload...)
		x.Payload = nil
	}
}

// answer takes one packet.
func (p *publisher) answer() error {
	got, err := p.in.Receive()
	if err != nil {
		return err
	}
	switch a := got.(type) {
	case *packet.Puback:
		p.done(a.PacketID, a.Code)
	case *packet.Pubrec:
		i := p.find(a.PacketID)
		if a.Code.IsError() || i < 0 {
			p.done(a.PacketID, a.Code)
			return nil
		}
		if !p.open[i].received {
			p.open[i].received = true
			p.w.Add(Event{Kind: Acked, Client: p.id, Message: p.open[i].message, Node: p.node})
		}
		return p.send(&packet.Pubrel{Ack: packet.Ack{PacketID: a.PacketID}})
	case *packet.Pubcomp:
		p.done(a.PacketID, a.Code)
	case *packet.Disconnect:
		return errors.New("clustertest: disconnected")
	}
	return nil
}

func (p *publisher) find(id uint16) int {
	return slices.IndexFunc(p.open, func(x *unanswered) bool { return x.packet.PacketID == id })
}

// done ends a handshake.
func (p *publisher) done(id uint16, code mqtt.ReasonCode) {
	i := p.find(id)
	if i < 0 {
		return
	}
	if x := p.open[i]; !x.received && !code.IsError() {
		p.w.Add(Event{Kind: Acked, Client: p.id, Message: x.message, Node: p.node})
	}
	p.open = slices.Delete(p.open, i, i+1)
}
