package conn_test

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestLoginInput_FairShares: stalled logins of one mountpoint leave room for large logins of others.
func TestLoginInput_FairShares(t *testing.T) {
	const limit = 64 << 20
	large := packet.Connect{Version: mqtt.V311, ClientID: "c", CleanStart: true, HasUsername: true, Username: "u", HasPassword: true,
		Password: make([]byte, 20<<10)}
	text := large.Append(nil, mqtt.V311)
	run := func(name, mountpoint string, f func(t *testing.T, b *brokertest.Broker, request func(mountpoint string) *conn.Local)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, limit)}
				if mountpoint != "" {
					o.Set = []string{"listener.tcp.default.mountpoint=" + mountpoint}
				}
				b := brokertest.Start(t, o)
				b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
				var requests []*conn.Local
				f(t, b, func(mountpoint string) *conn.Local {
					c := conn.NewLocal(b.Server, &conn.Listener{Mountpoint: mountpoint}, new(hook.Client))
					requests = append(requests, c)
					return c
				})
				for _, c := range requests {
					c.Close()
				}
				synctest.Wait()
				if n := b.Ledger.Pool(ledger.Budget{Name: "login_input"}).Used(); n != 0 {
					t.Errorf("%d bytes stay charged", n)
				}
			})
		})
	}
	for _, mountpoint := range []string{"acme", ""} {
		run("stalled connections of "+mountpoint, mountpoint, func(t *testing.T, b *brokertest.Broker, request func(string) *conn.Local) {
			for range limit/16/len(text) + 10 {
				c := b.Dial()
				defer c.Close()
				_, _ = c.Write(text[:len(text)-1]) // fails if the broker closes this one
				synctest.Wait()
			}
			if b.Metrics.ConnectUnanswered.For(int(hook.InputOutage)).Count() == 0 {
				t.Error("no connection was closed")
			}
			if err := request("beta").Hold(len(text)); err != nil {
				t.Error(err)
			}
		})
	}
	run("stalled requests", "", func(t *testing.T, b *brokertest.Broker, request func(string) *conn.Local) {
		var err error
		for range limit/16/len(text) + 10 {
			err = request("acme").Hold(len(text))
		}
		if err == nil {
			t.Error("no request was refused")
		}
		c := b.Dial()
		_, _ = c.Write(text[:len(text)-1])
		synctest.Wait()
		if b.Metrics.ConnectUnanswered.For(int(hook.InputOutage)).Count() != 0 {
			t.Error("the connection of another mountpoint was closed")
		}
		_ = c.Close()
	})
}

// TestPendingConnections_FairShares: connections that stop before the end of a small CONNECT stay within their tenant's share.
func TestPendingConnections_FairShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 16 << 20
		small := packet.Connect{Version: mqtt.V311, ClientID: "c", HasUsername: true, Username: "u", HasPassword: true, Password: make([]byte, 8000)}
		text := small.Append(nil, mqtt.V311)
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, limit),
			Set: []string{"listener.tcp.default.mountpoint=acme"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		var open []io.Closer
		for range limit / 3 / len(text) {
			c := b.Dial()
			open = append(open, c)
			_, _ = c.Write(text[:len(text)-1]) // fails if the broker closes this one
			synctest.Wait()
		}
		if held := (b.Metrics.SocketOpen.Count() - b.Metrics.SocketClose.Count()) * int64(len(text)); held > limit/4 {
			t.Errorf("the connections hold %d bytes", held)
		}
		hold, fits := conn.ListenerMemory{Server: b.Server, Listener: &conn.Listener{Mountpoint: "beta"}}.Admit()
		if hold.Close(); !fits {
			t.Error("another tenant has no room")
		}
		for _, c := range open {
			_ = c.Close()
		}
		synctest.Wait()
		if n := b.Ledger.Pool(ledger.Budget{Name: "pending_connections"}).Used(); n != 0 {
			t.Errorf("%d bytes stay charged", n)
		}
	})
}
