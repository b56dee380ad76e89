package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

const (
	receiveMaximum = 20               // unacknowledged messages
	prefetch       = 100              // messages that are read ahead of Receive
	maxBacklog     = 10000            // messages that wait for Receive at most, see Session
	timeout        = 30 * time.Second // for CONNACK and other responses
	pingInterval   = time.Minute
)

// ErrClosed is the error for a connection that has ended without a reason code.
var ErrClosed = errors.New("the broker closed the connection")

// Refusal is an error code of the broker in CONNACK, an acknowledgement or DISCONNECT.
type Refusal struct {
	Code   mqtt.ReasonCode
	Reason string // the reason string of MQTT 5.0; may be empty
}

// Error implements error.
func (r *Refusal) Error() string {
	text := strings.ReplaceAll(r.Code.String(), "_", " ")
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	return text
}

// Credentials are what a client tells the broker about itself. "" means that a field is absent.
type Credentials struct{ ClientID, Username, Password string }

// Session is a connection with a clean session. Safe for concurrent use.
//
// A message is acknowledged when Receive returns it. While the caller does not receive, the session stops reading, and
// the broker queues messages as for any slow client. But it must read on while Publish or Subscribe waits for a
// response; if 10000 messages wait then, further ones with QoS 0 are dropped and counted in Dropped.
type Session struct {
	version mqtt.Version
	id      string
	in, out *Conn              // one connection, for read and for write
	queue   chan packet.Packet // to be written
	written chan struct{}      // closed when write has ended
	ended   chan struct{}      // closed when read has ended
	err     error              // the reason, valid after ended is closed
	arrived chan struct{}      // capacity 1: backlog has grown
	room    chan struct{}      // capacity 1: read may continue
	turn    chan struct{}      // capacity 1: held while a request waits for its response

	mu       sync.Mutex
	backlog  []*packet.Publish
	dropped  int64
	lastID   uint16             // packet identifier of the last request
	response chan packet.Packet // of that request; nil if none waits
}

// Open sends CONNECT over nc and returns the session, which ends at the latest when ctx does. The error is a *Refusal,
// ErrClosed, or that of ctx or nc, which is then closed.
func Open(ctx context.Context, nc net.Conn, version mqtt.Version, as Credentials) (*Session, error) {
	p := &packet.Connect{Version: version, CleanStart: true, ClientID: as.ClientID, HasUsername: as.Username != "",
		Username: as.Username, HasPassword: as.Password != "", Password: []byte(as.Password)}
	if version == mqtt.V5 {
		p.ReceiveMaximum = receiveMaximum
	}
	s := &Session{version: version, id: as.ClientID, in: New(nc, version), out: New(nc, version),
		queue: make(chan packet.Packet, 4*receiveMaximum), written: make(chan struct{}), ended: make(chan struct{}),
		arrived: make(chan struct{}, 1), room: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	s.in.Timeout = timeout
	interrupt := context.AfterFunc(ctx, func() { _ = nc.Close() })
	ack, err := s.in.Connect(p)
	switch {
	case !interrupt():
		return nil, ctx.Err()
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe):
		err = ErrClosed
	case err == nil && ack.Code.IsError():
		err = &Refusal{ack.Code, ack.ReasonString}
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	s.in.Timeout = 0
	_ = nc.SetReadDeadline(time.Time{})
	if ack.AssignedClientID != "" {
		s.id = ack.AssignedClientID
	}
	ping := pingInterval
	if ack.HasServerKeepAlive && ack.ServerKeepAlive > 0 {
		ping = time.Duration(ack.ServerKeepAlive) * time.Second / 2
	}
	release := context.AfterFunc(ctx, s.Close)
	go s.write(ping)
	go func() {
		defer release()
		s.read()
	}()
	return s, nil
}

// ClientID returns the client identifier, which the broker may have assigned.
func (s *Session) ClientID() string { return s.id }

// Version returns the version of MQTT.
func (s *Session) Version() mqtt.Version { return s.version }

// Done is closed when the connection has ended.
func (s *Session) Done() <-chan struct{} { return s.ended }

// Dropped returns the number of messages with QoS 0 that the session has dropped, see Session.
func (s *Session) Dropped() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dropped
}

// Close sends DISCONNECT after the messages that Publish has accepted, and waits until the connection is closed.
func (s *Session) Close() {
	s.send(&packet.Disconnect{})
	<-s.written
}

// send queues a packet, and reports false if the connection has ended.
func (s *Session) send(p packet.Packet) bool {
	select {
	case <-s.written:
		return false
	default:
	}
	select {
	case s.queue <- p:
		return true
	case <-s.written:
		return false
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// write writes packets until the connection ends or after a DISCONNECT.
func (s *Session) write(interval time.Duration) {
	ping := time.NewTicker(interval)
	defer ping.Stop()
	defer close(s.written)
	defer s.out.Close()
	for {
		var p packet.Packet = &packet.Pingreq{}
		select {
		case p = <-s.queue:
		case <-ping.C:
		case <-s.ended:
			return
		}
		_ = s.out.SetWriteDeadline(time.Now().Add(timeout))
		if err := s.out.Send(p); err != nil || p.Type() == packet.TypeDisconnect {
			return
		}
	}
}

// read passes on what arrives, until the connection ends. It has its own goroutine, because the broker may write
// before it reads.
func (s *Session) read() {
	defer close(s.ended)
	for s.err = ErrClosed; s.awaitRoom(); {
		p, err := s.in.Receive()
		if err != nil {
			return
		}
		switch p := p.(type) {
		case *packet.Disconnect:
			s.err = fmt.Errorf("disconnected: %w", &Refusal{p.Code, p.ReasonString})
			return
		case *packet.Publish:
			s.keep(p)
		default:
			if next := Answer(p); next != nil { // a step of QoS 2
				s.send(next)
			} else {
				s.respond(p)
			}
		}
	}
}

// awaitRoom blocks while Receive has enough to return and no request waits. It returns false if the connection ends.
func (s *Session) awaitRoom() bool {
	for {
		s.mu.Lock()
		room := len(s.backlog) < prefetch || s.response != nil
		s.mu.Unlock()
		if room {
			return true
		}
		select {
		case <-s.room:
		case <-s.written:
			return false
		}
	}
}

// keep adds a message to the backlog. The broker's in-flight window bounds those with QoS 1 and 2.
func (s *Session) keep(p *packet.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.backlog) >= maxBacklog && p.QoS == mqtt.AtMostOnce {
		s.dropped++
		return
	}
	s.backlog = append(s.backlog, p)
	signal(s.arrived)
}

// respond passes a response to its request. The response to an abandoned request is discarded.
func (s *Session) respond(p packet.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.response != nil && ackOf(p).PacketID == s.lastID {
		s.response <- p
		s.response = nil
	}
}

// ackOf returns the acknowledgement in a response; of a SUBACK only the packet identifier.
func ackOf(p packet.Packet) packet.Ack {
	switch p := p.(type) {
	case *packet.Puback:
		return p.Ack
	case *packet.Pubrec:
		return p.Ack
	case *packet.Pubcomp:
		return p.Ack
	case *packet.Suback:
		return packet.Ack{PacketID: p.PacketID}
	}
	return packet.Ack{}
}

// Receive returns and acknowledges the next message. It sets Topic, Payload, QoS, Retain and Properties. After the
// connection has ended it returns the messages that had arrived, and then ErrClosed or a wrapped *Refusal.
func (s *Session) Receive(ctx context.Context) (*mqtt.Message, error) {
	for ended := false; ; {
		if p := s.take(); p != nil {
			if ack := Answer(p); ack != nil {
				s.send(ack)
			}
			return &mqtt.Message{Topic: p.Topic, Payload: p.Payload, QoS: p.QoS, Retain: p.Retain, Properties: p.Properties}, nil
		}
		if ended {
			return nil, s.err
		}
		select {
		case <-s.arrived:
		case <-s.ended:
			ended = true
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// take removes the oldest message of the backlog. It returns nil if there is none.
func (s *Session) take() *packet.Publish {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.backlog) == 0 {
		return nil
	}
	p := s.backlog[0]
	s.backlog[0], s.backlog = nil, s.backlog[1:]
	signal(s.room)
	if len(s.backlog) > 0 {
		signal(s.arrived) // for another receiver
	}
	return p
}

// request sends the packet that build returns for a packet identifier, and waits for the response.
func (s *Session) request(ctx context.Context, build func(id uint16) packet.Packet) (packet.Packet, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errors.New("no answer from the broker"))
	defer cancel()
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	response := make(chan packet.Packet, 1)
	s.mu.Lock()
	s.lastID, s.response = s.lastID%0xFFFF+1, response
	p := build(s.lastID)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.response = nil
		s.mu.Unlock()
		<-s.turn
	}()
	signal(s.room)
	s.send(p)
	select {
	case p := <-response:
		return p, nil
	case <-s.ended:
		if len(response) > 0 {
			return <-response, nil
		}
		return nil, s.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Subscribe subscribes to a topic filter, and returns the QoS that the broker has granted. A refusal is a *Refusal.
func (s *Session) Subscribe(ctx context.Context, filter string, q mqtt.QoS) (mqtt.QoS, error) {
	return s.SubscribeWith(ctx, packet.TopicFilter{Filter: filter, QoS: q, RetainAsPublished: s.version == mqtt.V5})
}

// SubscribeWith is Subscribe with the subscription options of MQTT 5.0.
func (s *Session) SubscribeWith(ctx context.Context, f packet.TopicFilter) (mqtt.QoS, error) {
	response, err := s.request(ctx, func(id uint16) packet.Packet {
		return &packet.Subscribe{PacketID: id, Topics: []packet.TopicFilter{f}}
	})
	if err != nil {
		return 0, err
	}
	ack, ok := response.(*packet.Suback)
	if !ok || len(ack.Codes) != 1 {
		return 0, fmt.Errorf("expected SUBACK, got %v", response.Type())
	}
	if ack.Codes[0].IsError() {
		return 0, &Refusal{ack.Codes[0], ack.ReasonString}
	}
	return mqtt.QoS(ack.Codes[0]), nil
}

// Publish publishes Topic, Payload, QoS, Retain and Properties of a message, which the caller must not change
// afterwards. With QoS 1 and 2 it returns when the broker has acknowledged it; a refusal is a *Refusal. With QoS 0 it
// returns once the message is queued for sending.
func (s *Session) Publish(ctx context.Context, m *mqtt.Message) error {
	_, err := s.PublishWithCode(ctx, m)
	return err
}

// PublishWithCode is Publish, and also returns the reason code of a successful acknowledgement, such as
// mqtt.NoMatchingSubscribers.
func (s *Session) PublishWithCode(ctx context.Context, m *mqtt.Message) (mqtt.ReasonCode, error) {
	if err := topic.ValidateName(m.Topic, 0); err != nil {
		return 0, err
	}
	p := &packet.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties}
	if p.QoS == mqtt.AtMostOnce {
		if !s.send(p) {
			return 0, ErrClosed
		}
		return mqtt.Success, nil
	}
	response, err := s.request(ctx, func(id uint16) packet.Packet {
		p.PacketID = id
		return p
	})
	if err != nil {
		return 0, err
	}
	ack := ackOf(response)
	if ack.Code.IsError() {
		return 0, &Refusal{ack.Code, ack.ReasonString}
	}
	return ack.Code, nil
}
