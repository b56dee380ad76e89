package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestLink_CreditReturns: the names of a publisher count in the size of its messages, but do not cross the link.
func TestLink_CreditReturns(t *testing.T) {
	for mountpoint, row := range map[string]struct{ nameBytes, messages int }{"acme": {2000, 2500}, "": {60_000, 600}} {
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
