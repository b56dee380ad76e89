package tenant_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// numbered returns a message to the topic a that counts as 1000 bytes.
func numbered(i int) packet.Publish {
	return packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: uint16(i + 1), Payload: fmt.Appendf(nil, "%-871d", i)}
}

// drain acknowledges messages until no more come, and returns their numbers.
func drain(c *brokertest.Client) string {
	var all []string
	for p, err := c.Receive(); err == nil; p, err = c.Receive() {
		if m, is := p.(*packet.Publish); is {
			all = append(all, strings.TrimSpace(string(m.Payload)))
			if m.QoS > mqtt.AtMostOnce {
				c.Send(client.Answer(m))
			}
		}
	}
	return strings.Join(all, " ")
}

// expectNoCharges ends all sessions, and checks that the pools of the core are empty then.
func expectNoCharges(t *testing.T, b *brokertest.Broker) {
	t.Helper()
	for _, id := range []string{"s", "s2", "p"} {
		b.Registry.Disconnect(time.Now(), mqtt.SessionKey{Mountpoint: "acme", ClientID: id}, mqtt.AdministrativeAction, true)
	}
	timetest.Sleep(time.Minute)
	b.Balanced()
	for _, p := range b.Ledger.Pools() {
		name, _, _ := strings.Cut(p.Budget().Name, ".")
		core := []string{"queues", "sessions", "connections", "tenant_sessions", "tenant_connections", "retained", "large_packets"}
		if n := p.UsedIn("acme"); slices.Contains(core, name) && (n != 0 || p.Used() != 0) {
			t.Errorf("the pool %s has %d, %d of the tenant", p.Budget().Name, p.Used(), n)
		}
	}
}

// TestWhenFull runs each choice against each limit and each kind of queue. All have room for four messages.
func TestWhenFull(t *testing.T) {
	for _, choice := range []string{"drop_new", "drop_oldest", "refuse"} {
		for _, limit := range []string{"tenant", "messages", "bytes"} {
			for _, kind := range []string{"offline", "shared", "connected", "clean"} {
				t.Run(choice+"/"+limit+"/"+kind, func(t *testing.T) {
					simulate(t, "queue_when_full="+choice, func(t *testing.T, b *brokertest.Broker) { testWhenFull(t, b, choice, limit, kind) })
				})
			}
		}
	}
}

func testWhenFull(t *testing.T, b *brokertest.Broker, choice, limit, kind string) {
	login, filter, reason, inflight := persistent("s"), "a", mqtt.DropQueueFull, 0
	switch kind {
	case "shared":
		filter = "$share/g/a"
	case "clean":
		login, inflight = clean("s"), 1
	case "connected":
		inflight = 1
	}
	switch limit {
	case "tenant":
		reason = mqtt.DropTenantFull
		says(t, b, "tenant set mountpoint=acme max_queued_bytes=4000", "Done")
	case "messages":
		b.Set("max_offline_messages=4", "max_online_messages=3")
	case "bytes":
		b.Set(fmt.Sprint("max_queue_bytes=", 1000*(4-inflight)))
	}
	login.ReceiveMaximum = 1
	s, _ := b.Connect(login)
	if s.Subscribe(mqtt.AtLeastOnce, filter); inflight == 0 {
		s.Close()
	}
	synctest.Wait()
	p, _ := b.Connect(clean("p"))
	p.Publish(numbered(0))
	synctest.Wait()
	var burst []packet.Packet
	for i := 1; i < 10; i++ {
		burst = append(burst, new(numbered(i)))
	}
	p.Send(burst...)
	for i := 1; i < 10; i++ {
		if code := brokertest.Next[*packet.Puback](p).Code; (code == mqtt.QuotaExceeded) != (choice == "refuse" && i >= 4) {
			t.Errorf("message %d: %v", i, code)
		}
	}
	if timetest.Sleep(time.Second); inflight == 0 {
		expectMetric(t, b, "tenant_queued_bytes", 4000)
		s, _ = b.Connect(login)
	}
	want, dropped := "0 1 2 3", int64(6)
	switch choice {
	case "drop_oldest":
		want = []string{"6 7 8 9", "0 7 8 9"}[inflight]
	case "refuse":
		dropped = 0
	}
	if got, n := drain(s), b.Metrics.Dropped(int(reason)).Count(); got != want || n != dropped {
		t.Errorf("got %q and %d drops, want %q and %d", got, n, want, dropped)
	}
	if code := p.Publish(numbered(10)); code != mqtt.Success || drain(s) != "10" {
		t.Errorf("the empty queue takes no message: %v", code)
	}
	p.Publish(numbered(11)) // it stays in flight
	expectNoCharges(t, b)
}

// TestRefuse: a message reaches all subscribers or none, and each kind of publisher learns which.
func TestRefuse(t *testing.T) {
	simulate(t, "max_queued_bytes=3000", func(t *testing.T, b *brokertest.Broker) {
		b.Set("queue_when_full=refuse")
		var subscribers []*brokertest.Client
		for _, id := range []string{"s", "s2"} {
			s, _ := b.Connect(persistent(id))
			s.Subscribe(mqtt.AtLeastOnce, "a")
			subscribers = append(subscribers, s)
		}
		p, _ := b.Connect(clean("p"))
		p.Publish(numbered(0))
		m := numbered(1)
		if m.QoS, m.Retain = mqtt.ExactlyOnce, true; p.Publish(m) != mqtt.QuotaExceeded {
			t.Error("a message is accepted with room for one of two subscribers")
		}
		says(t, b, "explain last", "max_queued_bytes")
		old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
		old.Send(new(numbered(2)))
		old.Ended()
		b.Inject(&mqtt.Message{Mountpoint: "acme", Topic: "a", QoS: mqtt.AtLeastOnce, Payload: numbered(3).Payload}) // like a will
		for _, s := range subscribers {
			if got := drain(s); got != "0 3" {
				t.Errorf("got %q", got)
			}
		}
		expectNoCharges(t, b)
	})
}

// TestRefuse_OutsideTenants: a disconnect does not cut the queue, and HTTP publish gets an error.
func TestRefuse_OutsideTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(),
			Set: []string{"queue_when_full=refuse", "max_offline_messages=1"}})
		login := persistent("s")
		login.ReceiveMaximum = 1
		s, _ := b.Connect(login)
		s.Subscribe(mqtt.AtLeastOnce, "a")
		for i, want := range []int{http.StatusOK, http.StatusOK, http.StatusOK, http.StatusServiceUnavailable} {
			if i == 3 {
				s.Close()
				synctest.Wait()
			}
			if got := b.Post("/?topic=a&qos=1&client_id=p&user=u&password=x", fmt.Sprint(i)); got.Code != want {
				t.Errorf("message %d: %d %s", i, got.Code, got.Body)
			}
		}
		if s, _ = b.Connect(login); drain(s) != "0 1 2" {
			t.Error("an acknowledged message is lost")
		}
	})
}

// TestRetainedWaitForQuota: a new subscription gets more retained messages than its tenant may have in flight.
func TestRetainedWaitForQuota(t *testing.T) {
	simulate(t, "max_queued_bytes=2500", func(t *testing.T, b *brokertest.Broker) {
		p, _ := b.Connect(clean("p"))
		for i := range 7 {
			m := numbered(i)
			m.Topic, m.Retain = fmt.Sprint(i), true
			p.Publish(m)
		}
		s, _ := b.Connect(persistent("s"))
		s.Subscribe(mqtt.AtLeastOnce, "#")
		if got := drain(s); got != "0 1 2 3 4 5 6" {
			t.Errorf("got %q", got)
		}
		says(t, b, "retain delete topic=# --mountpoint=acme --yes", "7 deleted")
		expectNoCharges(t, b)
	})
}

// withMemory starts a broker whose clients belong to the tenant acme, with a memory limit in bytes.
func withMemory(t *testing.T, limit int64) *brokertest.Broker {
	b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{tenant.Plugin()},
		Pressure: pressure.NewFixed(0, limit), Set: []string{"listener.tcp.default.mountpoint=acme"}})
	says(t, b, "tenant add mountpoint=acme", "Done")
	return b
}

// TestShareGroupWaitsForMemory: the only member has a clean session, and reads nothing until its queue has exceeded its share of memory.
func TestShareGroupWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 4000
		b := withMemory(t, 8<<20)
		login := clean("member")
		login.ReceiveMaximum = 1
		member, _ := b.Connect(login)
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		p, _ := b.Connect(clean("p"))
		for range messages {
			if code := p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: fmt.Appendf(nil, "%500s", "x")}); code != mqtt.Success {
				t.Fatal(code)
			}
		}
		got := 0
		for range 10 {
			got += strings.Count(drain(member), "x")
			timetest.Sleep(5 * time.Second)
		}
		if got != messages {
			t.Errorf("%d of %d messages arrive", got, messages)
		}
	})
}

// TestRetainedWaitForMemory: unread retained messages are bounded before any census, and all arrive in the end.
func TestRetainedWaitForMemory(t *testing.T) {
	for who, transport := range map[string]int{"tenant": 32 << 10, "user": 64 << 10} { // bytes of its buffer
		t.Run(who+", QoS 0", func(t *testing.T) { testRetainedWaitForMemory(t, who, mqtt.AtMostOnce, 1000, transport+4<<10) })
		t.Run(who+", QoS 1", func(t *testing.T) { testRetainedWaitForMemory(t, who, mqtt.AtLeastOnce, 1, 4<<10) })
	}
}

func testRetainedWaitForMemory(t *testing.T, who string, qos mqtt.QoS, size, perClient int) {
	synctest.Test(t, func(t *testing.T) {
		const limit, messages, subscribers = 4 << 20, 200, 20
		b := withMemory(t, limit)
		if who == "user" {
			says(t, b, "tenant delete mountpoint=acme --release --yes", "Done")
		}
		p, _ := b.Connect(clean("p"))
		for i := range messages {
			p.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Retain: true, Payload: fmt.Appendf(nil, "%*s", size, "x")})
		}
		var all []*brokertest.Client
		for i := range subscribers {
			s, _ := b.Connect(clean(fmt.Sprint("s", i)))
			s.Subscribe(qos, "#")
			all = append(all, s)
			synctest.Wait()
		}
		if n, most := b.Metrics.QueueMessageIn.Count(), int64((limit/16+subscribers*perClient)/max(size, registry.EntryBytes)); n > most {
			t.Errorf("%d messages are unread, want at most %d", n, most)
		}
		all[0].Close()
		var readers sync.WaitGroup
		for _, s := range all[1:] {
			readers.Go(func() {
				if n := strings.Count(drain(s), "x"); n != messages {
					t.Errorf("a subscriber got %d messages", n)
				}
			})
		}
		readers.Wait()
		for _, pool := range b.Ledger.Pools() {
			if pool.Budget().Name == "queues.retained" && pool.Used() != 0 {
				t.Errorf("%d bytes are still charged", pool.Used())
			}
		}
	})
}

// TestExcessIsShedOnce: connections that wait for a processor to close count as freed.
func TestExcessIsShedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, subscribers = 4 << 20, 40
		b := withMemory(t, limit)
		p, _ := b.Connect(clean("p"))
		for i := range subscribers {
			s, _ := b.Connect(clean(fmt.Sprint("s", i)))
			s.Subscribe(mqtt.AtLeastOnce, fmt.Sprint(i))
			p.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Payload: make([]byte, 40<<10)})
		}
		synctest.Wait()
		processors := b.Tenants.Of("acme").Processors
		for range cap(processors) {
			processors.Lock()
			defer processors.Unlock()
		}
		b.Pressure.SetUsed(limit / 100 * 85)
		synctest.Wait()
		for range 10 {
			b.Server.ShedExcess(time.Now(), b.Registry.CountUsers(true))
			synctest.Wait()
		}
		if n := b.Metrics.ConnectionsShed.Count(); n == 0 || n > subscribers*2/3 {
			t.Errorf("%d of %d connections are closed, want about half", n, subscribers)
		}
	})
}

// TestShedSparesSmallTenants: a tenant's clients are not closed for memory that they do not hold.
func TestShedSparesSmallTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4 << 20
		b := withMemory(t, limit)
		p, _ := b.Connect(clean("p"))
		s, _ := b.Connect(clean("s"))
		s.Subscribe(mqtt.AtLeastOnce, "t")
		for want, size := range []int{80 << 10, 200 << 10} {
			p.Publish(packet.Publish{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: make([]byte, size)})
			synctest.Wait()
			b.Server.Shed(time.Now(), pressure.Shortage{Stopped: limit, Any: limit})
			if n := b.Metrics.ConnectionsShed.Count(); n != int64(want) {
				t.Errorf("after %d bytes, %d connections are closed", size, n)
			}
		}
	})
}

// TestMemoryOutsideTheLedger: if memory is full for an unknown reason, a tenant with little still logs in, and the one with many
// connections loses some although they are idle.
func TestMemoryOutsideTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, few, many = 4 << 20, 10, 200
		b := withMemory(t, limit)
		shed := func() int64 {
			b.Server.Shed(time.Now(), pressure.Shortage{Stopped: limit / 20, Any: limit / 20})
			synctest.Wait()
			return b.Metrics.ConnectionsShed.Count()
		}
		connect := func(from, to int) (accepted int) {
			for i := from; i < to; i++ {
				if _, ack := b.TryConnect(clean(fmt.Sprint(i))); ack != nil && ack.Code == mqtt.Success {
					accepted++
				}
			}
			return accepted
		}
		b.Pressure.SetUsed(limit / 10 * 12)
		if connect(0, 1) != 0 {
			t.Error("a client is accepted far above the limit")
		}
		b.Pressure.SetUsed(limit)
		if accepted, closed := connect(0, few), shed(); accepted != few || closed != 0 {
			t.Fatalf("of %d clients of a small tenant, %d are accepted and %d closed", few, accepted, closed)
		}
		p, _ := b.Connect(clean("p"))
		if code := p.Publish(packet.Publish{Topic: "t", Payload: []byte("x"), QoS: mqtt.AtLeastOnce, Retain: true}); code.IsError() {
			t.Errorf("its retained message gets %v", code)
		}
		if n := connect(few, many); n == 0 || n == many-few {
			t.Errorf("%d of %d further clients are accepted, want those within a 16th of the limit", n, many-few)
		}
		b.Pressure.SetUsed(limit / 100 * 96)
		connect(many, 2*many)
		if n := shed(); n != 0 {
			t.Errorf("%d idle connections are closed although logins are possible", n)
		}
		b.Pressure.SetUsed(limit)
		if n := shed(); n == 0 || n > many*3/5 {
			t.Errorf("%d idle connections are closed, want enough for a 20th of the limit", n)
		}
		for range 10 {
			shed()
		}
		if n := b.Server.Connections("acme") - b.Tenants.Of("acme").Lingering.Load(); n < many/2 || n > many*3/4 {
			t.Errorf("%d connections are left, want those within a 16th of the limit", n)
		}
	})
}

// TestQueueMoveWaitsForCommits: it writes as much as a publisher, so it pauses like one.
func TestQueueMoveWaitsForCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withMemory(t, 64<<20)
		for _, id := range []string{"from", "to"} {
			c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: id})
			c.Subscribe(mqtt.AtLeastOnce, id)
			c.Close()
		}
		synctest.Wait()
		p, _ := b.Connect(clean("p"))
		p.Publish(packet.Publish{Topic: "from", QoS: mqtt.AtLeastOnce})
		began := time.Now()
		load := &b.Tenants.Of("acme").Surcharge
		load.Add(tenancy.MaxCommitLoad)
		time.AfterFunc(time.Second, func() { load.Add(-tenancy.MaxCommitLoad) })
		says(t, b, "queue move client-id=from to=to --mountpoint=acme --yes", "1 messages moved")
		if time.Since(began) < time.Second {
			t.Error("the command has not waited")
		}
	})
}

// TestManyUsers: a tenant gets nine tenths of what it shares with others, and all of its own listener.
func TestManyUsers(t *testing.T) {
	for _, x := range []struct {
		setting string
		memory  int64
		want    int
	}{
		{"listener.tcp.default.max_connections=20", 0, 20},
		{"global_max_connections=20", 0, 18},
		{"share_connections=on", 20 * (804 + 2052 + 402) * 3, 17}, // tenant_memory for 20 sessions, connections and users; the last user gets nine tenths of one
	} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: append(brokertest.AnyUser(), tenant.Plugin()),
				Pressure: pressure.NewFixed(0, x.memory), Set: []string{"listener.tcp.default.mountpoint=acme", "plugins.any_user=on", x.setting}})
			says(t, b, "tenant add mountpoint=acme", "Done")
			got := 0
			for i := range 20 {
				login := persistent(fmt.Sprint(10 + i))
				login.HasUsername, login.Username = true, login.ClientID
				if _, ack := b.TryConnect(login); ack != nil && !ack.Code.IsError() {
					got++
				}
				synctest.Wait()
			}
			if got != x.want {
				t.Errorf("%+v: %d clients are admitted", x, got)
			}
		})
	}
}

// TestLargeWills: their sum is limited however much memory there is, and ordinary wills are not affected.
func TestLargeWills(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		var clients []*brokertest.Client
		connects := func(size int) bool {
			login := clean(fmt.Sprint(len(clients)))
			login.Will = &packet.Will{Topic: "w", Payload: make([]byte, size)}
			c, ack := b.TryConnect(login)
			clients = append(clients, c)
			return ack != nil && !ack.Code.IsError()
		}
		for connects(60_000) {
			if len(clients) > 1200 {
				t.Fatal("no will is refused")
			}
		}
		if len(clients) < 250 || !connects(500) {
			t.Errorf("refused after %d clients", len(clients))
		}
		for _, c := range clients {
			c.Close()
		}
		synctest.Wait()
		if n := b.Ledger.Pool(ledger.Budget{Name: "wills"}).Used(); n != 0 {
			t.Errorf("%d bytes stay charged", n)
		}
	})
}

// TestWills_ManyReceivers: such a will is routed on the tenant's goroutine, even if it is the first.
func TestWills_ManyReceivers(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		receiver, _ := b.Connect(clean("receiver"))
		for i := range 100 {
			receiver.Subscribe(0, fmt.Sprintf("$share/%d/w", i))
		}
		login := clean("device")
		login.Will = &packet.Will{Topic: "w"}
		device, _ := b.Connect(login)
		began := time.Now()
		b.Tenants.Of("acme").Wills.Go(func() { timetest.Sleep(time.Second) })
		device.Close()
		if receiver.Take(); time.Since(began) < time.Second {
			t.Error("another goroutine has routed the will")
		}
	})
}

// TestWills_WaitForCommits: wills with a few receivers each add up, so they wait while the tenant's commits are far behind.
func TestWills_WaitForCommits(t *testing.T) {
	simulate(t, "", func(t *testing.T, b *brokertest.Broker) {
		var receiver *brokertest.Client
		for i := range 5 {
			receiver, _ = b.Connect(persistent(fmt.Sprint(i)))
			receiver.Subscribe(1, "w")
		}
		login := clean("device")
		login.Will = &packet.Will{Topic: "w", QoS: 1}
		device, _ := b.Connect(login)
		load := &b.Tenants.Of("acme").Surcharge
		load.Add(2 * tenancy.MaxCommitLoad)
		device.Close()
		timetest.Sleep(time.Second)
		if b.Server.WaitingWill(mqtt.SessionKey{Mountpoint: "acme", ClientID: "device"}) == nil {
			t.Error("the will does not wait")
		}
		load.Add(-2 * tenancy.MaxCommitLoad)
		receiver.Take()
	})
}

// TestDoctorAddsUpMaxMemory: where a node can fail over, the limits must fit twice, including those that tenants have by default.
func TestDoctorAddsUpMaxMemory(t *testing.T) {
	p := tenant.Plugin()
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p}, Pressure: pressure.NewFixed(0, 1<<30)})
	expect := func(want bool) {
		t.Helper()
		if got := fmt.Sprint(p.(broker.Examiner).Examine(t.Context(), b.Host.Config())); strings.Contains(got, "max_memory") != want {
			t.Errorf("got %s", got)
		}
	}
	says(t, b, "tenant add mountpoint=acme max_memory=300MB", "Done")
	says(t, b, "tenant add mountpoint=beta", "Done")
	expect(false)
	b.Ledger.ExpectFailovers()
	says(t, b, "tenant set mountpoint=acme max_memory=100MB", "Done")
	expect(true)
	says(t, b, "tenant set mountpoint=beta max_memory=100MB", "Done")
	expect(false)
}

func TestMaxReceivers(t *testing.T) {
	p := tenant.Plugin()
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p}, Pressure: pressure.NewFixed(0, 256<<20)})
	says(t, b, "tenant add mountpoint=acme", "Done")
	for _, x := range []struct {
		value  string
		want   int
		warned bool
	}{{"10", 10, false}, {"100000", 100_000, true}, {"default", 65_536, false}} {
		says(t, b, "tenant set mountpoint=acme max_receivers="+x.value, "Done")
		findings := fmt.Sprint(p.(broker.Examiner).Examine(t.Context(), b.Host.Config()))
		if got := b.Tenants.MaxReceivers("acme"); got != x.want || strings.Contains(findings, "max_receivers") != x.warned {
			t.Errorf("%s: the limit is %d, and doctor reports %s", x.value, got, findings)
		}
	}
}

// TestShareGroupAboveTheQuota: a connected member gets the messages of another one, although the tenant stays above max_queued_bytes until
// it has taken them.
func TestShareGroupAboveTheQuota(t *testing.T) {
	const count = 3 * session.LoadPage
	for _, choice := range []string{"drop_new", "drop_oldest", "refuse"} {
		for _, event := range []string{"offline", "ends", "disconnects", "unsubscribes"} {
			t.Run(choice+"/"+event, func(t *testing.T) {
				simulate(t, "queue_when_full="+choice, func(t *testing.T, b *brokertest.Broker) {
					login := persistent("s")
					login.ReceiveMaximum = 1
					s, _ := b.Connect(login)
					want := count - 1 // one is in flight
					if s.Subscribe(mqtt.AtLeastOnce, "$share/g/a"); event == "offline" {
						s.Close()
						synctest.Wait()
						want++
					}
					p, _ := b.Connect(clean("p"))
					for i := range count {
						p.Publish(numbered(i))
					}
					says(t, b, "tenant set mountpoint=acme max_queued_bytes=2000", "Done")
					other, _ := b.Connect(clean("s2"))
					other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
					switch event {
					case "ends":
						says(t, b, "session disconnect client-id=s --mountpoint=acme --cleanup", "")
						want++
					case "disconnects":
						s.Close()
					case "unsubscribes":
						s.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
					}
					if got := len(strings.Fields(drain(other))); got != want {
						t.Errorf("got %d of %d messages", got, want)
					}
					expectNoCharges(t, b)
				})
			})
		}
	}
}

// TestRefuse_LIFO: messages of QoS 0 do not displace acknowledged ones.
func TestRefuse_LIFO(t *testing.T) {
	simulate(t, "queue_when_full=refuse", func(t *testing.T, b *brokertest.Broker) {
		b.Set("queue_type=lifo", "max_online_messages=3")
		login := persistent("s")
		login.ReceiveMaximum = 1
		s, _ := b.Connect(login)
		s.Subscribe(mqtt.AtLeastOnce, "a")
		p, _ := b.Connect(clean("p"))
		for i := range 4 {
			p.Publish(numbered(i))
			synctest.Wait()
		}
		p.Send(&packet.Publish{Topic: "a", Payload: []byte("9")})
		synctest.Wait()
		if got := strings.ReplaceAll(drain(s), " 9", ""); got != "0 3 2 1" {
			t.Errorf("got %q", got)
		}
	})
}

// TestShareGroupAboveTheAllowance: while a tenant pins too much memory, the messages that leave a member do not enter that of another.
func TestShareGroupAboveTheAllowance(t *testing.T) {
	for _, holder := range []packet.Connect{persistent("s"), clean("s")} {
		synctest.Test(t, func(t *testing.T) {
			const limit, count = 4 << 20, 5
			b := withMemory(t, limit)
			holder.ReceiveMaximum = 1
			s, _ := b.Connect(holder)
			s.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			p, _ := b.Connect(clean("p"))
			for i := range count {
				p.Publish(numbered(i))
			}
			other, _ := b.Connect(clean("s2"))
			other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			stuck, _ := b.Connect(clean("stuck"))
			stuck.Subscribe(mqtt.AtLeastOnce, "b")
			for range 30 {
				p.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 40<<10)})
			}
			b.Pressure.SetUsed(limit / 100 * 60)
			b.Registry.CountUsers(true)
			s.Close()
			if got := drain(other); got != "" {
				t.Errorf("above the allowance, the other member gets %q", got)
			}
			stuck.Close()
			timetest.Sleep(10 * time.Second)
			if got, want := len(strings.Fields(drain(other))), count-int(min(1, holder.SessionExpiry)); got != want {
				t.Errorf("afterwards it gets %d of %d messages", got, want)
			}
		})
	}
}

// TestExcessIsShedWhereItIs: the many receivers of a large message do not pass for its sole holders.
func TestExcessIsShedWhereItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, each = 16 << 20, 200
		b := withMemory(t, limit)
		p, _ := b.Connect(clean("p"))
		for i := range each {
			for _, topic := range []string{"common", fmt.Sprint(i)} {
				s, _ := b.Connect(clean(fmt.Sprint(topic, "/", i)))
				s.Subscribe(mqtt.AtLeastOnce, topic)
			}
			p.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Payload: make([]byte, 40<<10)})
		}
		for range 5 {
			p.Publish(packet.Publish{Topic: "common", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 60<<10)})
		}
		synctest.Wait()
		b.Pressure.SetUsed(limit / 100 * 85)
		b.Server.ShedExcess(time.Now(), b.Registry.CountUsers(true))
		synctest.Wait()
		if excess := b.Registry.CountUsers(true); len(excess) > 0 || b.Metrics.ConnectionsShed.Count() == 0 {
			t.Errorf("%d connections are closed, and the excess is %v", b.Metrics.ConnectionsShed.Count(), excess)
		}
	})
}

// TestWills_LowDisk: the reserve for wills has shares, is not used up by the records of those that wait, and returns with the space.
func TestWills_LowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := memstore.New()
		b := brokertest.Start(t, brokertest.Options{Store: st, Network: brokertest.Pipes(), Plugins: []broker.Plugin{tenant.Plugin()},
			Pressure: pressure.NewFixed(0, 4<<30), Set: []string{"listener.tcp.default.mountpoint=acme"}})
		says(t, b, "tenant add mountpoint=acme", "Done")
		says(t, b, "tenant add mountpoint=beta", "Done")
		subscribe := func(id string, q mqtt.QoS) {
			c, _ := b.Connect(persistent(id))
			c.Subscribe(q, "w")
			c.Close()
		}
		ids := 0
		connect := func(n int) (devices []*brokertest.Client) {
			for range n {
				ids++
				p := clean(fmt.Sprint("d", ids))
				p.Will = &packet.Will{Topic: "w", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 60_000)}
				c, _ := b.Connect(p)
				devices = append(devices, c)
			}
			return devices
		}
		fail := func(devices []*brokertest.Client) {
			b.Pressure.SetDisk(900<<20, 1<<30)
			for _, c := range devices {
				c.Close()
				synctest.Wait()
			}
		}
		stored := func() (n int) {
			synctest.Wait()
			_, _ = st.Queue(mqtt.SessionKey{Mountpoint: "acme", ClientID: "s"}, 0, func(store.Entry) bool { n++; return true })
			return n
		}
		subscribe("s", mqtt.AtLeastOnce)
		fail(connect(160))
		first := stored()
		if err := b.Registry.WillReserve.Refuses("beta"); first < 100 || first == 160 || err != nil {
			t.Errorf("%d wills are stored; the other tenant: %v", first, err)
		}

		b.Pressure.SetDisk(100<<30, 1<<30)
		timetest.Sleep(2 * time.Second)
		for i := range 100 { // wills with so many receivers wait for their turn
			subscribe(fmt.Sprint(i), mqtt.AtMostOnce)
		}
		waiting, hold := connect(120), make(chan struct{})
		b.Tenants.Of("acme").Wills.Go(func() { <-hold })
		fail(waiting)
		close(hold)
		if n := stored() - first; n < 80 {
			t.Errorf("%d of the wills that have waited are stored", n)
		}
	})
}
