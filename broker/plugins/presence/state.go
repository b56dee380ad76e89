package presence

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
)

const topicPrefix = "$SYS/presence/"

// State is the JSON payload of a client's retained message.
type State struct {
	ClientID   string `json:"clientid"`
	Online     bool   `json:"online"`
	Reason     string `json:"reason,omitempty"` // of the disconnect, see hook.Disconnect
	Since      int64  `json:"since"`            // when the client connected or disconnected, in Unix milliseconds
	Connection uint64 `json:"connection"`       // lifecycle.Connection.Number
	Node       string `json:"node"`             // of that connection
}

// parse returns the state of a message, or zero if m is nil or has none.
func parse(m *mqtt.Message) (s State) {
	if m == nil || json.Unmarshal(m.Payload, &s) != nil {
		return State{}
	}
	return s
}

func (all rules) observer(n *broker.Node) lifecycle.Observer {
	return lifecycle.Observer{
		Selects: func(key mqtt.SessionKey) bool { return all.of(key) != nil },
		Message: func(e *lifecycle.Event) *mqtt.Message { return all.of(e.Key).message(n, e) },
	}
}

// message returns the retained message that follows from an event, or nil if the present one stays. r is nil if the client has no
// rule. A state that a former rule has left is then deleted with its connection, or it would say online for ever.
func (r *rule) message(n *broker.Node, e *lifecycle.Event) *mqtt.Message {
	m := &mqtt.Message{Mountpoint: e.Key.Mountpoint, Topic: topicPrefix + lifecycle.TopicLevel(e.Key.ClientID), QoS: mqtt.AtLeastOnce, Retain: true}
	old := n.RetainedMessage(m.Mountpoint, m.Topic)
	if r == nil {
		if parse(old).Connection != e.Connection.Number {
			return nil
		}
		m.Owner = old.Owner
		return m
	}
	s, write := next(n, parse(old), e)
	if !write {
		return nil
	}
	if e.Connection != nil { // a user with many identifiers fills only its own share
		m.Owner = ledger.Payer(m.Mountpoint, e.Connection.Principal)
	} else {
		m.Owner = old.Owner
	}
	if !s.Online && r.alarmAfter == 0 && r.expire > 0 {
		m.Expires = time.UnixMilli(s.Since).Add(r.expire)
	}
	m.Payload, _ = json.Marshal(&s)                                   // cannot fail
	if e.Kind == lifecycle.Checked && old == nil && !n.MayRetain(m) { // each audit would publish it again
		return nil
	}
	return m
}

// next returns the state after an event of a node, and whether to write it.
func next(n *broker.Node, old State, e *lifecycle.Event) (s State, write bool) {
	c := e.Connection
	switch {
	case e.Kind == lifecycle.Disconnected:
		s = State{e.Key.ClientID, false, e.Reason, e.Time.UnixMilli(), c.Number, n.Name()}
		return s, c.Number > old.Connection || c.Number == old.Connection && old.Online
	case e.Kind != lifecycle.Connected && e.Kind != lifecycle.Checked:
		return s, false
	case c != nil:
		return State{e.Key.ClientID, true, "", c.ConnectedAt, c.Number, n.Name()}, c.Number > old.Connection || e.Kind == lifecycle.Checked
	case old.Online:
		old.Online, old.Reason, old.Since = false, hook.NodeLost, e.Time.UnixMilli()
		return old, !slices.Contains(n.Others(), old.Node)
	}
	return old, old.Node == n.Name()
}

// client is a client with a rule and a retained state.
type client struct {
	key   mqtt.SessionKey
	rule  *rule
	state State
}

// Results of client.status.
const (
	online  = "online"
	offline = "offline"
	missing = "missing"
)

func (c *client) since() time.Time { return time.UnixMilli(c.state.Since) }

func (c *client) status(now time.Time) string {
	switch {
	case c.state.Online:
		return online
	case c.rule.alarmAfter > 0 && now.Sub(c.since()) >= c.rule.alarmAfter:
		return missing
	}
	return offline
}

// clients returns the clients of the whole cluster, by mountpoint and topic. level is a lifecycle.TopicLevel, or + for all.
func (all rules) clients(n *broker.Node, level string) iter.Seq[client] {
	return func(yield func(client) bool) {
		for _, mountpoint := range slices.Sorted(maps.Keys(all)) {
			for m := range n.Retained(mountpoint, topicPrefix+level) {
				s := parse(m)
				key := mqtt.SessionKey{Mountpoint: mountpoint, ClientID: s.ClientID}
				if r := all.of(key); r != nil && s.Connection != 0 && !yield(client{key, r, s}) {
					return
				}
			}
		}
	}
}
