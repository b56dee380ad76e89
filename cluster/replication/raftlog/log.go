package raftlog

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Options for opening a Log.
type Options struct {
	Self membership.Node
	// Send sends a frame to another node, where Log.Receive gets it. It is called by one goroutine and
	// must not block. Frames may be lost, but those that arrive keep their order.
	Send func(to membership.Node, frame []byte)
	// FailoverAfter is the silence after which the replicas replace their leader. Default 5 s.
	FailoverAfter time.Duration
	// LogBytes is how much of its log a group keeps for replicas that are away. Beyond that they need a snapshot.
	// Default 256 MB. For replicas that are catching up the leader keeps up to 16 times as much.
	LogBytes int
	// CacheBytes and MemTables are the pebblestore.Options of this machine's stores. Below their defaults, the log keeps less in
	// memory too.
	CacheBytes int64
	MemTables  int
	// Low reports whether the disk has little space. The logs then keep no more than LogBytes, and replicas take no
	// snapshots. It must not block. nil = there is always enough.
	Low func() bool
	// Short reports whether the disk is close to Low, or beyond. The logs then keep only a sixteenth of LogBytes for replicas that
	// are away. It must not block. nil = never.
	Short func() bool
	// NearlyLow reports whether a Short disk is about to be Low, or beyond. The logs then keep no more for replicas that are catching
	// up than for those that are away. It must not block. nil = never.
	NearlyLow func() bool
	// Crowded reports whether the disk may lack room for the snapshots of all groups at once. Replicas that have an older state then
	// receive them one at a time. It must not block. nil = never.
	Crowded func() bool
	// Failed, if set, is called once if the disk or a state machine has failed. This machine then
	// neither votes nor appends. A damaged state machine stops only its replica: see Status.Stopped.
	// Failed must not wait for Log.Close or Group.Drop.
	Failed func(error)
	// Log gets messages for the operator, and those of raft for debugging. nil discards them.
	Log *slog.Logger
	// FS is the file system, for tests. Default the disk.
	FS pebblestore.FS
}

// Log runs the replicas of all groups on this machine. Safe for concurrent use. done functions and state machines are
// called without a lock, and may call it, except for Close and Group.Drop, which wait for them.
type Log struct {
	o      Options
	opened time.Time
	db     *pebblestore.Journal
	wake   chan struct{} // capacity 1
	broken chan error    // the failure of db, which may be found while mu is held

	// Locked in this order.
	opening sync.Mutex // held while a replica is opened or dropped, or db is closed
	turning sync.Mutex // held during a turn

	mu      sync.Mutex // guards core and the fields below
	core    *core
	clock   clock
	queues  map[*group]*queue // of the open groups
	err     error             // closed or failed
	ended   chan struct{}
	running sync.WaitGroup
	closing sync.Once
	closed  error // result of closing
}

// tick is the unit of the core's time.
const tick = 100 * time.Millisecond

// clock decides when the core's ticks are made. While all groups are idle, the loop sleeps until the next beat, and
// an input first makes the ticks that are due.
type clock struct {
	next    time.Time // when the next tick is due
	planned int       // ticks until the loop wakes; time beyond them does not count, for example in a suspended process
	// phase is how long before a beat of the wall clock the core's beat is due. It is random, or two replicas
	// that stand for election in the same tick would split the vote.
	phase time.Duration
}

func newClock(now time.Time) clock {
	phase := rand.N(tick)
	return clock{next: beat.Next(now, auditEvery*tick).Add(-phase - (auditEvery-1)*tick), phase: phase}
}

// advance makes the planned ticks that are due.
func (k *clock) advance(now time.Time, c *core, o *Options) {
	for ; k.planned > 0 && !now.Before(k.next); k.planned-- {
		c.short = o.Short != nil && o.Short()
		c.nearlyLow = o.NearlyLow != nil && o.NearlyLow()
		c.crowded = o.Crowded != nil && o.Crowded()
		c.tick(o.Low())
		k.next = k.next.Add(tick)
	}
}

// plan returns when the loop must wake.
func (k *clock) plan(now time.Time, c *core) time.Time {
	if missed := now.Sub(k.next) / tick; k.planned == 0 && missed > 0 {
		c.skip(int(missed))
		k.next = k.next.Add(missed * tick)
	}
	k.planned = c.idleTicks()
	if k.planned > 0 {
		return k.next.Add(time.Duration(k.planned-1)*tick + k.phase)
	}
	k.planned = 1
	return k.next
}

var errClosed = errors.New("raftlog: closed")

// Open opens the database of the logs in dir, or creates it.
func Open(dir string, o Options) (*Log, error) {
	if o.FailoverAfter == 0 {
		o.FailoverAfter = 5 * time.Second
	}
	if o.LogBytes == 0 {
		o.LogBytes = 256 << 20
	}
	if o.Low == nil {
		o.Low = func() bool { return false }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	l := &Log{o: o, opened: time.Now(), wake: make(chan struct{}, 1), broken: make(chan error, 1), queues: map[*group]*queue{},
		ended: make(chan struct{}), clock: newClock(time.Now())}
	failed := func(err error) { l.broken <- err }
	db, err := pebblestore.OpenJournal(dir, pebblestore.Options{Log: o.Log, FS: o.FS, SpaceTimeout: o.FailoverAfter,
		CacheBytes: o.CacheBytes, MemTables: o.MemTables}, failed)
	if err != nil {
		return nil, err
	}
	l.db = db
	l.core = newCore(config{
		self: o.Self, failover: int(o.FailoverAfter / tick), logBytes: o.LogBytes, recentLimit: recentLimit(o.CacheBytes), disk: db,
		rand:   rand.New(rand.NewPCG(random(), random())),
		logger: &raft.DefaultLogger{Logger: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug)},
	})
	l.running.Go(l.run)
	return l, nil
}

func (l *Log) uptime() time.Duration { return time.Since(l.opened) }

func random() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// Create makes the first replica of a group, which is its only voter. What m has already becomes the state before the
// first entry. No other machine may have a replica: it would be another group with the same number. If this disk has a
// log of the group, Create is like Join.
func (l *Log) Create(group membership.Node, m StateMachine) (*Group, error) {
	return l.join(group, m, func(fresh uint64) error {
		mark, err := m.Mark()
		if err == nil {
			mark, err = l.core.firstMark(group, mark, fresh)
		}
		if err == nil && mark != nil {
			err = errors.Join(m.Apply(nil, mark), m.Sync())
		}
		return err
	})
}

// Join opens this machine's replica of a group. If its log or state has been lost, or was never there, it is a new
// replica with a new ID. It takes part once its leader has it in Group.SetReplicas.
func (l *Log) Join(group membership.Node, m StateMachine) (*Group, error) {
	return l.join(group, m, func(uint64) error { return nil })
}

// join opens a replica after prepare, which gets the ID that a new replica will have.
func (l *Log) join(id membership.Node, m StateMachine, prepare func(fresh uint64) error) (*Group, error) {
	l.opening.Lock()
	defer l.opening.Unlock()
	if err := l.admits(id); err != nil {
		return nil, err
	}
	fresh := random()
	if err := prepare(fresh); err != nil {
		return nil, wrap(id, err)
	}
	mark, err := m.Mark()
	if err != nil {
		return nil, wrap(id, err)
	}
	var g *group
	if err := protect(func() (err error) { g, err = l.core.load(id, mark, fresh); return err }); err != nil {
		return nil, err
	}
	if len(g.log.writes) > 0 {
		if err := l.db.Write(g.log.writes); err != nil {
			return nil, wrap(id, err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, l.err
	}
	l.core.add(g)
	q := newQueue(newWorker(m, partSize, l.o.Log))
	l.queues[g] = q
	l.running.Go(func() { q.run(l.input, func(err error) { l.failGroup(g, err) }) })
	return &Group{l, g, q}, nil
}

// admits returns an error if this machine's replica of a group cannot be opened now.
func (l *Log) admits(id membership.Node) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, open := l.core.search(id); open && l.err == nil {
		return wrap(id, errors.New("its replica is already open on this machine"))
	}
	return l.err
}

// Rebuild makes this machine's replica the only one of its group, after a permanent loss of quorum. What only the other
// replicas had is lost. A replica that comes back later gets a snapshot. If the replica never belonged to a group,
// Rebuild is like Join.
func (l *Log) Rebuild(group membership.Node, m StateMachine) (*Group, error) {
	return l.join(group, m, func(fresh uint64) error {
		mark, err := m.Mark()
		if err != nil {
			return err
		}
		bodies, mark, err := l.core.rebuild(group, mark, fresh)
		if err != nil || mark == nil {
			return err
		}
		if err := errors.Join(m.Apply(bodies, mark), m.Sync()); err != nil {
			return err
		}
		return l.db.Write([]pebblestore.Change{deletion(group)})
	})
}

// close ends a replica, and deletes its log if drops is set.
func (l *Log) close(g *group, drops bool) {
	l.opening.Lock()
	defer l.opening.Unlock()
	l.turning.Lock() // the replica's last write has ended
	defer l.turning.Unlock()
	l.locked(func() error {
		drops = drops && l.queues[g] != nil
		if l.queues[g] != nil {
			l.endLocked(g)
			l.core.remove(g)
		}
		return nil
	})
	if drops {
		if err := l.db.Write([]pebblestore.Change{deletion(g.id)}); err != nil {
			l.fail(err)
		}
	}
}

// Receive takes a frame that another node has sent with Options.Send. The caller may reuse it.
func (l *Log) Receive(from membership.Node, frame []byte) error {
	if !intact(frame) {
		return fmt.Errorf("raftlog: a frame from node %v has a wrong checksum: check the network and the memory of both machines", from)
	}
	var err error
	l.input(func() error { err = l.core.receive(from, frame); return nil })
	return err
}

// Refused reports that a node refuses connections, which means that its process has ended. After a
// second without a frame from there its groups get other leaders.
func (l *Log) Refused(n membership.Node) {
	l.input(func() error { l.core.refuse(n); return nil })
}

// input changes the core, and wakes the loop.
func (l *Log) input(f func() error) {
	l.locked(func() error {
		l.clock.advance(time.Now(), l.core, &l.o)
		return f()
	})
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// locked calls f with the lock held, unless the log has ended. An error of f ends it.
func (l *Log) locked(f func() error) {
	l.mu.Lock()
	err := l.err
	if err == nil {
		if err = protect(f); err != nil {
			defer l.fail(err)
		}
	}
	l.mu.Unlock()
}

// protect returns a panic as an error. Raft panics if its storage fails or an invariant is broken.
func protect(f func() error) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case error:
			err = fmt.Errorf("raftlog: %w", r)
		default:
			err = fmt.Errorf("raftlog: %v", r)
		}
	}()
	return f()
}

// run is the loop that serves all groups.
func (l *Log) run() {
	t := time.NewTimer(tick)
	defer t.Stop()
	for armed := (time.Time{}); ; {
		l.locked(func() error {
			if at := l.clock.plan(time.Now(), l.core); !at.Equal(armed) {
				armed = at
				t.Reset(time.Until(at))
			}
			return nil
		})
		select {
		case <-l.ended:
			return
		case <-t.C:
			armed = time.Time{}
			l.locked(func() error { l.clock.advance(time.Now(), l.core, &l.o); return nil })
		case err := <-l.broken:
			l.fail(err)
		case <-l.wake:
		}
		if l.turn() { // the next one follows at once, but after the ticks that are due
			l.input(func() error { return nil })
		}
	}
}

// turn executes one turn of the core. It reports whether there was something to do.
func (l *Log) turn() (busy bool) {
	l.turning.Lock()
	defer l.turning.Unlock()
	var out output
	var live int64
	l.locked(func() error {
		l.core.uptime = l.uptime()
		out = l.core.turn()
		busy = len(out.frames)+len(out.jobs)+len(out.writes)+len(l.core.after) > 0
		l.dispatchLocked(out.jobs)
		live = l.core.shortLogBytes()
		return nil
	})
	for _, f := range out.frames {
		seal(f.data)
		l.o.Send(f.to, f.data)
	}
	if len(out.writes) > 0 {
		if err := l.db.Write(out.writes); err != nil {
			l.fail(err)
			return false
		}
		if live > 0 && slices.ContainsFunc(out.writes, func(c pebblestore.Change) bool { return c.Below != nil }) {
			l.db.Reclaim(live + live/2) // otherwise hundreds of MB of deleted entries stay
		}
	}
	if busy {
		l.locked(func() error { l.core.written(); return nil })
	}
	return busy
}

func (l *Log) dispatchLocked(jobs []job) {
	for _, j := range jobs {
		if q := l.queues[j.g]; q != nil {
			q.add(j)
		}
	}
}

// fail ends the work of this machine: it neither votes nor appends any more.
func (l *Log) fail(err error) {
	if l.stop(err) && l.o.Failed != nil {
		l.o.Failed(err)
	}
}

// failGroup handles the error of a state machine. Damage ends only its replica, and anything else the log.
func (l *Log) failGroup(g *group, err error) {
	if !pebblestore.IsDamage(err) {
		l.fail(err)
		return
	}
	l.locked(func() error {
		if l.queues[g] != nil {
			l.endLocked(g)
			l.core.remove(g)
			g.audit.stopped = true
		}
		return nil
	})
}

// Scrub verifies the checksums of the database of the logs, see pebblestore.Journal.Scrub.
func (l *Log) Scrub(ctx context.Context, pause func(bytes int64)) error {
	return l.db.Scrub(ctx, pause)
}

// stop answers all proposals and ends the loop. It reports whether this was the first call.
func (l *Log) stop(err error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return false
	}
	l.err = err
	for g := range l.queues {
		l.endLocked(g)
	}
	close(l.ended)
	return true
}

// endLocked answers the proposals of a group and ends its worker.
func (l *Log) endLocked(g *group) {
	g.resign()
	l.dispatchLocked(l.core.out.jobs)
	l.core.out.jobs = nil
	l.queues[g].close()
	delete(l.queues, g)
}

// Close answers all proposals and closes the database. It returns the error of a log that has failed.
// Further calls do the same.
func (l *Log) Close() error {
	l.stop(errClosed)
	l.running.Wait()
	l.closing.Do(func() {
		l.opening.Lock()
		defer l.opening.Unlock()
		if err := l.db.Close(); l.err == errClosed {
			l.closed = err
		} else {
			l.closed = l.err
		}
	})
	return l.closed
}
