package placement

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// advised returns what a machine tells operators about the first n nodes, in cluster show and in alarms.
func (s *site) advised(machine, n int) (text string) {
	h := s.all[machine-1]
	for _, x := range members(n) {
		_, problem := h.Summary(x.ID)
		text += problem + "\n"
	}
	for _, a := range h.alarms.Active() {
		text += a.Text + a.Name.Entry().Remedy + a.CommandLine("") + "\n"
	}
	return text
}

// neverAdvises checks for a minute that no running machine mentions a destructive command.
func (s *site) neverAdvises(n int) {
	s.t.Helper()
	for range 300 {
		for i, h := range s.all {
			if h.Machine == nil {
				continue
			}
			text := s.advised(i+1, n)
			if strings.Contains(text, "rebuild") || strings.Contains(text, "leave") || strings.Contains(text, "rejoin") {
				s.t.Fatalf("machine %d advises:\n%s", i+1, text)
			}
		}
		timetest.Sleep(200 * time.Millisecond)
	}
}

func TestAdvice_NoneAfterRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(2, true)
		s.stop(3, true)
		<-time.After(time.Minute)
		s.all[0].Rebuild(s.all[0].Rebuildable())
		synctest.Wait()
		s.neverAdvises(3)
	})
}

func TestAdvice_NoneForOneMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(5)
		s.await(5)
		s.stop(2, true)
		s.neverAdvises(5)
		s.again(5, 0, 2)
		s.neverAdvises(5)
	})
}

// Machines without a link that keep their leases run beyond a partition, where they have the quorum.
func TestAdvice_NoneInPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(3)
		s.await(3)
		s.stop(2, false)
		s.stop(3, false)
		list := members(3)
		for i := range list {
			list[i].Alive, list[i].Address = true, list[i].Machine
		}
		s.all[0].Update(list)
		s.neverAdvises(3)
		if nodes := s.all[0].Rebuildable(); nodes != nil {
			t.Errorf("%v can be rebuilt", nodes)
		}
	})
}

// Also a machine without a replica of the store names the one that has the last replica.
func TestAdvice_NamesTheSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		defer s.close()
		s.found(5)
		s.await(5)
		s.stop(1, true)
		s.stop(2, true)
		s.again(5, time.Minute, 1)
		for _, machine := range []membership.Node{1, 3, 4, 5} {
			if _, problem := s.all[machine-1].Summary(1); !strings.HasSuffix(problem, "run cluster rebuild on node3") {
				t.Errorf("machine %d: %s", machine, problem)
			}
		}
	})
}
