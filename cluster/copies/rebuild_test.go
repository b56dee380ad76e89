package copies

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// TestMachine_Rebuild: two of three machines seem to be gone for good. All nodes go on with the copies of the third.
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
	})
}
