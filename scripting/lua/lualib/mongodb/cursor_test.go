package mongodb

import (
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
)

func TestCursors_TenantLeavesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all cursors
		add := func(tenant string) error {
			found, err := mongo.NewCursorFromDocuments(nil, nil, nil)
			if err == nil {
				_, err = all.add(&cursor{Cursor: found, tenant: tenant})
			}
			return err
		}
		for range maxCursors {
			_ = add("acme")
		}
		for _, other := range []string{"beta", ""} {
			if err := add(other); err != nil {
				t.Errorf("%q: %v", other, err)
			}
		}
		<-time.After(cursorIdle + 2*sweepInterval)
		if !all.hasRoomFor("acme") {
			t.Error("idle cursors stay open")
		}
	})
}
