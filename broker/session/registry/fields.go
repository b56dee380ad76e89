package registry

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// row is one row of session show: a session, with one of its subscriptions or messages if the query
// has such fields. Fields that need the client's lock are read on first use, since most rows are
// filtered by client identifier.
type row struct {
	client *Client
	node   string
	sub    *subscribed
	item   *QueuedMessage

	read bool
	gone bool // the session had ended before info was read
	info Info

	hasStats bool
	stats    Stats
	oldest   oldestMessage
}

// subscribed is a subscription with its filter as the client sent it.
type subscribed struct {
	sent string
	mqtt.Subscription
}

// Value implements query.Row.
func (r *row) Value(field int) query.Value { return fields[field].get(r) }

// Exists implements query.Row.
func (r *row) Exists() bool { return !r.gone }

// field is one column.
type field struct {
	name string
	kind query.Kind
	get  func(*row) query.Value
}

// fields are the columns of session show, with VerneMQ's names. Process identifiers are always
// empty.
var fields = append([]field{
	{"node", query.Text, func(r *row) query.Value { return query.String(r.node) }},
	{"mountpoint", query.Text, func(r *row) query.Value { return query.String(r.client.key.Mountpoint) }},
	{"client_id", query.Text, func(r *row) query.Value { return query.String(r.client.key.ClientID) }},
	{"queue_pid", query.Text, nothing},
	{"queue_size", query.Number, of(func(i *Info) query.Value { return query.Int(i.Queued + i.Inflight) })},
	{"session_pid", query.Text, nothing},
	{"is_offline", query.Flag, of(func(i *Info) query.Value { return query.Bool(!i.Online) })},
	{"is_online", query.Flag, of(func(i *Info) query.Value { return query.Bool(i.Online) })},
	{"statename", query.Text, of(func(i *Info) query.Value { return query.String(state(i.Online)) })},
	{"deliver_mode", query.Text, func(*row) query.Value { return query.String("fanout") }},
	{"offline_messages", query.Number, of(func(i *Info) query.Value { return countIf(!i.Online, i.Queued+i.Inflight) })},
	{"online_messages", query.Number, of(func(i *Info) query.Value { return countIf(i.Online, i.Queued) })},
	{"num_sessions", query.Number, of(func(i *Info) query.Value { return countIf(i.Online, 1) })},
	{"clean_session", query.Flag, of(func(i *Info) query.Value { return query.Bool(!i.Persistent) })},
	{"is_plugin", query.Flag, func(*row) query.Value { return query.Bool(false) }},
	{"queue_started_at", query.Number, of(func(i *Info) query.Value { return milliseconds(i.Since) })},
	{"queue_bytes", query.Number, of(func(i *Info) query.Value { return query.Int(i.QueueBytes) })},

	{"user", query.Text, of(func(i *Info) query.Value { return query.String(i.Username) })},
	{"peer_host", query.Text, ofIf(hasPeer, func(i *Info) query.Value { return query.String(i.Client.Peer.Addr().String()) })},
	{"peer_port", query.Number, ofIf(hasPeer, func(i *Info) query.Value { return query.Int(i.Client.Peer.Port()) })},
	{"listener", query.Text, ofIf(isOnline, func(i *Info) query.Value { return query.String(i.Client.Through().Name) })},
	{"protocol", query.Number, ofIf(isOnline, func(i *Info) query.Value { return query.Int(i.Client.Version) })},
	{"waiting_acks", query.Number, of(func(i *Info) query.Value { return query.Int(i.Inflight) })},
	{"session_started_at", query.Number, ofIf(isOnline, func(i *Info) query.Value { return milliseconds(i.Started) })},
	{"offline_since", query.Number, ofIf(hasLeft, func(i *Info) query.Value { return milliseconds(i.Left) })},

	{"topic", query.Text, ofSub(func(r *row) query.Value { return query.String(r.sub.sent) })},
	{"qos", query.Number, ofSub(func(r *row) query.Value { return query.Int(r.sub.QoS) })},
	{"rap", query.Flag, ofSub(func(r *row) query.Value { return query.Bool(r.sub.RetainAsPublished) })},
	{"no_local", query.Flag, ofSub(func(r *row) query.Value { return query.Bool(r.sub.NoLocal) })},

	{"msg_ref", query.Number, ofItem(func(r *row) query.Value { return query.Int(r.item.Number) })},
	{"msg_qos", query.Number, ofItem(func(r *row) query.Value { return query.Int(r.item.Delivery.QoS) })},
	{"routing_key", query.Text, ofItem(func(r *row) query.Value { return query.String(strings.Clone(r.item.Message.Topic)) })},
	{"dup", query.Flag, ofItem(func(r *row) query.Value { return query.Bool(r.item.Inflight) })},
	{"payload", query.Text, ofItem(func(r *row) query.Value { return query.String(text(r.item.Message.Payload)) })},
}, detailFields...)

// The fields of each source. Those of subscriptions and messages have a row for each of them.
var (
	queueFields = names("node", "queue_bytes")
	sessFields  = names("node", "offline_since")
	subFields   = names("topic", "no_local")
	itemFields  = names("msg_ref", "payload")
	shown       = []string{"client_id", "is_online", "mountpoint", "peer_host", "peer_port", "user"}
)

// names returns the names of consecutive fields.
func names(from, to string) (list []string) {
	for _, f := range fields {
		if f.name == from || list != nil {
			list = append(list, f.name)
		}
		if f.name == to {
			break
		}
	}
	return list
}

func nothing(*row) query.Value { return query.Value{} }

func isOnline(i *Info) bool { return i.Online && i.Client != nil }
func hasPeer(i *Info) bool  { return isOnline(i) && i.Client.Peer.IsValid() }
func hasLeft(i *Info) bool  { return !i.Left.IsZero() }

// of returns a field that is read under the client's lock.
func of(f func(*Info) query.Value) func(*row) query.Value {
	return func(r *row) query.Value {
		if !r.read {
			info, ok := r.client.Info(false)
			r.info, r.read, r.gone = info, true, !ok
		}
		return f(&r.info)
	}
}

// ofIf is of for a field that is empty unless has accepts the client.
func ofIf(has func(*Info) bool, f func(*Info) query.Value) func(*row) query.Value {
	return of(func(i *Info) query.Value {
		if !has(i) {
			return query.Value{}
		}
		return f(i)
	})
}

func state(online bool) string {
	if online {
		return "online"
	}
	return "offline"
}

func countIf(is bool, n int) query.Value {
	if is {
		return query.Int(n)
	}
	return query.Int(0)
}

// milliseconds returns t in milliseconds since 1970, as VerneMQ does.
func milliseconds(t time.Time) query.Value { return query.Int(t.UnixMilli()) }

func ofSub(f func(*row) query.Value) func(*row) query.Value {
	return func(r *row) query.Value {
		if r.sub == nil {
			return query.Value{}
		}
		return f(r)
	}
}

func ofItem(f func(*row) query.Value) func(*row) query.Value {
	return func(r *row) query.Value {
		if r.item == nil {
			return query.Value{}
		}
		return f(r)
	}
}

// text returns a payload as text if it is printable, otherwise in hexadecimal.
func text(p []byte) string {
	for _, c := range string(p) {
		if c == '�' || c < ' ' && c != '\n' && c != '\t' {
			return "0x" + hex.EncodeToString(p)
		}
	}
	return string(p)
}
