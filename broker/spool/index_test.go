package spool

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// TestSchedule_SearchInMountpoint: a search finds all entries of its mountpoint, also after a restart. It reads no others.
func TestSchedule_SearchInMountpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, counts := newDisk(), map[string]int{"few": 50, "many": 3 * fewEntries, "": 10}
		config := ScheduleConfig{Name: "delayed", Prefix: "$d/",
			Due: func(now time.Time, _ string) (time.Time, error) { return now.Add(rand.N(time.Hour)), nil }}
		start := func() (*Set, *Schedule) {
			set, _ := open(t, d, Config{})
			s := must(set.ConfigureSchedule(config, func(*mqtt.Message) error { return nil }))
			synctest.Wait()
			return set, s
		}
		set, s := start()
		var b store.Batch
		for mountpoint, n := range counts {
			for range n {
				s.Record(time.Now(), packet.Single(&mqtt.Message{Mountpoint: mountpoint, Topic: "$d/1/a"}), true, &b)
			}
		}
		check(set.commit(&b))
		for range 2 {
			for mountpoint, want := range counts {
				own, others := 0, 0
				check(s.Each(mountpoint, func(e Entry) bool {
					if e.Message.Mountpoint == mountpoint {
						own++
					} else {
						others++
					}
					return true
				}))
				if own != want || mountpoint != "" && others > 0 {
					t.Errorf("%q: found %d of %d entries, and %d of others", mountpoint, own, want, others)
				}
			}
			set.Close()
			set, s = start()
		}
		d.commits = 0
		for mountpoint, want := range counts {
			if n := must(s.Delete(t.Context(), mountpoint, func(e *Entry) bool { return e.Message.Mountpoint == mountpoint })); n != want {
				t.Errorf("%q: deleted %d of %d entries", mountpoint, n, want)
			}
		}
		if len(s.indexes) > 0 || d.commits > 10 {
			t.Errorf("%d indexes are left after %d commits", len(s.indexes), d.commits)
		}
	})
}

func TestSchedule_SpansAreBounded(t *testing.T) {
	s := &Schedule{loaded: true, memory: new(ledger.Ledger).Pool(ledger.Budget{})}
	const count = 2*searchSpans + 1
	for i := range uint64(count) {
		s.toggleLocked("acme", 10*(i+1))
	}
	spans, covered := s.spansOf("acme"), uint64(0)
	for _, x := range spans {
		covered += x.through/10 - x.after/10
	}
	if len(spans) > searchSpans || covered != count {
		t.Errorf("%d spans cover %d of %d entries", len(spans), covered, count)
	}
}

// slowReads is a store that takes a second for each page that it reads.
type slowReads struct{ store.Store }

func (s slowReads) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	n := 0
	inbound, err := s.Store.Queue(key, after, func(e store.Entry) bool { n++; return f(e) })
	if n > pageEntries {
		timetest.Sleep(time.Second)
	}
	return inbound, err
}

// TestDispatch_FewOvertakeMany: a mountpoint does not wait until all due entries of another one are found.
func TestDispatch_FewOvertakeMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set, _ := open(t, slowReads{newDisk()}, Config{})
		config := ScheduleConfig{Name: "delayed", Prefix: "$d/", Due: func(now time.Time, _ string) (time.Time, error) { return now, nil }}
		s := must(set.ConfigureSchedule(config, func(*mqtt.Message) error { return nil }))
		synctest.Wait()
		var b store.Batch
		add := func(mountpoint, payload string) {
			s.Record(time.Now(), packet.Single(&mqtt.Message{Mountpoint: mountpoint, Topic: "$d/0/a", Payload: []byte(payload)}), true, &b)
		}
		for i := range 6 * pageEntries {
			add("many", "")
			if i%pageEntries == pageEntries-1 {
				add("few", fmt.Sprint(i/pageEntries))
			}
		}
		check(set.commit(&b))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, got := time.Now(), ""
		s.Dispatch(ctx, func(l *Lane) error {
			return l.Release(time.Now(), func(Entry) Verdict { return Verdict{} }, func(due []Entry, b *store.Batch) error {
				for _, e := range due {
					got += string(e.Message.Payload)
				}
				if l.Mountpoint == "few" && time.Since(began) > 2*time.Second {
					t.Errorf("released after %v", time.Since(began))
				}
				return set.commit(b)
			})
		}, func(_ string, err error) { t.Error(err) })
		if got != "012345" || s.Stats().Entries != 0 {
			t.Errorf("released %q, and %d entries are left", got, s.Stats().Entries)
		}
	})
}

// slowEntries is a store that takes a millisecond for each entry that it reads.
type slowEntries struct{ store.Store }

func (s slowEntries) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	return s.Store.Queue(key, after, func(e store.Entry) bool {
		defer timetest.Sleep(time.Millisecond)
		return f(e)
	})
}

// TestSchedule_ExcessAfterAStart counts against the large tenant, although the entries of the small one are counted last.
func TestSchedule_ExcessAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		of := func(mountpoint string) *mqtt.Message { return &mqtt.Message{Mountpoint: mountpoint, Topic: "$d/1/a"} }
		start := func() (*Set, *Schedule) {
			set := must(Open(slowEntries{d}, &ledger.Ledger{IsTenant: func(string) bool { return true }}, "node", func() {}))
			config := ScheduleConfig{Name: "delayed", Prefix: "$d/", MaxBytes: 1000 * int64(of("acme").Size()),
				Due: func(now time.Time, _ string) (time.Time, error) { return now.Add(time.Hour), nil }}
			return set, must(set.ConfigureSchedule(config, func(*mqtt.Message) error { return nil }))
		}
		set, s := start()
		var b store.Batch
		for _, mountpoint := range slices.Concat(slices.Repeat([]string{"acme"}, 1200), slices.Repeat([]string{"beta"}, 150)) {
			s.Record(time.Now(), packet.Single(of(mountpoint)), true, &b)
		}
		check(set.commit(&b))
		set.Close()
		set, s = start()
		defer set.Close()
		timetest.Sleep(time.Minute)
		if large, small := s.Refuses(of("acme")), s.Refuses(of("beta")); large == nil || small != nil {
			t.Errorf("the large tenant gets %v, and the small one %v", large, small)
		}
	})
}

// TestMove_FewOvertakeManyDelayed: when a node leaves, a tenant's delayed messages hold up neither those of another nor the spools.
func TestMove_FewOvertakeManyDelayed(t *testing.T) {
	set, spool := open(t, newDisk(), Config{})
	s := must(set.ConfigureSchedule(ScheduleConfig{Name: "delayed", Prefix: "$d/",
		Due: func(now time.Time, _ string) (time.Time, error) { return now.Add(time.Hour), nil }}, func(*mqtt.Message) error { return nil }))
	var b store.Batch
	for i := range 5*pageEntries + 3 {
		m := &mqtt.Message{Mountpoint: "acme", Topic: "$d/1/a", Payload: fmt.Append(nil, i)}
		if i >= 5*pageEntries {
			m.Mountpoint = "beta"
		}
		s.Record(time.Now(), packet.Single(m), true, &b)
	}
	check(set.commit(&b))
	fill(spool, 3, 1)
	var order []string
	moved := map[string]int{}
	for p := must(set.Export(Address{To: 2})); p != nil; p = must(set.Export(Address{To: 2})) {
		mountpoint := p.Entries[0].Message.Mountpoint
		order, moved[mountpoint] = append(order, mountpoint), moved[mountpoint]+len(p.Entries)
		check(set.Delivered(p))
	}
	if !slices.Equal(order[:3], []string{"acme", "", "beta"}) || moved["acme"] != 5*pageEntries || moved["beta"] != 3 {
		t.Errorf("moved %v in the order %q", moved, order)
	}
	if left := s.memory.Used(); left != 0 {
		t.Errorf("%d bytes of the indexes are still charged", left)
	}
}

// TestMove_ManySmallDelayedOvertakeLarge: nor do a few large ones.
func TestMove_ManySmallDelayedOvertakeLarge(t *testing.T) {
	set, _ := open(t, newDisk(), Config{})
	s := must(set.ConfigureSchedule(ScheduleConfig{Name: "delayed", Prefix: "$d/",
		Due: func(now time.Time, _ string) (time.Time, error) { return now.Add(time.Hour), nil }}, func(*mqtt.Message) error { return nil }))
	var b store.Batch
	for i := range 100 {
		m := &mqtt.Message{Mountpoint: "beta", Topic: "$d/1/a"}
		if i < 5 {
			m.Mountpoint, m.Payload = "acme", make([]byte, pageBytes)
		}
		s.Record(time.Now(), packet.Single(m), true, &b)
	}
	check(set.commit(&b))
	check(set.Delivered(must(set.Export(Address{To: 2}))))
	if p := must(set.Export(Address{To: 2})); len(p.Entries) != 95 {
		t.Errorf("the second parcel has %d entries of %s", len(p.Entries), p.Entries[0].Message.Mountpoint)
	}
}

// TestSchedule_IndexNeedsMemory: delayed.max_bytes is disk space, and may be far more than a tenant's memory.
func TestSchedule_IndexNeedsMemory(t *testing.T) {
	l := &ledger.Ledger{IsTenant: func(string) bool { return true }, MaxMemory: func(string) int64 { return 1 << 20 }}
	l.LimitTenants(func() int64 { return 1 << 30 })
	set := must(Open(newDisk(), l, "node", func() {}))
	defer set.Close()
	s := must(set.ConfigureSchedule(ScheduleConfig{Name: "delayed", Prefix: "$d/",
		Due: func(now time.Time, _ string) (time.Time, error) { return now.Add(time.Hour), nil }}, func(*mqtt.Message) error { return nil }))
	of := func(mountpoint string) *mqtt.Message { return &mqtt.Message{Mountpoint: mountpoint, Topic: "$d/1/a"} }
	var b store.Batch
	for range 1100 << 10 / indexEntryBytes {
		s.Record(time.Now(), packet.Single(of("acme")), true, &b)
	}
	check(set.commit(&b))
	if large, small := s.Refuses(of("acme")), s.Refuses(of("beta")); large == nil || small != nil {
		t.Errorf("the large tenant gets %v, and the small one %v", large, small)
	}
}
