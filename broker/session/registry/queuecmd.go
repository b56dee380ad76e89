package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

var (
	messageColumns = []string{"msg", "state", "qos", "topic", "bytes", "expires"}
	peekColumns    = []string{"msg", "topic", "payload", "properties"}
)

// queueCommands returns the commands that show and change the messages of a session.
func (r commands) queueCommands() []admin.Command {
	id := admin.Arg{Name: "client-id", Doc: "client identifier", Required: true}
	flags := []admin.Flag{
		{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint of the client (default: none)"},
		{Name: "msg", Kind: admin.FlagValue, Doc: "only these message numbers, separated by commas"},
		{Name: "topic", Short: "t", Kind: admin.FlagValue, Doc: "only messages whose topics match this filter"},
	}
	limit := admin.Flag{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100, 0 = all)"}
	after := admin.Flag{Name: "after", Kind: admin.FlagValue, Doc: "only messages after this number (for the next page)"}
	yes := admin.Flag{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "apply the change instead of only showing it"}
	return []admin.Command{
		{
			Path: "queue show", Confine: admin.ConfineFlag("mountpoint"), Doc: "Show the messages of a session\n\nMessages in flight come first, then the queue in order. Without client-id it shows the work\nqueues, as queue list does.",
			Otherwise: "queue list",
			Args:      []admin.Arg{id}, Flags: append(slices.Clone(flags), limit, after), Columns: messageColumns,
			Scope: admin.ScopeAny,
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return r.queueShow(ctx, c, messageColumns, describe)
			},
		},
		{
			Path: "queue peek", Confine: admin.ConfineFlag("mountpoint"), Doc: "Show payloads and properties of the messages of a session\n\nPayloads that are not text are shown in hexadecimal.",
			Args: []admin.Arg{id}, Columns: peekColumns, Scope: admin.ScopeAny,
			Flags: append(slices.Clone(flags), limit, after, admin.Flag{Name: "trunc-payload", Kind: admin.FlagValue, Doc: "maximum number of payload bytes (default 200, 0 = all; a text table shows 16,384 characters at most)"}),
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				most, err := c.Int("trunc-payload", 200, 0)
				if err != nil {
					return nil, err
				}
				return r.queueShow(ctx, c, peekColumns, func(h *QueuedMessage) []any { return peek(h, most) })
			},
		},
		{
			Path: "queue drop", Confine: admin.ConfineFlag("mountpoint"), Doc: "Drop queued messages of a client\n\nMessages in flight are kept. Without --yes, only shows what would be dropped.", Changes: true, Scope: admin.ScopeAny,
			Args: []admin.Arg{id}, Flags: append(slices.Clone(flags), yes),
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return r.queueEdit(ctx, c, "dropped", func(from *Client, is func(*QueuedMessage) bool) (int, error) {
					return from.Discard(ctx, is, mqtt.DropOperator)
				})
			},
		},
		{
			Path: "queue move", Confine: admin.ConfineFlag("mountpoint"), Changes: true, Scope: admin.ScopeAny,
			Doc:  "Move queued messages to another client\n\nBoth clients must have the same mountpoint; they may be on different nodes. Messages in\nflight and messages that do not fit in the target queue are not moved. A moved message no longer\nbelongs to a share group. Without --yes, only shows what would be moved.",
			Args: []admin.Arg{id, {Name: "to", Doc: "client identifier of the receiver", Required: true}}, Flags: append(slices.Clone(flags), yes),
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				mountpoint, _ := c.Flag("mountpoint")
				to := r.recipient(mqtt.SessionKey{Mountpoint: mountpoint, ClientID: c.Arg("to")})
				switch {
				case c.Arg("to") == c.Arg("client-id"):
					return nil, fmt.Errorf("%w: to= and client-id= are the same client", admin.ErrUsage)
				case to == nil:
					return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, c.Arg("to"))
				}
				return r.queueEdit(ctx, c, "moved", func(from *Client, is func(*QueuedMessage) bool) (int, error) {
					return from.move(ctx, to, is)
				})
			},
		},
	}
}

// chosen returns the client of a call, and a function that selects its messages.
func (r commands) chosen(c *admin.Call) (*Client, func(*QueuedMessage) bool, error) {
	mountpoint, _ := c.Flag("mountpoint")
	filter, filtered := c.Flag("topic")
	if filtered {
		if err := topic.ValidateFilter(filter, 0); err != nil {
			return nil, nil, fmt.Errorf("%w: --topic: %w", admin.ErrUsage, err)
		}
	}
	var numbers []uint64
	for _, text := range c.List("msg") {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: --msg: %q is not a message number; queue show lists them", admin.ErrUsage, text)
		}
		numbers = append(numbers, n)
	}
	key := mqtt.SessionKey{Mountpoint: mountpoint, ClientID: c.Arg("client-id")}
	client := r.reg.Get(key)
	if client == nil {
		return nil, nil, fmt.Errorf("%w: %s", admin.ErrNotFound, key.ClientID)
	}
	return client, func(h *QueuedMessage) bool {
		return (numbers == nil || slices.Contains(numbers, h.Number)) &&
			(!filtered || topic.Match(filter, h.Message.Topic))
	}, nil
}

func (r commands) queueShow(ctx context.Context, c *admin.Call, columns []string,
	cells func(*QueuedMessage) []any) (admin.Result, error) {
	client, is, err := r.chosen(c)
	if err != nil {
		return nil, err
	}
	limit, err := c.Int("limit", query.DefaultLimit, 0)
	if err != nil {
		return nil, err
	}
	after, err := c.Int("after", 0, 0)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: columns}
	last, found := uint64(0), after == 0
	first := uint64(after)
	var refused error
	err = client.messagesFrom(ctx, first, func(h QueuedMessage) bool {
		switch {
		case !found:
			found = h.Number == first
			return found || !h.Stored
		case !is(&h):
		case limit > 0 && len(t.Rows) == limit:
			t.Note = fmt.Sprintf("more messages follow; use --after=%d to show them", last)
			return false
		default:
			last, refused = h.Number, t.Append(ctx, cells(&h))
		}
		return refused == nil
	})
	err = cmp.Or(refused, err)
	if err == nil && !found {
		err = fmt.Errorf("message %d no longer exists; start again without --after", after)
	}
	return t, err
}

// describe returns the cells of messageColumns.
func describe(h *QueuedMessage) []any {
	state := "waiting"
	switch {
	case h.Inflight:
		state = "in flight"
	case h.Stored:
		state = "stored"
	}
	var expires any
	if !h.Message.Expires.IsZero() {
		expires = h.Message.Expires
	}
	return []any{h.Number, state, int(h.Delivery.QoS), strings.Clone(h.Message.Topic), len(h.Message.Payload), expires}
}

// peekProperties is how many bytes of properties peek shows at least.
const peekProperties = 4 << 10

// peek returns the cells of peekColumns.
func peek(h *QueuedMessage, most int) []any {
	payload := h.Message.Payload
	more := ""
	if most > 0 && len(payload) > most {
		payload, more = payload[:most], fmt.Sprintf("... (%d bytes)", len(payload))
	}
	var list []string
	if p, err := packet.DecodeProperties(h.Message.Properties); err == nil {
		for name, value := range map[string]string{"content_type": p.ContentType, "response_topic": p.ResponseTopic, "correlation_data": text(p.CorrelationData)} {
			if value != "" {
				list = append(list, name+"="+value)
			}
		}
		slices.Sort(list)
		for _, u := range p.UserProperties {
			list = append(list, u.Key+"="+u.Value)
		}
	}
	properties := strings.Join(list, " ")
	if most > 0 {
		properties = admin.Abbreviate(properties, max(most, peekProperties))
	}
	return []any{h.Number, strings.Clone(h.Message.Topic), text(payload) + more, properties}
}

// preview is the number of rows that a command shows without --yes.
const preview = 10

// queueEdit applies f to the selected messages. Without --yes it only shows them.
func (r commands) queueEdit(ctx context.Context, c *admin.Call, done string,
	f func(*Client, func(*QueuedMessage) bool) (int, error)) (admin.Result, error) {
	client, is, err := r.chosen(c)
	if err != nil {
		return nil, err
	}
	if c.Bool("yes", false) {
		n, err := f(client, is)
		if err != nil {
			return nil, fmt.Errorf("%d messages %s, then: %w", n, done, err)
		}
		return admin.Text(fmt.Sprintf("%d messages %s", n, done)), nil
	}
	t := admin.Table{Columns: messageColumns}
	n, bytes := 0, 0
	err = client.Messages(ctx, func(h QueuedMessage) bool {
		if h.Inflight || !is(&h) {
			return true
		}
		n++
		if n <= preview {
			t.Rows = append(t.Rows, describe(&h))
		}
		bytes += len(h.Message.Payload)
		return true
	})
	t.Note = fmt.Sprintf("%d messages with %d bytes would be %s; add --yes to do it", n, bytes, done)
	return t, err
}
