package spool

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// Config describes a Spool.
type Config struct {
	// Name is the same on all nodes, and by convention the prefix of the spool's settings: "sink.db". It must not end
	// in DeadLetterSuffix.
	Name string
	// MaxBytes limits the sum of mqtt.Message.Size on each node; 0 = DefaultMaxBytes. Messages that were accepted
	// at the same time, and entries of a node that leaves, may exceed it.
	MaxBytes int64
	// DropOldest makes a full spool delete its oldest entries. Otherwise it refuses publishers, and drops messages
	// that have no acknowledgement.
	DropOldest bool
	// Fair stores the owner of each message. Without DropOldest, a user that has its share of MaxBytes is then treated as if the
	// spool were full; see package ledger. With DropOldest, and among the dead letters, the user with the most bytes loses its
	// oldest entries.
	Fair bool
	// Owners stores the owner of each message, without the shares of Fair.
	Owners bool
	// MaxEntries, unless it is 0, makes the spool drop new messages while it has that many, without refusing their
	// publishers. Append and Set.Import return ErrFull then.
	MaxEntries int64
	// The spool gets each message of Mountpoint that is published on its node and matches any of Filters, once.
	Mountpoint string
	Filters    []string
	// Accept, if set, selects among those messages. It is called concurrently while they are routed, perhaps twice
	// for a message. It must not block or keep m, and m.Payload may be missing.
	Accept func(m *mqtt.Message) bool
	// Note, if set, returns the Entry.Note of each of those messages. It is called concurrently while they are routed, and
	// must not block. The hold, which may be nil, is closed when the note has left memory.
	Note func(m *mqtt.Message) ([]byte, *ledger.Hold)
}

// DeadLetterSuffix ends the name of the spool that has the rejected entries of another one.
const DeadLetterSuffix = ".rejected"

// Spool is a queue of messages in the order of their arrival. Safe for concurrent use, but it has one Consumer at a time.
type Spool struct {
	queue
	dead *Spool // nil in a dead-letter spool

	dropOldest     bool
	maxEntries     int64
	assigned       uint64 // the last number given to an entry
	newest         uint64 // the last entry that readers may see
	trimmed        uint64 // entries up to this number are removed
	trimming       uint64 // the highest number up to which a removal was submitted
	pending        []*run // entries above newest, in order
	pendingBytes   int64
	pendingEntries int64
	loadedBytes    int64  // at the start
	unsaved        int64  // bytes appended since the last checkpoint
	marks          []mark // the entries that follow trimmed, as far as they were read
	sparse         bool   // entries are removed out of order, so marks would become outdated
	maintaining    bool
	note           atomic.Pointer[func(*mqtt.Message) ([]byte, *ledger.Hold)] // Config.Note

	fair   atomic.Bool // Config.Fair
	owners atomic.Bool // Config.Owners
	shares shares

	retries atomic.Int64
}

// run is a series of entries of one owner that one batch appends.
type run struct {
	ticket         *mqtt.Ticket
	last           uint64 // number
	arrival        uint64 // of the first
	entries, bytes int64
	owner          mqtt.Principal
	charged        int64 // bytes
	unacked        int64
	done, failed   bool
}

// DeadLetters returns the spool that has the rejected entries of s. It has the same limit, and drops its oldest
// entries. A dead-letter spool has none itself.
func (s *Spool) DeadLetters() *Spool { return s.dead }

// configure sets the limit; 0 = the spool is not configured.
func (s *Spool) configure(maxBytes, maxEntries int64, dropOldest bool) {
	s.mu.Lock()
	s.limit.Store(maxBytes)
	if maxBytes == Unlimited {
		s.limit.Store(0)
	}
	s.stats.MaxBytes, s.maxEntries, s.dropOldest = maxBytes, maxEntries, dropOldest
	s.maintainLocked()
	s.mu.Unlock()
	if s.dead != nil {
		s.dead.configure(maxBytes, 0, true)
	}
}

// Full reports whether the spool refuses publishers because of its limit, or of their share of it or of the disk.
func (s *Spool) Full() bool {
	if s.repeatDiskRefusal() != nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fullLocked() || s.exceedsShareLocked(s.shares.refused.owner, s.shares.refused.size)
}

// repeatDiskRefusal returns the last refusal for a share of the disk if its reason persists.
func (s *Spool) repeatDiskRefusal() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.shares.refusedDisk; x.size > 0 && s.stats.MaxBytes > 0 {
		return s.diskRefusal(x.mountpoint, x.owner, x.size)
	}
	return nil
}

func (s *Spool) fullLocked() bool {
	return !s.dropOldest && s.stats.MaxBytes > 0 && s.stats.Bytes+s.pendingBytes >= s.stats.MaxBytes
}

func (s *Spool) atMaxEntriesLocked() bool {
	return s.maxEntries > 0 && s.stats.Entries+s.pendingEntries >= s.maxEntries
}

// Refuses implements router.Recorder.
func (s *Spool) Refuses(m *mqtt.Message) error {
	s.mu.Lock()
	full, unfair := s.fullLocked(), m != nil && s.exceedsShareLocked(ledger.PayerOf(m), int64(m.Size()))
	noDisk := s.checkDiskLocked(m)
	s.mu.Unlock()
	if unfair && !full {
		return &Refusal{mqtt.QuotaExceeded, "this user's share of the broker's backlog for this topic is full; try again later", &s.queue,
			fmt.Errorf("%w for this user", ErrFull)}
	}
	if full {
		return &Refusal{mqtt.QuotaExceeded, "the broker's backlog for this topic is full; try again later", &s.queue, ErrFull}
	}
	return cmp.Or(s.unavailable(), noDisk)
}

// Record implements router.Recorder.
func (s *Spool) Record(now time.Time, burst *packet.Burst, acked bool, b *store.Batch) (n int) {
	burst.Message(0) // copies all payloads, outside the lock
	messages := make([]mqtt.Message, burst.Count)
	notes := s.notes(burst, b)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.admitLocked(burst.Count, acked, b) {
		s.traceDrop(burst.Template, "store_unavailable")
		return 0
	}
	for ; n < burst.Count; n++ {
		m := burst.Message(n)
		if !acked && (s.fullLocked() || s.exceedsShareLocked(ledger.PayerOf(m), int64(m.Size()))) || s.atMaxEntriesLocked() {
			s.stats.DroppedFull += int64(burst.Count - n)
			s.traceDrop(m, "spool_full")
			s.set.changed()
			break
		}
		if !acked && s.checkDiskLocked(m) != nil {
			s.stats.DroppedStore += int64(burst.Count - n)
			s.traceDrop(m, "store_unavailable")
			break
		}
		id := s.ids.next(now)
		e := Entry{ID: id, Message: m}
		if notes != nil && s.noteFitsLocked(m, notes[n]) {
			e.Note = notes[n]
		}
		s.appendLocked(id.Time, e, &messages[n], acked, b)
	}
	s.chargeLocked()
	b.Sync = b.Sync || n > 0 && burst.Template.QoS > mqtt.AtMostOnce
	return n
}

// noteFitsLocked reports whether the disk has room for a note. The checks for its message may have come before the note was known.
func (s *Spool) noteFitsLocked(m *mqtt.Message, note []byte) bool {
	return s.set.ledger.CheckMove(m.Mountpoint, s.stats.Bytes, s.pendingBytes+int64(len(note))) == nil
}

// NoteBytes implements router.Annotator.
func (s *Spool) NoteBytes(m *mqtt.Message) int {
	f := s.note.Load()
	if f == nil || *f == nil {
		return 0
	}
	note, hold := (*f)(m)
	hold.Close()
	return len(note)
}

// notes returns the notes of the messages of a burst, or nil if all are empty.
func (s *Spool) notes(burst *packet.Burst, b *store.Batch) (list [][]byte) {
	f := s.note.Load()
	for i := 0; f != nil && *f != nil && i < burst.Count; i++ {
		note, hold := (*f)(burst.Message(i))
		if hold != nil {
			b.Then(func(error) { hold.Close() })
		}
		if len(note) > 0 {
			if list == nil {
				list = make([][]byte, burst.Count)
			}
			list[i] = note
		}
	}
	return list
}

// appendLocked adds an entry with a number of at least now to b. m gets the stored message. The caller calls
// chargeLocked after the last one.
func (s *Spool) appendLocked(now uint64, e Entry, m *mqtt.Message, acked bool, b *store.Batch) {
	if s.fair.Load() || s.owners.Load() {
		*m = *e.Message
		m.KeepOwner, e.Message = true, m
	}
	var r *run
	owner := e.owner()
	if n := len(s.pending); n > 0 && s.pending[n-1].ticket == b.Ticket() && s.pending[n-1].owner == owner {
		r = s.pending[n-1]
	} else {
		r = s.beginRunLocked(e.ID.Time, b)
		r.owner = owner
	}
	s.assigned = max(s.assigned+1, now)
	e.Number = s.assigned
	b.Add(e.op(s.key, m))
	size := e.size()
	r.last, r.entries, r.bytes = e.Number, r.entries+1, r.bytes+size
	s.pendingBytes += size
	s.pendingEntries++
	if !acked {
		r.unacked++
	}
}

func (s *Spool) beginRunLocked(arrival uint64, b *store.Batch) *run {
	r := &run{ticket: b.Ticket(), arrival: arrival}
	s.pending = append(s.pending, r)
	s.createLocked(b)
	b.Then(func(err error) { s.committed(r, err) })
	return r
}

// committed records the result of a run, and shows readers the entries that no longer follow a pending one.
func (s *Spool) committed(r *run, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.done, r.failed = true, err != nil
	if s.pending[0] != r {
		return
	}
	for ; len(s.pending) > 0 && s.pending[0].done; s.pending = s.pending[1:] {
		r, s.pending[0] = s.pending[0], nil
		s.pendingBytes -= r.bytes
		s.pendingEntries -= r.entries
		if r.failed {
			s.releaseLocked(r.owner, r.bytes)
			s.stats.DroppedStore += r.unacked
			continue
		}
		if s.stats.Oldest.IsZero() {
			s.stats.Oldest = time.Unix(0, int64(r.arrival))
		}
		s.stored, s.newest = true, r.last
		s.stats.Entries += r.entries
		s.stats.Appended += r.entries
		s.stats.Bytes += r.bytes
		s.unsaved += r.bytes
	}
	s.notifyLocked()
	s.maintainLocked()
}

// Append appends messages that do not come from the router, and waits for the commit. It returns the error of
// Refuses, which may wrap ErrFull, or that of the store. The caller must not change the messages afterwards.
func (s *Spool) Append(messages ...*mqtt.Message) error {
	entries, now := make([]Entry, len(messages)), time.Now()
	s.mu.Lock()
	for i, m := range messages {
		entries[i] = Entry{ID: s.ids.next(now), Message: m}
	}
	s.mu.Unlock()
	return s.appendEntries(nil, entries)
}

// appendEntries commits entries, unless the spool is full or unavailable. payer is that of room.
func (s *Spool) appendEntries(payer *mqtt.Message, entries []Entry) error {
	if err := s.room(payer); err != nil {
		return err
	}
	var b store.Batch
	s.mu.Lock()
	sealed := s.set.sealed.Load()
	if !sealed {
		s.adoptLocked(entries, &b)
	}
	s.mu.Unlock()
	if sealed {
		return ErrLeaving
	}
	return s.set.commit(&b)
}

// room is Refuses for entries that do not come from the router. It checks the shares of the owner of payer, which may be nil.
func (s *Spool) room(payer *mqtt.Message) error {
	if err := s.Refuses(payer); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.atMaxEntriesLocked() {
		return ErrFull
	}
	return nil
}

// firstMessage returns the message of the first entry, or nil.
func firstMessage(entries []Entry) *mqtt.Message {
	if len(entries) == 0 {
		return nil
	}
	return entries[0].Message
}

// adopt adds entries of another spool to b, regardless of the limit.
func (s *Spool) adopt(entries []Entry, b *store.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.adoptLocked(entries, b)
}

func (s *Spool) adoptLocked(entries []Entry, b *store.Batch) {
	now, messages := nanos(time.Now()), make([]mqtt.Message, len(entries))
	for i, e := range entries {
		s.appendLocked(now, e, &messages[i], true, b)
	}
	s.chargeLocked()
}

// Wait returns nil once there is a committed entry with a number above after, or the error of ctx. Read may still
// return nothing if the entry is removed meanwhile.
func (s *Spool) Wait(ctx context.Context, after uint64) error {
	for ctx.Err() == nil {
		s.mu.Lock()
		if s.newest > max(after, s.trimmed) {
			s.mu.Unlock()
			return nil
		}
		changed := s.changedLocked()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Read returns committed entries with numbers above after, in order: at most limit, and no more once they have
// maxBytes, but at least one if there is any. It may block for the disk, and does not wait for new entries. An entry's
// number is never below its arrival time in nanoseconds since 1970, unless it comes from a node whose clock is ahead.
func (s *Spool) Read(after uint64, limit, maxBytes int) ([]Entry, error) {
	list, missing, err := s.read(after, limit, maxBytes)
	if missing { // a removal may be under way
		s.removing.Lock()
		defer s.removing.Unlock()
		return s.readRemoving(after, limit, maxBytes)
	}
	return list, err
}

// read implements Read. missing is set if it has found nothing although there should be entries.
func (s *Spool) read(after uint64, limit, maxBytes int) (list []Entry, missing bool, err error) {
	from, to := s.bounds()
	after = max(after, from)
	if after >= to {
		return nil, false, nil
	}
	if list, err = s.page(after, to, limit, maxBytes); err != nil {
		return nil, false, err
	}
	s.remember(after, list)
	return list, len(list) == 0, nil
}

// readRemoving is Read with s.removing held. It corrects the totals if store repair has given up the last entries.
func (s *Spool) readRemoving(after uint64, limit, maxBytes int) ([]Entry, error) {
	_, newest := s.bounds()
	list, missing, err := s.read(after, limit, maxBytes)
	if missing {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.newest == newest {
			s.newest = max(after, s.trimmed)
			s.applyLocked(s.totalsLocked(0, nil))
		}
	}
	return list, err
}

// bounds returns the number before the first entry, and that of the last one that readers may see.
func (s *Spool) bounds() (trimmed, newest uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trimmed, s.newest
}
