package backoff

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var nat = netip.MustParseAddr("10.0.0.1")

func login(client, user, password string) Login {
	return Login{From: nat, ClientID: client, Username: user, Password: password}
}

// TestLogins: failures delay passwords from the address, and for the user name from other addresses that have
// guessed, but none of a client whose password was right before.
func TestLogins(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	at := func(address string, x Login) Login { x.From = netip.MustParseAddr(address); return x }
	seen := login("c", "ann", "right")
	l.Begin(now, seen).End(now, Right)
	logged := 0
	for i := range 1000 {
		if l.Begin(now, login(fmt.Sprint(i), "ann", fmt.Sprint(i))).End(now, Wrong) {
			logged++
		}
	}
	if logged != 1 {
		t.Errorf("a burst is logged %d times", logged)
	}
	check := func(what string, x Login, want time.Duration) {
		t.Helper()
		if got := l.Begin(now, x).Delay(); got != want {
			t.Errorf("%s waits %s, want %s", what, got, want)
		}
	}
	check("the client seen before", seen, 0)
	check("another password of it", login("c", "ann", "wrong"), maxDelay)
	check("the client after that guess", seen, maxDelay)
	check("the right one under another client identifier", login("d", "ann", "right"), maxDelay)
	check("another user behind the address", login("e", "bob", "x"), maxDelay)
	check("the user elsewhere", at("10.0.0.2", seen), 0)
	l.Begin(now, at("10.0.0.2", login("f", "ann", "guess"))).End(now, Wrong)
	l.Begin(now, at("10.0.0.2", login("g", "eve", "right"))).End(now, Right)
	check("the user at an address that has guessed", at("10.0.0.2", seen), maxDelay)
	check("another user there", at("10.0.0.2", login("e", "bob", "x")), 0)
	l.Begin(now, at("10.0.0.2", login("f", "ann", "right"))).End(now, Right)
	check("the user there after the right password", at("10.0.0.2", seen), 0)
	now = now.Add(suspension)
	check("the client a minute later", seen, 0)
	now = now.Add(time.Minute) // however many there were
	check("the address later", login("e", "ann", "x"), 0)

	for i := range 20 {
		l.Begin(now, at(fmt.Sprintf("2001:db8::%d", i), login("x", fmt.Sprint(i), "x"))).End(now, Wrong)
	}
	check("the same network of IPv6", at("2001:db8::ffff", login("y", "new", "x")), 10*delayPerFailure)
	check("another one", at("2001:db8:0:1::1", login("y", "new", "x")), 0)
}

// A fleet with one password does not give a guesser one fast answer for each device.
func TestLogins_SharedPassword(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for i := range 1000 {
		l.Begin(now, login(fmt.Sprint(i), "fleet", "right")).End(now, Right)
		l.Begin(now, login("thief", "other", "wrong")).End(now, Wrong)
	}
	for i := range maxProbes {
		l.Begin(now, login(fmt.Sprint(i), "fleet", "guess"))
	}
	if l.Begin(now, login("999", "fleet", "right")).Start(now) {
		t.Error("the right password is answered at once")
	}
}

// A login that something else than its password may have got accepted earns no pass for that password.
func TestLogins_PassNeedsTheSameWay(t *testing.T) {
	for _, via := range []Via{{Method: "JWT"}, {Listener: "ssl.devices"}, {Certificate: "x"}, {Proven: true}} {
		var l Logins
		now, x := time.Unix(1000, 0), login("c", "admin", "guess")
		other := x
		other.Via = via
		l.Begin(now, other).End(now, Right)
		if l.Begin(now, other).paced || !l.Begin(now, x).paced {
			t.Errorf("%+v: the pass is not for that way alone", via)
		}
	}
}

// Checks in progress and abandoned ones use up the budget; right passwords give it back.
func TestLogins_Budget(t *testing.T) {
	for result, want := range map[Result]int{Right: 1000, Undecided: 1000, Abandoned: budget} {
		var l Logins
		now, started := time.Unix(1000, 0), 0
		for i := range 1000 {
			if a := l.Begin(now, login(fmt.Sprint(i), "ann", fmt.Sprint(i))); a.Start(now) {
				started++
				a.End(now, result)
			}
		}
		if started != want || len(l.queues) != 0 {
			t.Errorf("result %d: %d checks, want %d; %d lines are left", result, started, want, len(l.queues))
		}
	}
}

// Many connections give no more guesses, and hold up neither other users nor, once they hang up, the victim.
func TestLogins_Pace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Logins
		var checked atomic.Int64
		var hungUp atomic.Bool
		var all sync.WaitGroup
		var attempts []*Attempt // all begin before the first has failed, which would delay the others
		for i := range 1000 {
			attempts = append(attempts, l.Begin(time.Now(), login("c", "ann", fmt.Sprint(i))))
		}
		for _, a := range attempts {
			all.Go(func() {
				if a.Wait(hungUp.Load) {
					checked.Add(1)
					a.End(time.Now(), Wrong)
				}
			})
		}
		honest := func(user string) {
			t.Helper()
			began := time.Now()
			a := l.Begin(began, login("c", user, "right"))
			if !a.Wait(func() bool { return time.Since(began) > maxDelay+time.Second }) {
				t.Errorf("%s is locked out", user)
			}
			a.End(time.Now(), Right)
		}
		synctest.Wait()
		honest("bob")
		if n := checked.Load(); n < budget || n > budget+6*guessesPerSecond {
			t.Errorf("%d guesses in 6 s", n)
		}
		hungUp.Store(true)
		honest("ann")
		if all.Wait(); len(l.queues) != 0 {
			t.Errorf("%d lines are left", len(l.queues))
		}
	})
}

// Devices that repeat an old password leave the budget to others.
func TestLogins_RepeatedWrongPassword(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for i := range 1000 {
		l.Begin(now, login(fmt.Sprint(i), "fleet", "old")).End(now, Wrong)
	}
	if spent := l.spent.Count(now, nat); spent != 1 {
		t.Errorf("%v of the budget is spent", spent)
	}
}

// Devices with the same old password use the budget once, also if they all arrive before the first is refused.
func TestLogins_RepeatedAtOnce(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	var fleet []*Attempt
	for i := range 1000 {
		fleet = append(fleet, l.Begin(now, login(fmt.Sprint(i), "fleet", "old")))
	}
	for i, a := range fleet {
		if !a.Start(now) {
			t.Fatalf("device %d waits", i)
		}
		a.End(now, Wrong)
	}
}

// A fleet behind one address is checked as fast as the checks allow, and those that wait cost little.
func TestLogins_FleetBehindOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds, check = 20, time.Second
		var l Logins
		var polls atomic.Int64
		var all sync.WaitGroup
		began := time.Now()
		for i := range rounds * budget {
			a := l.Begin(began, login(fmt.Sprint(i), fmt.Sprint(i), "right"))
			all.Go(func() {
				if !a.Wait(func() bool { polls.Add(1); return false }) {
					t.Error("a device is refused")
				}
				<-time.After(check)
				a.End(time.Now(), Right)
			})
		}
		all.Wait()
		if took := time.Since(began); took != rounds*check {
			t.Errorf("the fleet took %s, want %s", took, rounds*check)
		}
		if each := polls.Load() / (rounds * budget); each > rounds {
			t.Errorf("each connection was polled %d times", each)
		}
	})
}

// TestBounded: neither addresses nor secrets take memory without end.
func TestBounded(t *testing.T) {
	var b Buckets[int]
	var s recent[bool]
	now := time.Unix(1000, 0)
	for i := range 3 * maxKeys {
		b.Add(now, i, 1, 1)
		s.put(uint64(i), true, 100)
	}
	has := func(key uint64) bool { is, _ := s.get(key); return is }
	if len(b) > maxKeys || len(s.now)+len(s.before) > 100 || !has(3*maxKeys-1) || !has(3*maxKeys-50) {
		t.Errorf("%d keys, %d+%d secrets", len(b), len(s.now), len(s.before))
	}
}

// TestLogins_LongNames: wrong passwords for long user names take no more memory than others.
func TestLogins_LongNames(t *testing.T) {
	var l Logins
	used := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := used()
	for i := range 1000 {
		now := time.Unix(1000, 0)
		l.Begin(now, login("c", fmt.Sprint(i, strings.Repeat("x", 60000)), "x")).End(now, Wrong)
	}
	if grown := used() - before; grown > 1<<20 {
		t.Errorf("%d bytes for 1000 names", grown)
	}
	runtime.KeepAlive(&l)
}
