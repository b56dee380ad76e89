package member

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// TestParting: a node says what to do before it leaves, if its member of etcd is needed.
func TestParting(t *testing.T) {
	g := newGroup(t, 3)
	var all []*Member
	for i := range g.peers {
		m, err := Start(Config{Name: string(g.peers[i].Name), Peers: g.peers, Dir: g.dirs[i], Trust: g.trust, Tick: 40 * time.Millisecond, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(m.Close)
		all = append(all, m)
	}
	until(t, "etcd", func() bool { return leads(all[0]) && leads(all[1]) && leads(all[2]) })
	until(t, "two members with a vote that would be left", func() bool { return all[0].Parting() == "" })
	all[2].Close()
	got := all[0].Parting()
	for _, want := range []string{"of its 3 members 1 would run", "start " + string(g.peers[2].Name), "cluster rebuild on " + string(g.peers[1].Name)} {
		if !strings.Contains(got, want) {
			t.Errorf("one of three is left: %q lacks %q", got, want)
		}
	}
}

// status is as much of a member of etcd as says how it is.
type status struct {
	etcdserverpb.UnimplementedMaintenanceServer
	learner atomic.Bool
}

func (s *status) Status(context.Context, *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	return &etcdserverpb.StatusResponse{IsLearner: s.learner.Load()}, nil
}

// TestParting_Learner: a member that still catches up with the others has no vote, and makes no quorum.
func TestParting_Learner(t *testing.T) {
	g := newGroup(t, 3)
	client, err := g.trust.Client()
	if err != nil {
		t.Fatal(err)
	}
	server, err := g.trust.server()
	if err != nil {
		t.Fatal(err)
	}
	m := &Member{c: Config{Name: string(g.peers[0].Name), Peers: g.peers}, self: g.peers[0], tls: client, ctx: t.Context()}
	last := &status{}
	for i, s := range []*status{{}, last} {
		ln, err := net.Listen("tcp", g.peers[1+i].at(g.peers[1+i].Port-1))
		if err != nil {
			t.Fatal(err)
		}
		x := grpc.NewServer(grpc.Creds(credentials.NewTLS(server)))
		etcdserverpb.RegisterMaintenanceServer(x, s)
		go func() { _ = x.Serve(ln) }()
		t.Cleanup(x.Stop)
	}
	if got := m.Parting(); got != "" {
		t.Errorf("two of three are left: %s", got)
	}
	last.learner.Store(true)
	if got := m.Parting(); !strings.Contains(got, "of its 3 members 1 would run") {
		t.Errorf("one of the two that are left has no vote: %q", got)
	}
}
