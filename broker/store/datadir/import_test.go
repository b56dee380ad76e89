package datadir

import (
	"errors"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// TestHasClientData_Spool: an import must not silently replace a store that has only a backlog.
func TestHasClientData_Spool(t *testing.T) {
	dir := t.TempDir()
	st, err := pebblestore.Open(dir, importOptions)
	if err != nil {
		t.Fatal(err)
	}
	var b store.Batch
	b.AddSession(&store.Session{Key: mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: store.SpoolPrefix + "sink.db"}})
	done := make(chan error, 1)
	b.Submit(st, func(err error) { done <- err })
	if err := errors.Join(<-done, st.Close()); err != nil {
		t.Fatal(err)
	}
	if used, err := hasClientData(dir); !used || err != nil {
		t.Errorf("got %t, %v", used, err)
	}
}
