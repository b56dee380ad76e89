package raftlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// list is a state machine that keeps the bodies in memory.
type list struct {
	mu     sync.Mutex
	bodies []string
	mark   []byte
	leads  chan bool
	failed error
}

func newList() *list { return &list{leads: make(chan bool, 100)} }

func (s *list) Apply(bodies [][]byte, mark []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range bodies {
		s.bodies = append(s.bodies, string(b))
	}
	s.mark = mark
	return s.failed
}

func (s *list) Mark() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mark, nil
}

func (s *list) Sync() error { return nil }

type saved struct {
	Mark   []byte
	Bodies []string
}

func (s *list) Snapshot() (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := json.Marshal(saved{s.mark, s.bodies})
	return io.NopCloser(bytes.NewReader(b)), err
}

func (s *list) Restore(r io.Reader) error {
	var x saved
	if err := json.NewDecoder(r).Decode(&x); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mark, s.bodies = x.Mark, x.Bodies
	return nil
}

func (s *list) Lead(leads bool) { s.leads <- leads }

// cluster is three machines in this process, with real disks.
type cluster struct {
	logs   [3]atomic.Pointer[Log]
	groups [3]*Group
	states [3]*list
	frames atomic.Int64 // sent by all
	failed chan error
	open   func(i int) *Log
	// sending, if set, is called by the loop of a machine, and reports whether its frame arrives.
	sending atomic.Pointer[func(from membership.Node) bool]
}

// newCluster makes three replicas of the group of node 1, which leads it.
func newCluster(t testing.TB, machine func(int) StateMachine) *cluster {
	t.Helper()
	c := &cluster{failed: make(chan error, 3)}
	var copies []Replica
	dirs := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
	c.open = func(i int) *Log {
		self := membership.Node(i + 1)
		send := func(to membership.Node, frame []byte) {
			c.frames.Add(1)
			if f := c.sending.Load(); f != nil && !(*f)(self) {
				return
			}
			if other := c.logs[to-1].Load(); other != nil {
				if err := other.Receive(self, frame); err != nil {
					t.Error(err)
				}
			}
		}
		l, err := Open(dirs[i], Options{Self: self, Send: send, Failed: func(err error) { c.failed <- err }})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		c.logs[i].Store(l)
		return l
	}
	for i := range c.logs {
		l := c.open(i)
		join := l.Join
		if i == 0 {
			join = l.Create
		}
		var err error
		if c.groups[i], err = join(1, machine(i)); err != nil {
			t.Fatal(err)
		}
		copies = append(copies, c.groups[i].Status().Self)
	}
	c.groups[0].SetReplicas(copies)
	return c
}

// leader waits until a replica may begin an incarnation.
func (c *cluster) leader(t *testing.T) int {
	t.Helper()
	end := time.After(time.Minute)
	for {
		select {
		case leads := <-c.states[0].leads:
			if leads {
				return 0
			}
		case leads := <-c.states[1].leads:
			if leads {
				return 1
			}
		case leads := <-c.states[2].leads:
			if leads {
				return 2
			}
		case <-end:
			t.Fatal("no copy leads after a minute")
		}
	}
}

func begin(t testing.TB, g *Group) *Incarnation {
	t.Helper()
	begun := make(chan *Incarnation, 1)
	g.Begin(7, func(r *Incarnation, err error) {
		if err != nil {
			t.Error(err)
		}
		begun <- r
	})
	return <-begun
}

func propose(r *Incarnation, body string) error {
	done := make(chan error, 1)
	r.Propose([]byte(body), func(err error) { done <- err })
	return <-done
}

func sendNowhere(membership.Node, []byte) {}

// alone starts a machine with the first replica of group 1.
func alone(t testing.TB, dir string, failed func(error)) (*Log, *Group, *list) {
	t.Helper()
	l, err := Open(dir, Options{Self: 1, Send: sendNowhere, Failed: failed})
	if err != nil {
		t.Fatal(err)
	}
	m := newList()
	g, err := l.Create(1, m)
	if err != nil {
		t.Fatal(err)
	}
	return l, g, m
}

// await lets time pass until f is true.
func await(t *testing.T, what string, f func() bool) {
	t.Helper()
	for range 1000 {
		if f() {
			return
		}
		timetest.Sleep(tick)
	}
	t.Fatalf("%s: not after %v", what, 1000*tick)
}

// lists returns a cluster of lists after its first incarnation has begun and all replicas are current.
func lists(t *testing.T) (*cluster, *Incarnation) {
	t.Helper()
	states := [3]*list{newList(), newList(), newList()}
	c := newCluster(t, func(i int) StateMachine { return states[i] })
	c.states = states
	if c.leader(t) != 0 {
		t.Fatal("the first copy does not lead")
	}
	r := begin(t, c.groups[0])
	if r.Number() != 8 {
		t.Errorf("incarnation %d", r.Number())
	}
	await(t, "three copies", func() bool { return complete(c.groups[0].Status()) })
	return c, r
}

// TestLog shows the life of a group: proposals, a planned change of the leader, the loss of another one.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := lists(t)
		for i := range 100 {
			if err := propose(r, fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		c.groups[0].Transfer(2)
		if c.leader(t) != 1 {
			t.Error("the leadership has not moved")
		}
		if err := propose(r, "late"); !errors.Is(err, ErrRefused) {
			t.Errorf("a proposal of an ended run: %v", err)
		}
		second := begin(t, c.groups[1])
		if err := propose(second, "100"); err != nil || second.Number() != 9 {
			t.Errorf("run %d: %v", second.Number(), err)
		}
		if err := c.logs[1].Swap(nil).Close(); err != nil {
			t.Error(err)
		}
		if err := propose(second, "closed"); !errors.Is(err, ErrRefused) {
			t.Errorf("a proposal after Close: %v", err)
		}
		c.logs[0].Load().Refused(2)
		c.logs[2].Load().Refused(2)
		leader := c.leader(t)
		third := begin(t, c.groups[leader])
		if err := propose(third, "101"); err != nil {
			t.Error(err)
		}
		for i, got := range c.states[leader].bodies {
			if got != fmt.Sprint(i) {
				t.Fatalf("body %d is %s", i, got)
			}
		}
		if n := len(c.states[leader].bodies); n != 102 {
			t.Errorf("%d bodies", n)
		}
	})
}

// TestLog_Reopened: a machine that is started again goes on with the same replica. Opening it twice at a time is
// refused, and harms nothing.
func TestLog_Reopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := lists(t)
		if err := propose(r, "0"); err != nil {
			t.Error(err)
		}
		before := c.groups[0].Status().Self
		if _, err := c.logs[0].Load().Join(1, newList()); err == nil {
			t.Error("the group was opened twice")
		}
		if err := c.logs[0].Load().Close(); err != nil {
			t.Error(err)
		}
		var err error
		if c.groups[0], err = c.open(0).Create(1, c.states[0]); err != nil {
			t.Fatal(err)
		}
		if after := c.groups[0].Status().Self; after != before {
			t.Errorf("copy %v was %v before", after, before)
		}
		if err := propose(begin(t, c.groups[c.leader(t)]), "1"); err != nil {
			t.Error(err)
		}
	})
}

// TestGroup_Drop: a replica that was dropped is a new one when it joins again.
func TestGroup_Drop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := lists(t)
		all := []Replica{c.groups[0].Status().Self, c.groups[1].Status().Self, c.groups[2].Status().Self}
		c.groups[0].SetReplicas(all[:2])
		await(t, "two copies", func() bool { return len(c.groups[0].Status().Replicas) == 2 })
		c.groups[2].Drop()
		g, err := c.logs[2].Load().Join(1, newList())
		if err != nil {
			t.Fatal(err)
		}
		fresh := g.Status().Self
		if fresh == all[2] {
			t.Errorf("it is %v again", fresh)
		}
		c.groups[0].SetReplicas(append(all[:2], fresh))
		await(t, "three copies", func() bool { return complete(c.groups[0].Status()) })
		c.groups[0].Drop()
		if err := propose(r, "dropped"); err != ErrRefused {
			t.Errorf("a proposal after Drop: %v", err)
		}
	})
}

// TestLog_Failure: a machine with a state machine that fails reports it once. It gives no other answer than that the
// result is unknown, and the other replicas go on.
func TestLog_Failure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := lists(t)
		broken := errors.New("the disk is broken")
		c.states[0].mu.Lock()
		c.states[0].failed = broken
		c.states[0].mu.Unlock()
		if err := propose(r, "0"); err == nil {
			t.Error("a proposal succeeds that was not applied")
		}
		if err := <-c.failed; !errors.Is(err, broken) {
			t.Errorf("the failure is %v", err)
		}
		if err := propose(r, "1"); !errors.Is(err, ErrRefused) {
			t.Errorf("a proposal after the failure: %v", err)
		}
		if err := c.logs[0].Load().Close(); !errors.Is(err, broken) {
			t.Errorf("Close returns %v", err)
		}
		c.leader(t)
	})
}

// TestLog_Damaged: a damaged table, which is found while the log is read with the lock held, ends the work of
// this machine and does not block it.
func TestLog_Damaged(t *testing.T) {
	dir, failed := t.TempDir(), make(chan error, 1)
	l, g, m := alone(t, dir, func(err error) { failed <- err })
	<-m.leads
	r := begin(t, g)
	for range 3 * maxRecent / maxEntry {
		if err := propose(r, strings.Repeat("x", maxEntry)); err != nil {
			t.Fatal(err)
		}
	}
	tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, name := range tables {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(make([]byte, 4<<20), 0); err != nil {
			t.Error(err)
		}
		f.Close()
	}
	l.locked(func() error {
		_, err := g.g.log.Entries(2, 5, maxEntry)
		return err
	})
	if err := <-failed; err == nil || len(tables) == 0 {
		t.Errorf("%d tables are damaged, the failure is %v", len(tables), err)
	}
	if err := l.Close(); err == nil {
		t.Error("Close reports success")
	}
}

// discard is a state machine without a state.
type discard struct{ *list }

func (d discard) Apply(_ [][]byte, mark []byte) error { return d.list.Apply(nil, mark) }

// BenchmarkCommit shows what it costs that three replicas have an entry in stable storage: with one disk for all of
// them, and without a network.
func BenchmarkCommit(b *testing.B) {
	for _, operations := range []int{1, 20, 500} {
		b.Run(fmt.Sprint(operations), func(b *testing.B) {
			first := newList()
			c := newCluster(b, func(i int) StateMachine {
				if i == 0 {
					return discard{first}
				}
				return discard{newList()}
			})
			<-first.leads
			r := begin(b, c.groups[0])
			for !complete(c.groups[0].Status()) {
				<-time.After(tick)
			}
			body := strings.Repeat("x", 200*operations)
			before := processorTime()
			for b.Loop() {
				if err := propose(r, body); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(processorTime()-before)/float64(b.N)/1e3, "cpu-µs/op")
		})
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// TestGroup_DropAndJoin: the log is deleted when Drop returns. The next replica neither finds it nor loses its own.
func TestGroup_DropAndJoin(t *testing.T) {
	dir := t.TempDir()
	l, g, m := alone(t, dir, nil)
	var err error
	for range 20 {
		before := g.Status().Self
		g.Drop()
		if g, err = l.Join(1, m); err != nil {
			t.Fatal(err)
		}
		if after := g.Status().Self; after == before {
			t.Fatalf("copy %v is there again", after)
		}
	}
	last := g.Status().Self
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if l, err = Open(dir, Options{Self: 1, Send: sendNowhere}); err != nil {
		t.Fatal(err)
	}
	if g, err = l.Join(1, m); err != nil {
		t.Fatal(err)
	}
	if got := g.Status().Self; got != last {
		t.Errorf("copy %v was %v before", got, last)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	for _, open := range []func(membership.Node, StateMachine) (*Group, error){l.Create, l.Join} {
		if _, err := open(1, m); err != errClosed {
			t.Errorf("after Close: %v", err)
		}
	}
}

// TestPropose_Memory: a quiet group does not hold the bodies of its last proposals.
func TestPropose_Memory(t *testing.T) {
	l, g, m := alone(t, t.TempDir(), nil)
	defer l.Close()
	<-m.leads
	r := begin(t, g)
	var bodies []weak.Pointer[byte]
	var pending sync.WaitGroup
	for range 100 {
		body := make([]byte, 1000)
		bodies = append(bodies, weak.Make(&body[0]))
		pending.Add(1)
		r.Propose(body, func(error) { pending.Done() })
	}
	pending.Wait()
	if err := propose(r, "last"); err != nil {
		t.Error(err)
	}
	runtime.GC()
	held := 0
	for _, p := range bodies {
		if p.Value() != nil {
			held++
		}
	}
	if held > 0 {
		t.Errorf("%d of %d bodies are held", held, len(bodies))
	}
}

// TestClose_Answers: each proposal is answered once, also those that are made while the log is closed.
func TestClose_Answers(t *testing.T) {
	for range longtest.Pick(2, 10) {
		l, g, m := alone(t, t.TempDir(), nil)
		<-m.leads
		r := begin(t, g)
		var answers [4][1000]atomic.Int32
		var callers, pending sync.WaitGroup
		for c := range answers {
			callers.Go(func() {
				for i := range answers[c] {
					pending.Add(1)
					r.Propose([]byte("x"), func(error) {
						answers[c][i].Add(1)
						pending.Done()
					})
					if c == 0 && i == 500 {
						go l.Close()
					}
				}
			})
		}
		callers.Wait()
		pending.Wait()
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		for c := range answers {
			for i := range answers[c] {
				if n := answers[c][i].Load(); n != 1 {
					t.Fatalf("proposal %d has %d answers", i, n)
				}
			}
		}
	}
}

// TestRebuild: a replica with a state older than its log, as after a power failure, restarts its group with all that
// the log has.
func TestRebuild(t *testing.T) {
	dir := t.TempDir()
	l, g, m := alone(t, dir, nil)
	<-m.leads
	r := begin(t, g)
	if err := propose(r, "a"); err != nil {
		t.Fatal(err)
	}
	old := newList()
	old.bodies, old.mark = []string{"a"}, m.mark
	if err := errors.Join(propose(r, "b"), propose(r, "c"), l.Close()); err != nil {
		t.Fatal(err)
	}
	l, err := Open(dir, Options{Self: 1, Send: sendNowhere})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if g, err = l.Rebuild(1, old); err != nil {
		t.Fatal(err)
	}
	<-old.leads
	if err := propose(begin(t, g), "d"); err != nil {
		t.Error(err)
	}
	if got := strings.Join(old.bodies, ""); got != "abcd" {
		t.Errorf("got %s, want abcd", got)
	}
}

// TestLog_Idle: an idle group exchanges frames twice a second, commits without a delay, and replaces a silent leader
// within the failover timeout and one round of elections.
func TestLog_Idle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		states := [3]*list{newList(), newList(), newList()}
		c := newCluster(t, func(i int) StateMachine { return states[i] })
		c.states = states
		run := begin(t, c.groups[c.leader(t)])
		<-time.After(20 * time.Second)
		before := c.frames.Load()
		<-time.After(10 * time.Second)
		// In each beat: six audits, two heartbeats and their responses.
		if n := c.frames.Load() - before; n > 21*10 {
			t.Errorf("%d frames in ten idle seconds", n)
		}
		for _, r := range c.groups[0].Status().Replicas {
			if !r.Active || !r.Current {
				t.Errorf("replica of an idle group: %+v", r)
			}
		}
		began := time.Now()
		if err := propose(run, "a"); err != nil || time.Since(began) > 0 {
			t.Fatalf("a commit took %v: %v", time.Since(began), err)
		}
		<-time.After(5 * time.Second)
		c.logs[0].Swap(nil).Close()
		began = time.Now()
		c.leader(t)
		if d := time.Since(began); d < 4300*time.Millisecond || d > 5700*time.Millisecond {
			t.Errorf("another replica leads after %v", d)
		}
	})
}

// TestClock_Stall: the time for which a process was suspended does not count, and its beats return to the wall clock's.
func TestClock_Stall(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 123, time.UTC)
	c, k := newCore(config{}), newClock(now)
	wake := func(late time.Duration) {
		if at := k.plan(now, c); at.After(now) {
			now = at
		}
		now = now.Add(late)
		k.advance(now, c, &Options{Low: func() bool { return false }})
	}
	for late := time.Duration(0); late < 10*time.Second; late += 730 * time.Millisecond {
		before := c.now
		if wake(late); c.now-before > auditEvery {
			t.Errorf("%d ticks after a stall of %v", c.now-before, late)
		}
		for range 3 {
			wake(0)
		}
		if !c.beat || !now.Equal(now.Truncate(auditEvery*tick)) {
			t.Errorf("after a stall of %v the loop wakes at %v; beat: %v", late, now, c.beat)
		}
	}
}
