package recovery

import (
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/membership"
)

// reachRequest is the request of call.Reach.
type reachRequest struct {
	Node membership.Node `cbor:"1,keyasint,omitempty"` // to be pinged
}

// lineRequest is the request of call.Line.
type lineRequest struct {
	Marks table.Marks `cbor:"1,keyasint,omitempty"` // the records that the member must have first
	// Flush makes the call wait until the caller has acknowledged the member's earlier messages.
	Flush bool `cbor:"2,keyasint,omitempty"`
	// Mountpoints limits Flush to their messages; empty = all. A member that does not know the field waits for all.
	Mountpoints []string `cbor:"3,keyasint,omitempty"`
	// Inherited makes the call wait until the member's own log has what it keeps of former members.
	Inherited bool `cbor:"4,keyasint,omitempty"`
}

// lineAnswer is the answer to call.Line.
type lineAnswer struct {
	Line     uint64      `cbor:"1,keyasint,omitempty"` // see local.Node.Line; only with Flush
	Marks    table.Marks `cbor:"2,keyasint,omitempty"` // the records that the member has
	Learner  bool        `cbor:"3,keyasint,omitempty"` // it counts in no quorum yet
	Revision int64       `cbor:"4,keyasint,omitempty"` // of its members
	Leaving  bool        `cbor:"5,keyasint,omitempty"` // it is leaving the cluster
	Applied  int64       `cbor:"6,keyasint,omitempty"` // the revision that its migrations follow
}

// forkRequest is the request of call.Fork.
type forkRequest struct {
	Session string `cbor:"1,keyasint,omitempty"`
}

// TakeRequest is the request of call.Take: it asks a node to become the owner of sessions of the caller.
type TakeRequest struct {
	Sessions []string `cbor:"1,keyasint,omitempty"`
}
