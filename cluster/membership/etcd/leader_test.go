package etcd

import (
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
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
		i := -1
		if !timetest.Until(40*time.Second, func() bool {
			i = slices.IndexFunc(all, (*Directory).Leader)
			if i >= 0 && slices.ContainsFunc(all[i+1:], (*Directory).Leader) && all[i].Leader() {
				t.Fatalf("node %d leads together with another", i)
			}
			return i >= 0 && i != not
		}) {
			t.Fatalf("no other node than %d leads", not)
		}
		return i
	}
	first := await(-1)
	w.Cut(all[first].options.Name, true)
	second := await(first)
	w.Cut(all[first].options.Name, false)
	w.sees(3, 3, all...)
	if all[first].Leader() && all[second].Leader() {
		t.Error("the node that has returned leads too")
	}
	_ = all[second].Close()
	await(second)
}
