package member

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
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
	// A leader that keeps waiting makes Close run into its timeout every time, so one faster attempt is proof.
	if !timetest.Until(time.Minute, func() bool { return closeTogether(t) < exiting }) {
		t.Error("the leader waits for a successor until Close gives up")
	}
}

// closeTogether returns how long it takes to close a leader that finds no successor.
func closeTogether(t *testing.T) time.Duration {
	g := newGroup(t, 3)
	all := []*Member{g.run(0), g.run(1), g.run(2)}
	for _, m := range all {
		until(t, "etcd", func() bool { return leads(m) })
	}
	var leader *Member
	until(t, "a leader", func() bool {
		for _, m := range all {
			if s := m.etcd.Server; s.Leader() == s.MemberID() {
				leader = m
			}
		}
		return leader != nil
	})
	for _, m := range all {
		m.etcd.Server.PauseSending() // they have gone, but their connections are still open
	}
	var done sync.WaitGroup
	defer done.Wait()
	began := time.Now()
	leader.Close()
	for _, m := range all {
		done.Go(m.Close)
	}
	return time.Since(began)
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
	var closed atomic.Bool
	go func() {
		m.Close()
		closed.Store(true)
	}()
	until(t, "the end of Close", closed.Load)
	if got := m.stopTimeout(); got != handover {
		t.Errorf("Close waits %v for a broken etcd, want %v", got, handover)
	}
	if m.tries() != maxTries || !strings.Contains(m.fatal(), "backup") {
		t.Errorf("%d tries, %s", m.tries(), m.fatal())
	}
}
