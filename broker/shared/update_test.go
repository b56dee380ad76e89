package shared

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/retry"
)

var histories = flag.Uint64("histories", 6, "number of histories that TestUpdate_IsLinearizable checks")

// exchange is a transaction that reads a value, and replaces it unless put is "".
type exchange struct {
	got, put string
	unknown  bool
}

var exchanges = porcupine.Model{
	Init: func() any { return "" },
	Step: func(value, input, _ any) (bool, any) {
		x := input.(exchange)
		if x.got == value && x.put != "" {
			return true, x.put
		}
		return x.got == value || x.unknown, value
	},
}

// unsynced is a disk without the delay of fsync.
type unsynced struct{ Disk }

type unsyncedFile struct{ File }

func (unsyncedFile) Sync() error { return nil }

func (d unsynced) OpenFile(path string, flag int) (File, error) {
	f, err := d.Disk.OpenFile(path, flag)
	return unsyncedFile{f}, err
}

// restart crashes a node if it runs, and starts it after tamper has seen its file.
func (n *network) restart(name string, tamper func(path string)) {
	if old := n.node(name); old != nil {
		old.replica.Close()
	}
	path := filepath.Join(n.dir, name)
	tamper(path)
	r, err := OpenFS(unsynced{}, path)
	must(n.t, err)
	n.start(name, name, r)
}

// disturb causes partitions and crashes, and loses or rolls back one disk. Then it lets the cluster recover.
func (n *network) disturb(rng *rand.Rand, names []string) {
	pick := func() string { return names[rng.IntN(len(names))] }
	victim, lossAt := pick(), rng.IntN(8)
	var image []byte
	n.restart(victim, func(path string) { image, _ = os.ReadFile(path) })
	for step := range 8 {
		timetest.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
		switch fault := []error{nil, errCut, errCut, errSilent}[rng.IntN(4)]; rng.IntN(5) {
		case 0:
			n.isolate(pick(), fault)
		case 1, 2:
			n.cut(pick(), pick(), fault)
		case 3:
			n.cut(pick(), etcd, fault)
		default:
			n.restart(pick(), func(string) {})
		}
		if step == lossAt {
			n.restart(victim, func(path string) {
				if _ = os.Remove(path); image != nil && rng.IntN(2) == 0 {
					must(n.t, os.WriteFile(path, image, 0o600))
				}
			})
		}
	}
	n.mu.Lock()
	clear(n.faults)
	n.mu.Unlock()
}

// linearizable runs clients at all nodes of a cluster under faults, and checks their history. The seed selects the
// faults, but not the scheduling.
func linearizable(t *testing.T, seed uint64, plant func(*network)) bool {
	var mu sync.Mutex
	var history []porcupine.Operation
	var clock, refused, unknown atomic.Int64
	run := func(c *Collection, put string) error {
		x, began := exchange{put: put}, clock.Add(1)
		_, err := c.Update(context.Background(), func(tx *Tx) error {
			if x.got, _ = tx.Get("x"); put != "" {
				tx.Put("x", put)
			}
			return nil
		})
		ended := clock.Add(1)
		if x.unknown = errors.Is(err, ErrUnknownOutcome); x.unknown {
			ended = math.MaxInt64
			unknown.Add(1)
		} else if err != nil { // nobody may ever read its value
			refused.Add(1)
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		history = append(history, porcupine.Operation{Input: x, Call: began, Return: ended})
		return err
	}
	simulate(t, "", func(t *testing.T, n *network) {
		rng, names := rand.New(rand.NewPCG(seed, 0)), []string{"a", "b", "c", "d", "e"}[:[]int{3, 5, 2}[seed%3]]
		if n.latency = 20 * time.Millisecond; plant != nil {
			plant(n)
		}
		for _, name := range names {
			n.restart(name, func(string) {})
		}
		for range 3 {
			ctx, stop := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			for i := range 2 * len(names) {
				clients.Go(func() {
					for ; ctx.Err() == nil; retry.Sleep(ctx, rand.N(time.Second)) {
						put := fmt.Sprint(clock.Add(1))
						if rand.N(4) == 0 {
							put = ""
						}
						_ = run(n.node(names[i/2]).For(fmt.Sprint(i%2)), put) // two queues, so that turns do not prevent conflicts
					}
				})
			}
			n.disturb(rng, names)
			stop()
			clients.Wait()
			for _, name := range names {
				if err := run(n.node(name).Collection, ""); err != nil && plant == nil {
					t.Errorf("seed %d: node %s has not recovered: %v", seed, name, err)
				}
			}
		}
	})
	t.Logf("seed %d: %d operations, %d of them unknown; %d refused", seed, len(history), unknown.Load(), refused.Load())
	return porcupine.CheckOperations(exchanges, history)
}

func TestUpdate_IsLinearizable(t *testing.T) {
	for seed := range *histories {
		if !linearizable(t, seed, nil) {
			t.Errorf("seed %d: the history is not linearizable", seed)
		}
	}
}

func TestUpdate_CheckerFindsPlantedBugs(t *testing.T) {
	for name, plant := range map[string]func(*network){
		"members confirm what they have not stored": func(n *network) { n.dropPushes.Store(true) },
		"the swap does not compare": func(n *network) {
			n.interceptSwaps(func(ctx context.Context, x *node, _, next string) (string, error) {
				retry.Sleep(ctx, rand.N(time.Second))
				n.setHead(next)
				return next, nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(0); linearizable(t, seed, plant); seed++ {
				if seed == 500 {
					t.Fatal("not found")
				}
			}
		})
	}
}

// TestUpdate_TenantsTakeTurns: one tenant is stuck in a transaction, and another floods all nodes with changes of one
// record. None of these is lost, and a third tenant hardly waits.
func TestUpdate_TenantsTakeTurns(t *testing.T) {
	simulate(t, "", func(t *testing.T, n *network) {
		n.latency = 10 * time.Millisecond
		nodes := []*node{n.start("a", "a", New()), n.start("b", "b", New()), n.start("c", "c", New())}
		var all sync.WaitGroup
		var calls atomic.Int32
		grow := func(x *node, tenant string, work time.Duration) {
			if _, err := x.For(tenant).Update(t.Context(), func(tx *Tx) error {
				calls.Add(1)
				old, _ := tx.Get(tenant)
				timetest.Sleep(work)
				tx.Put(tenant, old+"x")
				return nil
			}); err != nil {
				t.Error(err)
			}
		}
		all.Go(func() { grow(nodes[2], "slow", time.Minute) })
		for i := range 150 {
			all.Go(func() { grow(nodes[i%3], "flood", 0) })
		}
		timetest.Sleep(time.Second)
		began := time.Now()
		if grow(nodes[2], "modest", 0); time.Since(began) > time.Second {
			t.Errorf("the change has taken %v", time.Since(began))
		}
		all.Wait()
		if value, _ := nodes[0].Get("flood"); len(value) != 150 || calls.Load() != 152 {
			t.Errorf("%d of 150 changes are left, after %d calls", len(value), calls.Load())
		}
	})
}

func TestUpdate_RepeatsAfterConflict(t *testing.T) {
	for word, want := range map[string]int{"read=1": 2, "scanned/new=1": 2, "-scanned/old": 2, "written=2": 2, "unrelated=1": 1} {
		synctest.Test(t, func(t *testing.T) {
			c, calls := New().Collection("a"), 0
			apply(t, c, "scanned/old=1")
			_, err := c.Update(t.Context(), func(tx *Tx) error {
				calls++
				tx.Get("read")
				for range tx.Scan("scanned/") {
				}
				tx.Put("written", "1")
				apply(t, c.For("other"), word)
				return nil
			})
			if err != nil || calls != want {
				t.Errorf("%s: %d calls, %v", word, calls, err)
			}
		})
	}
}
