package scripttest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Options configures a run.
type Options struct {
	File    string // the script, or a test in Lua, NAME_test.lua
	Events  string // file of events, "" = none
	Bundled string // second folder of require
	// Config has the limits. Its folders are replaced.
	Config engine.Config
	// Host returns the host for the libraries. It must use the given log. Its Broker may be nil, and is never changed.
	Host func(*slog.Logger) *lualib.Host
	Out  io.Writer
	// CacheDir is as in engine.Deps.
	CacheDir string
	// Start is the initial virtual time.
	Start time.Time
	// TimerLimit is the real time that the calls of all timers may take, 0 = any.
	TimerLimit time.Duration
	// Report, if set, receives each call that is printed.
	Report func(Result)
}

// Result is the result of one call of a hook, timer, on_start or on_stop.
type Result struct {
	Event     int // line in Options.Events, 0 = the call has no event
	Hook      string
	Verdict   string // ok, changed, next, deny, called or error
	Note      string // what the verdict means for the password check or the ACL; may be empty
	Expected  string // the verdict that the event expects, "" = any
	Modifiers map[string]any
	Log       []string // log lines, and what the script would publish or do
	Error     string
	At        sandbox.Position // of the error; Line 0 = not known
}

// Run runs the script or test and prints each verdict with its modifiers and log lines, and the
// coverage. failed is set if a call or an expectation fails, a script does not load, or no hook was
// called. err means that a file cannot be read.
func Run(o Options) (failed bool, err error) {
	r := &runner{o: o, now: o.Start, ran: map[string]map[int]bool{}}
	defer r.end()
	remedy := ""
	own := strings.TrimSuffix(o.File, filepath.Ext(o.File)) + "_test.lua"
	switch {
	case strings.HasSuffix(o.File, "_test.lua"):
		remedy, err = noCallRemedy(o.File), r.luaTest(o.File)
	case o.Events != "":
		remedy = fmt.Sprintf("%s holds no events; write some, one JSON object per line, or record them while clients use the script: lunemq-admin script record", o.Events)
		if err = r.load(o.File); err == nil {
			err = r.events(o.Events)
		}
	case exists(own):
		remedy, err = noCallRemedy(own), r.luaTest(own)
	default:
		remedy = fmt.Sprintf("%s loads, but has no test; write one, %s, or give events with --events FILE", o.File, filepath.Base(own))
		err = r.load(o.File)
	}
	if err != nil {
		return true, err
	}
	if o.Events != "" && r.engine != nil {
		r.printResources()
	}
	r.keepLines()
	if r.close(); r.calls == 0 && !r.failed {
		r.failed = true
		fmt.Fprintf(o.Out, "nothing was tested: %s\n", remedy)
	}
	r.coverage()
	return r.failed, nil
}

// noCallRemedy returns the remedy for a test in Lua that called no hook.
func noCallRemedy(test string) string {
	return test + " called no hook; load a script with test.script(FILE) and call one with test.call(HOOK, FIELDS)"
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// runner is one run. Owned by its goroutine.
type runner struct {
	o         Options
	now       time.Time // virtual
	engine    *engine.Engine
	name      string          // path of the script in the engine
	errors    *metric.Counter // failed calls of hooks
	hosts     []*lualib.Host
	logged    []string // lines of the call in progress
	published []any    // messages of the script that a test in Lua has not been given yet
	err       string   // of the call in progress
	ran       map[string]map[int]bool
	lines     map[string][]int
	calls     int
	// connections is reset when a script is loaded.
	connections connections
	failed      bool

	resources                *resources.Host // of the current script
	timerCalls, printedCalls int
	timerTime                time.Duration // real time
}

func (r *runner) close() {
	if r.engine != nil {
		r.callback("on_stop", false, r.engine.Close)
		r.engine = nil
	}
}

func (r *runner) end() {
	r.close()
	for _, h := range r.hosts {
		h.Close()
	}
}

// load starts an engine with one script.
func (r *runner) load(path string) error {
	r.keepLines()
	r.close()
	cfg := r.o.Config
	cfg.Dir, cfg.BundledDir = filepath.Dir(path), r.o.Bundled
	cfg.FirstByDefault = false // there are no other plugins
	cfg.Files = map[string]engine.FileConfig{"test": {File: path}}
	log := slog.New(&handler{r: r})
	r.errors, r.connections = new(metric.Counter), connections{}
	host := r.o.Host(log)
	host.SetClock(func() time.Time { return r.now })
	host.Broker, host.Bans = recorder{r, host.Broker}, recorder{r: r}
	r.hosts = append(r.hosts, host)
	e, err := engine.Start(&cfg, engine.Deps{Log: log, Metrics: new(engine.Metrics), HookErrors: r.errors, Host: host, OnlyFiles: true, CacheDir: r.o.CacheDir,
		Inline: true, Resources: r.newResources(),
		Now: func() time.Time { return r.now },
		Line: func(file string, line int) {
			if r.ran[file] == nil {
				r.ran[file] = map[int]bool{}
			}
			r.ran[file][line] = true
		}})
	if err != nil {
		return err
	}
	r.engine, r.name = e, path
	r.callback("on_start", false, func() { e.NextTimer(path) })
	return e.Problem(path)
}

// keepLines saves the line numbers of the current script before another one is loaded.
func (r *runner) keepLines() {
	if r.engine == nil {
		return
	}
	if r.lines == nil {
		r.lines = map[string][]int{}
	}
	maps.Copy(r.lines, r.engine.Lines(r.name))
}

// call executes an event and returns its result and log lines.
func (r *runner) call(e *Event) (outcome, []string, error) {
	r.advance(e.After)
	r.logged, r.err = nil, ""
	before := r.errors.Count()
	e.connections = r.connections
	out, err := e.call((*engine.Hooks)(r.engine))
	if err != nil {
		return out, nil, err
	}
	if r.errors.Count() > before {
		out = outcome{verdict: "error", err: r.err}
	}
	r.calls++
	return out, r.logged, nil
}

// events calls the events of a file with one JSON object per line. It skips empty lines and lines
// that begin with #.
func (r *runner) events(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewScanner(f)
	in.Buffer(nil, 64<<20)
	for n := 1; in.Scan(); n++ {
		line := bytes.TrimSpace(in.Bytes())
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		var fields map[string]any
		if err := json.Unmarshal(line, &fields); err != nil {
			return fmt.Errorf("%s:%d: %w", path, n, err)
		}
		if after, only := fields["after"]; only && len(fields) == 1 {
			d, err := delay(after)
			if err != nil {
				return fmt.Errorf("%s:%d: %w", path, n, err)
			}
			r.advance(d)
			continue
		}
		e, err := newEvent(fields)
		if err == nil {
			var out outcome
			var logged []string
			if out, logged, err = r.call(e); err == nil {
				r.print(fmt.Sprintf("%s:%d: %s", filepath.Base(path), n, e.Hook), e, out, logged)
				r.report(n, e, out, logged)
			}
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", path, n, err)
		}
	}
	return in.Err()
}

// print prints a call with its result, and compares that with the expectation.
func (r *runner) print(at string, e *Event, out outcome, logged []string) {
	text := at + ": " + out.verdict
	if out.modifiers != nil {
		text += " " + show(out.modifiers)
	}
	if out.note != "" {
		text += " (" + out.note + ")"
	}
	if out.err != "" {
		text += " " + out.err
	}
	fmt.Fprintln(r.o.Out, text)
	for _, l := range logged {
		fmt.Fprintln(r.o.Out, "    "+l)
	}
	switch {
	case e.want == nil:
		r.failed = r.failed || out.verdict == "error"
	case e.want.verdict != "" && e.want.verdict != out.verdict:
		r.fail("expected %s", e.want.verdict)
	case e.want.modifiers != nil && !reflect.DeepEqual(e.want.modifiers, out.modifiers):
		r.fail("expected %s", show(e.want.modifiers))
	}
}

// report passes a call to Options.Report.
func (r *runner) report(line int, e *Event, out outcome, logged []string) {
	if r.o.Report == nil {
		return
	}
	res := Result{Event: line, Hook: e.Hook, Verdict: out.verdict, Note: out.note, Modifiers: out.modifiers, Log: logged}
	if e.want != nil {
		res.Expected = e.want.verdict
	}
	if out.verdict == "error" {
		res.At, res.Error = r.engine.LastFailure(r.name)
	}
	r.o.Report(res)
}

func (r *runner) fail(format string, args ...any) {
	r.failed = true
	fmt.Fprintf(r.o.Out, "    FAIL "+format+"\n", args...)
}

// coverage prints the lines of each file that were not executed.
func (r *runner) coverage() {
	files := make([]string, 0, len(r.lines))
	for f := range r.lines {
		files = append(files, f)
	}
	slices.Sort(files)
	for _, f := range files {
		var missed []string
		for _, l := range r.lines[f] {
			if !r.ran[f][l] {
				missed = append(missed, fmt.Sprint(l))
			}
		}
		all := len(r.lines[f])
		if all == 0 {
			continue
		}
		fmt.Fprintf(r.o.Out, "%s: %d of %d lines ran (%d %%)", f, all-len(missed), all, 100*(all-len(missed))/all)
		if len(missed) > 0 {
			fmt.Fprintf(r.o.Out, ", not %s", strings.Join(missed, ", "))
		}
		fmt.Fprintln(r.o.Out)
	}
	fmt.Fprintf(r.o.Out, "%d calls, %s\n", r.calls, map[bool]string{false: "passed", true: "FAILED"}[r.failed])
}
