package conn

import (
	"testing"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
)

func TestReservations_BudgetShrinksUnderATenant(t *testing.T) {
	l := &ledger.Ledger{IsTenant: func(string) bool { return true }}
	rs := reservations{ledger: l, pool: l.Pool(ledger.Budget{Name: "large_packets"})}
	var all []*reservation
	granted := func(tenant string, memoryLimit int64) (n int) {
		for range 20 {
			r := &reservation{watch: pressure.NewFixed(0, memoryLimit), wake: func() {}, owner: ledger.Mountpoint(tenant), cost: 1 << 20}
			all = append(all, r)
			if rs.request(r); r.granted.Load() {
				n++
			}
		}
		return n
	}
	if got, want := [...]int{granted("a", 256<<20), granted("b", 128<<20), granted("c", 128<<20)}, [...]int{8, 4, 0}; got != want {
		t.Errorf("got %v reservations, want %v", got, want)
	}
	for _, r := range all {
		rs.release(r)
	}
	if rs.pool.Used() != 0 || rs.turns.Len()+len(rs.queues)+len(rs.held) > 0 {
		t.Error("something is left")
	}
}
