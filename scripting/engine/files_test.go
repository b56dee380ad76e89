package engine

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/conf/filewatch"
)

// withoutDefaultDir starts an engine whose directory is the default one, and does not exist.
func withoutDefaultDir(t *testing.T) *rig {
	real := defaultDir
	t.Cleanup(func() { defaultDir = real })
	defaultDir = filepath.Join(t.TempDir(), "lunemq", "lua")
	r := start(t, nil, func(c *Config) { c.Dir = defaultDir })
	r.dir = defaultDir
	return r
}

func TestDefaultDir_MayBeMissing(t *testing.T) {
	r := withoutDefaultDir(t)
	p := r.Plugin()
	if _, err := os.Stat(r.dir); err == nil || r.log.String() != "" || p.Points() != nil || Check(r.cfg.Load(), "") != nil {
		t.Errorf("directory: %v, hooks: %q, log: %s", err, p.Points(), r.log.String())
	}
	r.write("a.lua", hooked(`return false`))
	<-r.changed
	r.expect(alice, "t", "deny")

	if err := os.Rename(r.dir, r.dir+".away"); err != nil {
		t.Fatal(err)
	}
	r.logged("cannot read the script directory")
	r.expect(alice, "t", "deny")
}

func TestDefaultDir_CreatedByDeploy(t *testing.T) {
	r := withoutDefaultDir(t)
	if _, err := r.Deploy("a.lua", hooked(`return false`)); err != nil {
		t.Fatal(err)
	}
	r.expect(alice, "t", "deny")
}

func TestWatch_PollsWithoutInotify(t *testing.T) {
	withoutInotify(t)
	synctest.Test(t, func(t *testing.T) {
		r := start(t, nil)
		r.write("a.lua", hooked(`return false`))
		r.logged("script loaded")
	})
}

// withoutInotify makes engines poll their directories, which also works in simulated time.
func withoutInotify(t *testing.T) {
	t.Cleanup(func() { newWatcher = filewatch.Notify })
	newWatcher = func(context.Context, *slog.Logger, func()) (*filewatch.Watcher, error) { return nil, syscall.EMFILE }
}
