package ledger

import "testing"

func TestFragmentation_IsChargedToWhoeverHasDeleted(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 256 << 20 })
	p := l.Pool(Budget{Name: "retained", Resource: Memory, LongLived: true})
	acme, steady, emptied := Mountpoint("acme"), Mountpoint("steady"), Mountpoint("emptied")
	p.Charge(steady, 20<<20)
	p.Charge(emptied, 50<<20)
	p.Release(emptied, 50<<20)
	for range 3 {
		p.Charge(acme, 50<<20)
		p.Release(acme, 45<<20)
	}
	l.ChargeFragmentation(100 << 20)
	if p.Check(acme, 1000) == nil || p.Check(steady, 1<<20) != nil || l.fragmentation.UsedIn("acme") != l.fragmentation.Used() {
		t.Errorf("got the charges %v", l.TenantMemory().Charges())
	}
	if l.ChargeFragmentation(0); l.TenantMemory().Used() != p.Used() || p.Check(acme, 1000) != nil {
		t.Errorf("%v stay charged", l.TenantMemory().Charges())
	}
}
