package probe

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
)

const (
	clientPrefix = "$probe"
	topicPrefix  = "$cluster/probe/"
	// sessionExpiry, in seconds, removes a session that nothing else has.
	sessionExpiry  = 7 * 24 * 3600
	receiveMaximum = 64
)

// idOf returns a short name of a node that is valid in topics and client identifiers.
func idOf(node string) string {
	sum := sha256.Sum256([]byte(node))
	return hex.EncodeToString(sum[:6])
}

func sessionOf(node string) mqtt.SessionKey {
	return mqtt.SessionKey{ClientID: clientPrefix + ":" + idOf(node)}
}

// message is a request, or with Reply the answer to it.
type message struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Run    uint64 `json:"run"`
	Number uint64 `json:"number"`
	Reply  bool   `json:"reply,omitempty"`
}

func (m message) encode() *mqtt.Message {
	receiver := m.To
	if m.Reply {
		receiver = m.From
	}
	payload, _ := json.Marshal(m)
	return &mqtt.Message{Topic: topicPrefix + idOf(receiver), Payload: payload, QoS: mqtt.AtLeastOnce}
}

// listens reports whether a responder of that generation has its subscription.
func listens(generation uint64) bool { return generation%2 == 1 }

// responder is the persistent session of one node. Its generation is stored, and counts how often the probe was turned on or
// off: senders learn from it that a session was deleted on purpose.
type responder struct {
	plugin *plugin
	node   *broker.Node
}

// run keeps the session connected until ctx ends, or deletes it.
func (r *responder) run(ctx context.Context, enabled bool) {
	defer r.plugin.generations.Delete(r.node)
	for logged := ""; ; {
		began := time.Now()
		err := r.attempt(ctx, enabled)
		r.plugin.generations.Store(r.node, err)
		if !retry.Sleep(ctx, time.Second) {
			return
		}
		if err.Error() != logged || time.Since(began) > time.Minute {
			logged = err.Error()
			r.plugin.host.Log.Warn("the session of the delivery probe has failed; reconnecting", "node", r.node.Name(), "err", err)
		}
	}
}

// attempt always returns an error.
func (r *responder) attempt(ctx context.Context, enabled bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	state, err := r.node.LoadState(name)
	if err != nil {
		return err
	}
	generation, _ := strconv.ParseUint(string(state), 10, 64) // 0 without a state
	if r.node.FailedOver() {                                  // the setting of its own machine counts
		enabled = listens(generation)
	}
	announce := func() error {
		if listens(generation) != enabled {
			generation++
			if err := r.node.SaveState(name, strconv.AppendUint(nil, generation, 10)); err != nil {
				return err
			}
		}
		r.plugin.generations.Store(r.node, generation)
		return nil
	}
	if enabled {
		return r.listen(ctx, announce)
	}
	if err := announce(); err != nil {
		return err
	}
	if subscriptions, _ := r.node.Session(sessionOf(r.node.Name())); len(subscriptions) > 0 {
		c, _, err := r.connect(ctx, &packet.Connect{CleanStart: true})
		if err != nil {
			return err
		}
		_ = c.Send(&packet.Disconnect{})
		_ = c.Close()
	}
	<-ctx.Done()
	return ctx.Err()
}

// connect returns a connection that is closed when ctx ends.
func (r *responder) connect(ctx context.Context, p *packet.Connect) (*client.Conn, *packet.Connack, error) {
	nc, err := r.node.Dial(name, "", permissions{})
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	c := client.New(nc, mqtt.V5)
	p.Version, p.ClientID = mqtt.V5, sessionOf(r.node.Name()).ClientID
	ack, err := c.Connect(p)
	if err == nil && ack.Code.IsError() {
		err = &client.Refusal{Code: ack.Code, Reason: ack.ReasonString}
	}
	return c, ack, err
}

// listen answers requests until the connection or ctx ends. It calls subscribed after the SUBACK.
func (r *responder) listen(ctx context.Context, subscribed func() error) error {
	c, accepted, err := r.connect(ctx, &packet.Connect{HasSessionExpiry: true, SessionExpiry: sessionExpiry, ReceiveMaximum: receiveMaximum})
	if err != nil {
		return err
	}
	out := make(chan packet.Packet, receiveMaximum+1) // so sending never blocks
	out <- &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: topicPrefix + idOf(r.node.Name()), QoS: mqtt.AtLeastOnce}}}
	go write(ctx, client.New(c.Conn, mqtt.V5), out, time.Duration(accepted.ServerKeepAlive)*time.Second)
	for err == nil {
		var p packet.Packet
		switch p, err = c.Receive(); p := p.(type) {
		case *packet.Disconnect:
			err = &client.Refusal{Code: p.Code, Reason: p.ReasonString}
		case *packet.Suback:
			if p.Codes[0].IsError() {
				return &client.Refusal{Code: p.Codes[0], Reason: p.ReasonString}
			}
			if mqtt.QoS(p.Codes[0]) == mqtt.AtMostOnce {
				return errors.New("max_qos is 0, and the probe needs QoS 1")
			}
			err = subscribed()
		case *packet.Publish:
			ack := client.Answer(p)
			err = r.handle(ctx, p.Payload, func(err error) {
				if err != nil {
					_ = c.Close() // the next connection gets the request again
				} else if ack != nil {
					out <- ack
				}
			})
		}
	}
	return err
}

// write sends packets until ctx ends. It has its own goroutine, because the broker may write before it reads.
func write(ctx context.Context, c *client.Conn, out <-chan packet.Packet, keepAlive time.Duration) {
	ping := time.Tick(keepAlive / 2) // nil for 0
	for {
		select {
		case p := <-out:
			_ = c.Send(p) // the reader gets the error too
		case <-ping:
			_ = c.Send(&packet.Pingreq{})
		case <-ctx.Done():
			return
		}
	}
}

// handle takes a message. Unless it returns an error it calls done, with nil when the message may be acknowledged.
func (r *responder) handle(ctx context.Context, payload []byte, done func(error)) error {
	var m message
	switch err := json.Unmarshal(payload, &m); {
	case err != nil: // a script may publish to any topic
	case m.Reply || m.From == m.To:
		r.plugin.returned(m)
	default:
		m.Reply = true
		return r.node.Publish(ctx, m.encode(), done)
	}
	done(nil)
	return nil
}

// permissions has the hooks of a responder.
type permissions struct{}

func (permissions) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, nil
}

func (permissions) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return hook.Accept, nil
}
