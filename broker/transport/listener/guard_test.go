package listener

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// TestGuard: silent connections that fill a guarded listener make room for a client.
func TestGuard(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) {
		s.MaxConnections, s.Guard = 3, &portguard.Limits{Evictable: 100, Protected: 100}
	})
	var silent []net.Conn
	for range 10 {
		silent = append(silent, dial(t, x.Listener))
	}
	x.admitted(x.ca.Client())
	if _, err := silent[7].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("an old connection is not closed: %v", err)
	}
}

// TestLimits_OtherDescriptors: descriptors of files and other ports are not free for clients.
func TestLimits_OtherDescriptors(t *testing.T) {
	m := NewLimits(0, 0)
	m.CountDescriptors(func() int { return 990 - loginDescriptors })
	if n, _ := m.free(1000); n != 10 {
		t.Errorf("%d connections are free", n)
	}
	l := &Listener{spec: Spec{Limits: m, MaxDescriptor: 990}}
	if l.linger(netip.Addr{}) {
		t.Error("a closed connection keeps one of the last descriptors")
	}
}

// TestGuard_BehindAProxy: a flood through a proxy evicts no connection from an address that has authenticated.
func TestGuard_BehindAProxy(t *testing.T) {
	l, arrivals, _ := newProxied(t, func(s *Spec) { s.Guard = &portguard.Limits{Evictable: 4, Protected: 4} })
	connect := func(from string) *portguard.Entry {
		_, _ = io.WriteString(dial(t, l), "PROXY TCP4 "+from+" 192.0.2.9 4711 80\r\n")
		return portguard.Of(next(t, arrivals).Conn)
	}
	connect("192.0.2.1").ProtectFor("beta")
	second := connect("192.0.2.1")
	for i := range 20 {
		connect(fmt.Sprint("198.51.100.", i))
	}
	if second.Evicted() {
		t.Error("the tenant has lost a connection")
	}
}

// TestLimits_PerMountpoint: tenants may share an address.
func TestLimits_PerMountpoint(t *testing.T) {
	limits := NewLimits(0, 1)
	for _, mountpoint := range []string{"acme", "beta"} {
		l, arrivals := opened(t, "127.0.0.1:0", func(s *Spec) { s.Limits, s.Mountpoint = limits, mountpoint })
		dial(t, l)
		if ip := next(t, arrivals).peer.Remote.Addr(); limits.Check(mountpoint, ip) != TooManyOfIP {
			t.Errorf("%s has room for a second connection", mountpoint)
		}
	}
}
