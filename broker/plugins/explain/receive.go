package explain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// receiveCommand returns the command explain receive.
func (e explainer) receiveCommand() admin.Command {
	return admin.Command{
		Path: "explain receive", Scope: admin.ScopeAny, Columns: explainColumns,
		Doc: `Show why a client receives no messages

There are rows about its connection, its subscriptions, messages that it has not acknowledged,
and messages that were dropped for it. With topic= there is a row about a message to that topic.
Nothing is changed.`,
		Args: []admin.Arg{
			{Name: "client-id", Doc: "the client identifier", Required: true},
			{Name: "topic", Doc: "a topic name that it should receive"},
		},
		Flags: []admin.Flag{
			{Name: "mountpoint", Kind: admin.FlagValue, Doc: "mountpoint of the client (default: none)"},
			{Name: "qos", Kind: admin.FlagValue, Doc: "QoS of the message: 0, 1 or 2 (default 1)"},
		},
		Run: e.receive,
	}
}

func (e explainer) receive(ctx context.Context, c *admin.Call) (admin.Result, error) {
	key := mqtt.SessionKey{ClientID: c.Arg("client-id")}
	key.Mountpoint, _ = c.Flag("mountpoint")
	client := e.Registry.Get(key)
	if client == nil {
		return nil, noSession(key)
	}
	i, ok := client.Info(true)
	if !ok {
		return nil, noSession(key)
	}
	x, err := e.explain(c)
	if err != nil {
		return nil, err
	}
	q, err := c.Int("qos", 1, 0)
	if err != nil {
		return nil, err
	}
	r := reception{explanation: x, client: client, info: &i}
	r.connection()
	r.subscriptions()
	r.queue()
	r.losses()
	if name := c.Arg("topic"); name != "" {
		if err := topic.ValidateName(name, 0); err != nil {
			return nil, fmt.Errorf("%w: topic=%s: %w", admin.ErrUsage, name, err)
		}
		r.message(ctx, time.Now(), &mqtt.Message{Mountpoint: key.Mountpoint, Topic: name, QoS: mqtt.QoS(min(q, 2))})
	}
	return x.result(), nil
}

func noSession(key mqtt.SessionKey) error {
	return fmt.Errorf("%w: %s has no session, so it receives nothing; to see whether it was refused, run explain last %s",
		admin.ErrNotFound, key.ClientID, alarm.Quote("client-id="+key.ClientID))
}

// reception explains why a client receives messages or not.
type reception struct {
	*explanation
	client *registry.Client
	info   *registry.Info
}

func (r *reception) connection() {
	i := r.info
	if i.Online {
		r.addRow("connection", "connected", "", "since "+i.Started.UTC().Format(time.RFC3339)+" from "+r.client.Peer())
		return
	}
	reason := "QoS 1 and 2 messages are queued until it connects; QoS 0 messages are dropped"
	if !i.Left.IsZero() { // otherwise it is just connecting
		reason = "since " + i.Left.UTC().Format(time.RFC3339) + "; " + reason
	}
	r.addRow("connection", "offline", "", reason)
}

func (r *reception) subscriptions() {
	if n := len(r.info.Subscriptions); n > 0 {
		r.addRow("subscriptions", fmt.Sprint(n), "", "")
	} else {
		r.addRow("subscriptions", "none", "", "the client receives nothing until it subscribes")
	}
	for _, x := range r.broker.Server.Journal.Of(r.info.Key) {
		x.Topics = slices.DeleteFunc(x.Topics, func(sent string) bool {
			_, has := r.info.Subscriptions[sent]
			return has
		})
		if x.What == "subscribe" && len(x.Topics) > 0 {
			r.addEvents(x)
		}
	}
}

// addEvents adds a row about past refusals or drops.
func (r *reception) addEvents(x trace.Events) {
	times := "once, at " + x.At.UTC().Format(time.RFC3339)
	if x.Times > 1 {
		times = fmt.Sprintf("%d times since %s, last at %s", x.Times, x.First.UTC().Format(time.RFC3339),
			x.At.UTC().Format(time.RFC3339))
	}
	if why := x.Why(); why != "" {
		times = why + "; " + times
	}
	r.addRow(x.What+" "+trace.ListTopics(x.Topics), x.Answer, x.Rule(), times)
}

func (r *reception) queue() {
	i := r.info
	switch limit := r.maxInflight(); {
	case i.Queued == 0 && i.Inflight == 0:
		r.addRow("queue", "empty", "", "")
	case !i.Online:
		r.addRow("queue", messagesWait(i.Queued+i.Inflight), "", "the client gets them when it connects")
	case i.Queued > 0 && i.Inflight >= limit:
		r.addRow("queue", messagesWait(i.Queued), "", fmt.Sprintf(
			"unacknowledged messages: %d, which is the client's limit (max_inflight_messages, or the MQTT 5.0 receive maximum)", i.Inflight))
	case i.Queued > 0:
		r.addRow("queue", messagesWait(i.Queued), "", "the client reads more slowly than messages arrive")
	default:
		r.addRow("queue", "empty", "", fmt.Sprintf("unacknowledged messages: %d", i.Inflight))
	}
}

func messagesWait(n int) string {
	if n == 1 {
		return "1 message is queued"
	}
	return fmt.Sprintf("%d messages are queued", n)
}

func (r *reception) maxInflight() int {
	if r.conn == nil {
		return 0
	}
	return r.conn.MaxInflight()
}

// losses adds rows about dropped messages, and a note that says what to do if a limit was reached.
func (r *reception) losses() {
	limit := ""
	for _, x := range r.broker.Server.Journal.Of(r.info.Key) {
		if x.What == "deliver" {
			r.addEvents(x)
			limit = cmp.Or(x.Limit, limit)
		}
	}
	if limit != "" {
		r.table.Note = r.broker.LimitRemedy(limit, len(r.call.Others()) > 0)
	}
}

// message explains what happens to a message of any publisher.
func (r *reception) message(ctx context.Context, now time.Time, m *mqtt.Message) {
	found := false
	for _, p := range r.broker.Router.DryRun(now, m, nil) {
		if p.Subscriber == r.client {
			found = true
			r.receiver(ctx, now, m, r.client, &p)
		}
	}
	if !found {
		r.addRow("message", "does not receive it", "", "none of its subscriptions matches "+m.Topic+r.similar(m.Topic))
	}
}

// similar names a subscription that differs from a topic only in case or in a slash at the beginning or end.
func (r *reception) similar(name string) string {
	plain := func(s string) string { return strings.ToLower(strings.Trim(s, "/")) }
	for _, sent := range slices.Sorted(maps.Keys(r.info.Subscriptions)) {
		if _, filter, err := topic.Split(sent); err == nil && topic.Match(plain(filter), plain(name)) {
			return fmt.Sprintf("; %s differs only in case, or in a leading or trailing slash", sent)
		}
	}
	return ""
}
