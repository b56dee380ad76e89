package bridge_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// openCluster starts three nodes without bridges, and returns their plugins by the number of the node.
func openCluster(t *testing.T) (*clustertest.Nodes, map[int]*plugin) {
	plugins := map[int]*plugin{}
	x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"plugins.bridge=on"}, Plugins: func() []broker.Plugin {
		p := &plugin{t: t}
		plugins[len(plugins)+1] = p
		return []broker.Plugin{p}
	}})
	scenario.Converge(x)
	return x, plugins
}

// apply configures the bridge br, or removes it if there are no options, and lets the cluster settle.
func (p *plugin) apply(options ...string) {
	if len(options) == 0 {
		p.configure()
	} else {
		p.configure(newPlugin(p.t, nowhere, options...).set...)
	}
	scenario.Sleep(15 * time.Second)
}

func TestCluster_AlarmForOtherIncomingPatterns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, p := openCluster(t)
		p[1].apply("topic.1=x in 1")
		for _, pattern := range []string{"x in 1", "y in 1", "x in 1"} {
			p[2].apply("topic.1=" + pattern)
			scenario.Sleep(time.Minute)
			raised := slices.ContainsFunc(x.Node(1).Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == bridge.AlarmIncomplete })
			if raised != (pattern == "y in 1") {
				t.Errorf("%s: raised is %v", pattern, raised)
			}
		}
	})
}

// The nodes of a test have one host name, so different settings stand in for client_id = auto.
func TestCluster_ClientIDOfBridgeThatIsAddedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		node          int
		setting, want string
	}{
		"unchanged":              {2, "two", "one"},
		"changed":                {2, "new", "new"},
		"unchanged, on new node": {3, "two", "one"},
		"changed, on new node":   {3, "new", "new"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, p := openCluster(t)
				p[1].apply("topic.1=x in 1", "client_id=one")
				p[2].apply("topic.1=x in 1", "client_id=two")
				p[1].apply()
				p[2].apply()
				p[c.node].apply("topic.1=x in 1", "client_id="+c.setting)
				if r := p[c.node].Rows()[0]; r.ClientID != c.want || r.Active == "" {
					t.Errorf("%q connects as %s, want %s", r.Active, r.ClientID, c.want)
				}
			})
		})
	}
}

// TestCluster_LeavingNodeIsReplaced: another node takes over while the leave is still in progress.
func TestCluster_LeavingNodeIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, p := openCluster(t)
		p[1].apply("topic.1=x in 1")
		p[2].apply("topic.1=x in 1")
		before := p[2].Rows()[0].Active
		if err := x.Node(1).Control().Pause(t.Context()); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(2 * time.Second)
		if after := p[2].Rows()[0].Active; after == before || after == "" {
			t.Errorf("%q was active, and now %q", before, after)
		}
	})
}
