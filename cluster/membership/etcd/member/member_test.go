package member

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// until asks until ok holds.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !timetest.Until(30*time.Second, ok) {
		t.Fatalf("%s: waited in vain", what)
	}
}

// TestBroken: etcd, which ends its process when it cannot read its data, does not end
// the broker's.
func TestBroken(t *testing.T) {
	g := newGroup(t, 1)
	var alarms alarm.List
	start := func() *Member {
		m, err := Start(Config{Name: string(g.peers[0].Name), Peers: g.peers, Dir: g.dirs[0], Trust: g.trust, Tick: 20 * time.Millisecond, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Alarms: &alarms})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	m := start()
	until(t, "etcd", func() bool { return leads(m) })
	m.Close()
	spoil := func(pattern string) (restore func()) {
		files, err := filepath.Glob(filepath.Join(m.data(), "member", pattern))
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		sound, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		write := func(text []byte) {
			if err := os.WriteFile(files[0], text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(bytes.Repeat([]byte("x"), len(sound)))
		return func() { write(sound) }
	}
	says := func(what string) {
		t.Helper()
		m = start()
		until(t, "word of "+what, func() bool { return strings.Contains(strings.ToLower(m.Status()), "start") })
		if !strings.Contains(m.Status(), m.data()) {
			t.Errorf("the status names no remedy: %s", m.Status())
		}
		until(t, "an alarm about "+what, func() bool { return alarms.Len() == 1 })
		m.Close()
	}
	restore := spoil("wal/*.wal")
	says("a log that is spoilt")
	restore()
	m = start()
	until(t, "etcd with its log restored", func() bool { return leads(m) && alarms.Len() == 0 })
	m.Close()
	spoil("snap/db")
	says("a database that is spoilt") // its ports stay taken in this process
}

// TestFullDisk: a member that a full disk has stopped asks for a restart when there is space again.
func TestFullDisk(t *testing.T) {
	g := newGroup(t, 1)
	var asked, space, restarted atomic.Bool
	m, err := Start(Config{Name: string(g.peers[0].Name), Peers: g.peers, Dir: g.dirs[0], Trust: g.trust, Tick: 20 * time.Millisecond,
		Log: slog.New(slog.DiscardHandler), Restart: func(error) { restarted.Store(true) },
		HasSpace: func() bool { defer asked.Store(true); return space.Load() }})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	until(t, "etcd", func() bool { return leads(m) })
	m.fail("failed to commit tx: " + (&os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}).Error())
	if until(t, "a look at the disk", asked.Load); restarted.Load() {
		t.Error("it restarts while the disk is full")
	}
	space.Store(true)
	until(t, "the restart", restarted.Load)
}

// TestTaken: another program has a port of etcd's. That says nothing about its data: nobody is told to
// remove it, and it is not given up however often etcd does not start.
func TestTaken(t *testing.T) {
	g := newGroup(t, 1)
	g.peers[0].Port += 10 // TestBroken leaves the others taken
	l, err := net.Listen("tcp", g.peers[0].at(g.peers[0].Port-1))
	if err != nil {
		t.Fatal(err)
	}
	var log listener
	m := &Member{c: Config{Name: string(g.peers[0].Name), Peers: g.peers, Dir: g.dirs[0], Trust: g.trust, Tick: 20 * time.Millisecond, Log: slog.New(slog.NewTextHandler(&log, nil))}, self: g.peers[0]}
	m.ctx, log.told = context.WithCancel(t.Context())
	if err := os.MkdirAll(filepath.Join(m.data(), "member", "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(m.data(), "member", "wal", "0.wal"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range maxTries {
		err = m.start(m.config())
	}
	if !errors.Is(err, errTaken) || m.tries() != 0 {
		t.Errorf("got %v, %d tries count", err, m.tries())
	}
	m.backOff(err) // it does not wait for the next try once it is closed
	if text := log.String(); !strings.Contains(text, "level=WARN") || !strings.Contains(text, "stop the program that uses this port") || strings.Contains(text, m.data()) {
		t.Errorf("the log says %s", text)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if err := m.self.vacant(); err != nil {
		t.Error(err)
	}
}

// listener keeps a log, and calls told when there is something.
type listener struct {
	bytes.Buffer
	told func()
}

func (l *listener) Write(p []byte) (int, error) {
	defer l.told()
	return l.Buffer.Write(p)
}

func leads(m *Member) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.etcd != nil && m.etcd.Server.Leader() != 0
}
