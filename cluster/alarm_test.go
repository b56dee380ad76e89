package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestAlarm_NodeDown: a node that stays away raises an alarm; one that starts, or is restarted, does not wake anybody.
func TestAlarm_NodeDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		check := func(when string, want bool) {
			t.Helper()
			synctest.Wait()
			if got := slices.ContainsFunc(x.Node(1).Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == alarm.NodeDown }); got != want {
				t.Errorf("%s: alarm %v, want %v", when, got, want)
			}
		}
		scenario.Sleep(2 * time.Second)
		check("at the start", false)
		scenario.Sleep(time.Minute)
		x.Node(2).Stop()
		scenario.Sleep(2 * time.Second)
		check("stopped", false)
		x.Node(2).Start()
		scenario.Converge(x)
		check("started anew", false)
		x.Node(2).Kill()
		scenario.Sleep(7 * time.Second)
		check("away", true)
		x.Node(2).Start()
		scenario.Converge(x)
		check("back", false)
	})
}

// nodeDown returns the alarms about dead nodes, "REPORTER: SUBJECT", of the nodes that run.
func nodeDown(x *clustertest.Nodes, running ...int) (list []string, last alarm.Alarm) {
	synctest.Wait()
	for _, n := range running {
		for _, a := range x.Node(n).Alarms.Active() {
			if a.Name != alarm.SharedRecordsStale || len(running) > 1 { // a node without a quorum has that too
				list, last = append(list, x.Node(n).Name+": "+a.Name.String()+" "+a.Subject), a
			}
		}
	}
	return list, last
}

// TestAlarm_NodeDownOnce: a dead node is one alarm in the cluster, whichever nodes are left. It tells how many
// persistent sessions have no other node yet, and what becomes of them.
func TestAlarm_NodeDownOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		name := func(n int) string { return x.Node(n).Name }
		for _, id := range []string{"a", "b", "c"} {
			c, _ := x.Node(3).Connect(scenario.Persistent(id))
			c.Subscribe(mqtt.AtLeastOnce, id)
		}
		x.Node(3).Connect(packet.Connect{ClientID: "clean", CleanStart: true})
		scenario.Converge(x)
		scenario.Sleep(time.Minute)
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		want := []string{name(1) + ": node_down " + name(3)}
		list, a := nodeDown(x, 1, 2)
		if !slices.Equal(list, want) || !strings.Contains(a.Cost, "with a persistent session there: 3;") || !strings.Contains(a.Text, "refused until it is back or removed") ||
			a.CommandLine("x") != "x cluster show" {
			t.Errorf("got %q, want %q: %+v", list, want, a)
		}
		x.Node(2).Connect(packet.Connect{ClientID: "b", CleanStart: true})
		scenario.Sleep(2 * time.Minute)
		if list, a := nodeDown(x, 1, 2); !slices.Equal(list, want) || !strings.Contains(a.Cost, "with a persistent session there: 2;") {
			t.Errorf("a client is at another node: %q, %+v", list, a)
		}
		x.Node(1).Kill()
		scenario.Sleep(time.Minute)
		if list, _ := nodeDown(x, 2); len(list) != 2 {
			t.Errorf("the node with the alarm is dead, too: %q", list)
		}
		x.Node(1).Start()
		x.Node(3).Start()
		scenario.Converge(x)
		if list, _ := nodeDown(x, 1, 2, 3); len(list) != 0 {
			t.Errorf("all are back: %q", list)
		}
	})
}

// TestAlarm_NoLink: two nodes run and cannot reach each other. Both have an alarm, as a third node sees nothing of it.
func TestAlarm_NoLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		scenario.Sleep(time.Minute)
		x.Cut(2, 3)
		x.Cut(3, 2)
		scenario.Sleep(15 * time.Second)
		list, a := nodeDown(x, 1, 2, 3)
		if want := []string{x.Node(2).Name + ": node_down " + x.Node(3).Name, x.Node(3).Name + ": node_down " + x.Node(2).Name}; !slices.Equal(list, want) ||
			!strings.Contains(a.Text, "it is running, but the link between "+x.Node(3).Name+" and "+x.Node(2).Name) {
			t.Errorf("got %q, want %q: %+v", list, want, a)
		}
		x.Heal()
		scenario.Converge(x)
		if list, _ := nodeDown(x, 1, 2, 3); len(list) != 0 {
			t.Errorf("healed: %q", list)
		}
	})
}

// shown is what cluster show answers at a node.
func shown(t *testing.T, n *clustertest.Node) admin.Table {
	t.Helper()
	for _, c := range n.Cluster.Commands(func() {}) {
		if c.Path == "cluster show" {
			r, err := c.Run(t.Context(), &admin.Call{})
			if err != nil {
				t.Fatal(err)
			}
			return r.(admin.Table)
		}
	}
	t.Fatal("there is no command cluster show")
	return admin.Table{}
}

// TestAlarm_Etcd: etcd cannot be reached from any node, for much longer than leases last. Clients
// connect, subscribe and get messages of other nodes as before, an alarm says so, and ends with it.
func TestAlarm_Etcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		blind := func(is bool) {
			for n := 1; n <= 3; n++ {
				x.Node(n).Blind(is)
			}
			scenario.Sleep(time.Minute)
			for n := 1; n <= 3; n++ {
				if got := slices.ContainsFunc(x.Node(n).Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == alarm.EtcdUnreachable }); got != is {
					t.Errorf("etcd out of reach %v: node %d has the alarm: %v", is, n, got)
				}
			}
		}
		blind(true)
		if note := shown(t, x.Node(1)).Note; !strings.Contains(note, "etcd has been unreachable since") {
			t.Errorf("cluster show does not say it: %q", note)
		}
		c, pub := scenario.ConnectPair(x, 1, 2)
		scenario.Publish(t, pub, mqtt.ExactlyOnce)
		c.Take()
		scenario.Converge(x)
		c = scenario.ExpectResumed(t, x.Node(3))
		scenario.Publish(t, pub, mqtt.ExactlyOnce)
		c.Take()
		blind(false)
		scenario.Publish(t, pub, mqtt.ExactlyOnce)
		c.Take()
	})
}
