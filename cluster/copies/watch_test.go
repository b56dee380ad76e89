package copies

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		summary("2 of 3: no current copy on node2; the loss of one more machine costs the service of this node until another one is back")
		<-time.After(2 * missingPatience)
		missing := slices.Concat(s.alarmedOf(1, alarm.CopiesMissing), s.alarmedOf(3, alarm.CopiesMissing))
		slices.Sort(missing)
		if got := strings.Join(missing, " "); got != "node1 node2 node3" {
			t.Errorf("copies are missing of %s, want node1 node2 node3", got)
		}
		if guests := slices.Concat(s.alarmedOf(1, alarm.NodeGuest), s.alarmedOf(3, alarm.NodeGuest)); !slices.Equal(guests, []string{"node2"}) {
			t.Errorf("%v are said to be guests, want node2", guests)
		}
		s.stop(3, false)
		<-time.After(time.Minute)
		want("no_majority node1", "no_majority node2", "no_majority node3")
		summary("? of 3: most machines with its copies do not answer: node2, node3; if they are gone for good, run cluster rebuild on node1")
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
