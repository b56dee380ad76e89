package spool

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// TestSchedule_SearchInMountpoint: a search finds all entries of its mountpoint, also after a restart. With few it reads no others.
func TestSchedule_SearchInMountpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, counts := newDisk(), map[string]int{"few": 50, "many": 3 * maxBuckets, "": 10}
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
				if own != want || mountpoint == "few" && others > 0 {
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
