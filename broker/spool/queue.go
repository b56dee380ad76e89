package spool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// DefaultMaxBytes is the limit of a spool whose configuration has none.
const DefaultMaxBytes = 1 << 30

// Unlimited is the MaxBytes of a spool without a limit.
const Unlimited = 1 << 50

// Stats describe a spool on one node.
type Stats struct {
	Entries, Bytes int64 // committed
	MaxBytes       int64 // 0 if the spool is not configured
	// Oldest is the arrival of the first entry of a Spool, or the due time of an overdue entry of a Schedule. It is
	// zero if there is none.
	Oldest time.Time
	Counters
}

// Counters count messages since the node has started on this machine.
type Counters struct {
	Appended int64
	Refused  int64 // their publishers were told
	// Messages without an acknowledgement are dropped instead of refused. DroppedFull were above the limit, and
	// DroppedStore were above a share of the disk, or not taken by the store or by a node that is leaving.
	DroppedFull, DroppedStore int64
	DroppedOldest             int64 // see Config.DropOldest
	// Consumed were acknowledged and removed, and Rejected became dead letters. Failed counts attempts, see Consumer.Fail.
	Consumed, Rejected, Failed int64
}

// Dropped returns the number of messages that were dropped for any reason.
func (c Counters) Dropped() int64 { return c.DroppedFull + c.DroppedOldest + c.DroppedStore }

// Add adds other counters.
func (c *Counters) Add(o Counters) {
	c.Appended += o.Appended
	c.Refused += o.Refused
	c.DroppedFull += o.DroppedFull
	c.DroppedStore += o.DroppedStore
	c.DroppedOldest += o.DroppedOldest
	c.Consumed += o.Consumed
	c.Rejected += o.Rejected
	c.Failed += o.Failed
}

// Errors of spools. Each is wrapped by a Refusal.
var (
	// ErrFull is the error of a spool that has reached its limit. It matches store.ErrFull.
	ErrFull error = fullError{}
	// ErrLeaving is the error of a spool whose node is leaving the cluster.
	ErrLeaving = errors.New("this node is leaving the cluster")
)

type fullError struct{}

func (fullError) Error() string        { return "it has reached max_bytes" }
func (fullError) Is(target error) bool { return target == store.ErrFull }

// Refusal is the error for a message that a spool does not take.
type Refusal struct {
	Code   mqtt.ReasonCode // for PUBACK and PUBREC
	Reason string          // may be shown to the client; it does not name the spool
	queue  *queue
	cause  error
}

// Error implements error.
func (r *Refusal) Error() string { return fmt.Sprintf("spool %s: %v", r.queue.name, r.cause) }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.cause }

// Count counts the message as refused. It is separate from Refuses, which is also asked about messages that are not
// published.
func (r *Refusal) Count() { r.queue.count(Counters{Refused: 1}) }

// Kinds of queues. The values are stored.
const (
	kindSpool    byte = 1
	kindSchedule byte = 2
	kindLog      byte = 3 // a Partition
)

// queue is what a Spool and a Schedule have in common.
type queue struct {
	set   *Set
	name  string
	kind  byte
	key   mqtt.SessionKey
	log   *Log   // nil unless it is a Partition
	owner string // of the node's own Partition: the record that names it

	pool  *ledger.Pool // the bytes of the entries by owner, including uncommitted ones
	limit atomic.Int64 // of pool

	mountpoint atomic.Pointer[string] // of all entries; nil = unknown, or several

	lastError admin.LastError // see Consumer.Fail

	// removing is held from the choice of entries to remove until the result of the commit. It is no sync.Mutex, because a wait for
	// one stops simulated time.
	removing tenancy.Semaphore

	mu      sync.Mutex   // guards the fields below, and those of Spool and Schedule
	stored  bool         // a batch has stored the session since the start
	creator *mqtt.Ticket // of the last batch that was to store it
	ids     idSource
	stats   Stats
	wake    chan struct{} // closed at the next change; nil = no goroutine waits
}

// init prepares a queue. pool is its name in the node's ledger, or "" if no publisher appends to it.
func (q *queue) init(set *Set, name string, kind byte, pool string) {
	l := set.ledger
	if pool == "" {
		l = new(ledger.Ledger)
	}
	q.pool = l.Pool(ledger.Budget{Name: pool, Resource: ledger.Disk, Limit: q.limit.Load})
	q.set, q.name, q.kind, q.removing = set, name, kind, make(tenancy.Semaphore, 1)
	q.key = mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: store.SpoolPrefix + name}
}

// Name returns the name of the spool.
func (q *queue) Name() string { return q.name }

// Stats returns the statistics of the spool. It does not block.
func (q *queue) Stats() Stats {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.stats
	s.Entries, s.Bytes = max(0, s.Entries), max(0, s.Bytes) // a Schedule may still be counting
	return s
}

// LastError returns the reason and the time of the last failed attempt as cells of a table, or nil.
func (q *queue) LastError() (text, at any) { return q.lastError.Cells() }

func (q *queue) count(c Counters) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stats.Add(c)
	q.set.changed()
}

// createLocked adds the session to a batch that appends, until one such batch is committed.
func (q *queue) createLocked(b *store.Batch) {
	if q.stored || q.creator == b.Ticket() {
		return
	}
	q.creator = b.Ticket()
	b.AddSession(&store.Session{Key: q.key, Expiry: store.Forever})
	b.PinRecord(kindRecord+q.name, []byte{q.kind})
	if q.owner != "" {
		b.PinRecord(q.owner, []byte(q.name))
	}
}

// changedLocked returns a channel that notifyLocked closes.
func (q *queue) changedLocked() <-chan struct{} {
	if q.wake == nil {
		q.wake = make(chan struct{})
	}
	return q.wake
}

func (q *queue) notifyLocked() {
	if q.wake != nil {
		close(q.wake)
		q.wake = nil
	}
	if q.log != nil {
		q.log.notify()
		return
	}
	q.set.changed()
}

// unavailable returns an error if no message can be stored at present, regardless of the limit.
func (q *queue) unavailable() error {
	if q.set.sealed.Load() {
		return &Refusal{mqtt.ImplementationSpecificError, "this node is leaving the cluster; use another one", q, ErrLeaving}
	}
	return q.set.store.Refuses(true)
}

// diskRefusal returns a *Refusal if so many bytes would exceed the share of the disk of their owner or its tenant.
func (q *queue) diskRefusal(mountpoint string, owner mqtt.Principal, size int64) error {
	if err := q.set.ledger.CheckDisk(mountpoint, owner, size); err != nil {
		return &Refusal{mqtt.QuotaExceeded, "this user's or tenant's share of the broker's disk is full; try again later", q, err}
	}
	return nil
}

// admitLocked reports whether n messages may be added to b. If not, it counts them, and with acked makes b fail.
func (q *queue) admitLocked(n int, acked bool, b *store.Batch) bool {
	switch {
	case acked && q.set.sealed.Load(): // since Refuses was asked
		q.stats.Refused += int64(n)
		b.AddDependency()(ErrLeaving)
	case !acked && (q.set.sealed.Load() || q.set.store.Refuses(true) != nil):
		q.stats.DroppedStore += int64(n)
	default:
		return true
	}
	return false
}

// traceDrop reports the drop of a message if it is traced. Such a message is alone in its burst.
func (q *queue) traceDrop(m *mqtt.Message, reason string) {
	if m.Trace != nil && q.set.DroppedTraced != nil {
		q.set.DroppedTraced(m, q.name, reason)
	}
}

// scan calls f for the stored entries with a number above after, until it returns false.
func (q *queue) scan(after uint64, f func(Entry) bool) error {
	_, err := q.set.store.Queue(q.key, after, func(x store.Entry) bool { return f(entryOf(&x)) })
	if err != nil {
		return fmt.Errorf("spool %s: %w", q.name, err)
	}
	return nil
}

// tenantScans is the number of calls of scanInTurn that a tenant has at a time. Each holds a block of every level of the store.
const tenantScans = 2

// scanInTurn is scan for an f that neither blocks nor scans.
func (q *queue) scanInTurn(after uint64, f func(Entry) bool) error {
	if mountpoint, isTenant := q.mountpoint.Load(), q.set.ledger.IsTenant; mountpoint != nil && isTenant != nil && isTenant(*mountpoint) {
		release, _ := q.set.scans.Take(context.Background(), *mountpoint, tenantScans) // it fails only with its context
		defer release()
	}
	return q.scan(after, f)
}

// setMountpoint says whose entries the queue has.
func (q *queue) setMountpoint(mountpoint string) {
	q.mountpoint.Store(&mountpoint)
	q.set.ledger.CountOnDiskFor(mountpoint, q.pool)
}

// page returns the entries with numbers above after and up to through: at most limit, and no more once they have
// maxBytes.
func (q *queue) page(after, through uint64, limit, maxBytes int) (list []Entry, err error) {
	err = q.scanInTurn(after, func(e Entry) bool {
		if e.Number > through {
			return false
		}
		list, maxBytes = append(list, e), maxBytes-int(e.size())
		return len(list) < limit && maxBytes > 0 && e.Number < through
	})
	return list, err
}

// complete adds the removal of one entry to b.
func (q *queue) complete(number uint64, b *store.Batch) {
	b.Add(store.Op{Kind: store.Complete, Key: q.key, Entry: store.Entry{Queued: mqtt.Queued{Number: number}}})
}

// Limits of the pages in which entries are retried, purged or moved.
const (
	pageEntries = 4096
	pageBytes   = 2 << 20
)
