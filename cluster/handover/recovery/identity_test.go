package recovery_test

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// subscribeOffline begins the persistent session c with a clean start, and leaves it.
func subscribeOffline(x *clustertest.Nodes, node int, filter string) {
	p := scenario.Persistent("c")
	p.CleanStart = true // its later messages must not count as older than that
	c, _ := x.Node(node).Connect(p)
	c.Subscribe(mqtt.ExactlyOnce, filter)
	c.Close()
	scenario.Converge(x)
}

// publishTo publishes the numbers from 0 to 4 with QoS 2.
func publishTo(t *testing.T, pub *brokertest.Client, topic string) {
	for _, payload := range scenario.Numbers(5) {
		if code := pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.ExactlyOnce, Payload: []byte(payload)}); code.IsError() {
			t.Fatal(code)
		}
	}
}

func takeOut(t *testing.T, x *clustertest.Nodes, at, node int) {
	t.Helper()
	if err := x.Node(at).TakeOut(x.Node(node), "--yes"); err != nil {
		t.Fatal(err)
	}
}

// The filters contain the client identifier, which the records of subscriptions abbreviate.
const ownTopic = "devices/c/in"

var ownFilters = map[string]string{"plain": ownTopic, "shared": "$share/g/" + ownTopic}

// TestIdentity_HandoffQueues: a node that comes back as a new member delivers what it had queued for another node.
func TestIdentity_HandoffQueues(t *testing.T) {
	for how, prepare := range map[string]func(*clustertest.Node, *clustertest.Backup){
		"rejoined": func(*clustertest.Node, *clustertest.Backup) {},
		"repaired": func(n *clustertest.Node, _ *clustertest.Backup) { n.Repair() },
		"restored": (*clustertest.Node).Restore,
	} {
		for kind, filter := range ownFilters {
			for _, owner := range []string{"runs", "is down", "rejoins later", "has had a clean start"} {
				scenario.ThreeNodes(t, how+", "+kind+", the owner "+owner, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
					subscribeOffline(x, 2, filter)
					x.Node(2).Kill()
					publishTo(t, scenario.Publisher(x, 1), ownTopic)
					backup := x.Node(1).Backup()
					x.Node(1).Kill()
					takeOut(t, x, 3, 1)
					prepare(x.Node(1), backup)
					want := scenario.Numbers(5)
					switch owner {
					case "rejoins later":
						takeOut(t, x, 3, 2)
					case "runs":
						x.Node(2).Start()
					case "has had a clean start":
						x.Node(2).Start()
						scenario.Sleep(time.Second)
						subscribeOffline(x, 2, filter)
						if kind == "plain" { // the others belong to the group
							want = nil
						}
					}
					x.Node(1).Start()
					scenario.Sleep(time.Minute)
					if x.Node(2).Broker == nil {
						x.Node(1).Kill()
						x.Node(1).Start()
						x.Node(2).Start()
					}
					scenario.Converge(x)
					scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)), want...)
					scenario.ExpectAtRest(t, x, 3)
				})
			}
		}
	}
}

// TestIdentity_CleanStartBeforeTheFailure: the inherited messages are for the session that the unreachable node had, even if the former
// member knew of a later one.
func TestIdentity_CleanStartBeforeTheFailure(t *testing.T) {
	scenario.ThreeNodes(t, "rejoined", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		subscribeOffline(x, 2, ownTopic)
		x.Node(2).Kill()
		publishTo(t, scenario.Publisher(x, 1), ownTopic)
		subscribeOffline(x, 3, ownTopic)
		scenario.Sleep(5 * time.Second)
		x.Node(1).Kill()
		takeOut(t, x, 3, 1)
		x.Node(1).Start()
		scenario.Sleep(time.Minute)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)))
	})
}

// restoreOneByOne loses all disks, and starts the nodes from backups a minute apart. The first one restarts meanwhile.
func restoreOneByOne(t *testing.T, x *clustertest.Nodes, backups ...*clustertest.Backup) {
	for n := 1; n <= 3; n++ {
		x.Node(n).Kill()
	}
	x.LoseEtcd()
	for i, backup := range backups {
		x.Node(i + 1).Restore(backup)
		x.Node(i + 1).Start()
		scenario.Sleep(time.Minute)
		if i == 0 {
			x.Node(1).Kill()
			x.Node(1).Start()
			scenario.Sleep(time.Minute)
		}
	}
	scenario.Converge(x)
}

// TestIdentity_WholeClusterIsRestored: messages wait for a session whose node is restored later.
func TestIdentity_WholeClusterIsRestored(t *testing.T) {
	for kind, filter := range ownFilters {
		scenario.ThreeNodes(t, "handoff queue, "+kind, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			subscribeOffline(x, 3, filter)
			scenario.CutLink(x, 1, 3)
			publishTo(t, scenario.Publisher(x, 1), ownTopic)
			backups := []*clustertest.Backup{x.Node(1).Backup(), x.Node(2).Backup(), x.Node(3).Backup()}
			x.Node(1).Kill()
			x.Heal()
			restoreOneByOne(t, x, backups...)
			scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), scenario.Numbers(5)...)
			scenario.ExpectAtRest(t, x, 3)
		})
	}
	scenario.ThreeNodes(t, "clean member of a share group", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		silent, _ := x.Node(1).Connect(packet.Connect{ClientID: "silent", CleanStart: true})
		silent.Subscribe(mqtt.AtLeastOnce, ownFilters["shared"])
		publishTo(t, scenario.Publisher(x, 1), ownTopic)
		subscribeOffline(x, 3, ownFilters["shared"])
		restoreOneByOne(t, x, x.Node(1).Backup(), x.Node(2).Backup(), x.Node(3).Backup())
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), scenario.Numbers(5)...)
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestIdentity_IncompleteCopy: the copy of a session whose migration had not been decided does not become a session by a restore.
func TestIdentity_IncompleteCopy(t *testing.T) {
	var trap scenario.Trap
	scenario.ThreeNodes(t, "restored", clustertest.Options{Disk: trap.Disk}, func(t *testing.T, x *clustertest.Nodes) {
		scenario.ExpectNewSession(t, x.Node(1), ownTopic).Close()
		publishTo(t, scenario.Publisher(x, 1), ownTopic)
		backups := make(chan *clustertest.Backup, 1)
		trap.OnPrepare("c", func() { backups <- x.Node(2).Backup() })
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), scenario.Numbers(5)...)
		c := scenario.ExpectResumed(t, x.Node(3))
		scenario.Converge(x)
		x.Node(2).Kill()
		takeOut(t, x, 1, 2)
		x.Node(2).Restore(<-backups)
		x.Node(2).Start()
		scenario.Converge(x)
		scenario.Expect(t, c)
	})
}
