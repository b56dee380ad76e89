package schema

import (
	"crypto/x509"
	"strconv"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/conf/tlsconfig"
)

// Values are the arguments of one call, which the methods named after hooks fill in, and the answer to it.
// Those that a hook does not have may be left over from the previous call. Owned by one goroutine; the next
// call may use them again.
type Values struct {
	Client     *hook.Client
	Key        mqtt.SessionKey // of the client, or the session if the hook has no client
	Register   *hook.Register
	Auth       *hook.Auth
	Properties *hook.Properties // of CONNECT, SUBSCRIBE, UNSUBSCRIBE or AUTH
	Message    *mqtt.Message
	QoS        mqtt.QoS // of the message as it is delivered
	Retain     bool
	Will       *hook.Publish // nil = the message is no will
	Topics     []hook.Topic
	Again      bool     // see hook.Subscribe
	Filters    []string // nil = all of the session
	Reason     string   // why a message was dropped, or a connection has ended
	Connection string   // hook.Disconnect.Connection in decimal; "" = none
	Stale      bool
	Changes    map[string]string
	Sink       hook.Sink // without its message

	// Webhook selects the answer format of VerneMQ's webhooks: properties replace all those of the message
	// instead of being merged, and client_id and mountpoint are top-level modifiers.
	Webhook bool
	// Pass says that the modifiers to be read come without a grant. The verdict of Answer is then hook.Next.
	Pass   bool
	Answer Answer

	reading bool
	*scratch
}

// Answer is the result of Read for a plugin's modifiers or refusal: a verdict and, for modifiers, the
// result of the hook that was called. The other fields are undefined.
type Answer struct {
	Verdict   hook.Verdict
	Register  *hook.RegisterResult
	Publish   *hook.PublishResult
	Deliver   *hook.DeliverResult
	Sink      *hook.SinkResult
	Subscribe *hook.SubscribeResult
	Auth      *hook.AuthResult
	Filters   []string
}

// scratch has the properties of a message, or of an answer, while they are read or written, and the current
// entry of a list.
type scratch struct {
	own       hook.Properties
	message   packet.MessageProperties
	expiry    *uint32 // seconds
	willDelay *uint32

	names  *tlsconfig.Names
	topic  hook.Topic
	user   mqtt.UserProperty
	filter string
	size   int // bytes of all user properties

	ignoredFlag   bool
	ignoredNumber int
}

// Release drops the arguments and the answer of the last call. An idle script would otherwise keep
// its last message in memory.
func (v *Values) Release() {
	*v = Values{Webhook: v.Webhook, scratch: v.scratch}
	if v.scratch != nil {
		*v.scratch = scratch{}
	}
}

func (v *Values) prepare() {
	if v.scratch == nil {
		v.scratch = &scratch{}
	}
}

func (v *Values) ofClient(c *hook.Client) {
	v.Client, v.Key = c, c.Key
	v.prepare()
}

// OnSession sets the arguments of the hooks that name a session only.
func (v *Values) OnSession(key mqtt.SessionKey) {
	v.Client, v.Key = nil, key
	v.prepare()
}

// OnDisconnect sets the arguments of on_client_offline and on_client_gone.
func (v *Values) OnDisconnect(key mqtt.SessionKey, d hook.Disconnect) {
	v.OnSession(key)
	v.Reason, v.Connection, v.Stale = d.Reason, "", d.Stale
	if d.Connection != 0 {
		v.Connection = strconv.FormatUint(d.Connection, 10)
	}
}

// Disconnect is the reverse of OnDisconnect. A connection that is not a number becomes 0.
func (v *Values) Disconnect() hook.Disconnect {
	number, _ := strconv.ParseUint(v.Connection, 10, 64)
	return hook.Disconnect{Reason: v.Reason, Connection: number, Stale: v.Stale}
}

// AuthOnRegister sets the arguments of that hook.
func (v *Values) AuthOnRegister(q *hook.Register) {
	v.ofClient(q.Client)
	v.Register, v.Properties = q, &q.Properties
}

// OnRegister sets the arguments of that hook.
func (v *Values) OnRegister(c *hook.Client, props *hook.Properties) {
	v.ofClient(c)
	v.Properties = props
}

// OnPublish sets the arguments of OnPublish and AuthOnPublish.
func (v *Values) OnPublish(p *hook.Publish) {
	v.ofClient(p.Client)
	v.Message, v.QoS, v.Retain, v.Will = p.Message, p.Message.QoS, p.Message.Retain, nil
	if p.Will {
		v.Will = p
	}
}

// OnDeliver sets the arguments of that hook.
func (v *Values) OnDeliver(d *hook.Deliver) {
	v.ofClient(d.Client)
	v.Message, v.QoS, v.Retain, v.Will = d.Message, d.QoS, d.Retain, nil
}

// OnMessageAcked sets the arguments of that hook.
func (v *Values) OnMessageAcked(a *hook.Ack) {
	v.ofClient(a.Client)
	v.Message, v.QoS, v.Retain, v.Will = a.Message, a.QoS, a.Retain, nil
}

// OnOfflineMessage sets the arguments of that hook.
func (v *Values) OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message) {
	v.OnSession(key)
	v.Message, v.QoS, v.Retain, v.Will = m, d.QoS, d.Retain, nil
}

// OnSink sets the arguments of that hook.
func (v *Values) OnSink(s *hook.Sink) {
	m := s.Message
	v.OnOfflineMessage(mqtt.SessionKey{Mountpoint: m.Mountpoint, ClientID: m.Publisher.ClientID}, mqtt.Delivery{QoS: m.QoS, Retain: m.Retain}, m)
	v.Sink = hook.Sink{Name: s.Name, ID: s.ID, Time: s.Time}
}

// OnMessageDrop sets the arguments of that hook.
func (v *Values) OnMessageDrop(d *hook.Drop) {
	v.Reason = d.Reason.String()
	v.OnOfflineMessage(d.Key, mqtt.Delivery{QoS: d.Message.QoS, Retain: d.Message.Retain}, d.Message)
}

// OnSubscribe sets the arguments of OnSubscribe and AuthOnSubscribe.
func (v *Values) OnSubscribe(q *hook.Subscribe) {
	v.ofClient(q.Client)
	v.Topics, v.Properties, v.Again = q.Topics, &q.Properties, q.Again
}

// OnUnsubscribe sets the arguments of that hook.
func (v *Values) OnUnsubscribe(u *hook.Unsubscribe) {
	v.ofClient(u.Client)
	v.Filters, v.Properties = u.Filters, &u.Properties
}

// OnAuth sets the arguments of that hook.
func (v *Values) OnAuth(a *hook.Auth) {
	v.ofClient(a.Client)
	v.Auth, v.Properties = a, &hook.Properties{AuthMethod: a.Method, AuthData: a.Data}
}

// listener returns the client's listener, and creates it while reading.
func (v *Values) listener() *hook.ListenerInfo {
	if v.Client.Listener == nil {
		if !v.reading {
			return &hook.ListenerInfo{}
		}
		v.Client.Listener = &hook.ListenerInfo{Forward: true}
	}
	return v.Client.Listener
}

func (v *Values) certificate() any {
	l := v.listener()
	if v.reading {
		l.Cert = &x509.Certificate{}
	}
	if !l.Forward || l.Cert == nil {
		return nil
	}
	return &l.Cert.Raw
}
