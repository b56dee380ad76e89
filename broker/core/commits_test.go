package core

import (
	"testing"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// pausedStore leaves the end of a commit to the test.
type pausedStore struct {
	store.Store
	done func(error)
}

func (s *pausedStore) Commit(_ *store.Batch, done func(error)) { s.done = done }

func TestCommitMeter_ChargesReads(t *testing.T) {
	s, tenants := new(pausedStore), new(tenancy.Accounts)
	tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	op := store.Op{Kind: store.Complete, Key: mqtt.SessionKey{Mountpoint: "acme"}, Reads: 64 << 20}
	commitMeter{s, tenants}.Commit(&store.Batch{Ops: []store.Op{op}}, func(error) {})
	if !tenants.Of("acme").FarBehind() {
		t.Error("further acknowledgements would not wait")
	}
	if s.done(nil); tenants.Of("acme").Uncommitted.Load() != 0 {
		t.Error("the charge stays")
	}
}
