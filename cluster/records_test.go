package cluster_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

func setUser(t *testing.T, n *clustertest.Node, name string, exists bool) (shared.Receipt, error) {
	return n.Shared.Collection("users").Update(t.Context(), func(tx *shared.Tx) error {
		if tx.Delete(name); exists {
			tx.Put(name, "hash")
		}
		return nil
	})
}

func hasUser(n *clustertest.Node, name string) bool {
	_, ok := n.Shared.Collection("users").Get(name)
	return ok
}

func stale(n *clustertest.Node) bool {
	return slices.ContainsFunc(n.Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == alarm.SharedRecordsStale })
}

// TestRecords_NodeAway: a node that was away catches up. Alone, it keeps what it knew, raises an alarm and refuses changes.
func TestRecords_NodeAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: 20 * time.Millisecond})
		a, b, c := x.Node(1), x.Node(2), x.Node(3)
		began := time.Now()
		if r, err := setUser(t, a, "bob", true); err != nil || r.Note() != "" || !hasUser(c, "bob") || time.Since(began) > time.Second {
			t.Fatalf("after %v: %v, %v", time.Since(began), r, err)
		}
		c.Kill()
		if r, err := setUser(t, a, "bob", false); err != nil || !slices.Equal(r.Unreached, []string{c.Name}) {
			t.Fatalf("got %v, %v", r, err)
		}
		a.Kill()
		b.Kill()
		c.Start()
		c.Cluster.CatchUp(t.Context())
		if _, err := setUser(t, c, "eve", true); !errors.Is(err, shared.ErrNoQuorum) || !stale(c) || !hasUser(c, "bob") {
			t.Fatalf("alone: error %v, alarm %v, bob %v", err, stale(c), hasUser(c, "bob"))
		}
		b.Start()
		x.Together()
		<-time.After(time.Second)
		if stale(c) || hasUser(c, "bob") {
			t.Fatalf("with a quorum: alarm %v, bob %v", stale(c), hasUser(c, "bob"))
		}
		if _, err := setUser(t, c, "ann", true); err != nil {
			t.Fatal(err)
		}
		a.Start()
		if a.Cluster.CatchUp(t.Context()); !hasUser(a, "ann") || hasUser(a, "bob") || stale(a) {
			t.Fatalf("after CatchUp: ann %v, bob %v, alarm %v", hasUser(a, "ann"), hasUser(a, "bob"), stale(a))
		}
	})
}
