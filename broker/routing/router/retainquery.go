package router

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// retainedRow is a retained message as a row of a query.
type retainedRow struct {
	node string
	m    *mqtt.Message
}

// retainedFields are the columns. VerneMQ's names are used where they exist.
var retainedFields = []struct {
	name string
	kind query.Kind
	get  func(*retainedRow) query.Value
}{
	{"node", query.Text, func(r *retainedRow) query.Value { return query.String(r.node) }},
	{"mountpoint", query.Text, func(r *retainedRow) query.Value { return query.String(r.m.Mountpoint) }},
	{"topic", query.Text, func(r *retainedRow) query.Value { return query.String(r.m.Topic) }},
	{"payload", query.Text, func(r *retainedRow) query.Value { return query.String(string(r.m.Payload)) }},
	{"payload_size", query.Number, func(r *retainedRow) query.Value { return query.Int(len(r.m.Payload)) }},
	{"qos", query.Number, func(r *retainedRow) query.Value { return query.Int(r.m.QoS) }},
	{"expires_at", query.Number, func(r *retainedRow) query.Value {
		if r.m.Expires.IsZero() {
			return query.Value{}
		}
		return query.Int(r.m.Expires.Unix())
	}},
}

// Value implements query.Row.
func (r *retainedRow) Value(field int) query.Value { return retainedFields[field].get(r) }

// Exists implements query.Row.
func (r *retainedRow) Exists() bool { return true }

// Source returns the query table of retained messages. node is the value of the column node.
func Source(r *Router, node string) query.Source {
	s := query.Source{Name: "retain_srv", Doc: "retained messages", Key: []string{"mountpoint", "topic"}, NodeField: "node"}
	for _, f := range retainedFields {
		s.Fields = append(s.Fields, query.Field{Name: f.name, Kind: f.kind})
		if f.name != s.NodeField {
			s.All = append(s.All, f.name)
		}
	}
	s.Scan = func(ctx context.Context, _ *query.Plan, f func(query.Row) bool) error {
		now, n := time.Now(), 0
		r.retained.Each(func(m *mqtt.Message) bool {
			n++
			return (n%1024 != 0 || ctx.Err() == nil) && (m.Expired(now) || f(&retainedRow{node, m}))
		})
		return ctx.Err()
	}
	return s
}
