package local

import "github.com/lunemq/lunemq/broker/mqtt"

// EventKind is a decision about a session on which the guarantees for its messages depend.
type EventKind byte

// Kinds of events.
const (
	// SessionMigrated: this node has become the owner of the session.
	SessionMigrated EventKind = iota + 1
	// BacklogKept: the session leaves this node, which keeps a part of its backlog until the new owner fetches it.
	BacklogKept
	// OrderRestored: messages have come by way of an earlier owner, and are put ahead of newer ones.
	OrderRestored
)

// Event is the argument of Parts.Observe.
type Event struct {
	Kind    EventKind
	Node    string // the name of the node that reports it
	Session mqtt.SessionKey
}

// Report counts an event of this node, and passes it to Parts.Observe.
func (n *Node) Report(e Event) {
	if e.Kind == SessionMigrated {
		n.Metrics.SessionMigrations.Inc(1)
	}
	if n.Observe != nil {
		e.Node = n.Name
		n.Observe(e)
	}
}
