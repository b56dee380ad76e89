package migrator_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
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

// tenants is a cluster with the tenants acme and beta.
type tenants struct {
	*clustertest.Nodes
	t *testing.T
}

// withTenants runs a test, and checks that no migration and no charge is left after it.
func withTenants(t *testing.T, size int, o clustertest.Options, test func(*testing.T, tenants)) {
	o.Log, o.Set = slog.New(slog.DiscardHandler), append(o.Set, "plugins.by_prefix=on", "allow_anonymous=off")
	o.Plugins = func() []broker.Plugin { return []broker.Plugin{brokertest.Hooks("by_prefix", byPrefix{})} }
	o.Break = func(b *core.Broker) {
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
	}
	synctest.Test(t, func(t *testing.T) {
		x := tenants{clustertest.Open(t, size, o), t}
		test(t, x)
		scenario.Sleep(5 * time.Second)
		scenario.ExpectAtRest(t, x.Nodes, size)
		for n := 1; n <= size; n++ {
			for _, pool := range []string{"migrations", "migration_records", "migration_pages", "queues"} {
				if used := x.used(n, pool, "acme"); used != 0 {
					t.Errorf("node %d: %d bytes stay charged in %s", n, used, pool)
				}
			}
		}
	})
}

func (x tenants) used(node int, pool, tenant string) int64 {
	for _, p := range x.Node(node).Ledger.Pools() {
		if p.Budget().Name == pool {
			return p.UsedIn(tenant)
		}
	}
	return 0
}

// offline creates a persistent session with subscriptions.
func (x tenants) offline(node int, id string, filters ...string) {
	c, _ := x.Node(node).Connect(scenario.Persistent(id))
	c.Subscribe(mqtt.ExactlyOnce, filters...)
	c.Close()
	synctest.Wait()
}

func (x tenants) resume(node int, id string) *brokertest.Client {
	x.t.Helper()
	c, ack := x.Node(node).Connect(scenario.Persistent(id))
	if !ack.SessionPresent {
		x.t.Fatalf("%s got %+v", id, ack)
	}
	return c
}

func (x tenants) publish(node int, tenant string, payloads ...string) {
	pub, _ := x.Node(node).Connect(packet.Connect{ClientID: tenant + "-pub", CleanStart: true})
	scenario.PublishEach(x.t, pub, payloads...)
}

// pause has acme wait at a node, as for its commits.
func (x tenants) pause(node int) (resume func()) {
	account := x.Node(node).Tenants.Of("acme")
	account.Uncommitted.Add(1 << 30)
	return func() { account.Uncommitted.Add(-1 << 30) }
}

// padded returns n different strings of about a size.
func padded(n, size int) []string {
	list := scenario.Numbers(n)
	for i := range list {
		list[i] += strings.Repeat("x", size)
	}
	return list
}

func persistentCleanStart(id string) packet.Connect {
	p := scenario.Persistent(id)
	p.CleanStart = true
	return p
}

// TestTenants_LargeRecordsWait: they stay with the old owner while the tenant's share is in transit. That delays neither another
// tenant nor a client that returns.
func TestTenants_LargeRecordsWait(t *testing.T) {
	const sessions, limit = 20, 200 << 20 / 32
	withTenants(t, 2, clustertest.Options{Set: []string{"memory_limit=200MB"}}, func(t *testing.T, x tenants) {
		filters := append(padded(65, 1900), "a")
		x.offline(1, "beta-c", filters...)
		for i := range sessions {
			x.offline(1, fmt.Sprint("acme-", i), filters...)
		}
		resume := x.pause(2)
		var clients []*brokertest.Client
		for i := range sessions {
			clients = append(clients, scenario.SendConnect(t, x.Node(2), scenario.Persistent(fmt.Sprint("acme-", i))))
			scenario.Sleep(50 * time.Millisecond)
		}
		if used := x.used(2, "migrations", "acme"); used == 0 || used > limit {
			t.Errorf("the new owner holds %d bytes", used)
		}
		x.resume(2, "beta-c")
		returned := x.resume(1, fmt.Sprint("acme-", sessions-1))
		x.publish(1, "acme", "x")
		resume()
		scenario.Expect(t, returned, "x")
		for _, c := range clients[:sessions-1] {
			brokertest.Next[*packet.Connack](c)
			scenario.Expect(t, c, "x")
		}
	})
}

// TestTenants_LargePagesWait: while the new owner's disk stalls, most large messages stay on that of the old one.
func TestTenants_LargePagesWait(t *testing.T) {
	const sessions, size = 3, 1_500_000
	for stallAt, name := range []string{"head", "backlog"} {
		var stalls atomic.Bool
		o := clustertest.Options{Set: []string{"memory_limit=800MB"}, DiskLatency: time.Millisecond, Latency: time.Millisecond}
		want := padded(2, size)
		o.Disk = func(b *store.Batch) {
			isPage := func(op store.Op) bool {
				return op.Kind == store.Append && string(op.Entry.Message.Payload) == want[stallAt]
			}
			if stalls.Load() && slices.ContainsFunc(b.Ops, isPage) {
				scenario.Sleep(500 * time.Millisecond)
			}
		}
		withTenants(t, 2, o, func(t *testing.T, x tenants) {
			for i := range sessions {
				x.offline(1, fmt.Sprint("acme-", i), "a")
			}
			x.publish(1, "acme", want...)
			x.Node(1).Set("memory_limit=200MB") // which would not have accepted them
			x.Node(2).Set("memory_limit=200MB")
			stalls.Store(true)
			var clients []*brokertest.Client
			for i := range sessions {
				clients = append(clients, scenario.SendConnect(t, x.Node(2), scenario.Persistent(fmt.Sprint("acme-", i))))
			}
			var sent, received int64
			for range 3000 {
				scenario.Sleep(time.Millisecond)
				sent, received = max(sent, x.used(1, "migration_pages", "acme")), max(received, x.used(2, "migration_pages", "acme"))
			}
			if page := int64(4 * size); sent/page != 1 || received < page || received >= 3*page {
				t.Errorf("%s: the sender has held %d bytes, and the receiver %d", name, sent, received)
			}
			for _, c := range clients {
				brokertest.Next[*packet.Connack](c)
				if got := scenario.ReceiveAll(t, c); !slices.Equal(got, want) {
					t.Errorf("%s: got %.2q", name, got)
				}
			}
		})
	}
}

// TestTenants_RepeatedMarks: a member that cannot reach the first owner keeps no Mark for each migration or Announce, and switches in the end.
func TestTenants_RepeatedMarks(t *testing.T) {
	withTenants(t, 4, clustertest.Options{}, func(t *testing.T, x tenants) {
		x.offline(1, "acme-c", "a")
		scenario.Converge(x.Nodes)
		scenario.CutLink(x.Nodes, 1, 4)
		x.publish(4, "acme", "x")
		var c *brokertest.Client
		migrate := func(times int) int64 {
			for i := range times {
				c = x.resume(2+i%2, "acme-c")
				scenario.Quiesce()
				x.Sever(2+i%2, 4) // the next link repeats the Announce
				scenario.Sleep(2 * time.Second)
			}
			return x.used(4, "migrations", "acme")
		}
		if first, later := migrate(2), migrate(6); first == 0 || later != first {
			t.Errorf("the Marks have %d bytes, and later %d", first, later)
		}
		x.Heal()
		scenario.Converge(x.Nodes)
		scenario.Expect(t, c, "x")
	})
}

// TestTenants_Orphans: they are charged, also after a restart, and few goroutines forward them.
func TestTenants_Orphans(t *testing.T) {
	const sessions = 20
	var forwarding, workers atomic.Int64
	o := clustertest.Options{Disk: func(b *store.Batch) {
		if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.Trim && store.IsBacklog(op.Key) }) {
			first := forwarding.Add(1) == 1
			if scenario.Sleep(100 * time.Millisecond); first {
				stacks := make([]byte, 4<<20)
				workers.Store(int64(strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "(*Migrator).forward(")))
			}
		}
	}}
	withTenants(t, 3, o, func(t *testing.T, x tenants) {
		for i := range sessions {
			x.offline(1, fmt.Sprint("acme-", i), "a")
		}
		scenario.Sleep(5 * time.Second)
		x.Node(1).Kill()
		x.publish(3, "acme", "x")
		if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Minute)
		before := x.used(3, "migrations", "acme")
		x.Node(3).Kill()
		x.Node(3).Start()
		if used := x.used(3, "migrations", "acme"); before < sessions*512 || used != before {
			t.Errorf("%d bytes are charged, and %d after a restart", before, used)
		}
		x.Node(1).Start()
		scenario.Converge(x.Nodes)
		for i := range sessions {
			scenario.Expect(t, x.resume(1, fmt.Sprint("acme-", i)), "x")
		}
		if n := workers.Load(); n == 0 || n > 4 {
			t.Errorf("%d goroutines have forwarded the orphans", n)
		}
	})
}

// TestTenants_DrainsAreIndependent: a drain waits, and is charged, only while the messages of its own tenant are held up.
func TestTenants_DrainsAreIndependent(t *testing.T) {
	withTenants(t, 3, clustertest.Options{}, func(t *testing.T, x tenants) {
		ids := []string{"acme-c", "beta-c", "-c"}
		for _, id := range ids {
			x.offline(1, id, "a")
		}
		scenario.Converge(x.Nodes)
		resume := x.pause(1)
		scenario.Isolate(x.Nodes, 1)
		x.publish(3, "acme", "x")
		for _, id := range ids {
			x.Node(2).Connect(persistentCleanStart(id))
		}
		x.Heal()
		scenario.Sleep(10 * time.Second)
		acme, beta := x.used(1, "migrations", "acme"), x.used(1, "migrations", "beta")
		if n := x.Node(1).Cluster.Migrating(); n != 1 || acme == 0 || beta != 0 {
			t.Errorf("%d drains are left, with %d bytes of the paused tenant and %d of the other", n, acme, beta)
		}
		resume()
	})
}

// TestTenants_RemainderIsReleased: a backlog is charged until it is fetched, or its session has ended.
func TestTenants_RemainderIsReleased(t *testing.T) {
	for _, ends := range []bool{false, true} {
		withTenants(t, 2, clustertest.Options{QueuePage: 1, Latency: 10 * time.Millisecond}, func(t *testing.T, x tenants) {
			want := scenario.Numbers(50)
			x.offline(1, "acme-c", "a")
			x.publish(1, "acme", want...)
			c := x.resume(2, "acme-c")
			synctest.Wait()
			if x.used(1, "queues", "acme") == 0 || min(x.used(1, "migrations", "acme"), x.used(2, "migrations", "acme")) < 8<<10 {
				t.Error("the backlog is not charged")
			}
			if ends {
				x.Node(2).Connect(persistentCleanStart("acme-c"))
			} else {
				scenario.Expect(t, c, want...)
			}
		})
	}
}

// TestTenants_LargeRetained: a retained message that would hold up the stores of all nodes is refused.
func TestTenants_LargeRetained(t *testing.T) {
	withTenants(t, 2, clustertest.Options{}, func(t *testing.T, x tenants) {
		for _, row := range []struct {
			id              string
			size            int
			retain, refused bool
		}{{"acme-a", 1 << 20, true, false}, {"acme-b", 1<<20 + 1, true, true}, {"acme-c", 1<<20 + 1, false, false}, {"other-d", 1<<20 + 1, true, false}} {
			c, _ := x.Node(1).Connect(packet.Connect{Version: mqtt.V5, ClientID: row.id, CleanStart: true})
			code := c.Publish(packet.Publish{Topic: "t", QoS: mqtt.AtLeastOnce, Retain: row.retain, Payload: make([]byte, row.size)})
			if (code == mqtt.QuotaExceeded) != row.refused {
				t.Errorf("%+v: %v", row, code)
			}
		}
	})
}

// TestTenants_IdentifiersMigrate: messages that only the record of their session shows as sent stay in flight.
func TestTenants_IdentifiersMigrate(t *testing.T) {
	withTenants(t, 2, clustertest.Options{}, func(t *testing.T, x tenants) {
		c, _ := x.Node(1).Connect(scenario.Persistent("acme-c"))
		c.Subscribe(mqtt.AtLeastOnce, "a")
		var ids []uint16
		for _, payload := range scenario.Numbers(10) {
			x.publish(1, "acme", payload)
			ids = append(ids, brokertest.Next[*packet.Publish](c).PacketID)
		}
		c = x.resume(2, "acme-c")
		for _, id := range ids {
			if p := c.Take(); !p.Dup || p.PacketID != id {
				t.Errorf("got %+v, want DUP and the identifier %d", p, id)
			}
		}
	})
}
