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
