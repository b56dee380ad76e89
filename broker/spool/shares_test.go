package spool

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
)

// messageOf returns a message of a user whose size is 1000.
func messageOf(user string) *mqtt.Message {
	m := message("")
	m.Payload, m.Owner = make([]byte, 1000-m.Size()), mqtt.Identity{Source: "test", Name: user}.Principal()
	return m
}

func TestFair_ShareSurvivesARestart(t *testing.T) {
	st, config := newDisk(), Config{MaxBytes: 100_000, Fair: true}
	_, s := open(t, st, config)
	greedy, modest := messageOf("greedy"), messageOf("modest")
	check(s.Append(modest, modest))
	for s.Refuses(greedy) == nil {
		check(s.Append(greedy))
	}
	check(trim(s, all(s)[0].Number)) // stores a checkpoint
	check(s.Append(greedy))
	_, s = open(t, st, config)
	if !errors.Is(s.Refuses(greedy), ErrFull) || s.Refuses(modest) != nil || !s.Full() || s.pool.UsedBy(greedy.Owner) != 89_000 {
		t.Errorf("charges: %v", s.pool.Charges())
	}
	check(trim(s, all(s)[10].Number))
	if exact(t, s); s.Full() || len(s.pool.Charges()) != 1 {
		t.Errorf("charges: %v", s.pool.Charges())
	}
}

func TestLog_FloodLeavesTheEntriesOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, modest := newDisk(), messageOf("modest")
		for restarts := range 3 {
			set, s, log := openLog(t, st, "a")
			must(set.ConfigureLog(&LogConfig{Name: "log", MaxBytes: 100_000}))
			check(s.Append(messageOf("greedy"), modest))
			for range 300 {
				check(s.Append(messageOf("greedy")))
				synctest.Wait()
			}
			list, x := scanAll(log.own, 0)
			kept := len(slices.DeleteFunc(list, func(e Entry) bool { return e.Message.Owner != modest.Owner }))
			if exact(t, s); kept != restarts+1 || x.Thinned == 0 || s.Stats().Bytes > 100_000 {
				t.Fatalf("kept %d; %+v, %+v", kept, x, s.Stats())
			}
		}
	})
}

// flood appends n messages of each user in turn, and lets the spool make room after each.
func flood(s *Spool, n int, users ...string) {
	for _, user := range slices.Repeat(users, n) {
		check(s.Append(messageOf(user)))
		synctest.Wait()
	}
}

// Neither kind of entry is charged to a user after a restart, but one without an owner may be of the greedy user.
func TestLog_FloodAfterARestart(t *testing.T) {
	for _, first := range []*mqtt.Message{messageOf("modest"), message("of an earlier version")} {
		synctest.Test(t, func(t *testing.T) {
			st := newDisk()
			_, s, _ := openLog(t, st, "a")
			check(s.Append(first))
			check(s.maintain()) // stores a checkpoint
			set, s, _ := openLog(t, st, "a")
			must(set.ConfigureLog(&LogConfig{Name: "log", MaxBytes: 100_000}))
			flood(s, 150, "greedy")
			if kept := all(s)[0].Message.Owner == first.Owner; kept == first.Owner.IsZero() {
				t.Errorf("entry of %v: kept %t", first.Owner, kept)
			}
		})
	}
}

func TestFair_DropOldestTakesFromTheLargestUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, config := newDisk(), Config{MaxBytes: 100_000, Fair: true, DropOldest: true}
		_, s := open(t, st, config)
		flood(s, 1, "tiny")
		flood(s, 20, "modest", "a")
		read := all(s)
		flood(s, 100, "a", "b")
		_, s = open(t, st, config)
		flood(s, 100, "b", "a")
		huge := messageOf("c")
		huge.Payload = make([]byte, 99_000)
		check(s.Append(huge))
		synctest.Wait()
		for _, e := range read {
			if dropped := must(s.Dropped(e.Number)); dropped != (e.Message.Owner == messageOf("a").Owner) {
				t.Fatalf("entry of %v: dropped %t", e.Message.Owner, dropped)
			}
		}
		if n := must(remove(s, read[:40], []rejection{{read[40], "dropped meanwhile"}})); n != 0 || s.Stats().Entries != 79 {
			t.Errorf("%d dead letters; %+v", n, s.Stats())
		}
		exact(t, s)
	})
}

func TestDisk_MovedMessagesCountEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := int64(1_000_000)
		l := &ledger.Ledger{IsTenant: func(mountpoint string) bool { return mountpoint == "acme" }, DiskRoom: func(string) int64 { return room }}
		set := must(Open(newDisk(), l, "node", func() {}))
		defer set.Close()
		for _, place := range []string{"", "archive", "acme"} {
			to, m := must(set.ConfigureLog(&LogConfig{Name: "in-" + place, Mountpoint: place})), messageOf("u")
			m.Mountpoint, m.Publisher.Mountpoint = place, "acme"
			for ; room > 0 && to.Refuses(m) == nil; room -= 1000 {
				var b store.Batch
				to.Record(time.Now(), packet.Single(m), false, &b)
				check(set.commit(&b))
				synctest.Wait()
			}
		}
		if room < 150_000 {
			t.Errorf("one user has left %d bytes", room)
		}
	})
}

func TestDisk_OneShareForAllSpoolsOfATenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := int64(1_000_000)
		l := &ledger.Ledger{IsTenant: func(string) bool { return true }, DiskRoom: func(string) int64 { return room }}
		set := must(Open(newDisk(), l, "node", func() {}))
		defer set.Close()
		of := func(mountpoint, user string) *mqtt.Message {
			m := messageOf(user)
			m.Mountpoint, m.Topic = mountpoint, "$d/1/t"
			return m
		}
		publish := func(to router.Recorder, m *mqtt.Message) bool {
			var b store.Batch
			err := to.Refuses(m)
			if n := to.Record(time.Now(), packet.Single(m), false, &b); (n == 0) != errors.Is(err, ledger.ErrDiskShare) {
				t.Fatalf("%s: %d recorded after %v", to.Name(), n, err)
			}
			check(set.commit(&b))
			synctest.Wait()
			return err == nil
		}
		ring := must(set.ConfigureLog(&LogConfig{Name: "ring", Mountpoint: "acme", MaxBytes: 20_000}))
		for range 20 {
			publish(ring, of("acme", "u"))
		}
		sink := must(set.Configure(&Config{Name: "sink", Mountpoint: "acme"}))
		delayed := must(set.ConfigureSchedule(ScheduleConfig{Name: "delayed", Prefix: "$d/", Due: func(now time.Time, _ string) (time.Time, error) { return now, nil }},
			func(*mqtt.Message) error { return nil }))
		for _, to := range []router.Recorder{delayed, sink, must(set.ConfigureLog(&LogConfig{Name: "log", Mountpoint: "acme"})),
			must(set.Configure(&Config{Name: "jobs", Mountpoint: "acme", Fair: true, DropOldest: true}))} {
			for room > 0 && publish(to, of("acme", to.Name())) {
				room -= 1000
			}
		}
		if room < 100_000 || room > 120_000 || !sink.Full() || sink.Stats().DroppedStore != 1 {
			t.Errorf("%d bytes are left; %+v", room, sink.Stats())
		}
		if !publish(delayed, of("beta", "u")) || !publish(ring, of("acme", "u")) {
			t.Error("another tenant is refused, or a log that does not grow")
		}
		if room = -1; sink.Full() || !publish(sink, of("acme", "u")) {
			t.Error("refused although there is plenty of room")
		}
	})
}
