package placement

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// alarmed returns the alarms of a machine, in alphabetical order, each as NAME SUBJECT.
func (s *site) alarmed(machine int) string {
	var list []string
	for _, a := range s.all[machine-1].alarms.Active() {
		list = append(list, a.Name.String()+" "+a.Subject)
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

// TestMachine_Alarms: two of three machines are lost, one after the other, and come back.
func TestMachine_Alarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		want := func(list ...string) {
			t.Helper()
			if got := s.alarmed(1); got != strings.Join(list, ", ") {
				t.Errorf("the alarms of machine 1 are %s, want %s", got, strings.Join(list, ", "))
			}
		}
		summary := func(want string) {
			t.Helper()
			if copies, problem := s.all[0].Summary(1); copies+": "+problem != want {
				t.Errorf("got %s: %s, want %s", copies, problem, want)
			}
		}
		<-time.After(2 * missingPatience)
		want()
		summary("3 of 3: ")
		s.stop(2, false)
		s.awaitRun(2, true)
		<-time.After(2 * time.Second)
		summary("2 of 3: no current replica on node2; one more failure will take this node offline")
		<-time.After(2 * missingPatience)
		missing := slices.Concat(s.alarmedOf(1, alarm.ReplicasMissing), s.alarmedOf(3, alarm.ReplicasMissing))
		slices.Sort(missing)
		if got := strings.Join(missing, " "); got != "node1 node2 node3" {
			t.Errorf("copies are missing of %s, want node1 node2 node3", got)
		}
		if guests := slices.Concat(s.alarmedOf(1, alarm.NodeFailedOver), s.alarmedOf(3, alarm.NodeFailedOver)); !slices.Equal(guests, []string{"node2"}) {
			t.Errorf("%v are said to be guests, want node2", guests)
		}
		s.stop(3, false)
		const silent = "? of 3: its replicas have no quorum; unreachable machines: node2, node3; start them, or repair the network"
		<-time.After(time.Second) // the leader has not given up yet, and machine 3 may only restart
		summary(silent)
		<-time.After(time.Minute)
		summary(silent + "; only if they are lost permanently, run cluster rebuild on node1")
		want("no_quorum node1", "no_quorum node2", "no_quorum node3")
		s.start(2, false)
		s.start(3, false)
		s.update(3)
		s.await(3)
		<-time.After(time.Minute)
		want()
	})
}

// alarmedOf returns the subjects of a machine's alarms with this name.
func (s *site) alarmedOf(machine int, name alarm.Name) (list []string) {
	for _, a := range s.all[machine-1].alarms.Active() {
		if a.Name == name {
			list = append(list, a.Subject)
		}
	}
	return list
}

// TestMachine_RollingChange: the machines are restarted one after the other with one replica, and then with three
// again. After each restart, all machines report that all stores are complete.
func TestMachine_RollingChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		want := map[membership.Node]int{1: 3, 2: 3, 3: 3}
		for _, s.copies = range []int{1, 3} {
			for n := membership.Node(1); n <= 3; n++ {
				s.stop(n, false)
				s.again(3, 2*missingPatience, n)
				want[n] = s.copies
				for i, h := range s.all {
					if got := s.alarmed(i + 1); got != "" {
						t.Errorf("with %v, machine %d has the alarms %s", want, i+1, got)
					}
					for node, count := range want {
						if got, problem := h.Summary(node); got != fmt.Sprint(count, " of ", count) || problem != "" {
							t.Errorf("with %v, machine %d reports of node %d %s: %s", want, i+1, node, got, problem)
						}
					}
				}
			}
		}
	})
}

// TestMachine_NoReplicaLeft: three of four machines come back with empty disks. Only when the last of them is back is it
// known that the store of the second node is lost.
func TestMachine_NoReplicaLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(4)
		s.await(4)
		for n := membership.Node(2); n <= 4; n++ {
			s.stop(n, true)
		}
		for n := membership.Node(2); n <= 4; n++ {
			s.again(4, time.Minute, n)
			for node := membership.Node(1); node <= 4; node++ {
				copies, problem := s.all[0].Summary(node)
				if lost := node == 2 && n == 4; strings.Contains(problem, "no replica of its store is left") != lost {
					t.Errorf("machine %d is back, and node %d has %s: %s", n, node, copies, problem)
				}
			}
		}
	})
}

// TestMachine_ReplicaLeftElsewhere: the machines that should have a store are empty, and two members of its earlier
// placement do not run. The store is not said to be lost.
func TestMachine_ReplicaLeftElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(1, false)
		s.stop(2, false)
		s.stop(3, true)
		s.start(4, true)
		s.start(5, true)
		s.again(5, time.Minute, 3)
		if copies, problem := s.all[3].Summary(3); copies != "? of 3" {
			t.Errorf("got %s: %s", copies, problem)
		}
	})
}

// TestMachine_OneLinkCut: machines 1 and 3 reach only machine 2. Every store keeps its quorum.
func TestMachine_OneLinkCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		link, cut := context.WithCancel(t.Context())
		s.cut = func(from membership.Node, to string) (net.Conn, error) {
			if from == 2 || to == address(2) {
				return s.dial(to)
			} else if link.Err() != nil {
				return nil, os.ErrDeadlineExceeded
			}
			c, err := s.dial(to)
			if err == nil {
				context.AfterFunc(link, func() { _ = c.Close() })
			}
			return c, err
		}
		s.found(3)
		s.await(3)
		cut()
		<-time.After(time.Minute)
		if got := slices.Concat(s.alarmedOf(1, alarm.NoQuorum), s.alarmedOf(3, alarm.NoQuorum)); got != nil {
			t.Errorf("no_quorum is raised for %v", got)
		}
		if _, problem := s.all[0].Summary(3); !strings.Contains(problem, "the link between this machine and node3 is down") {
			t.Errorf("the problem is %q", problem)
		}
	})
}
