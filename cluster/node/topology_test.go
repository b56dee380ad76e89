package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// simulate returns the topology of machines named by letters, whose stores have replicas on the following machines.
// Those in down have failed, and their nodes have failed over where they can. cut names two machines without a link.
func simulate(names string, replicas int, down, cut string) *topology {
	all := strings.Split(names, "")
	up := func(m string) bool { return !strings.Contains(down, m) }
	t := &topology{machines: all, etcd: all[:min(3, len(all))], reports: map[string]report{}}
	stores := map[string]storeState{}
	for i, node := range all {
		s := storeState{Wanted: slices.Concat(all, all)[i : i+replicas]}
		if current := filter(s.Wanted, up); len(current) > replicas/2 {
			s.On, s.Current = current[0], filter(current, func(m string) bool { return current[0]+m != cut && m+current[0] != cut })
		}
		stores[node] = s
	}
	for _, a := range filter(all, up) {
		links := filter(all, func(b string) bool { return a != b && up(b) && a+b != cut && b+a != cut })
		t.reports[a] = report{Links: links, Stores: stores}
	}
	return t
}

func TestTopology_NextFailure(t *testing.T) {
	const (
		noAcks   = "no node acknowledges QoS 1 and 2 messages until a machine is back; "
		noEtcd   = "; etcd loses its quorum, so no node can join or leave"
		failover = " fail over to another machine, and no acknowledged message is lost"
		onlyA    = "the persistent sessions of a become unavailable; messages queued on a have no other current replica and are lost if the disk is lost"
	)
	for _, x := range []struct {
		name         string
		t            *topology
		lost         string
		impact, text string
	}{
		{"healthy", simulate("abc", 3, "", ""), "b", impactFailover, "the sessions of b" + failover},
		{"one down", simulate("abc", 3, "c", ""), "b", impactOutage, noAcks + "the persistent sessions of a, b, c become unavailable" + noEtcd},
		{"cut link, the third machine", simulate("abc", 3, "", "ab"), "c", impactOutage,
			noAcks + "the persistent sessions of a, b, c become unavailable" + noEtcd},
		{"cut link, one end", simulate("abc", 3, "", "ab"), "a", impactOutage, "the persistent sessions of a become unavailable"},
		{"five with one down", simulate("abcde", 3, "e", ""), "b", impactOutage, "the persistent sessions of e become unavailable; the sessions of b" + failover},
		{"five replicas with one down", simulate("abcde", 5, "e", ""), "a", impactFailover, "the sessions of a, e" + failover},
		{"no replicas", simulate("abc", 1, "", ""), "a", impactOutage, onlyA},
		{"single node", simulate("a", 1, "", ""), "a", impactOutage, onlyA},
	} {
		if impact, text := x.t.ifLost(x.lost); impact != x.impact || text != x.text {
			t.Errorf("%s: got %s: %s\nwant %s: %s", x.name, impact, text, x.impact, x.text)
		}
	}
}

func TestTopology_Rows(t *testing.T) {
	check := func(top *topology, machine, want string) {
		t.Helper()
		if got := fmt.Sprintf("%q", top.row(machine)[1:7]); got != want {
			t.Errorf("%s: got %s, want %s", machine, got, want)
		}
	}
	down := simulate("abc", 3, "c", "")
	check(down, "a", `["up" "a, c" "a, b, c" "" "b" "c"]`)
	check(down, "c", `["down" "" "" "a, b, c" "" "a, b"]`)
	cut := simulate("abc", 3, "", "ab")
	delete(cut.reports, "b") // a cannot ask it, but c has a link to it
	check(cut, "b", `["up" "b" "b, c" "a" "c" "a"]`)
}
