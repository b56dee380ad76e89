package membership

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Term is how long a lease lasts that is not renewed.
const Term = 10 * time.Second

// Member is a node that has joined and has not left.
type Member struct {
	ID      Node
	Name    string // the setting nodename: lunemq@10.0.0.1
	Version string // of its build, for operators
	// Alive is set while the member's lease holds. The fields below describe its latest incarnation. After a start
	// without the directory no member is alive, but the addresses are known.
	Alive       bool
	Incarnation uint32 // the greatest that the member has started with
	Address     string // HOST:PORT where its links listen; empty before its first start
	TLS         bool   // its links use TLS
	// Machine is where the links of its machine listen, HOST:PORT. Its node may run elsewhere. Empty = the node's store
	// is not replicated.
	Machine string
	// Restored is set if the directory has lost data since the member joined, perhaps including what it wrote to a Register.
	Restored bool
}

// View is this node's knowledge of the cluster at one moment. Immutable.
type View struct {
	// Revision grows with every node that joins or leaves. The view with the greater Revision is the
	// newer one. Views with the same Revision have the same members, on all nodes.
	Revision int64
	Members  []Member // by ID
	// Reachable is set while the directory answers. Otherwise the view is the last known one, from the
	// time Since.
	Reachable bool
	Since     time.Time
	Problem   string // the cause of the outage, if known
	// Lease is set while this node's own lease holds.
	Lease bool
}

// Member returns the member with a number.
func (v *View) Member(id Node) (Member, bool) {
	i := slices.IndexFunc(v.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return v.Members[i], true
}

// Named returns the member with a node name.
func (v *View) Named(name string) (Member, bool) {
	i := slices.IndexFunc(v.Members, func(m Member) bool { return m.Name == name })
	if i < 0 {
		return Member{}, false
	}
	return v.Members[i], true
}

// Errors of a directory.
var (
	// ErrFenced: another process holds this node's lease, or a later incarnation of the node has been seen. The text
	// names the incarnation and its address.
	ErrFenced = errors.New("membership: fenced")
	// ErrRemoved: the node's number is not among the members any more.
	ErrRemoved = errors.New("membership: removed from the cluster")
	// ErrNameTaken: a member has the same node name.
	ErrNameTaken = errors.New("membership: the node name is taken")
	// ErrUnreachable: the directory does not answer. Nothing has changed, or it
	// is not known whether it has.
	ErrUnreachable = errors.New("membership: the directory is unreachable")
	// ErrNeeded: this node may not leave, because other nodes have left meanwhile.
	ErrNeeded = errors.New("membership: this node is needed")
	// ErrUnknown: no member has that name or number.
	ErrUnknown = errors.New("membership: no such member")
)

// Register names a short text that all members share.
type Register string

// The registers. Their names are keys in etcd.
const (
	Records    Register = "records"    // the version of the shared records; see package broker/shared
	Tiebreaker Register = "tiebreaker" // which half of the members is a quorum; see package recovery
)

// Directory is one node's access to the book, the common list of members. Safe for concurrent use.
// Methods with a context wait for the directory and return ErrUnreachable if it does not answer in
// time. The other methods never wait.
type Directory interface {
	// Self returns the number and the incarnation to join and to announce with.
	// Both are on this node's disk before they are returned: each start has an
	// incarnation greater than that before, whether the directory answers or not.
	// A node that does not find its number in View has to join.
	Self() (Node, uint32)
	// Join makes the node a member; ID, Name and Version are read. A removed node joins
	// with a number from NewNode, which replaces that of Self, with incarnation 1.
	// A member that joins again stays as it is.
	// Errors: ErrNameTaken; ErrRemoved if the number was on the book before.
	Join(ctx context.Context, m Member) error
	// Announce publishes that the member runs, with its address and an incarnation
	// greater than all before. Its name may have changed since it joined. The directory
	// keeps the lease until Close and replaces an expired one. Lost reports if the node
	// is fenced or removed later. After ErrUnreachable the announcement is made as soon
	// as the directory answers, and Lost reports a refusal.
	// Errors: ErrFenced, ErrRemoved, ErrNameTaken.
	Announce(ctx context.Context, m Member) error
	// Leave removes a member and its lease from the book. A node that removes itself gets no error
	// from Lost, and has a new number at its next start. Errors: ErrUnknown; for itself also ErrNeeded, and ErrFenced if it has a successor.
	// After ErrUnreachable a node may have removed itself, and must repeat the call until it has another result.
	Leave(ctx context.Context, id Node) error
	// Read returns the value of a register, "" at first. Read and Swap are linearizable unless the directory loses its
	// data. Afterwards View is at least as recent as the value.
	Read(ctx context.Context, r Register) (string, error)
	// Swap sets a register to next, which must not be "", if its value is old. It returns a value that it had afterwards,
	// perhaps that of a later swap. After an error the swap may still happen.
	Swap(ctx context.Context, r Register, old, next string) (string, error)
	// View returns the present view.
	View() *View
	// Export encodes the members, at least as recent as those of an earlier View.
	Export() []byte
	// Merge adds the joins and leaves in an Export of another machine that this one has missed. View has them when it returns.
	// It fails if exported is malformed.
	Merge(exported []byte) error
	// Changed returns a channel that is closed when View returns another view.
	Changed() <-chan struct{}
	// Lost returns a channel that yields ErrFenced, ErrRemoved or ErrNameTaken,
	// wrapped, at most once.
	Lost() <-chan error
	// Close gives up the lease, so that other nodes need not wait for its expiry. It ends everything
	// the directory started.
	Close() error
}

// MachineDirectory is a Directory of a node with replicas of its store on other machines.
type MachineDirectory interface {
	Directory
	// Become has Self return another number or incarnation from now on. Both are on this node's disk before it returns.
	// A node that has lost its disk becomes the member that it was.
	Become(id Node, incarnation uint32) error
	// SetMachine sets the address of the links of this member's machine, see Member.Machine. Errors:
	// ErrUnknown.
	SetMachine(ctx context.Context, address string) error
	// OpenFailover returns the directory of another member that has failed over to this process. Its Self returns id
	// and incarnation. The caller announces and closes it.
	OpenFailover(id Node, name string, incarnation uint32) (Directory, error)
	// Leader reports whether this node has held its lease longer than any other node that runs on its own machine.
	Leader() bool
}
