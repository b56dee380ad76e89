package shared

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// network is a simulated cluster.
type network struct {
	t   testing.TB
	dir string

	mu     sync.Mutex
	nodes  map[string]*node
	faults map[[2]string]error // of calls from one node to another
	bytes  int                 // of all answers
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
	x.sync = r.Join(SyncConfig{Network: x, Member: member,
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
}

func (n *network) expectAll(want string) {
	n.t.Helper()
	<-time.After(time.Second)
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
	n.mu.Lock()
	to, err := n.nodes[member], n.faults[[2]string{x.name, member}]
	n.mu.Unlock()
	if errors.Is(err, errSilent) {
		<-ctx.Done()
	}
	if err != nil {
		return err
	}
	return to.sync.Serve(ctx, x.name, request, writerFunc(func(part []byte) error {
		n.mu.Lock()
		n.bytes += len(part)
		n.mu.Unlock()
		return each(part)
	}))
}

// lateWrite commits words at a node that is cut off right after it has found a quorum.
func (n *network) lateWrite(name string, words ...string) {
	x := n.nodes[name]
	_, err := x.Update(context.Background(), func(tx *Tx) error {
		n.isolate(name, errCut)
		for _, w := range words {
			key, value, _ := strings.Cut(w, "=")
			tx.Put(key, value)
		}
		return nil
	})
	must(n.t, err)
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

func TestSync_ChangeIsRelayed(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		n.mu.Lock()
		n.faults[[2]string{"a", "c"}], n.faults[[2]string{"c", "a"}] = errCut, errCut
		n.mu.Unlock()
		apply(t, n.nodes["a"].Collection, "x=1")
		n.expectAll("x=1")
	})
}

// TestSync_LateWriteDoesNotRevive covers both ways in which a change travels: from a journal, and after a restart with all
// records. The writer's clock is a year ahead.
func TestSync_LateWriteDoesNotRevive(t *testing.T) {
	for _, restart := range []bool{false, true} {
		simulate(t, "abc", func(t *testing.T, n *network) {
			apply(t, n.nodes["a"].Collection, "ann=1", "bob=1")
			n.nodes["c"].replica.now = func() time.Time { return time.Now().AddDate(1, 0, 0) }
			n.lateWrite("c", "ann=late", "bob=late")
			apply(t, n.nodes["a"].Collection, "-bob")
			if restart {
				for _, name := range []string{"a", "b", "c"} {
					n.start(name, name, n.backup(name))
				}
			}
			n.isolate("c", nil)
			n.expectAll("ann=late")
			apply(t, n.nodes["a"].Collection, "ann=2", "bob=new") // later, although the clock says otherwise
			n.expectAll("ann=2 bob=new")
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

func TestSync_AdoptedRecordIsAddedOnce(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		list := []Adoption{{Key: "k1", Value: "1"}, {Key: "k2", Value: "1"}, {Key: "k3", Value: "1"}}
		n.isolate("c", errCut)
		must(t, n.nodes["a"].Adopt(list))
		must(t, n.nodes["b"].Adopt([]Adoption{list[0], {Key: "k2", Deleted: true}}))
		apply(t, n.nodes["a"].Collection, "-k1")
		must(t, n.nodes["c"].Adopt(list))
		n.isolate("c", nil)
		n.expectAll("k3=1")
	})
}

func TestSync_EarlierVersionDoesNotVote(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		n.isolate("b", ErrUnsupported)
		n.isolate("c", ErrUnsupported)
		if r := apply(t, n.nodes["a"].Collection, "x=1"); !slices.Equal(r.Unreached, []string{"b", "c"}) {
			t.Errorf("not reached: %v", r.Unreached)
		}
		n.isolate("b", nil)
		n.isolate("c", nil)
		n.expectAll("x=1")
	})
}

func TestSync_BulkImportThenSmallChange(t *testing.T) {
	simulate(t, "abc", func(t *testing.T, n *network) {
		const records = 90_000 // more than the journal holds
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
		if n.bytes > 1000 {
			t.Errorf("a change has cost %d bytes", n.bytes)
		}
	})
}

// TestSync_RandomHistories: with late writes, cuts and restarts, replicas converge, and no record survives whose
// incarnation was deleted. A value names the incarnation of its record.
func TestSync_RandomHistories(t *testing.T) {
	for seed := range uint64(30) {
		simulate(t, "abc", func(t *testing.T, n *network) {
			rng, deleted := rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
			for step := range 60 {
				name, key := string(rune('a'+rng.IntN(3))), fmt.Sprint(rng.IntN(3))
				switch action := rng.IntN(10); {
				case action < 3:
					n.isolate(name, nil)
				case action == 3:
					r, s := New(), *n.nodes[name].replica.current.Load()
					s.journal, s.journalSize, s.floor = nil, 0, s.seen
					r.current.Store(&s)
					n.start(name, name, r)
				default:
					_, _ = n.nodes[name].Update(t.Context(), func(tx *Tx) error { // it may lack a quorum
						if rng.IntN(2) == 0 {
							n.isolate(name, errCut)
						}
						old, exists := tx.Get(key)
						incarnation, _, _ := strings.Cut(old, "/")
						switch {
						case !exists:
							tx.Put(key, fmt.Sprint(step))
						case action < 7:
							tx.Put(key, fmt.Sprint(incarnation, "/", step))
						default:
							tx.Delete(key)
							deleted[incarnation] = true
						}
						return nil
					})
				}
				synctest.Wait()
			}
			for name := range n.nodes {
				n.isolate(name, nil)
			}
			<-time.After(3 * time.Second)
			n.expectAll(content(n.nodes["a"].Collection))
			for key, value := range n.nodes["a"].Scan("") {
				if incarnation, _, _ := strings.Cut(value, "/"); deleted[incarnation] {
					t.Errorf("seed %d: %s=%s was revived", seed, key, value)
				}
			}
		})
	}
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
