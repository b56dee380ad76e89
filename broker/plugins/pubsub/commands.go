package pubsub

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// commands implements publish and subscribe.
type commands struct {
	host *broker.Host

	mu      sync.Mutex
	running map[broker.ClientOptions]*broker.Client // of subscribe, for publish
}

// newCommands returns the commands publish and subscribe.
func newCommands(host *broker.Host) []admin.Command {
	x := &commands{host: host, running: map[broker.ClientOptions]*broker.Client{}}
	args := func(topic string, more ...admin.Arg) []admin.Arg {
		return append([]admin.Arg{{Name: "topic", Doc: topic, Required: true}}, append(more,
			admin.Arg{Name: "client-id", Doc: "client identifier (default: the broker assigns one)"},
			admin.Arg{Name: "username", Doc: "user name of the MQTT client", Secret: true})...)
	}
	flags := func(qos string, more ...admin.Flag) []admin.Flag {
		return append([]admin.Flag{
			{Name: "password", Kind: admin.FlagValue, Secret: true, Doc: "password of the MQTT client"},
			{Name: "listener", Kind: admin.FlagValue, Doc: "listener, such as tcp.default (default: the first)"},
			{Name: "qos", Kind: admin.FlagValue, Doc: qos},
		}, more...)
	}
	const ordinary = `

The command is an ordinary MQTT client: plugins, ACL rules and the limits of the listener
apply to it. Like any client it disconnects another one with the same client identifier. It
does not connect if that one has a persistent session, which would be lost.`
	return []admin.Command{
		{
			Path: "publish", Changes: true, Run: x.publish,
			Doc:  "Publish a message as an MQTT client" + ordinary + " But if\nsubscribe runs as the same client with the same password, publish uses its connection.",
			Args: args("topic name", admin.Arg{Name: "payload", Doc: "payload (default: empty)", Secret: true}),
			Flags: flags("0, 1 or 2 (default 1)",
				admin.Flag{Name: "retain", Kind: admin.FlagBool, Doc: "set the RETAIN flag"},
				admin.Flag{Name: "content-type", Kind: admin.FlagValue, Doc: "content type (5.0)"},
				admin.Flag{Name: "user-property", Kind: admin.FlagValue, Secret: true,
					Doc: "NAME=VALUE (5.0); once for each property"}),
		},
		{
			Path: "subscribe", Changes: true, Streams: true, Run: x.subscribe,
			Doc: "Show messages as an MQTT client receives them, until ^C" + ordinary + `

There is a line of JSON for each message. Payloads that are not text are in payload_hex. A
payload above 64 KiB is truncated, and bytes has its size. Above 400 messages per second
some are omitted, and a line reports how many.`,
			Args: args("topic filter"), Flags: flags("0, 1 or 2 (default 0)"),
		},
	}
}

func identityOf(c *admin.Call) broker.ClientOptions {
	as := broker.ClientOptions{ClientID: c.Arg("client-id"), Username: c.Arg("username")}
	as.Listener, _ = c.Flag("listener")
	as.Password, _ = c.Flag("password")
	return as
}

func qosOf(c *admin.Call, def int) (mqtt.QoS, error) {
	q, err := c.Int("qos", def, 0)
	if err == nil && q > 2 {
		err = fmt.Errorf("%w: --qos=%d is not 0, 1 or 2", admin.ErrUsage, q)
	}
	return mqtt.QoS(q), err
}

// connect starts a session for a command. It fails if it would replace the persistent session of a
// device: its subscriptions and queued messages would be lost.
func (cmds *commands) connect(ctx context.Context, c *admin.Call, as broker.ClientOptions) (*broker.Client, error) {
	if as.ClientID != "" {
		result, err := c.Also(ctx, "session", "show", "--client_id="+as.ClientID, "--clean_session=false")
		if err != nil {
			return nil, err
		}
		if t, _ := result.(admin.Table); len(t.Rows) > 0 {
			return nil, fmt.Errorf("client %q has a persistent session, which would be lost with its queued messages; choose "+
				"another client-id, or use explain to check this client's permissions", as.ClientID)
		}
	}
	as.Listener, as.From = cmp.Or(as.Listener, broker.AnyListener), c.From
	s, err := cmds.host.Connect(ctx, as)
	if err != nil {
		return nil, explained(ctx, c, err)
	}
	return s, nil
}

// publish implements the command publish.
func (cmds *commands) publish(ctx context.Context, c *admin.Call) (admin.Result, error) {
	m := &mqtt.Message{Topic: c.Arg("topic"), Payload: []byte(c.Arg("payload")), Retain: c.Bool("retain", false)}
	if err := topic.ValidateName(m.Topic, 0); err != nil {
		return nil, fmt.Errorf("%w: topic=%s: %w", admin.ErrUsage, m.Topic, err)
	}
	var err error
	if m.QoS, err = qosOf(c, 1); err != nil {
		return nil, err
	}
	var properties packet.MessageProperties
	properties.ContentType, properties.HasContentType = c.Flag("content-type")
	for _, o := range c.Options {
		if name, value, ok := strings.Cut(o.Value, "="); o.Name == "user-property" {
			if !ok {
				return nil, fmt.Errorf("%w: --user-property needs NAME=VALUE", admin.ErrUsage)
			}
			properties.UserProperties = append(properties.UserProperties, mqtt.UserProperty{Key: name, Value: value})
		}
	}
	m.Properties = properties.Append(nil)
	as := identityOf(c)
	cmds.mu.Lock()
	s := cmds.running[as]
	cmds.mu.Unlock()
	if s == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if s, err = cmds.connect(ctx, c, as); err != nil {
			return nil, err
		}
	}
	if len(m.Properties) > 0 && s.Version() != mqtt.V5 {
		return nil, fmt.Errorf("%w: properties require MQTT 5.0, which the listener does not allow", admin.ErrUsage)
	}
	code, err := s.PublishWithCode(ctx, m)
	switch {
	case err != nil:
		return nil, explained(ctx, c, err)
	case m.QoS == mqtt.AtMostOnce:
		return admin.Text("Sent. With QoS 0 the broker does not report whether it accepted the message."), nil
	case code == mqtt.NoMatchingSubscribers:
		return admin.Text("Published. No client subscribes to the topic."), nil
	}
	return admin.Text("Published"), nil
}

// subscribe implements the command subscribe.
func (cmds *commands) subscribe(ctx context.Context, c *admin.Call) (admin.Result, error) {
	q, err := qosOf(c, 0)
	if err != nil {
		return nil, err
	}
	as := identityOf(c)
	s, err := cmds.connect(ctx, c, as)
	if err != nil {
		return nil, err
	}
	if q, err = s.Subscribe(ctx, c.Arg("topic"), q); err != nil {
		s.Close()
		return nil, explained(ctx, c, err)
	}
	if as.ClientID != "" {
		cmds.mu.Lock()
		cmds.running[as] = s
		cmds.mu.Unlock()
		go func() {
			<-s.Done()
			cmds.mu.Lock()
			defer cmds.mu.Unlock()
			if cmds.running[as] == s { // and not its successor
				delete(cmds.running, as)
			}
		}()
	}
	return admin.Stream{Run: func(ctx context.Context, w io.Writer) error {
		defer s.Close()
		return show(ctx, w, s, q)
	}}, nil
}

// subscribe writes at most keptMessages messages in each showInterval.
const (
	showInterval = 250 * time.Millisecond
	keptMessages = 100
)

// show writes the messages of a client until it or ctx ends.
func show(ctx context.Context, w io.Writer, s *broker.Client, granted mqtt.QoS) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines, ended := make(chan []byte, keptMessages), make(chan error, 1)
	var omitted atomic.Int64
	go func() { // receives at full speed, so that a slow reader does not fill the client's queue in the broker
		for {
			m, err := s.Receive(ctx)
			switch {
			case err != nil:
				ended <- err
				return
			case len(lines) == cap(lines):
				omitted.Add(1)
			default:
				lines <- line(messageOf(m))
			}
		}
	}()
	out := line(struct {
		ClientID string   `json:"client_id"`
		QoS      mqtt.QoS `json:"granted_qos"`
	}{s.ClientID(), granted})
	tick := time.NewTicker(showInterval)
	defer tick.Stop()
	for {
		if len(out) > 0 {
			if _, err := w.Write(out); err != nil {
				return nil // the reader has left
			}
		}
		var err error
		select {
		case err = <-ended:
		case <-tick.C:
		}
		if ctx.Err() != nil {
			return nil
		}
		out = nil
		for range len(lines) {
			out = append(out, <-lines...)
		}
		if n := omitted.Swap(0); n > 0 {
			out = append(out, line(map[string]int64{"omitted": n})...)
		}
		if err != nil {
			_, _ = w.Write(out)
			return err
		}
	}
}
