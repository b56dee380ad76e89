package users

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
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

func TestDiskMargin_RefusesOnlyALargeTenant(t *testing.T) {
	const minFree = 64 << 20
	w := pressure.NewFixed(0, 1<<30)
	w.Reserve(1)
	w.SetDisk(minFree*5/4, minFree)
	r := start(t, brokertest.Options{Pressure: w})
	host := r.plugin.host.Load()
	host.Tenants().Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
	host.MemoryPool(pluginName, 8).Charge(ledger.Mountpoint("acme"), 8<<20)
	for mountpoint, want := range map[string]error{"acme": ledger.ErrDiskMargin, "beta": nil} {
		hold := host.RequestMemory().Hold(ledger.Mountpoint(mountpoint))
		_, err := r.plugin.update(admin.WithMemory(t.Context(), hold), mountpoint, func(e editor) error { return e.putUser("ann", new(user)) })
		if hold.Close(); !errors.Is(err, want) {
			t.Errorf("%s: %v", mountpoint, err)
		}
	}
	r.do("role add role=locked mountpoint=acme") // the operator
}

// TestLargeChange_IsRefusedOnlyForATenant: deleting a role rewrites its users, and all other changes wait for that.
func TestLargeChange_IsRefusedOnlyForATenant(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=r mountpoint=acme")
	_, err := r.plugin.update(t.Context(), "acme", func(e editor) (err error) {
		for i := 0; i < 2500 && err == nil; i++ {
			err = e.putUser(fmt.Sprint(i), &user{Description: new(strings.Repeat("x", 7000)), Roles: refs{{Name: "r"}}})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	hold := r.plugin.host.Load().RequestMemory().Hold(ledger.Mountpoint("acme"))
	defer hold.Close()
	_, err = r.plugin.update(admin.WithMemory(t.Context(), hold), "acme", func(e editor) error { return e.delete(kindRole, "r") })
	if !errors.Is(err, admin.ErrUsage) || !strings.Contains(err.Error(), "16 MB at once") {
		t.Errorf("the tenant's change: %v", err)
	}
	r.do("role delete role=r mountpoint=acme")
}

func TestLargeUser_IsRefusedButCanBeDisabled(t *testing.T) {
	r := start(t, brokertest.Options{})
	put := func(size int, disabled bool) error {
		u := &user{Generation: 1, Description: new("")}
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
	r.do("role add role=r mountpoint=beta", "role add role=r mountpoint=acme", "role deny role=r topic=a mountpoint=acme")
	pool, acme := r.plugin.supersededPool(), ledger.Mountpoint("acme")
	if pool.UsedIn("acme") == 0 {
		t.Error("the earlier version of the role is not charged")
	}
	if pool.UsedIn("beta") != 0 {
		t.Error("another tenant is charged")
	}
	pool.Charge(acme, pool.Capacity())
	if _, err := r.plugin.tryUpdate(admin.WithMemory(t.Context(), pool.Hold(acme)), "acme", func(editor) error { return nil }); !errors.Is(err, errReviewsBehind) {
		t.Errorf("a change that already waits for its turn: %v", err)
	}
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

func TestSmallRequest_ReservesForStoredRecords(t *testing.T) {
	r := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<30)}, "role add role=r mountpoint=acme")
	for i := range 10 {
		r.do("user import mountpoint=acme path=" + file(t, fmt.Sprintf(
			`{"roles":[{"rolename":"r"}],"groups":[{"groupname":"%d","textname":"%0100000d","roles":[{"rolename":"r"}]}]}`, i, 0)))
	}
	within := func(limit int64, run func(context.Context) error) error {
		pool := r.plugin.host.Load().Ledger().Pool(ledger.Budget{Name: fmt.Sprint("test", limit), Resource: ledger.Memory, Limit: func() int64 { return limit }})
		err := run(admin.WithMemory(t.Context(), pool.Hold(ledger.Mountpoint("acme"))))
		if pool.Used() != 0 {
			t.Errorf("%d bytes stay reserved", pool.Used())
		}
		return err
	}
	deleteRole := func(ctx context.Context) error {
		_, err := r.plugin.update(ctx, "acme", func(e editor) error { return e.delete(kindRole, "r") })
		return err
	}
	list := func(ctx context.Context) error {
		noRows := func(directory, *admin.Call) func(string, string) [][]any {
			return func(string, string) [][]any { return nil }
		}
		_, err := r.plugin.listing(kindGroup, "group", noRows)(ctx, &admin.Call{Command: new(admin.Command), Args: map[string]string{"mountpoint": "acme"}})
		return err
	}
	for i, err := range []error{within(50_000, list), within(800_000, deleteRole)} {
		if !errors.Is(err, admin.ErrNoMemory) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if err := errors.Join(within(700_000, list), within(4<<20, deleteRole)); err != nil {
		t.Error(err)
	}
}

func TestEMQXACL_AllCountsAsCondition(t *testing.T) {
	_, err := readEMQXACL("f", `{allow, {'and', [`+strings.Repeat("all,", maxSelectors)+`all]}, all, ["a"]}.`, true)
	if err == nil || !strings.Contains(err.Error(), "conditions") {
		t.Errorf("got %v", err)
	}
}

func TestUpgrades_MountpointsTakeTurns(t *testing.T) {
	var q upgradeQueue
	for q.push(&upgrade{mountpoint: "acme"}) {
	}
	if x := (&upgrade{mountpoint: "beta"}); !q.push(x) || !slices.Contains(q.take(), x) {
		t.Error("one mountpoint holds up another")
	}
}
