package placement

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/store"
)

// TestMachine_Space: a node accepts everything while one of three disks is full. While two have little space, it
// refuses what needs more, and says where, but deletes what it has.
func TestMachine_Space(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		refuses := func(want string) {
			t.Helper()
			<-time.After(10 * time.Second)
			s.mu.Lock()
			r := s.runs[1].store
			s.mu.Unlock()
			err := r.Refuses(true)
			if got := errors.Is(err, store.ErrFull); got != (want != "") || got && !strings.HasSuffix(err.Error(), want) {
				t.Errorf("node 1 says %v, want %q", err, want)
			}
			if err := r.Refuses(false); err != nil {
				t.Errorf("node 1 deletes nothing: %v", err)
			}
		}
		s.all[2].space.SetDisk(1<<28, 1<<30)
		refuses("")
		for n := range 10 {
			s.put(1, n)
		}
		s.awaitCurrent(1, 1, 2)
		s.all[1].space.SetDisk(3<<28, 1<<30)
		refuses(": node2, node3")
		s.put(1, 10)
		s.all[1].space.SetDisk(1<<28, 1<<30)
		refuses(": node2, node3")
		s.put(1, 11)
		s.all[1].space.SetDisk(1<<32, 1<<30)
		refuses("")
		s.all[2].space.SetDisk(1<<32, 1<<30)
		s.awaitCurrent(1, 1, 2, 3)
		s.has(1, 12)
	})
}

// TestMachine_HomeWithoutSpace: a node stays on another machine while its own has little disk space. It would refuse
// messages there.
func TestMachine_HomeWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, false)
		s.awaitRun(1, true)
		s.all[0].space.SetDisk(3<<28, 1<<30)
		s.start(1, false)
		s.update(3)
		<-time.After(time.Minute)
		s.awaitRun(1, true)
		s.all[0].space.SetDisk(1<<32, 1<<30)
		s.awaitRun(1, false)
	})
}

// TestMachine_OneReplicaAtFullHome: a machine comes back with one replica configured, and its disk is too full to catch
// up. Its node keeps the other replicas, and survives the loss of the machine to which it has failed over.
func TestMachine_OneReplicaAtFullHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, false)
		s.awaitRun(1, true)
		s.put(1, 0)
		s.all[0].space.SetDisk(1<<28, 1<<30)
		s.copies = 1
		s.again(3, time.Minute, 1)
		if copies, problem := s.all[1].Summary(1); copies != "2 of 3" {
			t.Errorf("got %s: %s", copies, problem)
		}
		s.stop(s.all[1].Overview()[1].On, true)
		s.all[0].space.SetDisk(1<<32, 1<<30)
		s.awaitRun(1, false)
		s.has(1, 1)
		s.awaitCurrent(1, 1)
	})
}

// TestMachine_LowDisk: a machine that is short of disk space hands its node over, also after a restart, and gets it
// back when it has had space for a while.
func TestMachine_LowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.put(1, 0)
		disk := func(machine int, free int64, d time.Duration) {
			s.all[machine-1].space.SetDisk(free, 1<<30)
			<-time.After(d)
		}
		home := func(want bool, when string) {
			t.Helper()
			s.mu.Lock()
			defer s.mu.Unlock()
			if r := s.runs[1]; r == nil || (r.on == 1) != want {
				t.Fatalf("%s: node 1 runs as %+v", when, r)
			}
		}
		const short, plenty = 3 << 28, 1 << 32
		disk(1, short, time.Second)
		disk(1, plenty, 5*time.Second)
		home(true, "after a brief shortage")
		disk(1, short, 5*time.Second)
		home(false, "during a shortage")
		s.put(1, 1)
		if _, problem := s.all[1].Summary(1); !strings.Contains(problem, "min_free_disk") {
			t.Errorf("the problem is %q", problem)
		}
		for range 5 {
			disk(1, plenty, 5*time.Second)
			home(false, "while free space hovers")
			disk(1, short, 2*time.Second)
		}
		s.close()
		s.again(3, time.Minute, 1, 2, 3)
		home(false, "after a restart")
		disk(1, plenty, 15*time.Second)
		home(true, "with space")
		s.has(1, 2)
		disk(2, short, 0)
		disk(1, short, time.Minute)
		home(true, "without a quorum that has space")
	})
}

// stuckDisk acts like a store that runs out of space while it opens: the first attempt fails, and keeps the lock.
type stuckDisk struct {
	vfs.FS
	stuck bool
}

func (d *stuckDisk) MkdirAll(dir string, perm os.FileMode) error {
	if dir == "store" && !d.stuck {
		d.stuck = true
		return syscall.ENOSPC
	}
	return d.FS.MkdirAll(dir, perm)
}

func (d *stuckDisk) Lock(name string) (io.Closer, error) {
	if strings.HasPrefix(name, "store/") && d.stuck {
		return nil, syscall.EAGAIN
	}
	return d.FS.Lock(name)
}

// TestMachine_StartOnFullDisk: a machine whose replica is stuck after a start on a full disk asks for a restart, but
// only when that can help.
func TestMachine_StartOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, false)
		h := s.all[0]
		h.faulty = &stuckDisk{FS: h.disk}
		h.space.SetDisk(0, 1<<30)
		s.start(1, false)
		s.update(3)
		if <-time.After(10 * time.Second); h.restart.Load() {
			t.Error("it restarts while the disk is full")
		}
		h.space.SetDisk(1<<32, 1<<30)
		if <-time.After(10 * time.Second); !h.restart.Load() {
			t.Error("it does not restart when there is space")
		}
	})
}

// TestMachine_FullAndUnusable: a machine with a full disk takes entries again when the third is back without its
// replica, since the group needs it to replace that.
func TestMachine_FullAndUnusable(t *testing.T) {
	for _, disk := range []string{"empty", "rolled back"} {
		t.Run(disk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := stocked(t)
				defer s.close()
				if disk == "empty" {
					s.stop(3, true)
				} else {
					s.rollBack(3)
				}
				s.all[1].space.SetDisk(1<<28, 1<<30)
				s.again(3, 30*time.Second, 3)
				s.awaitRun(1, false)
				if status, _ := s.all[0].Status(1); !slices.Contains(s.all[0].current(status), 3) {
					t.Fatalf("the replica is not refilled: %+v", status)
				}
				s.put(1, 20)
				s.has(1, 21)
			})
		})
	}
}

// TestMachine_SnapshotRoom: each machine tells its disk's watch the size of its largest replica.
func TestMachine_SnapshotRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.put(1, 0)
		if err := s.all[1].local(1).replica.Sync(); err != nil {
			t.Fatal(err)
		}
		w := s.all[1].space
		w.Reserve(1)
		w.SetQuotas(func() pressure.Quotas { return pressure.Quotas{Tenants: 1} })
		<-time.After(2 * interval)
		w.SetDisk(2<<30, 1<<30)
		if w.DiskRoom(pressure.HasQuota) < 0 || w.DiskRoom(pressure.NoTenant) >= 0 {
			t.Error("no room is kept, or not only from tenants")
		}
		if fits := w.QuotaCapacity(0, 0).Alone; fits != 0 {
			t.Errorf("quotas of %d bytes fit into the margin", fits)
		}
		w.SetDisk(6<<30, 1<<30)
		if fits := w.QuotaCapacity(0, 0).Alone; fits != 1<<30 {
			t.Errorf("quotas of %d bytes fit; want a quarter of 4 GB, for three replicas and a snapshot", fits)
		}
	})
}

// TestMachine_ShortageOfReplicas: a tenant gets no more room at a node than the machines with its replicas have.
func TestMachine_ShortageOfReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const gb = 1 << 30
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		for _, m := range s.all[:3] {
			m.space.Reserve(1)
			m.space.SetQuotas(func() pressure.Quotas { return pressure.Quotas{Tenants: 1, Without: 1} })
			m.space.SetDisk(100*gb, gb)
		}
		here := s.all[0].space
		for _, step := range []struct{ there, want int64 }{{gb + gb/4, gb + gb/4}, {100 * gb, 0}, {gb + gb/4, gb + gb/4}, {gb - 1, 0}} {
			s.all[1].space.SetDisk(step.there, gb)
			<-time.After(3 * interval / 2)
			if free, _ := here.ShortDiskFor(pressure.NoQuota); free != step.want || here.DiskRoom(pressure.NoTenant) >= 0 {
				t.Errorf("with %d bytes free at a replica, tenants have %d here; want %d", step.there, free, step.want)
			}
		}
	})
}
