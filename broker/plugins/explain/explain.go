package explain

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/transport/listener"
)

// explanation collects the rows of an explain command. It asks the same functions as a connection
// (conn/authorize.go), and decides nothing itself.
type explanation struct {
	authState    any // see hook.AuthResult.State
	broker       *core.Broker
	client       *hook.Client
	listener     *conn.Listener
	chain        *hook.Chain
	conn         *conn.Conn // of client; nil = not connected to this node, or hypothetical
	hypothetical bool       // the call is about a new connection
	call         *admin.Call
	table        admin.Table
	limit        int // for the receivers of this node, 0 = unlimited
	shown        int
	omitted      int      // receivers above the limit
	changedBy    []string // the hooks that have changed the message or subscription and passed it on
}

// explainColumns are the columns of all explain commands. In a cluster the column node precedes
// them.
var explainColumns = []string{"step", "answer", "rule", "reason"}

// addRow adds a row for this node.
func (x *explanation) addRow(step, answer, rule, reason string) {
	x.addRowOf(x.call.LocalNode(), step, answer, rule, reason)
}

// addRowOf adds a row for any node.
func (x *explanation) addRowOf(node string, cells ...any) {
	if len(x.table.Columns) > len(explainColumns) {
		cells = append([]any{node}, cells...)
	}
	x.table.Rows = append(x.table.Rows, cells)
}

// result returns the table.
func (x *explanation) result() admin.Table {
	if x.omitted > 0 {
		x.table.Note = fmt.Sprintf("%d more subscribers match; use --limit=0 to show all", x.omitted)
	}
	return x.table
}

// addCall adds a row for a plugin's answer. It is the Recorder of the hook calls.
func (x *explanation) addCall(c hook.Call) {
	x.addRow(c.Plugin+" "+c.Point, answerOf(&c.Verdict), c.Verdict.Where(), c.Verdict.Reason)
	if c.Verdict.Changed && c.Verdict.Decision == hook.Next && c.Point != "auth_on_register" {
		x.changedBy = append(x.changedBy, cmp.Or(c.Verdict.Where(), c.Plugin))
	}
}

// addRewrite adds the row for a request that v has granted, and whose topic or options hooks have changed.
func (x *explanation) addRewrite(v hook.Verdict, sent, topic, options string) {
	note := ""
	if topic != sent {
		note = hook.NotCheckedAgain
	}
	x.addRow("rewritten", "topic="+topic+" "+options, cmp.Or(strings.Join(x.changedBy, ", "), v.Where()), note)
}

func answerOf(v *hook.Verdict) string {
	switch {
	case v.Undecided:
		return "undecided"
	case v.Changed && v.Decision == hook.Next:
		return "changed"
	case v.Decision == hook.OK:
		return "accepted"
	case v.Decision == hook.Deny && v.Code != 0:
		return "refused: " + v.Code.String()
	case v.Decision == hook.Deny:
		return "refused"
	}
	return "pass"
}

// addVerdict adds the final verdict on a step, and reports whether the step is permitted.
func (x *explanation) addVerdict(step string, v hook.Verdict) bool {
	answer := answerOf(&v)
	if step == "connect" && v.Outage != 0 {
		answer = trace.Unanswered
	}
	x.addRow(step, answer, v.Where(), v.Reason)
	return v.Decision == hook.OK
}

// connect explains whether the client may connect. It applies the changes that plugins make to the
// client.
func (x *explanation) connect(ctx context.Context, limits *listener.Limits, p *packet.Connect) bool {
	if why := limits.Check(x.client.Listener.Mountpoint, x.client.Peer.Addr()); why != listener.Admitted {
		return x.addVerdict("connect", hook.Verdict{Decision: hook.Deny, Reason: "the limit " + why.String() + " is reached"})
	}
	if v := x.broker.Server.MayConnect(x.listener, x.client); v.Decision != hook.OK {
		return x.addVerdict("connect", v)
	}
	if p.AuthMethod != "" {
		if v := x.authenticate(ctx, p.AuthMethod, false); v.Decision != hook.OK {
			return x.addVerdict("connect", v)
		}
	}
	q := &hook.Register{Client: x.client, Password: p.Password, AuthState: x.authState, CleanStart: true, Record: x.addCall,
		Properties: hook.Properties{AuthMethod: p.AuthMethod, AuthData: p.AuthData}}
	v, mod := x.broker.Server.MayRegister(ctx, x.listener, x.chain, q)
	x.client.Proof = v.Proof
	if v.Decision == hook.OK && mod != nil {
		if mod.Key != nil {
			x.client.Key = *mod.Key
		}
		if mod.Username != nil {
			x.client.Username, x.client.HasUser = *mod.Username, true
		}
		x.client.Keep(nil)
		x.client.SetGrants(mod.Grants)
	}
	if v.Decision == hook.OK {
		x.client.Authenticated(q.Login())
		n := &registry.Connection{Info: x.client, Inherits: q.Login().Inherits, Owns: x.broker.Settings().Session.OwnedByUser()}
		if has := x.broker.Server.MayUseSession(n); has.Decision != hook.OK {
			v = has
		} else if stays := x.broker.Server.MayKeepConnection(x.listener, x.client, 0); stays.Decision != hook.OK {
			v = stays
		}
	}
	if v.Decision != hook.OK || p.Will == nil {
		return x.addVerdict("connect", v)
	}
	now := time.Now()
	will, w, _ := x.broker.Server.MayWill(ctx, now, x.chain, x.client, p.Will, 0, x.addCall)
	x.addVerdict("will", w)
	if w.Decision != hook.OK {
		w.Reason = "the client has no permission to publish its will"
		return x.addVerdict("connect", w)
	}
	x.addVerdict("connect", v)
	if will != nil {
		x.receivers(ctx, now, will.Message)
	}
	return true
}

// authenticate explains the steps of enhanced authentication for which the call has data. It
// returns the last verdict.
func (x *explanation) authenticate(ctx context.Context, method string, again bool) hook.Verdict {
	var data []string
	for _, o := range x.call.Options {
		if o.Name == "auth-data" {
			data = append(data, o.Value)
		}
	}
	for i := 0; ; i++ {
		a := &hook.Auth{Client: x.client, Method: method, Again: again, State: x.authState, Record: x.addCall}
		if i < len(data) {
			a.Data = []byte(data[i])
		}
		v, r := x.broker.Server.MayAuthenticate(ctx, x.chain, a)
		if v.Decision == hook.OK {
			x.authState = r.State
		}
		if v.Decision != hook.OK || !r.Continue {
			x.addVerdict("authenticate", v)
			return v
		}
		x.addRow("authenticate", "continues", v.Where(), fmt.Sprintf("the broker sends %q, and the client answers", r.Data))
		if i+1 >= len(data) {
			return hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: "pass the client's next response with another --auth-data"}
		}
	}
}

// publish explains whether the client may publish a message, and lists its receivers.
func (x *explanation) publish(ctx context.Context, now time.Time, m *mqtt.Message) bool {
	cfg := x.broker.Settings().Session
	err := topic.ValidateName(m.Topic, cfg.TopicMaxDepth)
	if err == nil {
		err = cfg.Publishable(m.QoS, m.Retain)
	}
	if err != nil {
		return x.addVerdict("publish", hook.Verdict{Decision: hook.Deny, Reason: err.Error()})
	}
	qos := m.QoS
	v, mod := x.broker.Server.MayPublish(ctx, x.chain, &hook.Publish{Client: x.client, Message: m, Record: x.addCall})
	if v.Decision == hook.OK && mod != nil {
		before := *m
		mod.Apply(now, m)
		if m.Topic != before.Topic || m.Mountpoint != before.Mountpoint || m.QoS != before.QoS ||
			m.Retain != before.Retain {
			x.addRewrite(v, before.Topic, m.Topic, fmt.Sprintf("qos=%d retain=%t", m.QoS, m.Retain))
		}
	}
	if v.Decision == hook.OK {
		if err := x.broker.Server.Unstorable(qos, func() bool { return false }, m, &router.Batch{}); err != nil {
			v = hook.Verdict{Decision: hook.Deny, Reason: err.Error()}
		} else if err := x.broker.Server.LeaseErr(); err != nil && qos > mqtt.AtMostOnce {
			v = hook.Verdict{Decision: hook.Deny, Reason: err.Error()}
		}
	}
	if !x.addVerdict("publish", v) {
		return false
	}
	if service, _ := x.chain.Service(m.Topic); service != nil { // requests are not routed
		return true
	}
	if err := x.broker.Server.MayRetain(m); err != nil {
		x.addVerdict("retain", hook.Verdict{Decision: hook.Deny, Reason: err.Error()})
	}
	x.receivers(ctx, now, m)
	return true
}

// subscribe explains whether the client may subscribe to a topic filter.
func (x *explanation) subscribe(ctx context.Context, f packet.TopicFilter) bool {
	check := x.conn.Check
	if x.conn == nil {
		m := session.NewMachine(x.broker.Settings().Session, time.Now())
		check = func(f packet.TopicFilter) (mqtt.Subscription, mqtt.ReasonCode, error) { return m.Check(f, 0, true) }
	}
	sub, code, err := check(f)
	if code.IsError() {
		v := hook.Verdict{Decision: hook.Deny, Code: code}
		if err != nil {
			v.Reason = err.Error()
		}
		return x.addVerdict("subscribe", v)
	}
	q := &hook.Subscribe{Client: x.client, Topics: []hook.Topic{{Filter: f.Filter, Subscription: sub, Code: code}},
		Record: x.addCall}
	v, mod := x.broker.Server.MaySubscribe(ctx, x.chain, q)
	if v.Decision == hook.OK && mod != nil && len(mod.Topics) > 0 {
		t := mod.Topics[0]
		if t.Code.IsError() {
			v = mod.Refusal(v, 0)
		} else if t.Filter != f.Filter || t.Subscription.QoS != sub.QoS {
			x.addRewrite(v, f.Filter, t.Filter, fmt.Sprintf("qos=%d", t.Subscription.QoS))
		}
	}
	if v.Decision == hook.OK {
		if err := x.broker.Server.SubscribeErr(); err != nil {
			v = hook.Verdict{Decision: hook.Deny, Code: mqtt.ImplementationSpecificError, Reason: err.Error()}
		}
	}
	return x.addVerdict("subscribe", v)
}

// explain starts an explanation. It is about the connected client, or about a new connection if the
// call contains a user name, password, certificate, address or listener.
func (e explainer) explain(c *admin.Call) (*explanation, error) {
	key := mqtt.SessionKey{ClientID: c.Arg("client-id")}
	key.Mountpoint, _ = c.Flag("mountpoint")
	x := &explanation{broker: e.Broker, call: c, table: admin.Table{Columns: explainColumns}}
	if len(c.Others()) > 0 {
		x.table.Columns = append([]string{"node"}, explainColumns...)
	}
	named, _ := c.Flag("listener")
	_, hasPassword := c.Flag("password")
	certificate, hasCertificate := c.Flag("certificate")
	x.hypothetical = c.Arg("username") != "" || c.Arg("address") != "" || named != "" || hasPassword || hasCertificate
	if !x.hypothetical {
		if cl := e.Registry.Get(key); cl != nil {
			cl.Lock()
			x.conn, _ = cl.Connection().(*conn.Conn)
			cl.Unlock()
			if i, there := cl.Info(false); there && i.Online && x.conn != nil {
				x.client, named = i.Client, i.Client.Through().Name
			}
		}
	}
	lis, found := e.Listeners.Lookup(named)
	if !found {
		return nil, fmt.Errorf("%w: no MQTT listener %q; listener show lists all", admin.ErrUsage, named)
	}
	x.listener, x.chain = lis.Listener, lis.Chain()
	if !c.Bool("live", false) {
		x.chain = x.chain.DryRun()
	}
	if x.client != nil {
		return x, nil
	}
	x.conn = nil
	usual := mqtt.V311
	if _, enhanced := c.Flag("auth-method"); enhanced { // exists only in 5.0
		usual = mqtt.V5
	}
	version, err := c.Int("protocol", int(usual), int(mqtt.V31))
	if err != nil {
		return nil, err
	}
	if key.Mountpoint == "" {
		key.Mountpoint = x.listener.Mountpoint
	}
	x.client = &hook.Client{Key: key, Username: c.Arg("username"), HasUser: c.Arg("username") != "", Proven: lis.Proven,
		Version:  mqtt.Version(version),
		Listener: &x.listener.Info}
	if _, enhanced := c.Flag("auth-method"); !lis.NeedsCertificate && (hasPassword || enhanced || !x.client.HasUser) {
		x.client.Proven = false // a client that logs in without a certificate
	}
	if hasCertificate {
		cert, err := parseCertificate(certificate)
		if err != nil {
			return nil, err
		}
		x.client.Listener = x.listener.At(x.listener.Info.Addr, cert, "")
		username, clientID, err := cmp.Or(lis.Certificates, new(listener.TLS)).Identify(cert, lis.Proven)
		if err != nil {
			return nil, err
		}
		x.client.Key.ClientID = cmp.Or(clientID, key.ClientID)
		if lis.Proven {
			x.client.Username, x.client.HasUser, x.client.Proven = username, true, true
		}
	}
	if x.client.Proven && lis.Certificates != nil {
		x.client.Listener = x.listener.At(x.listener.Info.Addr, x.client.Listener.Cert, lis.Certificates.Unbound())
	}
	if a := c.Arg("address"); a != "" {
		ip, err := netip.ParseAddr(a)
		if err != nil {
			return nil, fmt.Errorf("%w: address=%s is not an IP address", admin.ErrUsage, a)
		}
		x.client.Peer = netip.AddrPortFrom(ip, 0)
	}
	return x, nil
}

// parseCertificate returns the first certificate of a PEM text.
func parseCertificate(text string) (*x509.Certificate, error) {
	if block, _ := pem.Decode([]byte(text)); block != nil {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			return cert, nil
		}
	}
	return nil, fmt.Errorf(`%w: --certificate is not a certificate in PEM; pass the content of the file, as in --certificate="$(cat FILE)"`, admin.ErrUsage)
}
