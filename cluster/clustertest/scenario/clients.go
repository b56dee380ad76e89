package scenario

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// Filters returns n filters as plants have them.
func Filters(n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("plant/hall%02d/cell%04d/temperature", i%40, i/40))
	}
	return list
}

// Subscribe has a client subscribe to all, a thousand at a time.
func Subscribe(c *brokertest.Client, list []string) {
	for part := range slices.Chunk(list, 1000) {
		c.Subscribe(mqtt.AtLeastOnce, part...)
	}
}

// SendConnect sends CONNECT, and does not wait for the answer.
func SendConnect(t *testing.T, n *clustertest.Node, p packet.Connect) *brokertest.Client {
	t.Helper()
	p.Version = mqtt.V5
	c := brokertest.NewClient(t, n.Dial(), p.Version)
	c.Send(&p)
	return c
}

// ConnectPair connects the persistent client c, which subscribes to a, and a publisher. It returns when all nodes know them.
func ConnectPair(x *clustertest.Nodes, at, from int) (c, pub *brokertest.Client) {
	c, _ = x.Node(at).Connect(Persistent("c"))
	c.Subscribe(mqtt.ExactlyOnce, "a")
	pub, _ = x.Node(from).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	Converge(x)
	return c, pub
}

// ExpectResumed connects the client c to a node, and expects session present 1.
func ExpectResumed(t *testing.T, n *clustertest.Node) *brokertest.Client {
	t.Helper()
	c, ack := n.Connect(Persistent("c"))
	if !ack.SessionPresent {
		t.Error("the session was not found")
	}
	return c
}

// Publish publishes x to a, and expects an acknowledgement.
func Publish(t *testing.T, pub *brokertest.Client, q mqtt.QoS) {
	t.Helper()
	if code := pub.Publish(packet.Publish{Topic: "a", QoS: q, Payload: []byte("x")}); code.IsError() {
		t.Fatal(code)
	}
}

// PublishEach publishes each payload to a with QoS 2, and expects acknowledgements.
func PublishEach(t *testing.T, pub *brokertest.Client, payloads ...string) {
	t.Helper()
	for _, p := range payloads {
		if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: []byte(p)}); code.IsError() {
			t.Fatal(code)
		}
	}
}

// ReceiveAll acknowledges messages until none has come for brokertest.Patience, and returns their payloads. The
// connection must stay open.
func ReceiveAll(t *testing.T, c *brokertest.Client) (payloads []string) {
	t.Helper()
	for {
		p, err := c.Receive()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return payloads
		} else if err != nil {
			t.Fatalf("after %.20q: %v", payloads, err)
		}
		if m, ok := p.(*packet.Publish); ok {
			payloads = append(payloads, string(m.Payload))
		}
		if ack := client.Answer(p); ack != nil {
			c.Send(ack)
		}
	}
}

// Expect checks that a client receives exactly these messages, in any order.
func Expect(t *testing.T, c *brokertest.Client, want ...string) {
	t.Helper()
	if got := ReceiveAll(t, c); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Distinct returns the payloads in sorted order, each once.
func Distinct(payloads []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(payloads)))
}

// Numbers returns n payloads that count from 0.
func Numbers(n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprint(i))
	}
	return payloads
}

// CleanStart is the CONNECT with which the client c begins a clean session.
var CleanStart = packet.Connect{ClientID: "c", CleanStart: true}

// ExpectNewSession connects the client c to a node, expects session present 0, and subscribes to the filters.
func ExpectNewSession(t *testing.T, n *clustertest.Node, filters ...string) *brokertest.Client {
	t.Helper()
	c, ack := n.Connect(Persistent("c"))
	if ack.Code != mqtt.Success || ack.SessionPresent {
		t.Errorf("got %v, session present %t; want a new session", ack.Code, ack.SessionPresent)
	}
	for _, filter := range filters {
		c.Subscribe(mqtt.ExactlyOnce, filter)
	}
	return c
}

// ExpectUnavailable expects a node to refuse a client with Server unavailable.
func ExpectUnavailable(t *testing.T, n *clustertest.Node, p packet.Connect) {
	t.Helper()
	if _, ack := n.TryConnect(p); ack == nil || ack.Code != mqtt.ServerUnavailable {
		t.Errorf("got %+v, want Server unavailable", ack)
	}
}

// Publisher connects a client that writes retained messages at a node.
func Publisher(x *clustertest.Nodes, n int) *brokertest.Client {
	c, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("writer", n), CleanStart: true})
	return c
}

// Retain retains a message, "" deletes, and lets a moment pass after the acknowledgement.
func Retain(t *testing.T, c *brokertest.Client, topic, payload string) {
	t.Helper()
	if code := c.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(payload)}); code.IsError() {
		t.Fatal(code)
	}
	Sleep(10 * time.Microsecond)
}

// WithRetainedWill is the CONNECT of a client with a retained will.
func WithRetainedWill(persistent bool) packet.Connect {
	p := CleanStart
	if persistent {
		p = Persistent("c")
	}
	p.Will = &packet.Will{Topic: "will", Payload: []byte("offline"), QoS: 1, Retain: true}
	return p
}

// Reconnect connects a client to a node, however long that takes.
func Reconnect(t *testing.T, n *clustertest.Node, p packet.Connect) *brokertest.Client {
	t.Helper()
	c, ack := n.Connect(p)
	if ack.Code != mqtt.Success {
		t.Fatal(ack.Code)
	}
	return c
}

// Persistent is a CONNECT of a client whose session outlives its connection.
func Persistent(id string) packet.Connect {
	return packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 3600}
}

// Receiver is a client with its half of a session: the identifiers of QoS 2 messages
// that it has and that were not released yet.
type Receiver struct {
	*brokertest.Client
	Held map[uint16]bool
}

// Take returns the next message that is new to the client.
func (r *Receiver) Take(t *testing.T) *packet.Publish {
	t.Helper()
	for {
		p, err := r.Receive()
		if err != nil {
			t.Fatal(err)
		}
		switch p := p.(type) {
		case *packet.Pubrel:
			delete(r.Held, p.PacketID)
			r.Send(&packet.Pubcomp{PacketID: p.PacketID})
		case *packet.Publish:
			switch p.QoS {
			case mqtt.AtLeastOnce:
				r.Send(&packet.Puback{PacketID: p.PacketID})
			case mqtt.ExactlyOnce:
				r.Send(&packet.Pubrec{PacketID: p.PacketID})
				if r.Held[p.PacketID] {
					continue
				}
				r.Held[p.PacketID] = true
			}
			return p
		default:
			t.Fatalf("got %s %+v", p.Type(), p)
		}
	}
}

// Quiet checks that no message is on its way to the client.
func (r *Receiver) Quiet(t *testing.T) {
	t.Helper()
	r.Send(&packet.Pingreq{})
	for {
		switch p, err := r.Receive(); p := p.(type) {
		case *packet.Pubrel:
			r.Send(&packet.Pubcomp{PacketID: p.PacketID})
		case *packet.Pingresp:
			return
		default:
			t.Fatalf("got %v %+v, want silence", err, p)
		}
	}
}

// WillSubscriber is a client of the first node that gets wills.
func WillSubscriber(x *clustertest.Nodes) *brokertest.Client {
	c, _ := x.Node(1).Connect(Persistent("watcher"))
	c.Subscribe(mqtt.ExactlyOnce, "will")
	return c
}

// WithWill is the CONNECT of the client c, whose will is delayed for so many seconds.
func WithWill(delay uint32) packet.Connect {
	p := Persistent("c")
	p.Will = &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: 1, Delay: delay}
	return p
}
