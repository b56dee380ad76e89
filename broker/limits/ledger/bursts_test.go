package ledger

import (
	"fmt"
	"testing"
)

// TestBursts: a tenant gets half of a pool beside a greedy one, and any number of tenants get little more than that together.
func TestBursts(t *testing.T) {
	l := &Ledger{IsTenant: func(string) bool { return true }}
	p := l.Pool(Budget{Name: "logins", Resource: Slots, Bursts: true, Limit: func() int64 { return 1000 }})
	for i := range 20 {
		for p.Reserve(Mountpoint(fmt.Sprint(i)), 1) == nil {
		}
	}
	if p.UsedIn("1") != 500 || p.Used() != 1500 {
		t.Errorf("the second tenant has %d, and all have %d", p.UsedIn("1"), p.Used())
	}
}
