package ledger

import (
	"fmt"
	"testing"
)

// TestBursts: beside a greedy tenant, the user of another gets nine tenths of half of a pool. All tenants together stay bounded.
func TestBursts(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	p := l.Pool(Budget{Name: "logins", Resource: Slots, Bursts: true, Limit: func() int64 { return 1000 }})
	for i := range 20 {
		for p.Reserve(Mountpoint(fmt.Sprint(i)), 1) == nil {
		}
	}
	if p.UsedIn("1") != 450 || p.Used() != 1500 {
		t.Errorf("the second tenant has %d, and all have %d", p.UsedIn("1"), p.Used())
	}
}
