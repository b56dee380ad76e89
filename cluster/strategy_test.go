package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// keyedGroup is a share group on three nodes, with 60 publishers that each have their own topic.
type keyedGroup struct {
	t          *testing.T
	nodes      *clustertest.Nodes
	publishers []*brokertest.Client
	received   chan string // names of members
}

func startKeyedGroup(t *testing.T, setting string) *keyedGroup {
	g := &keyedGroup{t: t, nodes: clustertest.Start(t, 3, setting), received: make(chan string, 1000)}
	g.connectPublishers(0)
	return g
}

func (g *keyedGroup) connectPublishers(shift int) {
	for _, c := range g.publishers {
		c.Close()
	}
	g.publishers = nil
	for i := range 60 {
		c, _ := g.nodes.Node(1 + (i+shift)%3).Connect(packet.Connect{ClientID: fmt.Sprint("device", i), CleanStart: true})
		g.publishers = append(g.publishers, c)
	}
}

// join adds a member that acknowledges nothing.
func (g *keyedGroup) join(name string, node int) *brokertest.Client {
	c, _ := g.nodes.Node(node).Connect(packet.Connect{ClientID: name, CleanStart: true})
	c.Subscribe(mqtt.AtLeastOnce, "$share/g/+")
	go func() {
		for _, err := c.Receive(); err == nil; _, err = c.Receive() {
			g.received <- name
		}
	}()
	return c
}

// owners returns the member that gets the next message of each publisher.
func (g *keyedGroup) owners(qos mqtt.QoS) (list []string) {
	for i, c := range g.publishers {
		c.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: qos})
		select {
		case name := <-g.received:
			list = append(list, name)
		case <-time.After(time.Second):
			g.t.Fatalf("no member has got message %d", i)
		}
	}
	return list
}

func TestShare_Strategies(t *testing.T) {
	for _, setting := range []string{"shared_subscription_strategy=hash_clientid", "shared_subscription_group.g.strategy=hash_topic", "shared_subscription_strategy=sticky"} {
		synctest.Test(t, func(t *testing.T) {
			g := startKeyedGroup(t, setting)
			for name, node := range map[string]int{"a": 1, "b": 2, "c": 2, "d": 3} {
				g.join(name, node)
			}
			first := g.owners(0)
			if len(slices.Compact(slices.Sorted(slices.Values(first)))) != 4 {
				t.Errorf("%s: not all members have keys: %v", setting, first)
			}
			unchanged := func(when string, qos mqtt.QoS) {
				if got := g.owners(qos); !slices.Equal(got, first) {
					t.Errorf("%s, %s:\n got %v\nwant %v", setting, when, got, first)
				}
			}
			g.connectPublishers(1)
			unchanged("on other nodes", 0)
			e := g.join("e", 2)
			if strings.HasSuffix(setting, "sticky") {
				unchanged("after a join", 0)
				g.connectPublishers(2)
			}
			moved := 0
			for i, name := range g.owners(0) {
				if name == "e" {
					moved++
				} else if name != first[i] {
					t.Errorf("%s: key %d has moved from %s to %s", setting, i, first[i], name)
				}
			}
			if moved < 5 || moved > 20 {
				t.Errorf("%s: %d of 60 keys have moved to the fifth member", setting, moved)
			}
			e.Close()
			timetest.Sleep(100 * time.Millisecond)
			unchanged("after it has left", 0)
			g.publishers[0].Publish(packet.Publish{Topic: "0", QoS: 1})
			<-g.received
			timetest.Sleep(3500 * time.Millisecond)
			unchanged("with a stalled member", 1)
		})
	}
}

func TestShare_BacklogFollowsTheKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startKeyedGroup(t, "shared_subscription_strategy=hash_clientid")
		a := g.join("a", 1)
		g.owners(1)
		for name, node := range map[string]int{"b": 1, "c": 2, "d": 2, "e": 3} {
			g.join(name, node)
		}
		a.Close()
		timetest.Sleep(time.Second)
		var got []string
		for range len(g.received) {
			got = append(got, <-g.received)
		}
		slices.Sort(got)
		if want := slices.Sorted(slices.Values(g.owners(1))); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
