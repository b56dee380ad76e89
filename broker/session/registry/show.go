package registry

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// Sources returns the sources for queries about sessions, queues, subscriptions and messages. All
// have the same fields. node is the value of the field node.
func Sources(r *Registry, node string) []query.Source {
	base := query.Source{Key: []string{"mountpoint", "client_id"}}
	for _, f := range fields {
		base.Fields = append(base.Fields, query.Field{Name: f.name, Kind: f.kind})
	}
	who := []string{"node", "mountpoint", "client_id"}
	list := []query.Source{
		{Name: "sessions", Doc: "sessions, connected or not", All: sessFields},
		{Name: "queues", Doc: "sessions, without the fields of connections", All: queueFields},
		{Name: "subscriptions", Doc: "subscriptions of all sessions", All: slices.Concat(who, subFields)},
		{Name: "messages", Doc: "messages in flight and queued", All: slices.Concat(who, itemFields)},
	}
	for i := range list {
		s := &list[i]
		s.Fields, s.Key = base.Fields, base.Key
		x := scan{registry: r, node: node, needSubs: s.Name == "subscriptions", needItems: s.Name == "messages"}
		s.Scan = x.run
	}
	return list
}

// scan runs queries over the clients.
type scan struct {
	registry            *Registry
	node                string
	needSubs, needItems bool // skip sessions without one
}

func fieldAt(name string) int {
	return slices.IndexFunc(fields, func(f field) bool { return f.name == name })
}

func fieldsAt(names []string) []int {
	list := make([]int, len(names))
	for i, n := range names {
		list[i] = fieldAt(n)
	}
	return list
}

// run implements query.Source.Scan.
func (s scan) run(ctx context.Context, p *query.Plan, f func(query.Row) bool) (err error) {
	x := walk{scan: s, ctx: ctx, f: f, subs: s.needSubs || p.Needs(fieldsAt(subFields)...), items: s.needItems ||
		p.Needs(fieldsAt(itemFields)...)}
	id, one := p.Exactly(fieldAt("client_id"))
	mountpoint, there := p.Exactly(fieldAt("mountpoint"))
	if one && there {
		if c := s.registry.Get(mqtt.SessionKey{Mountpoint: mountpoint, ClientID: id}); c != nil {
			x.client(c)
		}
		return x.err
	}
	n := 0
	s.registry.Each(func(c *Client) bool {
		n++
		if n%1024 == 0 && ctx.Err() != nil {
			x.err = ctx.Err()
			return false
		}
		return one && c.key.ClientID != id || there && c.key.Mountpoint != mountpoint || x.client(c)
	})
	return x.err
}

// walk is one execution of a scan.
type walk struct {
	scan
	ctx         context.Context
	f           func(query.Row) bool
	subs, items bool // have rows of their own
	err         error

	row  row          // reused for each client
	list []subscribed // likewise

	held func(QueuedMessage) bool // passes a message to f; allocated once
	item QueuedMessage            // the message of row
	more bool                     // f wants more rows
	any  bool                     // the client has a message
}

// client passes the rows of one client to f: one, or one for each subscription and message. It
// reports whether f wants more.
func (w *walk) client(c *Client) bool {
	w.row = row{client: c, node: w.node}
	w.list = w.list[:0]
	if w.subs {
		w.list = c.appendSubscriptions(w.list)
		if len(w.list) == 0 && w.needSubs {
			return true
		}
	}
	if !w.items {
		return w.each()
	}
	w.more, w.any = true, false
	if w.held == nil {
		w.held = func(h QueuedMessage) bool {
			w.any, w.item, w.row.item = true, h, &w.item
			w.more = w.each()
			return w.more
		}
	}
	w.err = c.Messages(w.ctx, w.held)
	if w.err != nil || w.any || w.needItems {
		return w.more && w.err == nil
	}
	return w.each()
}

// each passes one row for each subscription to f, or one row if there is none.
func (w *walk) each() bool {
	if len(w.list) == 0 {
		return w.f(&w.row)
	}
	for i := range w.list {
		w.row.sub = &w.list[i]
		if !w.f(&w.row) {
			return false
		}
	}
	return true
}

func (c *Client) appendSubscriptions(list []subscribed) []subscribed {
	c.Lock()
	defer c.Unlock()
	if !c.dead {
		for sent, sub := range c.st.Subscriptions() {
			list = append(list, subscribed{sent, sub})
		}
	}
	return list
}

// Info describes a client for commands.
type Info struct {
	Client        *hook.Client // nil if it has not connected since the start
	Will          *mqtt.Will   // of the connection, or delayed after it
	Key           mqtt.SessionKey
	Username      string
	Principal     mqtt.Principal
	Grants        *acl.Grants
	Online        bool
	Persistent    bool
	Queued        int
	QueueBytes    int
	Inflight      int
	Since         time.Time // of the session
	Started       time.Time // of the connection
	Oldest        time.Time // like Client.OldestMessage, but without reading the store, so it may be too early
	Left          time.Time // when the last connection ended; zero while there is one
	Subscriptions map[string]mqtt.Subscription
	Ended         map[string]mqtt.Subscription // see session.State.Ended
	Check         uint64                       // see session.State.RequestedCheck
}

// Info returns a description of the client. ok is false if the client has been removed.
func (c *Client) Info(subscriptions bool) (i Info, ok bool) {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return Info{}, false
	}
	s := c.st
	queued, bytes := s.Queued()
	i = Info{Client: c.info, Will: c.will, Grants: s.Grants, Key: c.key, Username: s.Principal.Username(),
		Principal: s.Principal,
		Online:    c.online, Persistent: s.Persistent(), Queued: queued,
		QueueBytes: bytes, Inflight: s.Inflight(), Since: time.Unix(int64(s.Since), 0),
		Started: time.Unix(int64(s.Started), 0), Check: s.RequestedCheck()}
	if number, _ := s.Oldest(); number != 0 {
		i.Oldest, _ = s.Arrived(number)
	}
	if c.away != nil {
		i.Left = c.away.left
	}
	if subscriptions {
		i.Subscriptions, i.Ended = maps.Collect(s.Subscriptions()), s.Ended()
	}
	return i, true
}
