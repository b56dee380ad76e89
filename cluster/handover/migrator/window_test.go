package migrator

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
)

func TestWindow_OfEachMountpoint(t *testing.T) {
	m := &Migrator{windows: map[transfer.Lane]window{}}
	begins := func(mountpoint string) bool {
		s := &session{migrator: m, key: mqtt.SessionKey{Mountpoint: mountpoint}, working: true}
		s.ask(step{Effect: &migration.Effect{To: 2}})
		return len(s.steps) > 0
	}
	for range migrationsPerOwner {
		begins("acme")
	}
	if own, other := begins("acme"), begins("beta"); own || !other {
		t.Errorf("behind a full window, a migration begins in its mountpoint: %v, in another: %v", own, other)
	}
}

func TestWindow_PinnedSessionsLeaveIt(t *testing.T) {
	m := &Migrator{windows: map[transfer.Lane]window{}, machine: migration.New(1, 0, func(string) bool { return false }, nil)}
	m.machine.Linked(2)
	s := &session{migrator: m, name: "c", working: true}
	ask := m.machine.Connect(s.name, 2)[0]
	s.add(&ask)
	for _, pinned := range []bool{false, true} {
		if pinned {
			m.machine.Receive(2, &migration.Message{Type: migration.Pinned, Client: s.name, ID: ask.Message.ID})
		}
		s.follow()
		if running := m.windows[s.lane(2)].running; (running == 0) != pinned {
			t.Errorf("pinned %v: %d migrations run", pinned, running)
		}
	}
}
