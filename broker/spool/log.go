package spool

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/store"
)

// LogConfig describes a Log.
type LogConfig struct {
	Name string // the same on all nodes: "stream.trips"
	// MaxBytes limits the sum of mqtt.Message.Size in each partition; 0 = DefaultMaxBytes. The oldest entries make room:
	// those of a user that has more than nine tenths of it, or else anybody's.
	MaxBytes int64
	// The log gets each message of Mountpoint that is published on its node and matches any of Filters, once.
	Mountpoint string
	Filters    []string
}

// Check returns an error if the name or a filter is invalid.
func (c *LogConfig) Check() error { return (&Config{Name: c.Name, Filters: c.Filters}).Check() }

// Log is a history of messages for any number of readers. Reading removes nothing. Safe for concurrent use.
//
// It consists of partitions. A node appends to its own one, and may hold those of nodes that have left, or its own from
// before it was restored from a backup. A partition has a random ID and only one writer ever, and its entries keep their
// numbers on any node. So a reader's position in the whole cluster is one number for each partition.
//
// A node that leaves copies its partitions, oldest entries first, and deletes nothing. Several nodes may therefore hold
// a partition. Each has a prefix of it, apart from what retention has removed, and a reader can use any of them.
type Log struct {
	set  *Set
	name string
	own  *Partition

	mountpoint string // guarded by set.mu

	mu         sync.Mutex   // a leaf
	partitions []*Partition // immutable; own is the first
	maxBytes   int64
	expired    int64
	evicted    int64         // from partitions that are gone
	wake       chan struct{} // closed at the next change; nil = no goroutine waits
}

// Partition is the part of a Log that one node has written.
type Partition struct {
	ID    uint64
	spool Spool
	copy  copyProgress // guarded by spool.mu
}

// copyProgress is how much of a partition another node has, since the start.
type copyProgress struct {
	to             uint64 // the node
	through        uint64 // number
	entries, bytes int64
	confirmed      bool // that node has answered during the present attempt to leave
}

// ownerRecord, followed by the names of the node and of a log, is the record with the name of that node's own partition.
// Like those of Node.SaveState it fails over with the node, but is not restored from a backup into a cluster. A store that may have
// gone back in time must begin a new partition, which it does without this record, or under another name.
const ownerRecord = "N\x00log "

// RenewPartitions makes the node of a store that is not in use begin a new partition of each log.
func RenewPartitions(st store.Store) error {
	b := store.Batch{Sync: true}
	err := st.Records(ownerRecord, func(name string, _ []byte) bool {
		b.DropRecord(name)
		return true
	})
	if err != nil || b.Empty() {
		return err
	}
	done := make(chan error, 1)
	st.Commit(&b, func(err error) { done <- err })
	return <-done
}

// logLocked returns a log, and creates it if necessary. Called with s.mu held.
func (s *Set) logLocked(name string) (*Log, error) {
	if l := s.logs[name]; l != nil {
		return l, nil
	}
	owner := ownerRecord + s.node + " " + name
	own, err := s.record(owner)
	if err != nil {
		return nil, err
	}
	_, id, ok := splitPartition(string(own))
	if !ok {
		id = rand.Uint64()
	}
	l := &Log{set: s, name: name}
	if l.own, err = l.partition(id); err != nil {
		return nil, err
	}
	l.own.spool.owner = owner
	s.logs[name] = l
	return l, nil
}

// splitPartition splits the name of a partition, LOG@ID.
func splitPartition(name string) (log string, id uint64, ok bool) {
	at := strings.LastIndexByte(name, '@')
	id, err := strconv.ParseUint(name[at+1:], 16, 64)
	return name[:max(at, 0)], id, at > 0 && err == nil
}

// openPartition returns a partition by its name, and reads it from the store if necessary.
func (s *Set) openPartition(name string) (*Partition, error) {
	log, id, ok := splitPartition(name)
	if !ok {
		return nil, errMalformed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l, err := s.logLocked(log)
	if err != nil {
		return nil, err
	}
	return l.partition(id)
}

// partition returns a partition, and adds it if necessary. Called with l.set.mu held.
func (l *Log) partition(id uint64) (*Partition, error) {
	for _, p := range l.Partitions() {
		if p.ID == id {
			return p, nil
		}
	}
	p := &Partition{ID: id}
	pool := ""
	if l.own == nil {
		pool = l.name
		p.spool.fair.Store(true)
	}
	p.spool.init(l.set, fmt.Sprintf("%s@%016x", l.name, id), kindLog, pool)
	p.spool.log = l
	if err := p.spool.load(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	l.partitions = append(slices.Clone(l.partitions), p)
	maxBytes := l.maxBytes
	l.mu.Unlock()
	p.spool.configure(maxBytes, 0, true)
	p.spool.setMountpoint(l.mountpoint)
	return p, nil
}

// ConfigureLog sets the limit of a log from a valid configuration, and returns the spool to connect with the router.
func (s *Set) ConfigureLog(c *LogConfig) (*Spool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, err := s.logLocked(c.Name)
	if err != nil {
		return nil, err
	}
	l.mountpoint = c.Mountpoint
	if c.MaxBytes == 0 {
		l.configure(DefaultMaxBytes)
	} else {
		l.configure(c.MaxBytes)
	}
	return &l.own.spool, nil
}

// configure sets the limit; 0 = the log is not configured. Called with l.set.mu held.
func (l *Log) configure(maxBytes int64) {
	l.mu.Lock()
	l.maxBytes = maxBytes
	l.mu.Unlock()
	for _, p := range l.Partitions() {
		p.spool.configure(maxBytes, 0, true)
		p.spool.setMountpoint(l.mountpoint)
	}
}

// Log returns a log that is configured or stored, or nil.
func (s *Set) Log(name string) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs[name]
}

// Logs returns all logs, by name.
func (s *Set) Logs() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.logs), func(a, b *Log) int { return strings.Compare(a.name, b.name) })
}

// allPartitions returns the partitions of all logs.
func (s *Set) allPartitions() (list []*Partition) {
	for _, l := range s.Logs() {
		list = append(list, l.Partitions()...)
	}
	return list
}

// Name returns the name of the log.
func (l *Log) Name() string { return l.name }

// Partitions returns the partitions on this node, its own first. The caller must not change the list.
func (l *Log) Partitions() []*Partition {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.partitions
}

// Changed returns a channel that is closed when there may be new entries.
func (l *Log) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wake == nil {
		l.wake = make(chan struct{})
	}
	return l.wake
}

func (l *Log) notify() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wake != nil {
		close(l.wake)
		l.wake = nil
	}
}

// LogStats describe a Log on one node. Counters.Appended omits entries of other nodes.
type LogStats struct {
	Stats
	Expired int64 // entries that Expire has removed since the node has started on this machine
}

// Stats returns the totals of the partitions, and the limit of each. It does not block.
func (l *Log) Stats() LogStats {
	l.mu.Lock()
	list, expired, evicted := l.partitions, l.expired, l.evicted
	l.mu.Unlock()
	sum := LogStats{l.own.spool.Stats(), expired}
	sum.DroppedOldest += evicted
	for _, p := range list[1:] {
		x := p.spool.Stats()
		sum.Entries, sum.Bytes, sum.DroppedOldest = sum.Entries+x.Entries, sum.Bytes+x.Bytes, sum.DroppedOldest+x.DroppedOldest
		if sum.Oldest.IsZero() || !x.Oldest.IsZero() && x.Oldest.Before(sum.Oldest) {
			sum.Oldest = x.Oldest
		}
	}
	return sum
}

// Expire removes the entries that arrived before a time, and waits for the commits.
func (l *Log) Expire(ctx context.Context, before time.Time) error {
	for _, p := range l.Partitions() {
		for n := maxMarks; n == maxMarks && ctx.Err() == nil; {
			var err error
			if n, err = p.expire(nanos(before)); err != nil {
				return err
			}
			l.mu.Lock()
			l.expired += int64(n)
			l.mu.Unlock()
		}
	}
	return l.dropEmpty()
}

// expire removes up to maxMarks entries with numbers up to through, and returns how many.
func (p *Partition) expire(through uint64) (int, error) {
	s := &p.spool
	s.removing.Lock()
	defer s.removing.Unlock()
	trimmed, newest := s.bounds()
	through = min(through, newest)
	if through <= trimmed {
		return 0, nil
	}
	list, err := s.first(through, math.MaxInt64)
	if err != nil || len(list) == 0 {
		return 0, err
	}
	return len(list), s.remove(list[len(list)-1].number, list, &store.Batch{})
}

// Purge deletes the entries that the log has at the time of the call, and returns their number, also after an error.
func (l *Log) Purge(ctx context.Context) (total int, err error) {
	for _, p := range l.Partitions() {
		n, err := p.spool.Purge(ctx)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, l.dropEmpty()
}

// dropEmpty deletes the partitions of other writers that have no entries.
func (l *Log) dropEmpty() error {
	if len(l.Partitions()) == 1 {
		return nil
	}
	l.set.moving.Lock() // no entries are imported meanwhile
	defer l.set.moving.Unlock()
	for _, p := range l.Partitions()[1:] {
		if err := l.dropIfEmpty(p); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) dropIfEmpty(p *Partition) error {
	s := &p.spool
	s.removing.Lock()
	defer s.removing.Unlock()
	if trimmed, newest := s.bounds(); trimmed < newest {
		return nil
	}
	b := store.Batch{Indivisible: true}
	b.Add(store.Op{Kind: store.DeleteSession, Key: s.key})
	b.DropRecord(kindRecord + s.name)
	b.DropRecord(stateRecord + s.name)
	if err := l.set.commit(&b); err != nil {
		return err
	}
	l.set.ledger.ForgetOnDisk(l.mountpoint, s.pool)
	evicted := s.Stats().DroppedOldest
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitions = slices.DeleteFunc(slices.Clone(l.partitions), func(x *Partition) bool { return x == p })
	l.evicted += evicted
	return nil
}

// Last returns the number of the last committed entry, which may have been removed; 0 if there was none.
func (p *Partition) Last() uint64 {
	_, newest := p.spool.bounds()
	return newest
}

// Scanned is the result of Partition.Scan.
type Scanned struct {
	// Removed is the number up to which entries above after were removed before they could be read; 0 if none were.
	Removed uint64
	// Thinned is when entries of one user were last removed from among those above after, in nanoseconds since 1970; 0 = never.
	Thinned uint64
	// Through is the number up to which the partition has been read. More is set if committed entries follow it.
	Through uint64
	More    bool
}

// Scan calls take for the committed entries with numbers above after, in order, until it returns false. That entry does not
// count as read. An entry's number is its arrival time in nanoseconds since 1970, or the next free number above that, so
// after may be a time. It may block for the disk, and does not wait for new entries.
func (p *Partition) Scan(after uint64, take func(Entry) bool) (x Scanned, err error) {
	s := &p.spool
	trimmed, newest := s.bounds()
	x.Through = max(after, trimmed)
	if trimmed > after {
		x.Removed = trimmed
	}
	if x.Through >= newest {
		return x, nil
	}
	from, first := x.Through, newest+1
	err = s.scan(from, func(e Entry) bool {
		first = min(first, e.Number)
		if e.Number > newest {
			return false
		}
		x.More = !take(e)
		if !x.More {
			x.Through = e.Number
		}
		return !x.More && e.Number < newest
	})
	if !x.More {
		x.Through = newest
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shares.thinned > from {
		x.Thinned = s.shares.thinnedAt
	}
	if gone := min(s.trimming, newest); gone > from && first > gone { // a removal was faster
		x.Removed, x.Through = gone, max(x.Through, gone)
	}
	return x, err
}

// uncopied returns approximately what another node still needs before this one may leave. entries is 0 only if that is
// nothing.
func (p *Partition) uncopied() (entries, bytes int64) {
	s := &p.spool
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trimmed >= s.newest || p.copy.confirmed && p.copy.through >= s.newest {
		return 0, 0
	}
	return max(1, s.stats.Entries-p.copy.entries), max(0, s.stats.Bytes-p.copy.bytes)
}

// export returns the parcel with the next entries for a node, or nil if it needs none. The parcel is not stored: the
// partition keeps the entries, and the other node ignores those that it has.
func (p *Partition) export(a Address) (*Parcel, error) {
	if entries, _ := p.uncopied(); entries == 0 {
		return nil, nil
	}
	p.spool.mu.Lock()
	next := p.copy
	p.spool.mu.Unlock()
	if next.to != a.To {
		next = copyProgress{to: a.To}
	}
	var page []Entry
	size := 0
	x, err := p.Scan(next.through, func(e Entry) bool {
		if len(page) == pageEntries || size >= pageBytes {
			return false
		}
		page, size = append(page, e), size+e.Message.Size()
		return true
	})
	if err != nil {
		return nil, err
	}
	next = copyProgress{a.To, x.Through, next.entries + int64(len(page)), next.bytes + int64(size), true}
	parcel := newParcel(a, target(kindLog, p.spool.name), page)
	parcel.delivered = func() {
		p.spool.mu.Lock()
		defer p.spool.mu.Unlock()
		p.copy = next
	}
	return parcel, nil
}

// unconfirm makes the next attempt to leave ask the node that has the copy, which may be gone by then.
func (p *Partition) unconfirm() {
	p.spool.mu.Lock()
	defer p.spool.mu.Unlock()
	p.copy.confirmed = false
}

// adopt adds those entries of another node's copy to b that follow the last one, with their numbers. Called with Set.moving
// held, so no earlier entries are pending.
func (p *Partition) adopt(entries []Entry, b *store.Batch) {
	s := &p.spool
	if s.owner != "" { // the writer has them all
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.assigned = s.newest // an earlier commit may have failed
	for _, e := range entries {
		if e.Number > s.assigned {
			s.appendLocked(e.Number, e, new(*e.Message), true, b)
		}
	}
	s.chargeLocked()
}
