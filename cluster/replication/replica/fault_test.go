package replica_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/store/storetest"
	"github.com/lunemq/lunemq/cluster/replication/replica/replicatest"
)

// TestFaults: after the loss of a machine with its disk, a power failure of all, and a planned change, the next
// incarnation finds the result of the first n batches, and all that were acknowledged are among them.
func TestFaults(t *testing.T) {
	for seed := range uint64(longtest.Pick(2, 6)) {
		synctest.Test(t, func(t *testing.T) { fault(t, seed) })
	}
}

func fault(t *testing.T, seed uint64) {
	g := replicatest.Start(t, 3, vfs.NewCrashableMem)
	defer g.Close()
	r := rand.New(rand.NewPCG(seed, 0))
	random := storetest.NewRandom(seed)
	run := g.Run()
	g.AwaitCurrent()
	states := [][]string{random.Show()} // after each batch
	var acked atomic.Int64
	n := 1 + r.IntN(100)
	alone := r.IntN(2 * n) // from this batch on only the leader has it
	for i := range n {
		if i == alone {
			synctest.Wait()
			g.Isolate()
		}
		run.Commit(random.Batch(), func(err error) {
			if err == nil {
				acked.Store(int64(i + 1))
			}
		})
		states = append(states, random.Show())
		if r.IntN(8) == 0 || i == n-1 && i >= alone {
			synctest.Wait()
		}
	}
	for _, f := range []func(){g.Lose, g.PowerFailure, g.Lose, g.TransferLeadership, g.PowerFailure, g.Lose} {
		least := acked.Load()
		if r.IntN(4) == 0 {
			continue
		}
		f()
		run = g.Run()
		got, err := storetest.Show(run)
		if err != nil {
			t.Fatal(err)
		}
		n := slices.IndexFunc(states[least:], func(want []string) bool { return slices.Equal(got, want) })
		if n < 0 {
			t.Fatalf("seed %d: %d of %d batches were acknowledged; compared with their result, %s", seed, least, len(states)-1,
				storetest.Diff(got, states[least]))
		}
		states = states[:least+int64(n)+1] // this incarnation has decided about those without an answer
		acked.Store(least + int64(n))
		g.Repair()
		g.Run()
		g.AwaitCurrent()
	}
}
