package users

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
)

func TestFullShare_RefusesOnlyTheTenant(t *testing.T) {
	r := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<30)})
	host, acme := r.plugin.host.Load(), ledger.Mountpoint("acme")
	host.MemoryPool(pluginName, 8).Charge(acme, 1<<40)
	hold := host.RequestMemory().Hold(acme)
	defer hold.Close()
	_, err := r.plugin.update(admin.WithMemory(t.Context(), hold), "acme", func(e editor) error { return e.putUser("ann", new(user)) })
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("the tenant's change: %v", err)
	}
	r.do("role add role=locked mountpoint=acme", "role deny role=locked topic=# mountpoint=acme")
}

func TestLargeUser_IsRefusedButCanBeDisabled(t *testing.T) {
	r := start(t, brokertest.Options{})
	put := func(size int, disabled bool) error {
		u := &user{Generation: 1, texts: texts{Description: new("")}}
		*u.Description = strings.Repeat("x", size-len(u.encode()))
		u.Disabled = disabled
		_, err := r.plugin.update(t.Context(), "acme", func(e editor) error { return e.putUser("ann", u) })
		return err
	}
	if err := errors.Join(put(maxUser, false), put(maxUser, true)); err != nil {
		t.Error(err)
	}
	if err := put(maxUser+1, true); !errors.Is(err, admin.ErrUsage) {
		t.Errorf("a larger user: %v", err)
	}
}

func TestSupersededRecords_SlowDownOnlyTheTenant(t *testing.T) {
	r := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<30)})
	r.do("role add role=r mountpoint=acme", "role deny role=r topic=a mountpoint=acme")
	pool, acme := r.plugin.supersededPool(), ledger.Mountpoint("acme")
	if pool.UsedIn("acme") == 0 {
		t.Error("the earlier version of the role is not charged")
	}
	pool.Charge(acme, pool.Capacity())
	ctx, cancel := context.WithCancel(admin.WithMemory(t.Context(), pool.Hold(acme)))
	cancel()
	if r.plugin.awaitReviews(ctx, "acme") == nil || r.plugin.awaitReviews(ctx, "beta") != nil {
		t.Error("the wrong tenant waits")
	}
	r.do("role deny role=r topic=b mountpoint=acme")
}

func TestIdleClient_KeepsNoRoles(t *testing.T) {
	c, r := new(hook.Client), emptyRealm.clone()
	r.roles["r"], r.defaults.Everyone = compile("r", new(role)), refs{{Name: "r"}}
	r.summarize()
	old := weak.Make((&snapshot{realms: map[string]*realm{"": r}}).policyOf(c).role(0))
	if runtime.GC(); old.Value() != nil || c.KeptPolicy() == nil {
		t.Error("the client keeps the role in memory")
	}
}
