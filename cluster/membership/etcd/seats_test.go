package etcd

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
)

func TestSubstitutes(t *testing.T) {
	peer := func(name rune) member.Peer { return member.Peer{Name: value.NodeName(name)} }
	peers := func(names string) (list []member.Peer) {
		for _, name := range names {
			list = append(list, peer(name))
		}
		return list
	}
	var s substitutes
	for _, step := range []struct {
		node rune
		seat int
		want string
	}{{'d', 2, "abd"}, {'e', 2, "abe"}, {'c', 0, "ebc"}, {'a', 0, "abc"}, {'d', 1, "adc"}} {
		s = s.with(peers("abc"), step.seat, peer(step.node))
		if got := s.holders(peers("abc")); !slices.Equal(got, peers(step.want)) {
			t.Errorf("%c takes seat %d: got %v, want %s", step.node, step.seat, got, step.want)
		}
	}
	for _, configured := range []string{"adc", "dbc", "aec"} {
		if got := s.holders(peers(configured)); !slices.Equal(got, peers(configured)) {
			t.Errorf("the configuration %s does not win: got %v", configured, got)
		}
	}
}

// seated is a cluster in this process whose first three nodes are the configured peers.
type seated struct {
	*testing.T
	nodes []*Directory
	dirs  []string
	net   int // tells the addresses of tests apart
	after time.Duration
}

func startSeated(t *testing.T, net int, after time.Duration) *seated {
	x := &seated{T: t, nodes: make([]*Directory, 4), net: net, after: after}
	for range x.nodes {
		x.dirs = append(x.dirs, t.TempDir())
	}
	x.start(0, 1, 2)
	return x
}

func (x *seated) peer(i int) member.Peer {
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, os.Getpid()/250%250, x.net+i)
	return member.Peer{Name: value.NodeName("lunemq@" + host), Host: host, Port: 2380}
}

func (x *seated) start(nodes ...int) {
	x.Helper()
	for _, i := range nodes {
		d, err := Open(Options{
			Config:  &Config{Mode: Embedded, Peers: []member.Peer{x.peer(0), x.peer(1), x.peer(2)}, Members: 3, Prefix: "/lunemq"},
			Cluster: "test", Name: string(x.peer(i).Name), Host: x.peer(i).Host, RestoreAfter: x.after, Lease: 2 * time.Second,
			Secret: value.NewSecret("correct-horse-battery"), Dir: x.dirs[i], Log: slog.New(slog.NewTextHandler(x.Output(), nil)).With("node", i)})
		if err != nil {
			x.Fatal(err)
		}
		x.Cleanup(func() { _ = d.Close() })
		x.nodes[i] = d
	}
	for _, i := range nodes {
		d := x.nodes[i]
		id, run := d.Self()
		m := membership.Member{ID: id, Incarnation: run, Name: d.options.Name}
		if err := errors.Join(d.Join(x.Context(), m), d.Announce(x.Context(), m)); err != nil {
			x.Fatal(err)
		}
	}
}

func (x *seated) until(what string, ok func() bool) {
	x.Helper()
	if !timetest.Until(time.Minute, ok) {
		h, _ := x.nodes[0].Health(x.Context())
		x.Fatalf("%s: waited in vain: %+v", what, h)
	}
}

// healthy waits until the first node sees three votes, held by these nodes.
func (x *seated) healthy(holders ...int) {
	x.Helper()
	var want []member.Peer
	for _, i := range holders {
		want = append(want, x.peer(i))
	}
	d := x.nodes[0]
	x.until(fmt.Sprint("votes of ", holders), func() bool {
		if !slices.Equal(d.holders(), want) || d.Pending(x.Context()) != "" {
			return false
		}
		h, _ := d.Health(x.Context())
		return h.Reserve == 1 && h.Remedy == ""
	})
}

// A new node takes the seat of a removed one, and keeps it when a node with an empty disk joins that knows only the
// configured peers.
func TestSeats_Removed(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	x := startSeated(t, 20, 0)
	x.healthy(0, 1, 2)
	id, _ := x.nodes[2].Self()
	_ = x.nodes[2].Close()
	if err := x.nodes[0].Leave(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if h, _ := x.nodes[0].Health(t.Context()); h.Reserve != 0 || !strings.Contains(h.Remedy, "add a node") || strings.Contains(h.Remedy, "rebuild") {
		t.Errorf("two of three members: %+v", h)
	}
	x.start(3)
	x.healthy(0, 1, 3)
	id, _ = x.nodes[1].Self()
	_ = x.nodes[1].Close()
	if err := x.nodes[0].Leave(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	x.dirs[1] = t.TempDir()
	x.start(1)
	x.healthy(0, 1, 3)
	if _, err := os.Stat(x.dirs[3] + "/etcd/set-aside"); err == nil {
		t.Error("the substitute was removed from etcd meanwhile")
	}
}

// A spare node takes the seat of an absent one, which stands by when it returns.
func TestSeats_Absent(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	x := startSeated(t, 30, time.Second)
	x.start(3)
	x.healthy(0, 1, 2)
	_ = x.nodes[2].Close()
	x.healthy(0, 1, 3)
	x.start(2)
	x.until("the old holder stands by", func() bool { return !x.nodes[0].listens(x.peer(2)) })
	x.healthy(0, 1, 3)
}
