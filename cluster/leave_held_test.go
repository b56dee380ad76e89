package cluster_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/membership"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// orphan removes node 1 while node 3 has five messages for its session c.
func orphan(t *testing.T, x *clustertest.Nodes) {
	t.Helper()
	c, pub := scenario.ConnectPair(x, 1, 3)
	c.Close()
	scenario.Sleep(5 * time.Second)
	x.Node(1).Kill()
	scenario.PublishEach(t, pub, scenario.Numbers(5)...)
	must(t, x.Node(2).TakeOut(x.Node(1)))
}

// TestLeave_Orphans: the messages for a session of a removed node outlast the node that has kept them.
func TestLeave_Orphans(t *testing.T) {
	for _, how := range []string{"at once", "later", "together"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 4, clustertest.Options{Latency: 5 * time.Millisecond, QueuePage: 1})
				orphan(t, x)
				if how != "at once" {
					scenario.Sleep(2 * time.Minute)
				}
				var other sync.WaitGroup
				if how == "together" {
					other.Go(func() {
						if err := x.Node(2).Leave(); err != nil {
							t.Error(err)
						}
					})
				}
				must(t, x.Node(3).Leave())
				other.Wait()
				if how == "later" {
					x.Node(2).Kill()
					x.Node(2).Start()
				}
				scenario.Sleep(time.Minute)
				x.Node(1).Start()
				scenario.Converge(x)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(4)), scenario.Numbers(5)...)
				scenario.ExpectAtRest(t, x, 4)
			})
		})
	}
}

// TestLeave_OrphansKeepTheirAge: cluster.forget_after does not restart on the next node, which counts the drops.
func TestLeave_OrphansKeepTheirAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "cluster.forget_after=10min")
		orphan(t, x)
		scenario.Sleep(7 * time.Minute)
		must(t, x.Node(3).Leave())
		for _, want := range []int{0, 5} {
			scenario.Sleep(150 * time.Second)
			if got := x.Node(2).Metrics.Dropped(int(mqtt.DropSessionEnded)).Count(); int(got) != want {
				t.Errorf("%d messages are dropped, want %d", got, want)
			}
		}
	})
}

// TestLeave_AfterRemoval: a node that leaves right after a removal first gives the share groups what it had queued for the
// removed node.
func TestLeave_AfterRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		gone, _ := x.Node(1).Connect(scenario.Persistent("gone"))
		gone.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Node(1).Kill()
		synctest.Wait()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		member, _ := x.Node(2).Connect(scenario.Persistent("member"))
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Converge(x)
		must(t, x.Node(3).TakeOut(x.Node(1)))
		must(t, x.Node(3).Leave())
		scenario.Expect(t, member, "x")
	})
}

// slowAuth holds the next CONNECT for each element of hold, until that is closed.
type slowAuth struct{ hold chan chan struct{} }

func (a slowAuth) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	select {
	case release := <-a.hold:
		<-release
	default:
	}
	return hook.Accept, nil
}

// slowEtcd calls before between the last check of a leave and the removal of the member.
type slowEtcd struct {
	membership.Directory
	before func() error
}

func (d slowEtcd) Leave(ctx context.Context, id membership.Node) error {
	if err := d.before(); err != nil {
		return err
	}
	return d.Directory.Leave(ctx, id)
}

func beforeStrike(n *clustertest.Node, f func() error) {
	synctest.Wait()
	p := n.Cluster.Parts()
	p.Directory = slowEtcd{p.Directory, f}
}

// TestLeave_LateConnect: a CONNECT that was in authentication during the last check does not bring its session to the node.
func TestLeave_LateConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		auth, release := slowAuth{make(chan chan struct{}, 1)}, make(chan struct{})
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"plugins.slow=on", "allow_anonymous=off"},
			Plugins: func() []broker.Plugin { return []broker.Plugin{brokertest.Hooks("slow", auth)} }})
		c, pub := scenario.ConnectPair(x, 1, 2)
		c.Close()
		scenario.PublishEach(t, pub, "queued")
		auth.hold <- release
		late := scenario.SendConnect(t, x.Node(3), scenario.Persistent("c"))
		beforeStrike(x.Node(3), func() error {
			close(release)
			if p, err := late.Receive(); !errors.Is(err, io.EOF) {
				t.Errorf("the connection is not closed: %+v, %v", p, err)
			}
			scenario.Sleep(time.Second)
			return nil
		})
		must(t, x.Node(3).Leave())
		scenario.Converge(x)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "queued")
	})
}

// TestLeave_LatePublish: after its last check, a node acknowledges no message of a publisher without a connection. It does
// again if it stays.
func TestLeave_LatePublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, _ := scenario.ConnectPair(x, 1, 2)
		n := x.Node(3)
		publish := func(text string) error {
			done := make(chan error, 1)
			m := &mqtt.Message{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: []byte(text)}
			if err := n.Node.Publish(t.Context(), m, func(err error) { done <- err }); err != nil {
				return err
			}
			return <-done
		}
		failure := errors.New("etcd has failed")
		beforeStrike(n, func() error { return failure })
		if err := n.Leave(); !errors.Is(err, failure) {
			t.Fatalf("got %v", err)
		}
		must(t, publish("stays"))
		failure = nil
		must(t, n.Admin("cluster", "leave", "node="+n.Name))
		synctest.Wait()
		if publish("has left") == nil {
			t.Error("a node that has left acknowledges a message")
		}
		n.Shutdown()
		scenario.Expect(t, c, "stays")
	})
}

// TestLeave_SharedMessagesOfANodeThatIsDown: it must learn the other members of the group before it empties its handoff queue.
func TestLeave_SharedMessagesOfANodeThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 4, clustertest.Options{Latency: time.Millisecond})
		scenario.Reconnect(t, x.Node(3), scenario.CleanStart).Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		pub := scenario.Publisher(x, 1)
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3)
		scenario.PublishEach(t, pub, "m")
		x.Node(1).Kill()
		x.Heal()
		scenario.Sleep(15 * time.Second)
		must(t, x.Node(3).Leave())
		c := scenario.Reconnect(t, x.Node(2), scenario.CleanStart)
		c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		scenario.CutLink(x, 1, 2)
		scenario.CutLink(x, 1, 4)
		x.Node(1).Start()
		scenario.Sleep(10 * time.Second)
		x.Heal()
		scenario.Converge(x)
		scenario.Expect(t, c, "m")
	})
}

// TestLeave_GrantsOutliveTheirNodes: the lease of node 3 rests on two nodes that leave.
func TestLeave_GrantsOutliveTheirNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 5, clustertest.Options{Replicas: func(name string, r *cluster.Replication) {
			if strings.ContainsAny(name, "45") {
				r.Failover = 0 // or the SUBACK would wait for the grants to them, which here end at the same time
			}
		}})
		c := scenario.Reconnect(t, x.Node(1), scenario.Persistent("c"))
		scenario.CutLink(x, 3, 1)
		scenario.CutLink(x, 3, 2)
		scenario.Sleep(2 * scenario.FailoverAfter)
		for _, n := range []*clustertest.Node{x.Node(4), x.Node(5)} {
			must(t, n.Admin("cluster", "leave", "node="+n.Name))
		}
		scenario.Sleep(100 * time.Millisecond)
		if !x.Node(3).Cluster.Lease().Held() {
			t.Fatal("the lease has ended already")
		}
		c.Subscribe(mqtt.ExactlyOnce, "a")
		if x.Node(3).Cluster.Lease().Held() {
			t.Error("a node without the subscription has a lease after the SUBACK")
		}
	})
}

// TestLeave_WaitsForItsReplicas: the caller may stop the machine as soon as the command succeeds.
func TestLeave_WaitsForItsReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replaced := time.Now().Add(time.Minute)
		x := scenario.StartReplicated(t, 5, clustertest.Options{Replicas: func(_ string, r *cluster.Replication) {
			r.Needed = func() bool { return time.Now().Before(replaced) }
		}})
		if err := x.Node(5).Leave(); err == nil || !strings.Contains(err.Error(), "still has replicas") {
			t.Errorf("got %v", err)
		}
		scenario.Sleep(time.Until(replaced) - 5*time.Second)
		must(t, x.Node(4).Leave())
		if early := time.Until(replaced); early > 0 {
			t.Errorf("the command has succeeded %v early", early)
		}
	})
}
