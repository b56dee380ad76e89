package conn_test

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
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

// TestPendingConnections_FairShares: logins that stall in a small CONNECT, or wait after wrong passwords, stay within their listener's share.
func TestPendingConnections_FairShares(t *testing.T) {
	const limit, logins = 64 << 20, 1000
	login := func(i int, p packet.Connect) []byte {
		p.Version, p.ClientID, p.HasUsername, p.Username, p.HasPassword = mqtt.V5, fmt.Sprint(i), true, "u", true
		p.Password = fmt.Append(p.Password, i)
		return p.Append(nil, mqtt.V5)
	}
	for name, x := range map[string]struct {
		mountpoint string
		input      func(i int) []byte
		bytes      int64 // that each needs at least
	}{
		"stalled": {"acme", func(i int) []byte { return login(i, packet.Connect{Password: make([]byte, 8050)})[:8000] }, 8000},
		"waiting": {"acme", func(i int) []byte {
			return login(i, packet.Connect{UserProperties: make([]mqtt.UserProperty, 1500)})
		}, 1500 * 32},
		"at a listener for all": {"", func(i int) []byte { return login(i, packet.Connect{}) }, 16 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, limit), Set: []string{"allow_anonymous=off"}}
				if x.mountpoint != "" {
					o.Set = append(o.Set, "listener.tcp.default.mountpoint="+x.mountpoint)
				}
				b := brokertest.Start(t, o)
				b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
				if err := b.SetHooks([]hook.Plugin{{Name: "deny", Hooks: wrongPassword{}}}); err != nil {
					t.Fatal(err)
				}
				var open []io.Closer
				for i := range logins {
					c := b.Dial()
					open = append(open, c)
					_, _ = c.Write(x.input(i)) // fails if the broker closes this one
					go io.Copy(io.Discard, c)
					synctest.Wait()
				}
				share := b.Ledger.TenantMemory().Capacity() / 4
				if held := (b.Metrics.SocketOpen.Count() - b.Metrics.SocketClose.Count()) * x.bytes; held > share || held < share/4 {
					t.Errorf("the connections hold %d bytes of %d", held, share)
				}
				var burst []*ledger.Hold
				for size := int64(0); size < share*2/5; {
					hold, fits := conn.ListenerMemory{Server: b.Server, Listener: &conn.Listener{Mountpoint: "beta"}}.Admit()
					if !fits {
						t.Fatalf("another tenant has room for %d bytes of %d", size, share)
					}
					burst, size = append(burst, hold), size+hold.Size()
				}
				for _, hold := range burst {
					hold.Close()
				}
				for _, c := range open {
					_ = c.Close()
				}
				<-time.After(time.Minute)
				if n := b.Ledger.Pool(ledger.Budget{Name: "pending_connections"}).Used(); n != 0 {
					t.Errorf("%d bytes stay charged", n)
				}
			})
		})
	}
}

// TestLoginChecks_OutliveConnections: a login that another one has replaced stays charged while a plugin checks it.
func TestLoginChecks_OutliveConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, 64<<20), Set: []string{"allow_anonymous=off"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		plugin := new(slowLogin)
		if err := b.SetHooks([]hook.Plugin{{Name: "slow", Hooks: plugin, Blocks: func(string) bool { return true }}}); err != nil {
			t.Fatal(err)
		}
		for i := range 1000 {
			c := b.Dial()
			_, _ = c.Write((&packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i)}).Append(nil, mqtt.V5)) // fails if the broker closes this one
			go io.Copy(io.Discard, c)
			synctest.Wait()
		}
		if held, share := plugin.calls.Load()*(16<<10), b.Ledger.TenantMemory().Capacity()/4; held > share || held < share/2 {
			t.Errorf("the checks hold %d bytes of %d", held, share)
		}
		<-time.After(time.Minute)
		if n := b.Ledger.Pool(ledger.Budget{Name: "login_checks"}).Used(); n != 0 {
			t.Errorf("%d bytes stay charged", n)
		}
		b.Connect(packet.Connect{ClientID: "later"})
	})
}

type slowLogin struct{ calls atomic.Int64 }

func (s *slowLogin) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	s.calls.Add(1)
	timetest.Sleep(time.Second)
	return hook.Accept, nil
}

type wrongPassword struct{}

func (wrongPassword) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Verdict{Decision: hook.Deny, InvalidCredentials: true}, nil
}

// fullOfLogins returns a broker for the tenant acme, and a function that opens more connections than may wait to log in.
func fullOfLogins(t *testing.T) (b *brokertest.Broker, flood func()) {
	b = brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, 64<<20),
		Set: []string{"listener.tcp.default.mountpoint=acme"}})
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	return b, func() {
		for range 5000 {
			c := b.Dial()
			t.Cleanup(func() { _ = c.Close() })
		}
		synctest.Wait()
	}
}

func TestPendingConnections_LargeConnectReplacesNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, flood := fullOfLogins(t)
		flood()
		closed := b.Metrics.SocketClose.Count()
		if _, ack := b.TryConnect(packet.Connect{ClientID: "large", UserProperties: make([]mqtt.UserProperty, 1500)}); ack != nil {
			t.Errorf("got %v", ack)
		}
		synctest.Wait()
		if n := b.Metrics.SocketClose.Count() - closed; n > 2 { // itself, and one when it was accepted
			t.Errorf("%d connections were closed", n)
		}
		b.Connect(packet.Connect{ClientID: "small"})
	})
}

func TestPendingConnections_AuthenticatedClientIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, flood := fullOfLogins(t)
		turns := b.Tenants.Of("acme").Registering
		for range cap(turns) {
			turns.Lock()
			time.AfterFunc(2*time.Second, turns.Unlock)
		}
		time.AfterFunc(time.Second, flood)
		b.Connect(packet.Connect{ClientID: "waits"})
	})
}
