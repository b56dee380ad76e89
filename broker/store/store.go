package store

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Session is the record of a persistent session, without its messages and packet identifiers.
type Session struct {
	Key           mqtt.SessionKey
	Username      string              // see User
	Subscriptions []mqtt.Subscription // as read; PutSession ignores them, see Batch.AddSession
	Expiry        time.Duration       // session expiry interval; Forever = never
	Offline       time.Time           // when the connection ended; zero while connected
	Will          *mqtt.Will          // delayed will still to be published, nil = none
	WillDue       time.Time
	// Queue is set by the methods of Loader, except for sessions of InternalMountpoint. It is nil if the session has
	// neither entries nor inbound packet identifiers. PutSession ignores it.
	Queue *Summary
}

// InShareGroup reports whether the session has a shared subscription.
func (s *Session) InShareGroup() bool {
	return slices.ContainsFunc(s.Subscriptions, func(sub mqtt.Subscription) bool { return sub.ShareName != "" })
}

// Forever is the session expiry interval of a session that never expires.
const Forever = time.Duration(1<<63 - 1)

// Entry is a stored message of a session's queue.
type Entry struct {
	mqtt.Queued
	PacketID uint16 // of a message in flight; 0 = not sent, or sent with QoS 1 and not recorded
	Released bool   // PUBREC was received: repeat PUBREL, not PUBLISH
	// Spilled is set by a reader that has replaced Message by a placeholder, see session.Placeholder.
	// Stores neither set nor keep it.
	Spilled bool
}

// OpKind is the kind of an Op.
type OpKind uint8

// Kinds of Op, with the fields each uses beside Key.
const (
	PutSession    OpKind = iota + 1 // Session; its Subscriptions are ignored
	DeleteSession                   // and all its subscriptions, entries and identifiers
	// Subscription: created, or replaced if the session has its Filter and ShareName already
	PutSubscription
	DeleteSubscription // Subscription (Filter, ShareName)
	Append             // Entry; ignored if the queue has its number already. A spool uses no number above 32 bits twice
	Assign             // Entry.Number, Entry.PacketID: the message is in flight under this identifier
	Release            // Entry.Number: PUBREC received; Entry.PacketID, 0 = unchanged
	Complete           // Entry.Number: acknowledged or dropped
	PutInbound         // PacketID: an inbound QoS 2 message was accepted
	DropInbound        // PacketID: its PUBREL was received
	PutRetained        // Message
	DropRetained       // Message (Mountpoint, Topic)
	// Entry.Number: completes all entries up to this number, at a cost that does not depend on how many they are.
	// Complete is cheaper for a few.
	Trim
	// Session: replaces the session Key by this one, which has another key and takes over the entries and the inbound
	// identifiers, but no subscriptions. A session that has that key already is deleted first. The cost does not depend
	// on the number of entries. A queue must not be moved out of InternalMountpoint.
	MoveQueue
)

// Op is one change.
type Op struct {
	Kind OpKind
	// Lazy is set if no acknowledgement depends on this change, or if it records one from a client. A store accepts it
	// even if little disk space is left, and refuses the rest of the batch.
	Lazy bool
	// Replaces is set if a PutSession, PutSubscription or PutInbound replaces a record, so that
	// it needs no more space.
	Replaces bool
	// Reads is the size in bytes of the message of a Complete or Release, if only the store has it. The store may have to read
	// it, which counts for the commits of a tenant. Stores ignore the field.
	Reads    int32
	Key      mqtt.SessionKey
	Session  *Session
	Entry    Entry
	PacketID uint16
	Message  *mqtt.Message
	// Subscription must not change until done was called.
	Subscription *mqtt.Subscription
}

// Batch collects changes that are committed together. Owned by its creator until Commit. The zero
// value is empty.
type Batch struct {
	Ops []Op
	// Sync delays done until the batch is in stable storage. It is necessary if a
	// client gets an acknowledgement afterwards.
	Sync bool
	// Admitted is set if Committer.Refuses was asked before the messages of the batch were routed. The
	// batch is then not refused for low disk space: receivers have the messages already, and would get
	// them again when the sender retries.
	Admitted bool
	// Indivisible is set if the lazy operations of the batch depend on each other or on later batches, so that none
	// may be omitted when the disk is nearly full.
	Indivisible bool

	ticket *mqtt.Ticket
	deps   *dependencies
	then   []func(error)
}

// dependencies counts the operations besides the commit, such as commits on other nodes, that must succeed
// before done is called.
type dependencies struct {
	added     int          // owned by the goroutine that builds the batch
	remaining atomic.Int32 // operations without a result, including the commit
	failed    atomic.Pointer[error]
	done      func(error)
}

func (d *dependencies) committed(err error) {
	if err != nil {
		d.failed.CompareAndSwap(nil, &err)
	}
	if d.remaining.Add(-1) > 0 {
		return
	}
	if e := d.failed.Load(); e != nil {
		d.done(*e)
		return
	}
	d.done(nil)
}

// AddDependency delays done until the returned function has been called. The caller must call it exactly
// once, from any goroutine. Its error has the same effect as that of the commit.
func (b *Batch) AddDependency() (finished func(error)) {
	if b.deps == nil {
		b.deps = &dependencies{}
		b.deps.remaining.Store(1)
	}
	b.deps.added++
	b.deps.remaining.Add(1)
	b.Sync = true
	return b.deps.committed
}

// Then adds a function that is called with the result of the commit before done.
func (b *Batch) Then(f func(error)) { b.then = append(b.then, f) }

// Dependencies returns the number of AddDependency calls.
func (b *Batch) Dependencies() int {
	if b.deps == nil {
		return 0
	}
	return b.deps.added
}

// NumPending returns the number of changes plus the number of dependencies. Callers compare two readings to
// learn whether anything was added in between.
func (b *Batch) NumPending() int {
	return len(b.Ops) + b.Dependencies()
}

// Ticket returns the ticket of messages whose Append is in the batch.
func (b *Batch) Ticket() *mqtt.Ticket {
	if b.ticket == nil {
		b.ticket = mqtt.NewTicket()
	}
	return b.ticket
}

// Submit commits the batch and completes its ticket. Subscribers with messages that wait for the
// ticket must be flushed afterwards.
func (b *Batch) Submit(c Committer, done func(error)) {
	o := b.deps
	if o != nil {
		o.done, b.deps, done = done, nil, o.committed
	}
	if list := b.then; list != nil {
		b.then = nil
		last := done
		done = func(err error) {
			for _, f := range list {
				f(err)
			}
			last(err)
		}
	}
	t := b.ticket
	switch {
	case o != nil && len(b.Ops) == 0:
		done(nil)
		return
	case t == nil:
		c.Commit(b, done)
		return
	}
	b.ticket = nil
	c.Commit(b, func(err error) {
		t.Submitted() // the store may call this before Commit returns
		t.Done()
		done(err)
	})
	t.Submitted()
}

// Discard gives up a batch that will not be submitted. The functions of Then get err.
func (b *Batch) Discard(err error) { b.Submit(refuser{err}, func(error) {}) }

// refuser is a Committer that fails all commits.
type refuser struct{ err error }

func (r refuser) Commit(_ *Batch, done func(error)) { done(r.err) }
func (refuser) Busy() bool                          { return false }
func (r refuser) Refuses(bool) error                { return r.err }

// Add appends one change.
func (b *Batch) Add(op Op) { b.Ops = append(b.Ops, op) }

// AddSession appends a session's record and all its subscriptions.
func (b *Batch) AddSession(r *Session) {
	b.Add(Op{Kind: PutSession, Key: r.Key, Session: r})
	for i := range r.Subscriptions {
		b.Add(Op{Kind: PutSubscription, Key: r.Key, Subscription: &r.Subscriptions[i]})
	}
}

// Empty reports whether there is nothing to commit and nothing to wait for.
func (b *Batch) Empty() bool { return len(b.Ops) == 0 && b.deps == nil && b.then == nil }

// ProgressOnly reports whether the batch only records the progress of messages, and no caller waits for it. A
// store may then wait for more changes. After a crash these messages are delivered again.
func (b *Batch) ProgressOnly() bool {
	if b.Sync || len(b.Ops) == 0 {
		return false
	}
	for i := range b.Ops {
		switch b.Ops[i].Kind {
		case Assign, Release, Complete, PutSubscription: // without Sync, the last only moves a position in retained messages
		default:
			return false
		}
	}
	return true
}

// opSize is the approximate size of a change without its message, in bytes.
const opSize = 160

// Size returns the approximate size of the changes in bytes. A message that consecutive changes
// share counts once.
func (b *Batch) Size() (n int) {
	b.Sizes(func(_ string, bytes int) { n += bytes })
	return n
}

// shortClientID is the length in bytes of a client identifier that opSize includes.
const shortClientID = 64

// MaxRewrite is the largest mqtt.Message.Size of an entry that a store may write again for an Assign.
const MaxRewrite = 16 << 10

// Sizes calls f with the part of Size of each series of changes in one mountpoint.
func (b *Batch) Sizes(f func(mountpoint string, bytes int)) {
	var last, appended *mqtt.Message // records may lie between the appends of one message
	series, n := "", 0
	for i := range b.Ops {
		op := &b.Ops[i]
		m, mountpoint := op.Message, op.Key.Mountpoint
		if op.Kind == Append {
			m = op.Entry.Message
		}
		if m != nil {
			if mountpoint = m.Mountpoint; mountpoint == InternalMountpoint && (strings.HasPrefix(m.Topic, WillPrefix) || strings.HasPrefix(m.Topic, ConnectionPrefix)) {
				mountpoint, _, _ = strings.Cut(m.Topic[1:], "\x00")
			}
		} else if op.Session != nil && op.Session.Will != nil {
			m = op.Session.Will.Message
		}
		if mountpoint != series {
			f(series, n)
			series, n = mountpoint, 0
		}
		n += opSize
		if long := len(op.Key.ClientID) - shortClientID; long > 0 && (i == 0 || op.Key != b.Ops[i-1].Key) {
			n += long // an entry of a replicated log has it once for each series of changes of a session
		}
		if op.Kind == Assign && op.Entry.Delivery.QoS == mqtt.AtLeastOnce && op.Entry.Message != nil && op.Entry.Message.Size() <= MaxRewrite {
			n += op.Entry.Message.Size()
		}
		if op.Session != nil {
			n += len(op.Session.Username) // it has the grants and the ended subscriptions
		}
		if m != nil && m != last && m != appended {
			n += m.Size()
			last = m
		}
		if op.Kind == Append {
			appended = m
		}
		if s := op.Entry.Delivery.Share; s != nil {
			n += len(s.Name) + len(s.Filter)
		}
		if s := op.Subscription; s != nil {
			n += 64 + len(op.Key.ClientID) + len(s.Filter) + len(s.ShareName)
			if s.Retained != nil {
				n += len(s.Retained.After)
			}
			if s.Requested != nil {
				n += len(s.Requested.Topic)
			}
		}
	}
	f(series, n)
}

// Reset empties the batch for reuse.
func (b *Batch) Reset() {
	clear(b.Ops)
	b.Ops, b.Sync, b.Admitted, b.Indivisible = b.Ops[:0], false, false, false
}

// ErrFull is the error of a commit that was refused because the disk is nearly full.
var ErrFull = errors.New("store: not enough free disk space (min_free_disk)")

// ErrFenced is the error of a commit to a replicated store that has lost its quorum or has failed over to
// another machine. It does not indicate a disk failure.
var ErrFenced = errors.New("store: a quorum of the replicas is unreachable from this machine, or has continued without it")

// Committer commits batches in the order of the calls.
type Committer interface {
	// Commit commits the changes of b, which may be reset when it returns. It does
	// not block. It calls done exactly once, from any goroutine and perhaps before it
	// returns: with nil when the changes are committed (in stable storage if b.Sync),
	// or with an error, after which none of them is. Only if the store itself has
	// failed, the result is unknown until it is opened again. done functions are
	// called in the order of Commit. They must not block and may commit. Ops for
	// unknown sessions or entries are ignored.
	Commit(b *Batch, done func(error))
	// Busy reports whether many bytes are queued. A caller with an unfinished batch
	// should then wait for it before the next one. It does not block.
	Busy() bool
	// Refuses returns the error with which a batch with Sync would fail at present,
	// or nil. Commit may still fail. grows is set if the batch needs more space. It is
	// called for each message and does not block.
	Refuses(grows bool) error
}

// Reader reads committed data. It may block for the disk.
type Reader interface {
	// Sessions calls f for each persistent session, with its subscriptions in no order, until f returns
	// false.
	Sessions(f func(*Session) bool) error
	// Queue calls f for the entries of one session with a Number greater than after, in
	// ascending order, until f returns false. Then it returns the inbound QoS 2 identifiers
	// in no order.
	Queue(key mqtt.SessionKey, after uint64, f func(Entry) bool) (inbound []uint16, err error)
	// Retained calls f for each retained message until f returns false. It omits records, which cost it nothing.
	Retained(f func(*mqtt.Message) bool) error
	// Records calls f for each record of the broker itself that has a name with this prefix, until f
	// returns false. See Batch.PutRecord. It costs nothing for other records and retained messages.
	Records(prefix string, f func(name string, value []byte) bool) error
}

// QueueReader reads one session's queue from its first entry. It has the contract of Reader.Queue.
type QueueReader func(f func(Entry) bool) (inbound []uint16, err error)

// Loader reads the data that a broker needs at its start. It may block for the disk. The time that a store on disk
// needs for a session with its Session.Queue does not depend on the length of the queue.
type Loader interface {
	// Session returns the record of one persistent session with its subscriptions in no order, or nil if it
	// does not exist. The caller must not change the record.
	Session(key mqtt.SessionKey) (*Session, error)
	// Load calls f for each persistent session that exists at the time of the call, in the order of Sessions,
	// until f returns false. f may call queue, which is valid only during f. queue reads the entries that
	// Session.Queue describes.
	Load(f func(r *Session, queue QueueReader) bool) error
	// Count returns the number of persistent sessions. It may read them all.
	Count() (int, error)
}

// Store is a complete store.
type Store interface {
	Committer
	Reader
	Loader
	// Close finishes all commits and closes the store.
	Close() error
}
