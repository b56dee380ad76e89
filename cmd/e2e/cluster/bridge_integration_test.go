//go:build integration

package cluster

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// bridged is a cluster with a bridge to Mosquitto.
type bridged struct {
	*e2etest.Cluster
	port string
}

// startBridged starts three nodes whose bridges have different client identifiers, as they have on different hosts.
func startBridged(t *testing.T, version string) *bridged {
	t.Helper()
	x := &bridged{Cluster: e2etest.NewCluster(t), port: e2etest.PortOfFive(t)}
	x.Replicas = 0
	x.Set = []string{"plugins.bridge=on", "bridge.tcp.up=127.0.0.1:" + x.port, "bridge.tcp.up.mqtt_version=" + version,
		"bridge.tcp.up.restart_timeout=1", "bridge.tcp.up.topic.1=both/* both 1 retain", "bridge.tcp.up.topic.2=$share/g/shared/* out 2"}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		cmd.Args = append(cmd.Args, "--set", fmt.Sprint("bridge.tcp.up.client_id=machine", i))
	}
	e2etest.StartMosquitto(t, x.port, "max_queued_messages 0")
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	return x
}

// awaitUp waits until a machine shows the bridge as up with an active node other than not, and returns that node.
func (x *bridged) awaitUp(at, not int) (active int) {
	x.T.Helper()
	x.Until("the bridge is up", func() bool {
		out, _ := x.Admin(at, "bridge", "show")
		column := -1
		for line := range strings.Lines(out) {
			cells := strings.Split(strings.NewReplacer(" ", "", "_", "").Replace(line), "|")
			if column < 0 {
				column = slices.IndexFunc(cells, func(c string) bool { return strings.EqualFold(c, "activenode") })
				continue
			}
			for active = 1; active <= 3 && strings.Count(line, "| up ") == 2; active++ {
				if cells[column] == x.Name(active) && active != not {
					return true
				}
			}
		}
		return false
	})
	return active
}

func (x *bridged) atMosquitto(id string) *brokertest.Client {
	c, _ := brokertest.Connect(x.T, "127.0.0.1:"+x.port, packet.Connect{ClientID: id, CleanStart: true})
	return c
}

func publishNumbers(t *testing.T, c *brokertest.Client, topic string, n int, want map[string]bool) {
	t.Helper()
	for i := range n {
		name := fmt.Sprint(topic, "/", i)
		if code := c.Publish(packet.Publish{Topic: name, QoS: mqtt.AtLeastOnce}); code.IsError() {
			t.Fatalf("%s: %s", name, code)
		}
		want[name] = true
	}
	c.Close()
}

// takeAll receives the wanted topics, and returns how many other messages arrived among them.
func takeAll(c *brokertest.Client, want map[string]bool) (others int) {
	for got := map[string]bool{}; len(got) < len(want); {
		if name := c.Take().Topic; want[name] && !got[name] {
			got[name] = true
		} else {
			others++
		}
	}
	return others
}

// TestAcceptance_BridgeInCluster: a bridge on three nodes forwards each message once in both directions. It loses no
// acknowledged message when the machine of its active node is lost with its disk, and when that node is then removed.
func TestAcceptance_BridgeInCluster(t *testing.T) {
	for _, version := range []string{"4", "5"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			x := startBridged(t, version)
			active := x.awaitUp(1, 0)
			other := active%3 + 1
			there := x.atMosquitto("reader")
			there.Subscribe(mqtt.AtLeastOnce, "#")
			here, _ := x.Connect(other, packet.Connect{ClientID: "reader", HasSessionExpiry: true, SessionExpiry: 600})
			here.Subscribe(mqtt.AtLeastOnce, "#")
			exchange := func(round string, nodes ...int) (repeats int) {
				want := map[string]bool{}
				for _, i := range nodes {
					for _, prefix := range []string{"both", "shared"} {
						c, _ := x.Connect(i, packet.Connect{ClientID: fmt.Sprint(round, prefix, i), CleanStart: true})
						publishNumbers(t, c, fmt.Sprint(prefix, "/", round, "/", i), 50, want)
					}
				}
				publishNumbers(t, x.atMosquitto("writer"), "both/"+round+"/remote", 50, want)
				return takeAll(there, want) + takeAll(here, want)
			}
			if repeats := exchange("first", 1, 2, 3) + exchange("second", 1, 2, 3); repeats > 0 {
				t.Errorf("%d messages were repeated although nothing failed", repeats)
			}

			x.Fail(active, "killed with its disk")
			missed := map[string]bool{}
			publishNumbers(t, x.atMosquitto("writer"), "both/meanwhile", 50, missed)
			takeAll(there, missed)
			x.Until("the node has failed over", func() bool {
				return x.Nodes[other].HasLogged("has failed over to this machine") || x.Nodes[other%3+1].HasLogged("has failed over to this machine")
			})
			x.awaitUp(other, 0)
			takeAll(here, missed)
			exchange("failover", other, other%3+1)

			if out, err := x.Admin(other, "cluster", "leave", "node="+x.Name(active), "--kill_sessions", "--yes"); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			x.awaitUp(other, active)
			exchange("leave", other, other%3+1)
		})
	}
}
