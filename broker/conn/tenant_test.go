package conn_test

import (
	"context"
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// costlyRules stands for rules that take time.
type costlyRules struct{ decide func() }

func (r *costlyRules) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	r.decide()
	return hook.Verdict{}, nil
}

func TestTenant_CostlyRulesYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 2 * time.Millisecond
		rules := &costlyRules{func() { <-time.After(cost) }}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("costly", rules)},
			Set: []string{"plugins.costly=on", "plugins.costly.priority=1", "listener.tcp.default.mountpoint=acme"}})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		var series []packet.Packet
		for id := range uint16(10) {
			series = append(series, &packet.Subscribe{PacketID: 1 + id, Topics: []packet.TopicFilter{{Filter: "t"}}})
		}
		c.Send(series...)
		for i := range series {
			began := time.Now()
			if brokertest.Next[*packet.Suback](c); time.Since(began) != cost {
				t.Fatalf("packet %d: the batch took %v", i, time.Since(began))
			}
		}
		rules.decide = func() {
			if len(b.Tenants.Of("acme").Processors) == 0 {
				t.Error("many filters are authorized outside the tenant's turn")
			}
		}
		c.Subscribe(0, slices.Repeat([]string{"t"}, 100)...)
	})
}

// deliveryRules is a plugin with hook.Plugin.MayReceive.
type deliveryRules struct {
	broker.Plugin
	permits func(topic string) bool
}

func (p deliveryRules) Hooks() hook.Plugin {
	return hook.Plugin{MayReceive: func(_ *hook.Client, topic string) bool { return p.permits(topic) }}
}

// TestTenant_CostlyDeliveryChecksYield: the flush after an acknowledgement ends before a queue of refused messages does. It runs in real
// time, because simulated time stands still while a goroutine waits for the client's lock.
func TestTenant_CostlyDeliveryChecksYield(t *testing.T) {
	const messages = 50
	var costly atomic.Bool
	var checks atomic.Int32
	answered := make(chan struct{})
	resume := sync.OnceFunc(func() { close(answered) })
	defer resume()
	permits := func(topic string) bool {
		if !costly.Load() {
			return true
		}
		for began := time.Now(); time.Since(began) < time.Millisecond; {
			runtime.Gosched()
		}
		if checks.Add(1) == messages {
			<-answered
		}
		return topic == "last"
	}
	b := withTenant(t, brokertest.Options{Plugins: []broker.Plugin{deliveryRules{brokertest.Hooks("costly", nil), permits}}, Set: []string{"plugins.costly=on"}})
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, ReceiveMaximum: 1})
	c.Subscribe(1, "+")
	publisher, _ := b.Connect(packet.Connect{ClientID: "p", CleanStart: true})
	for _, name := range append(slices.Repeat([]string{"t"}, 1+messages), "last") {
		publisher.Publish(packet.Publish{Topic: name, QoS: 1})
	}
	first := brokertest.Next[*packet.Publish](c)
	costly.Store(true)
	c.Send(&packet.Pingreq{}, &packet.Puback{PacketID: first.PacketID}) // one write, so one flush
	brokertest.Next[*packet.Pingresp](c)
	resume()
	if got := c.Take(); got.Topic != "last" {
		t.Errorf("got %s", got.Topic)
	}
}

// withTenant starts a broker whose clients belong to the tenant acme.
func withTenant(t *testing.T, o brokertest.Options) *brokertest.Broker {
	o.Network, o.Set = brokertest.Pipes(), append(o.Set, "listener.tcp.default.mountpoint=acme")
	b := brokertest.Start(t, o)
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	return b
}

// occupy keeps a queue busy for a time.
func occupy(q *tenancy.Queue, d time.Duration) { q.Go(func() { timetest.Sleep(d) }) }

func TestTenant_OwnGoroutinesForResultsAndTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		acme := b.Tenants.Of("acme")
		c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 1})
		began := time.Now()
		occupy(&acme.Results, time.Second)
		if c.Subscribe(1, "t"); time.Since(began) < time.Second {
			t.Error("the goroutine of the store has sent the SUBACK")
		}
		occupy(&acme.Timers, 3*time.Second)
		c.Close()
		for _, want := range []int{1, 0} {
			if <-time.After(2 * time.Second); b.Registry.Len() != want {
				t.Errorf("%d sessions, want %d", b.Registry.Len(), want)
			}
		}
	})
}

func TestTenant_ManyProperties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := withTenant(t, brokertest.Options{}).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		for _, n := range []int{1000, 1001} {
			props := packet.MessageProperties{UserProperties: make([]mqtt.UserProperty, n)}
			c.Send(&packet.Publish{Topic: "t", QoS: 1, PacketID: 1, Properties: props.Append(nil)})
			if code := brokertest.Next[*packet.Puback](c).Code; (code == mqtt.QuotaExceeded) != (n > 1000) {
				t.Errorf("%d properties: %v", n, code)
			}
		}
	})
}

func TestTenant_FailedLoginsDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		login := func(mountpoint string) conn.LoginAttempt {
			return b.Server.BeginLogin(time.Now(), backoff.Login{From: netip.MustParseAddr("192.0.2.1"), Mountpoint: mountpoint, Username: "u"})
		}
		for range 50 {
			login("acme").End(&hook.Verdict{Decision: hook.Deny}, nil)
		}
		for _, mountpoint := range []string{"", "acme"} {
			began := time.Now()
			if login(mountpoint).Wait(func() bool { return false }); (time.Since(began) > 0) != (mountpoint == "acme") {
				t.Errorf("a login in %q waits for %v", mountpoint, time.Since(began))
			}
		}
	})
}

func TestTenant_ConnectionMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<20)})
		accepted := 0
		for ; accepted < 500; accepted++ {
			if _, ack := b.TryConnect(packet.Connect{ClientID: strconv.Itoa(accepted), CleanStart: true}); ack == nil {
				break
			}
		}
		if accepted < 100 || accepted > 200 {
			t.Errorf("%d connections fit into 1 MB", accepted)
		}
		b.Connect(packet.Connect{ClientID: "0", CleanStart: true}) // a takeover needs no room
		b.Registry.DisconnectAll(time.Now(), mqtt.AdministrativeAction)
		if <-time.After(time.Minute); b.Registry.Ledger.TenantMemory().Used() != 0 {
			t.Errorf("still charged: %v", b.Registry.Ledger.TenantMemory().Charges())
		}
	})
}

func TestTenant_WildcardPatterns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		deep := func(i int64) string {
			return strings.NewReplacer("0", "a/", "1", "+/").Replace(strconv.FormatInt(256+i, 2)) + "+"
		}
		expect := func(filter string, want mqtt.ReasonCode) {
			t.Helper()
			c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: filter}}})
			if got := brokertest.Next[*packet.Suback](c).Codes[0]; got != want {
				t.Errorf("%s: got %v, want %v", filter, got, want)
			}
		}
		for i := range int64(128) {
			expect(deep(i), mqtt.Success)
		}
		expect(deep(128), mqtt.QuotaExceeded)
		expect("$share/g/"+deep(128), mqtt.QuotaExceeded)
		expect(strings.ReplaceAll(deep(1), "a", "b")+"/c/#", mqtt.Success)
		expect("+/+/+/+/+/+/+/a/b/#", mqtt.Success)
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{deep(0), deep(1)}})
		brokertest.Next[*packet.Unsuback](c)
		expect(deep(128), mqtt.Success)
		expect(deep(129), mqtt.QuotaExceeded)
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": nil})
		expect(deep(129), mqtt.Success)
	})
}

func TestTenant_AnyWillWaitsWithoutTime(t *testing.T) {
	for _, running := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := withTenant(t, brokertest.Options{})
			acme := b.Tenants.Of("acme")
			sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
			sub.Subscribe(0, "t")
			c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "t"}})
			for range 2 * cap(acme.Processors) {
				go acme.IfTimeLeft(func() { <-time.After(time.Second) })
			}
			if synctest.Wait(); !running {
				timetest.Sleep(2 * time.Second)
			}
			began := time.Now()
			occupy(&acme.Wills, 2*time.Second)
			c.Close()
			if sub.Take(); time.Since(began) < 2*time.Second {
				t.Errorf("running=%v: the will was published outside the tenant's turn", running)
			}
		})
	}
}

func TestTenant_WillsCountAsCommits(t *testing.T) {
	key, will := mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"}, &mqtt.Will{Message: &mqtt.Message{Payload: make([]byte, 10_000)}}
	var b store.Batch
	registry.LostWills{key: will}.Rewrite(key, &b)
	b.Add(store.Op{Kind: store.PutSession, Key: key, Session: &store.Session{Will: will}})
	sizes := map[string]int{}
	if b.Sizes(func(mountpoint string, bytes int) { sizes[mountpoint] += bytes }); sizes["acme"] < 20_000 {
		t.Errorf("got %v", sizes)
	}
}

func TestTenant_RegistrationsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		acme := b.Tenants.Of("acme")
		pool := b.Ledger.Pool(ledger.Budget{Name: "registrations", Limit: func() int64 { return 1 << 20 }})
		expectWait := func(want time.Duration, p packet.Connect) {
			t.Helper()
			began := time.Now()
			if b.Connect(p); time.Since(began).Round(time.Second) != want {
				t.Errorf("%s has waited for %v, want %v", p.ClientID, time.Since(began), want)
			}
		}
		for range cap(acme.Registering) {
			acme.Registering.Lock()
			time.AfterFunc(time.Second, acme.Registering.Unlock)
		}
		expectWait(time.Second, packet.Connect{ClientID: "late"})

		acme.Uncommitted.Add(4 << 20)
		time.AfterFunc(time.Second, func() { acme.Uncommitted.Add(-4 << 20) })
		expectWait(0, packet.Connect{ClientID: "small"})
		expectWait(time.Second, packet.Connect{ClientID: "large", Will: &packet.Will{Topic: "t", Payload: make([]byte, 2000)}})

		occupy(&acme.Results, 2*time.Second)
		time.AfterFunc(time.Second, func() {
			if len(acme.Registering) != 0 || pool.Used() == 0 {
				t.Error("a slow registration must give up its place, and stay charged")
			}
		})
		expectWait(2*time.Second, packet.Connect{ClientID: "slow", HasSessionExpiry: true, SessionExpiry: 60})
		if synctest.Wait(); pool.Used() != 0 {
			t.Errorf("%d bytes stay charged", pool.Used())
		}
		pool.Charge(ledger.Mountpoint("acme"), 950_000)
		if _, ack := b.TryConnect(packet.Connect{ClientID: "excess"}); ack != nil {
			t.Errorf("got %v", ack)
		}
	})
}

func TestTenant_ParkedInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=acme"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		a, key := b.Tenants.Of("acme"), mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"}
		for _, end := range []func(){
			func() { a.Uncommitted.Store(0) },
			func() { b.Registry.Disconnect(time.Now(), key, mqtt.AdministrativeAction, true) },
		} {
			c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
			c.Raw(append([]byte{0x30, 0x80, 0x10, 0, 1, 't'}, make([]byte, 2044)...)) // a PUBLISH without its last byte
			synctest.Wait()
			a.Uncommitted.Store(1 << 30)
			c.Raw([]byte{0})
			synctest.Wait()
			if a.ParkedInput.Load() == 0 {
				t.Error("the input of a paused connection is not counted")
			}
			end()
			timetest.Sleep(time.Minute)
			if n := a.ParkedInput.Load(); n != 0 {
				t.Errorf("%d bytes stay counted", n)
			}
		}
	})
}

// TestTenant_WideMessageOfAScript: a script cannot be paused, and its tenant controls how often it publishes.
func TestTenant_WideMessageOfAScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=acme"}})
		for i := range 100 {
			c, _ := b.Connect(packet.Connect{ClientID: strconv.Itoa(i)})
			c.Subscribe(mqtt.AtLeastOnce, "wide")
		}
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		script := conn.NewTrusted(b.Server, "script")
		for _, c := range []struct {
			uncommitted     int64
			topic           string
			qos             mqtt.QoS
			retain, refused bool
		}{
			{1 << 30, "wide", 1, false, true},
			{1 << 30, "wide", 1, true, false},
			{1 << 30, "wide", 0, false, false},
			{9 << 20, "wide", 1, false, true},
			{9 << 20, "narrow", 1, false, false},
			{1 << 30, "narrow", 1, false, true},
			{0, "wide", 1, false, false},
		} {
			b.Tenants.Of("acme").Uncommitted.Store(c.uncommitted)
			if err := script.Publish(time.Now(), &mqtt.Message{Mountpoint: "acme", Topic: c.topic, QoS: c.qos, Retain: c.retain}); (err != nil) != c.refused {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	})
}

// TestTenant_LimitsOfOneCommit: they do not grow with the memory of the machine, and heavy messages wait for each other.
func TestTenant_LimitsOfOneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, 256<<30),
			Set: []string{"listener.tcp.default.mountpoint=acme"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		if size := b.Server.TenantMessageSize("acme"); size != 16<<20 || b.Tenants.MaxReceivers("acme") != 250_000 {
			t.Errorf("a message may have %d bytes, or another number of receivers than 250,000", size)
		}
		if b.Pressure.SetClustered(); b.Tenants.MaxReceivers("acme") != 62_500 {
			t.Error("the limit in a cluster is not 62,500")
		}
		for range 5001 {
			b.Router.Subscribe("acme", mqtt.Subscription{Filter: "wide", QoS: mqtt.AtLeastOnce}, &discard{}, false)
		}
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		turn := b.Tenants.Of("acme").Publishing
		for _, x := range []struct {
			topic string
			size  int
			wait  time.Duration
		}{{"wide", 1, time.Second}, {"large", 4 << 20, time.Second}, {"small", 1, 0}} {
			turn.Lock()
			began := time.Now()
			time.AfterFunc(time.Second, turn.Unlock)
			if code := c.Publish(packet.Publish{Topic: x.topic, QoS: mqtt.AtLeastOnce, Payload: make([]byte, x.size)}); code.IsError() || time.Since(began) != x.wait {
				t.Errorf("%s: %v after %v", x.topic, code, time.Since(began))
			}
		}
		<-time.After(time.Second)

		turn.Lock()
		c.Send(&packet.Publish{Topic: "wide", QoS: mqtt.AtLeastOnce, PacketID: 9})
		synctest.Wait()
		time.AfterFunc(time.Second, turn.Unlock)
		routed := b.Metrics.MessagesRouted.Count()
		b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		if <-time.After(time.Minute); b.Metrics.MessagesRouted.Count() != routed {
			t.Error("a message is routed after the end of its connection, and so after its will")
		}
	})
}

// slowStore leaves it to the test to complete the commits that delete a session.
type slowStore struct {
	store.Store
	deletions chan func()
}

func (s *slowStore) Commit(b *store.Batch, done func(error)) {
	if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.DeleteSession }) {
		s.Store.Commit(b, func(err error) { s.deletions <- func() { done(err) } })
	} else {
		s.Store.Commit(b, done)
	}
}

// TestTenant_SessionsExpireInTurns: the commits of all other clients would wait behind them.
func TestTenant_SessionsExpireInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &slowStore{memstore.New(), make(chan func(), 2000)}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: st, Set: []string{"listener.tcp.default.mountpoint=acme"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		for i := range 2000 {
			c, _ := b.Connect(packet.Connect{ClientID: strconv.Itoa(i), SessionExpiry: 60, HasSessionExpiry: true})
			c.Close()
		}
		most := 0
		for range 2000 {
			timetest.Sleep(50 * time.Millisecond)
			most = max(most, len(st.deletions))
			for range len(st.deletions) {
				(<-st.deletions)()
			}
		}
		if n := b.Registry.Len(); n != 0 || most == 0 || most > 200 {
			t.Errorf("%d sessions are left, and %d were deleted at a time", n, most)
		}
	})
}

// discard is a subscriber that discards its messages.
type discard struct{ router.Subscriber }

func (*discard) Key() mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: "acme", ClientID: "discard"}
}

func (*discard) Deliver(_ time.Time, run *packet.Burst, _ mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (int, bool) {
	return run.Count, false
}

func TestTenant_ConfirmedMessageWaitsForCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		b.Tenants.Of("acme").Uncommitted.Store(tenancy.MaxCommitLoad)
		for mountpoint, want := range map[string]error{"acme": context.DeadlineExceeded, "beta": nil} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if err := conn.NewTrusted(b.Server, "bridge").PublishConfirmed(ctx, &mqtt.Message{Mountpoint: mountpoint, Topic: "t", QoS: 1}, func(error) {}); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", mountpoint, err, want)
			}
			cancel()
		}
	})
}

// blockingHook calls a function on a worker, and permits the message.
type blockingHook struct {
	broker.Plugin
	call func()
}

func (h *blockingHook) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: h, Blocks: func(string) bool { return true }}
}

func (h *blockingHook) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	h.call()
	return hook.Accept, nil
}

// TestTenant_WorkersWaitForCommits: the room that a message had before its hook may be gone afterwards.
func TestTenant_WorkersWaitForCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &blockingHook{Plugin: brokertest.Hooks("slow", nil)}
		b := withTenant(t, brokertest.Options{Plugins: []broker.Plugin{h}, Set: []string{"plugins.slow=on", "plugins.slow.priority=1"}})
		began, uncommitted := time.Now(), &b.Tenants.Of("acme").Uncommitted
		h.call = func() {
			uncommitted.Add(1 << 30)
			time.AfterFunc(time.Second, func() { uncommitted.Add(-1 << 30) })
		}
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		c.Publish(packet.Publish{Topic: "t", QoS: 1})
		if d := time.Since(began); d < time.Second {
			t.Errorf("acknowledged after %v", d)
		}
	})
}

func TestRedeem_ReleasesThePermit(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	names := strings.Repeat("x", 62_500)
	stored := weak.Make(unsafe.StringData(names))
	m := &mqtt.Message{Mountpoint: names[:1], Topic: names[1:2], Publisher: mqtt.SessionKey{Mountpoint: names[2:3], ClientID: names[3:4]},
		Permit: &mqtt.Permit{Request: mqtt.Request{Topic: "x"}}}
	if !b.Server.Redeem(m) {
		t.Fatal("refused")
	}
	runtime.GC()
	if stored.Value() != nil {
		t.Error("the message keeps its permit in memory")
	}
	runtime.KeepAlive(m)
}

// recordCounter counts the session records that are written.
type recordCounter struct {
	store.Store
	records atomic.Int32
	last    atomic.Pointer[store.Session]
}

func (s *recordCounter) Commit(b *store.Batch, done func(error)) {
	for _, op := range b.Ops {
		if op.Kind == store.PutSession {
			s.records.Add(1)
			s.last.Store(op.Session)
		}
	}
	s.Store.Commit(b, done)
}

type revoker struct{ revoked atomic.Bool }

func (r *revoker) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if r.revoked.Load() {
		return hook.Verdict{Decision: hook.Deny}, nil
	}
	return hook.Accept, nil
}

func TestTenant_RefusedFiltersShareOneRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, rules := &recordCounter{Store: memstore.New()}, new(revoker)
		b := withTenant(t, brokertest.Options{Store: st, Plugins: []broker.Plugin{brokertest.Hooks("rules", rules)},
			Set: []string{"plugins.rules=on", "plugins.rules.priority=1"}})
		c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
		var filters []string
		for i := range 500 {
			filters = append(filters, strconv.Itoa(i))
		}
		c.Subscribe(1, filters...)
		rules.revoked.Store(true)
		st.records.Store(0)
		c.Subscribe(1, filters...)
		if n := st.records.Load(); n != 1 {
			t.Errorf("the session was stored %d times", n)
		}
	})
}

// TestTenant_UnsubscribeStoresFewRecords: the record, which may be large, lists the ended subscriptions that still have messages.
func TestTenant_UnsubscribeStoresFewRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &recordCounter{Store: memstore.New()}
		b := withTenant(t, brokertest.Options{Store: st})
		c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
		var filters []string
		for i := range 10 {
			filters = append(filters, strings.Repeat("a/", i)+"#")
		}
		c.Subscribe(1, filters...)
		publisher, _ := b.Connect(packet.Connect{ClientID: "p"})
		publisher.Send(&packet.Publish{Topic: strings.Repeat("a/", 9) + "t", QoS: 1, PacketID: 1})
		brokertest.Next[*packet.Publish](c)
		st.records.Store(0)
		c.Send(&packet.Unsubscribe{PacketID: 2, Filters: filters})
		brokertest.Next[*packet.Unsuback](c)
		if n, last := st.records.Load(), st.last.Load().Username; n != 3 || !strings.Contains(last, filters[9]) || strings.Contains(last, "overflow") {
			t.Errorf("the session was stored %d times, at last with %q", n, last)
		}
	})
}

func TestTenant_ReleasesWaitForCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
		b.Tenants.Of("acme").Uncommitted.Add(1 << 30)
		c.Send(&packet.Pubrel{PacketID: 1})
		c.Silent(time.Second)
		b.Tenants.Of("acme").Uncommitted.Add(-1 << 30)
		brokertest.Next[*packet.Pubcomp](c)
	})
}

// TestTenant_OverdraftAdmitsNoNewPrincipal: its name could stay in memory with a message that needs no further room.
func TestTenant_OverdraftAdmitsNoNewPrincipal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<30)})
		b.Ledger.TenantMemory().Charge(ledger.Mountpoint("acme"), 1<<30)
		if _, ack := b.TryConnect(packet.Connect{ClientID: "c", CleanStart: true}); ack != nil {
			t.Errorf("got %+v", ack)
		}
	})
}

// TestTenant_ParsedWillWaits: an interceptor may take long for it, and a connection ends on a goroutine that others need.
func TestTenant_ParsedWillWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var parsed atomic.Bool
		parser := broker.Interceptor{Prefix: "p/", Derive: func(string, func() *mqtt.Message) *mqtt.Message { parsed.Store(true); return nil }}
		b := withTenant(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Services(map[string]broker.Service{
			"parser": {Interceptors: []broker.Interceptor{parser}}})}})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "p/death"}})
		occupy(&b.Tenants.Of("acme").Wills, 3*time.Second)
		c.Close()
		for _, want := range []bool{false, true} {
			if <-time.After(2 * time.Second); parsed.Load() != want {
				t.Errorf("parsed = %v", !want)
			}
		}
	})
}

func TestTenant_LargeWillWaitsForCommits(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := withTenant(t, brokertest.Options{})
			watcher, _ := b.Connect(packet.Connect{ClientID: "watcher", CleanStart: true})
			watcher.Subscribe(0, "will")
			c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "will", Payload: make([]byte, 2000)}})
			began := time.Now()
			load := &b.Tenants.Of("acme").Surcharge
			load.Add(4 << 20)
			time.AfterFunc(time.Second, func() { load.Add(-4 << 20) })
			c.Close()
			if synctest.Wait(); reconnects {
				b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
			}
			if watcher.Take(); (time.Since(began) < time.Second) != reconnects {
				t.Errorf("reconnects=%t: the will has come after %v", reconnects, time.Since(began))
			}
			if p, err := watcher.Receive(); err == nil {
				t.Errorf("then came a %v", p.Type())
			}
		})
	}
}

func TestTenant_MessageSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{Pressure: pressure.NewFixed(0, 256<<20)})
		if _, ack := b.Connect(packet.Connect{ClientID: "c"}); ack.MaximumPacketSize != 1<<20 {
			t.Errorf("the broker announces %d bytes", ack.MaximumPacketSize)
		}
	})
}

// TestTenant_RevokedConnectionEndsAtOnce: only its large will waits for the tenant's commits.
func TestTenant_RevokedConnectionEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(packet.Connect{ClientID: "c", Will: &packet.Will{Topic: "t", Payload: make([]byte, 10_000)}})
		cl := b.Registry.Get(mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"})
		info, _ := cl.Info(false)
		b.Tenants.Of("acme").Uncommitted.Add(1 << 30)
		b.Server.DisconnectRevoked(cl, info.Client)
		code := brokertest.Next[*packet.Disconnect](c).Code
		if synctest.Wait(); code != mqtt.NotAuthorized || !cl.HasStoredWill() {
			t.Errorf("disconnected with %v; the will waits: %t", code, cl.HasStoredWill())
		}
		b.Tenants.Of("acme").Uncommitted.Add(-1 << 30)
		brokertest.Eventually(t, func() bool { return b.Registry.Get(cl.Key()) == nil })
	})
}

// TestTenant_RevokedSessionEndsInItsTurn: the goroutine that enforces the bans of all tenants does not pass on a session's messages.
func TestTenant_RevokedSessionEndsInItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(packet.Connect{ClientID: "c"})
		cl, processors := b.Registry.Get(mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"}), b.Tenants.Of("acme").Processors
		info, _ := cl.Info(false)
		for range cap(processors) {
			processors.Lock()
		}
		b.Server.DisconnectRevoked(cl, info.Client)
		if brokertest.Next[*packet.Disconnect](c); b.Registry.Get(cl.Key()) == nil {
			t.Error("the caller has ended the session")
		}
		for range cap(processors) {
			processors.Unlock()
		}
		brokertest.Eventually(t, func() bool { return b.Registry.Get(cl.Key()) == nil })
	})
}

// TestTenant_UnknownWithoutRecords: the listener might be a tenant's, which would not admit the client.
func TestTenant_UnknownWithoutRecords(t *testing.T) {
	for mountpoint, admitted := range map[string]bool{"acme": false, "off": true} {
		synctest.Test(t, func(t *testing.T) {
			var known atomic.Bool
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=" + mountpoint},
				Prepare: func(b *core.Broker) {
					b.Server.Admission = conn.NewAdmission(func() bool { return !known.Load() })
					b.Server.Admission.Open()
				}})
			if _, ack := b.TryConnect(packet.Connect{ClientID: "c", CleanStart: true}); (ack != nil) != admitted {
				t.Errorf("%s: got %+v", mountpoint, ack)
			}
			known.Store(true)
			b.Connect(packet.Connect{ClientID: "d", CleanStart: true})
		})
	}
}

func TestTenant_PausesWhileItCongestsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		a := b.Tenants.Of("acme")
		b.Tenants.Committed(time.Now(), 0) // the base latency
		for _, x := range []struct {
			name  string
			waits bool
			do    func()
		}{
			{"one ping", false, c.Quiet},
			{"publish", true, func() { c.Publish(packet.Publish{Topic: "t", QoS: 1}) }},
			{"login", true, func() { b.Connect(packet.Connect{ClientID: "d", CleanStart: true}) }},
			{"many pings", true, func() {
				c.Raw([]byte(strings.Repeat("\xc0\x00", 100)))
				for range 100 {
					brokertest.Next[*packet.Pingresp](c)
				}
			}},
		} {
			for a.Pause(time.Now()) == 0 {
				timetest.Sleep(time.Second / 4)
				b.Tenants.Committed(time.Now(), time.Second)
				a.Spend(time.Now(), 100<<20)
			}
			began, pause := time.Now(), a.Pause(time.Now())
			x.do()
			if took := time.Since(began); (took >= pause) != x.waits {
				t.Errorf("%s: %v during a pause of %v", x.name, took, pause)
			}
		}
	})
}

func TestTenant_EndedConnectionStopsWaitingForItsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, login := withTenant(t, brokertest.Options{}), packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60}
		charged := func() int64 {
			timetest.Sleep(2 * time.Second)
			pools := b.Ledger.Pools()
			return pools[slices.IndexFunc(pools, func(p *ledger.Pool) bool { return p.Budget().Name == "connection_memory" })].Used()
		}
		c, _ := b.Connect(login)
		c.Subscribe(1, "t")
		idle := charged()
		c.Close()
		charged()
		b.Inject(&mqtt.Message{Mountpoint: "acme", Topic: "t", QoS: 1, Payload: make([]byte, 200_000)})
		charged()
		loading := b.Tenants.Of("acme").Loading
		for range cap(loading) {
			loading.Lock()
			defer loading.Unlock()
		}
		c, _ = b.Connect(login)
		if got := charged(); got <= idle {
			t.Errorf("a connection that waits is charged with %d bytes, and an idle one with %d", got, idle)
		}
		c.Close()
		if got := charged(); got != 0 {
			t.Errorf("%d bytes are charged after its end", got)
		}
	})
}

func TestTenant_PaysForMessagesInAnotherMountpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		c, _ := b.Connect(packet.Connect{ClientID: "archive", Version: mqtt.V311})
		c.Subscribe(mqtt.AtLeastOnce, "copy")
		c.Close()
		b.Tenants.DiskRest = func() time.Duration { return time.Second }
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		for topic, stored := range map[string]bool{"copy": true, "nobody": false} {
			m := &mqtt.Message{Topic: topic, QoS: 1, Payload: make([]byte, 100_000), Publisher: mqtt.SessionKey{Mountpoint: "acme"}}
			if err := conn.NewTrusted(b.Server, "script").Publish(time.Now(), m); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if load := b.Tenants.Of("acme").CommitLoad(); (load > 100_000) != stored {
				t.Errorf("%s: the load is %d", topic, load)
			}
			if <-time.After(2 * time.Second); b.Tenants.Of("acme").CommitLoad() != 0 {
				t.Errorf("%s is still charged", topic)
			}
		}
	})
}
