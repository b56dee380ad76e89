package router

import (
	"context"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// subscriberRow is a subscription of a local client as a row of subscription show.
type subscriberRow struct {
	node       string
	key        mqtt.SessionKey
	of         mqtt.Share
	options    subtrie.Options
	subscriber Subscriber
}

// subscriberFields are the columns, with the names of session show where it has them.
var subscriberFields = []struct {
	name string
	kind query.Kind
	get  func(*subscriberRow) query.Value
}{
	{"node", query.Text, func(r *subscriberRow) query.Value { return query.String(r.node) }},
	{"mountpoint", query.Text, func(r *subscriberRow) query.Value { return query.String(r.key.Mountpoint) }},
	{"client_id", query.Text, func(r *subscriberRow) query.Value { return query.String(r.key.ClientID) }},
	{"is_online", query.Flag, func(r *subscriberRow) query.Value {
		return query.Bool(r.subscriber.Readiness() > mqtt.Offline)
	}},
	{"filter", query.Text, func(r *subscriberRow) query.Value { return query.String(r.of.Filter) }},
	{"share", query.Text, func(r *subscriberRow) query.Value { return query.String(r.of.Name) }},
	{"qos", query.Number, func(r *subscriberRow) query.Value { return query.Int(r.options.QoS) }},
	{"rap", query.Flag, func(r *subscriberRow) query.Value { return query.Bool(r.options.RetainAsPublished()) }},
	{"no_local", query.Flag, func(r *subscriberRow) query.Value { return query.Bool(r.options.NoLocal()) }},
}

// subscribersShown are the columns of subscription show unless flags choose others.
var subscribersShown = []string{"node", "client_id", "is_online", "filter", "share", "qos"}

// Value implements query.Row.
func (r *subscriberRow) Value(field int) query.Value { return subscriberFields[field].get(r) }

// Exists implements query.Row.
func (r *subscriberRow) Exists() bool { return true }

// subscribers returns the subscriptions of the clients of this node that overlap a topic filter.
func (r *Router) subscribers(node, of string) query.Source {
	s := query.Source{Name: "subscriptions", Key: []string{"mountpoint", "client_id", "filter", "share"}}
	for _, f := range subscriberFields {
		s.Fields = append(s.Fields, query.Field{Name: f.name, Kind: f.kind})
	}
	s.Scan = func(ctx context.Context, p *query.Plan, f func(query.Row) bool) error {
		n := 0
		only, confined := p.Exactly(slices.IndexFunc(s.Fields, func(f query.Field) bool { return f.Name == "mountpoint" }))
		subtrie.Of(r.subs).EachIn(func(mountpoint string) bool { return !confined || mountpoint == only }, of, func(_, share, filter string, x Subscriber, o subtrie.Options) bool {
			n++
			return (n%1024 != 0 || ctx.Err() == nil) && (o.Flags&subtrie.Remote != 0 ||
				f(&subscriberRow{node, x.Key(), mqtt.Share{Name: share, Filter: filter}, o, x}))
		})
		return ctx.Err()
	}
	return s
}

// SubscriptionShow returns the command subscription show. node is the value of the column node.
func (r *Router) SubscriptionShow(node string) admin.Command {
	fields := r.subscribers(node, "")
	c := admin.Command{
		Path: "subscription show", Confine: admin.ConfineFlag("mountpoint"),
		Doc: "Show the subscriptions to a topic, on all nodes\n\n" +
			"For a topic name, shows the subscriptions that match it. For a filter (a/#), shows all\n" +
			"subscriptions that overlap with it. In a shared subscription, one member receives each\n" +
			"message. --FIELD shows a column, --FIELD=VALUE shows only rows with that value.",
		Args:  []admin.Arg{{Name: "topic", Doc: "topic name or filter", Required: true}},
		Flags: fields.Flags(), Scope: admin.ScopeAll,
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			of := c.Arg("topic")
			if err := topic.ValidateFilter(of, 0); err != nil {
				return nil, fmt.Errorf("%w: topic=%s: %w", admin.ErrUsage, of, err)
			}
			s := r.subscribers(node, of)
			q, err := s.FromFlags(c, subscribersShown)
			if err != nil {
				return nil, err
			}
			return q.Run(ctx)
		},
	}
	for _, f := range subscriberFields {
		c.Columns = append(c.Columns, f.name)
	}
	return c
}
