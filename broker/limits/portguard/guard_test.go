package portguard

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// fake is a connection from an address, with a descriptor.
type fake struct {
	net.Conn
	from   string
	fd     uintptr
	closed atomic.Bool
}

func (f *fake) RemoteAddr() net.Addr                  { return &net.TCPAddr{IP: net.ParseIP(f.from)} }
func (f *fake) Close() error                          { f.closed.Store(true); return nil }
func (f *fake) SyscallConn() (syscall.RawConn, error) { return rawFD{fd: f.fd}, nil }

type rawFD struct {
	syscall.RawConn
	fd uintptr
}

func (r rawFD) Control(f func(uintptr)) error { f(r.fd); return nil }

// flood adds n connections and returns how many of them stay open.
func flood(g *Guard, n int, from string, fd uintptr) (open int) {
	all := make([]fake, n)
	for i := range all {
		all[i].from, all[i].fd = from, fd
		g.Add(&all[i])
	}
	for i := range all {
		if !all[i].closed.Load() {
			open++
		}
	}
	return open
}

func TestGuard_EvictsFromBusiestAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		evicted := 0
		g := New(Limits{Evictable: 8, Protected: 1}, func(net.Addr) { evicted++ })
		other, member := &fake{from: "10.0.0.2"}, &fake{from: "10.0.0.1"}
		pending, e := g.Add(other), g.Add(member)
		if !e.Protect() || pending.Protect() {
			t.Error("want exactly one protected connection")
		}
		if open := flood(g, 100, "10.0.0.1", 0); open != 7 || evicted != 93 {
			t.Errorf("%d open, %d evicted", open, evicted)
		}
		if other.closed.Load() || member.closed.Load() {
			t.Error("the flood evicted a protected connection, or that of another address")
		}
		e.Release()
		if flood(g, 10, "10.0.0.1", 0); !e.Evicted() || e.Protect() {
			t.Error("a released connection is still protected")
		}
	})
}

func TestGuard_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limits{Evictable: 30, Protected: 30, ScarceFrom: 400, Scarce: 7}
		if open := flood(New(l, nil), 100, "10.0.0.1", 400); open != 7 {
			t.Errorf("%d connections while descriptors are scarce", open)
		}
		l.Total = 10
		g, protected := New(l, nil), 0
		for range 20 {
			if g.Add(&fake{from: "10.0.0.1"}).Protect() {
				protected++
			}
		}
		if open := flood(g, 100, "10.0.0.1", 0); protected != 9 || open != 1 {
			t.Errorf("%d protected and %d other connections", protected, open)
		}
	})
}

func TestGuard_Timeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Limits{Evictable: 8, Protected: 8, Timeout: time.Second}, nil)
		silent, member := &fake{from: "10.0.0.1"}, &fake{from: "10.0.0.1"}
		g.Add(silent)
		g.Add(member).Protect()
		<-time.After(2 * time.Second)
		if !silent.closed.Load() || member.closed.Load() {
			t.Errorf("closed: silent %t, protected %t", silent.closed.Load(), member.closed.Load())
		}
	})
}

// exhausted is a listener that is out of descriptors at first.
type exhausted struct {
	net.Listener
	calls int
}

func (l *exhausted) Accept() (net.Conn, error) {
	if l.calls++; l.calls < 3 {
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	return &fake{from: "10.0.0.1"}, nil
}

func TestListener_SurvivesLackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Limits{}, nil)
		c, err := g.Listener(&exhausted{}).Accept()
		if err != nil || Of(c) == nil {
			t.Fatal(c, err)
		}
		if c.Close(); len(g.strangers.sources)+len(g.occupied)+g.evictable != 0 {
			t.Error("a closed connection is still tracked")
		}
	})
}

func TestGuard_OwnersLeavePlaces(t *testing.T) {
	g := New(Limits{Evictable: 100, Protected: 8}, nil)
	for range 2 { // Remove frees the places
		var all []*Entry
		for _, x := range []struct {
			owner string
			want  int
		}{{"acme", 4}, {"beta", 2}, {"", 2}} {
			for i := range 8 {
				e := g.Add(&fake{from: "10.0.0.1"})
				if all = append(all, e); e.ProtectFor(x.owner) != (i < x.want) {
					t.Fatalf("connection %d of %q", i, x.owner)
				}
			}
		}
		for _, e := range all {
			e.Remove()
		}
	}
}

// TestGuard_FloodFromManyAddresses: each address of the flood has fewer connections than that of beta.
func TestGuard_FloodFromManyAddresses(t *testing.T) {
	for _, withKey := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := New(Limits{Evictable: 12, Protected: 8}, nil)
			authenticate := func(owner, from string) {
				e := g.Add(&fake{from: from})
				e.ProtectFor(owner)
				e.Remove()
			}
			authenticate("beta", "10.0.0.1")
			first, second := g.Add(&fake{from: "10.0.0.1"}), g.Add(&fake{from: "10.0.0.1"})
			for i := range 4 * knownAddresses {
				from := net.IPv4(10, 1, byte(i>>8), byte(i)).String()
				if withKey {
					authenticate("acme", from)
				}
				flood(g, 1, from, 0)
			}
			if first.Evicted() || second.Evicted() || g.evictable != 12 || len(g.known) > knownAddresses+1 {
				t.Errorf("with a key %t: evicted %t and %t, %d open, %d addresses", withKey, first.Evicted(), second.Evicted(), g.evictable, len(g.known))
			}
		})
	}
}

// TestGuard_FloodDelaysNoOwner: a flood is slowed down only while that holds up nobody else, and a short burst keeps its grace.
func TestGuard_FloodDelaysNoOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const places = 10
		g := New(Limits{Evictable: places, Protected: 8}, nil)
		expect := func(connections int, least, most time.Duration) {
			t.Helper()
			began := time.Now()
			flood(g, connections, "10.1.0.1", 0)
			if took := time.Since(began); took < least || took > most {
				t.Errorf("%d connections took %v", connections, took)
			}
			<-time.After(time.Second)
		}
		expect(100*places, 99*grace, 100*grace)
		g.Add(&fake{from: "10.0.0.1"}).ProtectFor("beta")
		next := g.Add(&fake{from: "10.0.0.1"})
		expect(100*places, grace, (floodRounds+2)*grace)
		expect(3*places, 2*grace, 3*grace)
		if next.Evicted() {
			t.Error("the owner has lost a connection")
		}
	})
}

// TestGuard_FloodKeepsGrace: without the grace, good connections from the addresses of a flood would be evicted unread.
func TestGuard_FloodKeepsGrace(t *testing.T) {
	for name, owners := range map[string]map[string][]string{
		"behind a proxy": {"10.1.0.1": {"acme", "beta"}},
		"cluster port":   {"10.0.0.1": {""}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := New(Limits{Evictable: 10, Protected: 8}, nil)
			for address, names := range owners {
				for _, owner := range names {
					g.Add(&fake{from: address}).ProtectFor(owner)
				}
			}
			began := time.Now()
			if flood(g, 1000, "10.1.0.1", 0); time.Since(began) < 99*grace {
				t.Errorf("%s: the flood took only %v", name, time.Since(began))
			}
		})
	}
}
