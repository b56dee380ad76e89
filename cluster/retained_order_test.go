package cluster_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// threeNodes runs a subtest with three nodes in simulated time.
func threeNodes(t *testing.T, name string, o clustertest.Options, f func(*testing.T, *clustertest.Nodes)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			o.Log = slog.New(slog.DiscardHandler)
			f(t, clustertest.Open(t, 3, o))
		})
	})
}

// writer connects a client that writes retained messages at a node.
func writer(x *clustertest.Nodes, n int) *brokertest.Client {
	c, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("writer", n), CleanStart: true})
	return c
}

// write retains a message, "" deletes, and lets a moment pass after the acknowledgement.
func write(t *testing.T, c *brokertest.Client, topic, payload string) {
	t.Helper()
	if code := c.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(payload)}); code.IsError() {
		t.Fatal(code)
	}
	pass(10 * time.Microsecond)
}

// healed heals the network, and checks the retained messages of all nodes.
func healed(t *testing.T, x *clustertest.Nodes, want string) {
	t.Helper()
	x.Heal()
	converge(x)
	pass(15 * time.Second)
	for i, got := range retained(x.Node(1), x.Node(2), x.Node(3)) {
		if got != want {
			t.Errorf("node %d has %q, want %q", i+1, got, want)
		}
	}
}

// TestLater_Retained: a write wins against an earlier one that its node has not received, even if it changes nothing
// there, and if the node is killed right after the acknowledgement.
func TestLater_Retained(t *testing.T) {
	for _, killed := range []bool{false, true} {
		threeNodes(t, fmt.Sprint("killed=", killed), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			one, three := writer(x, 1), writer(x, 3)
			write(t, one, "same", "on")
			write(t, one, "deleted", "old")
			write(t, one, "deleted", "")
			converge(x)
			isolate(x, 1)
			for _, topic := range []string{"same", "absent", "deleted", "undone"} {
				write(t, three, topic, "earlier")
			}
			write(t, one, "same", "on")
			write(t, one, "absent", "")
			write(t, one, "deleted", "")
			write(t, one, "undone", "x")
			write(t, one, "undone", "")
			if killed {
				x.Node(1).Kill()
				x.Node(1).Start()
			}
			healed(t, x, "same=on")
		})
	}
}

// TestLater_Expiry: the expiry of a message does not delete a later one.
func TestLater_Expiry(t *testing.T) {
	threeNodes(t, "cut off", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		three := writer(x, 3)
		for _, topic := range []string{"replaced", "expires"} {
			x.Node(1).Inject(&mqtt.Message{Topic: topic, Payload: []byte("old"), Retain: true, Expires: time.Now().Add(time.Minute)})
		}
		converge(x)
		isolate(x, 1)
		write(t, three, "replaced", "new")
		pass(time.Minute)
		x.Node(1).Router.PurgeExpired(time.Now(), x.Node(1).Store, func(error) {})
		healed(t, x, "replaced=new")
	})
}

// TestLater_LostRecord: a write that a node recovers from its peers keeps its time.
func TestLater_LostRecord(t *testing.T) {
	var lost atomic.Bool
	o := clustertest.Options{Disk: func(b *store.Batch) {
		if lost.Load() {
			b.Ops = nil
		}
	}}
	threeNodes(t, "rolled back", o, func(t *testing.T, x *clustertest.Nodes) {
		one, three := writer(x, 1), writer(x, 3)
		converge(x)
		lost.Store(true)
		write(t, one, "a", "earlier")
		converge(x)
		x.Node(1).Kill()
		lost.Store(false)
		isolate(x, 3)
		write(t, three, "a", "later")
		x.Node(1).Start()
		pass(5 * time.Second)
		healed(t, x, "a=later")
	})
}

// device is the CONNECT of a client with a retained will.
func device(persistent bool) packet.Connect {
	p := cleanStart
	if persistent {
		p = durable("c")
	}
	p.Will = &packet.Will{Topic: "will", Payload: []byte("offline"), QoS: 1, Retain: true}
	return p
}

// reconnect connects a client to a node, however long that takes.
func reconnect(t *testing.T, n *clustertest.Node, p packet.Connect) *brokertest.Client {
	t.Helper()
	c, ack := n.Connect(p)
	if ack.Code != mqtt.Success {
		t.Fatal(ack.Code)
	}
	return c
}

// TestLater_Will: the will of an old connection does not follow the messages of a new one at another node.
func TestLater_Will(t *testing.T) {
	for _, q := range []struct {
		name                                string
		isolated, persistent, closes, ended bool
	}{
		{name: "link cut"},
		{name: "link cut, old connection closes", closes: true},
		{name: "link cut, both connections close", closes: true, ended: true},
		{name: "isolated", isolated: true},
		{name: "isolated, persistent", isolated: true, persistent: true},
		{name: "isolated, old connection closes", isolated: true, closes: true},
		{name: "isolated, persistent, old connection closes", isolated: true, persistent: true, closes: true},
	} {
		threeNodes(t, q.name, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher := mourner(x)
			old, _ := x.Node(3).Connect(device(q.persistent))
			write(t, old, "will", "first")
			watcher.Take()
			converge(x)
			if part(x, 2, 3); q.isolated {
				isolate(x, 3)
			}
			pass(time.Second)
			p := device(q.persistent)
			p.CleanStart = true
			c := reconnect(t, x.Node(2), p)
			write(t, c, "will", "online")
			if q.ended {
				c.Send(&packet.Disconnect{})
			}
			if q.closes {
				old.Close()
			}
			pass(5 * time.Second)
			healed(t, x, "will=online")
			if got := receiveAll(t, watcher); len(got) != 1 && !(q.isolated && q.closes) {
				t.Errorf("the subscriber got %q", got)
			}
		})
	}
}

// TestLater_WillOfLastConnection: a node that misses a member still publishes the will of a client that stays away or
// returns to it, also after a crash.
func TestLater_WillOfLastConnection(t *testing.T) {
	for _, then := range []string{"stays away", "returns", "returns elsewhere", "is taken over", "node crashes"} {
		threeNodes(t, then, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher := mourner(x)
			old, _ := x.Node(3).Connect(device(false))
			converge(x)
			part(x, 2, 3)
			pass(time.Second)
			write(t, old, "will", "first")
			watcher.Take()
			if then != "is taken over" {
				old.Close()
				pass(100 * time.Millisecond)
			}
			want := "will=offline"
			switch then {
			case "returns":
				write(t, reconnect(t, x.Node(3), cleanStart), "will", "online")
				want = "will=online"
			case "returns elsewhere", "is taken over":
				write(t, reconnect(t, x.Node(1), cleanStart), "will", "online")
				want = "will=online"
			case "node crashes":
				x.Node(3).Kill()
				x.Node(3).Start()
			}
			healed(t, x, want)
			if got := receiveAll(t, watcher); !slices.Contains(got, "offline") || got[0] != "offline" {
				t.Errorf("the subscriber got %q", got)
			}
		})
	}
}

// TestLater_WillOfDeadNode: a client is back at another node before its own node is.
func TestLater_WillOfDeadNode(t *testing.T) {
	threeNodes(t, "partition", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		p := device(false)
		p.ClientID = homed(x.Node(3), x.Node(1))
		x.Node(3).Connect(p)
		converge(x)
		x.Node(3).Kill()
		part(x, 1, 2)
		pass(time.Second)
		write(t, reconnect(t, x.Node(2), p), "will", "online")
		pass(20 * time.Second)
		x.Node(3).Start()
		healed(t, x, "will=online")
	})
}

// TestLater_PublishAfterHalt: a node that was halted finds messages of a connection that its client has replaced.
func TestLater_PublishAfterHalt(t *testing.T) {
	threeNodes(t, "halted", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		old, _ := x.Node(3).Connect(cleanStart)
		two, three := writer(x, 2), writer(x, 3)
		converge(x)
		isolate(x, 3)
		began := time.Now()
		pass(3 * time.Second)
		write(t, reconnect(t, x.Node(2), cleanStart), "state", "new")
		write(t, two, "other", "earlier")
		x.Node(3).Cluster.Slept(time.Since(began))
		old.Send(&packet.Publish{Topic: "state", Retain: true, Payload: []byte("old")})
		three.Send(&packet.Publish{Topic: "other", Retain: true, Payload: []byte("later")})
		synctest.Wait()
		healed(t, x, "other=later state=new")
	})
}

// TestLater_LinkOpensAfterHalt: a link that waits for gossip does not spin while a write is held back. If it did,
// simulated time would stand still.
func TestLater_LinkOpensAfterHalt(t *testing.T) {
	threeNodes(t, "halted", clustertest.Options{Latency: 2 * time.Millisecond}, func(t *testing.T, x *clustertest.Nodes) {
		three := writer(x, 3)
		converge(x)
		isolate(x, 3)
		pass(3 * time.Second)
		x.Node(3).Cluster.Slept(3 * time.Second)
		three.Send(&packet.Publish{Topic: "state", Retain: true, Payload: []byte("held")})
		pass(10 * time.Millisecond)
		healed(t, x, "state=held")
	})
}

// TestLater_Session: neither the end of an earlier session nor its connection ends the session of a later connection,
// however often the client had reconnected to the node that was cut off.
func TestLater_Session(t *testing.T) {
	for _, connections := range []int{1, 3} {
		for _, old := range []string{"ends", "stays", "persistent"} {
			threeNodes(t, fmt.Sprint(connections, " ", old), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
				pub := writer(x, 1)
				isolate(x, 3)
				pass(time.Second)
				var first *brokertest.Client
				asSurvivor(x, 3, func() {
					for range connections {
						first = reconnect(t, x.Node(3), device(old == "persistent"))
					}
				})
				pass(time.Second)
				c := reconnect(t, x.Node(2), durable("c"))
				c.Subscribe(mqtt.ExactlyOnce, "a")
				write(t, c, "will", "online")
				if old == "ends" {
					first.Close()
					pass(time.Second)
				}
				healed(t, x, "will=online")
				publishEach(t, pub, "x")
				expect(t, c, "x")
			})
		}
	}
}

// TestLater_Restore: an old backup of one node neither resets nor revives retained messages, and does not take a
// connected client's session.
func TestLater_Restore(t *testing.T) {
	for _, cutOff := range []bool{false, true} {
		threeNodes(t, fmt.Sprint("cutOff=", cutOff), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			one := writer(x, 1)
			write(t, one, "changed", "old")
			write(t, one, "deleted", "old")
			write(t, writer(x, 3), "own", "old")
			x.Node(3).Connect(durable("c"))
			converge(x)
			backup := x.Node(3).Backup()
			pass(2 * time.Second)
			write(t, one, "changed", "new")
			write(t, one, "deleted", "")
			write(t, one, "own", "")
			c := reconnect(t, x.Node(1), cleanStart)
			pass(time.Minute) // the deletions are forgotten
			x.Node(3).Kill()
			if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
				t.Fatal(err)
			}
			x.Node(3).Restore(backup)
			if cutOff {
				isolate(x, 3)
				x.Node(3).Start()
				pass(time.Minute)
				x.Node(3).Kill()
			}
			x.Node(3).Start()
			healed(t, x, "changed=new")
			write(t, c, "still", "connected")
			x.Node(3).Shutdown()
			x.Node(3).Start()
			healed(t, x, "changed=new still=connected")
		})
	}
}

// TestLater_RestoreIntoNewCluster: a backup provides the retained messages and wills of a cluster that was lost, except for those
// that were written again.
func TestLater_RestoreIntoNewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := clustertest.Options{Log: slog.New(slog.DiscardHandler)}
		x := clustertest.Open(t, 4, o)
		retain(x.Node(1), [2]string{"kept", "old"}, [2]string{"changed", "old"})
		for _, topic := range []string{"changed", "lamp"} {
			x.Node(1).Connect(packet.Connect{ClientID: topic, CleanStart: true, Will: &packet.Will{Topic: topic, Payload: []byte("gone"), Retain: true}})
		}
		write(t, writer(x, 1), "lamp", "on")
		converge(x)
		backup := x.Node(1).Backup()
		pass(time.Minute)
		for n := 1; n <= 3; n++ {
			x.Node(n).Kill()
			if err := x.Node(4).TakeOut(x.Node(n)); err != nil {
				t.Fatal(err)
			}
		}
		for n := 1; n <= 2; n++ { // a cluster that has nothing in common with the lost one
			x.Node(n).Restore(&clustertest.Backup{})
		}
		x.Node(4).Kill()
		x.Node(1).Start()
		if err := x.Node(1).TakeOut(x.Node(4)); err != nil {
			t.Fatal(err)
		}
		x.Node(2).Start()
		write(t, writer(x, 1), "changed", "new")
		x.Node(3).Restore(backup)
		x.Node(3).Start()
		pass(time.Minute)
		healed(t, x, "changed=new kept=old lamp=gone")
	})
}

// TestLater_FullDisk: a node whose disk was full when a later write arrived does not bring its own back at a restart.
func TestLater_FullDisk(t *testing.T) {
	threeNodes(t, "restart", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		write(t, writer(x, 2), "a", "earlier")
		converge(x)
		setLow := func(n int32) {
			x.Node(2).Files.Low.Store(n)
			pass(15 * time.Second) // until the node has measured it
			if low := x.Node(2).Pressure.LowDisk(); low != (n == 1) {
				t.Fatalf("short of disk space: %v", low)
			}
		}
		setLow(1)
		write(t, writer(x, 1), "a", "later")
		converge(x)
		setLow(0)
		write(t, writer(x, 3), "b", "after") // node 2 stores how far it has come
		write(t, writer(x, 1), "b", "after")
		converge(x)
		write(t, writer(x, 2), "b", "after")
		x.Node(2).Kill()
		x.Node(2).Start()
		healed(t, x, "a=later b=after")
	})
}

// TestLater_LongAbsence: a node that returns after cluster.forget_after keeps the writes that only it has, and revives no message
// that the others have deleted.
func TestLater_LongAbsence(t *testing.T) {
	threeNodes(t, "cut off", clustertest.Options{Set: []string{"cluster.forget_after=1min"}}, func(t *testing.T, x *clustertest.Nodes) {
		one, three := writer(x, 1), writer(x, 3)
		write(t, three, "deleted", "old")
		converge(x)
		isolate(x, 3)
		write(t, three, "unseen", "kept")
		write(t, three, "replaced", "old")
		pass(time.Second)
		write(t, one, "replaced", "new")
		write(t, one, "deleted", "")
		pass(2 * time.Minute)
		healed(t, x, "replaced=new unseen=kept")
	})
}
