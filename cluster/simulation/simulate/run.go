package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// Rules about the process of a seed.
const (
	crashed  history.Rule = "crashed"
	noReplay history.Rule = "no-replay"
)

// hangsAfter is the real time after which a seed is taken to be in an endless loop. Most take a few seconds.
const hangsAfter = 5 * time.Minute

type runner struct {
	options
	replays   bool
	unpatched *runner // nil without a patch
}

func (o options) tracePath(seed int) string { return filepath.Join(o.trace, fmt.Sprint(seed, ".log")) }

// single reports whether only one seed was asked for.
func (o options) single() bool { return o.seeds == 1 && o.duration == 0 }

// run runs a seed, twice if that was asked for.
func (r runner) run(seed int) history.Result {
	res := r.once(seed)
	if r.replays && seed < r.first+r.replay {
		if again := r.once(seed); again.Hash != res.Hash {
			res.Failures = append(res.Failures, failure(noReplay, "a second run has the history "+again.Hash))
		}
	}
	if r.unpatched != nil && !r.single() && firstRule(res) != "" && firstRule(r.unpatched.once(seed)) != "" {
		fmt.Printf("seed %d does not count: it also fails without the patch\n", seed)
		res.Failures = nil
	}
	if !r.single() && firstRule(res) == "" {
		_ = os.Remove(r.tracePath(seed))
	}
	return res
}

func (r runner) once(seed int) (res history.Result) {
	ctx, cancel := context.WithTimeout(context.Background(), hangsAfter)
	defer cancel()
	args := append([]string{"-test.run=^TestSeed$", fmt.Sprint("-seed=", seed), "-trace=" + r.tracePath(seed)}, r.args...)
	cmd := exec.CommandContext(ctx, r.binary, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.Env = []string{"GOMAXPROCS=1", "TZ=UTC"}
	if r.replays {
		cmd.Env = append(cmd.Env, "GOGC=off")
	}
	if r.single() {
		cmd.Stderr = os.Stderr // for println
	}
	out, err := output(cmd)
	if err == nil {
		err = json.Unmarshal([]byte(out), &res)
	}
	if err != nil {
		text := out + err.Error()
		_ = os.WriteFile(r.tracePath(seed), []byte(text), 0o644) // its beginning is printed anyway
		lines := strings.Split(text, "\n")
		res.Failures = []history.Failure{failure(crashed, strings.Join(lines[:min(len(lines), 40)], "\n"))}
	}
	return res
}

func failure(rule history.Rule, text string) history.Failure {
	return history.Failure{Rule: rule, Text: text}
}

// firstRule returns the rule of the first failure, or "".
func firstRule(res history.Result) history.Rule {
	if len(res.Failures) == 0 {
		return ""
	}
	return res.Failures[0].Rule
}
