//go:build integration

package mosquitto

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const patience = 30 * time.Second

// transcript has what the clients of a scenario have observed, by step.
type transcript map[string][]string

// player plays a scenario against one broker.
type player struct {
	t *testing.T
	*scenario
	shared *fixtures
	ports  []string
	reload func()
	// expected is the transcript of the other broker, or nil. A client waits for as many messages as it has,
	// because LuneMQ may send wills and retained messages after the answer to a later PINGREQ.
	expected transcript
	wait     time.Duration // for those messages
	seen     transcript
	conns    map[*visitor]*connection
}

// connection is a connected client.
type connection struct {
	*client.Conn
	lastID   uint16
	received []string
}

func (p *player) note(v *visitor, step string, what ...string) {
	key := p.key(v, step)
	p.seen[key] = append(p.seen[key], what...)
}

func (p *player) key(v *visitor, step string) string {
	return fmt.Sprintf("%s, client %d", step, slices.Index(p.clients, v))
}

// each calls f for the connected clients, in order.
func (p *player) each(f func(v *visitor, c *connection)) {
	for _, v := range p.clients {
		if c := p.conns[v]; c != nil {
			f(v, c)
		}
	}
}

func (p *player) play() transcript {
	p.seen, p.conns = transcript{}, map[*visitor]*connection{}
	defer p.each(func(_ *visitor, c *connection) { _ = c.Close() })
	for _, v := range p.clients {
		p.connect(v, "1 connect", v.first)
		p.subscribe(v, "2 subscribe", v.filters...)
		if v.again != nil {
			p.leave(v, &packet.Disconnect{})
		}
	}
	p.publishAll("3")
	for _, v := range p.clients {
		if v.again != nil {
			p.connect(v, "4 reconnect", *v.again)
		}
	}
	p.collect("5 queued")
	for _, v := range p.clients {
		if p.conns[v] != nil && !strings.HasPrefix(v.filters[0], "$share/") {
			p.request(v, &packet.Unsubscribe{PacketID: 1, Filters: v.filters}, packet.TypeUnsuback)
			p.subscribe(v, "6 subscribe", v.late)
		}
	}
	p.collect("7 retained")
	p.each(func(v *visitor, _ *connection) {
		if v.will != "" {
			p.leave(v, &packet.Connack{}) // a protocol error
		}
	})
	p.collect("8 wills")
	if p.reloaded != nil {
		p.reload()
		p.publishAll("9")
	}
	return p.seen
}

func (p *player) dial(l login) (net.Conn, error) {
	e, address := p.listeners[l.listener], "127.0.0.1:"+p.ports[l.listener]
	config := p.shared.clientTLS(l.certificate)
	switch {
	case e.websocket && e.tls:
		return paho.NewWebsocket("wss://"+address+"/any/path", config, patience, nil, nil)
	case e.websocket:
		return paho.NewWebsocket("ws://"+address+"/", nil, patience, map[string][]string{"Origin": {"https://example.org"}}, nil)
	case e.tls:
		return tls.Dial("tcp", address, config)
	}
	return net.Dial("tcp", address)
}

// connect notes whether a client is accepted. Of the reason codes of refusals, only that for a wrong password is compared.
func (p *player) connect(v *visitor, step string, l login) {
	hello := &packet.Connect{Version: v.version, ClientID: v.id, CleanStart: v.again == nil, KeepAlive: 600,
		HasUsername: l.hasUser, Username: l.user, HasPassword: l.password != "", Password: []byte(l.password)}
	if v.again != nil && v.version == mqtt.V5 {
		hello.HasSessionExpiry, hello.SessionExpiry = true, 600
	}
	if v.will != "" {
		hello.Will = &packet.Will{Topic: v.will, Payload: []byte(p.key(v, "will")), QoS: 1}
	}
	nc, err := p.dial(l)
	if err != nil {
		p.note(v, step, "refused")
		return
	}
	if v.version == mqtt.V5 {
		nc = &legalAcks{Conn: nc, in: bufio.NewReader(nc)}
	}
	c := &connection{Conn: client.New(nc, v.version)}
	c.Timeout = patience
	ack, err := c.Connect(hello)
	if os.IsTimeout(err) {
		p.t.Fatalf("%s: no answer", p.key(v, step))
	}
	if err != nil || ack.Code.IsError() {
		_ = nc.Close()
		p.note(v, step, "refused")
		if ack != nil && ack.Code == mqtt.BadUserNameOrPassword && l.password == "wrong" {
			p.note(v, step, ack.Code.String())
		}
		return
	}
	p.conns[v] = c
	p.note(v, step, fmt.Sprint("accepted, session present: ", ack.SessionPresent && v.version != mqtt.V31))
	p.each(func(other *visitor, _ *connection) { p.ping(other) }) // use_username_as_clientid may have replaced one
}

// request sends a packet and returns the next one of a type, or nil if the broker closes the connection. It records and
// acknowledges the messages that arrive meanwhile.
func (p *player) request(v *visitor, out packet.Packet, answer packet.Type) packet.Packet {
	c := p.conns[v]
	if c == nil {
		return nil
	}
	for {
		if out != nil {
			_ = c.Send(out) // Receive reports a closed connection
		}
		in, err := c.Receive()
		if os.IsTimeout(err) {
			p.t.Fatalf("%s: no %v", p.key(v, "request"), answer)
		}
		if err != nil {
			_ = c.Close()
			delete(p.conns, v)
			return nil
		}
		if m, ok := in.(*packet.Publish); ok {
			c.received = append(c.received, fmt.Sprintf("%s, QoS %d, retain %t: %.30s", m.Topic, m.QoS, m.Retain, m.Payload))
		}
		if in.Type() == answer {
			return in
		}
		out = client.Answer(in)
	}
}

func (p *player) ping(v *visitor) bool {
	return p.request(v, &packet.Pingreq{}, packet.TypePingresp) != nil
}

// leave sends a last packet, and waits until the broker has closed the connection.
func (p *player) leave(v *visitor, last packet.Packet) { p.request(v, last, packet.TypeConnect) }

func (p *player) subscribe(v *visitor, step string, filters ...string) {
	s := &packet.Subscribe{PacketID: 1}
	for _, f := range filters {
		s.Topics = append(s.Topics, packet.TopicFilter{Filter: f, QoS: v.qos})
	}
	if ack, ok := p.request(v, s, packet.TypeSuback).(*packet.Suback); ok {
		p.note(v, step, fmt.Sprint(ack.Codes))
	}
}

// publishAll lets each client publish, and then collects the deliveries.
func (p *player) publishAll(step string) {
	p.each(func(v *visitor, c *connection) {
		for i, m := range v.messages {
			payload := fmt.Sprintf("%-30s%*s", fmt.Sprint(p.key(v, step), " no. ", i), m.size, "")
			c.lastID++
			result := p.publish(v, &packet.Publish{Topic: m.topic, QoS: m.qos, Retain: m.retain, Payload: []byte(payload)}, c.lastID)
			p.note(v, step+" publish", m.topic+": "+result)
		}
	})
	p.collect(step + " receive")
}

func (p *player) publish(v *visitor, m *packet.Publish, id uint16) string {
	var answer packet.Packet
	switch m.QoS {
	case mqtt.AtMostOnce:
		if c := p.conns[v]; c != nil {
			_ = c.Send(m)
		}
		answer = p.request(v, &packet.Pingreq{}, packet.TypePingresp)
	case mqtt.AtLeastOnce:
		m.PacketID = id
		answer = p.request(v, m, packet.TypePuback)
	default:
		m.PacketID = id
		answer = p.request(v, m, packet.TypePubrec)
	}
	switch a := answer.(type) {
	case nil:
		return "closed"
	case *packet.Puback:
		if a.Code.IsError() {
			return a.Code.String()
		}
	case *packet.Pubrec:
		if a.Code.IsError() {
			return a.Code.String()
		}
		p.request(v, client.Answer(a), packet.TypePubcomp)
	}
	return "acknowledged"
}

// collect notes the messages that each client has received. A client has all of them when several PINGREQs in a row have
// brought nothing more, since acknowledgements make room for further ones.
func (p *player) collect(step string) {
	p.each(func(v *visitor, c *connection) {
		deadline := time.Now().Add(p.wait)
		for quiet := 0; quiet < 3 || len(c.received) < len(p.expected[p.key(v, step)]) && time.Now().Before(deadline); quiet++ {
			had := len(c.received)
			if !p.ping(v) {
				p.note(v, step, "closed")
				return
			}
			if len(c.received) > had {
				quiet = 0
			}
		}
		slices.Sort(c.received)
		p.note(v, step, c.received...)
		c.received = nil
	})
}

// legalAcks replaces the reason code with which Mosquitto refuses a payload above message_size_limit, because MQTT does not
// allow it. lunemq check reports this difference.
type legalAcks struct {
	net.Conn
	in   *bufio.Reader
	rest []byte // of the current packet
}

func (c *legalAcks) Read(p []byte) (int, error) {
	if len(c.rest) == 0 {
		first, err := c.in.ReadByte()
		if err != nil {
			return 0, err
		}
		size, err := binary.ReadUvarint(c.in)
		if err != nil {
			return 0, err
		}
		body := make([]byte, size)
		if _, err := io.ReadFull(c.in, body); err != nil {
			return 0, err
		}
		if kind := packet.Type(first >> 4); (kind == packet.TypePuback || kind == packet.TypePubrec) && size > 2 && body[2] == byte(mqtt.PacketTooLarge) {
			body[2] = byte(mqtt.ImplementationSpecificError)
		}
		c.rest = append(binary.AppendUvarint([]byte{first}, size), body...)
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
