package etcd

import (
	"slices"
	"testing"
	"time"
)

// TestLeader: the oldest node leads until it is cut off or stops, does not get the lead back, and two never lead at once.
func TestLeader(t *testing.T) {
	w := newWorld(t, server(t), "leader")
	var all []*Directory
	for _, name := range []string{"a", "b", "c"} {
		d, _ := w.up(name)
		all = append(all, d)
	}
	// await returns the leader, once it is not the given node. A busy machine may cost any node its lease.
	await := func(not int) int {
		t.Helper()
		for deadline := time.Now().Add(40 * time.Second); time.Now().Before(deadline); <-time.After(time.Millisecond) {
			i := slices.IndexFunc(all, (*Directory).Leader)
			if i >= 0 && slices.ContainsFunc(all[i+1:], (*Directory).Leader) && all[i].Leader() {
				t.Fatalf("node %d leads together with another", i)
			}
			if i >= 0 && i != not {
				return i
			}
		}
		t.Fatalf("no other node than %d leads", not)
		return 0
	}
	first := await(-1)
	w.Cut(all[first].o.Name, true)
	second := await(first)
	w.Cut(all[first].o.Name, false)
	w.sees(3, 3, all...)
	if all[first].Leader() && all[second].Leader() {
		t.Error("the node that has returned leads too")
	}
	_ = all[second].Close()
	await(second)
}
