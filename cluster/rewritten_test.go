package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestMigration_RewrittenSubscription: the new node re-authorizes the filter that the client has sent.
func TestMigration_RewrittenSubscription(t *testing.T) {
	permit := func(filter string) (setting string) {
		path := filepath.Join(t.TempDir(), "acl")
		if err := os.WriteFile(path, []byte("topic "+filter+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return "acl.acl_file=" + path
	}
	before, after := permit("sensors/#"), permit("other")
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{before, "plugins.prefix=on", "plugins.prefix.priority=1"},
			Plugins: func() []broker.Plugin { return []broker.Plugin{brokertest.Hooks("prefix", brokertest.Prefix{})} }})
		scenario.Converge(x)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "sensors/#")
		n := x.Node(2)
		c = scenario.ExpectResumed(t, n)
		if got := n.Broker.Admin("session reauthorize username= client-id=c"); !strings.Contains(got, "Unchanged") {
			t.Errorf("session reauthorize: %s", got)
		}
		n.Inject(&mqtt.Message{Topic: "/sensors/1", QoS: 1, Payload: []byte("permitted")})
		scenario.Expect(t, c, "permitted")
		n.Set(after)
		scenario.Quiesce()
		n.Inject(&mqtt.Message{Topic: "/sensors/1", QoS: 1, Payload: []byte("revoked")})
		scenario.Expect(t, c)
	})
}
