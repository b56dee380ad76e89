package etcd

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
)

// TestParting: two of three nodes with an embedded etcd leave at the same time, and each may as long as the
// other one stays. One of them does.
func TestParting(t *testing.T) {
	t.Parallel()
	var peers []member.Peer
	for i := range 3 {
		host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, os.Getpid()/250%250, 1+i)
		peers = append(peers, member.Peer{Name: value.NodeName("lunemq@" + host), Host: host, Port: 2380})
	}
	var all []*Directory
	for _, p := range peers {
		d, err := Open(Options{Config: &Config{Mode: Embedded, Peers: peers, Members: 3, Prefix: "/lunemq"}, Cluster: "test", Name: string(p.Name),
			Secret: value.NewSecret("correct-horse-battery"), Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = d.Close() })
		all = append(all, d)
	}
	for _, d := range all {
		id, run := d.Self()
		m := membership.Member{ID: id, Incarnation: run, Name: d.options.Name}
		if err := errors.Join(d.Join(t.Context(), m), d.Announce(t.Context(), m)); err != nil {
			t.Fatal(err)
		}
	}
	for deadline := time.Now().Add(20 * time.Second); all[0].Parting(false)+all[1].Parting(false) != ""; {
		if time.Now().After(deadline) {
			t.Fatal(all[0].Parting(false))
		}
	}
	var left [2]error
	var calls sync.WaitGroup
	for i := range left {
		calls.Go(func() {
			id, _ := all[i].Self()
			left[i] = all[i].Leave(t.Context(), id)
		})
	}
	calls.Wait()
	if errors.Is(left[0], membership.ErrNeeded) == errors.Is(left[1], membership.ErrNeeded) {
		t.Errorf("got %v and %v", left[0], left[1])
	}
	for i, err := range left {
		if id, _ := all[i].Self(); err != nil && (all[i].Parting(true) != "" || all[i].Leave(t.Context(), id) != nil) {
			t.Error("the other one cannot leave all the same")
		}
	}
}
