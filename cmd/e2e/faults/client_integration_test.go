//go:build integration && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const (
	publishEvery = 250 * time.Millisecond
	pingEvery    = 2 * time.Second
	silence      = 7 * time.Second // after which a client gives up a connection
	window       = 20              // unfinished messages of a publisher
)

// session is a client that keeps its session state across connections (MQTT 5.0 §4.1, §4.4). It publishes or subscribes.
type session struct {
	load    *load
	id      string
	version mqtt.Version
	clean   bool          // the session ends with each connection
	node    *node         // of the next or current connection
	pinned  bool          // it never tries another node
	stay    time.Duration // mean time after which it drops a connection; 0 = never
	away    time.Duration // mean time for which it then stays offline; 0 = none

	publishes   bool
	topic       string    // to subscribe to; "" = none
	subscribeAt time.Time // not before

	online     atomic.Pointer[node] // nil while disconnected
	subscribed atomic.Bool
	progress   atomic.Int64 // Seq of the last message that succeeded with none unfinished before it

	// Owned by the goroutine of run.
	established bool // a CONNACK has confirmed the persistent session
	seq         int
	inflight    []*outgoing          // in the order of Seq
	unreleased  map[uint16]MessageID // received at QoS 2, waiting for PUBREL
}

// outgoing is a message whose handshake is not finished.
type outgoing struct {
	id       MessageID
	publish  packet.Publish
	received bool // PUBREC has arrived
}

// dial connects to a node. It returns an error unless the CONNACK reports success.
func dial(ctx context.Context, n *node, p packet.Connect) (*client.Conn, *packet.Connack, error) {
	nc, err := (&net.Dialer{Timeout: silence}).DialContext(ctx, "tcp", n.ip+":1883")
	if err != nil {
		return nil, nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	c := client.New(nc, p.Version)
	c.Timeout = silence + failoverAfter // a CONNECT may wait for a failover
	ack, err := c.Connect(&p)
	if err == nil && ack.Code.IsError() {
		err = fmt.Errorf("CONNACK 0x%02x %s", byte(ack.Code), ack.ReasonString)
	}
	if err != nil {
		_ = nc.Close()
		return nil, nil, err
	}
	c.Timeout = silence
	return c, ack, nil
}

// jitter returns a random duration with the given mean.
func jitter(mean time.Duration) time.Duration { return mean/5 + rand.N(mean*8/5) }

var errLeft = errors.New("the client left")

// run keeps the client connected until ctx ends.
func (s *session) run(ctx context.Context) {
	s.unreleased = map[uint16]MessageID{}
	for ctx.Err() == nil {
		err := s.connect(ctx)
		s.load.log.Printf("%s at %v: %v", s.id, s.node, err)
		if _, ok := errors.AsType[*mqtt.Error](err); ok {
			s.load.run.findf("protocol", "%s received an invalid packet %v: %v", s.id, s.now(), err)
		}
		if !s.pinned {
			s.node = s.load.randomNode()
		}
		switch {
		case err != errLeft:
			pause(jitter(300 * time.Millisecond))
		case s.away > 0:
			poll(jitter(s.away), func() bool { return s.load.draining.Load() || ctx.Err() != nil })
		}
	}
}

func (s *session) now() Event { return Event{time.Now(), s.node.id} }

func (s *session) connectPacket() packet.Connect {
	p := packet.Connect{Version: s.version, ClientID: s.id, CleanStart: s.clean, KeepAlive: 30}
	if !s.clean {
		p.SessionExpiry, p.HasSessionExpiry = 24*60*60, true
	}
	return p
}

// connect makes one connection, and returns why it ended.
func (s *session) connect(ctx context.Context) error {
	s.load.log.Printf("%s at %v: connecting", s.id, s.node)
	s.load.history.Connecting(s.id, s.now())
	c, ack, err := dial(ctx, s.node, s.connectPacket())
	if err != nil {
		return err
	}
	defer c.Close()
	s.load.log.Printf("%s at %v: connected, session present %t, %d in flight", s.id, s.node, ack.SessionPresent, len(s.inflight)+len(s.unreleased))
	s.load.history.Connected(s.id, s.now())
	s.online.Store(s.node)
	defer s.online.Store(nil)
	if !ack.SessionPresent {
		if s.established {
			s.load.run.findf("session lost", "%s found no session %v", s.id, s.now())
		}
		s.inflight = nil
		clear(s.unreleased)
		s.subscribed.Store(false)
	}
	s.established = !s.clean
	for _, o := range s.inflight {
		o.publish.Dup = true
		if err := s.transmit(c, o); err != nil {
			return err
		}
	}
	return s.serve(ctx, c)
}

// serve exchanges packets until the connection fails or the client leaves.
func (s *session) serve(ctx context.Context, c *client.Conn) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	packets := make(chan packet.Packet)
	go func() {
		for ctx.Err() == nil {
			p, err := c.Receive()
			if err != nil {
				cancel(err)
				return
			}
			select {
			case packets <- p:
			case <-ctx.Done():
			}
		}
	}()
	var leave, publish, subscribe <-chan time.Time
	if s.stay > 0 {
		leave = time.After(jitter(s.stay))
	}
	if s.publishes {
		publish = time.Tick(publishEvery)
	}
	if s.topic != "" && !s.subscribed.Load() {
		subscribe = time.After(time.Until(s.subscribeAt))
	}
	for ping := time.Tick(pingEvery); ; {
		var err error
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-leave:
			err = errLeft
		case <-ping:
			err = c.Send(&packet.Pingreq{})
		case <-publish:
			err = s.publish(c)
		case <-subscribe:
			s.load.history.Subscribing(s.id, s.topic)
			err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: s.topic, QoS: mqtt.ExactlyOnce}}})
		case p := <-packets:
			err = s.handle(c, p)
		}
		if err != nil {
			return err
		}
	}
}

// publish sends the next message, if the window has room.
func (s *session) publish(c *client.Conn) error {
	if len(s.inflight) >= window {
		return nil
	}
	s.seq++
	topic := s.seq % topics
	o := &outgoing{id: MessageID{s.id, s.seq}, publish: packet.Publish{
		Topic: topicName(topic), QoS: mqtt.QoS(1 + topic%2), PacketID: uint16(1 + s.seq%65535), Payload: payload(MessageID{s.id, s.seq})}}
	s.inflight = append(s.inflight, o)
	return s.transmit(c, o)
}

// payload follows from the identifier, so that the receiver can check all of it.
func payload(id MessageID) []byte {
	return []byte(strings.Repeat(fmt.Sprintln(id.Publisher, id.Seq), 1+id.Seq%19))
}

func (s *session) transmit(c *client.Conn, o *outgoing) error {
	if o.received {
		return c.Send(&packet.Pubrel{PacketID: o.publish.PacketID})
	}
	s.load.history.Sending(o.id, o.publish.Topic, int(o.publish.QoS), s.now())
	return c.Send(&o.publish)
}

// handle processes one packet from the node.
func (s *session) handle(c *client.Conn, p packet.Packet) error {
	switch p := p.(type) {
	case *packet.Publish:
		s.receive(p)
	case *packet.Pubrel:
		delete(s.unreleased, p.PacketID)
	case *packet.Puback:
		s.answered(p.Ack, true)
	case *packet.Pubrec:
		s.answered(p.Ack, p.Code.IsError())
	case *packet.Pubcomp:
		s.answered(p.Ack, true)
	case *packet.Suback:
		if p.Codes[0].IsError() {
			return fmt.Errorf("SUBACK 0x%02x %s", byte(p.Codes[0]), p.ReasonString)
		}
		s.load.history.Subscribed(s.id, s.now())
		s.subscribed.Store(true)
		s.load.log.Printf("%s at %v: subscribed to %s", s.id, s.node, s.topic)
	case *packet.Disconnect:
		return fmt.Errorf("DISCONNECT 0x%02x %s", byte(p.Code), p.ReasonString)
	}
	if answer := client.Answer(p); answer != nil {
		return c.Send(answer)
	}
	return nil
}

// receive passes a message on, unless it is a retransmission at QoS 2 (MQTT 5.0 §4.3.3).
func (s *session) receive(p *packet.Publish) {
	var id MessageID
	if _, err := fmt.Sscan(string(p.Payload), &id.Publisher, &id.Seq); err != nil || id.Seq < 0 || !slices.Equal(p.Payload, payload(id)) {
		s.load.run.findf("corrupt", "%s received %q %v", s.id, p.Payload, s.now())
		return
	}
	if p.QoS == mqtt.ExactlyOnce {
		if first, open := s.unreleased[p.PacketID]; open {
			if first != id {
				s.load.run.findf("protocol", "%s received %v %v with packet identifier %d, which %v still has", s.id, id, s.now(), p.PacketID, first)
			}
			return
		}
		s.unreleased[p.PacketID] = id
	}
	s.load.history.Delivered(s.id, id, p.Topic, s.now())
}

// answered processes a PUBACK, PUBREC or PUBCOMP. last says that it ends the handshake.
func (s *session) answered(ack packet.Ack, last bool) {
	i := slices.IndexFunc(s.inflight, func(o *outgoing) bool { return o.publish.PacketID == ack.PacketID })
	if i < 0 {
		s.load.run.findf("protocol", "%s received an acknowledgement for the unused packet identifier %d %v", s.id, ack.PacketID, s.now())
		return
	}
	switch o := s.inflight[i]; {
	case o.received:
	case ack.Code.IsError():
		s.load.history.Refused(o.id, s.now())
		s.load.log.Printf("%s at %v: #%d refused: 0x%02x %s", s.id, s.node, o.id.Seq, byte(ack.Code), ack.ReasonString)
	default:
		o.received = true
		s.load.history.Acknowledged(o.id, s.now())
	}
	if last {
		if i == 0 && s.inflight[0].received {
			s.progress.Store(int64(s.inflight[0].id.Seq))
		}
		s.inflight = slices.Delete(s.inflight, i, i+1)
	}
}
