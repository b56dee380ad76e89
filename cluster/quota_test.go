package cluster_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// TestRefuse_AcrossNodes: a full queue takes the message that is on its way, and then other nodes refuse publishers until
// it has room. Other topics are not affected.
func TestRefuse_AcrossNodes(t *testing.T) {
	for _, filter := range []string{"a/#", "$share/g/a"} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 2, "queue_when_full=refuse", "max_offline_messages=3")
			c, _ := x.Node(2).Connect(scenario.Persistent("c"))
			c.Subscribe(mqtt.AtLeastOnce, filter)
			c.Close()
			other, _ := x.Node(2).Connect(scenario.Persistent("other"))
			other.Subscribe(mqtt.AtLeastOnce, "b")
			pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			scenario.Converge(x)
			for i := range 30 {
				code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: fmt.Append(nil, i)})
				if scenario.Sleep(time.Second); (code == mqtt.QuotaExceeded) != (i > 3) {
					t.Errorf("%s, message %d: %v", filter, i, code)
				}
			}
			pub.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce, Payload: []byte("b")})
			scenario.Expect(t, other, "b")
			c = scenario.ExpectResumed(t, x.Node(2))
			scenario.Expect(t, c, scenario.Numbers(4)...)
			scenario.Publish(t, pub, mqtt.AtLeastOnce)
			scenario.Expect(t, c, "x")
			scenario.ExpectAtRest(t, x, 2)
		})
	}
}

// TestRefuse_AtSpillLimit: publishers are refused before the handoff queue drops a message, also when many of them wait for a
// link that has just fallen silent.
func TestRefuse_AtSpillLimit(t *testing.T) {
	for _, tenant := range []string{"", "acme"} {
		for _, filter := range []string{"b", "$share/g/b"} {
			for _, qos := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
				t.Run(fmt.Sprint(tenant, " ", filter, " ", qos), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { refuseAtSpillLimit(t, tenant, filter, qos) })
				})
			}
		}
	}
}

func refuseAtSpillLimit(t *testing.T, tenant, filter string, qos mqtt.QoS) {
	x, _, beta := twoTenants(t, "cluster.spill_limit=1MB", "queue_when_full=refuse")
	sub, _ := x.Node(2).Connect(scenario.Persistent(tenant + "-sub"))
	sub.Subscribe(qos, filter)
	if filter == "b" { // the routes of a node are merged into one delivery
		for i, overlapping := range []string{"#", "b/#"} {
			c, _ := x.Node(2).Connect(packet.Connect{ClientID: fmt.Sprint(tenant, "-clean", i), CleanStart: true})
			c.Subscribe(qos, overlapping)
		}
	}
	var publishers []*brokertest.Client
	for i := range 30 {
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: fmt.Sprint(tenant, "-", i), CleanStart: true})
		publishers = append(publishers, c)
	}
	scenario.Converge(x)
	x.Cut(1, 2)
	p := packet.Publish{Topic: "b", QoS: qos, Payload: make([]byte, 50_000)}
	var accepted atomic.Int32
	var all sync.WaitGroup
	for _, c := range publishers {
		all.Go(func() {
			for range 2 {
				if code := c.Publish(p); code == mqtt.Success {
					accepted.Add(1)
				} else if code != mqtt.QuotaExceeded {
					t.Error(code)
				}
			}
		})
		scenario.Sleep(time.Millisecond) // each of those that find the last room at the same moment would be accepted
	}
	all.Wait()
	scenario.PublishEach(t, beta.pub, "1", "2")
	x.Heal()
	scenario.Converge(x)
	scenario.Expect(t, beta.sub, "1", "2")
	if got := len(scenario.ReceiveAll(t, sub)); got != int(accepted.Load()) || got < 14 || got > 20 {
		t.Errorf("%d messages were acknowledged, and %d delivered", accepted.Load(), got)
	}
	p.Payload = make([]byte, 2<<20)
	if code := publishers[0].Publish(p); code != mqtt.Success || len(scenario.ReceiveAll(t, sub)) != 1 {
		t.Errorf("a large message is not delivered over an idle link: %v", code)
	}
}

// withTenant starts nodes whose clients belong to a tenant with room for four messages of quotaPayload bytes on each.
func withTenant(t *testing.T, nodes int, whenFull tenancy.WhenFull) *clustertest.Nodes {
	x := clustertest.Start(t, nodes, "listener.tcp.default.mountpoint=acme")
	limits := tenancy.NoLimits()
	limits.QueuedBytes, limits.WhenFull = 4*quotaPayload+1000, whenFull
	for i := range nodes {
		x.Node(i + 1).Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
	}
	return x
}

const quotaPayload = 200_000

// TestRefuse_DuringPartition: without a link nobody is refused. What has waited is kept within the tenant's 4 MB of the
// overflow reserve, and the rest is counted as dropped.
func TestRefuse_DuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withTenant(t, 2, tenancy.Refuse)
		c, pub := scenario.ConnectPair(x, 2, 1)
		c.Close()
		scenario.CutLink(x, 1, 2)
		scenario.Sleep(10 * time.Second)
		for range 35 {
			scenario.PublishEach(t, pub, string(make([]byte, quotaPayload)))
		}
		x.Heal()
		scenario.Converge(x)
		got, dropped := len(scenario.ReceiveAll(t, scenario.ExpectResumed(t, x.Node(2)))), x.Node(2).Metrics.Dropped(int(mqtt.DropTenantFull)).Count()
		if got < 24 || dropped == 0 || got+int(dropped) != 35 {
			t.Errorf("%d messages have arrived, and %d are dropped", got, dropped)
		}
	})
}

// TestQuota_AbsentNode: while a node is away, the sessions that come from it do not compete for the quota of their new node.
func TestQuota_AbsentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withTenant(t, 3, tenancy.DropNew)
		c, pub := scenario.ConnectPair(x, 3, 2)
		c.Close()
		other, _ := x.Node(1).Connect(scenario.Persistent("other"))
		other.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.Converge(x)
		payload := string(make([]byte, quotaPayload))
		scenario.PublishEach(t, pub, payload, payload)
		scenario.Quiesce()
		c = scenario.ExpectResumed(t, x.Node(1))
		scenario.Quiesce()
		if n := x.Node(3).TenantUsage("acme"); n.QueuedBytes != 0 || n.Sessions != 0 {
			t.Errorf("the former node is still charged: %+v", n)
		}
		x.Node(3).Kill()
		scenario.Sleep(5 * time.Second)
		scenario.PublishEach(t, pub, payload)
		x.Node(3).Start()
		scenario.Converge(x)
		scenario.PublishEach(t, pub, payload)
		scenario.Quiesce()
		if a, b := len(scenario.ReceiveAll(t, c)), len(scenario.ReceiveAll(t, other)); a != 4 || b != 4 {
			t.Errorf("the sessions got %d and %d of 4 messages", a, b)
		}
	})
}

// TestQuota_QueuesThatMigrate: a tenant fills its quota on one node again and again, and brings the queues to another.
func TestQuota_QueuesThatMigrate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withTenant(t, 2, tenancy.DropNew)
		pub := scenario.Publisher(x, 1)
		for i, id := range scenario.Numbers(4) {
			c, _ := x.Node(1).Connect(scenario.Persistent(id))
			c.Subscribe(mqtt.AtLeastOnce, id)
			c.Close()
			scenario.Converge(x)
			for range 4 {
				pub.Publish(packet.Publish{Topic: id, QoS: mqtt.AtLeastOnce, Payload: make([]byte, quotaPayload)})
			}
			if _, ack := x.Node(2).TryConnect(scenario.Persistent(id)); (ack == nil) != (i == 3) {
				t.Errorf("queue %d: got %+v", i, ack)
			}
			scenario.Converge(x)
		}
		if err := x.Node(1).Leave(); err != nil {
			t.Fatal(err)
		}
		if got := len(scenario.ReceiveAll(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("3")))); got != 4 {
			t.Errorf("%d messages have arrived", got)
		}
	})
}

// TestQuota_BacklogThatStays: messages that wait for the new owner of their session count where they are stored.
func TestQuota_BacklogThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trap scenario.Trap
		x := clustertest.Open(t, 2, clustertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme"}, Disk: trap.Disk})
		c, pub := scenario.ConnectPair(x, 1, 1)
		c.Close()
		scenario.PublishEach(t, pub, slices.Repeat([]string{string(make([]byte, quotaPayload))}, 10)...)
		trap.OnRecord(format.Segments, func() { x.Node(2).LowDisk(true) })
		c = scenario.ExpectResumed(t, x.Node(2))
		expect := func(least, most int64) {
			t.Helper()
			scenario.Sleep(5 * time.Second)
			if n := poolOf(x.Node(1), "queues").UsedIn("acme") / quotaPayload; n < least || n > most {
				t.Errorf("%d messages are charged, want %d to %d", n, least, most)
			}
		}
		expect(4, 8)
		x.Node(1).Kill()
		x.Node(1).Start()
		expect(4, 8)
		x.Node(2).LowDisk(false)
		expect(0, 0)
		if got := len(scenario.ReceiveAll(t, c)); got != 10 {
			t.Errorf("%d messages have arrived", got)
		}
	})
}

// TestQuota_RateOfAbsentNode: the publishers of a node that is away bring its max_message_rate along.
func TestQuota_RateOfAbsentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, limits := withTenant(t, 3, tenancy.DropNew), tenancy.NoLimits()
		limits.MessageRate = 10
		x.Node(1).Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
		pub, _ := x.Node(1).Connect(scenario.Persistent("pub"))
		expect := func(want time.Duration) {
			scenario.Sleep(5 * time.Second)
			began := time.Now()
			scenario.PublishEach(t, pub, scenario.Numbers(100)...)
			if took := time.Since(began); (took - want).Abs() > time.Second {
				t.Errorf("100 messages took %v, want %v", took, want)
			}
		}
		x.Node(3).Kill()
		expect(4 * time.Second)
		x.Node(3).Start()
		expect(9 * time.Second)
	})
}
