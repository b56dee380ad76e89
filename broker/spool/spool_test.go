package spool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// disk is a store that counts its work, and can be made to fail.
type disk struct {
	store.Store
	mu      sync.Mutex
	err     error
	read    int
	commits int
	kinds   map[store.OpKind]int
}

func newDisk() *disk { return &disk{Store: memstore.New(), kinds: map[store.OpKind]int{}} }

func (d *disk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

func (d *disk) Refuses(bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

func (d *disk) Commit(b *store.Batch, done func(error)) {
	if err := d.Refuses(true); err != nil {
		done(err)
		return
	}
	d.mu.Lock()
	d.commits++
	for i := range b.Ops {
		d.kinds[b.Ops[i].Kind]++
	}
	d.mu.Unlock()
	d.Store.Commit(b, done)
}

func (d *disk) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	return d.Store.Queue(key, after, func(e store.Entry) bool {
		d.mu.Lock()
		d.read++
		d.mu.Unlock()
		return f(e)
	})
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func open(t testing.TB, st store.Store, c Config) (*Set, *Spool) {
	set := must(Open(st, new(ledger.Ledger), "node", func() {}))
	t.Cleanup(set.Close)
	c.Name = "s"
	return set, must(set.Configure(&c))
}

func message(payload string) *mqtt.Message {
	return &mqtt.Message{Topic: "t", Payload: []byte(payload), QoS: mqtt.AtLeastOnce}
}

// record returns a batch that appends a message.
func record(s *Spool, now time.Time, payload string, acked bool) *store.Batch {
	b := &store.Batch{}
	s.Record(now, packet.Single(message(payload)), acked, b)
	return b
}

func fill(s *Spool, n, size int) {
	list := make([]*mqtt.Message, n)
	for i := range list {
		list[i] = message(fmt.Sprintf("%0*d", size, i))
	}
	check(s.Append(list...))
}

func all(s *Spool) []Entry { return must(s.Read(0, 1<<30, 1<<30)) }

func payloads(entries []Entry) string {
	var list []string
	for _, e := range entries {
		list = append(list, string(e.Message.Payload))
	}
	return strings.Join(list, " ")
}

// exact checks that the statistics are those of the entries.
func exact(t *testing.T, s *Spool) {
	t.Helper()
	var want Stats
	for _, e := range all(s) {
		if want.Entries == 0 {
			want.Oldest = e.Time()
		}
		want.Entries, want.Bytes = want.Entries+1, want.Bytes+e.size()
	}
	if s.settled() && s.pool.Used() != want.Bytes {
		t.Errorf("the ledger has %d bytes, want %d", s.pool.Used(), want.Bytes)
	}
	if got := s.Stats(); got.Entries != want.Entries || got.Bytes != want.Bytes || !got.Oldest.Equal(want.Oldest) {
		t.Errorf("statistics %+v, but the entries have %+v", got, want)
	}
}

func TestRead_StopsAtAnEntryThatIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set, s := open(t, newDisk(), Config{})
		seventh, eighth := record(s, time.Now(), "7", true), record(s, time.Now(), "8", true)
		failed, tenth := record(s, time.Now(), "9", false), record(s, time.Now(), "10", true)
		check(errors.Join(set.commit(eighth), set.commit(tenth), trim(s, 1<<63)))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := all(s); len(got) > 0 || s.Wait(ctx, 0) == nil {
			t.Fatalf("a reader has passed a pending entry: %q", payloads(got))
		}
		go func() { check(set.commit(seventh)) }()
		check(s.Wait(t.Context(), 0))
		if got := payloads(all(s)); got != "7 8" {
			t.Errorf("got %q", got)
		}
		failed.Discard(store.ErrFull)
		if got := payloads(all(s)); got != "7 8 10" || s.Stats().DroppedStore != 1 {
			t.Errorf("after a failed commit: %q, %+v", got, s.Stats())
		}
		exact(t, s)
	})
}

func TestNumbers_ContinueWhenTheClockIsBehind(t *testing.T) {
	d, now := newDisk(), time.Now()
	set, s := open(t, d, Config{})
	check(set.commit(record(s, now.Add(time.Hour), "ahead", true)))
	first := all(s)[0]
	check(trim(s, first.Number))

	set, s = open(t, d, Config{}) // on another machine, and empty
	check(set.commit(record(s, now, "behind", true)))
	check(set.commit(record(s, now.Add(-time.Hour), "set back", true)))
	got := must(s.Read(first.Number, 10, 1<<20))
	if len(got) != 2 || !got[0].Time().Equal(now) || !got[1].Time().Equal(now.Add(-time.Hour)) ||
		got[0].ID.Origin == first.ID.Origin || got[0].ID.Origin == got[1].ID.Origin {
		t.Errorf("after %+v: %+v", first, got)
	}
}

func TestRead_SeeksByTime(t *testing.T) {
	set, s := open(t, newDisk(), Config{})
	now := time.Now()
	for i := range 5 {
		check(set.commit(record(s, now.Add(time.Duration(i)*time.Second), fmt.Sprint(i), true)))
	}
	if got := payloads(must(s.Read(uint64(now.Add(1500*time.Millisecond).UnixNano()), 2, 1<<20))); got != "2 3" {
		t.Errorf("got %q", got)
	}
	if got := payloads(must(s.Read(0, 10, 1))); got != "0" {
		t.Errorf("with a limit of one byte: %q", got)
	}
}

func TestTrim_DeadLettersKeepTheirIDs(t *testing.T) {
	st := must(pebblestore.Open("store", pebblestore.Options{FS: vfs.NewMem()}))
	t.Cleanup(func() { check(st.Close()) })
	_, s := open(t, st, Config{})
	fill(s, 200, 3)
	page := must(s.Read(0, 150, 1<<20))
	bad := rejection{page[7], "no such column"}
	check(errors.Join(trim(s, page[99].Number, bad), trim(s, page[99].Number, bad)))

	_, s = open(t, st, Config{})
	dead := all(s.DeadLetters())
	if len(dead) != 1 || dead[0].ID != bad.entry.ID || dead[0].Reason != bad.reason || all(s)[0].ID != page[100].ID {
		t.Fatalf("dead letters after a restart: %+v", dead)
	}
	if n := must(s.Retry(t.Context())); n != 1 || len(all(s.DeadLetters())) != 0 {
		t.Errorf("%d retried", n)
	}
	if last := all(s)[100]; last.ID != bad.entry.ID || last.Reason != "" || string(last.Message.Payload) != "007" {
		t.Errorf("the retried entry is %+v", last)
	}
	exact(t, s)
	exact(t, s.DeadLetters())
	if n := must(s.Purge(t.Context())); n != 101 {
		t.Errorf("%d purged", n)
	}
	exact(t, s)
}

func TestTrim_OfMoreThanWasRead(t *testing.T) {
	_, s := open(t, newDisk(), Config{})
	fill(s, maxMarks+10, 1)
	list := all(s)
	check(trim(s, list[maxMarks+4].Number, rejection{list[1], "a"}, rejection{list[maxMarks+2], "b"}))
	if got := s.Stats().Entries; got != 5 || s.DeadLetters().Stats().Entries != 2 {
		t.Errorf("%d entries are left", got)
	}
	exact(t, s)
}

func TestTrim_FailsOnAFencedStore(t *testing.T) {
	d := newDisk()
	_, s := open(t, d, Config{})
	fill(s, 3, 1)
	page := all(s)
	d.fail(store.ErrFenced)
	if err := trim(s, page[1].Number, rejection{page[0], "bad"}); !errors.Is(err, store.ErrFenced) {
		t.Errorf("got %v", err)
	}
	if got := payloads(all(s)); got != "0 1 2" || s.DeadLetters().Stats().Entries != 0 {
		t.Errorf("got %q", got)
	}
}

func TestTrim_RemovesRanges(t *testing.T) {
	d := newDisk()
	_, s := open(t, d, Config{})
	fill(s, 300, 1)
	check(trim(s, all(s)[199].Number))
	if d.kinds[store.Complete] != 0 || d.kinds[store.Trim] != 1 || len(all(s)) != 100 {
		t.Errorf("operations: %v", d.kinds)
	}
}

func TestFull_RefusesOrDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set, s := open(t, newDisk(), Config{MaxBytes: 3 * int64(message("0").Size())})
		fill(s, 3, 1)
		if err := s.Append(message("x")); !errors.Is(err, ErrFull) || !errors.Is(err, store.ErrFull) {
			t.Errorf("got %v", err)
		}
		if b := record(s, time.Now(), "x", false); !b.Empty() || s.Stats().DroppedFull != 1 {
			t.Errorf("a message without an acknowledgement: %+v", s.Stats())
		}
		must(set.Configure(&Config{Name: "s", MaxBytes: s.Stats().MaxBytes, DropOldest: true}))
		check(s.Append(message("3"), message("4")))
		synctest.Wait()
		if got := payloads(all(s)); got != "2 3 4" || s.Stats().DroppedOldest != 2 {
			t.Errorf("with drop_oldest: %q, %+v", got, s.Stats())
		}
		exact(t, s)
	})
}

func TestOpen_ReadsOnlyTheEndOfABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		_, s := open(t, d, Config{})
		for range 50 {
			fill(s, 10, 100<<10)
			synctest.Wait()
		}
		d.read = 0
		_, s = open(t, d, Config{})
		if d.read > checkpointBytes/(100<<10)+1 {
			t.Errorf("a start has read %d of 500 entries", d.read)
		}
		exact(t, s)
	})
}

func TestRead_AfterRepairHasGivenUpEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		set, s := open(t, d, Config{})
		fill(s, 4, 1)
		list := all(s)
		check(trim(s, list[0].Number))
		var b store.Batch
		s.complete(list[2].Number, &b)
		s.complete(list[3].Number, &b)
		check(set.commit(&b))

		_, s = open(t, d, Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for rounds := 0; s.Wait(ctx, 0) == nil; rounds++ {
			if page := all(s); len(page) > 0 {
				check(trim(s, page[len(page)-1].Number))
			}
			if rounds > 2 {
				t.Fatal("the consumer spins")
			}
		}
		exact(t, s)
	})
}

func TestConcurrent_EachEntryOnceAndInOrder(t *testing.T) {
	st := must(pebblestore.Open("store", pebblestore.Options{FS: vfs.NewMem()}))
	t.Cleanup(func() { check(st.Close()) })
	set, s := open(t, st, Config{})
	const publishers, each = 4, 500
	var work sync.WaitGroup
	for p := range publishers {
		work.Go(func() {
			for i := range each {
				check(set.commit(record(s, time.Now(), fmt.Sprint(p, " ", i), true)))
			}
		})
	}
	var next [publishers]int
	for after, n := uint64(0), 0; n < publishers*each; {
		check(s.Wait(t.Context(), after))
		for _, e := range must(s.Read(after, 100, 1<<20)) {
			var p, i int
			must(fmt.Sscan(string(e.Message.Payload), &p, &i))
			if i != next[p] {
				t.Errorf("publisher %d: got %d, want %d", p, i, next[p])
			}
			after, n, next[p] = e.Number, n+1, i+1
		}
		check(trim(s, after))
	}
	work.Wait()
	exact(t, s)
}

// receive imports a parcel of another set.
func receive(s *Set, p *Parcel) error { return s.Import(p.Target, p.Entries, false, &store.Batch{}) }

// TestMove_KeepsOutOfTheMargin: the sender learns that before it makes a parcel.
func TestMove_KeepsOutOfTheMargin(t *testing.T) {
	set, _ := open(t, newDisk(), Config{})
	for free, declined := range map[int64]bool{1200: true, 1300: false} {
		set.ledger.ShortDisk = func(string) (int64, int64) { return free, 1000 }
		if err := set.Accepts("", true); errors.Is(err, ErrDeclined) != declined {
			t.Errorf("with %d bytes free: %v", free, err)
		}
	}
}

func TestMove_SurvivesARestartAtEachStep(t *testing.T) {
	from, to := newDisk(), newDisk()
	a, s := open(t, from, Config{})
	fill(s, pageEntries+5, 1)
	want := all(s)
	check(trim(s, want[0].Number, rejection{want[0], "bad"}))
	small := Config{MaxBytes: 1000} // room for the dead letter, but not for the entries
	b, _ := open(t, to, small)
	address := must(a.Export(Address{To: 2, Transfer: 3, Number: 4})).Address

	a, s = open(t, from, Config{})
	if list := a.Parcels(); len(list) != 1 || list[0].Address != address || s.Stats().Entries != 4 {
		t.Fatalf("after a restart: %d parcels, %+v", len(list), s.Stats())
	}
	check(receive(b, a.Parcels()[0]))

	a, s = open(t, from, Config{})
	b, arrived := open(t, to, small)
	check(a.Delivered(a.Parcels()[0]))
	late := record(s, time.Now(), "late", true)
	a.Seal(true)
	if err := a.commit(record(s, time.Now(), "too late", true)); !errors.Is(err, ErrLeaving) || !errors.Is(s.Refuses(nil), ErrLeaving) {
		t.Errorf("a sealed spool: %v", err)
	}
	for {
		empty, final, err := a.Empty()
		if check(err); final {
			break
		} else if empty {
			check(a.commit(late))
		}
		p := must(a.Export(address))
		check(errors.Join(receive(b, p), a.Delivered(p)))
	}
	got := all(arrived)
	if !slices.EqualFunc(got[:len(got)-1], want[1:], func(x, y Entry) bool { return x.ID == y.ID }) || payloads(got[len(got)-1:]) != "late" {
		t.Errorf("%d entries have arrived, want %d", len(got), len(want))
	}
	if dead := all(arrived.DeadLetters()); len(dead) != 1 || dead[0].Reason != "bad" || dead[0].ID != want[0].ID {
		t.Errorf("dead letters: %+v", dead)
	}
	exact(t, arrived)
	exact(t, s)
}

func TestMove_ADeclinedParcelComesBack(t *testing.T) {
	full := newDisk()
	a, s := open(t, newDisk(), Config{})
	b, _ := open(t, full, Config{})
	fill(s, 3, 1)
	p := must(a.Export(Address{To: 2}))
	full.fail(store.ErrFull)
	if err := receive(b, p); !errors.Is(err, ErrDeclined) {
		t.Errorf("a full disk: %v", err)
	}
	full.fail(nil)
	if b.Seal(true); !errors.Is(receive(b, p), ErrDeclined) || !errors.Is(b.Accepts("", true), ErrDeclined) {
		t.Error("a sealed set does not decline")
	}
	check(a.TakeBack(p))
	if got := payloads(all(s)); got != "0 1 2" || len(a.Parcels()) != 0 {
		t.Errorf("got %q", got)
	}
}

func TestMove_ForwardedParcelKeepsTheLimits(t *testing.T) {
	from, source := open(t, newDisk(), Config{})
	to, target := open(t, newDisk(), Config{MaxEntries: 1})
	fill(source, batchEntries+1, 1)
	first, second := must(source.Export(Address{Transfer: 1}, Forwarded("s"))), must(source.Export(Address{Transfer: 2}, Forwarded("s")))
	if entries, _ := from.Backlog(); entries != batchEntries+1 || source.Stats().Entries != 0 {
		t.Errorf("the backlog has %d entries, and the spool %+v", entries, source.Stats())
	}
	check(receive(to, first))
	for _, err := range []error{to.Accepts(second.Target, false), receive(to, second)} {
		if !errors.Is(err, ErrFull) || errors.Is(err, ErrDeclined) {
			t.Errorf("a full spool: %v", err)
		}
	}
	check(to.Import(second.Target, second.Entries, true, &store.Batch{}))
	if got := target.Stats().Entries; got != batchEntries+1 {
		t.Errorf("%d entries have arrived", got)
	}
	exact(t, source)
	exact(t, target)
}

// TestMove_ParcelOfAnEarlierVersion: the name of its record has no transfer, and a random ID stands in the place of the number.
func TestMove_ParcelOfAnEarlierVersion(t *testing.T) {
	st := newDisk()
	set, _ := open(t, st, Config{})
	var b store.Batch
	b.PinRecord(parcelRecord, AppendEntries(append(make([]byte, 16), kindSpool, 1, 's'), []Entry{{Number: 1, Message: message("old")}}))
	check(set.commit(&b))
	set, s := open(t, st, Config{})
	check(set.TakeBack(set.Parcels()[0]))
	if set, _ = open(t, st, Config{}); payloads(all(s)) != "old" || len(set.Parcels()) != 0 {
		t.Errorf("got %q, and %d parcels remain", payloads(all(s)), len(set.Parcels()))
	}
}

// TestSchedule_KeepsWhatItHasAccepted: a reload lowers the longest delay between Refuses and Record. A failure of the batch would make
// the publisher repeat its other messages, which are committed.
func TestSchedule_KeepsWhatItHasAccepted(t *testing.T) {
	set, _ := open(t, newDisk(), Config{})
	config := ScheduleConfig{Name: "delayed", Prefix: "$d/", Due: func(now time.Time, _ string) (time.Time, error) { return now, nil }}
	accept := func(*mqtt.Message) error { return nil }
	s, m := must(set.ConfigureSchedule(config, accept)), &mqtt.Message{Topic: "$d/1/a", QoS: mqtt.ExactlyOnce}
	check(s.Refuses(m))
	config.CheckDelay = func(time.Duration) error { return errors.New("too long") }
	must(set.ConfigureSchedule(config, accept))
	var b store.Batch
	s.Record(time.Now(), packet.Single(m), true, &b)
	if err := set.commit(&b); err != nil || s.Stats().Entries != 1 || s.Refuses(m) == nil {
		t.Errorf("commit: %v, %+v; the next message: %v", err, s.Stats(), s.Refuses(m))
	}
}

// TestMove_MountpointsTakeTurns: whatever the number and sizes of a tenant's spools, another tenant waits for one parcel.
func TestMove_MountpointsTakeTurns(t *testing.T) {
	set := must(Open(newDisk(), new(ledger.Ledger), "node", func() {}))
	defer set.Close()
	for name, entries := range map[string]int{"acme.huge": 3 * pageEntries, "acme.large": 2 * pageEntries, "acme.tiny": 1, "beta.jobs": 30, "beta.sink": 30} {
		fill(must(set.Configure(&Config{Name: name, Mountpoint: name[:4]})), entries, 1)
	}
	var order []string
	for range 5 {
		p := must(set.Export(Address{To: 2}))
		order = append(order, p.Target.Name())
		check(set.Delivered(p))
	}
	if want := []string{"acme.huge", "beta.jobs", "acme.large", "beta.sink", "acme.tiny"}; !slices.Equal(order, want) {
		t.Errorf("got %q", order)
	}
}
