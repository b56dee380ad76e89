package broker

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
)

// Client is an in-process MQTT client with a clean session, see Broker.Connect.
type Client = client.Session

// AnyListener is the ClientOptions.Listener that selects the first running listener that needs no client
// certificate.
const AnyListener = "*"

// ClientOptions say who an in-process client is. The zero value is an anonymous client with an assigned identifier.
type ClientOptions struct {
	ClientID, Username, Password string
	// Trusted clients are subject to limits and accounting only: no plugin authenticates them or checks their topics,
	// and no hook is called for what they do. Other clients pass all checks of a network client.
	Trusted bool
	// Mountpoint is that of the client unless it has a Listener.
	Mountpoint string
	// Listener, such as "tcp.default" or AnyListener, applies that listener's mountpoint, plugins, protocol versions and
	// connection limits. It cannot be combined with Trusted.
	Listener string
	// From is the address of the person or system that the client acts for. It may be zero.
	From netip.AddrPort
}

// Connect opens an in-process client, which takes the same path through the broker as a network client. It lives until
// ctx ends, it is closed, or the broker disconnects it. If the broker refuses it, the error is a *client.Refusal
// or client.ErrClosed. The broker must have started.
func (b *Broker) Connect(ctx context.Context, o ClientOptions) (*Client, error) {
	if !b.serving.Load() {
		return nil, errors.New("broker: Connect needs a broker that has started and is not closed")
	}
	return b.connect(ctx, "embedded", o)
}

// Connect is Broker.Connect for a plugin, whose name is shown as the client's listener. It fails before the broker
// is ready, see OnReady.
func (h *Host) Connect(ctx context.Context, o ClientOptions) (*Client, error) {
	return h.broker.connect(ctx, h.plugin.Name(), o)
}

func (b *Broker) connect(ctx context.Context, name string, o ClientOptions) (*Client, error) {
	var nc net.Conn
	var err error
	version := mqtt.V5
	switch {
	case o.Trusted && o.Listener != "":
		err = errors.New("broker: a trusted client has no listener; set either Trusted or Listener")
	case o.Trusted:
		nc, err = b.core.DialTrusted(name, o.Mountpoint, permitAll{})
	case o.Listener == "":
		nc, err = b.core.DialDirect(name, o.Mountpoint, o.From)
	case o.Listener == AnyListener:
		nc, version, err = b.core.Listeners.Dial("", o.From)
	default:
		nc, version, err = b.core.Listeners.Dial(o.Listener, o.From)
	}
	if err != nil {
		return nil, err
	}
	return client.Open(ctx, nc, version, client.Credentials{ClientID: o.ClientID, Username: o.Username, Password: o.Password})
}

// permitAll has the hooks of a trusted client.
type permitAll struct{}

func (permitAll) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, nil
}

func (permitAll) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, nil
}

func (permitAll) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return hook.Accept, nil
}

// Observe opens a trusted client that passes its messages to a function instead of copying them. Use it for clients
// whose number a tenant controls: the copies of Connect are not in the ledger.
//
// observe must neither block nor change a message, and may still be called just after Close. Receive returns an empty
// placeholder for each message, and must be called to acknowledge it.
func (h *Host) Observe(ctx context.Context, mountpoint string, observe func(*mqtt.Message)) (*Client, error) {
	nc, err := h.broker.core.DialTrusted(h.plugin.Name(), mountpoint, observer{observe: observe})
	if err != nil {
		return nil, err
	}
	return client.Open(ctx, nc, mqtt.V5, client.Credentials{})
}

// observer has the hooks of a client of Observe.
type observer struct {
	permitAll
	observe func(*mqtt.Message)
}

// OnDeliver sends a placeholder, because a refused message would count as dropped.
func (o observer) OnDeliver(_ context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	o.observe(d.Message)
	return hook.Accept, &hook.DeliverResult{Topic: new("observed"), Payload: new([]byte), Properties: new([]byte)}
}

// Reserve reserves a client identifier ID, and each ID:SUFFIX, for trusted clients.
func (h *Host) Reserve(key mqtt.SessionKey) { h.broker.core.Server.Reserve(key) }

// OpenTopics lets clients publish to topics that begin with "$" if they match one of these valid filters, which are
// listed by mountpoint. ACL rules and hooks apply as to any topic. Such messages stay on their node. Each call replaces
// the plugin's earlier filters, and the plugin must remove them when it stops.
func (h *Host) OpenTopics(filters map[string][]string) {
	h.broker.core.Server.OpenTopics(h.plugin.Name(), filters)
}

// Publish publishes as a trusted client without a session. It does not block and does not wait for the store, so
// hooks may call it, and the topic may begin with "$". It returns a *conn.Refusal for a message above the limits. The
// caller must not change m afterwards.
func (h *Host) Publish(now time.Time, m *mqtt.Message) error { return h.publisher.Publish(now, m) }

// Send gives a QoS 0 message to one client of this node, which should subscribe to the topic, and to nobody else. Use it instead of Publish
// for an answer that any client can trigger: the fan-out of Publish is not paced. It does not block, and must not be called with a client's lock held.
func (h *Host) Send(to mqtt.SessionKey, topic string, payload []byte) {
	h.broker.core.Registry.Send(time.Now(), to, &mqtt.Message{Mountpoint: to.Mountpoint, Topic: topic, Payload: payload})
}

// Request is an in-process client that publishes for a user without a session, and so does not take over the
// session of its client identifier. It passes all other checks of a network client.
type Request = conn.Local

// RequestOptions describe where a Request comes from.
type RequestOptions struct {
	Kind       string // shown as its listener: "http"
	Mountpoint string
	From       netip.AddrPort
	// Proven is true if the user name comes from the configuration, not from the sender.
	Proven bool
	// Hooks, if set, returns the hooks that replace those of the plugins for this request.
	Hooks func(plugins *hook.Chain) any
}

// NewRequest returns a Request, which the caller must close. It waits until the broker has restored its sessions,
// and returns an error if the start fails or ctx ends first.
func (h *Host) NewRequest(ctx context.Context, o RequestOptions) (*Request, error) {
	c := h.broker.core
	if err := c.WaitLoaded(ctx); err != nil {
		return nil, err
	}
	settings := &conn.Listener{Info: hook.ListenerInfo{Name: o.Kind, Type: o.Kind}, Mountpoint: o.Mountpoint,
		Versions: []int{int(mqtt.V311)}, Chain: c.Chain}
	if o.Hooks != nil {
		chain := hook.NewChain([]hook.Plugin{{Name: h.plugin.Name(), Hooks: o.Hooks(c.Chain())}}, nil)
		settings.Chain = func() *hook.Chain { return chain }
	} else if !o.Proven && c.Listeners.BindClientIDs(o.Mountpoint) { // ACL patterns with %c rely on it
		settings.ClientIDs.FromUsername, settings.Info.UsernameAsID = true, true
	}
	return conn.NewLocal(c.Server, settings, &hook.Client{Peer: o.From, Proven: o.Proven}), nil
}
