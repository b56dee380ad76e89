package member

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

// restarts has the directories of the members that have called Config.Restart.
var restarts sync.Map

// run starts a member.
func (g *group) run(i int) *Member {
	g.Helper()
	m, err := Start(Config{Name: string(g.peers[i].Name), Peers: g.peers, Dir: g.dirs[i], Trust: g.trust, Tick: 50 * time.Millisecond, Log: slog.New(slog.DiscardHandler), Alarms: &alarm.List{},
		Restart: func(error) { restarts.Store(g.dirs[i], true) }})
	if err != nil {
		g.Fatal(err)
	}
	return m
}

// TestClose_Together: of members that are closed at once the leader does not wait for long until another one, which has
// just gone, takes its place.
func TestClose_Together(t *testing.T) {
	g := newGroup(t, 3)
	all := []*Member{g.run(0), g.run(1), g.run(2)}
	for _, m := range all {
		until(t, "etcd", func() bool { return leads(m) })
	}
	began := time.Now()
	var done sync.WaitGroup
	for _, m := range all {
		done.Go(m.Close)
	}
	done.Wait()
	if took := time.Since(began); took > handover+2*time.Second {
		t.Errorf("it took %v", took)
	}
}

// TestBackup: etcd stops where its data is from a backup, whenever it is started. The member asks for a restart, since the
// next process takes the data from the others. This one ends soon.
func TestBackup(t *testing.T) {
	g := newGroup(t, 3)
	all := []*Member{g.run(0), g.run(1), g.run(2)}
	for _, m := range all {
		until(t, "etcd", func() bool { return leads(m) })
		defer m.Close()
	}
	put := func() {
		t.Helper()
		if _, err := all[0].etcd.Server.Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
			t.Fatal(err)
		}
	}
	put()
	last := 2
	if all[last].etcd.Server.Lead() == uint64(all[last].etcd.Server.MemberID()) {
		last = 1 // the others are to stay as they are
	}
	all[last].Close()
	backup := t.TempDir()
	if err := os.CopyFS(backup, os.DirFS(all[last].data())); err != nil {
		t.Fatal(err)
	}
	m := g.run(last)
	until(t, "etcd", func() bool { return leads(m) })
	for range 10 {
		put()
	}
	until(t, "all", func() bool {
		return m.etcd.Server.AppliedIndex() == all[0].etcd.Server.AppliedIndex()
	})
	m.Close()
	if err := errors.Join(os.RemoveAll(m.data()), os.CopyFS(m.data(), os.DirFS(backup))); err != nil {
		t.Fatal(err)
	}
	m = g.run(last)
	until(t, "the request for a restart", func() bool { _, asked := restarts.Load(g.dirs[last]); return asked })
	began := time.Now()
	m.Close()
	if took := time.Since(began); took > 2*handover {
		t.Errorf("it took %v", took)
	}
	if m.tries() != maxTries || !strings.Contains(m.fatal(), "backup") {
		t.Errorf("%d tries, %s", m.tries(), m.fatal())
	}
}
