package ledger

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func user(mountpoint string, name any) mqtt.Principal {
	return mqtt.Identity{Mountpoint: mountpoint, Source: "users", Name: fmt.Sprint(name)}.Principal()
}

// newPool returns a pool of a ledger in which all mountpoints but "plain" are tenants.
func newPool(limit, tenantLimit int64) *Pool {
	l := &Ledger{IsTenant: func(mountpoint string) bool { return mountpoint != "plain" }}
	return l.Pool(Budget{Limit: func() int64 { return limit }, TenantLimit: func(string) int64 { return tenantLimit }, Migrates: true})
}

// fill reserves one unit at a time, and returns the error that ends that. Check must agree with Reserve.
func fill(t *testing.T, p *Pool, who mqtt.Principal) error {
	for {
		want, err := p.Check(who, 1), p.Reserve(who, 1)
		if !errors.Is(err, want) {
			t.Errorf("Check returns %v, and Reserve %v", want, err)
		}
		if err != nil {
			return err
		}
	}
}

func TestShares(t *testing.T) {
	for _, x := range []struct {
		name, mountpoint  string
		users             int
		tenantLimit, want int64
		err               error
	}{
		{"one user", "", 1, -1, 900, ErrUserShare},
		{"many users", "plain", 50, -1, 1000, ErrFull},
		{"one user of a tenant", "a", 1, -1, 810, ErrUserShare},
		{"many users of a tenant", "a", 50, -1, 900, ErrTenantShare},
		{"the limit of a tenant", "a", 50, 70, 70, ErrTenantLimit},
	} {
		p := newPool(1000, x.tenantLimit)
		var err error
		for i := range x.users {
			err = fill(t, p, user(x.mountpoint, i))
		}
		if p.Used() != x.want || !errors.Is(err, x.err) {
			t.Errorf("%s: got %d and %v, want %d and %v", x.name, p.Used(), err, x.want, x.err)
		}
		if err := p.Reserve(user("b", 0), 50); err != nil && x.want < 1000 {
			t.Errorf("%s: a namesake in another tenant: %v", x.name, err)
		}
	}
}

func TestShareIncludesTheNewAmount(t *testing.T) {
	p := newPool(1000, -1)
	if p.Reserve(user("", 0), 901) == nil || p.ReserveWithin(user("", 0), 91, 100) == nil || p.Used() != 0 {
		t.Errorf("%d are reserved", p.Used())
	}
}

func TestConcurrentReservations(t *testing.T) {
	p := newPool(0, 500)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			for range 100 {
				_ = p.Reserve(user("a", i), 1)
			}
		})
	}
	if all.Wait(); p.UsedByParty(user("a", 0)) != 500 {
		t.Errorf("the tenant has %d", p.UsedIn("a"))
	}
	for i := range 8 {
		p.Release(user("a", i), p.UsedBy(user("a", i)))
	}
	if p.Used() != 0 || len(p.tenants)+len(p.principals) != 0 {
		t.Errorf("left: %d, %v, %v", p.Used(), p.tenants, p.principals)
	}
}

func TestAbsentNodes(t *testing.T) {
	p, who := newPool(0, 100), user("a", 0)
	for _, x := range []struct {
		absent        int
		release, want int64
	}{{0, 0, 100}, {2, 0, 300}, {1, 50, 300}, {0, 199, 300}, {0, 250, 100}} {
		p.ledger.SetAbsentNodes(x.absent)
		p.Release(who, x.release)
		if _ = fill(t, p, who); p.Used() != x.want {
			t.Errorf("%+v: got %d", x, p.Used())
		}
	}
}

// TestOverdraft_OnDisk: what a tenant brings from another node leaves the others their room, also if the limit is set later.
func TestOverdraft_OnDisk(t *testing.T) {
	for _, limit := range []int64{1000, 0} {
		l := &Ledger{IsTenant: func(string) bool { return true }}
		p := l.Pool(Budget{Resource: Disk, Limit: func() int64 { return limit }})
		p.Charge(Mountpoint("a"), 1700)
		if limit == 0 {
			limit = 1000
			p.Reassess()
		}
		if a, b := p.RoomIn("a", 0), p.RoomIn("b", 0); a != 0 || b != 90 {
			t.Errorf("the tenants have room for %d and %d", a, b)
		}
	}
}

func TestPayer(t *testing.T) {
	unverified := func(name string) mqtt.Principal {
		return Payer("a", mqtt.Identity{Mountpoint: "a", Source: mqtt.SourceUnverified, Name: name}.Principal())
	}
	if unverified("x") != unverified("y") {
		t.Error("an unverified name has a share of its own")
	}
	if Payer("a", user("a", 0)) != user("a", 0) || Payer("a", mqtt.Principal{}) != Mountpoint("a") {
		t.Error("a charge goes to another user or tenant")
	}
}

func TestHold_Prepaid(t *testing.T) {
	p := new(Ledger).Pool(Budget{})
	h := p.Hold(Mountpoint("acme")).Prepaid(10)
	h.Charge(8)
	if err := h.Reserve(7); err != nil || p.Used() != 5 {
		t.Errorf("the pool has %d of 15: %v", p.Used(), err)
	}
	h.Release(2)
	if h.Close(); p.Used() != 0 {
		t.Errorf("%d are left", p.Used())
	}
}

func TestTenantMemory(t *testing.T) {
	const all = 10_000
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 3 * all })
	var pools []*Pool
	for i := range 3 {
		pools = append(pools, l.Pool(Budget{Name: fmt.Sprint(i), Resource: Memory, Limit: func() int64 { return all * 3 / 4 }}))
	}
	greedy := user("a", "") // only a name has a charge of its own
	for i, want := range []error{ErrUserShare, ErrTenantMemory, ErrTenantMemory} {
		if err := fill(t, pools[i], greedy); !errors.Is(err, want) {
			t.Errorf("pool %d: %v, want %v", i, err, want)
		}
	}
	if n, little := l.TenantMemory().Used(), pools[2].Used(); n-little != all*81/100 || little != all/smallHolding {
		t.Errorf("the user has %d, and %d of the last pool", n, little)
	}
	for who, n := range map[mqtt.Principal]int64{user("b", 0): all / 10, user("", 0): all / 3} {
		if err := pools[2].Reserve(who, n); err != nil {
			t.Errorf("%v: %v", who, err)
		}
	}
	for _, p := range pools {
		p.ReleaseAll()
	}
	if n := l.TenantMemory().Used(); n != 0 {
		t.Errorf("%d are left", n)
	}
}

func TestOverdraft_CostsOthersNoRoom(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 30_000 })
	p, all := l.Pool(Budget{Resource: Memory, Limit: func() int64 { return 10_000 }}), l.TenantMemory()
	p.Charge(Mountpoint("c"), 2000)
	p.Charge(Mountpoint("a"), 20_000)
	if n := all.overdrafts["a"]; n != 20_000-7200 || p.Check(user("a", 1), 1) == nil {
		t.Errorf("the overdraft is %d, or the tenant gets more", n)
	}
	if _ = fill(t, p, Mountpoint("b")); p.UsedIn("b") != 800*81/100 {
		t.Errorf("the other tenant gets %d", p.UsedIn("b"))
	}
	if p.ReleaseAll(); p.overdrawn != 0 || all.overdrawn != 0 {
		t.Errorf("overdrafts are left: %v, %v", p.overdrafts, all.overdrafts)
	}
}

func TestMaxMemory_KeepsRoomForOthers(t *testing.T) {
	const limit = 3 << 20
	l := &Ledger{IsTenant: func(string) bool { return true }, MaxMemory: func(string) int64 { return limit }}
	l.LimitTenants(func() int64 { return 256 << 20 })
	l.LimitReplicated()
	sessions, retained := l.Pool(Budget{Name: "sessions", Resource: Memory}), l.Pool(Budget{Name: "retained", Resource: Memory}).Replicated()
	for !l.TenantMemory().Overdrawn("a") { // as migrations do
		sessions.Charge(Mountpoint("a"), 1<<10)
	}
	if n := sessions.UsedIn("a"); n < limit || n > limit*5/4 {
		t.Errorf("overdrawn at %d bytes", n)
	}
	l.SetAbsentNodes(1)
	if l.TenantMemory().Overdrawn("a") {
		t.Error("overdrawn during a failover")
	}
	for retained.Reserve(Mountpoint("b"), 1<<10) == nil {
	}
	if n := retained.UsedIn("b"); n != limit/replicatedShare {
		t.Errorf("%d bytes are replicated", n)
	}
}

func TestMaxMemory_DividesSmallPools(t *testing.T) {
	const limit = 1 << 20
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.MaxMemory = func(string) int64 { return l.TenantMemory().Capacity() / 5 }
	l.LimitTenants(func() int64 { return 256 << 20 })
	p := l.Pool(Budget{Resource: Memory, Limit: func() int64 { return limit }})
	for i, want := range []int64{limit / 2, limit / 5, limit / 5} {
		mountpoint := string(rune('a' + i))
		for p.Reserve(Mountpoint(mountpoint), 1<<10) == nil {
		}
		if got := p.UsedIn(mountpoint); got > want+1<<10 || got < want-1<<10 {
			t.Errorf("tenant %d gets %d bytes, want %d", i, got, want)
		}
	}
	l.MaxMemory = func(string) int64 { return 1 << 20 }
	if err := p.Hold(Mountpoint("d")).Admit(limit / 20); err != nil {
		t.Errorf("the only message of a tenant: %v", err)
	}
}

func TestMaxMemory_FailoverLeavesTheGuaranteeOfOthers(t *testing.T) {
	for percent, want := range map[int64]int64{10: 20, 40: 45, 48: 90} { // two tenants; the last ones have no guarantee
		l := &Ledger{IsTenant: func(string) bool { return true }}
		l.MaxMemory = func(string) int64 { return l.TenantMemory().Capacity() / 100 * percent }
		l.TotalMaxMemory = func() int64 { return 2 * l.MaxMemory("") }
		l.LimitTenants(func() int64 { return 512 << 20 })
		l.SetAbsentNodes(1)
		if got := (l.TenantMemory().RoomIn("a", 0) + 1<<10) * 100 / l.TenantMemory().Capacity(); got != want {
			t.Errorf("a limit of %d %% is raised to %d %%, want %d", percent, got, want)
		}
	}
}

// TestMaxMemory_LeavesRoomForAFailover: a tenant without a limit never has more on a machine than it could have on a single node.
func TestMaxMemory_LeavesRoomForAFailover(t *testing.T) {
	var hosted int64
	l := &Ledger{IsTenant: func(string) bool { return true }, Hosted: func(string) int64 { return hosted }}
	l.LimitTenants(func() int64 { return 512 << 20 })
	l.ExpectFailovers()
	all := l.TenantMemory()
	for _, x := range []struct{ absent, hosted, want int64 }{{0, 0, 45}, {1, 45, 45}, {1, 20, 70}, {1, 0, 90}} { // in percent
		l.SetAbsentNodes(int(x.absent))
		hosted = all.Capacity() / 100 * x.hosted
		if got := (all.RoomIn("a", 0) + 1<<10) * 100 / all.Capacity(); got != x.want {
			t.Errorf("%+v: got %d", x, got)
		}
	}
}

func TestMaxMemory_OnALargeMachine(t *testing.T) {
	limit := int64(32 << 20)
	l := &Ledger{IsTenant: func(string) bool { return true }, MaxMemory: func(string) int64 { return limit }}
	l.LimitTenants(func() int64 { return 8 << 30 })
	for _, name := range []string{"a", "b", "c"} {
		for p := l.Pool(Budget{Name: name, Resource: Memory}); p.Reserve(Mountpoint("acme"), 64<<10) == nil; {
		}
	}
	all := l.TenantMemory()
	if n := all.UsedIn("acme"); n > limit+1<<20 || all.Overdrawn("acme") {
		t.Errorf("the tenant has %d bytes", n)
	}
	if l.Pool(Budget{Name: "d", Resource: Memory}).Reserve(Mountpoint("acme"), 24<<20) == nil {
		t.Error("a large reservation passes as a small one")
	}
	limit /= 2
	if !all.Overdrawn("acme") {
		t.Error("it is not overdrawn with a lower limit")
	}
}

func TestReplicatedMemory(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 90_000 })
	l.LimitReplicated()
	pool := func(name string) *Pool { return l.Pool(Budget{Name: name, Resource: Memory}) }
	pool("records").Replicated().Charge(Mountpoint("a"), 5000)
	p := pool("retained").Replicated()
	if err := fill(t, p, user("a", 0)); !errors.Is(err, ErrReplicatedMemory) || p.Used() != 4000-principalBytes-1 {
		t.Errorf("%v after %d", err, p.Used())
	}
	if err := errors.Join(p.Reserve(user("b", 0), 800), pool("local").Reserve(user("a", 0), 10_000)); err != nil {
		t.Error(err)
	}
}

// TestTenantMemory_CountsPrincipals: a byte of a deleted user keeps its name in memory.
func TestTenantMemory_CountsPrincipals(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 3_000_000 })
	l.LimitReplicated()
	p, users := l.Pool(Budget{Resource: Memory}).Replicated(), 0
	for p.Reserve(user("a", users), 100) == nil {
		users++
	}
	if int64(users*principalBytes) > l.ReplicatedMemory().Capacity() {
		t.Errorf("%d users fit", users)
	}
	if p.ReleaseAll(); l.TenantMemory().Used()+l.ReplicatedMemory().Used() != 0 {
		t.Error("their charges stay")
	}
	disk := l.Pool(Budget{Name: "disk", Resource: Disk})
	if disk.Charge(user("a", 0), 1); l.TenantMemory().UsedIn("a") < principalBytes {
		t.Error("the owner of data on disk is not charged")
	}
	if disk.ReleaseAll(); l.TenantMemory().Used() != 0 {
		t.Error("its charge stays")
	}
}
