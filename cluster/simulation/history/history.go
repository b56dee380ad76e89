package history

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Kind is what has happened.
type Kind string

// Events of a client, with the fields of Event that they have besides Client.
const (
	Asked      Kind = "connect"      // Node: CONNECT was sent
	Opened     Kind = "connack"      // Node, Present
	Refused    Kind = "refused"      // Node: CONNACK with an error, or none before the node closed the connection
	Left       Kind = "disconnect"   // the connection has ended with DISCONNECT, which discards the will
	Closed     Kind = "closed"       // it has ended without
	Subscribed Kind = "suback"       // Topic, Group: the session must get the later messages
	Known      Kind = "known"        // the client must find its session from now on; Subscribed says that, too
	Ended      Kind = "session-ends" // the client is about to discard its session, or to let it expire
	Willed     Kind = "will"         // Message, Topic, QoS, Delay, Clean, Node: sent with the last CONNECT
	Sent       Kind = "publish"      // Message, Node, Topic, QoS, Retain, Empty, Relayed, Wait
	Repeated   Kind = "republish"    // Message, Node: sent again, on another connection
	Acked      Kind = "acknowledged" // Message: PUBACK or PUBREC without an error
	Rejected   Kind = "rejected"     // Message: with an error
	Got        Kind = "received"     // Message, Topic, QoS: the application has it
	Confused   Kind = "discarded"    // Message: taken for a repeat of another one with its packet identifier
)

// Events that a node reports about the session of Client.
const (
	Migrated Kind = "migrated" // Node has become its owner
	Dropped  Kind = "dropped"  // Message, Reason
)

// Events of the cluster.
const (
	Fault        Kind = "fault"        // Text, for timelines only
	Command      Kind = "command"      // Node, Text: an operator has changed the user Client
	NoSpace      Kind = "no-space"     // the disk of Node is short of space
	Broken       Kind = "broken"       // Node and Other, 0 = all, may not reach each other until Healed
	Unreplicated Kind = "unreplicated" // the nodes have no replicas
	Skewed       Kind = "skewed"       // the clock of Node is wrong
	Killed       Kind = "killed"       // Node has exited or was killed; it is back at Healed
	Started      Kind = "started"      // Node
	FailedOver   Kind = "failover"     // Node runs on the machine Other
	Healed       Kind = "healthy"      // all nodes reach each other and have the same state
	Kept         Kind = "retained"     // Node, Topic, Message: the retained message at the end, 0 = none
	Mourned      Kind = "settled"      // clients without a connection have had none for longer than the delay of any will
)

// Event is one entry of a history. Nodes and messages are numbered from 1.
type Event struct {
	At      time.Duration // since History.Start
	Kind    Kind
	Client  string
	Message int
	Topic   string
	Group   string // share name, "" = a subscription of the client's own
	QoS     mqtt.QoS
	Retain  bool
	Empty   bool          // the message has no payload, and deletes the retained one
	Relayed bool          // the message is delayed or comes over a bridge, so it has no order
	Wait    time.Duration // of a delayed message
	Delay   bool          // the will has a delay, longer than it takes to reconnect
	Clean   bool          // the session of the will ends with its connection
	Present bool
	Node    int
	Other   int // node
	Reason  mqtt.DropReason
	Text    string
}

// String returns the event as a line of a timeline.
func (e Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%11.6f %-12s", e.At.Seconds(), e.Kind)
	add := func(has bool, format string, args ...any) {
		if has {
			fmt.Fprintf(&b, " "+format, args...)
		}
	}
	add(e.Client != "", "%s", e.Client)
	add(e.Node != 0, "node=%d", e.Node)
	add(e.Other != 0, "other=%d", e.Other)
	add(e.Message != 0, "message=%d", e.Message)
	add(e.Topic != "", "topic=%s", e.Topic)
	add(e.Group != "", "group=%s", e.Group)
	add(e.QoS != 0, "qos=%d", e.QoS)
	add(e.Retain, "retain")
	add(e.Empty, "empty")
	add(e.Delay, "delayed")
	add(e.Clean, "clean")
	add(e.Wait != 0, "delay=%v", e.Wait)
	add(e.Kind == Opened, "session_present=%t", e.Present)
	add(e.Reason != 0, "reason=%s", e.Reason)
	add(e.Text != "", "%s", e.Text)
	return strings.TrimRight(b.String(), " ")
}

// History is a sequence of events. The zero value is empty. Safe for concurrent use.
type History struct {
	Start time.Time // if zero, events have no times

	mu     sync.Mutex
	events []Event
}

// Add appends an event.
func (h *History) Add(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.Start.IsZero() {
		e.At = time.Since(h.Start)
	}
	h.events = append(h.events, e)
}

// Events returns the events so far. The caller must not change them.
func (h *History) Events() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.events[:len(h.events):len(h.events)]
}
