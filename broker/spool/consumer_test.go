package spool

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

type rejection struct {
	entry  Entry
	reason string
}

func rejecting(s *Spool, rejected []rejection) *Consumer {
	c := s.NewConsumer(ConsumerConfig{})
	for _, r := range rejected {
		c.Reject(r.entry, r.reason)
	}
	return c
}

// trim commits all entries up to a number.
func trim(s *Spool, through uint64, rejected ...rejection) error {
	c := rejecting(s, rejected)
	s.removing.Lock()
	check(s.walk(func(m mark) bool {
		if m.number <= through {
			c.settle(settlement{mark: m})
		}
		return m.number < through
	}))
	s.removing.Unlock()
	return c.Commit()
}

// remove commits some entries, and returns the number of new dead letters.
func remove(s *Spool, finished []Entry, rejected []rejection) (int64, error) {
	c, before := rejecting(s, rejected), s.Stats().Rejected
	c.Ack(finished...)
	err := c.Commit()
	return s.Stats().Rejected - before, err
}

// TestConsumer_Model settles entries in random order while commits fail. Each commit must leave exactly the right entries.
func TestConsumer_Model(t *testing.T) {
	for seed := range uint64(40) {
		random, d, inOrder := rand.New(rand.NewPCG(seed, 0)), newDisk(), seed%2 == 0
		_, s := open(t, d, Config{})
		fill(s, 300, 3)
		c, left := s.NewConsumer(ConsumerConfig{InOrder: inOrder}), all(s)
		settled, rejected := map[uint64]bool{}, int64(0)
		for len(left) > 0 {
			if random.IntN(3) == 0 {
				c.SeekAfter(0)
			}
			for _, e := range must(c.Lease(1+random.IntN(150), math.MaxInt)) {
				switch n := random.IntN(3 + 5*int(seed)); {
				case settled[e.Number]:
					t.Fatalf("seed %d: %s was leased after it was settled", seed, e.Message.Payload)
				case n == 0:
					continue
				case n == 1:
					c.Reject(e, "bad")
					rejected++
				}
				c.Ack(e)
				settled[e.Number] = true
			}
			if random.IntN(3) == 0 {
				d.fail(store.ErrFenced)
			}
			err, blocked := c.Commit(), false
			d.fail(nil)
			left = slices.DeleteFunc(left, func(e Entry) bool {
				blocked = blocked || inOrder && !settled[e.Number]
				return err == nil && settled[e.Number] && !blocked
			})
			if payloads(all(s)) != payloads(left) || c.Stalled() != (err != nil) {
				t.Fatalf("seed %d, error %v:\ngot  %s\nwant %s", seed, err, payloads(all(s)), payloads(left))
			}
			exact(t, s)
		}
		if x := s.Stats(); x.Rejected != rejected || x.Consumed != 300-rejected || s.DeadLetters().Stats().Entries != rejected || len(c.settled) > 0 {
			t.Errorf("seed %d: got %+v, want %d dead letters", seed, x, rejected)
		}
	}
}

func TestConsumer_DrainStopsWhileFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		_, s := open(t, d, Config{})
		fill(s, batchEntries+1, 4)
		d.fail(store.ErrFenced)
		time.AfterFunc(time.Hour, func() { d.fail(nil) })
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var sizes []int
		began := time.Now()
		s.NewConsumer(ConsumerConfig{}).Drain(ctx, func(_ context.Context, batch []Entry, _ func(Entry, string)) error {
			switch sizes = append(sizes, len(batch)); len(sizes) {
			case 1:
				return errors.New("down")
			case 3:
				stop() // this batch is still committed
			}
			return nil
		})
		if !slices.Equal(sizes, []int{batchEntries, batchEntries, 1}) || time.Since(began) < time.Hour || s.Stats().Entries != 0 {
			t.Errorf("batches of %v within %v; %+v", sizes, time.Since(began), s.Stats())
		}
	})
}

// TestConsumer_DrainCommitsRejectionsOfFailedBatch: they would otherwise pile up in memory while the target is down.
func TestConsumer_DrainCommitsRejectionsOfFailedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := open(t, newDisk(), Config{})
		fill(s, 10, 4)
		s.NewConsumer(ConsumerConfig{}).Drain(t.Context(), func(_ context.Context, batch []Entry, reject func(Entry, string)) error {
			if n := s.DeadLetters().Stats().Entries; int(n) != 10-len(batch) {
				t.Fatalf("%d dead letters, and %d entries left", n, len(batch))
			}
			reject(batch[len(batch)-1], "bad")
			return errors.New("down")
		})
		exact(t, s)
	})
}

// TestNote_KeepsOutOfTheMargin: the acknowledged message is stored all the same.
func TestNote_KeepsOutOfTheMargin(t *testing.T) {
	for free, want := range map[int64]int{1300: 0, 1900: 500} {
		set, s := open(t, newDisk(), Config{Note: func(*mqtt.Message) ([]byte, *ledger.Hold) { return make([]byte, 500), nil }})
		set.ledger.IsTenant = func(string) bool { return true }
		set.ledger.ShortDisk = func(string) (int64, int64) { return free, 1000 }
		var b store.Batch
		s.Record(time.Now(), packet.Single(&mqtt.Message{Mountpoint: "acme", Topic: "t"}), true, &b)
		check(set.commit(&b))
		if n := len(all(s)[0].Note); n != want {
			t.Errorf("with %d bytes free the note has %d, want %d", free, n, want)
		}
	}
}

// TestConsumer_DeadLettersKeepOutOfTheMargin: they wait in their spool, while acknowledged entries are removed.
func TestConsumer_DeadLettersKeepOutOfTheMargin(t *testing.T) {
	set, s := open(t, newDisk(), Config{Mountpoint: "acme"})
	for range 2 {
		check(s.Append(&mqtt.Message{Mountpoint: "acme", Topic: "t", Payload: make([]byte, 1000)}))
	}
	free := int64(1100)
	set.ledger.IsTenant = func(string) bool { return true }
	set.ledger.ShortDisk = func(string) (int64, int64) { return free, 1000 }
	c := s.NewConsumer(ConsumerConfig{Mountpoint: "acme"})
	list := must(c.Lease(2, 1<<20))
	c.Reject(list[0], "bad")
	c.Ack(list[1])
	for range 2 {
		if err := c.Commit(); !errors.Is(err, ledger.ErrDiskMargin) || !c.Stalled() || s.Stats().Entries != 1 {
			t.Errorf("got %v, and %d entries are left", err, s.Stats().Entries)
		}
	}
	free = 10_000
	if err := c.Commit(); err != nil || c.Stalled() || s.Stats().Entries != 0 || s.DeadLetters().Stats().Entries != 1 {
		t.Errorf("with room: %v, %+v", err, s.Stats())
	}
}

func TestConsumer_RetryPacesDeadLetters(t *testing.T) {
	set, s := open(t, newDisk(), Config{Mountpoint: "acme"})
	for range 2 {
		check(s.Append(&mqtt.Message{Mountpoint: "acme", Topic: "t"}))
	}
	var waits []string
	set.AwaitCommits = func(_ context.Context, mountpoint string) {
		if s.DeadLetters().Stats().Entries == 0 {
			waits = append(waits, mountpoint)
		}
	}
	c := s.NewConsumer(ConsumerConfig{Mountpoint: "acme"})
	list := must(c.Lease(2, 1<<20))
	c.Ack(list[0])
	c.Retry(t.Context(), c.Commit)
	c.Reject(list[1], "bad")
	c.Retry(t.Context(), c.Commit)
	if !slices.Equal(waits, []string{"acme"}) || s.DeadLetters().Stats().Entries != 1 {
		t.Errorf("waited for %q before the dead letter was stored, want once for acme; dead letters: %+v", waits, s.DeadLetters().Stats())
	}
}

func TestDeadLetters_CountTheirReasons(t *testing.T) {
	_, s := open(t, newDisk(), Config{Mountpoint: "acme"})
	m, reason := &mqtt.Message{Mountpoint: "acme", Topic: "t"}, strings.Repeat("x", maxReason)
	check(s.Append(m, m))
	c := s.NewConsumer(ConsumerConfig{Mountpoint: "acme"})
	c.Reject(must(c.Lease(1, 1))[0], reason)
	check(c.Commit())
	if left, dead := s.Stats().Bytes, s.DeadLetters().Stats().Bytes; left != int64(m.Size()) || dead != left+maxReason {
		t.Errorf("the spool has %d bytes, and its dead letters %d", left, dead)
	}
}

// TestConsumer_OtherMountpoint: whoever gets the name of a spool does not get the backlog of its earlier mountpoint, and none of it is lost.
func TestConsumer_OtherMountpoint(t *testing.T) {
	set, s := open(t, newDisk(), Config{})
	fill(s, 5, 1)
	own := message("own")
	own.Mountpoint = "beta"
	check(s.Append(own, message("late")))
	c, leased := s.NewConsumer(ConsumerConfig{Mountpoint: "beta", InOrder: true}), ""
	lease := func(maxBytes int64) error {
		must(set.Configure(&Config{Name: "s", Mountpoint: "beta", MaxBytes: maxBytes}))
		for c.More() {
			page, err := c.Lease(2, 1<<20)
			if err != nil {
				return err
			}
			leased += payloads(page)
		}
		return nil
	}
	if err := lease(s.Stats().Bytes); err == nil || !strings.Contains(err.Error(), "s.rejected is too full") {
		t.Errorf("without room for the reasons: %v", err)
	}
	if page, err := s.NewConsumer(ConsumerConfig{}).Lease(10, 1<<20); err == nil {
		t.Errorf("a consumer for the earlier mountpoint has got %q", payloads(page))
	}
	check(lease(1 << 20))
	if leased != "own" || payloads(all(s)) != "own" || payloads(all(s.dead)) != "0 1 2 3 4 late" {
		t.Errorf("leased %q; the spool has %q, and the dead letters %q", leased, payloads(all(s)), payloads(all(s.dead)))
	}
	exact(t, s)
}

// largestCommit is a store that notes the size of its largest batch.
type largestCommit struct {
	store.Store
	largest atomic.Int64
}

func (s *largestCommit) Commit(b *store.Batch, done func(error)) {
	if size := int64(b.Size()); size > s.largest.Load() {
		s.largest.Store(size)
	}
	s.Store.Commit(b, done)
}

// TestConsumer_CommitsDeadLettersInPages: one commit for all would need several times their size in memory.
func TestConsumer_CommitsDeadLettersInPages(t *testing.T) {
	for _, inOrder := range []bool{false, true} {
		d := &largestCommit{Store: newDisk()}
		_, s := open(t, d, Config{})
		for range 11 {
			fill(s, 1, pageBytes/3)
		}
		c, entries := s.NewConsumer(ConsumerConfig{InOrder: inOrder}), all(s)
		for _, e := range entries[1:] {
			c.Reject(e, "bad")
		}
		check(c.Commit()) // in order, all wait for the first
		c.Ack(entries[0])
		check(c.Commit())
		if stats := s.Stats(); d.largest.Load() > 2*pageBytes || stats.Rejected != 10 || stats.Entries != 0 {
			t.Errorf("in order: %v: a commit of %d bytes, %+v", inOrder, d.largest.Load(), stats)
		}
	}
}
