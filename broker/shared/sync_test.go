package shared

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/retry"
)

// network is a simulated cluster.
type network struct {
	t       testing.TB
	dir     string
	latency time.Duration // the longest of a message

	onSwap     atomic.Pointer[swapFunc]
	dropPushes atomic.Bool // they are confirmed all the same

	mu     sync.Mutex
	nodes  map[string]*node
	faults map[[2]string]error // of calls from one node to another
	head   string
	bytes  int // of all answers
}

var (
	errCut    = errors.New("no link")
	errSilent = errors.New("calls hang")
)

type node struct {
	*Collection
	net    *network
	name   string
	sync   *Sync
	report error // guarded by network.mu
}

func simulate(t *testing.T, names string, f func(t *testing.T, n *network)) {
	synctest.Test(t, func(t *testing.T) { f(t, newNetwork(t, names)) })
}

// newNetwork starts a node for each letter.
func newNetwork(t testing.TB, names string) *network {
	n := &network{t: t, dir: t.TempDir(), nodes: map[string]*node{}, faults: map[[2]string]error{}}
	t.Cleanup(func() {
		for _, x := range n.nodes {
			x.sync.Close()
		}
	})
	for name := range strings.SplitSeq(names, "") {
		n.start(name, name, New())
	}
	return n
}

// start runs a replica as a node, in place of the one with that name.
func (n *network) start(name, member string, r *Replica) *node {
	x := &node{Collection: r.Collection("c"), net: n, name: name}
	x.sync = r.Join(SyncConfig{Network: x, Register: x, Name: name, Log: slog.New(slog.DiscardHandler), Member: member,
		SetAside: func(save func(string) error) error { return save(filepath.Join(n.dir, "aside")) },
		Report: func(err error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			x.report = err
		}})
	n.mu.Lock()
	old := n.nodes[name]
	n.nodes[name] = x
	n.mu.Unlock()
	if old != nil {
		old.sync.Close()
	}
	x.sync.Start()
	return x
}

// backup returns a replica with the present records of a node.
func (n *network) backup(name string) *Replica {
	path := filepath.Join(n.t.TempDir(), "backup")
	must(n.t, n.nodes[name].replica.Backup(path))
	return open(n.t, path)
}

// isolate makes all calls from and to a node fail with err; nil ends that.
func (n *network) isolate(name string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other := range n.nodes {
		n.faults[[2]string{name, other}], n.faults[[2]string{other, name}] = err, err
	}
	delete(n.faults, [2]string{name, name})
}

func (n *network) expectAll(want string) {
	n.t.Helper()
	<-time.After(2 * idlePullInterval)
	synctest.Wait()
	for _, x := range n.nodes {
		if got := content(x.Collection); got != want {
			n.t.Fatalf("node %s has %q, want %q", x.name, got, want)
		}
	}
}

func (x *node) Others() (names []string, ok bool) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	for name := range x.net.nodes {
		if name != x.name {
			names = append(names, name)
		}
	}
	return names, true
}

type writerFunc func([]byte) error

func (f writerFunc) Write(b []byte) (int, error) { return len(b), f(b) }

func (x *node) Call(ctx context.Context, member string, request []byte, each func([]byte) error) error {
	n := x.net
	if err := x.travel(ctx, member); err != nil || n.dropPushes.Load() && request[0] == requestPush {
		return err
	}
	return n.node(member).sync.Serve(ctx, x.name, request, writerFunc(func(part []byte) error {
		if err := x.travel(ctx, member); err != nil {
			return err
		}
		n.mu.Lock()
		n.bytes += len(part)
		n.mu.Unlock()
		return each(part)
	}))
}

// etcd is the name of the register in network.faults.
const etcd = "etcd"

// travel delays a message, and returns the fault that it meets.
func (x *node) travel(ctx context.Context, to string) error {
	n := x.net
	if n.latency > 0 {
		retry.Sleep(ctx, rand.N(n.latency))
	}
	n.mu.Lock()
	err := n.faults[[2]string{x.name, to}]
	if n.nodes[x.name] != x {
		err = errClosed
	}
	n.mu.Unlock()
	if errors.Is(err, errSilent) {
		<-ctx.Done()
	}
	return cmp.Or(ctx.Err(), err)
}

func (x *node) Head(ctx context.Context) (string, error) { return x.swap(ctx, "", "") }

func (x *node) SwapHead(ctx context.Context, old, next string) (string, error) {
	if f := x.net.onSwap.Load(); f != nil {
		return (*f)(ctx, x, old, next)
	}
	return x.swap(ctx, old, next)
}

func (x *node) swap(ctx context.Context, old, next string) (string, error) {
	if err := x.travel(ctx, etcd); err != nil {
		return "", err
	}
	x.net.mu.Lock()
	if x.net.head == old {
		x.net.head = next
	}
	now := x.net.head
	x.net.mu.Unlock()
	return now, x.travel(ctx, etcd)
}

type swapFunc func(ctx context.Context, x *node, old, next string) (string, error)

func (n *network) interceptSwaps(f swapFunc) { n.onSwap.Store(&f) }

func (n *network) setHead(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.head = text
}

func (n *network) cut(a, b string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[[2]string{a, b}], n.faults[[2]string{b, a}] = err, err
}

func (n *network) node(name string) *node {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nodes[name]
}

func fails(t *testing.T, c *Collection, want error, words ...string) {
	t.Helper()
	if _, err := try(c, words...); !errors.Is(err, want) {
		t.Fatalf("%v: got the error %v, want %v", words, err, want)
	}
}

func TestSync_UpdateReturnsAfterAllHaveApplied(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		var seen []Change
		n.nodes["c"].Watch(t.Context(), func(e Event) { seen = slices.AppendSeq(seen, e.Changes) })
		if r := apply(t, n.nodes["a"].Collection, "x=1", "y=1"); r.Note() != "" {
			t.Error(r.Note())
		}
		expect(t, n.nodes["b"].Collection, "x=1 y=1")
		if len(seen) != 2 {
			t.Errorf("the watcher has seen %v", seen)
		}
	})
}

func TestSync_NodeAway(t *testing.T) {
	for _, fault := range []error{errCut, errSilent} {
		simulate(t, "abc", func(t *testing.T, n *network) {
			a, c := n.nodes["a"], n.nodes["c"]
			apply(t, a.Collection, "ann=1", "bob=1")
			n.isolate("c", fault)
			if r := apply(t, a.Collection, "-bob"); !slices.Equal(r.Unreached, []string{"c"}) {
				t.Errorf("%v: not reached: %v", fault, r.Unreached)
			}
			if _, err := try(c.Collection, "eve=1"); !errors.Is(err, ErrNoQuorum) {
				t.Errorf("%v: a change without a quorum: %v", fault, err)
			}
			if err := c.sync.CatchUp(t.Context()); !errors.Is(err, ErrNoQuorum) {
				t.Errorf("%v: catching up alone: %v", fault, err)
			}
			<-time.After(2 * answerWait)
			synctest.Wait()
			if expect(t, c.Collection, "ann=1 bob=1"); c.report == nil || a.report != nil {
				t.Errorf("%v: the reports are %v and %v", fault, c.report, a.report)
			}
			n.isolate("c", nil)
			must(t, c.sync.CatchUp(t.Context()))
			expect(t, c.Collection, "ann=1")
		})
	}
}

func TestFollow_AwaitsDeferredWork(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		c := n.nodes["c"]
		var active atomic.Bool
		c.Watch(t.Context(), func(e Event) {
			if !e.Initial {
				done := c.Defer()
				timetest.AfterFunc(time.Second, func() {
					active.Store(true)
					done()
				})
			}
		})
		n.isolate("c", errCut)
		apply(t, n.nodes["a"].Collection, "x=1")
		n.isolate("c", nil)
		if must(t, c.replica.Follow(t.Context(), "b")); !active.Load() {
			t.Error("Follow has returned before the change took effect")
		}
	})
}

func TestSync_ChangeIsRelayed(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		n.cut("a", "c", errCut)
		apply(t, n.nodes["a"].Collection, "x=1")
		n.expectAll("x=1")
	})
}

func TestSync_QuorumLostDuringChange(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		a := n.nodes["a"]
		if _, err := a.Update(t.Context(), func(tx *Tx) error {
			n.isolate("a", errCut)
			tx.Put("early", "1")
			return nil
		}); !errors.Is(err, ErrNoQuorum) {
			t.Fatal(err)
		}
		n.isolate("a", nil)
		n.interceptSwaps(func(ctx context.Context, x *node, old, next string) (string, error) {
			n.isolate("a", errCut)
			return x.swap(ctx, old, next)
		})
		fails(t, a.Collection, ErrUnknownOutcome, "late=1")
		n.expectAll("late=1") // without its writer
	})
}

// TestSync_RepeatedSwap: the answer of etcd is lost, and another node commits before the request is repeated.
func TestSync_RepeatedSwap(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		n.interceptSwaps(func(ctx context.Context, x *node, old, next string) (string, error) {
			n.onSwap.Store(nil)
			_, _ = x.swap(ctx, old, next)
			apply(t, n.nodes["b"].Collection, "x=2")
			return x.swap(ctx, old, next)
		})
		apply(t, n.nodes["a"].Collection, "x=1", "y=1")
		n.expectAll("x=2 y=1")
	})
}

func TestSync_FailedChangesDoNotPileUp(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		n.interceptSwaps(func(context.Context, *node, string, string) (string, error) { return "", errCut })
		for range 3 * maxStaged {
			_, _ = try(n.nodes["a"].Collection, "x=1")
		}
		if staged := len(n.nodes["a"].replica.current.Load().staged); staged > maxStaged {
			t.Errorf("%d changes are staged", staged)
		}
		n.onSwap.Store(nil)
		apply(t, n.nodes["a"].Collection, "y=1")
		n.expectAll("y=1")
	})
}

func TestSync_WithoutEtcd(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		apply(t, n.nodes["a"].Collection, "x=1")
		n.isolate(etcd, errSilent)
		c := n.start("c", "c", New())
		must(t, c.sync.CatchUp(t.Context()))
		fails(t, c.Collection, ErrNoQuorum, "x=2")
		n.expectAll("x=1")
	})
}

// TestSync_EtcdLosesData: neither a node that lags nor one that joins with other records profits from it.
func TestSync_EtcdLosesData(t *testing.T) {
	for _, rolledBack := range []bool{false, true} {
		simulate(t, "abc", func(t *testing.T, n *network) {
			apply(t, n.nodes["a"].Collection, "ann=1", "bob=1")
			old := ""
			if rolledBack {
				old, _ = n.nodes["a"].Head(t.Context())
			}
			n.isolate("c", errCut)
			apply(t, n.nodes["a"].Collection, "-bob")
			n.setHead(old)
			n.isolate("c", nil)
			apply(t, n.nodes["c"].Collection, "eve=1")
			n.setHead(old)
			other := New()
			apply(t, other.Collection("c"), "foreign=1")
			n.start("d", "d", other)
			n.expectAll("ann=1 eve=1")
		})
	}
}

// TestSync_DisksLost: the latest change is given up only when no member can have it, and then for good.
func TestSync_DisksLost(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		c := n.nodes["c"]
		apply(t, c.Collection, "x=1")
		n.isolate("c", errCut)
		apply(t, n.nodes["a"].Collection, "x=2")
		apply(t, n.nodes["a"].Collection, "x=3")
		abandoned := n.backup("a")
		n.isolate("a", errCut)
		n.start("b", "b", New())
		n.cut("b", "c", nil)
		fails(t, c.Collection, ErrNoQuorum, "y=1")
		n.start("a", "a", New())
		n.isolate("a", nil)
		apply(t, c.Collection, "y=1")
		n.start("d", "d", abandoned)
		n.expectAll("x=1 y=1")
	})
}

func TestSync_NewestBackupWins(t *testing.T) {
	for _, etcdSurvives := range []bool{false, true} {
		simulate(t, "a", func(t *testing.T, n *network) {
			var backups []*Replica
			for i := range 4 {
				apply(t, n.nodes["a"].Collection, fmt.Sprint("x=", i))
				backups = append(backups, n.backup("a"))
			}
			if !etcdSurvives {
				n.setHead("")
			}
			n.start("a", "a2", backups[1])
			n.expectAll("x=1")
			n.start("b", "b", backups[0])
			n.start("c", "c", backups[2])
			apply(t, n.nodes["a"].Collection, "y=1")
			n.expectAll("x=2 y=1")
		})
	}
}

func TestSync_OldBackupDoesNotRevive(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		apply(t, n.nodes["c"].Collection, "ann=1", "bob=1")
		old := n.backup("c")
		apply(t, n.nodes["a"].Collection, "-bob", "ann=2")
		for _, name := range []string{"a", "b"} { // without their journals
			n.start(name, name, n.backup(name))
		}
		c := n.start("c", "c2", old)
		must(t, c.sync.CatchUp(t.Context()))
		expect(t, c.Collection, "ann=2")
		n.expectAll("ann=2")
	})
}

func TestSync_JoiningNode(t *testing.T) {
	simulate(t, "ab", func(t *testing.T, n *network) {
		n.expectAll("")
		first := New()
		apply(t, first.Collection("c"), "ann=1", "bob=1")
		n.start("c", "c", first)
		n.expectAll("ann=1 bob=1") // the cluster had none

		// The node leaves, changes records as a standalone broker, and joins again.
		alone := n.backup("c")
		apply(t, n.nodes["a"].Collection, "-bob")
		apply(t, alone.Collection("c"), "-ann", "-bob")
		apply(t, alone.Collection("c"), "bob=again")
		n.start("c", "c2", alone)
		n.expectAll("ann=1")
		expect(t, open(t, filepath.Join(n.dir, "aside")).Collection("c"), "bob=again")
		expect(t, open(t, alone.file.path).Collection("c"), "ann=1")
	})
}

func TestSync_BulkImportThenSmallChange(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		const records = 100_000 // more than the journal holds
		fill(t, n.nodes["a"].Collection, records)
		if got := n.nodes["c"].Len(); got != records {
			t.Fatalf("c has %d records", got)
		}
		n.mu.Lock()
		n.bytes = 0
		n.mu.Unlock()
		apply(t, n.nodes["b"].Collection, "x=1")
		<-time.After(5 * time.Second)
		synctest.Wait()
		if n.bytes > 2000 {
			t.Errorf("a change has cost %d bytes", n.bytes)
		}
	})
}

// BenchmarkMillion measures a million records: their import, memory, a change in relation to one with ten records, and
// the time in which a new node catches up.
func BenchmarkMillion(b *testing.B) {
	const records = 1_000_000
	timed := func(f func()) float64 {
		began := time.Now()
		f()
		return time.Since(began).Seconds()
	}
	for b.Loop() {
		n := newNetwork(b, "a")
		c := n.start("a", "a", open(b, filepath.Join(b.TempDir(), "a"))).Collection
		changes := func() {
			for i := range 200 {
				apply(b, c, fmt.Sprint("x=", i))
			}
		}
		fill(b, c, 10)
		few, before := timed(changes), heap()
		b.ReportMetric(timed(func() { fill(b, c, records) }), "s/import")
		b.ReportMetric(float64(heap()-before)/records-116, "overhead-bytes/record")
		b.ReportMetric(timed(changes)/few, "change-ratio")
		joined := n.start("b", "b", open(b, filepath.Join(b.TempDir(), "b")))
		b.ReportMetric(timed(func() { must(b, joined.sync.CatchUp(b.Context())) }), "s/catch-up")
		if joined.Len() != c.Len() {
			b.Fatalf("the new node has %d records", joined.Len())
		}
	}
}

// TestSync_Blank: a replica without a past is blank until a quorum has answered, and then also after a restart.
func TestSync_Blank(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		apply(t, n.nodes["a"].Collection, "x=1")
		n.isolate("c", errCut)
		path := filepath.Join(t.TempDir(), "records")
		start := func() *Replica {
			r, err := Open(path)
			must(t, err)
			n.start("c", "c", r)
			return r
		}
		r := start()
		if err := n.nodes["c"].sync.CatchUp(t.Context()); err == nil || !r.Blank() {
			t.Fatalf("alone: blank %v, error %v", r.Blank(), err)
		}
		n.isolate("c", nil)
		if must(t, n.nodes["c"].sync.CatchUp(t.Context())); r.Blank() {
			t.Error("it is blank after catching up")
		}
		n.isolate("c", errCut)
		if start().Blank() {
			t.Error("it is blank after a restart")
		}
	})
}
