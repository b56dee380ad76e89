package member

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Config describes the member that this node runs.
type Config struct {
	Name  string // nodename; no member runs while it is not among the peers
	Peers []Peer // all nodes that run a member, equal on all nodes
	Dir   string // where its data lies
	Trust *Trust
	// Confirm, if set, reads the peers from etcd. This node joins only if they are the ones that it knows, since it
	// removes all other members.
	Confirm func(context.Context, clientv3.KV) ([]Peer, error)
	// Tick is the leader's heartbeat interval. Five missed heartbeats start an election, so a short
	// Tick makes the leader flap when the disks are busy.
	Tick   time.Duration
	Log    *slog.Logger
	Alarms *alarm.List // nil = none
	// Restart, if set, is called once if etcd has stopped on data that is damaged or rolled back, while the other members
	// work. etcd cannot start twice in a process then; the next process sets the data aside and joins. It must not wait
	// for Close.
	Restart func(cause error)
	// HasSpace, if set, reports whether the disk has enough free space. If a full disk has stopped etcd, Restart is called
	// once it has.
	HasSpace func() bool
}

// Member runs a member of etcd, and restarts or rejoins it when needed. Safe for concurrent use.
type Member struct {
	c        Config
	self     Peer        // owned by run
	tls      *tls.Config // as client
	ctx      context.Context
	cancel   context.CancelFunc
	done     chan struct{}
	rebuilds chan *rebuildRequest
	gone     chan struct{} // closed when etcd cannot continue in this process

	mu     sync.Mutex
	latest []Peer  // of SetPeers; nil = Config.Peers
	etcd   *server // nil = not running
	ends   bool    // it is being closed
	status string
	failed string
}

// rebuildRequest asks for a start from this node's data alone.
type rebuildRequest struct{ done chan error }

// Timeouts of a member.
const (
	leaderless = 5 * time.Second  // without a leader, before the member asks whether the other nodes have one
	closing    = 30 * time.Second // for closing etcd
	exiting    = 3 * time.Second  // the same at the end of the process; a container has ten seconds in all
	handover   = 2 * time.Second  // for a leader to find a successor, which may have been stopped too
)

// Start starts the member and returns immediately. Status reports its progress.
func Start(c Config) (*Member, error) {
	if c.Trust.CAFile == "" {
		return nil, errors.New("etcd: without cluster.etcd.cafile, a certificate from any system CA would be accepted")
	}
	client, err := c.Trust.Client()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	m := &Member{c: c, tls: client,
		done: make(chan struct{}), rebuilds: make(chan *rebuildRequest), gone: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	go m.run()
	return m, nil
}

// Status returns why the member does not serve; empty = it serves.
func (m *Member) Status() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failed != "" {
		return m.fatal()
	}
	return m.status
}

// fatal returns why etcd has stopped. m.mu is held.
func (m *Member) fatal() string {
	if m.logTruncated() {
		return "etcd on this node has stopped: its data was rolled back, for example by restoring a backup. Restart the broker to fetch the data from the other nodes"
	}
	return fmt.Sprintf("etcd on this node has stopped: %s. Restart the broker; if that does not help, remove %s while the other nodes are running", m.failed, m.data())
}

// logTruncated reports whether etcd has stopped because its log lacks entries that this member has
// acknowledged. It would stop again after each start. m.mu is held.
func (m *Member) logTruncated() bool {
	return strings.Contains(m.failed, "Was the raft log corrupted, truncated, or lost?")
}

// setStatus sets the status and logs it if it has changed.
func (m *Member) setStatus(status string) { m.setStatusAt(slog.LevelInfo, status) }

func (m *Member) setStatusAt(level slog.Level, status string) {
	m.mu.Lock()
	changed := status != m.status
	m.status = status
	m.mu.Unlock()
	if changed && status != "" {
		m.c.Log.Log(m.ctx, level, "etcd on this node: "+status)
	} else if changed {
		m.c.Log.Info("etcd on this node is serving")
	}
}

// fail notes that etcd cannot continue in this process.
func (m *Member) fail(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failed == "" {
		m.failed = text
		close(m.gone)
		m.c.Alarms.Raise(alarm.EtcdMemberDown, "", m.fatal())
		m.c.Log.Error("etcd on this node has stopped; the broker continues", "err", text)
	}
}

// runs notes that etcd runs, though it may lack a quorum.
func (m *Member) runs() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failed == "" {
		m.c.Alarms.Clear(alarm.EtcdMemberDown, "")
	}
}

func (m *Member) broken() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.failed != ""
}

func (m *Member) ending() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ends
}

func (m *Member) data() string { return filepath.Join(m.c.Dir, "data") }

// hasData reports whether etcd has ever run here.
func (m *Member) hasData() bool {
	logs, _ := filepath.Glob(filepath.Join(m.data(), "member", "wal", "*.wal"))
	return len(logs) > 0
}

// run keeps the member running until Close.
func (m *Member) run() {
	defer close(m.done)
	var now *rebuildRequest // to be carried out by the next start
	var unusable bool       // the data, so that etcd has stopped
	for !m.broken() && m.awaitListed() {
		c, err := m.prepare()
		if errors.Is(err, errPeersChanged) {
			continue
		}
		if err == nil {
			c.ForceNewCluster = now != nil
			hadData := m.hasData()
			err = m.start(c)
			unusable = hadData && m.broken()
		}
		if now != nil {
			now.done <- err
			now = nil
		}
		if err != nil {
			m.backOff(err)
			continue
		}
		var stale bool
		stale, now = m.supervise()
		m.mu.Lock()
		logTruncated := m.logTruncated()
		m.mu.Unlock()
		if logTruncated {
			m.count(maxTries)
			unusable = true
		}
		m.stop()
		if stale {
			m.setAside("the other nodes have a cluster without this node's member")
		}
	}
	if now != nil {
		now.done <- errors.New("etcd: " + m.Status())
	}
	switch {
	case m.c.Restart == nil:
	case m.diskWasFull():
		m.restartWithSpace()
	case unusable:
		m.requestRestart()
	}
}

// diskWasFull reports whether etcd has stopped for lack of disk space. Only the text of its error is available.
func (m *Member) diskWasFull() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Contains(m.failed, syscall.ENOSPC.Error())
}

// restartWithSpace calls Config.Restart as soon as the disk has space again.
func (m *Member) restartWithSpace() {
	for ; m.ctx.Err() == nil; retry.Sleep(m.ctx, 2*time.Second) {
		if m.c.HasSpace != nil && m.c.HasSpace() {
			m.c.Restart(errors.New("etcd on this node stopped while the disk was full"))
			return
		}
	}
}

// requestRestart calls Config.Restart as soon as the next process would replace the data, so that restarts cannot loop.
func (m *Member) requestRestart() {
	for ; m.ctx.Err() == nil && m.tries() >= maxTries; retry.Sleep(m.ctx, 2*time.Second) {
		if m.outdated(0) {
			m.c.Restart(errors.New(m.Status()))
			return
		}
	}
}

// backOff reports that etcd does not start, and waits before the next try.
func (m *Member) backOff(err error) {
	if m.ctx.Err() != nil || m.broken() {
		return
	}
	text := "cannot start: " + err.Error()
	if m.hasData() && !errors.Is(err, errTaken) {
		text += fmt.Sprintf("; if this persists, remove %s while the other nodes are running", m.data())
	}
	m.setStatusAt(slog.LevelWarn, text)
	m.c.Alarms.Raise(alarm.EtcdMemberDown, "", "it "+text)
	retry.Sleep(m.ctx, 2*time.Second)
}

// Leaderless reports whether the member runs and knows of no leader, so that no request can succeed.
func (m *Member) Leaderless() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.etcd != nil && m.etcd.Server.Leader() == 0
}

// stopTimeout returns how long stop waits for etcd.
func (m *Member) stopTimeout() time.Duration {
	switch {
	case m.broken(): // etcd rarely ends then, and its ports and files are not needed again
		return handover
	case m.ctx.Err() != nil:
		return exiting
	}
	return closing
}

// stop closes etcd, and gives up after a timeout. etcd may hang while it requests the versions of
// members with vanished addresses. Its ports and files then stay in use. At the end of the process
// that does no harm: all that etcd has acknowledged is on disk.
func (m *Member) stop() {
	m.mu.Lock()
	e := m.etcd
	m.etcd, m.ends = nil, true
	m.mu.Unlock()
	patience := m.stopTimeout()
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.close()
	}()
	select {
	case <-done:
	case <-time.After(patience):
		if m.ctx.Err() == nil {
			m.fail("it does not shut down")
		}
	}
}

// supervise watches a running member until Close, until etcd ends, or until a restart is due. stale is set if the
// cluster continues without this member.
func (m *Member) supervise() (stale bool, o *rebuildRequest) {
	m.mu.Lock()
	s := m.etcd.Server
	m.mu.Unlock()
	alone, served := time.Now(), false
	for !m.broken() {
		select {
		case <-m.ctx.Done():
			return false, nil
		case o := <-m.rebuilds:
			return false, o
		case <-s.StopNotify():
			stale = m.outdated(uint64(s.MemberID()))
			if !stale {
				m.setStatus("has stopped and is restarting")
				retry.Sleep(m.ctx, 2*time.Second)
			}
			return stale, nil
		case <-beat.After(500 * time.Millisecond):
			m.runs()
		}
		if s.Leader() != 0 && !served {
			served = true
			m.count(0)
		}
		switch {
		case s.Leader() == 0:
			if time.Since(alone) > leaderless {
				m.setStatus("cannot reach a quorum of the etcd members")
				if m.outdated(uint64(s.MemberID())) {
					return true, nil
				}
			}
			continue
		case s.IsLearner():
			m.setStatus("is catching up with the other members")
			m.promote(uint64(s.MemberID()))
		default:
			m.updateAddress(s)
			m.setStatus("")
		}
		alone = time.Now()
	}
	return false, nil
}

// Close ends the member. The other members continue if they have a quorum.
func (m *Member) Close() {
	m.cancel()
	<-m.done
}
