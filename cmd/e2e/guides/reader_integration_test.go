//go:build integration

package guides

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	failsComment    = regexp.MustCompile(`(?m)\s# fails$`)
	trailingComment = regexp.MustCompile(`[ \t]+# [^'"\n]*$`)
	// A broker runs in the background even without &: a person gives it a terminal of its own.
	startsBroker = regexp.MustCompile(`^(\w+=\S* +)*(make run|\S*lunemq serve)\b`)
	readyLine    = regexp.MustCompile(`(?m)^ready\b`)
	scriptLog    = regexp.MustCompile(`msg="[^"]*script`)
	// Commands that may be repeated until the broker has caught up, unless they also match writes.
	reads  = regexp.MustCompile(`^(snmp\w+|curl|grep|cat|tail|ls|test) |lunemq(-admin)? .*\b(show|explain|query|doctor|health|status)\b`)
	writes = regexp.MustCompile(`^curl .*( -X| -d| --data| --json| -T)|>>|<<`)
)

// reader does what a page says, and waits between the commands where a person would.
type reader struct {
	t              *testing.T
	dir            string
	shell          *shell
	place          string        // the page and line of the current step
	broker         *process      // of make run
	cluster        *localCluster // nil before make cluster
	starting       []*process    // background jobs that may not be ready yet
	jobs           []*process    // background jobs other than brokers
	opensDashboard bool          // log in to the dashboard with each new API key
}

func newReader(t *testing.T, dir string) *reader {
	t.Helper()
	return &reader{t: t, dir: dir, shell: startShell(t, dir)}
}

// usePrograms puts the programs of a directory into dist/, and keeps make from building them again. Go takes modules
// from its cache, since there is no network.
func (r *reader) usePrograms(dist string) {
	r.t.Helper()
	dist, err := filepath.Abs(dist)
	if err != nil {
		r.t.Fatal(err)
	}
	r.run(fmt.Sprintf(`mkdir dist && for p in %q/lunemq{,-admin,-bench}; do ln "$p" dist/ || cp "$p" dist/; done`, dist))
	r.run(`make() { command make --old-file=build "$@"; }; export -f make`)
	r.run(`export GOPROXY=file://$(go env GOMODCACHE)/cache/download GOSUMDB=off`)
}

// follow carries out one step of a page.
func (r *reader) follow(page string, s step) {
	r.t.Helper()
	r.place = fmt.Sprintf("%s:%d: ", page, s.line)
	switch {
	case s.enter:
		if r.cluster != nil && len(r.cluster.runningNodes()) < 3 {
			r.cluster.restartNode()
		}
	case s.file != "":
		r.save(s.file, s.text)
	default:
		r.runBlock(s.script, s.want)
	}
}

// save writes a file, relative to the shell's working directory.
func (r *reader) save(name, text string) {
	r.t.Helper()
	if !filepath.IsLocal(name) {
		r.t.Fatalf("%sthe file %s is outside the source tree", r.place, name)
	}
	defer r.watchScripts()()
	path := filepath.Join(strings.TrimSpace(r.shell.run("pwd").output()), name)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o644)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// runBlock runs the commands of a block and waits for the expected lines. They may come from the block's commands, or
// from a job that an earlier block left running. Read-only commands at the end of the block are repeated meanwhile.
func (r *reader) runBlock(script string, want []string) {
	r.t.Helper()
	seen := map[*process]int{}
	for _, job := range r.jobs {
		seen[job] = len(job.output())
	}
	var ran []*process
	for _, command := range splitCommands(script) {
		ran = append(ran, r.start(command))
	}
	output := func() (out string) {
		for _, p := range ran {
			out += p.output()
		}
		for job, n := range seen {
			out += job.output()[n:]
		}
		return out
	}
	if !poll(15*time.Second, func() bool {
		if missingLines(output(), want) == nil {
			return true
		}
		for i, p := range slices.Backward(ran) {
			if !isReadOnly(p.command) {
				break
			}
			ran[i] = r.start(p.command)
		}
		return missingLines(output(), want) == nil
	}) {
		r.t.Fatalf("%sthe output of\n%slacks %q:\n%s", r.place, script, missingLines(output(), want), output())
	}
	if *onlyPage != "" {
		r.t.Logf("%s\n%s--- output:\n%.1500s", r.place, script, output())
	}
}

func isReadOnly(command string) bool {
	return reads.MatchString(command) && !writes.MatchString(command) && !strings.HasSuffix(command, "&")
}

// run runs one command and returns its output.
func (r *reader) run(command string) string {
	r.t.Helper()
	return r.start(command).output()
}

// start runs a command to its end, or starts it in the background.
func (r *reader) start(command string) *process {
	r.t.Helper()
	mustFail := failsComment.MatchString(command)
	bare := trailingComment.ReplaceAllString(command, "")
	bare, background := strings.CutSuffix(bare, "&")
	switch bare = strings.TrimSpace(bare); {
	case bare == "make test": // too slow to repeat here
		return r.start(`grep -q ' make test$' .ci/run`)
	case bare == "make cluster" && !mustFail:
		r.cluster = startLocalCluster(r.t, r.shell)
		return r.cluster.process
	case bare == "make run" && !mustFail:
		if r.broker != nil && r.broker.running() { // Ctrl-C
			r.run("kill $(cat data/lock)")
		}
		r.broker = r.background(bare)
		r.awaitJobs()
		return r.broker
	case background || startsBroker.MatchString(bare) && !mustFail:
		return r.background(bare)
	}
	r.awaitJobs()
	defer r.watchScripts()()
	logged := r.brokerLog()
	p := r.shell.run(command)
	if isReadOnly(command) && !mustFail && p.status != 0 {
		poll(*patience, func() bool { p = r.shell.run(command); return p.status == 0 })
	}
	switch {
	case mustFail && p.status == 0:
		r.t.Fatalf("%s%s succeeded, but the page says that it fails:\n%s", r.place, command, p.output())
	case !mustFail && p.status != 0, p.status == 126, p.status == 127: // a missing program is no refusal
		r.t.Fatalf("%s%s: exit status %d\n%s\nThe broker's log:\n%s", r.place, command, p.status, p.output(), r.brokerLog())
	case strings.HasPrefix(bare, "kill -HUP"):
		poll(5*time.Second, func() bool { return r.brokerLog() != logged })
	case r.opensDashboard && strings.Contains(bare, "api-key create"):
		r.t.Run("dashboard", func(t *testing.T) {
			e2etest.LogIn(t, "http://127.0.0.1:8888/", p.output()).Sees("#state", "lunemq@127.0.0.1")
		})
	}
	return p
}

func (r *reader) background(command string) *process {
	r.t.Helper()
	p := r.shell.run(command + " &")
	r.starting = append(r.starting, p)
	if !startsBroker.MatchString(command) {
		r.jobs = append(r.jobs, p)
	}
	return p
}

// awaitJobs waits until the new background jobs are ready. It is called before the next foreground command, not after
// each start, because the nodes of a cluster wait for each other.
func (r *reader) awaitJobs() {
	r.t.Helper()
	for _, p := range r.starting {
		if startsBroker.MatchString(p.command) {
			poll(commandLimit, func() bool { return readyLine.MatchString(p.output()) || !p.running() })
			if !readyLine.MatchString(p.output()) {
				r.t.Fatalf("%s%s hangs, or exited before it was ready:\n%s", r.place, p.command, p.output())
			}
			continue
		}
		limit := 10 * time.Second // some jobs have no lasting socket
		if strings.Contains(p.command, "go run") {
			limit = commandLimit
		}
		var listens, subscribed bool
		poll(limit, func() bool { listens, subscribed = p.sockets(); return listens || subscribed || !p.running() })
		if subscribed {
			<-time.After(time.Second) // over TLS or WebSocket, the first answers belong to the handshake
			if r.cluster != nil {
				r.cluster.awaitConverged()
			}
		}
	}
	r.starting = nil
}

func (r *reader) brokerLog() string {
	if r.broker == nil {
		return ""
	}
	return r.broker.output()
}

// watchScripts returns a function that waits for the broker to log the reload of each file in data/lua that has changed
// in between.
func (r *reader) watchScripts() (await func()) {
	scripts := func() string {
		cmd := exec.Command("sh", "-c", "cksum *.lua *.wasm")
		cmd.Dir = filepath.Join(r.dir, "data/lua")
		out, _ := cmd.Output() // fails for a pattern without files
		return string(out)
	}
	before, logged := scripts(), len(r.brokerLog())
	return func() {
		after := scripts()
		if r.broker == nil || !r.broker.running() || after == before {
			return
		}
		poll(15*time.Second, func() bool {
			log := r.brokerLog()[logged:]
			for line := range strings.Lines(after) { // checksum, size, name
				if name := strings.Fields(line)[2]; !strings.Contains(before, line) && !strings.Contains(log, name) {
					return false
				}
			}
			return scriptLog.MatchString(log)
		})
	}
}
