package cluster_test

import (
	"context"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestQueueMove_FullTargetOnAnotherNode: what does not fit stays.
func TestQueueMove_FullTargetOnAnotherNode(t *testing.T) {
	scenario.ThreeNodes(t, "offline", clustertest.Options{Set: []string{"max_offline_messages=4"}}, func(t *testing.T, x *clustertest.Nodes) {
		for node, id := range []string{"c", "target"} {
			c, _ := x.Node(node + 1).Connect(scenario.Persistent(id))
			c.Subscribe(mqtt.ExactlyOnce, "a")
			c.Close()
		}
		scenario.Converge(x)
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(3)...)
		if got := x.Node(1).Broker.Admin("queue move client-id=c to=target --yes"); !strings.Contains(got, "the target queue is full") {
			t.Error(got)
		}
		scenario.Converge(x)
		scenario.Expect(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("target")), "0", "1", "2", "0")
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)), "1", "2")
	})
}

// ownLimits gives each client a LIFO queue for five messages.
type ownLimits struct{}

func (ownLimits) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{MaxOfflineMessages: new(5), QueueType: new("lifo")}
}

// TestOwnLimits_StayWithTheSession: the queue limits from auth_on_register apply until the next connection, wherever the session is.
func TestOwnLimits_StayWithTheSession(t *testing.T) {
	o := clustertest.Options{Set: []string{"max_offline_messages=2", "allow_anonymous=off", "plugins.lua=on", "plugins.lua.priority=1"},
		Plugins: func() []broker.Plugin { return []broker.Plugin{brokertest.Hooks("lua", ownLimits{})} }}
	for name, fault := range map[string]func(*clustertest.Node) error{
		"restart": func(n *clustertest.Node) error { n.Kill(); n.Start(); return nil },
		"leave":   (*clustertest.Node).Leave,
	} {
		scenario.ThreeNodes(t, name, o, func(t *testing.T, x *clustertest.Nodes) {
			c, pub := scenario.ConnectPair(x, 1, 3)
			c.Close()
			scenario.Converge(x)
			if err := fault(x.Node(1)); err != nil {
				t.Fatal(err)
			}
			scenario.Converge(x)
			scenario.PublishEach(t, pub, scenario.Numbers(7)...)
			scenario.Converge(x)
			scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "2", "3", "4", "5", "6")
		})
	}
}
