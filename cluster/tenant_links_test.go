package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestLink_CreditReturns: the names of a publisher count in the size of its messages, but do not cross the link.
func TestLink_CreditReturns(t *testing.T) {
	for mountpoint, row := range map[string]struct{ nameBytes, messages int }{"named": {2000, 2500}, "": {60_000, 600}} {
		for qos := range mqtt.ExactlyOnce + 1 {
			synctest.Test(t, func(t *testing.T) {
				x, _, _ := twoTenants(t, "max_client_id_size=65535")
				sub, _ := x.Node(2).Connect(packet.Connect{ClientID: mountpoint + "-sub", CleanStart: true})
				sub.Subscribe(qos, "b")
				pub, _ := x.Node(1).Connect(packet.Connect{ClientID: mountpoint + "-" + strings.Repeat("p", row.nameBytes), CleanStart: true})
				for range row.messages {
					pub.Publish(packet.Publish{Topic: "b", QoS: qos})
					sub.Take()
				}
			})
		}
	}
}

// TestTenants_GossipYieldsToMessages: a tenant writes retained messages faster than a link carries them.
func TestTenants_GossipYieldsToMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenants(t)
		x.Slow(10 * time.Millisecond)
		flooded := make(chan struct{})
		go func() {
			defer close(flooded)
			for i := range 600 {
				acme.pub.Send(&packet.Publish{Topic: fmt.Sprint("r/", i%100), Payload: slices.Repeat([]byte{byte(i)}, 100_000), Retain: true})
			}
		}()
		scenario.Sleep(200 * time.Millisecond)
		beta.pub.Publish(packet.Publish{Topic: "a"})
		beta.sub.Take()
		select {
		case <-flooded:
			t.Error("the other tenant has waited for the end of the flood")
		default:
		}
		<-flooded
		if scenario.Sleep(5 * time.Second); x.Node(1).Tenants.Of("acme").Uncommitted.Load() != 0 {
			t.Error("the tenant stays paused")
		}
	})
}

// overwriteRetained publishes 80 MB to 20 topics, at up to 100 MB a second.
func overwriteRetained(c *brokertest.Client, prefix string) {
	for i := range 800 {
		c.Send(&packet.Publish{Topic: fmt.Sprint(prefix, i%20), Payload: slices.Repeat([]byte{byte(i)}, 100_000), Retain: true})
		timetest.Sleep(time.Millisecond)
	}
}

// TestTenants_GossipWaitsForTheStore: a tenant overwrites retained messages faster than another node stores them. If it does so
// at both nodes, they do not wait for each other.
func TestTenants_GossipWaitsForTheStore(t *testing.T) {
	for _, both := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x, acme, beta := twoTenantsOnDisks(t, time.Millisecond)
			x.Node(2).LimitDisk(20 << 20)
			var floods sync.WaitGroup
			floods.Go(func() { overwriteRetained(acme.pub, "r/") })
			if both {
				x.Node(1).LimitDisk(40 << 20)
				floods.Go(func() { overwriteRetained(acme.sub, "s/") })
			}
			for range 4 {
				scenario.Sleep(700 * time.Millisecond)
				began, backlog := time.Now(), x.Node(2).Tenants.Of("acme").Uncommitted.Load()
				if backlog > 10<<20 {
					t.Errorf("%d bytes wait for the store", backlog)
				}
				scenario.PublishEach(t, beta.pub, "m")
				beta.sub.Take()
				if took := time.Since(began); took > 3*time.Second {
					t.Errorf("the other tenant has waited for %v", took)
				}
			}
			floods.Wait()
			scenario.Sleep(5 * time.Second)
			scenario.Converge(x)
		})
	}
}

// TestTenants_GossipDoesNotFillSocketBuffers: the kernel would take 32 MB for a slow node, and all other traffic would wait behind that.
func TestTenants_GossipDoesNotFillSocketBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenantsWith(t, clustertest.Options{DiskLatency: time.Millisecond, SocketBuffer: 32 << 20})
		x.Node(2).LimitDisk(8 << 20)
		var flood sync.WaitGroup
		flood.Go(func() { overwriteRetained(acme.pub, "r/") })
		var longest time.Duration
		for range 10 {
			scenario.Sleep(500 * time.Millisecond)
			began := time.Now()
			scenario.PublishEach(t, beta.pub, "m")
			beta.sub.Take()
			longest = max(longest, time.Since(began))
		}
		if longest > time.Second {
			t.Errorf("the other tenant has waited for %v", longest)
		}
		x.Node(2).LimitDisk(0)
		flood.Wait()
		if scenario.Sleep(time.Minute); x.Node(1).Tenants.Of("acme").CommitLoad() != 0 {
			t.Error("the tenant stays charged")
		}
	})
}

// TestTenants_GossipToAStalledStore: new links add nothing to the backlog, and the tenant does not stay paused at its own node.
func TestTenants_GossipToAStalledStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t)
		x.Node(2).Stall()
		overwriteRetained(acme.pub, "r/")
		scenario.Sleep(time.Minute)
		if backlog := x.Node(2).Tenants.Of("acme").Uncommitted.Load(); backlog > 5<<20 {
			t.Errorf("%d bytes wait for the store", backlog)
		}
		x.Node(2).Kill()
		x.Node(2).Start()
		scenario.Converge(x)
	})
}

// TestTenants_MessagesDuringAMigration: the old owner keeps no more of them in memory than the tenant's share, and loses none.
func TestTenants_MessagesDuringAMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t, "memory_limit=100MB")
		acme.sub.Subscribe(mqtt.AtLeastOnce, scenario.Numbers(200)...)
		pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "acme-local", CleanStart: true})
		account, pool := x.Node(1).Tenants.Of("acme"), poolOf(x.Node(2), "migration_messages")
		account.Uncommitted.Add(8 << 20) // holds up the migration
		c := scenario.SendConnect(t, x.Node(1), scenario.Persistent("acme-c"))
		scenario.Sleep(100 * time.Millisecond)
		want, most := scenario.Numbers(70), int64(0)
		for i := range want {
			want[i] += strings.Repeat(" ", 200_000)
			scenario.PublishEach(t, pub, want[i])
			most = max(most, pool.Used())
		}
		if pool.Used() >= most {
			t.Errorf("%d bytes are kept, and the migration has not restarted", most)
		}
		account.Uncommitted.Add(-8 << 20)
		brokertest.Next[*packet.Connack](c)
		if got := scenario.ReceiveAll(t, c); !slices.Equal(got, want) || pool.Used() != 0 {
			t.Errorf("got %.2q, and %d bytes stay charged", got, pool.Used())
		}
	})
}

// TestTenants_OnePacketIsBounded: a tenant pauses only between packets.
func TestTenants_OnePacketIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, _ := twoTenants(t)
		var groups []string
		for i := range 2001 {
			groups = append(groups, fmt.Sprintf("$share/%d/wide", i))
		}
		if codes := acme.sub.Subscribe(mqtt.AtLeastOnce, groups...); slices.Index(codes, mqtt.QuotaExceeded) != 2000 {
			t.Errorf("the last filters have got %v", codes[1999:])
		}
		scenario.Converge(x)
		if code := acme.pub.Publish(packet.Publish{Topic: "wide", QoS: mqtt.AtLeastOnce}); code != mqtt.QuotaExceeded {
			t.Errorf("a message for 2000 groups has got %v", code)
		}
	})
}

// TestTenants_RestAfterSlowCommits: a tenant that writes as fast as it can leaves a slow store idle most of the time.
func TestTenants_RestAfterSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, acme, beta := twoTenantsOnDisks(t, time.Millisecond)
		x.Node(1).LimitDisk(4 << 20)
		var flood sync.WaitGroup
		flood.Go(func() { overwriteRetained(acme.pub, "r/") })
		var waited time.Duration
		for range 20 {
			scenario.Sleep(300 * time.Millisecond)
			began := time.Now()
			scenario.PublishEach(t, beta.pub, "m")
			beta.sub.Take()
			waited += time.Since(began)
		}
		if waited/20 > 200*time.Millisecond {
			t.Errorf("the other tenant waits for %v on average", waited/20)
		}
		x.Node(1).LimitDisk(0)
		flood.Wait()
		if scenario.Sleep(time.Minute); x.Node(1).Tenants.Of("acme").CommitLoad() != 0 {
			t.Error("the tenant stays charged")
		}
	})
}
