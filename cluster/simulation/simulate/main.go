// Command simulate builds the simulation with a deterministic runtime, and runs each seed in a process of its own. It is
// run from the root of the source tree, by make simulate. The exit status is 1 after a failure.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"
)

// options are the command line.
type options struct {
	first, seeds, jobs int
	duration           time.Duration
	replay             int
	failFast, stock    bool
	planted            bool
	patch, trace       string
	binary             string
	args               []string // for each seed
}

func main() {
	var o options
	flag.IntVar(&o.first, "first", 0, "the first seed")
	flag.IntVar(&o.seeds, "seeds", 1, "the number of seeds")
	flag.IntVar(&o.jobs, "jobs", runtime.NumCPU(), "seeds to run at a time; each needs about 500 MB")
	flag.DurationVar(&o.duration, "for", 0, "run seeds for this time, instead of a number of them")
	flag.IntVar(&o.replay, "replay", 0, "run so many of the first seeds twice, and fail if their histories differ")
	flag.BoolVar(&o.failFast, "failfast", false, "stop at the first failure")
	flag.BoolVar(&o.stock, "stock", false, "use the unchanged runtime")
	flag.BoolVar(&o.planted, "planted", false, "first check that planted bugs are noticed")
	flag.StringVar(&o.patch, "patch", "", "a patch that adds a bug: build with it, and fail unless a seed finds it")
	flag.StringVar(&o.trace, "trace", "dist/simulation", "directory for the history and the logs of failed seeds, or of a single one")
	flag.StringVar(&o.binary, "o", "dist/simulation/simulation.test", "the program to build")
	flag.Parse()
	o.args = flag.Args()
	if err := simulate(o); err != nil {
		fmt.Fprintln(os.Stderr, "simulate:", err)
		os.Exit(1)
	}
}

func simulate(o options) error {
	if err := os.MkdirAll(o.trace, 0o755); err != nil {
		return err
	}
	replays, err := build(o)
	if err != nil {
		return err
	}
	if !replays && (o.replay > 0 || o.planted) {
		return errors.New("REPLAY and PLANTED need the deterministic runtime: adapt cluster/simulation/sched/overlay to this version of Go")
	}
	if out, err := exec.Command(o.binary, append([]string{"-test.run=^TestSeed$"}, o.args...)...).CombinedOutput(); err != nil {
		return errors.New(cmp.Or(string(out), err.Error())) // such as an unknown fault
	}
	if o.planted {
		out, err := output(exec.Command(o.binary, "-test.run=^TestPlantedBugs", "-test.v", "-planted"))
		if fmt.Print(out); err != nil {
			return err
		}
	}
	r := runner{options: o, replays: replays}
	if o.patch != "" {
		r.unpatched = &runner{options: o, replays: replays}
		r.unpatched.patch, r.unpatched.binary = "", o.binary+".unpatched"
		r.unpatched.args = append(slices.Clone(o.args), "-trace=")
		if _, err := build(r.unpatched.options); err != nil {
			return err
		}
	}
	s := newSummary(o, replays)
	var running sync.WaitGroup
	for range max(1, o.jobs) {
		running.Go(func() {
			for seed, more := s.next(); more; seed, more = s.next() {
				s.add(seed, r.run(seed))
			}
		})
	}
	running.Wait()
	if o.patch != "" {
		return s.caught()
	}
	if s.print(); len(s.failed) > 0 {
		return errors.New("failed; the same command with FIRST=N SEEDS=1, and without FOR, repeats the seed N")
	}
	return s.checkCoverage()
}
