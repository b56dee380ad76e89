package ownership

import (
	"errors"

	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Message is what one node sends another about a client. Messages between two
// nodes arrive in order or not at all.
type Message struct {
	Type   Type   `cbor:"1,keyasint,omitempty"`
	Client string `cbor:"2,keyasint,omitempty"`
	// ID numbers the registration at the node that asks.
	ID uint64 `cbor:"3,keyasint,omitempty"`
	// Revision is that of the membership the sender goes by.
	Revision int64 `cbor:"4,keyasint,omitempty"`
	// Stamp is, in Ask, the greatest ownership record that the asker knows; in Grant, the current ownership record; in
	// Release, the ownership record that was made, or zero.
	Stamp gossip.Stamp `cbor:"5,keyasint,omitempty"`
	// Epoch is, in Grant, that with which the registration may claim.
	Epoch uint64 `cbor:"6,keyasint,omitempty"`
	// Present says in Grant that Stamp is no deletion.
	Present bool `cbor:"7,keyasint,omitempty"`
}

// Type says what a Message is.
type Type uint8

// The messages, in the order of a registration.
const (
	Ask     Type = iota + 1 // asker to coordinator
	Queued                  // coordinator to asker: others are before you
	Stale                   // coordinator to asker: the membership has a newer revision
	Grant                   // coordinator to asker
	Release                 // asker to coordinator
)

func (t Type) String() string {
	return [...]string{"none", "ask", "queued", "stale", "grant", "release"}[t]
}

// Marshal encodes the message as CBOR.
func (m *Message) Marshal() []byte { return wire.Marshal(m) }

// Parse decodes the result of Message.Marshal.
func Parse(b []byte) (*Message, error) {
	m := new(Message)
	if err := wire.Unmarshal(b, m); err != nil {
		return nil, err
	}
	if m.Type == 0 || m.Type > Release {
		return nil, errors.New("ownership: malformed message")
	}
	return m, nil
}

// Effect is what is to be done outside: exactly one field is set.
type Effect struct {
	Send  *Send
	Admit *Admit
	// Refuse is the token of a connection that waited and must end: a newer one of the client has come.
	Refuse any
}

// Send sends a message to a reachable node.
type Send struct {
	To      gossip.Node
	Message Message
}

// Admit gives a connection its turn. The caller gets the session, claims it, and then calls Registrar.Claimed.
type Admit struct {
	Client string
	Token  any         // of Connect
	Epoch  uint64      // for the ownership record
	Owner  gossip.Node // that has claimed the session; 0 = there is none
	// Latest is the stamp of the latest ownership record that this node or the coordinator knows.
	Latest gossip.Stamp
}
