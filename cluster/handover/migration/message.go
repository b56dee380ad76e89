package migration

import (
	"cmp"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Node is the number of a member.
type Node = membership.Node

// Message is what one node sends another about a session. Logged messages arrive in order, and so do the others; those
// may be lost with the link.
type Message struct {
	Type   Type   `cbor:"1,keyasint,omitempty"`
	Client string `cbor:"2,keyasint,omitempty"`
	// ID is that of the migration. Each attempt has its own.
	ID uint64 `cbor:"3,keyasint,omitempty"`
	// Node is, in Moved, the node to ask, or 0 if the session is unknown; in Announce, the node by way of which the Mark is
	// to be sent.
	Node Node `cbor:"4,keyasint,omitempty"`
	// Member is the one that has sent a Mark.
	Member Node `cbor:"5,keyasint,omitempty"`
	// Number is, in Mark, the last message that the member has numbered; in Queue and Release, the last entry of the copied
	// queue; in Ask, the cluster clock. The caller fills it in, except in Release.
	Number uint64 `cbor:"6,keyasint,omitempty"`
	// Run is, in Announce and its Mark, the incarnation of the owner. A restart forgets which messages have come.
	Run uint64 `cbor:"7,keyasint,omitempty"`
	// Paths and Former are, in Ready, those of the Record.
	Paths  Paths    `cbor:"8,keyasint,omitempty"`
	Former []Former `cbor:"9,keyasint,omitempty"`
	// Except has, in Forget, the members whose messages are still to be forwarded.
	Except []Node `cbor:"10,keyasint,omitempty"`
	// Ended says in a Fetched that the session has ended.
	Ended bool `cbor:"12,keyasint,omitempty"`
	// Recover says, in Announce and its Mark, that the Mark follows the member's recovered messages, see Path.Missed.
	Recover bool `cbor:"13,keyasint,omitempty"`
	// Body is opaque to the state machine. Between nodes it is a Payload.
	Body any `cbor:"-"`
}

// Payload returns the Body, or the zero Payload if there is none.
func (x *Message) Payload() Payload {
	p, _ := x.Body.(Payload)
	return p
}

// Payload is what the caller adds to a Message for another node.
type Payload struct {
	// Waited is, in Ask, how long the connection has been waiting for the session.
	Waited time.Duration `cbor:"1,keyasint,omitempty"`
	// Owner is, in Ready, the encoded ownership record of the sender.
	Owner []byte `cbor:"2,keyasint,omitempty"`
	// Session is the encoded session: without its queue in Ready, only its subscriptions in Subscribed.
	Session []byte `cbor:"3,keyasint,omitempty"`
	// Marks is the position in each node's gossip log that the receiver must reach before it handles the message.
	Marks map[Node]membership.Seq `cbor:"4,keyasint,omitempty"`
	// Sent is, in Ready, the wall clock of the sender in milliseconds since 1970. The times in Session are by that clock.
	Sent int64 `cbor:"5,keyasint,omitempty"`
	// Volatile is, in Announce, the end of the sender's volatile log. That has the routes of a session without expiry.
	Volatile membership.Seq `cbor:"6,keyasint,omitempty"`
	// Empty says in Ready that the Queue up to its Number has nothing, so that the caller need not send Fetch.
	Empty bool `cbor:"7,keyasint,omitempty"`
	// Revision is, in Ready, that of the sender's membership. The receiver must reach it before it handles the message, or it
	// would not wait for the Mark of a new member. In Announce it is needed if the receiver does not know the earlier owner.
	Revision int64 `cbor:"8,keyasint,omitempty"`
}

// Type says what a Message is.
type Type uint8

// The messages. Values are part of the protocol.
const (
	Ask        Type = iota + 1 // new owner to old: a client has connected here
	Moved                      // answer: another node has the session
	Ready                      // answer: the connection has ended
	Announce                   // owner to each member: send the session's messages here, too, and then a Mark
	Pinned                     // answer to Ask: the session must first get older messages, or the decision of its last owner
	Fetch                      // new owner to old: send the queue
	Queue                      // answer
	Release                    // new owner to old: everything is stored here
	Refused                    // answer: the client has connected elsewhere since
	Cancel                     // new owner to old: the client has gone
	Return                     // owner to itself, behind all that it had forwarded as an earlier owner
	Mark                       // member to owner, by way of an earlier one: all up to the number is ahead of this
	Released                   // old owner to new: the session is yours
	Retry                      // old owner to new: the session stays, ask again
	Subscribed                 // owner to earlier owner: the session has these subscriptions now
	Forget                     // owner to earlier owner: no more messages come by way of you
	// Fetched tells an earlier owner that the owner needs no further page of the backlog that migration ID has left
	// there. It forwards the entries above Number, with Ended only those for share groups, and deletes the backlog. The
	// caller handles it.
	Fetched
)

func (t Type) String() string {
	return [...]string{"none", "ask", "moved", "ready", "announce", "pinned", "fetch", "queue", "release", "refused",
		"cancel", "return", "mark", "released", "retry", "subscribed", "forget", "fetched"}[t]
}

// Logged reports whether a message must go through the handoff queue, in order with the messages of clients. It is
// committed in one entry with the effect before it.
func (t Type) Logged() bool {
	switch t {
	case Return, Mark, Released, Retry, Subscribed, Forget, Fetched:
		return true
	}
	return false
}

// Delivery is what has arrived of a message for a session.
type Delivery struct {
	Origin Node   // the member to which the message was published
	Number uint64 // that it got there; 0 = there is no other delivery, as for a share group
	// By is the earlier owner that the delivery was sent to, or zero if it has come directly.
	By Former
}

// Recovered returns Delivery.By for a message that a member had queued for an earlier owner when that was removed.
func Recovered(removed Node) Former { return Former{Node: removed} }

// Former is an earlier owner, and the migration by which the session has left it.
type Former struct {
	Node Node   `cbor:"1,keyasint,omitempty"`
	ID   uint64 `cbor:"2,keyasint,omitempty"`
}

// Arrival is a session on its way here.
type Arrival struct {
	ID     uint64
	From   Node
	Paths  Paths // at From; immutable, like Former
	Former []Former
}

// Record is what a node has to know about a session after a restart. There is none for a session that has not
// moved for a while.
type Record struct {
	ID   uint64 // of the migration by which the session came here, or went to Next
	Next Node   // 0 = the session is here, or was never
	// Paths are those to the session while it is, or was, here.
	Paths Paths
	// Onward has the members whose messages are forwarded to Next; nil = all. Immutable.
	Onward []Node
	// Former has the earlier owners that still pass on messages, in the order in which the session has left them.
	Former []Former
	// Loop is the node to which this one forwarded messages before the session returned, until they are all back; else 0.
	Loop Node
	// Arrival is set from the moment on at which the session is stored here, until the old owner has answered.
	Arrival *Arrival
}

// By returns Delivery.By for a message that an earlier owner, self, passes on.
func (r *Record) By(self, origin Node, number uint64) Former {
	return cmp.Or(r.Paths.by(origin, number), Former{self, r.ID})
}

// Idle reports whether the record can be deleted.
func (r *Record) Idle() bool {
	return r.Next == 0 && r.Arrival == nil && len(r.Paths)+len(r.Former) == 0
}

// Effect is something that the caller has to do. The effects of a client are to be completed in their order.
type Effect struct {
	Do     Action
	Client string
	To     Node
	// Message is sent by Send. Prepare has the Queue.
	Message Message
	// Record is stored by the entries. It is valid until the next call.
	Record Record
	// After is set if this node sends its Mark: first it waits until that node has acknowledged all messages up to the
	// Number.
	After Node
	// Reserve has Prepare or Switch reserve a place at the end of the queue, see Backlog.Reserve and Machine.Late.
	Reserve bool
}

// Action says what an Effect is.
type Action uint8

func (a Action) String() string {
	return [...]string{"none", "send", "save", "switch", "prepare", "leave", "own", "drop", "disconnect", "subscribe",
		"resubscribe", "withdraw", "admit", "refuse", "absent", "timer"}[a]
}

// Entry reports whether the action stores the Record.
func (a Action) Entry() bool {
	switch a {
	case Save, Switch, Prepare, Leave, Own, Drop:
		return true
	}
	return false
}

// The actions. Save to Drop are entries: each is committed at once, with the Record, in place of the one before.
const (
	Send Action = iota + 1
	// Save stores the Record alone.
	Save
	// Switch is a Save that must be submitted ahead of any message that the session takes after the event.
	Switch
	// Prepare stores a session that is not this node's yet, with its Queue.
	Prepare
	// Leave deletes the session and sends the Message. What the queue has behind its Number is passed on to the same
	// node, with Record.By.
	Leave
	// Own makes the prepared session this node's.
	Own
	// Drop deletes the prepared session.
	Drop
	// Disconnect ends the client's connection at this node, if there is one.
	Disconnect
	// Subscribe has the session of a Ready take part in routing, but for its share groups, which follow with Own.
	Subscribe
	// Resubscribe has an earlier owner take part in routing with the subscriptions of a Subscribed.
	Resubscribe
	// Withdraw ends that.
	Withdraw
	// Admit gives the session to the connection that waits, Refuse ends that.
	Admit
	Refuse
	// Absent says that the node To does not know the session. If package ownership names another owner by now, Connect
	// is to be called again. Otherwise there is no session, and package ownership decides which node begins one.
	Absent
	// Timer is to call Machine.Expired after a second.
	Timer
)
