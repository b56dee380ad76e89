package scripting

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func (*plugin) Check(cfg *conf.Result) []error {
	return engine.Check(conf.Section[engine.Config](cfg), broker.Core(cfg).DataDir)
}

// Warnings returns a warning for each call of a function that scripts do not have, or that a database driver will refuse.
func (p *plugin) Warnings(cfg *conf.Result) (list []conf.Problem) {
	scripts := conf.Section[engine.Config](cfg)
	for _, program := range engine.Programs(scripts) {
		for _, c := range program.Missing {
			list = append(list, conf.Problem{File: c.File, Line: c.Line, Severity: conf.Warning,
				Text: "the script calls " + c.Function + ", which is not available to scripts, so the call fails", Remedy: c.Remedy + "; see lunemq-lua(7)"})
		}
		all := engine.WithModules(scripts, program)
		for _, d := range p.drivers {
			if !slices.ContainsFunc(all, func(x *sandbox.Program) bool { return x.Mentions(d.Module) }) {
				continue
			}
			db := d.Open(cfg)
			if w, ok := db.(scriptWarner); ok {
				reported := func(x conf.Problem) bool { return slices.Contains(list, x) } // scripts share modules
				list = append(list, slices.DeleteFunc(w.Warnings(all...), reported)...)
			}
			db.Close()
		}
	}
	return list
}

// scriptWarner is a lualib.Database that can tell from the source of a script which calls will fail.
type scriptWarner interface {
	Warnings(scriptAndModules ...*sandbox.Program) []conf.Problem
}

// ChangeWarnings names the scripts that a change has broken, or that could not be loaded with it.
func (p *plugin) ChangeWarnings(before, after *conf.Result) []string {
	var known []error
	if broker.Enabled(before, p.Name()) {
		known = p.Check(before)
	}
	list := broker.NewErrors(known, p.Check(after))
	own := func(c conf.Change) bool { return c.Key == "plugins.lua" || strings.HasPrefix(c.Key, "script.") }
	if e := p.engine.Load(); e != nil && slices.ContainsFunc(conf.Changes(before, after), own) {
		list = append(list, e.LoadFailures()...)
	}
	return list
}

// warnDisabled warns about script settings that have no effect because the plugin is off.
func warnDisabled(cfg *conf.Result, report func(key, text, remedy string)) {
	scripts := conf.Section[engine.Config](cfg)
	if !broker.Enabled(cfg, "lua") {
		if names := engine.Names(&engine.Config{Dir: scripts.Dir}); len(names) > 0 {
			report("plugins.lua", "the scripts in "+scripts.Dir+" are not loaded, because the plugin lua is off: "+strings.Join(names, ", "),
				"set plugins.lua = on, or remove them")
		}
	}
	var keys []string
	for name := range scripts.Files {
		keys = append(keys, "script."+name+".file")
	}
	broker.WarnDisabled(cfg, "lua", keys, report)
	for _, e := range scripts.Auth.Entries("") {
		if e.Enabled {
			broker.WarnDisabled(cfg, "lua", []string{"script.auth_" + e.Name + ".enabled"}, report)
		}
	}
}

// Authorizes tells the doctor plugin that scripts may decide about topics.
func (*plugin) Authorizes(cfg *conf.Result) bool { return len(engine.Names(engineConfig(cfg))) > 0 }

// Examine checks the permissions of the script directory and the use of the scripts, and logs in to the databases that scripts mention.
func (p *plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	scripts := conf.Section[engine.Config](cfg)
	var servers []diagnose.Server
	for _, module := range engine.ExternalLibraries(scripts) {
		i := slices.IndexFunc(p.drivers, func(d Driver) bool { return d.Module == module })
		if i < 0 {
			continue
		}
		d := p.drivers[i]
		hosts, _ := cfg.Get(d.Prefix + ".host")
		port, _ := cfg.Get(d.Prefix + ".port")
		for address := range strings.SplitSeq(hosts.Value, ",") { // MongoDB may have several
			if _, _, err := net.SplitHostPort(address); err != nil {
				address = net.JoinHostPort(address, port.Value)
			}
			servers = append(servers, diagnose.Server{What: module + ", for scripts", Address: address,
				Remedy:      "start it, or fix " + d.Prefix + ".host and .port: scripts that need it fail, and refuse clients",
				Query:       func(ctx context.Context) error { return p.probe(ctx, cfg, d) },
				QueryRemedy: "fix the settings " + d.Prefix + ", or the database: scripts that need it fail, and refuse clients"})
		}
	}
	return slices.Concat(diagnose.CheckPolicyFiles(scripts.Dir), p.examineScripts(cfg), diagnose.CheckServers(ctx, servers))
}

// probe runs the test query of a driver through a script, with the configuration that scripts use.
func (p *plugin) probe(ctx context.Context, cfg *conf.Result, d Driver) error {
	program, err := sandbox.Compile("", d.Module+`.ensure_pool({pool_id = "p", size = 1}) `+d.Module+"."+d.Probe)
	if err != nil {
		return err
	}
	libraries, s := p.newLibraries(slog.New(slog.DiscardHandler), cfg, nil), sandbox.New(sandbox.Options{})
	defer libraries.Close()
	defer s.Close()
	libraries.Open(s, "")
	if err := s.Load(ctx, sandbox.Limits{Time: 3 * time.Second, Memory: 1 << 20}, program); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), ":1: "))
	}
	return nil
}
