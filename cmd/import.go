package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/progress"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cmd/internal/mosquittodb"
	"github.com/lunemq/lunemq/conf"
)

// importOptions are the flags of lunemq import, besides --replace.
type importOptions struct {
	partial              bool
	mountpoints, bridges []string
}

// bridgePrefix begins the client identifier of a bridge's local session, see package bridge.
const bridgePrefix = "bridge:"

// importMosquitto implements lunemq import.
func importMosquitto(ctx context.Context, p process, o options) int {
	mapping, err := o.imports.mapping()
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq import:", err)
		return 2
	}
	res, err := p.load(o)
	if err == nil {
		err = res.Err()
	}
	if err == nil {
		status := progress.Start(p.stderr, "import")
		err = importFile(ctx, p.args[0], res, o, mapping, status.Writer(p.stdout))
		status.Stop()
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq import:", err)
		return 1
	}
	return 0
}

// mapping returns the options that --mountpoint and --bridge set.
func (o importOptions) mapping() (mosquittodb.Options, error) {
	m := mosquittodb.Options{Mountpoints: map[string]string{}, Bridges: map[string]string{}}
	for _, arg := range o.mountpoints {
		i := strings.LastIndexByte(arg, '=')
		prefix, name := arg[:max(i, 0)], arg[i+1:]
		if _, repeated := m.Mountpoints[prefix]; repeated || name == "" {
			return m, fmt.Errorf("--mountpoint %q: specify NAME or PREFIX=NAME, and each prefix only once", arg)
		}
		if name == "off" { // as for listeners
			name = ""
		}
		m.Mountpoints[prefix] = name
	}
	for _, arg := range o.bridges {
		i := strings.LastIndexByte(arg, '=')
		id, name := arg[:max(i, 0)], bridgePrefix+arg[i+1:]
		if id == "" || name == bridgePrefix || m.Bridges[id] != "" || slices.Contains(slices.Collect(maps.Values(m.Bridges)), name) {
			return m, fmt.Errorf("--bridge %q: specify CLIENT_ID=NAME, and each of them only once", arg)
		}
		m.Bridges[id] = name
	}
	return m, nil
}

// importFile makes the content of a mosquitto.db the store of a stopped broker, and prints a summary.
func importFile(ctx context.Context, path string, res *conf.Result, o options, settings mosquittodb.Options, out io.Writer) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return fmt.Errorf("%s is JSON, not a mosquitto.db; nothing was changed; to import a dynamic-security.json, name it in "+
			"users.dynamic_security_file, or run lunemq-admin user import source=@%[1]s", path)
	}
	file, err := mosquittodb.Parse(data)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w; nothing was changed", path, err)
	case file.Incomplete != nil && !o.imports.partial:
		return fmt.Errorf("%s: %w; nothing was changed; copy the file again, or use --partial to import what it has", path, file.Incomplete)
	case conf.Section[pebblestore.Config](res).Engine == "memory":
		return errors.New("persistence.engine is memory, so the broker would not read the imported data: set persistence.engine = pebble")
	}
	cfg := broker.Core(res)
	settings.Now, settings.Sessions = time.Now(), &cfg.Sessions.Config
	settings.Anonymous, settings.Each = cfg.Access.AllowAnonymous, cfg.Sessions.Overlapping == "each"
	served := map[string]bool{}
	for _, d := range cfg.Listeners.Declared() {
		if d.Client != nil {
			served[string(d.Client.Mountpoint)] = true
			settings.Anonymous = settings.Anonymous || d.Client.Anonymous
		}
	}
	var report *mosquittodb.Report
	kept, err := datadir.Import(ctx, cfg.DataDir, o.replace, func(st *pebblestore.Store) (err error) {
		report, err = file.Import(ctx, st, settings)
		return err
	})
	opened := []string{datadir.LockFile, datadir.Store} // by a refused import too
	if kept != "" {
		opened = append(opened, filepath.Base(kept))
	}
	for _, name := range opened {
		if e := copyOwner(cfg.DataDir, cfg.DataDir, filepath.Join(cfg.DataDir, name)); err == nil && !errors.Is(e, fs.ErrNotExist) {
			err = e
		}
	}
	if err != nil {
		return err
	}
	fmt.Fprint(out, report)
	for _, name := range slices.Sorted(maps.Keys(report.Mountpoints)) {
		if !served[name] {
			fmt.Fprintf(out, "Warning: no listener has the mountpoint %q, so clients cannot reach the data that was imported there. See --mountpoint.\n", name)
		}
	}
	if users, _ := res.Get("users.dynamic_security_file"); users.Value != "" {
		fmt.Fprintf(out, "The users and roles in %s are imported at the first start.\n", users.Value)
	}
	if kept != "" {
		fmt.Fprintf(out, "The previous store is kept as %s.\n", kept)
	}
	fmt.Fprintln(out, "Mosquitto saves its file when it stops. If it is still running, stop it and import again with --replace.")
	fmt.Fprintf(out, "The store in %s is ready. Start the broker.\n", cfg.DataDir)
	return nil
}
