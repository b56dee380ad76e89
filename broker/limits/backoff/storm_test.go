package backoff

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// A storm gets no more checks by using more addresses, and does not hold up other addresses.
func TestLogins_SharedBudget(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	const addresses = 1000
	try := func(address int, password string, r Result) bool {
		from := netip.AddrFrom4([4]byte{10, 0, byte(address >> 8), byte(address)})
		a := l.Begin(now, Login{From: from, Username: fmt.Sprint(address), Password: password})
		if !a.Start(now) {
			return false
		}
		a.End(now, r)
		return true
	}
	checks := 0
	for round := range freeFailures {
		for address := range addresses {
			if try(address, fmt.Sprint(round), Wrong) {
				checks++
			}
		}
	}
	if want := addresses*suspectFailures + sharedBurst; checks != want {
		t.Errorf("%d checks, want %d", checks, want)
	}
	if !try(addresses, "typo", Wrong) || !try(addresses, "right", Right) {
		t.Error("an address with one failure waits")
	}
	now = now.Add(time.Second)
	if !try(addresses-1, "right", Right) || l.shared.checking != 0 || len(l.queues) != 0 {
		t.Errorf("the budget does not refill: %d checks in progress, %d queues", l.shared.checking, len(l.queues))
	}
}

func TestRefusals(t *testing.T) {
	const memory = 10 * time.Second
	var r Refusals[string]
	now := time.Unix(1000, 0)
	// asked reports whether the backend sees a login, which it accepts if right is set.
	asked := func(client, password string, right bool) bool {
		c := r.Begin(Credentials{From: nat, ClientID: client, Username: "fleet", Password: password})
		if _, refused := c.Recall(now, memory); refused {
			return false
		}
		if right {
			c.Accepted()
		} else {
			c.Refused(now, memory, "no")
		}
		return true
	}
	count := func(n int, f func(i int) bool) (sum int) {
		for i := range n {
			if f(i) {
				sum++
			}
		}
		return sum
	}
	retry := func(int) bool { return asked("door", "old", false) }
	if n := count(100, retry); n != repeatAfter {
		t.Errorf("%d checks of the same credentials, want %d", n, repeatAfter)
	}
	if !asked("door", "new", true) || !asked("window", "old", true) {
		t.Error("another password or another client is refused from memory")
	}
	now = now.Add(memory)
	if n := count(100, retry); n != 1 {
		t.Errorf("%d checks after the memory has expired, want 1", n)
	}
	if n := count(1000, func(i int) bool { return asked(fmt.Sprint(i), "guess", false) }); n < repeatAfterClients || n > 100 {
		t.Errorf("%d checks with changing client identifiers", n)
	}
	if n := count(1000, func(i int) bool { return asked(fmt.Sprint(i), "new", false) }); n != 1000 {
		t.Errorf("%d of 1000 clients are checked whose password is right for another one", n)
	}

	slow := r.Begin(Credentials{Password: "slow"})
	slow.Recall(now, memory)
	r.Clear()
	slow.Refused(now, memory, "no")
	if _, kept := r.refused.get(slow.exact); kept || !retry(0) {
		t.Error("a refusal from before Clear is remembered")
	}
	count(repeatAfter, retry)
	if r.Clear("another"); retry(0) {
		t.Error("Clear for one mountpoint affects another")
	}
	if r.Clear(""); count(100, retry) != repeatAfter {
		t.Error("Clear for a mountpoint does not affect it")
	}
}
