package placement

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// A spare machine takes the replicas of an absent one, so that a second loss costs nothing. They move back later.
func TestRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.restoreAfter = 2 * time.Minute
		s.found(4)
		s.await(4)
		each := func(f func(node membership.Node)) {
			for _, x := range members(4) {
				f(x.ID)
			}
		}
		each(func(node membership.Node) { s.put(node, 0) })
		s.stop(2, false)
		<-time.After(s.restoreAfter - time.Second)
		s.awaitCurrent(1, 1, 3)
		each(func(node membership.Node) { s.awaitCurrent(node, 1, 3, 4) })

		s.stop(4, false) // a restart forgets since when machine 2 is absent
		s.again(4, 30*time.Second, 4)
		each(func(node membership.Node) { s.awaitCurrent(node, 1, 3, 4) })

		s.stop(3, true)
		<-time.After(2 * s.restoreAfter)
		each(func(node membership.Node) {
			s.awaitCurrent(node, 1, 4)
			s.put(node, 1)
		})
		s.again(4, 0, 2, 3)
		s.await(4)
		each(func(node membership.Node) {
			s.awaitRun(node, false)
			s.has(node, 2)
		})
	})
}

func TestRestore_Off(t *testing.T) {
	longtest.Only(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(4)
		s.await(4)
		s.stop(2, false)
		<-time.After(11 * time.Minute)
		s.awaitCurrent(1, 1, 3)
	})
}

// A spare machine with a low disk takes no snapshot, so another one is preferred. One that has its replica keeps it.
func TestRestore_LowSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.restoreAfter = 20 * time.Second
		s.found(5)
		s.await(5)
		s.all[3].space.SetDisk(3<<28, 1<<30)
		s.stop(2, false)
		s.awaitCurrent(1, 1, 3, 5)
		s.all[3].space.SetDisk(1<<32, 1<<30)
		s.awaitCurrent(1, 1, 3, 4)
		s.all[3].space.SetDisk(3<<28, 1<<30)
		<-time.After(20 * time.Second)
		s.awaitCurrent(1, 1, 3, 4)
	})
}
