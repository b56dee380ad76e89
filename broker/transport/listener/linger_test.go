package listener

import (
	"net/netip"
	"testing"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// TestLinger: closing connections that wait for unsent data do not count towards the limit of
// connections. Their number is limited; above it they count until they are closed.
func TestLinger(t *testing.T) {
	for _, bare := range []bool{false, true} {
		limits := NewLimits(0, 0)
		sockets := make(chan *Socket, 100)
		l, arrivals := opened(t, "127.0.0.1:0", func(s *Spec) {
			s.MaxConnections, s.Limits = 20, limits
			if bare {
				s.AcceptRaw = func(s *Socket, _ Peer) { sockets <- s }
			}
		})
		arrive := func() engine.NetConn {
			dial(t, l)
			select {
			case a := <-arrivals:
				return a.Conn
			case s := <-sockets:
				return s
			}
		}
		var all []engine.NetConn
		for i := range minLingering {
			c := arrive()
			all = append(all, c)
			if !engine.Lingers(c) {
				t.Fatalf("connection %d may not linger", i)
			}
			counts(t, l, 0, uint64(i+1))
		}
		one := arrive()
		if engine.Lingers(one) {
			t.Error("too many linger")
		}
		counts(t, l, 1, minLingering+1)
		_ = one.Close()
		counts(t, l, 0, minLingering+1)
		for range 2 {
			_ = all[0].Close()
		}
		counts(t, l, 0, minLingering+1)
		if c := arrive(); !engine.Lingers(c) {
			t.Error("a connection that was closed lingers still")
		}
		if limits.Open() != 0 || len(limits.ByIP()) != 0 {
			t.Errorf("%d open, by address %v", limits.Open(), limits.ByIP())
		}
		if l.linger(netip.Addr{}) {
			t.Error("one more may linger")
		}
	}
}
