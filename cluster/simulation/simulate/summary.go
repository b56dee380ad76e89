package main

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// summary hands out the seeds and prints their results. Safe for concurrent use until all have ended.
type summary struct {
	options
	replays bool
	began   time.Time

	mu        sync.Mutex
	started   int
	abandoned int
	covered   map[string]int
	failed    map[int]history.Rule
}

func newSummary(o options, replays bool) *summary {
	return &summary{options: o, replays: replays, began: time.Now(), covered: map[string]int{}, failed: map[int]history.Rule{}}
}

func (s *summary) next() (seed int, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(s.failed) > 0 && (s.failFast || s.patch != ""),
		s.duration == 0 && s.started >= s.seeds,
		s.duration > 0 && time.Since(s.began) >= s.duration:
		return 0, false
	}
	s.started++
	return s.first + s.started - 1, true
}

func (s *summary) add(seed int, res history.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if res.Abandoned {
		s.abandoned++
		fmt.Printf("seed %d: abandoned, because the unchanged runtime stops simulated time at a mutex\n", seed)
		return
	}
	for what, n := range res.Covered {
		s.covered[what] += n
	}
	state, hash := "ok", res.Hash
	if rule := firstRule(res); rule != "" {
		state, s.failed[seed] = "FAIL", rule
	}
	if s.patch != "" && !s.single() {
		return
	}
	if !s.replays {
		hash += " (cannot be replayed)"
	}
	fmt.Printf("seed %d: %s, history %s, %d events in %v of simulated time\n", seed, state, hash, res.Events, res.Duration.Round(time.Second))
	if state != "ok" || s.single() {
		fmt.Printf("  %s\n  history and logs: %s\n", res.Plan, s.tracePath(seed))
	}
	for _, f := range res.Failures {
		s.addFailure(seed, f)
	}
}

func (s *summary) addFailure(seed int, f history.Failure) {
	if f.More > 0 {
		f.Text += fmt.Sprintf(", and %d more", f.More)
	}
	fmt.Printf("  --- FAIL: seed %d: %s\n", seed, f.Finding)
	fmt.Printf("  %6s %11s\n", "event", "seconds")
	for _, line := range f.Timeline {
		fmt.Println(" ", line)
	}
}

func (s *summary) print() {
	if s.single() {
		return
	}
	for _, what := range slices.Sorted(maps.Keys(s.covered)) {
		fmt.Printf("%9d %s\n", s.covered[what], what)
	}
	fmt.Printf("%d of %d seeds passed in %v\n", s.started-s.abandoned-len(s.failed), s.started, time.Since(s.began).Round(time.Second))
	if len(s.failed) > 0 {
		fmt.Println("failed seeds:", slices.Sorted(maps.Keys(s.failed)))
	}
}

// checkCoverage fails if a run of many seeds has passed because too little has happened in it.
func (s *summary) checkCoverage() error {
	if s.abandoned > s.started/2 {
		return errors.New("most seeds were abandoned")
	}
	if s.started < 20 || len(s.args) > 0 {
		return nil
	}
	for _, what := range []string{"event acknowledged", "event migrated", "event failover", "event republish",
		"repeats to clients", "wills published", "wills forgotten", "backlogs in transit", "messages put back in order"} {
		if s.covered[what] < s.started/4 {
			return fmt.Errorf("%d seeds cover %q only %d times", s.started, what, s.covered[what])
		}
	}
	for what, n := range s.covered {
		if strings.HasPrefix(what, "fault ") && s.replays && n < s.started/200 {
			return fmt.Errorf("%d seeds cover %q only %d times", s.started, what, n)
		}
	}
	return nil
}

// caught prints how many seeds it took to find the bug of a patch.
func (s *summary) caught() error {
	if len(s.failed) == 0 {
		return fmt.Errorf("%s: not found in %d seeds", s.patch, s.started)
	}
	seed := slices.Min(slices.Collect(maps.Keys(s.failed)))
	fmt.Printf("%s: found after %d seeds, by seed %d: %s\n", filepath.Base(s.patch), seed-s.first+1, seed, s.failed[seed])
	return nil
}
