package placement

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// stocked returns three machines whose node 1 has 20 sessions, half of them in tables.
func stocked(t *testing.T) *site {
	s := newSite(t)
	s.scrub = 1 << 20
	s.found(3)
	s.await(3)
	for n := range 10 {
		s.put(1, n)
	}
	timetest.Sleep(time.Second)
	s.close()
	s.again(3, 0, 1, 2, 3)
	s.await(3)
	for n := range 10 {
		s.put(1, 10+n)
	}
	timetest.Sleep(2 * time.Second)
	return s
}

// spoil changes a byte of each file in a directory of a machine whose name contains part.
func (s *site) spoil(n membership.Node, dir, part string) {
	s.t.Helper()
	disk := s.all[n-1].disk
	names, _ := disk.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) || strings.HasPrefix(name, "marker") })
	if len(names) == 0 {
		s.t.Fatalf("machine %d has no %s in %s", n, part, dir)
	}
	for _, name := range names {
		f, err := disk.OpenReadWrite(dir+"/"+name, vfs.WriteCategoryUnspecified)
		if err != nil {
			s.t.Fatal(err)
		}
		b := make([]byte, 1)
		if n, _ := f.ReadAt(b, 25); n == 1 {
			_, _ = f.WriteAt([]byte{^b[0]}, 25)
		}
		_ = f.Close()
	}
}

// serve lets time pass, and restarts the machines that ask for it.
func (s *site) serve(d time.Duration) {
	for range d / time.Second {
		timetest.Sleep(time.Second)
		for i, h := range s.all {
			if h.restart.Swap(false) {
				s.stop(membership.Node(i+1), false)
				h.disk = s.clone(h.disk) // the end of a process frees the lock of a failed database
				s.again(3, 0, membership.Node(i+1))
			}
		}
	}
}

func (s *site) clone(disk *vfs.MemFS) *vfs.MemFS {
	s.t.Helper()
	to := vfs.NewMem()
	for _, dir := range []string{"store", "copies"} {
		if _, err := vfs.Clone(disk, to, dir, dir); err != nil {
			s.t.Fatal(err)
		}
	}
	return to
}

func (s *site) exists(n membership.Node, dir string) bool {
	return pebblestore.Options{FS: s.all[n-1].disk}.Exists(dir)
}

func (s *site) damageAlarm(n membership.Node) bool {
	return slices.ContainsFunc(s.all[n-1].alarms.Active(), func(a alarm.Alarm) bool { return a.Name == alarm.ReplicaDamaged })
}

// healed checks that a directory of each machine was set aside with an alarm, and that node 1 runs on its own machine
// with everything.
func (s *site) healed(dir string, machines ...membership.Node) {
	s.t.Helper()
	s.serve(60 * time.Second)
	s.await(3)
	s.awaitRun(1, false)
	s.has(1, 20)
	for _, n := range machines {
		if !s.exists(n, dir+damagedSuffix) || !s.damageAlarm(n) {
			s.t.Errorf("machine %d: set aside: %v, alarm: %v", n, s.exists(n, dir+damagedSuffix), s.damageAlarm(n))
		}
		for _, node := range s.all[n-1].nodes() {
			if err := s.all[n-1].local(node).replica.Scrub(s.t.Context(), func(int64) {}); err != nil {
				s.t.Error(err)
			}
		}
	}
}

// replicaOf1 is the directory of node 1's replica on other machines.
var replicaOf1 = "copies/" + membership.Node(1).String()

// TestHeal: damage to any kind of file of any database is repaired, whether it is found at the start or later.
func TestHeal(t *testing.T) {
	for _, x := range longtest.Sample(4, []struct {
		machine   membership.Node
		dir, part string
		stopped   bool
	}{
		{1, "store", ".sst", false}, {1, "store", ".sst", true}, {1, "store", "MANIFEST", true},
		{2, replicaOf1, ".log", false}, {2, replicaOf1, "MANIFEST", false}, {2, replicaOf1, ".sst", true},
		{1, "copies/log", ".log", true}, {2, "copies/log", ".sst", true}, {2, "copies/log", ".log", false},
	}) {
		t.Run(strings.ReplaceAll(x.dir, "/", " ")+" "+x.part, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := stocked(t)
				defer s.close()
				if x.stopped {
					s.stop(x.machine, false)
				}
				s.spoil(x.machine, x.dir, x.part)
				if x.stopped {
					s.again(3, 0, x.machine)
				}
				s.healed(x.dir, x.machine)
			})
		})
	}
}

// TestHeal_Two: two damaged replicas of a store, or two damaged logs, are replaced one after the other.
func TestHeal_Two(t *testing.T) {
	for _, dir := range []string{replicaOf1, "copies/log"} {
		synctest.Test(t, func(t *testing.T) {
			s := stocked(t)
			defer s.close()
			s.spoil(2, dir, ".log")
			s.spoil(3, dir, ".log")
			s.healed(dir, 2, 3)
		})
	}
}

// TestHeal_Needed: a damaged replica stays in place until the others can do without it. The alarm ends after the refill.
func TestHeal_Needed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stocked(t)
		defer s.close()
		s.stop(3, false)
		s.spoil(2, replicaOf1, ".log")
		s.serve(40 * time.Second)
		s.put(1, 0)
		if s.exists(2, replicaOf1+damagedSuffix) || !s.damageAlarm(2) {
			t.Error("the replica was set aside, or there is no alarm")
		}
		s.again(3, 0, 3)
		s.healed(replicaOf1, 2)
		s.stop(1, false) // fewer messages to simulate
		s.stop(3, false)
		<-time.After(keepFor)
		if s.exists(2, replicaOf1+damagedSuffix) || s.damageAlarm(2) {
			t.Error("the damaged directory or the alarm stays")
		}
	})
}

// TestHeal_Last: the only replica of a store is left for lunemq store repair.
func TestHeal_Last(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(1)
		s.await(1)
		s.stop(1, false)
		s.spoil(1, "store", "MANIFEST")
		s.again(1, 30*time.Second, 1)
		if s.exists(1, "store"+damagedSuffix) || s.alive(1) || !s.damageAlarm(1) {
			t.Error("the store was set aside, or there is no alarm")
		}
		_, problem := s.all[0].Summary(1)
		for _, text := range []string{problem, fmt.Sprint(s.all[0].alarms.Active())} {
			if !strings.Contains(text, "lunemq store repair") || strings.Contains(text, "is replaced") {
				t.Errorf("the operator reads %q", text)
			}
		}
	})
}

// rollBack returns a machine to the state that it has now, after it has run on for a while. It is stopped then.
func (s *site) rollBack(n membership.Node) {
	s.t.Helper()
	s.stop(n, false)
	old := s.clone(s.all[n-1].disk)
	s.again(3, 0, n)
	s.await(3)
	s.awaitRun(n, false)
	s.put(1, 0)
	s.stop(n, false)
	s.all[n-1].disk = old
}

// TestHeal_RolledBack: a machine whose disk is put back to an earlier state gets all its replicas again.
func TestHeal_RolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stocked(t)
		defer s.close()
		s.rollBack(1)
		s.awaitRun(1, true)
		s.again(3, 0, 1)
		s.healed("store", 1)
	})
}

// TestHeal_RolledBackBeforeLogReset: a machine is rolled back to before another one reset its log. Its replicas do not
// know the new IDs of that machine's replicas, one of which leads.
func TestHeal_RolledBackBeforeLogReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stocked(t)
		defer s.close()
		s.stop(2, false)
		old := s.clone(s.all[1].disk)
		s.again(3, 0, 2)
		s.await(3)
		s.stop(1, false)
		s.spoil(1, "copies/log", ".log")
		s.again(3, 0, 1)
		s.healed("copies/log", 1)
		s.stop(2, false)
		s.all[1].disk = old
		s.again(3, 0, 2)
		s.healed(replicaOf1, 2)
	})
}

// TestHeal_RolledBackAndLost: a machine that was rolled back makes no quorum with a second one. If the third is gone for
// good, the second can be rebuilt.
func TestHeal_RolledBackAndLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stocked(t)
		defer s.close()
		s.rollBack(3)
		s.stop(2, true)
		s.again(3, 30*time.Second, 3)
		m := s.all[0]
		if _, problem := m.Summary(1); len(m.Rebuildable()) != 3 || !strings.Contains(problem, "rebuild on node1") {
			t.Fatalf("%v can be rebuilt; the advice is: %s", m.Rebuildable(), problem)
		}
		m.Rebuild(m.Rebuildable())
		s.awaitCurrent(1, 1, 3)
		s.has(1, 20)
	})
}

// TestHeal_NoOtherMachine: a node that returns to its damaged replica because no other machine can run it stays there,
// until there is one.
func TestHeal_NoOtherMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stocked(t)
		defer s.close()
		s.stop(3, false)
		s.all[1].busy.Store(true)
		s.stop(1, false) // a handover restarts the process
		s.scrub = 0      // it would find the store intact
		if err := (pebblestore.Options{FS: s.all[0].disk}).MarkDamaged("store", pebblestore.ErrDamaged); err != nil {
			t.Fatal(err)
		}
		s.again(3, 20*time.Second, 1)
		s.awaitRun(1, false)
		running := func() *run {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.runs[1]
		}
		first := running()
		if <-time.After(30 * time.Second); running() != first {
			t.Error("the node was stopped again")
		}
		s.all[1].busy.Store(false)
		s.again(3, 0, 3)
		s.healed("store", 1)
	})
}

// TestSetAside_Diverged: a diverged replica does not replace an earlier one.
func TestSetAside_Diverged(t *testing.T) {
	o := pebblestore.Options{FS: vfs.NewMem()}
	m := &Machine{config: Config{Own: "store", Self: membership.Member{ID: 1}, Store: o, Log: slog.New(slog.DiscardHandler)}}
	for _, want := range []string{"store.diverged", "store.diverged.2", "store.diverged.3"} {
		if err := errors.Join(o.FS.MkdirAll("store/"+want, 0o700), m.setAside(1, divergedSuffix)); err != nil {
			t.Fatal(err)
		}
		if !o.Exists(want+"/"+want) || !o.Exists("store.diverged/store.diverged") {
			t.Errorf("%s is missing, or has replaced the first", want)
		}
	}
}
