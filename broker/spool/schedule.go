package spool

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// ScheduleConfig describes a Schedule.
type ScheduleConfig struct {
	Name string
	// MaxBytes limits the sum of mqtt.Message.Size on each node; 0 = DefaultMaxBytes. Users share it as package ledger
	// describes.
	MaxBytes int64
	// Prefix begins with "$" and ends with "/". A message that is published on the node to PREFIX ARGUMENT/TOPIC is
	// stored for TOPIC. With "" the schedule takes no new messages.
	Prefix string
	// Closed makes the schedule take only the wills that were accepted while it was open.
	Closed bool
	// Due returns the time at which a message is due, before the year 2106. Its error is shown to the publisher. It is
	// called concurrently and must not block. Whether it fails must depend only on the argument.
	Due func(now time.Time, argument string) (time.Time, error)
	// CheckDelay, if set, returns the error for a publisher whose delay is too long. It is called like Due.
	CheckDelay func(time.Duration) error
}

// Schedule is a queue of messages in the order of the second in which they are due, and within a second in the order
// of their arrival. Safe for concurrent use.
//
// The number of an entry is that second, followed by a counter of 32 bits.
type Schedule struct {
	queue
	// downstream returns an error if a message to its final topic would be refused now.
	downstream func(*mqtt.Message) error

	// releasing is held from the choice of entries to remove until the result of the commit. Those that remove the entries
	// of one mountpoint share it, and hold its slot in mountpoints. queue.removing only serializes head.
	releasing   sync.RWMutex
	mountpoints fair.Slots
	exported    string // the mountpoint that had the last turn in export; guarded by releasing

	config   ScheduleConfig
	counter  uint32
	reserved uint32 // the stored counter: the next start continues there
	pending  int    // batches without a result
	// No entry is at or below low, so readers need not step over the tombstones of removed entries. lowest is the
	// same for the entries that were committed since the last read began.
	low, lowest uint64
	unseen      uint64 // like lowest, since the last search of Dispatch began
	waitsFor    uint64 // the first entry that was not due at that search; only an earlier one must wake Dispatch

	indexes map[string]index // by mountpoint
	loaded  bool             // they include the entries from before the start
	memory  *ledger.Pool     // has their charges
}

// counterBlock is how many numbers are reserved at a time.
const counterBlock = 1 << 16

func (s *Schedule) configure(c ScheduleConfig, downstream func(*mqtt.Message) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit.Store(c.MaxBytes)
	s.pool.Reassess()
	s.stats.MaxBytes = c.MaxBytes
	if c.Prefix != "" { // a publisher may still be using the previous prefix
		s.config, s.downstream = c, downstream
	}
}

// load reads the counter. It counts the entries in the background, so that the limits may be exceeded for a moment
// after a start.
func (s *Schedule) load() error {
	b, err := s.set.record(stateRecord + s.name)
	if len(b) >= 4 {
		s.counter = binary.BigEndian.Uint32(b)
	}
	s.reserved = s.counter
	if err != nil {
		return err
	}
	began := make(chan error, 1) // the reader has its snapshot, which must not include later changes
	begin := sync.OnceFunc(func() { began <- err })
	if !s.set.spawn(func() {
		defer begin()
		if failed := s.scan(0, func(e Entry) bool {
			begin()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.countLocked(e.Message, 1)
			s.toggleLocked(e.Message.Mountpoint, e.Number)
			return !s.set.closed.Load()
		}); failed != nil {
			err = failed
		}
		s.mu.Lock()
		s.loaded = err == nil && !s.set.closed.Load()
		s.pool.Reassess() // or the excess would be that of the tenant whose entries are counted last
		s.mu.Unlock()
		s.set.changed()
	}) {
		return nil
	}
	return <-began
}

// countLocked adds a message to the totals, or with -1 subtracts it.
func (s *Schedule) countLocked(m *mqtt.Message, sign int64) {
	size := sign * int64(m.Size())
	s.stats.Entries += sign
	s.stats.Bytes += size
	s.pool.Charge(ledger.PayerOf(m), size)
}

// parseLocked returns m as it is to be stored, and its due time. accepted skips the checks whose result may have changed
// since Refuses.
func (s *Schedule) parseLocked(now time.Time, m *mqtt.Message, accepted bool) (mqtt.Message, time.Time, error) {
	argument, target, _ := strings.Cut(strings.TrimPrefix(m.Topic, s.config.Prefix), "/")
	due, err := s.config.Due(now, argument)
	switch {
	case err != nil:
	case target == "":
		err = fmt.Errorf("a topic must follow %s%s/", s.config.Prefix, argument)
	case target[0] == '$':
		err = errors.New("topic names beginning with $ are reserved for the broker")
	case !accepted && s.config.CheckDelay != nil:
		err = s.config.CheckDelay(due.Sub(now))
	}
	if err != nil {
		return mqtt.Message{}, due, &Refusal{mqtt.TopicNameInvalid, err.Error(), &s.queue, err}
	}
	if due.Before(now) {
		due = now
	}
	stored := *m
	stored.KeepOwner = true
	stored.Topic = strings.Clone(target) // the prefix may be long
	if !m.Expires.IsZero() {
		stored.Expires = m.Expires.Add(due.Sub(now))
	}
	return stored, due, nil
}

// roomLocked returns an error if m would exceed the limit, or the share of its user or tenant.
func (s *Schedule) roomLocked(m *mqtt.Message) error {
	switch err := s.pool.Check(ledger.PayerOf(m), int64(m.Size())); {
	case errors.Is(err, ledger.ErrFull) || s.stats.MaxBytes == 0:
		return &Refusal{mqtt.QuotaExceeded, "too many messages are delayed", &s.queue, ErrFull}
	case errors.Is(err, ledger.ErrUserShare):
		return &Refusal{mqtt.QuotaExceeded, "this user has too many delayed messages", &s.queue, fmt.Errorf("%w for this user", ErrFull)}
	case err != nil:
		return &Refusal{mqtt.QuotaExceeded, "this tenant has too many delayed messages", &s.queue, fmt.Errorf("%w for this tenant", ErrFull)}
	}
	if err := s.checkIndex(m.Mountpoint); err != nil {
		return &Refusal{mqtt.QuotaExceeded, "this tenant has no memory for further delayed messages", &s.queue, fmt.Errorf("%w: %w", ErrFull, err)}
	}
	return nil
}

// Refuses implements router.Recorder. It also refuses a message while a spool of its final topic is full: at its due
// time nobody can be refused, and it is appended above the limit.
func (s *Schedule) Refuses(m *mqtt.Message) error {
	s.mu.Lock()
	stored, _, err := s.parseLocked(time.Now(), m, false)
	if err == nil {
		err = s.roomLocked(&stored)
	}
	downstream := s.downstream
	s.mu.Unlock()
	if err == nil {
		err = s.unavailable()
	}
	if err == nil {
		err = s.diskRefusal(m.Mountpoint, ledger.PayerOf(m), int64(stored.Size()))
	}
	if err == nil && m.QoS > mqtt.AtMostOnce {
		err = downstream(&stored)
	}
	return err
}

// Record implements router.Recorder.
func (s *Schedule) Record(now time.Time, burst *packet.Burst, acked bool, b *store.Batch) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.admitLocked(burst.Count, acked, b) {
		s.traceDrop(burst.Template, "store_unavailable")
		return 0
	}
	for i := range burst.Count {
		m, due, err := s.parseLocked(now, burst.Message(i), acked)
		switch {
		case err != nil:
			s.stats.Refused++
			if acked { // the caller has not asked Refuses
				b.AddDependency()(err)
			}
		case !acked && s.roomLocked(&m) != nil:
			s.stats.DroppedFull++
			s.traceDrop(burst.Template, "spool_full")
			s.set.changed()
		case !acked && s.diskRefusal(m.Mountpoint, ledger.PayerOf(&m), int64(m.Size())) != nil:
			s.stats.DroppedStore++
			s.traceDrop(burst.Template, "store_unavailable")
		default:
			s.appendLocked(Entry{ID: s.ids.next(now), Message: &m, Due: due}, acked, b)
			b.Sync = b.Sync || m.QoS > mqtt.AtMostOnce
			n++
		}
	}
	return n
}

// adopt implements movable.
func (s *Schedule) adopt(entries []Entry, b *store.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.appendLocked(e, true, b)
	}
}

func (s *Schedule) appendLocked(e Entry, acked bool, b *store.Batch) {
	if s.counter == s.reserved {
		// This commit is ahead of all batches that use the new numbers. If it fails, they do too.
		var reservation store.Batch
		s.reserved += counterBlock
		reservation.PinRecord(stateRecord+s.name, binary.BigEndian.AppendUint32(nil, s.reserved))
		s.set.store.Commit(&reservation, func(error) {})
	}
	s.counter++
	e.Number = uint64(min(max(e.Due.Unix(), 1), math.MaxUint32))<<32 | uint64(s.counter)
	m := new(mqtt.Message)
	s.createLocked(b)
	b.Add(e.op(s.key, m))
	s.countLocked(m, 1)
	s.pending++
	b.Then(func(err error) { s.committed(e.Number, m, acked, err) })
}

func (s *Schedule) committed(number uint64, m *mqtt.Message, acked bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending--
	if err != nil {
		s.countLocked(m, -1)
		if !acked {
			s.stats.DroppedStore++
		}
		return
	}
	s.stored, s.low, s.lowest = true, min(s.low, number-1), min(s.lowest, number-1)
	s.unseen = min(s.unseen, number-1)
	s.toggleLocked(m.Mountpoint, number) // not before the commit, or a lane could miss it and find a later one
	s.stats.Appended++
	if number < s.waitsFor {
		s.notifyLocked()
	}
	s.set.changed()
}

// Each calls f for the entries in order until it returns false. Unless mountpoint is "", it may skip those of other mountpoints. It may
// block for the disk.
func (s *Schedule) Each(mountpoint string, f func(Entry) bool) (err error) {
	more := true
	for spans := s.spansOf(mountpoint); more && err == nil && len(spans) > 0; spans = spans[1:] {
		err = s.scan(spans[0].after, func(e Entry) bool {
			if e.Number > spans[0].through {
				return false
			}
			more = f(e)
			return more
		})
	}
	return err
}

// head returns the first entries.
func (s *Schedule) head(limit int) ([]Entry, error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	s.mu.Lock()
	low := s.low
	s.lowest = math.MaxUint64
	s.mu.Unlock()
	list, err := s.page(low, math.MaxUint64, limit, pageBytes)
	if err != nil {
		return nil, err
	}
	first := uint64(math.MaxUint64)
	if len(list) > 0 {
		first = list[0].Number
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.low = min(first-1, s.lowest)
	return list, nil
}

// removeInto adds the removal of entries to b.
func (s *Schedule) removeInto(list []Entry, b *store.Batch) {
	for i := range list {
		s.complete(list[i].Number, b)
	}
	b.Sync, b.Admitted = true, true
	b.Then(func(err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for i := 0; err == nil && i < len(list); i++ {
			s.countLocked(list[i].Message, -1)
			s.toggleLocked(list[i].Message.Mountpoint, list[i].Number)
		}
		s.set.changed()
	})
}

// Delete deletes the entries that match, and returns their number, also after an error. mountpoint is that of Each. An entry is either
// deleted or released, never both.
func (s *Schedule) Delete(ctx context.Context, mountpoint string, match func(*Entry) bool) (total int, err error) {
	for rest := s.spansOf(mountpoint); len(rest) > 0 && err == nil; {
		if err = ctx.Err(); err == nil {
			var n int
			n, rest, err = s.deletePage(rest, match)
			total += n
		}
	}
	return total, err
}

// Moving reports whether entries that match may be on their way to another node, where Each and Delete do not find them.
func (s *Schedule) Moving(match func(*Entry) bool) bool {
	return s.set.sealed.Load() || slices.ContainsFunc(s.set.ParcelsFor(s.name), func(p *Parcel) bool {
		return slices.ContainsFunc(p.Content(), func(e Entry) bool { return match(&e) })
	})
}

// pageOf returns the first page of the entries in spans, the parts of these that it covers, and the others.
func (s *Schedule) pageOf(spans []span) (list []Entry, covered, rest []span, err error) {
	bytes := pageBytes
	for i, x := range spans {
		page, err := s.page(x.after, x.through, pageEntries-len(list), bytes)
		if err != nil {
			return nil, nil, nil, err
		}
		for j := range page {
			bytes -= int(page[j].size())
		}
		list = append(list, page...)
		if len(list) >= pageEntries || bytes <= 0 {
			last := list[len(list)-1].Number
			return list, append(spans[:i:i], span{x.after, last}), append([]span{{last, x.through}}, spans[i+1:]...), nil
		}
	}
	return list, spans, nil, nil
}

// deletePage is Delete for the first page of some spans, in one commit. It returns the spans that remain.
func (s *Schedule) deletePage(spans []span, match func(*Entry) bool) (n int, rest []span, err error) {
	other := func(e Entry) bool { return !match(&e) }
	list, covered, rest, err := s.pageOf(spans)
	list = slices.DeleteFunc(list, other)
	if len(list) == 0 { // a search alone holds up no lane
		return 0, rest, err
	}
	mountpoint := strings.Clone(list[0].Message.Mountpoint)
	if slices.ContainsFunc(list, func(e Entry) bool { return e.Message.Mountpoint != mountpoint }) {
		s.releasing.Lock()
		defer s.releasing.Unlock()
	} else {
		defer s.lockMountpoint(mountpoint)()
		other = func(e Entry) bool { return e.Message.Mountpoint != mountpoint || !match(&e) }
	}
	first, last := list[0].Number, list[len(list)-1].Number
	var again []span // some entries may have been released, and others added
	for _, x := range covered {
		if x.through >= first && x.after < last {
			again = append(again, span{max(x.after, first-1), min(x.through, last)})
		}
	}
	list, _, again, err = s.pageOf(again)
	list, rest = slices.DeleteFunc(list, other), append(again, rest...)
	if len(list) == 0 {
		return 0, rest, err
	}
	var b store.Batch
	s.removeInto(list, &b)
	if err := s.set.commit(&b); err != nil {
		return 0, nil, fmt.Errorf("spool %s: %w", s.name, err)
	}
	return len(list), rest, nil
}

// lockMountpoint permits the caller to remove entries of one mountpoint, and holds up no other.
func (s *Schedule) lockMountpoint(mountpoint string) (unlock func()) {
	release, _ := s.mountpoints.Take(context.Background(), mountpoint, 1) // only the context could fail
	s.releasing.RLock()
	return func() {
		s.releasing.RUnlock()
		release()
	}
}

// Purge deletes all entries, and returns their number, also after an error.
func (s *Schedule) Purge(ctx context.Context) (int, error) {
	return s.Delete(ctx, "", func(*Entry) bool { return true })
}

// export implements movable. Named mountpoints take turns with each other and with the first entries of all, so that a large one does not
// make the others late.
func (s *Schedule) export(f func([]Entry, *store.Batch)) (int, error) {
	s.releasing.Lock()
	defer s.releasing.Unlock()
	var first []span
	s.exported, first = s.firstOfNext(s.exported)
	list, _, _, err := s.pageOf(first)
	if len(list) == 0 && err == nil {
		list, err = s.head(pageEntries)
	}
	if len(list) == 0 {
		return 0, err
	}
	var b store.Batch
	f(list, &b)
	s.removeInto(list, &b)
	return len(list), s.set.commit(&b)
}

// empty implements movable.
func (s *Schedule) empty() (bool, error) {
	first, err := s.head(1)
	return len(first) == 0, err
}

// settled implements movable.
func (s *Schedule) settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending == 0
}
