package placement

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// awaitReplicated waits until a node of a cluster of n may accept clients, and returns the voters of its store then.
func (s *site) awaitReplicated(node membership.Node, n, founders int) int {
	s.t.Helper()
	m := s.all[node-1].Machine
	var err error
	for range 600 {
		if err = m.Unreplicated(&membership.View{Members: members(n)}, founders); err == nil {
			status, _ := m.Status(node)
			return voters(status)
		}
		timetest.Sleep(100 * time.Millisecond)
	}
	s.t.Fatal(err)
	return 0
}

// TestUnreplicated_NewCluster: the first nodes of a new cluster wait for the others, and for their replicas.
func TestUnreplicated_NewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(2)
		<-time.After(formingTime / 2)
		if s.all[0].Unreplicated(&membership.View{Members: members(2)}, 3) == nil {
			t.Error("node 1 does not wait for the third machine")
		}
		s.start(3, true)
		s.update(3)
		if got := s.awaitReplicated(1, 3, 3); got != 3 {
			t.Errorf("got %d voters, want 3", got)
		}
	})
}

// TestUnreplicated_Growing: two nodes do not wait. The third waits until all stores are replicated, a fourth for its own.
func TestUnreplicated_Growing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(2)
		if err := s.all[0].Unreplicated(&membership.View{Members: members(2)}, 0); err != nil {
			t.Error(err)
		}
		for n := 3; n <= 4; n++ {
			s.start(membership.Node(n), true)
			s.update(n)
			if got := s.awaitReplicated(membership.Node(n), n, 0); got != 3 {
				t.Errorf("node %d has %d voters, want 3", n, got)
			}
			if status, _ := s.all[0].Status(1); voters(status) < 3 {
				t.Errorf("node 1 has %d voters, want 3", voters(status))
			}
		}
	})
}

// TestUnreplicated_MachineDown: a node that joins while a machine for its replicas is down goes on with two replicas.
func TestUnreplicated_MachineDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, true)
		s.start(4, true)
		s.update(4)
		if got := s.awaitReplicated(4, 4, 3); got != 2 {
			t.Errorf("got %d voters, want 2", got)
		}
	})
}

// TestUnreplicated_MachineLowOnDisk: a machine that is short of disk space takes no snapshot. A node that joins goes on
// with two replicas, and gets the third when there is space.
func TestUnreplicated_MachineLowOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.all[0].space.SetDisk(3<<28, 1<<30)
		s.start(4, true)
		s.update(4)
		if got := s.awaitReplicated(4, 4, 3); got != 2 {
			t.Errorf("got %d voters, want 2", got)
		}
		s.all[0].space.SetDisk(1<<32, 1<<30)
		s.awaitCurrent(4, 1, 2, 4)
	})
}

// TestTenure: a leader has no tenure soon after its quorum falls silent, well before a failover.
func TestTenure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(2, false)
		<-time.After(1500 * time.Millisecond)
		if m := s.all[0]; m.Tenure(1) < 4*time.Second || m.Tenure(3) > 0 {
			t.Errorf("machine 1 leads node 1: %v, node 3: %v", m.Tenure(1), m.Tenure(3))
		}
		s.stop(3, false)
		<-time.After(1500 * time.Millisecond)
		if s.all[0].Tenure(1) > 0 {
			t.Error("machine 1 leads without a quorum")
		}
	})
}
