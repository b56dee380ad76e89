package simulation

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cluster/simulation/sched"
)

var (
	seed         = flag.Int64("seed", -1, "the seed that TestSeed runs; without one it only checks the flags")
	onlyFaults   = flag.String("faults", "", "faults instead of those of the seed, separated by commas, or none")
	onlyLoads    = flag.String("workloads", "", "the same for workloads")
	plant        = flag.String("plant", "", "a key of plantedBugs")
	tracePath    = flag.String("trace", "", "file for the history and the logs")
	stacksOnExit = flag.Bool("stacks", false, "print the stacks of all goroutines at the end")
)

// TestSeed is the process of one seed, which the program simulate starts. It prints a history.Result as JSON. It is a
// test because only tests get simulated time and a seeded crypto/rand.
func TestSeed(t *testing.T) {
	p := NewPlan(uint64(*seed))
	override(&p.Faults, *onlyFaults)
	override(&p.Workloads, *onlyLoads)
	if err := p.Validate(); err != nil {
		fmt.Fprint(os.Stderr, err)
		os.Exit(2)
	}
	if *seed < 0 {
		return
	}
	check(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 4096, Max: 4096})) // limits of the broker depend on it
	defer runtime.KeepAlive(fragmentHeap())
	cryptotest.SetGlobalRandom(t, p.Seed)
	finished := make(chan struct{})
	go func() { // outside the bubble
		<-finished
		pprof.StopCPUProfile()
		os.Exit(0)
	}()
	var ticks atomic.Int64
	if !sched.Deterministic {
		go abandonIfStuck(p, &ticks)
	}
	synctest.Test(t, func(*testing.T) {
		if !sched.Deterministic {
			go func() {
				for range time.Tick(burstLength) {
					ticks.Add(1)
				}
			}()
		}
		w := run(p, plantedBugs[*plant].planted)
		check(json.NewEncoder(os.Stdout).Encode(w.result()))
		if *tracePath != "" {
			check(os.WriteFile(*tracePath, w.trace(), 0o644))
		}
		if *stacksOnExit {
			check(pprof.Lookup("goroutine").WriteTo(os.Stderr, 1))
		}
		finished <- struct{}{}
		<-finished // stops simulated time
	})
}

// fragmentHeap leaves gaps in the heap that differ from run to run. A history that depends on the order of addresses
// then fails to replay often, instead of rarely.
func fragmentHeap() (kept []any) {
	r := rand.New(rand.NewPCG(uint64(os.Getpid()), 0))
	for range 40_000 {
		kept = append(kept, make([]*byte, 1+r.IntN(32)), make([]byte, 1+r.IntN(256)))
	}
	kept = slices.DeleteFunc(kept, func(any) bool { return r.IntN(8) > 0 })
	runtime.GC()
	return kept
}

// abandonIfStuck ends the process if simulated time stands still.
func abandonIfStuck(p Plan, ticks *atomic.Int64) {
	for last := int64(-1); ticks.Load() != last; time.Sleep(10 * time.Second) {
		last = ticks.Load()
	}
	check(json.NewEncoder(os.Stdout).Encode(history.Result{Plan: p.String(), Abandoned: true}))
	os.Exit(0)
}

func override(list *[]string, names string) {
	if names == "none" {
		*list = nil
	} else if names != "" {
		*list = strings.Split(names, ",")
	}
}
