package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// byPrefix admits a client with the identifier MOUNTPOINT-NAME to that mountpoint.
type byPrefix struct{}

func (byPrefix) AuthOnRegister(_ context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	mountpoint, name, _ := strings.Cut(q.Client.Key.ClientID, "-")
	return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: mountpoint, ClientID: name}}
}

// tenantPair has a tenant's persistent subscriber of a at node 2, and its publisher at node 1.
type tenantPair struct{ sub, pub *brokertest.Client }

func twoTenants(t *testing.T, set ...string) (x *clustertest.Nodes, acme, beta tenantPair) {
	return twoTenantsOnDisks(t, 0, set...)
}

func twoTenantsOnDisks(t *testing.T, latency time.Duration, set ...string) (x *clustertest.Nodes, acme, beta tenantPair) {
	return twoTenantsWith(t, clustertest.Options{Set: set, DiskLatency: latency})
}

func twoTenantsWith(t *testing.T, o clustertest.Options) (x *clustertest.Nodes, acme, beta tenantPair) {
	return twoTenantsOn(t, 2, o)
}

func twoTenantsOn(t *testing.T, nodes int, o clustertest.Options) (x *clustertest.Nodes, acme, beta tenantPair) {
	o.Log, o.Set = slog.New(slog.DiscardHandler), append(o.Set, "plugins.by_prefix=on", "allow_anonymous=off")
	o.Plugins = func() []broker.Plugin {
		return []broker.Plugin{brokertest.Hooks("by_prefix", byPrefix{}), delayed.Plugin()}
	}
	o.Break = func(b *core.Broker) {
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
	}
	x = clustertest.Open(t, nodes, o)
	connect := func(tenant string) (p tenantPair) {
		p.sub, _ = x.Node(2).Connect(scenario.Persistent(tenant + "-c"))
		p.sub.Subscribe(mqtt.ExactlyOnce, "a")
		p.pub, _ = x.Node(1).Connect(packet.Connect{ClientID: tenant + "-pub", CleanStart: true})
		return p
	}
	acme, beta = connect("acme"), connect("beta")
	scenario.Converge(x)
	return x, acme, beta
}

func poolOf(n *clustertest.Node, name string) *ledger.Pool {
	all := n.Ledger.Pools()
	return all[slices.IndexFunc(all, func(p *ledger.Pool) bool { return p.Budget().Name == name })]
}

func TestTenants_ShareTheHandoffQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t, "cluster.spill_limit=1MB")
		x.Node(2).Kill()
		payload := strings.Repeat("x", 20_000)
		scenario.PublishEach(t, acme.pub, slices.Repeat([]string{payload}, 60)...)
		scenario.PublishEach(t, beta.pub, payload)
		x.Node(1).Kill()
		x.Node(1).Start()
		pool := poolOf(x.Node(1), "handoff."+x.Node(2).Name)
		if n := pool.UsedIn("acme"); n < 700_000 {
			t.Errorf("%d bytes are charged after a restart", n)
		}
		x.Node(2).Start()
		scenario.Converge(x)
		c, _ := x.Node(2).Connect(scenario.Persistent("beta-c"))
		if got := scenario.ReceiveAll(t, c); len(got) != 1 || pool.Used() != 0 {
			t.Errorf("the other tenant got %d messages, and %d bytes stay charged", len(got), pool.Used())
		}
	})
}

func TestTenants_HandoffQueueKeepsTheDiskMargin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		x.Node(2).Kill()
		scenario.Quiesce()
		x.Node(1).Ledger.ShortDisk = func(string) (free, minFree int64) { return 5_000_000, 4_000_000 }
		n := accepted(acme.pub, mqtt.ExactlyOnce, 60)
		scenario.PublishEach(t, beta.pub, strings.Repeat("x", 20_000))
		if pool := poolOf(x.Node(1), "handoff."+x.Node(2).Name); pool.UsedIn("acme") > 250_000 || pool.UsedIn("beta") == 0 {
			t.Errorf("the tenants have %d and %d bytes", pool.UsedIn("acme"), pool.UsedIn("beta"))
		}
		x.Node(2).Start()
		scenario.Converge(x)
		expectAllAccepted(t, x.Node(2), "acme-c", n, 60)
	})
}

// accepted publishes n messages of 20 kB, and returns the number of those that were not refused.
func accepted(pub *brokertest.Client, qos mqtt.QoS, n int) (count int) {
	for range n {
		if !pub.Publish(packet.Publish{Topic: "a", QoS: qos, Payload: make([]byte, 20_000)}).IsError() {
			count++
		}
		scenario.Sleep(10 * time.Millisecond)
	}
	return count
}

// expectAllAccepted checks that a session has the accepted messages, and that these are some of those that were sent.
func expectAllAccepted(t *testing.T, n *clustertest.Node, id string, accepted, sent int) {
	t.Helper()
	c, _ := n.Connect(scenario.Persistent(id))
	if got := len(scenario.ReceiveAll(t, c)); got != accepted || accepted == 0 || accepted == sent {
		t.Errorf("%d of %d messages were accepted, and %d arrive", accepted, sent, got)
	}
}

// TestTenants_CrowdedOutOfTheHandoffQueue: only the tenant that has filled it loses messages.
func TestTenants_CrowdedOutOfTheHandoffQueue(t *testing.T) {
	for _, qos := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
		synctest.Test(t, func(t *testing.T) {
			x, acme, beta := twoTenants(t, "cluster.spill_limit=1MB")
			overlapping, _ := x.Node(2).Connect(packet.Connect{ClientID: "beta-clean", CleanStart: true})
			overlapping.Subscribe(qos, "#", "+", "a/#")
			scenario.Converge(x)
			x.Node(2).Kill()
			scenario.Quiesce()
			if n := accepted(acme.pub, qos, 60); n != 60 {
				t.Errorf("%d messages are accepted with drop_new", n)
			}
			n := accepted(beta.pub, qos, 20)
			x.Node(2).Start()
			scenario.Converge(x)
			expectAllAccepted(t, x.Node(2), "beta-c", n, 20)
		})
	}
}

func TestTenants_DelayedMessagesWaitForTheHandoffQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t, "cluster.spill_limit=1MB")
		for range 300 {
			if code := beta.pub.Publish(packet.Publish{Topic: "$delayed/20/a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 1000)}); code.IsError() {
				t.Fatal(code)
			}
		}
		x.Node(2).Kill()
		scenario.Quiesce()
		accepted(acme.pub, mqtt.ExactlyOnce, 60)
		scenario.Sleep(30 * time.Second)
		x.Node(2).Start()
		scenario.Converge(x)
		scenario.Sleep(time.Minute)
		c, _ := x.Node(2).Connect(scenario.Persistent("beta-c"))
		if got := len(scenario.ReceiveAll(t, c)); got != 300 {
			t.Errorf("%d of 300 messages arrive", got)
		}
	})
}

// TestTenants_CrowdedOutAfterAnAbsence: more messages than the overflow reserve takes were acknowledged while the node was away.
func TestTenants_CrowdedOutAfterAnAbsence(t *testing.T) {
	for _, free := range []int64{5_500_000, 4_500_000} { // in the upper and the lower half of the margin
		synctest.Test(t, func(t *testing.T) {
			x, acme, beta := twoTenants(t)
			beta.sub.Close()
			scenario.Quiesce()
			short := x.Node(2)
			short.Ledger.ShortDisk = func(string) (int64, int64) { return free, 4_000_000 }
			short.Registry.QueueRoom = func(string) int64 { return free - 4_000_000 }
			x.Cut(1, 2)
			scenario.Sleep(5 * time.Second)
			n := accepted(beta.pub, mqtt.AtLeastOnce, 1000)
			x.Heal()
			scenario.Sleep(time.Minute)
			scenario.PublishEach(t, acme.pub, "passes")
			scenario.Expect(t, acme.sub, "passes")
			c, _ := short.Connect(scenario.Persistent("beta-c"))
			if got := len(scenario.ReceiveAll(t, c)); got != 1000 || n != 1000 {
				t.Errorf("with %d bytes free, %d of %d messages arrive", free, got, n)
			}
		})
	}
}

// TestTenants_CrowdedOutAfterAMigration: more messages than the overflow reserve takes follow a session by way of its previous node.
func TestTenants_CrowdedOutAfterAMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, beta := twoTenantsOn(t, 3, clustertest.Options{})
		beta.sub.Close()
		scenario.Quiesce()
		short := x.Node(3)
		short.Ledger.ShortDisk = func(string) (free, minFree int64) { return 4_500_000, 4_000_000 }
		short.Registry.QueueRoom = func(string) int64 { return 500_000 }
		x.Cut(1, 2)
		scenario.Sleep(5 * time.Second)
		n := accepted(beta.pub, mqtt.AtLeastOnce, 1000)
		c, ack := short.Connect(scenario.Persistent("beta-c"))
		c.Close()
		x.Heal()
		scenario.Sleep(time.Minute)
		if _, bytes := short.Registry.Usage("beta"); bytes > 5_000_000 {
			t.Errorf("%d bytes are stored; the rest should wait at the previous node", bytes)
		}
		c, _ = short.Connect(scenario.Persistent("beta-c"))
		if got := len(scenario.ReceiveAll(t, c)); got != 1000 || n != 1000 || !ack.SessionPresent {
			t.Errorf("%d of %d messages arrive, and %d are dropped", got, n, short.Tenants.Of("beta").Dropped.Load())
		}
	})
}

// TestTenants_MigrationLeavesReservedSpace: a backlog above the quota stays where it is charged, until its client reads it.
func TestTenants_MigrationLeavesReservedSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, beta := twoTenants(t)
		beta.sub.Close()
		accepted(beta.pub, mqtt.AtLeastOnce, 1000)
		limits := tenancy.NoLimits()
		limits.QueuedBytes = 15_000_000
		x.Node(1).Tenants.Update(map[string]*tenancy.Limits{"beta": &limits})
		x.Node(1).Registry.DiskIsReserved = func() bool { return true }
		c, _ := x.Node(1).Connect(scenario.Persistent("beta-c"))
		c.Close()
		scenario.Sleep(time.Minute)
		if _, bytes := x.Node(2).Registry.Usage("beta"); bytes < 15_000_000 {
			t.Errorf("only %d bytes are still charged at the previous node", bytes)
		}
		c, _ = x.Node(1).Connect(scenario.Persistent("beta-c"))
		if got := len(scenario.ReceiveAll(t, c)); got != 1000 {
			t.Errorf("%d of 1000 messages arrive", got)
		}
	})
}

// TestTenants_BroadcastCrossesTheDiskShare: each session has room for the first message, but not all together.
func TestTenants_BroadcastCrossesTheDiskShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sessions = 300
		x, _, beta := twoTenants(t)
		short := x.Node(2)
		for i := range sessions {
			c, _ := short.Connect(scenario.Persistent(fmt.Sprint("beta-", i)))
			c.Subscribe(mqtt.AtLeastOnce, "a")
			c.Close()
		}
		beta.sub.Close()
		scenario.Converge(x)
		short.Ledger.ShortDisk = func(string) (free, minFree int64) { return 4_500_000, 4_000_000 }
		short.Registry.QueueRoom = func(string) int64 { return 500_000 }
		accepted(beta.pub, mqtt.AtLeastOnce, 5)
		scenario.Sleep(10 * time.Second)
		_, bytes := short.Registry.Usage("beta")
		if n := short.Tenants.Of("beta").Dropped.Load(); n > 0 || bytes/(sessions*20_000) != 1 {
			t.Errorf("%d deliveries are dropped, and %d bytes stored; want one message for each session", n, bytes)
		}
	})
}

// TestTenants_CrowdedOutOfAnotherNode: the disk is short only at the subscriber's node.
func TestTenants_CrowdedOutOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, beta := twoTenants(t)
		beta.sub.Close()
		scenario.Quiesce()
		short := x.Node(2)
		short.Ledger.ShortDisk = func(string) (free, minFree int64) { return 5_000_000, 4_000_000 }
		short.Registry.QueueRoom = func(string) int64 { return 1_000_000 }
		expectAllAccepted(t, short, "beta-c", accepted(beta.pub, mqtt.AtLeastOnce, 100), 100)
	})
}

// TestTenants_PausedAtTheReceiver: forwarded messages wait for their tenant's commits, mostly at the sender. Another tenant's
// messages and sessions pass them. They arrive once and in order, also if the link ends meanwhile.
func TestTenants_PausedAtTheReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		account, unrouted := x.Node(2).Tenants.Of("acme"), poolOf(x.Node(2), "link_unrouted")
		account.Uncommitted.Add(1 << 30)
		want := scenario.Numbers(40)
		for i := range want {
			want[i] += strings.Repeat(" ", 200_000)
		}
		scenario.PublishEach(t, acme.pub, want...)
		began := time.Now()
		scenario.PublishEach(t, beta.pub, "x")
		beta.sub.Take()
		if _, ack := x.Node(1).Connect(scenario.Persistent("beta-c")); !ack.SessionPresent || time.Since(began) > 100*time.Millisecond {
			t.Errorf("the other tenant got %+v after %v", ack, time.Since(began))
		}
		if acme.sub.Silent(time.Second); unrouted.Used() == 0 || unrouted.Used() > 5<<20 {
			t.Errorf("%d bytes wait at the receiver", unrouted.Used())
		}
		x.Sever(1, 2)
		scenario.Converge(x)
		account.Uncommitted.Add(-1 << 30)
		if got := scenario.ReceiveAll(t, acme.sub); !slices.Equal(got, want) || unrouted.Used() != 0 {
			t.Errorf("got %.2q, and %d bytes stay charged", got, unrouted.Used())
		}
		scenario.ExpectAtRest(t, x, 2)
	})
}

func TestTenants_MarksSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		beta.sub.Close()
		scenario.Quiesce()
		x.Node(2).Tenants.Of("acme").Uncommitted.Add(1 << 30)
		x.Cut(2, 1)
		scenario.PublishEach(t, acme.pub, "acme") // has the lower number, and is not stored
		scenario.PublishEach(t, beta.pub, "beta") // is stored, but not acknowledged
		scenario.Quiesce()
		x.Node(2).Kill()
		x.Sever(1, 2)
		x.Heal()
		x.Node(2).Start()
		scenario.Converge(x)
		for _, tenant := range []string{"acme", "beta"} {
			c, _ := x.Node(2).Connect(scenario.Persistent(tenant + "-c"))
			scenario.Expect(t, c, tenant)
		}
	})
}

func TestTenants_UnstorableMessageBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		clean, _ := x.Node(2).Connect(packet.Connect{ClientID: "beta-c", CleanStart: true})
		clean.Subscribe(mqtt.ExactlyOnce, "a")
		x.Node(2).LowDisk(true)
		scenario.PublishEach(t, acme.pub, "waits")
		scenario.PublishEach(t, beta.pub, "passes")
		scenario.Expect(t, clean, "passes")
		x.Node(2).LowDisk(false)
		scenario.Expect(t, acme.sub, "waits")
	})
}

// tally is a subscriber that counts its deliveries by QoS.
type tally struct {
	tripwire
	counts *[3]int
}

func (*tally) Key() mqtt.SessionKey { return mqtt.SessionKey{Mountpoint: "acme", ClientID: "tally"} }

func (s *tally) Deliver(_ time.Time, run *packet.Burst, d mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (int, bool) {
	s.counts[d.QoS] += run.Count
	return run.Count, false
}

func TestTenants_FanoutAtTheReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t, "memory_limit=100MB")
		const receivers, burst = 15_000, 10
		var counts [3]int
		for range receivers {
			s := &tally{counts: &counts}
			for i, filter := range []string{"wide", "wide/#"} {
				x.Node(2).Router.Subscribe("acme", mqtt.Subscription{Filter: filter, QoS: mqtt.AtLeastOnce, ID: uint32(1 + i)}, s, false)
			}
		}
		scenario.Converge(x)
		acme.pub.Publish(packet.Publish{Topic: "wide", QoS: mqtt.AtLeastOnce})
		acme.pub.Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "wide"}}, burst)...)
		if scenario.Quiesce(); counts != [3]int{burst * receivers, receivers} {
			t.Errorf("deliveries by QoS: %v", counts)
		}
	})
}

// TestTenants_FanoutOfAnotherNode: that node would have to store the message for all of them in one commit.
func TestTenants_FanoutOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t, "memory_limit=100MB")
		const receivers = 3400 // half of the limit, and a little more
		s := &tally{counts: new([3]int)}
		for _, step := range []struct {
			filter  string
			refused bool
		}{{"wide", false}, {"wide/#", true}} {
			for range receivers {
				x.Node(2).Router.Subscribe("acme", mqtt.Subscription{Filter: step.filter, QoS: mqtt.AtLeastOnce}, new(*s), true)
			}
			scenario.Converge(x)
			if code := acme.pub.Publish(packet.Publish{Topic: "wide", QoS: mqtt.AtLeastOnce}); (code == mqtt.QuotaExceeded) != step.refused {
				t.Errorf("with %s: %v", step.filter, code)
			}
		}
		if scenario.Quiesce(); s.counts[1] != receivers {
			t.Errorf("%d deliveries", s.counts[1])
		}
	})
}

func TestTenants_UpgradeWithinFanout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t, "memory_limit=100MB")
		const receivers = 30_000
		var counts [3]int
		for filter, n := range map[string]int{"wide": receivers, "narrow": 1} {
			for range n {
				x.Node(1).Router.Subscribe("acme", mqtt.Subscription{Filter: filter, QoS: mqtt.AtLeastOnce, UpgradeQoS: true}, &tally{counts: &counts}, false)
			}
		}
		acme.pub.Send(&packet.Publish{Topic: "wide"}, &packet.Publish{Topic: "narrow"})
		if scenario.Quiesce(); counts != [3]int{receivers, 1} {
			t.Errorf("deliveries by QoS: %v", counts)
		}
	})
}

// TestTenants_ExpiredSessionIsNotResumed: it may still exist, because a tenant's sessions end in turns.
func TestTenants_ExpiredSessionIsNotResumed(t *testing.T) {
	for node := 1; node <= 2; node++ {
		synctest.Test(t, func(t *testing.T) {
			x, _, _ := twoTenants(t)
			connect := packet.Connect{Version: mqtt.V5, ClientID: "acme-late", SessionExpiry: 5, HasSessionExpiry: true}
			c, _ := x.Node(1).Connect(connect)
			c.Close()
			turn := make(chan struct{})
			defer close(turn)
			x.Node(1).Tenants.Of("acme").Timers.Go(func() { <-turn })
			scenario.Sleep(6 * time.Second)
			if _, ack := x.Node(node).Connect(connect); ack.SessionPresent || ack.Code != mqtt.Success {
				t.Errorf("at node %d: %+v", node, ack)
			}
		})
	}
}

func TestTenants_OffersShareAGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t)
		member, _ := x.Node(2).Connect(packet.Connect{ClientID: "acme-member", CleanStart: true})
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/jobs")
		scenario.Converge(x)
		x.Cut(2, 1)
		member.Close()
		synctest.Wait()
		before := runtime.NumGoroutine()
		for range 1000 {
			acme.pub.Publish(packet.Publish{Topic: "jobs", QoS: mqtt.AtLeastOnce})
		}
		if scenario.Sleep(300 * time.Millisecond); runtime.NumGoroutine() > before+500 {
			t.Errorf("%d more goroutines", runtime.NumGoroutine()-before)
		}
		x.Heal()
		acme.sub.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "$share/g/jobs", QoS: mqtt.AtLeastOnce}}})
		if got := scenario.ReceiveAll(t, acme.sub); len(got) != 1000 {
			t.Errorf("the next member got %d messages", len(got))
		}
	})
}

// TestTenants_ShareTheRecords: a tenant's records count on all nodes, and its tombstones until all nodes have them.
func TestTenants_ShareTheRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		n := x.Node(1)
		limit := func(name string) *ledger.Pool {
			return n.Ledger.Pool(ledger.Budget{Name: name, Resource: ledger.Memory, Limit: func() int64 { return 100_000 }})
		}
		records, tombstones := limit("cluster_records"), limit("cluster_tombstones")
		subscribes := func(p tenantPair) bool { return !p.pub.Subscribe(0, fmt.Sprint(time.Now().UnixNano()))[0].IsError() }
		before := records.Used()
		greedy, _ := x.Node(2).Connect(packet.Connect{ClientID: "acme-greedy", CleanStart: true})
		greedy.Subscribe(0, scenario.Numbers(270)...)
		if scenario.Converge(x); subscribes(acme) {
			t.Errorf("the tenant has %d bytes, and gets more", records.UsedIn("acme"))
		}
		greedy.Close()
		if scenario.Sleep(10 * time.Second); records.Used() != before || tombstones.Used() != 0 {
			t.Errorf("%d and %d bytes stay charged", records.Used()-before, tombstones.Used())
		}

		x.Node(2).Kill()
		for i := range 1000 {
			acme.pub.Publish(packet.Publish{Topic: fmt.Sprint(i), Retain: true, Payload: []byte("x")})
			acme.pub.Publish(packet.Publish{Topic: fmt.Sprint(i), Retain: true})
			synctest.Wait()
		}
		if code := acme.pub.Publish(packet.Publish{Topic: "new", Retain: true, QoS: mqtt.AtLeastOnce}); code != mqtt.QuotaExceeded {
			t.Errorf("a deletion got %v", code)
		}
		for i := range 100 {
			c, _ := n.TryConnect(packet.Connect{ClientID: fmt.Sprint("acme-", i), CleanStart: true})
			c.Close()
			synctest.Wait()
		}
		if tombstones.Used() > 91_000 || subscribes(acme) || !subscribes(beta) {
			t.Errorf("%d bytes of tombstones, or the wrong tenant is refused", tombstones.Used())
		}
		n.Connect(packet.Connect{ClientID: "acme-0", CleanStart: true})
		x.Node(2).Start()
		if scenario.Sleep(20 * time.Second); !subscribes(acme) {
			t.Error("the tenant is still refused")
		}
	})
}

func TestTenants_RetainedWritesWaitForTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t)
		account := x.Node(1).Tenants.Of("acme")
		x.Cut(1, 2)
		for i := 0; account.Uncommitted.Load() < 4<<20; i++ {
			if i == 100 {
				t.Fatal("the tenant is not paused")
			}
			acme.pub.Send(&packet.Publish{Topic: fmt.Sprint("r/", i), Payload: make([]byte, 500_000), Retain: true})
			scenario.Sleep(10 * time.Millisecond)
		}
		x.Heal()
		if scenario.Converge(x); account.Uncommitted.Load() != 0 {
			t.Errorf("%d bytes stay charged", account.Uncommitted.Load())
		}
	})
}

func TestTenants_NextConnectionFollowsAWaitingWill(t *testing.T) {
	for i := range 8 {
		node, takeover, persistent := 1+i&1, i&2 != 0, i&4 != 0
		t.Run(fmt.Sprintf("node=%d,takeover=%v,persistent=%v", node, takeover, persistent), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x, acme, _ := twoTenants(t)
				wide, _ := x.Node(1).Connect(scenario.Persistent("acme-wide"))
				for _, name := range scenario.Numbers(100) {
					wide.Subscribe(0, "$share/"+name+"/a")
				}
				wide.Close()
				next := packet.Connect{ClientID: "acme-device", CleanStart: true}
				if persistent {
					next = scenario.Persistent(next.ClientID)
				}
				first := next
				first.Will = &packet.Will{Topic: "a", QoS: 1, Payload: []byte("offline")}
				c, _ := x.Node(1).Connect(first)
				scenario.Converge(x)
				turn := x.Node(1).Tenants.Of("acme").Publishing
				x.Node(1).Tenants.Of("acme").WaitingWills.Add(1)
				turn.Lock()
				if time.AfterFunc(3100*time.Millisecond, turn.Unlock); !takeover {
					c.Close()
					scenario.Sleep(200 * time.Millisecond)
				}
				c, _ = x.Node(node).Connect(next)
				c.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: []byte("online")})
				for _, want := range []string{"offline", "online"} {
					if got := acme.sub.Take().Payload; string(got) != want {
						t.Errorf("got %s, want %s", got, want)
					}
				}
			})
		})
	}
}

// TestTenants_WillBeforeCleanStart: two tenants have a client with the same identifier at a node that fails. Each gets its own will, ahead of
// the message of its clean start at another node.
func TestTenants_WillBeforeCleanStart(t *testing.T) {
	for _, crash := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x, acme, beta := twoTenantsOn(t, 3, clustertest.Options{Failover: 3 * scenario.FailoverAfter, FailoverAfter: scenario.FailoverAfter})
			scenario.Sleep(scenario.FailoverAfter)
			tenants := map[string]tenantPair{"acme": acme, "beta": beta}
			for name := range tenants {
				x.Node(3).Connect(packet.Connect{ClientID: name + "-device", CleanStart: true, Will: &packet.Will{Topic: "a", QoS: 1, Payload: []byte(name + " offline")}})
			}
			scenario.Converge(x)
			if crash {
				x.Node(3).Kill()
			} else {
				scenario.CutLink(x, 2, 3)
			}
			synctest.Wait()
			for name := range tenants {
				c := scenario.Reconnect(t, x.Node(2), packet.Connect{ClientID: name + "-device", CleanStart: true})
				c.Send(&packet.Publish{Topic: "a", QoS: 1, PacketID: 1, Payload: []byte(name + " online")})
			}
			scenario.Quiesce()
			if crash {
				x.Node(3).Start()
			}
			for name, p := range tenants {
				if got, want := scenario.ReceiveAll(t, p.sub), []string{name + " offline", name + " online"}; !slices.Equal(got, want) {
					t.Errorf("crash %t: got %q, want %q", crash, got, want)
				}
			}
			x.Heal()
		})
	}
}

// limitTenantMemory gives the pool tenant_memory of a node 1 MB, and charges so many bytes to acme.
func limitTenantMemory(n *clustertest.Node, charge int64) {
	n.Ledger.Pool(ledger.Budget{Name: "tenant_memory", Resource: ledger.Memory, Separate: true, Limit: func() int64 { return 1 << 20 }}).
		Charge(ledger.Mountpoint("acme"), charge)
}

func TestTenants_OverdraftStopsMigrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t)
		limitTenantMemory(x.Node(1), 2<<20)
		for _, tenant := range []string{"acme", "beta"} {
			if _, ack := x.Node(1).TryConnect(scenario.Persistent(tenant + "-c")); (ack == nil) != (tenant == "acme") {
				t.Errorf("%s gets %v", tenant, ack)
			}
		}
		if _, ack := x.Node(2).Connect(scenario.Persistent("acme-c")); !ack.SessionPresent {
			t.Error("the session is lost")
		}
	})
}

func TestTenants_LargerTakeoverNeedsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t, "session_owner=any")
		limitTenantMemory(x.Node(1), 1<<20)
		for _, name := range []string{strings.Repeat("x", 40_000), ""} {
			_, ack := x.Node(1).TryConnect(packet.Connect{ClientID: "acme-pub", CleanStart: true, HasUsername: name != "", Username: name})
			if (ack == nil) != (name != "") {
				t.Errorf("a name of %d bytes gets %v", len(name), ack)
			}
		}
	})
}

func TestTenants_HangingUpDoesNotAbandonACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t)
		ctx, hangUp := context.WithCancel(admin.WithMemory(t.Context(), x.Node(1).Node.RequestMemory().Hold(ledger.Mountpoint("acme"))))
		defer hangUp()
		x.Node(2).Cluster.Serve(func(context.Context, []string) (admin.Result, error) {
			hangUp()
			<-time.After(time.Second)
			return admin.Alert{"done"}, nil
		})
		nodes := x.Node(1).Cluster.Nodes()
		if _, err := nodes.Run(ctx, nodes.Others()[0], nil); err != nil {
			t.Error(err)
		}
	})
}

// TestTenants_AnswersAreChargedInTransit: an answer needs room on the node that encodes it and on the one that decodes it.
func TestTenants_AnswersAreChargedInTransit(t *testing.T) {
	table := admin.Table{Columns: []string{"a"}, Rows: slices.Repeat([][]any{{1}}, 10_000)}
	plenty, tight := 2*admin.TransferBytes(table), admin.TransferBytes(table)/2
	for name, limits := range map[string][2]int64{"": {plenty, plenty}, "caller": {tight, plenty}, "callee": {plenty, tight}} {
		synctest.Test(t, func(t *testing.T) {
			x, _, _ := twoTenants(t)
			pool := func(i int) *ledger.Pool {
				return new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return limits[i] }})
			}
			caller, callee := pool(0), admin.NewRegistry()
			callee.Memory = pool(1)
			if err := callee.Add(admin.Command{Path: "list", Doc: "List", Flags: []admin.Flag{{Name: "mountpoint", Kind: admin.FlagValue, Doc: "m"}},
				Confine: admin.ConfineFlag("mountpoint"),
				Run:     func(context.Context, *admin.Call) (admin.Result, error) { return table, nil }}); err != nil {
				t.Fatal(err)
			}
			x.Node(2).Cluster.Serve(func(ctx context.Context, words []string) (admin.Result, error) {
				call, err := callee.Parse(words)
				if err != nil {
					return nil, err
				}
				res, err := callee.ExecuteForwarded(ctx, call)
				synctest.Wait()
				if err == nil && callee.Memory.Used() == 0 {
					t.Error("the answer is not charged while it is sent")
				}
				return res, err
			})
			nodes := x.Node(1).Cluster.Nodes()
			ctx := admin.WithMemory(t.Context(), caller.Hold(ledger.Mountpoint("acme")))
			res, err := nodes.Run(ctx, nodes.Others()[0], []string{"list", "--mountpoint=acme"})
			alert, refused := res.(admin.Alert)
			if err != nil || refused != (name != "") || refused && !strings.Contains(alert[0], admin.ErrNoMemory.Error()) {
				t.Errorf("without room at %q: got %.100v, %v", name, res, err)
			}
			if refused && strings.Contains(alert[0], "has run") != (name == "caller") {
				t.Errorf("without room at %q: %v", name, alert)
			}
			synctest.Wait()
			if n := caller.Used() + callee.Memory.Used(); n != 0 {
				t.Errorf("%d bytes stay charged", n)
			}
		})
	}
}

func TestTenants_ShareGlobalMaxClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t, "global_max_clients=30")
		for _, name := range scenario.Numbers(30) {
			x.Node(1).TryConnect(scenario.Persistent("acme-" + name))
		}
		expect := func(id string, want mqtt.ReasonCode) {
			t.Helper()
			if _, ack := x.Node(1).Connect(scenario.Persistent(id)); ack.Code != want {
				t.Errorf("%s gets %v, want %v", id, ack.Code, want)
			}
		}
		expect("acme-new", mqtt.ServerBusy)
		expect("acme-c", mqtt.ServerBusy) // its session is on the other node
		expect("acme-pub", mqtt.Success)
		expect("beta-new", mqtt.Success)
		x.Node(1).Ledger.SetAbsentNodes(1)
		expect("acme-c", mqtt.Success)
	})
}

// TestTenants_AbsentNodeAndMaxClients: sessions that arrive beyond global_max_clients count against their tenant alone.
func TestTenants_AbsentNodeAndMaxClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenantsOn(t, 3, clustertest.Options{Set: []string{"global_max_clients=30"}})
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		for _, name := range scenario.Numbers(40) {
			x.Node(2).Connect(scenario.Persistent("acme-" + name))
			x.Node(1).Connect(scenario.Persistent("acme-" + name))
		}
		if _, ack := x.Node(1).Connect(scenario.Persistent("beta-new")); ack.Code.IsError() || x.Node(1).Registry.Len() < 40 {
			t.Errorf("with %d sessions: %v", x.Node(1).Registry.Len(), ack.Code)
		}
	})
}

// TestTenants_AbsentNodeDoesNotLiftQuota: a tenant cannot use an outage to collect the quota of another node again and again.
func TestTenants_AbsentNodeDoesNotLiftQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 100_000
		x, _, _ := twoTenantsOn(t, 3, clustertest.Options{})
		limits := tenancy.NoLimits()
		limits.QueuedBytes = size + size/10
		x.Node(1).Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "acme-filler", CleanStart: true})
		moved := 0
		for _, id := range scenario.Numbers(12) {
			login := scenario.Persistent("acme-" + id)
			sub, _ := x.Node(2).Connect(login)
			sub.Subscribe(1, id)
			sub.Close()
			scenario.Quiesce()
			pub.Publish(packet.Publish{Topic: id, QoS: 1, Payload: make([]byte, size)})
			if sub, ack := x.Node(1).TryConnect(login); ack != nil && !ack.Code.IsError() {
				sub.Close()
				moved++
			}
		}
		if moved != 5 { // the last one crosses twice the quota of two nodes
			t.Errorf("%d queues have migrated", moved)
		}
	})
}

func TestTenants_ShareGroupsAreRecounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t, "shared_subscription_policy=random")
		near, _ := x.Node(1).Connect(scenario.Persistent("acme-near"))
		near.Subscribe(1, "$share/g/t")
		acme.sub.Subscribe(1, "$share/g/t")
		acme.sub.Close()
		scenario.Sleep(3 * time.Second)
		member := x.Node(2).Registry.Get(mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"})
		member.Lock()
		estimate := x.Node(2).Router.EstimateOnline("acme", mqtt.Share{Name: "g", Filter: "t"})
		if member.Unlock(); estimate != 1 {
			t.Errorf("a locked member counts as %d", estimate)
		}
		x.Cut(1, 2) // so that no message is passed back
		began := time.Now()
		for range 20 {
			acme.pub.Send(&packet.Publish{Topic: "t"})
			near.Take()
		}
		if x.Heal(); time.Since(began) > time.Second {
			t.Error("messages went to the node of the offline member")
		}
	})
}

func TestTenants_MigrationNeedsDiskShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t, "min_free_disk=51192MB") // 8 MB below what a simulated disk has free
		acme.sub.Close()
		beta.sub.Close()
		scenario.Quiesce()
		scenario.PublishEach(t, acme.pub, strings.Repeat("x", 600_000))
		scenario.PublishEach(t, beta.pub, strings.Repeat("x", 70_000))
		scenario.Converge(x)
		if _, ack := x.Node(1).TryConnect(scenario.Persistent("acme-c")); ack != nil {
			t.Errorf("got %+v", ack)
		}
		for i, id := range []string{"beta-c", "acme-c"} {
			if got := len(scenario.ReceiveAll(t, scenario.Reconnect(t, x.Node(1+i), scenario.Persistent(id)))); got != 1 {
				t.Errorf("%s gets %d messages", id, got)
			}
		}
	})
}

// TestTenants_LeaveWaitsForAWaitingWill: the will of a client without a persistent session waits for its tenant's turn.
func TestTenants_LeaveWaitsForAWaitingWill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t)
		wide, _ := x.Node(2).Connect(packet.Connect{ClientID: "acme-wide", CleanStart: true})
		for _, name := range scenario.Numbers(100) {
			wide.Subscribe(0, "$share/"+name+"/a")
		}
		x.Node(1).Connect(packet.Connect{ClientID: "acme-device", CleanStart: true, Will: &packet.Will{Topic: "a", QoS: 1, Payload: []byte("offline")}})
		scenario.Converge(x)
		account := x.Node(1).Tenants.Of("acme")
		account.WaitingWills.Add(1)
		account.Publishing.Lock()
		time.AfterFunc(3100*time.Millisecond, account.Publishing.Unlock)
		if err := x.Node(1).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Expect(t, acme.sub, "offline")
	})
}

func TestTenants_OverdraftStopsDelayedWills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t)
		x.Node(2).Ledger.Pool(ledger.Budget{Name: "sessions", Resource: ledger.Memory}).Charge(ledger.Mountpoint("acme"), 1<<20)
		limitTenantMemory(x.Node(2), 2<<20)
		for _, delay := range []uint32{60, 0} {
			p := scenario.Persistent("acme-c")
			p.Will = &packet.Will{Topic: "a", Delay: delay}
			if _, ack := x.Node(2).TryConnect(p); (ack == nil) != (delay > 0) {
				t.Errorf("a will with a delay of %d s gets %v", delay, ack)
			}
		}
	})
}

// TestTenants_RetainDelete: the command stores no longer key than a PUBLISH could.
func TestTenants_RetainDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := twoTenants(t)
		x.Node(2).Stop() // so that tombstones stay
		n := x.Node(1)
		for size, stored := range map[int]bool{tenancy.MaxKey: true, tenancy.MaxKey + 1: false} {
			before := poolOf(n, "cluster_tombstones").Used()
			n.Broker.Admin("retain delete --mountpoint=acme topic=" + strings.Repeat("a", size))
			scenario.Sleep(time.Second)
			if more := poolOf(n, "cluster_tombstones").Used() - before; more >= int64(size) != stored {
				t.Errorf("a topic of %d bytes adds %d", size, more)
			}
		}
	})
}
