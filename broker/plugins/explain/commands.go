package explain

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
)

const explainDoc = `

There is a row for each plugin that is called, with its result and the file and line of
the rule, and a last row with the decision. For a connected client the answer is about its
current connection, on any node. With username=, address= or --listener it is about a new
connection. Nothing is changed: scripts run in a new state, with copies of kv
and auth_cache. If a script needs a database or HTTP server, or a webhook, LDAP server
or identity provider would be called, the answer is "undecided". --live calls them for real, with all side effects.`

// question adds the rows of one explain command. The client is connected by then.
type question func(ctx context.Context, x *explanation, c *admin.Call) error

// runExplain explains the connection unless the client is connected, and then calls ask if it is
// not nil. For a client that is connected to another node, that node answers.
func (e explainer) runExplain(ctx context.Context, c *admin.Call, ask question) (admin.Result, error) {
	x, err := e.explain(c)
	if err != nil {
		return nil, err
	}
	if only := c.Bool("connected", false); x.conn == nil && !x.hypothetical {
		if only {
			return admin.Text("not connected"), nil
		}
		if t, found := x.askOtherNodes(ctx); found {
			return t, nil
		}
	}
	if x.limit, err = c.Int("limit", query.DefaultLimit, 0); err != nil {
		return nil, err
	}
	p, err := connectOf(c)
	if err != nil {
		return nil, err
	}
	switch {
	case x.conn == nil:
		defer x.client.End()
		x.connect(ctx, e.Listeners.Limits(), p)
	case ask == nil && p.AuthMethod != "":
		if v := x.authenticate(ctx, p.AuthMethod, true); v.Undecided {
			x.addVerdict("authenticate", v)
		}
	case ask == nil:
		x.addRow("connect", "accepted", "", "the client is connected; add username= or address= to check a new connection")
	}
	if ask != nil {
		if err := ask(ctx, x, c); err != nil {
			return nil, err
		}
	}
	return x.result(), nil
}

// askOtherNodes returns the explanation of the node that the client is connected to, if that is
// another one.
func (x *explanation) askOtherNodes(ctx context.Context) (t admin.Result, found bool) {
	others := x.call.Others()
	if len(others) == 0 {
		return nil, false
	}
	replies, err := x.call.On(ctx, others, append(x.call.Line(), "--connected")...)
	if err != nil {
		x.addRow("client", "unknown", "", err.Error())
	}
	for _, a := range replies {
		if t, ok := a.Result.(admin.Table); ok && a.Err == nil {
			return t, true
		}
	}
	for _, a := range replies {
		if a.Err != nil {
			x.addRowOf(a.Node, "client", "unknown", "", a.Err.Error()+"; if the client is connected there, that node decides")
		}
	}
	return nil, false
}

// connectOf returns the CONNECT packet that a call describes.
func connectOf(c *admin.Call) (*packet.Connect, error) {
	p := &packet.Connect{}
	if v, given := c.Flag("password"); given {
		p.Password = []byte(v)
	}
	p.AuthMethod, _ = c.Flag("auth-method")
	if v, given := c.Flag("will-topic"); given {
		q, err := qosIn(c, "will-qos")
		if err != nil {
			return nil, err
		}
		text, _ := c.Flag("will-payload")
		p.Will = &packet.Will{Topic: v, QoS: q, Retain: c.Bool("will-retain", false), Payload: []byte(text)}
	}
	return p, nil
}

// explainer implements the explain commands.
type explainer struct{ *core.Broker }

// commands returns explain connect, explain publish and explain subscribe.
func (e explainer) commands() []admin.Command {
	args := []admin.Arg{
		{Name: "client-id", Doc: "the client identifier", Required: true},
		{Name: "username", Doc: "user name of the client"},
		{Name: "address", Doc: "IP address of the client"},
	}
	flags := []admin.Flag{
		{Name: "password", Kind: admin.FlagValue, Secret: true, Doc: "password of the client"},
		{Name: "certificate", Kind: admin.FlagValue, Doc: "client certificate as PEM text; it is not verified"},
		{Name: "mountpoint", Kind: admin.FlagValue, Doc: "mountpoint of the client (default: that of the listener)"},
		{Name: "listener", Kind: admin.FlagValue, Doc: "listener, such as tcp.default (default: the first)"},
		{Name: "protocol", Kind: admin.FlagValue, Doc: "MQTT version: 3, 4 (3.1.1, the default) or 5"},
		{Name: "connected", Kind: admin.FlagBool, Doc: "only if the client is connected to this node"},
		{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of receivers per node (default 100, 0 = all)"},
		{Name: "live", Kind: admin.FlagBool, Changes: true, Doc: "contact other servers, and run scripts and webhooks with their side effects"},
	}
	qos := admin.Flag{Name: "qos", Kind: admin.FlagValue, Doc: "0, 1 or 2 (default 0)"}
	command := func(what, doc string, args []admin.Arg, flags []admin.Flag, ask question) admin.Command {
		run := func(ctx context.Context, c *admin.Call) (admin.Result, error) { return e.runExplain(ctx, c, ask) }
		return admin.Command{Path: "explain " + what, Doc: doc + explainDoc, Args: args, Flags: flags, Columns: explainColumns,
			Run: run, Secret: true} // a read-only key must not try passwords
	}
	topicArg := func(doc string) []admin.Arg {
		return append(args[:len(args):len(args)], admin.Arg{Name: "topic", Doc: doc, Required: true})
	}
	return []admin.Command{
		e.arrivingCommand(), e.receiveCommand(),
		command("connect", "Show whether a client may connect, and which plugin decides", args,
			append(flags[:len(flags):len(flags)],
				admin.Flag{Name: "auth-method", Kind: admin.FlagValue, Doc: "method of enhanced authentication (5.0)"},
				admin.Flag{Name: "auth-data", Kind: admin.FlagValue, Secret: true, Doc: "authentication data; once for each step"},
				admin.Flag{Name: "will-topic", Kind: admin.FlagValue, Doc: "topic name of the will; also shows its receivers"},
				admin.Flag{Name: "will-payload", Kind: admin.FlagValue, Doc: "payload of the will"},
				admin.Flag{Name: "will-qos", Kind: admin.FlagValue, Doc: "0, 1 or 2 (default 0)"},
				admin.Flag{Name: "will-retain", Kind: admin.FlagBool, Doc: "RETAIN flag of the will"}),
			nil),
		command("publish", "Show whether a client may publish to a topic, which plugin decides, and the receivers", topicArg("the topic name"),
			append(flags[:len(flags):len(flags)], qos, admin.Flag{Name: "retain", Kind: admin.FlagBool, Doc: "set the RETAIN flag"},
				admin.Flag{Name: "payload", Kind: admin.FlagValue, Doc: "payload, for plugins that check it"}),
			func(ctx context.Context, x *explanation, c *admin.Call) error {
				q, err := qosOf(c)
				if err != nil {
					return err
				}
				payload, _ := c.Flag("payload")
				x.publish(ctx, time.Now(), &mqtt.Message{Mountpoint: x.client.Key.Mountpoint, Topic: c.Arg("topic"),
					Payload: []byte(payload), Publisher: x.client.Key, Owner: x.client.Principal, QoS: q,
					Retain: c.Bool("retain", false)})
				return nil
			}),
		command("subscribe", "Show whether a client may subscribe to a topic filter, and which plugin decides", topicArg("the topic filter"),
			append(flags[:len(flags):len(flags)], qos),
			func(ctx context.Context, x *explanation, c *admin.Call) error {
				q, err := qosOf(c)
				if err == nil {
					x.subscribe(ctx, packet.TopicFilter{Filter: c.Arg("topic"), QoS: q})
				}
				return err
			}),
	}
}

func qosOf(c *admin.Call) (mqtt.QoS, error) { return qosIn(c, "qos") }

func qosIn(c *admin.Call, flag string) (mqtt.QoS, error) {
	q, err := c.Int(flag, 0, 0)
	if err == nil && q > 2 {
		err = fmt.Errorf("%w: --%s=%d is not 0, 1 or 2", admin.ErrUsage, flag, q)
	}
	return mqtt.QoS(q), err
}

// nodeNamer is a subscriber that represents another node.
type nodeNamer interface{ Node() string }

func nodeOf(s router.Subscriber) string {
	if n, ok := s.(nodeNamer); ok {
		return n.Node()
	}
	return "another node"
}

// receivers explains what happens to the deliveries of a message, on this node and on others.
func (x *explanation) receivers(ctx context.Context, now time.Time, m *mqtt.Message) {
	spools, diverted := x.broker.Router.Recorders(m)
	for _, name := range spools {
		x.addRow("to spool "+name, "stores it", "", "")
	}
	if diverted {
		return
	}
	list := x.broker.Router.DryRun(now, m, nil)
	if len(list) == 0 {
		x.addRow("receivers", "none", "", "no subscription matches "+m.Topic)
	}
	var remote []router.Candidate
	for _, p := range list {
		if c, local := p.Subscriber.(*registry.Client); local {
			x.receiver(ctx, now, m, c, &p)
		} else {
			remote = append(remote, p)
		}
	}
	x.remoteReceivers(ctx, m, remote)
}

// receiver explains what happens to the delivery to one client.
func (x *explanation) receiver(ctx context.Context, now time.Time, m *mqtt.Message, c *registry.Client,
	p *router.Candidate) {
	x.shown++
	if x.limit > 0 && x.shown > x.limit {
		x.omitted++
		return
	}
	step := "to " + c.Key().ClientID
	if p.Reason != "" {
		x.addRow(step, "does not receive it", "", p.Reason)
		return
	}
	if why := c.DropReason(m, p.Delivery); why != mqtt.DropNone {
		x.addRow(step, "does not receive it", "", "dropped: "+why.String()+": "+x.broker.WhyDropped(c.Key(), m, why))
		return
	}
	answer, rule, reason := fmt.Sprintf("receives it with QoS %d", p.Delivery.QoS), "", ""
	if p.Delivery.Share != nil {
		reason = "as a member of the shared subscription " + p.Delivery.Share.Name
	}
	if !c.Online() {
		x.addRow(step, "receives it after connecting", "", "the message is queued for the client")
		return
	}
	c.Lock()
	to, _ := c.Connection().(*conn.Conn)
	c.Unlock()
	if i, there := c.Info(false); there && to != nil {
		v, as := x.broker.Server.MayDeliver(ctx, x.chain,
			&hook.Deliver{Client: i.Client, Message: m, QoS: p.Delivery.QoS, Retain: p.Delivery.Retain})
		rule = v.Where()
		switch {
		case v.Undecided:
			x.addRow(step, "undecided", rule, v.Reason)
			return
		case v.Decision == hook.Deny:
			x.addRow(step, "does not receive it", rule, "refused in on_deliver: "+v.Reason)
			return
		case as != nil:
			m, answer = as, answer+", rewritten by on_deliver: topic="+as.Topic
		}
		if !to.Takes(now, m, p.Delivery) {
			x.addRow(step, "does not receive it", "", "dropped: "+mqtt.DropTooLarge.String()+": "+x.broker.WhyDropped(c.Key(), m, mqtt.DropTooLarge))
			return
		}
	}
	x.addRow(step, answer, rule, reason)
}

// remoteReceivers asks other nodes what they would do with their deliveries.
func (x *explanation) remoteReceivers(ctx context.Context, m *mqtt.Message, list []router.Candidate) {
	for _, p := range list {
		node := nodeOf(p.Subscriber)
		if p.Reason != "" {
			x.addRowOf(node, "to its clients", "does not receive it", "", p.Reason)
			continue
		}
		words := []string{"explain", "arriving", "topic=" + m.Topic, "--from=" + x.call.LocalNode(), "--mountpoint=" + m.Mountpoint, "--payload=" + string(m.Payload),
			fmt.Sprint("--qos=", p.Delivery.QoS), fmt.Sprint("--retain=", p.Delivery.Retain), fmt.Sprint("--limit=", x.limit),
			fmt.Sprint("--live=", x.call.Bool("live", false))}
		if s := p.Delivery.Share; s != nil {
			words = append(words, "--share="+topic.Join(s.Name, s.Filter))
		}
		replies, err := x.call.On(ctx, []string{node}, words...)
		if err != nil {
			x.addRowOf(node, "to its clients", "unknown", "", err.Error())
			continue
		}
		t, ok := replies[0].Result.(admin.Table)
		switch {
		case replies[0].Err != nil:
			x.addRowOf(node, "to its clients", "unknown", "", replies[0].Err.Error())
		case !ok || len(t.Columns) < len(explainColumns):
			x.addRowOf(node, "to its clients", "unknown", "", "the node runs a different version")
		default:
			for _, row := range t.Rows {
				x.addRowOf(node, row[len(row)-len(explainColumns):]...)
			}
			more, _ := strconv.Atoi(t.Note)
			x.omitted += more
		}
	}
}

// arriving explains what this node does with a message from another node. The table's note is the
// number of omitted rows.
func (e explainer) arriving(ctx context.Context, c *admin.Call) (admin.Result, error) {
	x := &explanation{broker: e.Broker, call: c, table: admin.Table{Columns: explainColumns}, chain: e.Chain()}
	if !c.Bool("live", false) {
		x.chain = x.chain.DryRun()
	}
	var err error
	if x.limit, err = c.Int("limit", 0, 0); err != nil {
		return nil, err
	}
	q, err := qosOf(c)
	if err != nil {
		return nil, err
	}
	m := &mqtt.Message{Topic: c.Arg("topic"), QoS: q, Retain: c.Bool("retain", false)}
	m.Mountpoint, _ = c.Flag("mountpoint")
	payload, _ := c.Flag("payload")
	m.Payload = []byte(payload)
	var share *mqtt.Share
	if s, given := c.Flag("share"); given {
		name, filter, err := topic.Split(s)
		if err != nil {
			return nil, fmt.Errorf("%w: --share=%s: %w", admin.ErrUsage, s, err)
		}
		share = &mqtt.Share{Name: name, Filter: filter}
	}
	from, _ := c.Flag("from")
	now := time.Now()
	list := e.Router.DryRunReceived(now, m, share, func(s router.Subscriber) bool {
		n, ok := s.(nodeNamer)
		return ok && n.Node() == from
	})
	if len(list) == 0 {
		x.addRow("receivers", "none", "", "the matching subscriptions were just removed")
	}
	for _, p := range list {
		if to, local := p.Subscriber.(*registry.Client); local {
			x.receiver(ctx, now, m, to, &p)
		} else {
			x.addRow("to "+nodeOf(p.Subscriber), "is forwarded to that node", "", "no member of the shared subscription is connected to this node")
		}
	}
	if x.omitted > 0 {
		x.table.Note = strconv.Itoa(x.omitted)
	}
	return x.table, nil
}

// arrivingCommand returns the command that remoteReceivers sends to other nodes.
func (e explainer) arrivingCommand() admin.Command {
	flag := func(name string) admin.Flag { return admin.Flag{Name: name, Kind: admin.FlagValue} }
	return admin.Command{
		Path: "explain arriving", Internal: true, Doc: "Show the receivers of a message that another node forwards to this one",
		Args:  []admin.Arg{{Name: "topic", Required: true}},
		Flags: []admin.Flag{flag("from"), flag("mountpoint"), flag("payload"), flag("qos"), flag("limit"), flag("share"), {Name: "retain"}, {Name: "live"}},
		Run:   e.arriving,
	}
}
