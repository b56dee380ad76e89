//go:build integration

package e2etest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// History has everything that clients of a cluster have sent and received. CheckHistory checks the broker's
// guarantees with it.
type History struct {
	history.History
	Messages atomic.Int64
	Acked    atomic.Int64 // messages
	latest   atomic.Int64 // when a subscriber got a message, nanoseconds

	mu      sync.Mutex
	readers map[string]bool // clients subscribed to load/+
}

// Broken notes that two nodes may not reach each other; b = 0: a reaches none.
func (r *History) Broken(a, b int) {
	r.Add(history.Event{Kind: history.Broken, Node: a, Other: b})
}

// Reads notes that a client is subscribed to load/+, and every node will know it
// before the next publisher begins.
func (r *History) Reads(client string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readers == nil {
		r.readers = map[string]bool{}
	}
	r.readers[client] = true
}

// Begin notes that all readers are to get what is sent to the topic from now on.
func (r *History) Begin(topic string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for client := range r.readers {
		r.Add(history.Event{Kind: history.Subscribed, Client: client, Topic: topic})
	}
}

// Got notes that a client has received a message.
func (r *History) Got(client string, node, message int, q mqtt.QoS) {
	r.latest.Store(time.Now().UnixNano())
	r.Add(history.Event{Kind: history.Got, Client: client, Node: node, Message: message, QoS: q})
}

// Ack notes that a message was acknowledged to its publisher.
func (r *History) Ack(client string, node, message int) {
	r.Acked.Add(1)
	r.Add(history.Event{Kind: history.Acked, Client: client, Node: node, Message: message})
}

// CheckHistory waits until all acknowledged messages have arrived and nothing more comes. It reports lost,
// repeated and reordered messages.
func (x *Cluster) CheckHistory() (took time.Duration) {
	x.T.Helper()
	began := time.Now()
	for late := began.Add(20 * time.Second); len(history.Missing(x.Seen.Events())) > 0 && time.Now().Before(late); {
		<-time.After(50 * time.Millisecond)
	}
	took = max(0, time.Unix(0, x.Seen.latest.Load()).Sub(began))
	x.AwaitConverged()
	for n := -1; n != len(x.Seen.Events()); <-time.After(300 * time.Millisecond) {
		n = len(x.Seen.Events())
	}
	for _, bad := range Violations(x.Seen.Events()) {
		x.T.Error(bad)
	}
	if x.T.Failed() {
		for i, d := range x.Nodes {
			if d != nil {
				show, _ := x.Admin(i, "cluster", "show")
				x.T.Logf("node %d:\n%s\n%s", i, show, d.Log)
			}
		}
	}
	return took
}

// Violations returns the errors in a history, a few of each kind.
func Violations(events []history.Event) (bad []string) {
	for _, f := range []func([]history.Event) []history.Finding{history.Missing, history.Twice, history.Inverted, history.Mixed} {
		var found []string
		for _, x := range f(events) {
			found = append(found, x.Text)
		}
		if more := len(found) - 5; more > 0 {
			found = append(found[:4:4], fmt.Sprintf("and %d more, up to", more), found[len(found)-1])
		}
		bad = append(bad, found...)
	}
	return bad
}

// Load is a group of publishers that send messages continuously.
type Load struct {
	x    *Cluster
	stop context.CancelFunc
	all  sync.WaitGroup
	Cut  atomic.Bool // their nodes are killed: connections may end

	mu      sync.Mutex
	longest time.Duration // that one waited for an acknowledgement
}

// Publish starts a publisher on each of the nodes that are named, which may be
// repeated. Their topics are load/NUMBER.
func (x *Cluster) Publish(q mqtt.QoS, nodes ...int) *Load {
	x.T.Helper()
	ctx, stop := context.WithCancel(x.T.Context())
	l := &Load{x: x, stop: stop}
	for p, node := range nodes {
		nc := x.Dial(node)
		c := brokertest.NewClient(x.T, nc, mqtt.V5)
		id, topic := fmt.Sprint("publisher", p), fmt.Sprint("load/", p)
		c.Send(&packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
		brokertest.Next[*packet.Connack](c)
		x.Seen.Begin(topic)
		l.all.Go(func() {
			defer func() { _ = nc.Close() }()
			for ctx.Err() == nil {
				n := int(x.Seen.Messages.Add(1))
				x.Seen.Add(history.Event{Kind: history.Sent, Client: id, Message: n, Topic: topic, QoS: q, Node: node})
				began := time.Now()
				m := &packet.Publish{Topic: topic, QoS: q, PacketID: 1, Payload: strconv.AppendInt(nil, int64(n), 10)}
				if err := publishAcked(nc, c, m, func() { x.Seen.Ack(id, node, n) }); err != nil {
					if !l.Cut.Load() {
						x.T.Errorf("%s: %v", id, err)
					}
					return
				}
				l.mu.Lock()
				l.longest = max(l.longest, time.Since(began))
				l.mu.Unlock()
			}
		})
	}
	return l
}

// publishAcked publishes a message, calls acked when the broker has acknowledged it, and completes the
// handshake of QoS 2.
func publishAcked(nc net.Conn, c *brokertest.Client, m *packet.Publish, acked func()) error {
	_, err := nc.Write(m.Append(nil, mqtt.V5))
	for err == nil {
		var p packet.Packet
		if p, err = c.Receive(); err != nil {
			return err
		}
		switch p := p.(type) {
		case *packet.Puback:
			if p.Code.IsError() {
				return fmt.Errorf("PUBACK %v", p.Code)
			}
			acked()
			return nil
		case *packet.Pubrec:
			if p.Code.IsError() {
				return fmt.Errorf("PUBREC %v", p.Code)
			}
			acked()
			_, err = nc.Write((&packet.Pubrel{PacketID: p.PacketID}).Append(nil, mqtt.V5))
		case *packet.Pubcomp:
			return nil
		default:
			return fmt.Errorf("got %s %+v", p.Type(), p)
		}
	}
	return err
}

// More waits until n more messages were acknowledged.
func (l *Load) More(n int) {
	l.x.T.Helper()
	enough := l.x.Seen.Acked.Load() + int64(n)
	l.x.Until("messages are acknowledged", func() bool { return l.x.Seen.Acked.Load() >= enough || l.x.T.Failed() })
}

// End disconnects the publishers and returns the longest time that one waited for an
// acknowledgement.
func (l *Load) End() (longest time.Duration) {
	l.stop()
	l.all.Wait()
	return l.longest
}

// EndPromptly ends the load, and fails if a client has waited longer than maxAckDelay.
func (l *Load) EndPromptly() (longest time.Duration) {
	l.x.T.Helper()
	if longest = l.End(); longest > maxAckDelay {
		l.x.T.Errorf("a publisher waited %v for an acknowledgement", longest)
	}
	return longest
}

// Subscriber is a client with a persistent session, and the state that it must keep for it.
type Subscriber struct {
	x     *Cluster
	ID    string
	held  map[uint16]int // messages of QoS 2 recorded and not released, by identifier
	Conn  net.Conn
	Ended chan struct{}
}

// Subscribers subscribes n clients to the load, on a node.
func (x *Cluster) Subscribers(n, node int) (list []*Subscriber) {
	x.T.Helper()
	for i := range n {
		s := &Subscriber{x: x, ID: fmt.Sprint("taker", i)}
		s.Connect(node)
		list = append(list, s)
	}
	return list
}

// Connect connects to a node, while the old connection may be open, and returns
// whether the session was present.
func (s *Subscriber) Connect(node int) (present bool) {
	s.x.T.Helper()
	nc, old := s.x.Dial(node), s.Ended
	c := brokertest.NewClient(s.x.T, nc, mqtt.V5)
	s.x.Seen.Add(history.Event{Kind: history.Asked, Client: s.ID, Node: node})
	c.Send(&packet.Connect{Version: mqtt.V5, ClientID: s.ID, HasSessionExpiry: true, SessionExpiry: 3600})
	ack := brokertest.Next[*packet.Connack](c)
	if ack.Code.IsError() {
		s.x.T.Fatalf("%s: %v\n%s", s.ID, ack.Code, s.x.Nodes[node].Log)
	}
	if old != nil { // what came last on the old connection comes before what comes on this
		_ = s.Conn.Close()
		<-old
	}
	s.x.Seen.Add(history.Event{Kind: history.Opened, Client: s.ID, Node: node, Present: ack.SessionPresent})
	if old == nil {
		c.Subscribe(mqtt.ExactlyOnce, "load/+")
		s.x.Seen.Reads(s.ID)
	}
	if !ack.SessionPresent {
		s.held = map[uint16]int{}
	}
	s.Conn, s.Ended = nc, make(chan struct{})
	go s.take(c, node, s.Ended)
	return ack.SessionPresent
}

// take receives messages until the connection closes.
func (s *Subscriber) take(c *brokertest.Client, node int, ended chan struct{}) {
	defer close(ended)
	for {
		p, err := c.Receive()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue // nobody publishes
		}
		if err != nil {
			return
		}
		var answer packet.Packet
		switch p := p.(type) {
		case *packet.Pubrel:
			delete(s.held, p.PacketID)
			answer = &packet.Pubcomp{PacketID: p.PacketID}
		case *packet.Publish:
			answer = s.message(p, node)
		default:
			continue
		}
		if _, err := s.Conn.Write(answer.Append(nil, mqtt.V5)); err != nil {
			return
		}
	}
}

// message records a message, unless it is a duplicate, and returns the answer.
func (s *Subscriber) message(p *packet.Publish, node int) packet.Packet {
	n, err := strconv.Atoi(string(p.Payload))
	if err != nil {
		s.x.T.Errorf("payload %q", p.Payload)
	}
	if p.QoS != mqtt.ExactlyOnce {
		s.x.Seen.Got(s.ID, node, n, p.QoS)
		return &packet.Puback{PacketID: p.PacketID}
	}
	if other, held := s.held[p.PacketID]; !held {
		s.x.Seen.Got(s.ID, node, n, p.QoS)
	} else if other != n {
		s.x.Seen.Add(history.Event{Kind: history.Confused, Client: s.ID, Message: n})
	}
	s.held[p.PacketID] = n
	return &packet.Pubrec{PacketID: p.PacketID}
}
