package cluster_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestJoin_Answers: cluster join towards a node of the same etcd has nothing left to do, towards any
// other it says by which keys nodes join.
func TestJoin_Answers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		for name, want := range map[string]string{x.Node(2).Name: "", x.Node(1).Name: "self_join", "lunemq@elsewhere": "cluster.name, cluster.secret and cluster.etcd.*"} {
			err := x.Node(1).Admin("cluster", "join", "discovery-node="+name)
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s: got %v, want %q", name, err, want)
			}
		}
	})
}

// TestShow_Wait: cluster show --wait ends when messages reach all nodes, which is later than their links.
func TestShow_Wait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		x.Node(2).Stop()
		x.Slow(300 * time.Millisecond)
		x.Node(2).Start()
		for _, n := range []int{1, 2} {
			if err := x.Node(n).Admin("cluster", "show", "--wait=60"); err != nil {
				t.Error(err)
			}
			if x.Node(n).Cluster.Links() != 1 {
				t.Errorf("node %d does not send messages to the other one yet", n)
			}
		}
		x.Heal()
		scenario.Sleep(time.Second)
	})
}
