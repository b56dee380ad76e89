package spool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

// ConsumerConfig describes a Consumer. The zero value is valid for the default mountpoint.
type ConsumerConfig struct {
	// Mountpoint is the only one whose messages Lease returns. It must be Config.Mountpoint, as the caller has configured it: an old
	// consumer may still run when the spool has got another one. AnyMountpoint is for a caller that checks each message itself.
	Mountpoint    string
	AnyMountpoint bool
	// InOrder keeps a settled entry in the spool until all earlier ones are settled, so dead letters keep their order.
	InOrder bool
	// MaxPause limits the pause of Retry, which doubles from 100 ms; 0 = 5 s.
	MaxPause time.Duration
	// OnFailure, if set, gets the errors of Retry. first is set for the first one of a call.
	OnFailure func(err error, first bool)
}

// Consumer takes the entries out of a spool, at least once:
//
//	waiting ---Lease---> leased --Ack or Reject--> settled --Commit--> deleted, or a dead letter
//	        <-SeekAfter-
//
// Only Commit is stored. The next Consumer of the spool, perhaps on another machine, gets all other entries again. Use one at a
// time for a spool. It has no goroutine, and need not be closed. Safe for concurrent use.
type Consumer struct {
	spool  *Spool
	config ConsumerConfig

	committing sync.Mutex // held during Commit

	// mu is held while Lease reads, so that an entry that is being removed is either absent or still in settled.
	mu      tenancy.Semaphore
	cursor  uint64       // Lease continues after this number
	settled []settlement // by number
	failing bool         // the last Commit has failed
}

// settlement is an entry that is to be removed.
type settlement struct {
	mark
	letter    *Entry // nil unless it is rejected
	submitted bool   // a Commit has included it
}

// NewConsumer returns a consumer that begins with the oldest entry.
func (s *Spool) NewConsumer(config ConsumerConfig) *Consumer {
	return &Consumer{spool: s, config: config, mu: make(tenancy.Semaphore, 1)}
}

// Spool returns the spool of the consumer.
func (c *Consumer) Spool() *Spool { return c.spool }

// Lease returns the next entries that are not settled, within the limits of Spool.Read. It may block for the disk, and does not wait for
// new entries. Entries of another mountpoint become dead letters instead, a page for each call, so it may return none although More is
// true. An error is one of the store, or says that there is no room for these, or that the spool has another mountpoint now.
func (c *Consumer) Lease(limit, maxBytes int) ([]Entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		page, err := c.spool.Read(c.cursor, limit, maxBytes)
		if len(page) == 0 {
			return nil, err
		}
		last := page[len(page)-1].Number
		open := slices.DeleteFunc(page, func(e Entry) bool {
			_, settled := c.findLocked(e.Number)
			return settled
		})
		if page, err = c.rejectForeign(open); err != nil {
			return nil, err
		}
		c.cursor = last
		if len(open) > 0 {
			return page, nil
		}
	}
}

// rejectForeign commits the entries of other mountpoints as dead letters, and returns the rest of the page. They are from a time when
// the spool had another Config.Mountpoint. There may be a whole backlog of them, so they displace no dead letter.
func (c *Consumer) rejectForeign(page []Entry) ([]Entry, error) {
	const reason = "it belongs to another mountpoint"
	s := c.spool
	foreign := func(e Entry) bool { return !c.config.AnyMountpoint && e.Message.Mountpoint != c.config.Mountpoint }
	var bytes int64
	for _, e := range page {
		if foreign(e) {
			bytes += e.size() + int64(len(reason))
		}
	}
	if bytes == 0 {
		return page, nil
	}
	if now := s.mountpoint.Load(); now == nil || *now != c.config.Mountpoint || s.dead == nil { // they are for the next consumer
		return nil, fmt.Errorf("spool %s is not configured for the mountpoint %q", s.name, c.config.Mountpoint)
	}
	if dead := s.dead.Stats(); dead.Bytes+bytes > dead.MaxBytes {
		return nil, fmt.Errorf("spool %s has messages of another mountpoint, and %s is too full for them: restore the mountpoint, "+
			"raise max_bytes, or purge the dead letters", s.name, s.dead.name)
	}
	apart := s.NewConsumer(ConsumerConfig{}) // they do not wait for earlier entries of c
	for _, e := range page {
		if foreign(e) {
			apart.Reject(e, reason)
		}
	}
	return slices.DeleteFunc(page, foreign), apart.Commit()
}

// findLocked returns the index that an entry has in settled, or would have.
func (c *Consumer) findLocked(number uint64) (i int, found bool) {
	if n := len(c.settled); n == 0 || c.settled[n-1].number < number {
		return n, false
	}
	return slices.BinarySearchFunc(c.settled, number, func(x settlement, n uint64) int { return cmp.Compare(x.number, n) })
}

// SeekAfter makes Lease continue after an Entry.Number. SeekAfter(0) thus ends all leases.
func (c *Consumer) SeekAfter(after uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cursor = after
}

func (c *Consumer) position() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cursor
}

// More reports whether Lease may have entries.
func (c *Consumer) More() bool {
	removed, newest := c.spool.bounds()
	return newest > max(removed, c.position())
}

// Wait returns nil once Lease may have entries, or the error of ctx.
func (c *Consumer) Wait(ctx context.Context) error { return c.spool.Wait(ctx, c.position()) }

// Reread returns a leased entry of which the caller has kept only the number, or nil if it was purged or dropped. An error is one of the store.
func (c *Consumer) Reread(number uint64) (*Entry, error) {
	if removed, _ := c.spool.bounds(); number <= removed {
		return nil, nil
	}
	page, err := c.spool.page(number-1, number, 1, 1)
	if len(page) == 0 {
		return nil, err
	}
	return &page[0], nil
}

// Ack settles leased entries as done. Until they are committed, further calls of Ack and Reject for them are ignored. Afterwards
// there must be none.
func (c *Consumer) Ack(entries ...Entry) {
	for i := range entries {
		c.settle(settlement{mark: entries[i].mark()})
	}
}

// Reject is Ack for an entry that becomes a dead letter. Operators see the first 1024 bytes of the reason.
func (c *Consumer) Reject(e Entry, reason string) {
	stored := e.mark()
	e.Reason = strings.Clone(reason[:min(len(reason), maxReason)])
	c.Spool().traceDrop(e.Message, "dead_letter")
	c.settle(settlement{mark: stored, letter: &e})
}

// LetterFits reports whether Reject would displace no other dead letter. A caller that rejects entries in bulk should wait otherwise.
func (c *Consumer) LetterFits(e Entry, reason string) bool {
	c.mu.Lock()
	var used int64
	for _, x := range c.settled { // first, so that a concurrent commit counts twice rather than not at all
		if x.letter != nil {
			used += x.letter.size()
		}
	}
	c.mu.Unlock()
	dead := c.spool.dead.Stats()
	used += dead.Bytes
	return used == 0 || used+e.size()+int64(len(reason)) <= dead.MaxBytes
}

func (c *Consumer) settle(x settlement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, found := c.findLocked(x.number); !found {
		c.settled = slices.Insert(c.settled, i, x)
	}
}

// Commit removes the settled entries and stores the rejected ones as dead letters, each atomically. It waits for the disk, and works
// if that is nearly full. Only a tenant's many dead letters then stay settled, with an error. Entries that were purged, dropped or
// moved meanwhile are ignored.
//
// After an error, such as store.ErrFenced, the entries stay settled. Another machine may have continued with the spool, so the
// caller must deliver no further entries until a repeated call succeeds.
func (c *Consumer) Commit() error {
	c.committing.Lock()
	defer c.committing.Unlock()
	for from := uint64(0); ; {
		next, err := c.commitPage(from)
		if next == 0 {
			return err
		}
		from = next
	}
}

// commitPage is Commit from an Entry.Number on, up to a page of dead letters: the store needs several times the size of a commit in memory.
// next is the number at which the following page begins, or 0 if there is none or the commit has failed.
func (c *Consumer) commitPage(from uint64) (next uint64, err error) {
	c.mu.Lock()
	noRoom, room := c.spool.roomForLetters(c.settled), int64(pageBytes)
	var list []settlement
	for i := range c.settled {
		x := &c.settled[i]
		if room <= 0 && next == 0 {
			next = x.number
		}
		x.submitted = x.number >= from && next == 0 && (x.letter == nil || noRoom == nil)
		if !x.submitted {
			continue
		}
		list = append(list, *x)
		if x.letter != nil {
			room -= x.letter.size()
		}
	}
	c.mu.Unlock()
	if len(list) == 0 && noRoom == nil {
		return 0, nil
	}

	s := c.spool
	s.removing.Lock()
	removed, letters, err := s.removeSettled(list, c.config.InOrder, &store.Batch{})
	s.removing.Unlock()
	s.count(Counters{Consumed: int64(removed - letters), Rejected: int64(letters)})

	c.mu.Lock()
	defer c.mu.Unlock()
	c.failing = err != nil || noRoom != nil
	if err != nil {
		return 0, fmt.Errorf("finished messages cannot be removed: %w", err)
	}
	through, _ := s.bounds()
	c.settled = slices.DeleteFunc(c.settled, func(x settlement) bool { return x.number <= through || x.submitted && !c.config.InOrder })
	return next, noRoom
}

// roomForLetters returns an error if the dead letters among settled entries would use the margin of the disk.
func (s *Spool) roomForLetters(settled []settlement) error {
	var mountpoint string
	var bytes int64
	for _, x := range settled {
		if x.letter != nil {
			mountpoint, bytes = x.letter.Message.Mountpoint, bytes+x.letter.size()
		}
	}
	if bytes == 0 || s.dead == nil {
		return nil
	}
	if err := s.set.ledger.CheckMove(mountpoint, s.dead.Stats().Bytes, bytes); err != nil {
		return fmt.Errorf("rejected messages wait to become dead letters: %w", err)
	}
	return nil
}

// maxUncommitted is the number of settled entries at which a consumer is stalled.
const maxUncommitted = 4096

// Stalled reports whether Commit fails or is far behind, as on a machine that is cut off. A caller that does not wait for
// Commit must then deliver no further entries.
func (c *Consumer) Stalled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failing || len(c.settled) >= maxUncommitted
}

// Fail counts a failed attempt, and keeps the reason as the spool's last error. Leases stay.
func (c *Consumer) Fail(reason string) {
	c.spool.count(Counters{Failed: 1})
	c.spool.lastError.Record(reason)
}

// Retry calls attempt until it succeeds, with growing pauses, and passes each error to Fail. It reports whether ctx still lasts.
// The first call is made even if ctx has ended, so Retry(ctx, c.Commit) stores the progress of a consumer that stops.
//
// Dead letters are written a second time. While there are any to commit, each attempt waits for Set.AwaitCommits.
func (c *Consumer) Retry(ctx context.Context, attempt func() error) bool {
	var backoff retry.Backoff
	for {
		if await := c.spool.set.AwaitCommits; await != nil {
			if letter := c.pendingLetter(); letter != nil {
				await(ctx, letter.Message.Mountpoint)
			}
		}
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return ctx.Err() == nil
		}
		c.Fail(err.Error())
		if c.config.OnFailure != nil {
			c.config.OnFailure(err, !backoff.Failing())
		}
		if !retry.Sleep(ctx, backoff.Next(100*time.Millisecond, cmp.Or(c.config.MaxPause, 5*time.Second))) {
			return false
		}
	}
}

// pendingLetter returns a rejected entry that is not committed yet, or nil.
func (c *Consumer) pendingLetter() *Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.settled {
		if letter := c.settled[i].letter; letter != nil {
			return letter
		}
	}
	return nil
}

// Handler delivers a batch, oldest entry first, and must return soon after ctx ends. If it returns nil, the entries are acknowledged,
// except those that it has passed to reject. After an error, those others are offered again. It must not change the batch.
type Handler func(ctx context.Context, batch []Entry, reject func(e Entry, reason string)) error

// Limits of the batch of a Handler.
const batchEntries, batchBytes = 1000, 512 << 10

// Drain passes batches of up to 1000 entries or about 512 kB to h until the spool is empty, and commits each. It retries
// all errors, and reports whether ctx still lasts.
func (c *Consumer) Drain(ctx context.Context, h Handler) bool {
	attempt := func() error {
		batch, err := c.Lease(batchEntries, batchBytes)
		if len(batch) == 0 {
			return err
		}
		if err := h(ctx, batch, c.Reject); err != nil {
			c.Retry(ctx, c.Commit) // rejected entries would otherwise pile up in memory
			c.SeekAfter(0)
			return err
		}
		c.Ack(batch...)
		return nil
	}
	for ctx.Err() == nil && c.More() {
		c.Retry(ctx, attempt)
		c.Retry(ctx, c.Commit)
	}
	return ctx.Err() == nil
}
