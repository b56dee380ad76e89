package placement

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// TestMachine_Rebuild: two of three machines seem to be gone for good. All nodes go on with the replicas of the third.
// When the others come back with their old disks, even together, they take over what has happened since.
func TestMachine_Rebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		for n := 1; n <= 3; n++ {
			s.put(membership.Node(n), 0)
		}
		if lost := s.all[0].Lost(); lost != nil {
			t.Errorf("nodes %v are said to be lost", lost)
		}
		<-time.After(time.Second) // the others may have been quicker to store it
		s.stop(3, false)
		s.stop(2, false)
		<-time.After(time.Second) // the first machine still takes itself for a leader
		lost := s.all[0].Lost()
		if want := []membership.Node{1, 2, 3}; !slices.Equal(lost, want) {
			t.Fatalf("nodes %v are said to be lost, want %v", lost, want)
		}
		s.all[0].Rebuild(lost)
		s.awaitRun(1, false)
		s.awaitRun(2, true)
		s.awaitRun(3, true)
		for n := 1; n <= 3; n++ {
			s.has(membership.Node(n), 1)
			s.put(membership.Node(n), 1)
		}
		s.start(2, false)
		s.start(3, false)
		s.update(3)
		s.await(3)
		for n := 1; n <= 3; n++ {
			s.awaitRun(membership.Node(n), false)
			s.has(membership.Node(n), 2)
		}
	})
}

// TestMachine_RebuildBehind: the machine that is left was away before the others were lost, so these have elected
// leaders since. They come back together, and follow the rebuilt groups all the same.
func TestMachine_RebuildBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.put(1, 0)
		own := func() *replica.Store {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.runs[1].store
		}
		own().Commit(&store.Batch{Ops: []store.Op{{Kind: store.PutInbound, Key: session(0), PacketID: 7}}}, func(error) {})
		s.put(1, 0)
		s.stop(1, false)
		s.awaitRun(1, true)
		s.put(1, 1) // the first machine never hears of it
		s.stop(2, false)
		s.stop(3, false)
		s.start(1, false)
		s.update(3)
		<-time.After(time.Minute)
		s.all[0].Rebuild(s.all[0].Lost())
		s.awaitRun(1, false)
		s.has(1, 1)
		s.put(1, 2)
		s.start(2, false)
		s.start(3, false)
		s.update(3)
		s.await(3)
		s.awaitRun(1, false)
		s.has(1, 2)
		if ids, err := own().Queue(session(0), 0, func(store.Entry) bool { return true }); len(ids) > 0 || err != nil {
			t.Errorf("the client may have released the packet identifiers %v (%v)", ids, err)
		}
		if c := s.all[1].config; !c.Store.Exists(c.dir(1) + divergedSuffix) {
			t.Error("the newer replica was deleted")
		}
	})
}

// TestMachine_CloseLost: a machine stops just after it has lost the other two. The last commit of its node fails at once,
// and not only when the leader gives up.
func TestMachine_CloseLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(3, false)
		s.stop(2, false)
		synctest.Wait()
		s.home = make(chan error, 3)
		m, began := s.all[0].Machine, time.Now()
		s.all[0].Machine = nil
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		if err, took := <-s.home, time.Since(began); err == nil || took > time.Second {
			t.Errorf("the last commit returned %v after %v", err, took)
		}
	})
}

// TestMachine_RebuildOneReplaced: after a rebuild, one of the two lost machines is replaced. It gets its replicas and
// runs its node, although the first machine has never had a report of the third.
func TestMachine_RebuildOneReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.put(2, 0)
		<-time.After(time.Second) // the others may have been quicker to store it
		s.stop(3, true)
		s.stop(2, true)
		s.stop(1, false)
		s.again(3, time.Minute, 1)
		s.all[0].Rebuild(s.all[0].Lost())
		s.awaitRun(2, true)
		s.again(3, 0, 2)
		s.awaitRun(2, false)
		s.has(2, 1)
		for n := membership.Node(1); n <= 3; n++ {
			s.awaitCurrent(n, 1, 2)
		}
		s.again(3, 0, 3)
		s.await(3)
	})
}

// TestMachine_RebuiltEarlier: a group that was once rebuilt has three replicas, one of them dead. It gets no fourth
// while a wanted machine is unknown: that one would be needed for a quorum.
func TestMachine_RebuiltEarlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, true)
		s.stop(2, true)
		<-time.After(time.Minute)
		s.all[2].Rebuild(s.all[2].Lost())
		s.again(3, 0, 1, 2)
		s.await(3)
		s.stop(1, false)
		s.start(4, true)
		s.again(5, time.Minute)
		if status, _ := s.all[2].Status(3); len(status.Replicas) != 3 {
			t.Errorf("the copies are %+v", status.Replicas)
		}
	})
}
