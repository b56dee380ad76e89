package datadir

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/conf/atomicfile"
)

// Restore syncs the data directory when the old data is set aside, and again when the backup is in place.
func TestRestore_SyncsDataDir(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data, backup := t.TempDir(), t.TempDir()
	_, err := VerifyStore(t.Context(), filepath.Join(data, Store), func(d *pebblestore.Store) error {
		return d.Backup(filepath.Join(backup, Store))
	})
	must(err)
	must(os.Mkdir(filepath.Join(data, Replicas), 0o700))
	must(os.WriteFile(filepath.Join(backup, BackupFile), []byte("{}"), 0o600))
	must(os.WriteFile(filepath.Join(backup, Keys), nil, 0o600))

	var synced [][]string // the entries that exist at each sync of data
	t.Cleanup(func() { syncDir = atomicfile.SyncDir })
	syncDir = func(dir string) error {
		if dir == data {
			synced = append(synced, slices.DeleteFunc([]string{Store, Replicas, Keys}, func(name string) bool {
				_, err := os.Stat(filepath.Join(data, name))
				return err != nil
			}))
		}
		return nil
	}
	must(Restore(t.Context(), data, backup, true, io.Discard, RestoreHooks{
		Prepare: func(store.Store, time.Time) (int, error) { return 0, nil },
		Check:   func(_, _ *shared.Replica) ([]string, error) { return nil, nil }}))
	if want := [][]string{{}, {Store, Keys}}; !slices.EqualFunc(synced, want, slices.Equal) {
		t.Errorf("synced %q, want %q", synced, want)
	}
}
