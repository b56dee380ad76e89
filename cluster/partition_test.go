package cluster_test

import (
	"flag"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

var partitions = flag.Int("partitions", longtest.Pick(3, 12), "partitions to simulate with cluster.partition = quorum, one in three of them without")

// TestPartition_Quorum: whichever nodes cannot reach the others and the directory, once their leases have run out a
// client is connected to one node at most, and it is one of the quorum. Without cluster.partition = quorum it can be
// connected to both sides, which shows that this is looked at.
func TestPartition_Quorum(t *testing.T) {
	for seed := range *partitions {
		synctest.Test(t, func(t *testing.T) { testQuorum(t, rand.New(rand.NewPCG(uint64(seed), 9)), seed%3 != 0) })
	}
}

func testQuorum(t *testing.T, r *rand.Rand, quorum bool) {
	policy := map[bool]string{true: "quorum", false: "available"}[quorum]
	size := 3 + 2*r.IntN(2)
	x := clustertest.Start(t, size, "cluster.partition="+policy)
	all := r.Perm(size)
	few, many := all[:1+r.IntN(size/2)], all[size/2+1:]
	many = append(many, all[len(few):size/2+1]...)
	var clients []*brokertest.Client
	connect := func(n int) (accepted bool) {
		c, ack := x.Node(n + 1).TryConnect(packet.Connect{ClientID: "c", CleanStart: true})
		clients = append(clients, c)
		return ack != nil
	}
	connect(few[0])
	scenario.Converge(x)
	for _, a := range few {
		x.Node(a + 1).Blind(true)
		for _, b := range many {
			scenario.CutLink(x, a+1, b+1)
		}
	}
	scenario.Sleep(time.Duration(r.IntN(8000)) * time.Millisecond)
	if !connect(many[0]) {
		t.Fatal("the majority refuses a client")
	}
	scenario.Sleep(11 * time.Second)
	connected := func(want int) {
		t.Helper()
		n := 0
		for i := range size {
			if c := x.Node(i + 1).Registry.Get(mqtt.SessionKey{ClientID: "c"}); c != nil {
				if info, _ := c.Info(false); info.Online {
					n++
				}
			}
		}
		if n != want {
			t.Errorf("%s, %d of %d nodes cut off: the client is connected to %d nodes, want %d", policy, len(few), size, n, want)
		}
	}
	connected(map[bool]int{true: 1, false: 2}[quorum])
	for range 20 { // wherever it goes
		if !quorum {
			break
		}
		connect(r.IntN(size))
		connected(1)
		scenario.Sleep(time.Duration(r.IntN(500)) * time.Millisecond)
		connected(1)
	}
	if accepted := connect(few[0]); accepted == quorum {
		t.Errorf("%s: a node without the majority accepts a client: %t", policy, accepted)
	}
	x.Heal()
	for _, a := range few {
		x.Node(a + 1).Blind(false)
	}
	scenario.Converge(x)
	connected(1)
}

// TestPartition_Netsplit: while a member cannot be reached, each operation is refused that
// allow_*_during_netsplit forbids, and no other; connections stay. Once it is back, none is.
func TestPartition_Netsplit(t *testing.T) {
	operations := []string{"register", "publish", "subscribe", "unsubscribe"}
	for i, off := range operations {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 2, "allow_"+off+"_during_netsplit=off")
			c, _ := x.Node(1).Connect(scenario.Persistent("c"))
			c.Subscribe(mqtt.AtLeastOnce, "a")
			check := func(when string, refused int) {
				t.Helper()
				_, ack := x.Node(1).TryConnect(packet.Connect{ClientID: "new", CleanStart: true})
				if ack == nil {
					ack = &packet.Connack{Code: mqtt.ServerUnavailable}
				}
				c.Send(&packet.Publish{Topic: "x", QoS: mqtt.AtLeastOnce, PacketID: 1000})
				codes := []mqtt.ReasonCode{ack.Code, brokertest.Next[*packet.Puback](c).Code, c.Subscribe(mqtt.AtLeastOnce, "b")[0]}
				c.Send(&packet.Unsubscribe{PacketID: 1001, Filters: []string{"b"}})
				codes = append(codes, brokertest.Next[*packet.Unsuback](c).Codes[0])
				for j, code := range codes {
					if code.IsError() != (j == refused) {
						t.Errorf("allow_%s_during_netsplit=off, %s: %s is answered %v", off, when, operations[j], code)
					}
				}
			}
			check("all are there", -1)
			scenario.CutLink(x, 1, 2)
			scenario.Sleep(time.Second)
			check("one is missing", i)
			x.Heal()
			scenario.Converge(x)
			check("it is back", -1)
		})
	}
}
