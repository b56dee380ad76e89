package scripting

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/scripttest"
	"github.com/lunemq/lunemq/scripting/stubs"
)

const scriptUsage = `usage: lunemq script test FILE [--events FILE] [--bundled DIR]

Runs the hooks of a script outside the broker, with virtual time, and prints
each verdict, modifiers, log lines and which lines ran. FILE is a test in Lua,
NAME_test.lua, or a script: then its own NAME_test.lua is run, or the events of
--events, one JSON object per line:

  {"hook": "auth_on_publish", "client_id": "c1", "topic": "a/b", "payload": "x",
   "after": "10s", "expect": {"verdict": "changed", "modifiers": {"topic": "c"}}}

The verdicts are ok (granted: the password check or ACL is skipped), changed
(changed and passed on), next (passed on), deny, called and error.

The fields are those of the hook's argument table. {"base64": "..."} stands for
a string that is not UTF-8. lunemq-admin script record prints such events of the
running broker. "after" lets time pass before the call, and calls the timers that
become due; a line may have just this field.

FILE may be a module in WebAssembly, NAME.wasm, as well.

lunemq script stubs prints annotations for editors that use LuaLS. stubs c prints
the header lunemq.h for modules in C, stubs go and stubs rust the types for
modules in Go and Rust.

Exit status: 0 all answers were as expected, 1 some were not or no hook was called,
2 wrong usage.
`

// stubGenerators maps the arguments of lunemq script stubs to their generators.
var stubGenerators = map[string]func(io.Writer) error{"stubs": stubs.Lua, "stubs c": stubs.C, "stubs go": stubs.Go, "stubs rust": stubs.Rust}

func (p *plugin) Subcommands() []broker.Subcommand {
	return []broker.Subcommand{{Name: "script", Args: "test FILE [--events FILE] | stubs [c | go | rust]", Summary: "Run a script's hooks outside the broker", Run: p.script}}
}

// script implements lunemq script.
func (p *plugin) script(_ context.Context, proc *broker.Process) int {
	if write := stubGenerators[strings.Join(proc.Args, " ")]; write != nil {
		if err := write(proc.Stdout); err != nil {
			fmt.Fprintln(proc.Stderr, "lunemq:", err)
			return 1
		}
		return 0
	}
	if len(proc.Args) < 2 || proc.Args[0] != "test" {
		fmt.Fprint(proc.Stderr, scriptUsage)
		return 2
	}
	var o scripttest.Options
	flags := flag.NewFlagSet("lunemq script test", flag.ContinueOnError)
	flags.SetOutput(proc.Stderr)
	flags.Usage = func() { fmt.Fprint(proc.Stderr, scriptUsage) }
	flags.StringVar(&o.Events, "events", "", "")
	flags.StringVar(&o.Bundled, "bundled", "", "")
	files := []string{}
	for args := proc.Args[1:]; len(args) > 0; args = flags.Args() {
		if args[0] != "" && args[0][0] != '-' {
			files = append(files, args[0])
			args = args[1:]
		}
		if err := flags.Parse(args); err != nil {
			return 2
		}
	}
	if len(files) != 1 {
		fmt.Fprint(proc.Stderr, scriptUsage)
		return 2
	}
	defaults, err := proc.Program.Load(conf.Sources{})
	if err != nil {
		fmt.Fprintln(proc.Stderr, "lunemq:", err)
		return 1
	}
	o.File, o.Out, o.Start = files[0], proc.Stdout, time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	o.Config = *conf.Section[engine.Config](defaults)
	if o.Bundled == "" {
		o.Bundled = o.Config.BundledDir
	}
	o.Host = func(log *slog.Logger) *lualib.Host { return p.newLibraries(log, defaults, nil) }
	failed, err := scripttest.Run(o)
	if err != nil {
		fmt.Fprintln(proc.Stderr, "lunemq:", err)
	}
	if failed {
		return 1
	}
	return 0
}

// Limits of script try: the number of events, and the time for each. An operator is waiting for the
// result.
const (
	maxTryEvents = 1000
	tryTimeout   = time.Second
	tryTimers    = 10 * time.Second // for all timers together
)

// tryCommand returns the command that shows what a script would answer to events, without
// activating it.
func (p *plugin) tryCommand(host *broker.Host) admin.Command {
	return admin.Command{
		Path: "script try", Changes: true, Secret: true, // events have data of clients
		Doc: "Show what a script would return for events, without activating it\n\nThe events have the format that script record prints. The script cannot reach databases or\nHTTP servers: functions that need them fail. What it would publish is shown, not published.",
		Args: []admin.Arg{
			{Name: "path", Doc: "name of the script", Required: true},
			{Name: "source", Doc: "text of the script; lunemq-admin reads it from a file: source=@FILE", Required: true, Secret: true},
			{Name: "events", Doc: "events, one JSON object per line; or events=@FILE", Required: true, Secret: true},
		},
		Flags:   []admin.Flag{{Name: "table", Kind: admin.FlagBool, Doc: "a row for each call, with its modifiers in JSON and the line of an error"}},
		Columns: tryColumns,
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			if strings.Count(c.Arg("events"), "\n") > maxTryEvents {
				return nil, fmt.Errorf("%w: events= has more than %d lines", admin.ErrUsage, maxTryEvents)
			}
			name := filepath.Base(c.Arg("path"))
			source, err := engine.DecodeSource(name, c.Arg("source"))
			if err != nil {
				return nil, err
			}
			return p.try(host, name, source, c.Arg("events"), c.Bool("table", false))
		},
	}
}

// tryColumns has the columns of "script try --table".
var tryColumns = []string{"event", "hook", "verdict", "expected", "modifiers", "log", "error", "file", "line", "note"}

func tryRow(r scripttest.Result) []any {
	var event, line any
	if r.Event > 0 {
		event = r.Event
	}
	if r.At.Line > 0 {
		line = r.At.Line
	}
	var modifiers []byte
	if r.Modifiers != nil {
		modifiers, _ = json.Marshal(r.Modifiers) // they consist of strings, numbers, booleans, lists and maps
	}
	return []any{event, r.Hook, r.Verdict, r.Expected, string(modifiers), admin.Lines(r.Log), r.Error, r.At.File, line, r.Note}
}

// stubsCommand returns the command that prints the annotations of lunemq script stubs.
func stubsCommand() admin.Command {
	return admin.Command{
		Path: "script stubs", Doc: "Print the hooks and libraries of scripts as annotations for LuaLS\n\nThe dashboard's editor uses them for completion.",
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			var text strings.Builder
			err := stubs.Lua(&text)
			return admin.Text(text.String()), err
		},
	}
}

// try runs a script in a temporary folder, with links to the modules of the active scripts.
func (p *plugin) try(host *broker.Host, name, text, events string, asTable bool) (admin.Result, error) {
	res := host.Config()
	cfg := *engineConfig(res)
	dir, err := os.MkdirTemp("", "lunemq-try")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file, list := filepath.Join(dir, name), filepath.Join(dir, "event")
	if err := errors.Join(linkFiles(cfg.Dir, dir, name), os.WriteFile(file, []byte(text), 0o600),
		os.WriteFile(list, []byte(events), 0o600)); err != nil {
		return nil, err
	}
	cfg.Timeout = min(cfg.Timeout, tryTimeout)
	var out bytes.Buffer
	table := admin.Table{Columns: tryColumns}
	failed, err := scripttest.Run(scripttest.Options{File: file, Events: list, Bundled: cfg.BundledDir, Config: cfg,
		Out: &out, Start: time.Now(), TimerLimit: tryTimers, CacheDir: compiledDir(res),
		Report: func(r scripttest.Result) { table.Rows = append(table.Rows, tryRow(r)) },
		Host: func(log *slog.Logger) *lualib.Host {
			h := p.newLibraries(log, res, host).DryRun()
			h.Log = log
			return h
		}})
	output := strings.ReplaceAll(out.String(), dir+string(filepath.Separator), "")
	if err != nil {
		return nil, errors.New(strings.TrimSpace(output + strings.ReplaceAll(err.Error(),
			dir+string(filepath.Separator), "")))
	}
	table.Failed = failed
	if asTable {
		return table, nil
	}
	if failed {
		return admin.Alert(strings.Split(strings.TrimSpace(output), "\n")), nil
	}
	return admin.Text(output), nil
}

// linkFiles creates symbolic links in to for all visible files in from, except the one named skip.
func linkFiles(from, to, skip string) error {
	from, err := filepath.Abs(from)
	if err != nil {
		return err
	}
	found, err := os.ReadDir(from)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, f := range found {
		if f.Name() != skip && !strings.HasPrefix(f.Name(), ".") {
			err = errors.Join(err, os.Symlink(filepath.Join(from, f.Name()), filepath.Join(to, f.Name())))
		}
	}
	return err
}
