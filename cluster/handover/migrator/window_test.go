package migrator

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestWindow_OfEachMountpoint(t *testing.T) {
	m := &Migrator{windows: map[source]window{}}
	begins := func(mountpoint string) bool {
		s := &session{migrator: m, key: mqtt.SessionKey{Mountpoint: mountpoint}, working: true}
		var request step
		request.To = 2
		s.ask(request)
		return len(s.steps) > 0
	}
	for range migrationsPerOwner {
		begins("acme")
	}
	if own, other := begins("acme"), begins("beta"); own || !other {
		t.Errorf("behind a full window, a migration begins in its mountpoint: %v, in another: %v", own, other)
	}
}
