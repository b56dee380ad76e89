package spool

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// maxReason is the length in bytes at which a reason is cut off.
const maxReason = 1024

// Reject appends messages that are not in the spool to its dead letters, and waits for the one commit. The caller sets
// Message and Reason of the entries, and Reject their IDs. The errors are those of Append, or a Refusal for a share of the disk.
// Only the first entry is checked against that share, so the others should have about a megabyte at most.
func (s *Spool) Reject(entries []Entry) error {
	if s.dead == nil {
		return errNoDeadLetters
	}
	now := time.Now()
	s.mu.Lock()
	for i, e := range entries {
		entries[i].ID, entries[i].Reason = s.ids.next(now), e.Reason[:min(len(e.Reason), maxReason)]
	}
	s.mu.Unlock()
	err := s.dead.appendEntries(firstMessage(entries), entries)
	if err == nil {
		s.count(Counters{Rejected: int64(len(entries))})
	}
	return err
}

// mark is what the removal of an entry needs to know of it.
type mark struct {
	number uint64
	size   int64
	owner  mqtt.Principal
}

func (e *Entry) mark() mark { return mark{e.Number, e.size(), e.owner()} }

// maxMarks is the number of marks that are kept in memory, and of entries that one commit drops.
const maxMarks = 1 << 15

// minRange is the number of entries from which a range deletion is cheaper for the store than single deletions.
const minRange = 64

// remember keeps the marks of the entries that follow after, so that their removal need not read them again.
func (s *Spool) remember(after uint64, list []Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.trimmed
	if n := len(s.marks); n > 0 {
		last = s.marks[n-1].number
	}
	for i := 0; !s.sparse && after <= last && i < len(list) && len(s.marks) < maxMarks; i++ {
		if e := &list[i]; e.Number > last {
			s.marks = append(s.marks, e.mark())
		}
	}
}

// first returns the marks of the first entries up to a number, and no more once they have maxBytes. It returns fewer
// only if there are maxMarks. through must not be above s.newest. Called with s.removing held.
func (s *Spool) first(through uint64, maxBytes int64) (list []mark, err error) {
	err = s.walk(func(m mark) bool {
		if m.number > through {
			return false
		}
		list, maxBytes = append(list, m), maxBytes-m.size
		return m.number < through && maxBytes > 0 && len(list) < maxMarks
	})
	return list, err
}

// walk calls f with the marks of the committed entries, in order, until it returns false. Called with s.removing held.
func (s *Spool) walk(f func(mark) bool) error {
	s.mu.Lock()
	after, newest, known := s.trimmed, s.newest, s.marks // only a removal changes these elements
	s.mu.Unlock()
	for _, m := range known {
		after = m.number
		if !f(m) {
			return nil
		}
	}
	if after >= newest {
		return nil
	}
	return s.scanInTurn(after, func(e Entry) bool { return e.Number <= newest && f(e.mark()) })
}

// deleteFirst adds the deletion of the entries up to a number, whose marks are list, to b.
func (s *Spool) deleteFirst(through uint64, list []mark, b *store.Batch) {
	if len(list) >= minRange {
		b.Add(store.Op{Kind: store.Trim, Key: s.key, Entry: store.Entry{Queued: mqtt.Queued{Number: through}}})
		return
	}
	for _, m := range list {
		s.complete(m.number, b)
	}
}

// remove commits b together with the removal of the entries up to a number, whose marks are list. Called with
// s.removing held.
func (s *Spool) remove(through uint64, list []mark, b *store.Batch) error {
	s.deleteFirst(through, list, b)
	if err := s.commitRemoval(through, list, b); err != nil {
		return err
	}
	s.mu.Lock()
	known := through == 0 && len(list) == 0 && (s.shares.oldestOwned || !s.fair.Load()) // a checkpoint alone changes nothing
	s.mu.Unlock()
	if !known {
		_ = s.findOldest() // the entries are removed, and the caller must count them; the next read reports the error
	}
	return nil
}

// commitRemoval commits b, which removes the entries of list, with the new totals. Afterwards there is no entry up to
// through. Called with s.removing held.
func (s *Spool) commitRemoval(through uint64, list []mark, b *store.Batch) error {
	freed := bytesByOwner(list)
	s.mu.Lock()
	b.PinRecord(stateRecord+s.name, s.appendSharesLocked(s.totalsLocked(through, list).encode(), freed))
	s.unsaved, s.trimming = 0, max(s.trimming, through)
	s.mu.Unlock()
	b.Admitted = true // after a compaction, what it appends takes no more space than what it removes
	if err := s.set.commit(b); err != nil {
		return fmt.Errorf("spool %s: %w", s.name, err)
	}
	s.mu.Lock()
	for owner, bytes := range freed {
		s.releaseLocked(owner, bytes)
	}
	s.applyLocked(s.totalsLocked(through, list))
	s.mu.Unlock()
	return nil
}

// findOldest updates Stats.Oldest. Called with s.removing held.
func (s *Spool) findOldest() error {
	from, to := s.bounds()
	if from >= to {
		return nil
	}
	return s.scanInTurn(from, func(e Entry) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stats.Oldest, s.shares.oldestOwned = e.Time(), e.Message.StoresOwner()
		return false
	})
}

// totals are the checkpoint of a spool: it has these entries and bytes above trimmed and up to newest.
type totals struct {
	trimmed, newest uint64
	entries, bytes  int64
}

// totalsLocked returns the totals after the removal of the entries up to a number, whose marks are list.
func (s *Spool) totalsLocked(through uint64, list []mark) totals {
	t := totals{max(s.trimmed, through), s.newest, s.stats.Entries - int64(len(list)), s.stats.Bytes}
	for _, m := range list {
		t.bytes = max(0, t.bytes-m.size) // earlier builds have counted dead letters and messages with long names as smaller
	}
	if t.trimmed >= t.newest { // store repair may have given up entries that are still counted
		t.entries, t.bytes = 0, 0
	}
	return t
}

func (s *Spool) applyLocked(t totals) {
	s.trimmed, s.newest, s.stats.Entries, s.stats.Bytes = t.trimmed, t.newest, t.entries, t.bytes
	n, found := slices.BinarySearchFunc(s.marks, t.trimmed, func(m mark, n uint64) int { return cmp.Compare(m.number, n) })
	if found {
		n++
	}
	s.marks = s.marks[n:]
	if t.trimmed >= t.newest {
		s.marks, s.stats.Oldest = nil, time.Time{}
		if len(s.pending) == 0 && s.pool.Used() != 0 { // see totalsLocked
			s.pool.ReleaseAll()
		}
	}
	s.set.changed()
}

func (t totals) encode() (b []byte) {
	for _, n := range [...]uint64{t.trimmed, t.newest, uint64(t.entries), uint64(t.bytes)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// load reads the last checkpoint, and counts the entries that follow it.
func (s *Spool) load() error {
	b, err := s.set.record(stateRecord + s.name)
	if err != nil {
		return err
	}
	var t totals
	if len(b) >= 32 {
		at := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
		t = totals{at(0), at(1), int64(at(2)), int64(at(3))}
		s.loadShares(b[32:], t.bytes)
	}
	if err := s.scan(t.newest, func(e Entry) bool {
		size := e.size()
		s.addLocked(e.owner(), size)
		t.newest, t.entries, t.bytes, s.unsaved = e.Number, t.entries+1, t.bytes+size, s.unsaved+size
		return true
	}); err != nil {
		return err
	}
	s.assigned, s.loadedBytes = t.newest, t.bytes
	s.applyLocked(t)
	return s.findOldest()
}

// checkpointBytes is the size of new entries after which the totals are stored.
const checkpointBytes = 4 << 20

// excessLocked returns how many bytes of the oldest entries must be dropped, if that is positive.
func (s *Spool) excessLocked() int64 {
	if !s.dropOldest || s.stats.MaxBytes == 0 {
		return 0
	}
	limit := s.stats.MaxBytes
	if s.set.keeps.Load() {
		limit = max(limit, s.loadedBytes)
	}
	excess := s.stats.Bytes - limit
	if excess > 0 && s.log != nil { // a log is full most of the time, and must not need a removal for each commit
		excess += min(s.stats.MaxBytes/100, checkpointBytes)
	}
	return excess
}

// maintainLocked starts a goroutine that drops the oldest entries or stores a checkpoint, if either is due.
func (s *Spool) maintainLocked() {
	if !s.maintaining && (s.excessLocked() > 0 || s.unsaved >= checkpointBytes) {
		s.maintaining = s.set.spawn(func() {
			err := s.maintain()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.maintaining = false
			if err == nil { // otherwise the store reports its failure, and the next entry retries
				s.maintainLocked()
			}
		})
	}
}

func (s *Spool) maintain() (err error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	s.mu.Lock()
	excess, newest, dominant := s.excessLocked(), s.newest, s.dominantLocked()
	s.mu.Unlock()
	if excess > 0 && !dominant.IsZero() {
		if n, err := s.thin(dominant, excess); n > 0 || err != nil {
			return err
		}
	}
	var list []mark
	through := uint64(0)
	if excess > 0 {
		if list, err = s.first(newest, excess); err != nil {
			return err
		}
		through = newest
		if len(list) > 0 {
			through = list[len(list)-1].number
		}
	}
	if err := s.remove(through, list, &store.Batch{}); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.DroppedOldest += int64(len(list))
	s.set.changed()
	return nil
}

// takePage removes the first entries up to a number, within the limits of Read, and returns how many. f may add changes to the
// same commit.
func (s *Spool) takePage(through uint64, limit, maxBytes int, f func([]Entry, *store.Batch)) (int, error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	entries, err := s.readRemoving(0, limit, maxBytes)
	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Number > through })
	if len(entries) == 0 {
		return 0, err
	}
	list := make([]mark, len(entries))
	for i, e := range entries {
		list[i] = e.mark()
	}
	var b store.Batch
	f(entries, &b)
	if err := s.remove(list[len(list)-1].number, list, &b); err != nil {
		return 0, err
	}
	return len(list), nil
}

// Purge deletes the entries that the spool has at the time of the call, and returns their number, also after an error.
func (s *Spool) Purge(ctx context.Context) (total int, err error) {
	_, newest := s.bounds()
	for ctx.Err() == nil {
		n, err := s.takePage(newest, pageEntries, pageBytes, func([]Entry, *store.Batch) {})
		total += n
		if n == 0 {
			return total, err
		}
	}
	return total, ctx.Err()
}

// Retry moves the present dead letters to the end of the spool, with their IDs. It returns their number, also after an
// error. It stops with ErrFull when the spool has reached its limit.
func (s *Spool) Retry(ctx context.Context) (total int, err error) {
	if s.dead == nil {
		return 0, errNoDeadLetters
	}
	s.retries.Add(1)
	_, last := s.dead.bounds()
	for ctx.Err() == nil {
		if trimmed, _ := s.dead.bounds(); trimmed >= last {
			return total, nil
		}
		if err := s.Refuses(nil); err != nil {
			return total, err
		}
		n, err := s.retryPage(last)
		total += n
		if n == 0 {
			return total, err
		}
	}
	return total, ctx.Err()
}

func (s *Spool) retryPage(through uint64) (int, error) {
	s.set.moving.Lock() // a node that leaves must find each entry in one of the two spools
	defer s.set.moving.Unlock()
	return s.dead.takePage(through, pageEntries, pageBytes, func(entries []Entry, b *store.Batch) {
		for i := range entries {
			entries[i].Reason = ""
		}
		s.adopt(entries, b)
	})
}

// export implements movable.
func (s *Spool) export(f func([]Entry, *store.Batch)) (int, error) {
	return s.takePage(math.MaxUint64, pageEntries, pageBytes, f)
}

// empty implements movable.
func (s *Spool) empty() (bool, error) {
	first, err := s.Read(0, 1, 1)
	return len(first) == 0, err
}

// settled implements movable.
func (s *Spool) settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.pending) == 0
}
