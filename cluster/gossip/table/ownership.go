package table

import (
	"maps"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Ownership is an ownership record: it says which node has a session. Of two records the one with the greater stamp wins.
type Ownership struct {
	// Node is the owner, 0 if there is no session. The stamp may then be that of a deletion.
	Node     membership.Node
	Stamp    gossip.Stamp
	Volatile bool // the session ends with its connection
	Facts
}

// GenerationStep is added to the epoch of an ownership record by which a clean start fences a persistent session. The
// earlier owner then cannot win by further connections of the client during a partition.
const GenerationStep = 1 << 24

// Facts are the value of an ownership record. They migrate with the session. Immutable once written.
type Facts struct {
	// Generation is the time at which the session was created without the consent of an earlier owner, because there
	// was none or it was fenced. Sessions of different generations share only the client identifier.
	Generation gossip.Clock
	// Cleared is the time of the last clean start in this generation, or else Ownership.Fenced of the record before it.
	Cleared gossip.Clock
	// Connected is the time at which the client last connected.
	Connected gossip.Clock
	// User is the user name as store.Session has it, after format.Abbreviate.
	User string
	// NotPresent says that the client is to get session present 0: its packet identifiers may be of another generation.
	NotPresent bool
	// Will says that the owner may have a will of the client.
	Will bool
}

// The flags of Facts.
const (
	flagNotPresent = 1 << iota
	flagWill
)

// Append appends the facts:
//
//	generation | cleared | connected | flags 1 | user
func (f *Facts) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, uint64(f.Generation), uint64(f.Cleared), uint64(f.Connected))
	var flags byte
	if f.NotPresent {
		flags |= flagNotPresent
	}
	if f.Will {
		flags |= flagWill
	}
	return format.AppendBytes(append(b, flags), f.User)
}

// ReadFacts reads what Facts.Append has written.
func ReadFacts(r *format.Reader) Facts {
	f := Facts{Generation: gossip.Clock(r.Uvarint()), Cleared: gossip.Clock(r.Uvarint()), Connected: gossip.Clock(r.Uvarint())}
	flags := r.Byte()
	f.NotPresent, f.Will, f.User = flags&flagNotPresent != 0, flags&flagWill != 0, r.String()
	return f
}

// OwnershipOf reads a record of kind Session.
func OwnershipOf(e gossip.Entry) Ownership {
	if !e.Present {
		return Ownership{Stamp: e.Stamp}
	}
	r := format.Read(e.Value)
	return Ownership{e.Node, e.Stamp, e.Volatile, ReadFacts(&r)}
}

// Ownership returns the ownership record of a session.
func (t *Table) Ownership(name string) Ownership {
	e := t.Get(Session, name)
	if x, is := t.withdrawn[name]; is && x.above(e) && t.Keeps(x.Node) {
		e = x.Entry
	}
	return OwnershipOf(e)
}

// Time returns when the client last connected. Of a session that has ended it is the clock of the deletion, which
// follows that of the ownership record immediately.
func (c *Ownership) Time() gossip.Clock {
	if c.Node == 0 {
		return c.Stamp.Clock
	}
	return c.Connected
}

// Fenced returns a time before which all generations have ended, if a clean start has ever fenced one, and otherwise 0.
// The next generation inherits it, because the fenced owner may still be away.
func (c *Ownership) Fenced() gossip.Clock {
	switch {
	case c.Stamp.Epoch < GenerationStep:
		return 0
	case c.Node == 0:
		return c.Stamp.Clock
	}
	return c.Cleared
}

// Established reports whether the record is that of a persistent session that a client has used in this cluster. One from the disk of
// a node that has rejoined is not.
func (c *Ownership) Established() bool { return c.Node != 0 && !c.Volatile && c.Connected != 0 }

// Shadowed reports whether the winning record of a client hides that of an established session without ending the session. The winner is then
// of a session that ends with its connection, which needs no quorum, so its node may have been unaware of the other.
func (t *Table) Shadowed(name string, c Ownership) bool {
	if !c.Established() {
		return false
	}
	winner := t.Get(Session, name)
	followsFence := winner.Stamp.Epoch >= c.Stamp.Epoch+GenerationStep/2
	return !winner.Durable && winner.Node != c.Node && !followsFence && OwnershipOf(winner).Generation != c.Generation &&
		t.GetDurable(Session, name).Stamp.Compare(c.Stamp) <= 0
}

// Unshadowed is Ownership, but prefers a record that is Shadowed, unless the winner is a session of this node.
func (t *Table) Unshadowed(name string) Ownership {
	c := t.Ownership(name)
	if c.Stamp.Node == 0 || c.Node == t.node.Self || c.Node != 0 && !c.Volatile {
		return c
	}
	if stored := OwnershipOf(t.GetDurable(Session, name)); t.Shadowed(name, stored) {
		return stored
	}
	return c
}

// ConnectedElsewhere reports whether a client has connected to another node after a time.
func (t *Table) ConnectedElsewhere(name string, after gossip.Clock) bool {
	c := t.Ownership(name)
	return c.Stamp.Node != 0 && c.Stamp.Node != t.node.Self && c.Time() > after
}

// Lookup is Unshadowed for callers that do not hold the lock.
func (t *Table) Lookup(name string) Ownership {
	t.Lock()
	defer t.Unlock()
	return t.Unshadowed(name)
}

// PutOwnership records this node as the owner of a session. It returns false if a record with a greater stamp exists.
func (t *Table) PutOwnership(name string, epoch uint64, durable bool, f *Facts) bool {
	is := t.Put(durable, Session, name, t.Stamp(epoch), f.Append(nil))
	t.Apply()
	return is
}

// withdrawn is an ownership record that its node has withdrawn for a greater one, which has not arrived yet. Until then
// the earlier owner knows the way to the session.
type withdrawn struct {
	gossip.Entry
	at time.Time
}

// above reports whether the ownership record is later than an entry. That may be the ownership record of a node that
// has been away.
func (x *withdrawn) above(e gossip.Entry) bool {
	return e.Stamp.Node == 0 || x.Stamp.Compare(e.Stamp) > 0
}

func (t *Table) noteWithdrawn(c *gossip.Change) {
	x, is := t.withdrawn[c.Key]
	switch next := (withdrawn{c.Before, time.Now()}); {
	case is && t.Keeps(x.Node) && x.above(c.Now) && x.above(c.Before):
	case c.Before.Present && !c.Over && next.above(c.Now):
		t.withdrawn[c.Key] = next
	case is:
		delete(t.withdrawn, c.Key)
	}
}

// Sweep forgets ownership records that were withdrawn more than a minute ago.
func (t *Table) Sweep(now time.Time) {
	maps.DeleteFunc(t.withdrawn, func(_ string, x withdrawn) bool { return now.Sub(x.at) > time.Minute })
}

// Following returns the stamp for a record that renews or deletes an ownership record of this node. It does not beat
// the ownership record of a later connection to another node, which has the same epoch if that node had not received
// this one's.
func (t *Table) Following(claim gossip.Stamp) gossip.Stamp {
	return gossip.Stamp{Epoch: claim.Epoch, Clock: claim.Clock + 1, Node: t.node.Self}
}
