package hook

import (
	"context"
	"crypto/x509"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/conf/tlsconfig"
)

// Client describes a client to hooks. There is one per network connection. Immutable once the
// client is registered, except for its Grants.
type Client struct {
	Key      mqtt.SessionKey
	Username string
	HasUser  bool
	Proven   bool // the user name comes from the listener or the configuration, not from the client
	Version  mqtt.Version
	Bridge   bool
	// Unchecked is set if allow_anonymous has admitted the client, and Unbound if a tenant's listener would not have accepted its
	// login source. The broker sets both.
	Unchecked, Unbound bool

	Peer     netip.AddrPort // zero for Unix sockets
	Listener *ListenerInfo  // read-only, shared between clients; nil = none, see Through

	// Principal is set when the client is authenticated.
	Principal mqtt.Principal

	grants atomic.Pointer[acl.Grants]
	policy atomic.Pointer[any]
	life   atomic.Pointer[lifetime] // nil until a call waits, or the connection ends
	kept   atomic.Pointer[any]
	Proof  uint64 // see Verdict.Proof; set before the client is registered
}

// Grants returns the permissions that the client got when it authenticated, nil if it got none.
func (c *Client) Grants() *acl.Grants { return c.grants.Load() }

// SetGrants is called by the broker. Plugins return Grants in RegisterResult and AuthResult.
func (c *Client) SetGrants(g *acl.Grants) { c.grants.Store(g) }

// CertBytes returns ListenerInfo.CertBytes, or 0 for nil. Whatever keeps a Client after its connection has ended must charge them.
func (c *Client) CertBytes() int {
	if c == nil || c.Listener == nil {
		return 0
	}
	return c.Listener.CertBytes
}

// Through returns the listener the client came through, a zero one for none.
func (c *Client) Through() ListenerInfo {
	if c.Listener == nil {
		return ListenerInfo{}
	}
	return *c.Listener
}

// Network returns a key for the network of the client: its IPv4 address, or the first 64 bits of
// its IPv6 address. It is "" for Unix sockets.
func (c *Client) Network() string {
	switch a := c.Peer.Addr(); {
	case a.Is4():
		b := a.As4()
		return string(b[:])
	case a.Is6():
		b := a.As16()
		return string(b[:8])
	}
	return ""
}

// lifetime is a context that ends with a network connection.
type lifetime struct {
	context.Context
	cancel context.CancelFunc
}

func newLifetime() *lifetime {
	ctx, cancel := context.WithCancel(context.Background())
	return &lifetime{ctx, cancel}
}

// endedLifetime is that of all connections that have ended.
var endedLifetime = func() *lifetime {
	l := newLifetime()
	l.cancel()
	return l
}()

// End marks the network connection as ended or refused.
func (c *Client) End() {
	if l := c.life.Swap(endedLifetime); l != nil && l != endedLifetime {
		l.cancel()
	}
}

// Ended reports whether the network connection has ended.
func (c *Client) Ended() bool { return c.life.Load() == endedLifetime }

// WaitContext returns the context in which a hook waits for its turn, if only the connection needs its answer. That is ctx if it can be
// cancelled or c is nil, and otherwise one without values that ends with the connection. The ledger does not count a connection
// that has ended, so its calls must not pile up.
func (c *Client) WaitContext(ctx context.Context) context.Context {
	if c == nil || ctx.Done() != nil {
		return ctx
	}
	if c.life.Load() == nil {
		c.life.CompareAndSwap(nil, newLifetime())
	}
	return c.life.Load()
}

// Keep stores a value that a plugin derives from the client once and needs for each message. There
// is room for one value; nil removes it. Safe for concurrent use.
func (c *Client) Keep(v any) {
	if v == nil {
		c.kept.Store(nil)
		return
	}
	c.kept.Store(&v)
}

// Kept returns the value of the last Keep, nil if there is none.
func (c *Client) Kept() any {
	if p := c.kept.Load(); p != nil {
		return *p
	}
	return nil
}

// KeepPolicy is like Keep, for the plugin that enforces roles and Grants. The broker never removes the value.
func (c *Client) KeepPolicy(v any) { c.policy.Store(&v) }

// KeptPolicy returns the value of the last KeepPolicy, nil if there is none.
func (c *Client) KeptPolicy() any {
	if p := c.policy.Load(); p != nil {
		return *p
	}
	return nil
}

// ListenerInfo describes the client's listener. Plugins see the address and the certificate only
// with forward_connection_opts = on.
type ListenerInfo struct {
	Name string // "tcp.default"
	Type string // mqtt, mqtts, mqttws, mqttwss
	// Mountpoint is that of its clients, unless a plugin gives them another.
	Mountpoint string
	Addr       netip.AddrPort
	Forward    bool // forward_connection_opts
	// UsernameAsID is use_username_as_clientid. A plugin that changes the user name changes the client identifier too.
	UsernameAsID bool
	Cert         *x509.Certificate
	CertBytes    int // memory of Cert; 0 in a broker without tenants
	// HandshakeBytes is the memory that the connection keeps of a TLS handshake that was large or had certificates; 0 in a broker without tenants.
	HandshakeBytes int
	// CertFingerprint stands in for Cert when the connection is gone, see Client.Fingerprint.
	CertFingerprint string
	// CertNames stands in for the names of Cert in a recorded event.
	CertNames *tlsconfig.Names
	Chain     *atomic.Pointer[Chain] // the listener's active chain, for Client.MayReceive; nil = no restriction
	// Unbound is the option that has proven the user name, if the listener does not set it itself. A tenant refuses such a name.
	Unbound string
}

// Properties are the MQTT 5.0 properties of a packet. The zero value of a field means that the
// client did not send it.
type Properties struct {
	User            []mqtt.UserProperty
	AuthMethod      string
	AuthData        []byte
	SessionExpiry   *uint32 // seconds
	ReceiveMaximum  uint16
	MaxPacketSize   uint32
	TopicAliasMax   *uint16
	RequestResponse *bool
	RequestProblem  *bool
	SubscriptionID  uint32
	Raw             []byte        // of a message: mqtt.Message.Properties, read with package packet
	MessageExpiry   time.Duration // 0 = none
}

// Register is the argument of AuthOnRegister.
type Register struct {
	Client     *Client
	Password   []byte // clear text; nil when absent; never logged
	CleanStart bool
	Properties Properties
	Record     Recorder
	// Gone reports whether the client has closed the connection, so that
	// the answer is not needed; nil = unknown. It may be called at any time.
	Gone func() bool
	// AuthState is AuthResult.State of the last step of enhanced authentication, nil without one.
	AuthState any

	// Tenant is set by the broker if the mountpoint of the listener is that of a tenant, see Login.Bound.
	Tenant bool

	login         Login
	onlyBound     bool // see Honors
	beforeRefusal []func()
	sent          *Register // nil = no hook has changed the request
}

// BeforeRefusal makes the chain call f if no plugin accepts the client. A plugin that passes on an unknown user
// can so take as long as for a wrong password, without delaying the users of later plugins.
func (reg *Register) BeforeRefusal(f func()) {
	reg = reg.AsSent()
	reg.beforeRefusal = append(reg.beforeRefusal, f)
}

// RegisterResult carries the modifiers of a registration; nil fields
// change nothing. Key, Username and Grants require the decision OK.
type RegisterResult struct {
	Key                      *mqtt.SessionKey
	Username                 *string
	Grants                   *acl.Grants // replace the roles that a stored user of the same name has
	CleanStart               *bool
	SessionExpiry            *time.Duration
	MaxMessageSize           *int
	MaxMessageRate           *int
	MaxDeliveryRate          *int    // messages per second; 0 = unlimited
	MaxInflight              *int    // 0 = unlimited; a 5.0 client's own receive maximum is never exceeded
	ReceiveMaximum           *uint16 // 5.0 only
	MaxConnectionLifetime    *time.Duration
	RetryInterval            *time.Duration // 3.x only
	UpgradeQoS               *bool
	MaxOnlineMessages        *int
	MaxOfflineMessages       *int
	QueueType                *string             // fifo or lifo
	SharedSubscriptionPolicy *string             // for messages of the client, not for its will
	UserProperties           []mqtt.UserProperty // to CONNACK
	// Subscriptions are made before CONNACK, if the client is permitted them. Filter may have the placeholders of auto_subscribe.
	Subscriptions []Topic
	// Expires is when the client's credential expires; zero = never. The broker then closes the connection, unless the
	// client has re-authenticated. A time that has passed refuses the client.
	Expires time.Time
}

// Publish is the argument of AuthOnPublish and OnPublish. Hooks must not change the message.
type Publish struct {
	Client  *Client
	Message *mqtt.Message
	Will    bool // the message is the client's will
	Again   bool // that will was accepted earlier
	// WillDelay and WillExpiry are the will delay interval and the message expiry interval of a will that
	// is being authorized, 0 = none. Neither has started yet.
	WillDelay, WillExpiry time.Duration
	// Counts, if not nil, accumulates the calls of AuthOnPublish until Counts.Flush.
	Counts *Counts
	Record Recorder

	sent     *Publish  // nil = no hook has changed the request
	rewriter *rewriter // of the plugin that is being asked; may be nil
	growth   Growth    // only that of AsSent is used
}

// PublishResult carries the modifiers of a publish; nil fields
// change nothing. A topic name or QoS that no client could use refuses the
// message. Mountpoint and Publisher require the decision OK.
type PublishResult struct {
	Topic      *string
	Payload    *[]byte
	QoS        *mqtt.QoS
	Retain     *bool
	Mountpoint *string
	Throttle   time.Duration    // the publisher's socket is not read that long
	Properties *[]byte          // as mqtt.Message.Properties
	Expiry     *time.Duration   // 0 = never; of a will it begins when the will is published
	WillDelay  *time.Duration   // of a will
	Publisher  *mqtt.SessionKey // the publisher for the option no local
}

// Subscribe is the argument of AuthOnSubscribe and OnSubscribe.
type Subscribe struct {
	Client     *Client
	Topics     []Topic // of OnSubscribe: the granted ones only
	Properties Properties
	Record     Recorder
	// Again is set if the broker checks existing subscriptions again, those of the client or of another
	// user's session that it would resume. The client did not send a packet.
	Again bool

	sent *Subscribe // nil = no hook has changed the request
}

// Topic is one entry of a SUBSCRIBE: the filter as sent, "$share/..."
// included, with its options. A Code that IsError refuses just this entry.
type Topic struct {
	Filter       string
	Subscription mqtt.Subscription
	Code         mqtt.ReasonCode
}

// SubscribeResult carries the modifiers of a SUBSCRIBE: Topics, when
// not nil, replaces the entries by position; further ones are subscribed to as
// well, without a reason code in SUBACK.
//
// With the decision Next, later plugins decide on each entry, including further ones. A filter is then refused if it has
// moved to another position, or if it is replaced in a list of another length. With OK, Topics applies to the granted
// entries only.
type SubscribeResult struct {
	Topics         []Topic
	UserProperties []mqtt.UserProperty // to SUBACK
	// Verdicts, if not nil, decides on single entries, by position: Deny refuses an entry, and Next
	// passes it to the next plugin. The hook's own verdict applies where an element is nil or missing.
	// Entries may share a Verdict, which must not change afterwards.
	Verdicts []*Verdict
}

// Unsubscribe is the argument of OnUnsubscribe.
type Unsubscribe struct {
	Client     *Client
	Filters    []string // "$share/..." included
	Properties Properties
	Record     Recorder

	sent *Unsubscribe // see AsSent
}

// Deliver is the argument of OnDeliver. The hook is called just before the message is sent, and
// again if the connection ends or the broker restarts before that.
type Deliver struct {
	Client  *Client
	Message *mqtt.Message
	QoS     mqtt.QoS
	Retain  bool
	Record  Recorder
	// Retry is set if the message stays queued during the call. A plugin that fails may then try again until Retry or Client.WaitContext
	// ends, after which the verdict is ignored.
	Retry context.Context

	sent     *Deliver  // nil = no hook has changed the request
	rewriter *rewriter // of the plugin that is being asked; may be nil
	growth   Growth    // only that of the unchanged request is used
}

// DeliverResult carries the modifiers of a delivery; nil fields change nothing.
// Only this receiver gets them; Properties are for 5.0 clients only.
type DeliverResult struct {
	Topic      *string
	Payload    *[]byte
	Properties *[]byte
}

// Sink is the argument of OnSink.
type Sink struct {
	Name    string    // as in sink.NAME
	ID      string    // identifies the message; the same in every repeat
	Time    time.Time // when the broker received the message
	Message *mqtt.Message
}

// SinkResult carries the modifiers of a message for one sink; nil fields change nothing.
type SinkResult struct {
	Topic   *string
	Payload *[]byte
	Fields  map[string]any // values of the sink's fields by name: string, float64 or bool
	// Rows, unless it is nil, has the fields of each row that the message becomes. Fields applies to all of them.
	Rows []map[string]any
}

// Auth is the argument of OnAuth: one step of enhanced authentication.
//
// Spec: MQTT 5.0 §4.12.
type Auth struct {
	Client *Client
	Method string
	Data   []byte
	Again  bool // re-authentication of a connected client
	State  any  // AuthResult.State of the previous step; nil for the first one
	Record Recorder
}

// AuthResult is the answer to the client. Continue requests another step.
type AuthResult struct {
	Continue bool
	// State is passed to the next step, and after the last one to AuthOnRegister. If it is not nil then, plugins
	// are asked about the client even where anonymous clients are accepted.
	State any
	// Grants, if not nil, replace those of the client after the last step of a re-authentication. The broker then
	// authorizes its subscriptions and its will again.
	Grants         *acl.Grants
	Data           []byte
	ReasonString   string
	UserProperties []mqtt.UserProperty
	// Expires is like RegisterResult.Expires, and counts in the last step only. At a login the earlier of the two
	// applies. A re-authentication replaces the expiry, also with zero.
	Expires time.Time
}

// Ack is the argument of OnMessageAcked: a delivery that the client has accepted with PUBACK or PUBREC. An
// acknowledgement with an error code is a Drop instead.
//
// Spec: MQTT 5.0 §4.3.2, §4.3.3.
type Ack struct {
	Client *Client // the subscriber
	// Message is the message as it was routed, without the changes of OnDeliver. Read-only. It lacks payload and
	// properties if it was moved out of memory while the client was offline, and the client acknowledges it before
	// it is sent again.
	Message *mqtt.Message
	QoS     mqtt.QoS // of the delivery
	Retain  bool
}

// Drop is the argument of OnMessageDrop. Message is read-only.
type Drop struct {
	Key     mqtt.SessionKey
	Message *mqtt.Message
	Reason  mqtt.DropReason
}
