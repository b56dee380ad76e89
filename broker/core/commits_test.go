package core

import (
	"slices"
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
	acme := mqtt.SessionKey{Mountpoint: "acme"}
	for name, ops := range map[string][]store.Op{
		"large": {{Kind: store.Complete, Key: acme, Reads: 64 << 20}},
		"many":  slices.Repeat([]store.Op{{Kind: store.Complete, Key: acme}}, 15_000),
	} {
		commitMeter{s, tenants}.Commit(&store.Batch{Ops: ops}, func(error) {})
		if !tenants.Of("acme").FarBehind() {
			t.Errorf("%s: further acknowledgements would not wait", name)
		}
		if s.done(nil); tenants.Of("acme").Uncommitted.Load() != 0 {
			t.Errorf("%s: the charge stays", name)
		}
	}
}
