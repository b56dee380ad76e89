package simulation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/sched"
)

// Plan is the shape of a run. It depends only on the seed, so it stays the same when the broker changes.
type Plan struct {
	Seed      uint64
	Nodes     int
	Replicas  int
	Rounds    int      // of faults, each followed by a recovery
	Overlap   int      // the number of faults at a time
	Faults    []string // keys of faults; a repeated one comes more often
	Workloads []string // keys of workloads

	Latency, DiskLatency time.Duration // at most
	QueuePage, StormSize int           // see cluster.Parts
	Settings             []string      // KEY=VALUE
	Scheduler            sched.Options
}

// NewPlan returns the plan of a seed. Most plans have only a few faults and workloads: these then meet more often.
func NewPlan(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := Plan{Seed: seed, Nodes: pick(r, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5), Replicas: pick(r, 3, 3, 3, 3, 3, 3, 3, 1),
		Rounds: pick(r, 1, 1, 2), Overlap: pick(r, 1, 2, 2, 3), Faults: some(r, faults), Workloads: some(r, workloads),
		Latency:     pick(r, 200*time.Microsecond, 2*time.Millisecond, 5*time.Millisecond),
		DiskLatency: pick(r, 200*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		QueuePage:   pick(r, 0, 1, 1, 1000),
		Settings: []string{"cluster.spill_after=" + pick(r, "200", "30"),
			"cluster.restore_after=" + pick(r, "600", "600", "10")},
		Scheduler: sched.Options{YieldOdds: pick[uint64](r, 4, 32), PauseOdds: pick[uint64](r, 0, 300, 3000),
			MaxPause: pick(r, time.Millisecond, 20*time.Millisecond)}}
	if main := pick(r, "brownout", "brownout", "partition", "raft-links", ""); main != "" { // they interrupt commits and migrations
		p.Faults = append(p.Faults, main, main)
	}
	if len(p.Faults) < len(faults) && (slices.Contains(p.Faults, "leave") || slices.Contains(p.Faults, "remove")) {
		p.Nodes = max(p.Nodes, pick(r, minNodes, minNodes+1))
	}
	if r.IntN(100) == 0 {
		p.Nodes = 7
	}
	p.StormSize = pick(r, 0, 0, 1)
	return p
}

// String returns the plan on one line.
func (p Plan) String() string {
	return fmt.Sprintf("%d nodes, cluster.replicas=%d %s; faults, %d at a time: %s; workloads: %s", p.Nodes, p.Replicas,
		strings.Join(p.Settings, " "), p.Overlap, strings.Join(p.Faults, ","), strings.Join(p.Workloads, ","))
}

// Validate returns an error if the plan names an unknown fault or workload.
func (p Plan) Validate() error {
	if err := known("fault", p.Faults, faults); err != nil {
		return err
	}
	return known("workload", p.Workloads, workloads)
}

func known[T any](what string, names []string, all map[string]T) error {
	for _, name := range names {
		if _, is := all[name]; !is {
			return fmt.Errorf("unknown %s %q: choose from %s", what, name, strings.Join(slices.Sorted(maps.Keys(all)), ","))
		}
	}
	return nil
}

// some returns at least two keys of a map, sorted.
func some[T any](r *rand.Rand, all map[string]T) []string {
	names := slices.Sorted(maps.Keys(all))
	r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	names = names[:pick(r, 2, 3, 4, 5, 6, len(names))]
	slices.Sort(names)
	return names
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// upTo returns a duration below d.
func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

// check and must are for errors that only a bug in the simulation can cause.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
