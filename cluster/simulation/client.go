package simulation

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	mqttclient "github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

const (
	clientsNumber = 200 // of the machine of all clients
	remoteNumber  = 100 // of the remote broker

	username, password = "device", "secret"
	tenantName         = "acme"
	neverExpires       = math.MaxUint32
	// patience is the longest time that a client waits for an answer. A node refuses it earlier.
	patience = 25 * time.Second
)

// client is an MQTT 5.0 client that records what it sees. Owned by one goroutine.
type client struct {
	w      *world
	rand   *rand.Rand
	id     string
	user   string
	expiry uint32   // of its session in seconds; 0 = it ends with the connection
	tenant bool     // it uses the listener of the tenant
	at     *machine // where it connects; nil or a former member = at any member

	conn *mqttclient.Conn // nil without a connection
	node int              // of conn
}

func (w *world) newClient(id string) *client {
	return &client{w: w, rand: w.rand(id), id: id, user: username, expiry: neverExpires}
}

// add records an event of the client.
func (c *client) add(e history.Event) {
	e.Client, e.Node = cmp.Or(e.Client, c.id), c.node
	if c.tenant && e.Topic != "" {
		e.Topic = tenantName + ":" + e.Topic
	}
	c.w.history.Add(e)
}

// connect opens a connection, and waits for CONNACK for a time. It reports whether the session was present.
func (c *client) connect(p packet.Connect, wait time.Duration) (present bool, err error) {
	m, port := c.at, uint16(mqttPort)
	if members := c.w.members(); m != c.w.remote && !slices.Contains(members, m) {
		m = pick(c.rand, members...)
		if last := slices.IndexFunc(members, func(m *machine) bool { return m.number == c.node }); last >= 0 && c.rand.IntN(4) == 0 {
			m = members[last] // a takeover at the same node
		}
	}
	if c.tenant {
		port = tenantPort
	}
	ctx, cancel := context.WithTimeout(context.Background(), burstLength)
	defer cancel()
	nc, err := c.w.net.Host(address(clientsNumber)).Dial(ctx, netip.AddrPortFrom(address(m.number), port))
	if err != nil {
		return false, err
	}
	c.conn, c.node = mqttclient.New(nc, mqtt.V5), m.number
	p.Version, p.ClientID, p.HasSessionExpiry, p.SessionExpiry = mqtt.V5, c.id, true, c.expiry
	p.HasUsername, p.Username, p.HasPassword, p.Password = true, c.user, true, []byte(password)
	if p.CleanStart = p.CleanStart || c.expiry == 0; p.CleanStart {
		c.add(history.Event{Kind: history.Ended})
	}
	c.add(history.Event{Kind: history.Asked})
	if w := p.Will; w != nil {
		c.add(history.Event{Kind: history.Willed, Message: messageNumber(w.Payload, nil), Topic: w.Topic, QoS: w.QoS, Delay: w.Delay > 0,
			Clean: c.expiry == 0})
	}
	_ = nc.SetReadDeadline(time.Now().Add(wait))
	ack, err := c.conn.Connect(&p)
	if err == nil && ack.Code.IsError() {
		err = errors.New(ack.Code.String())
	}
	if err != nil {
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			c.add(history.Event{Kind: history.Refused, Text: err.Error()})
		}
		_ = nc.Close()
		c.conn = nil
		return false, err
	}
	c.add(history.Event{Kind: history.Opened, Present: ack.SessionPresent})
	if c.expiry == neverExpires {
		c.add(history.Event{Kind: history.Known})
	}
	return ack.SessionPresent, nil
}

// reconnect closes the connection, and opens others until one is accepted. It sometimes gives up on one early.
func (c *client) reconnect(p packet.Connect) (present bool) {
	c.close()
	for pause := burstLength / 4; ; pause = min(2*pause, time.Second) {
		time.Sleep(upTo(c.rand, pause))
		present, err := c.connect(p, pick(c.rand, upTo(c.rand, burstLength), time.Second, 3*time.Second, 3*time.Second, patience))
		if err == nil {
			return present
		}
	}
}

// close ends the connection, if there is one, sometimes with DISCONNECT.
func (c *client) close() {
	if c.conn == nil {
		return
	}
	if c.rand.IntN(2) == 0 {
		_ = c.conn.Send(&packet.Disconnect{})
	}
	c.drop()
}

// drop ends the connection without DISCONNECT.
func (c *client) drop() {
	c.add(history.Event{Kind: history.Closed})
	_ = c.conn.Close()
	c.conn = nil
}

// receive passes packets to handle until a time. It reports whether the connection is still open.
func (c *client) receive(until time.Time, handle func(packet.Packet)) bool {
	_ = c.conn.SetReadDeadline(until)
	for {
		p, err := c.conn.Receive()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return true
		} else if err != nil {
			if err != io.EOF {
				c.w.report.addFindings(history.Finding{Rule: Malformed, Client: c.id, Text: c.id + ": " + err.Error()})
			}
			return false
		}
		handle(p)
		if answer := mqttclient.Answer(p); answer != nil {
			_ = c.conn.Send(answer) // the next Receive fails too
		}
	}
}

func ignore(packet.Packet) {}

// newMessage returns the payload of a new message, which is its number.
func (w *world) newMessage() []byte { return strconv.AppendInt(nil, w.messages.Add(1), 10) }

// contentType begins the property that has the number of a message without a payload.
//
// Spec: MQTT 5.0 §3.3.2.3.9.
const contentType = "\x03\x00"

// messageNumber returns the number of a message, or 0.
func messageNumber(payload, properties []byte) int {
	if text, is := strings.CutPrefix(string(properties), contentType); is && len(payload) == 0 {
		payload = []byte(text[1:])
	}
	n, _ := strconv.Atoi(string(payload))
	return n
}
