package doctor

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// examine checks everything that the configuration names.
func examine(ctx context.Context, program *broker.Program, res *conf.Result) []diagnose.Finding {
	cfg := broker.Core(res)
	out := files(program, res, cfg)
	connections := 0
	for _, d := range cfg.Listeners.Declared() {
		connections += d.Spec.MaxConnections
		if d.Spec.MaxConnections == 0 { // unlimited
			connections = math.MinInt / 2
		}
		if d.Spec.TLS == nil {
			continue
		}
		if c, err := d.Spec.TLS.ReadCertificate(); err == nil { // CheckFiles reports errors
			out = append(out, diagnose.CheckCertificate(time.Now(), d.Spec.Name, c))
		}
		out = append(out, diagnose.CheckSecret(d.Spec.TLS.KeyFile)...)
	}
	if most := cfg.Listeners.MaxTotal; most > 0 && (connections < 0 || most < connections) {
		connections = most
	}
	descriptors, _ := pressure.Descriptors()
	out = append(out, diagnose.ReadLimits("/proc", descriptors).Check(max(0, connections))...)
	out = append(out, disk(cfg)...)
	if yes, known := diagnose.Synchronised(); known {
		out = append(out, diagnose.CheckClock(yes))
	}
	return slices.Concat(out, shadowed(program, res), program.Examine(ctx, res))
}

// permitter is a plugin that may permit all clients to publish and subscribe to all topics.
type permitter interface{ PermitsAll(*conf.Result) bool }

// authorizer is a plugin that may decide about publishing and subscribing.
type authorizer interface{ Authorizes(*conf.Result) bool }

// shadowed finds the plugins that are never asked, because one before them permits everything.
func shadowed(program *broker.Program, res *conf.Result) (out []diagnose.Finding) {
	first := ""
	for _, name := range broker.Core(res).PluginOrder() {
		x := program.Plugins[slices.IndexFunc(program.Plugins, func(x broker.Plugin) bool { return x.Name() == name })]
		if a, ok := x.(authorizer); ok && first != "" && a.Authorizes(res) {
			out = append(out, diagnose.Finding{Check: "plugins", What: name, State: diagnose.Warning,
				Text:   "is never called to authorize publish and subscribe: the ACL comes first and allows everything",
				Remedy: "give it a lower plugins." + name + ".priority than " + first + ", or narrow the rules of " + first})
		}
		if p, ok := x.(permitter); ok && first == "" && p.PermitsAll(res) {
			first = name
		}
	}
	return out
}

// files checks the files of the configuration and the data.
func files(program *broker.Program, res *conf.Result, cfg *core.Config) (out []diagnose.Finding) {
	bad, reader := program.CheckFilesAsOwner(res)
	for _, err := range bad {
		remedy := "fix it; lunemq check reports the same problem"
		if reader != "" && errors.Is(err, fs.ErrPermission) {
			remedy = "let " + reader + " read it: the broker runs as that user, the owner of data_dir"
		}
		for _, line := range broker.Explain(res, err) {
			out = append(out, diagnose.Finding{Check: "files", State: diagnose.Bad, Text: line, Remedy: remedy})
		}
	}
	out = append(out, diagnose.CheckDir(cfg.DataDir)...)
	if run := filepath.Dir(cfg.Admin.Socket); run != filepath.Clean(cfg.DataDir) {
		out = append(out, diagnose.CheckDir(run)...)
	}
	seen := map[string]bool{}
	for _, v := range res.Values() { // files that secrets are read from
		if file := cmp.Or(v.Origin.ValueFile, v.Origin.File); v.Value == value.Hidden && v.Origin.File != "" && !seen[file] {
			seen[file] = true
			out = append(out, diagnose.CheckSecret(file)...)
		}
	}
	return out
}

// disk checks the space and the speed of the disk with the data.
func disk(cfg *core.Config) (out []diagnose.Finding) {
	dir := filepath.Clean(cfg.DataDir)
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir) // data_dir is made on the same disk
	}
	w := pressure.New(&cfg.Pressure, dir, new(alarm.List))
	defer w.Close()
	if free := w.FreeDisk(); free > 0 {
		out = append(out, diagnose.CheckSpace(dir, free, w.MinDisk()))
	}
	if took, err := diagnose.MeasureSync(dir); err == nil { // files reports errors
		out = append(out, diagnose.CheckSync(dir, took))
	}
	return out
}
