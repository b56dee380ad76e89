//go:build linux

package storage

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// TestBackup_OnTheDataDisk: with tenants, a backup takes its space at once, and only if that can be spared.
func TestBackup_OnTheDataDisk(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data := t.TempDir()
	must(os.WriteFile(filepath.Join(data, datadir.LockFile), nil, 0o600))
	d, err := pebblestore.Open(filepath.Join(data, datadir.Store), pebblestore.Options{})
	must(err)
	defer d.Close()
	m, committed := &mqtt.Message{Topic: "t", Retain: true, Payload: make([]byte, 1<<20)}, make(chan error, 1)
	_, _ = rand.Read(m.Payload)
	b := store.Batch{Ops: []store.Op{{Kind: store.PutRetained, Message: m}}}
	d.Commit(&b, func(err error) { committed <- err })
	must(<-committed)
	must(d.Compact(t.Context()))
	a := &Admin{Disk: d, Shared: shared.New(), DataDir: data, Tenants: new(tenancy.Accounts), Pressure: pressure.NewFixed(0, 0)}

	const minFree = 8 << 20
	backup := func(name string, free int64) (linked bool, err error) {
		a.Pressure.SetDisk(free, minFree)
		call := &admin.Call{Words: []string{filepath.Join(data, name)}}
		if _, err := a.backup(t.Context(), d, call); err != nil {
			return false, err
		}
		_, err = a.verify(t.Context(), d, call)
		must(err)
		tables, _ := filepath.Glob(filepath.Join(data, name, datadir.Store, "*.sst"))
		copied, err := os.Stat(tables[0])
		must(err)
		live, err := os.Stat(filepath.Join(data, datadir.Store, copied.Name()))
		return os.SameFile(copied, live), err
	}
	if linked, err := backup("plain", 2*minFree); !linked || err != nil {
		t.Errorf("without tenants: linked %t, %v", linked, err)
	}
	a.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	if _, err := backup("copied", 2*minFree); err == nil || !strings.Contains(err.Error(), "another file system") {
		t.Errorf("without room: %v", err)
	}
	if linked, err := backup("copied", 8*minFree); linked || err != nil {
		t.Errorf("with room: linked %t, %v", linked, err)
	}
}
