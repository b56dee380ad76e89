package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/transport/engine"
)

// closable notes that it was closed.
type closable struct {
	*memstore.Store
	closed bool
}

func (c *closable) Close() error {
	c.closed = true
	return c.Store.Close()
}

// lingerSpy records the argument of LimitLinger.
type lingerSpy struct {
	engine.Engine
	limit time.Duration
}

func (e *lingerSpy) LimitLinger(d time.Duration) {
	e.limit = d
	e.Engine.LimitLinger(d)
}

// TestStop_ClientsThatDoNotClose: they cost no more than their share of the
// time, and the store is closed.
func TestStop_ClientsThatDoNotClose(t *testing.T) {
	kept := &closable{Store: memstore.New()}
	cfg := brokertest.Config(t, "listener.tcp.default=127.0.0.1:0", "allow_anonymous=on", "plugins.passwd=off", "plugins.acl=off")
	spy := &lingerSpy{Engine: core.NewEngine(time.Hour, func(err error, stack []byte) { t.Errorf("%v\n%s", err, stack) })}
	var log brokertest.Output
	b, err := core.New(cfg, core.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Store: kept, Engine: spy})
	if err != nil {
		t.Fatal(err)
	}
	ready, err := b.Open()
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, addr, _ := strings.Cut(ready[0], "=")
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5, 0} {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if v == 0 { // says nothing
			continue
		}
		c := brokertest.NewClient(t, nc, v)
		c.Send(&packet.Connect{Version: v, ClientID: v.String(), CleanStart: true})
		brokertest.Next[*packet.Connack](c)
	}
	if err := b.Stop(2 * time.Minute); err != nil || !kept.closed {
		t.Errorf("%v, the store is closed: %v", err, kept.closed)
	}
	if spy.limit > time.Second || strings.Contains(log.String(), "connections were still open") {
		t.Errorf("clients may linger for %s, and the log has:\n%s", spy.limit, &log)
	}
}

// TestStop_Answers: clients get the answers to what they have sent, and then the reason.
func TestStop_Answers(t *testing.T) {
	kept := newHeld()
	b := brokertest.Start(t, brokertest.Options{Store: kept})
	p, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "p", CleanStart: true})
	kept.hold(true)
	p.Send(&packet.Publish{Topic: "t", QoS: mqtt.AtLeastOnce, PacketID: 1, Retain: true, Payload: []byte("x")}, &packet.Pingreq{})
	brokertest.Next[*packet.Pingresp](p)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		b.Stop()
	}()
	defer func() { <-stopped }()
	brokertest.Eventually(t, func() bool {
		online := false
		b.Registry.Each(func(c *registry.Client) bool {
			i, ok := c.Info(false)
			online = online || ok && i.Online
			return true
		})
		return !online
	})
	kept.hold(false)
	for _, c := range kept.take(1) {
		c.end(false)
	}
	if a := brokertest.Next[*packet.Puback](p); a.PacketID != 1 {
		t.Errorf("got %+v", a)
	}
	if d := p.Ended(); d == nil || d.Code != mqtt.ServerShuttingDown {
		t.Errorf("got %+v", d)
	}
}

// TestAbandon: a run ends without its clients having left. They get neither a DISCONNECT nor wills of each
// other, and the store keeps their sessions as connected. The next run publishes the wills.
func TestAbandon(t *testing.T) {
	disk := &fuse{Store: memstore.New()}
	disk.left.Store(100)
	b := brokertest.Start(t, brokertest.Options{Store: disk})
	lasting := packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 60}
	watcher, _ := b.Connect(lasting)
	watcher.Subscribe(mqtt.AtLeastOnce, "will")
	b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: mqtt.AtLeastOnce}})
	if err := b.Abandon(10 * time.Second); err != nil {
		t.Error(err)
	}
	b.Broker = nil
	if p, err := watcher.Receive(); err == nil {
		t.Errorf("the client got %+v", p)
	}
	if s, err := disk.Session(mqtt.SessionKey{ClientID: "watcher"}); err != nil || s == nil || !s.Offline.IsZero() {
		t.Errorf("the store has %+v, %v", s, err)
	}
	b = brokertest.Start(t, brokertest.Options{Store: disk})
	watcher, _ = b.Connect(lasting)
	watcher.Take()
	watcher.Quiet()
}

// TestStop_RetainedQoS2: the power fails between any two commits of a retained PUBLISH of QoS 2. Its repeat is
// retained, or the message is already: its identifier is never stored without it.
func TestStop_RetainedQoS2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for commits := range 3 {
			disk := &fuse{Store: memstore.New()}
			disk.left.Store(100)
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: disk})
			lasting := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60}
			c, _ := b.Connect(lasting)
			disk.left.Store(int64(commits))
			p := packet.Publish{PacketID: 7, QoS: mqtt.ExactlyOnce, Retain: true, Topic: "state", Payload: []byte("on")}
			c.Send(&p)
			_, _ = c.Receive() // PUBREC, or the end of the connection
			if err := b.Abandon(10 * time.Second); err != nil {
				t.Error(err)
			}
			disk.left.Store(100)
			b.Broker = nil
			b = brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: disk})
			c, _ = b.Connect(lasting)
			p.Dup = true
			c.Send(&p)
			brokertest.Next[*packet.Pubrec](c)
			if m := b.Router.Retained().Get("", "state"); m == nil || string(m.Payload) != "on" {
				t.Errorf("after %d commits: %+v is retained", commits, m)
			}
		}
	})
}

// TestStop_TenantsWork: a tenant cannot prolong a stop, and the next run publishes the will that had to wait.
func TestStop_TenantsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memstore.New()
		start := func() *brokertest.Broker {
			b := brokertest.Start(t, brokertest.Options{Store: disk, Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=acme"}})
			b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
			return b
		}
		b, lasting := start(), packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 3600}
		watcher, _ := b.Connect(lasting)
		for i := range 100 { // so many that the will is queued
			watcher.Subscribe(mqtt.AtLeastOnce, fmt.Sprintf("$share/%d/will", i))
		}
		b.Connect(packet.Connect{ClientID: "device", CleanStart: true, Will: &packet.Will{Topic: "will", QoS: mqtt.AtLeastOnce}})
		costly := make(chan struct{})
		defer close(costly)
		b.Tenants.Of("acme").Wills.Go(func() { <-costly })
		stopsEarly(t, b)
		watcher, _ = start().Connect(lasting)
		watcher.Take()
	})
}

// TestAbandon_TenantsWills: a node that fails back leaves waiting wills to its next incarnation, and does not wait for one that is running.
func TestAbandon_TenantsWills(t *testing.T) {
	for _, running := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := &fuse{Store: memstore.New()}
			disk.left.Store(1000)
			start := func() *brokertest.Broker {
				b := brokertest.Start(t, brokertest.Options{Store: disk, Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=acme"}})
				b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
				return b
			}
			b, lasting := start(), packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 3600}
			watcher, _ := b.Connect(lasting)
			watcher.Subscribe(mqtt.AtLeastOnce, "will")
			device, _ := b.Connect(packet.Connect{ClientID: "device", CleanStart: true, Will: &packet.Will{Topic: "will", QoS: mqtt.AtLeastOnce}})
			for i := range 100 { // so many that the will is queued
				watcher.Subscribe(mqtt.AtLeastOnce, fmt.Sprintf("$share/%d/will", i))
			}
			acme, costly := b.Tenants.Of("acme"), make(chan struct{})
			defer close(costly)
			acme.Surcharge.Add(tenancy.MaxCommitLoad)
			if running {
				acme.Wills.Go(func() { <-costly })
			}
			device.Close()
			synctest.Wait()
			began := time.Now()
			err := b.Abandon(16 * time.Second)
			if took := time.Since(began); errors.Is(err, core.ErrTenantBusy) != running || took > 3*time.Second {
				t.Errorf("with a running task %v: %v after %v", running, err, took)
			}
			b.Broker = nil
			watcher, _ = start().Connect(lasting)
			watcher.Take()
		})
	}
}

// TestStop_TenantsService: neither can a server that the tenant runs for its sink or bridge.
func TestStop_TenantsService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stuck := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()}), make(chan struct{})
		defer close(stuck)
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		if err := b.Services.Set("test", "sink", core.Service{Spools: []spool.Config{{Name: "sink", Mountpoint: "acme"}},
			Run: func(context.Context, *core.Node) { <-stuck }}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		stopsEarly(t, b)
	})
}

// TestEachByTenant: slow work for the clients of a tenant does not delay that for others.
func TestEachByTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := modifier{register: map[string]*hook.RegisterResult{}}
		for i := range 20 {
			id := fmt.Sprint(i)
			m.register[id] = &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: []string{"acme", "beta"}[i%2], ClientID: id}}
		}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("m", m)},
			Set: []string{"plugins.m=on", "allow_anonymous=off"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		for id := range m.register {
			b.Connect(packet.Connect{ClientID: id, CleanStart: true})
		}
		began := time.Now()
		b.Registry.EachByTenant(func(c *registry.Client) {
			if c.Key().Mountpoint == "acme" {
				timetest.Sleep(time.Second)
			} else if time.Since(began) > 0 {
				t.Errorf("%v has waited", c.Key())
			}
		})
		if time.Since(began) != 10*time.Second {
			t.Errorf("it has returned after %v", time.Since(began))
		}
	})
}

// TestStop_TenantsMessage: the same for a message that is being routed, also without a cluster.
func TestStop_TenantsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		costly := stuckSubscriber{done: make(chan struct{})}
		defer close(costly.done)
		b.Router.Subscribe("acme", mqtt.Subscription{Filter: "t"}, costly, false)
		r := b.Router
		b.Go(func() { r.Publish(time.Now(), &mqtt.Message{Mountpoint: "acme", Topic: "t"}, new(router.Batch)) })
		stopsEarly(t, b)
	})
}

func stopsEarly(t *testing.T, b *brokertest.Broker) {
	t.Helper()
	began := time.Now()
	b.Exits = true
	b.Stop()
	if took := time.Since(began); took < time.Second || took > 2*time.Second {
		t.Errorf("the stop has taken %v", took)
	}
}

type stuckSubscriber struct {
	router.Subscriber
	done chan struct{}
}

func (s stuckSubscriber) Deliver(time.Time, *packet.Burst, mqtt.Delivery, mqtt.Readiness, *store.Batch) (int, bool) {
	<-s.done
	return 1, false
}
