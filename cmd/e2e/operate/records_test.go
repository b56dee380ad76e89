package operate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestBackup_HasSharedRecords: API keys, tenants, deployed scripts and their modules return with a restore on an empty
// machine, and records import adds those of a backup to a running broker.
func TestBackup_HasSharedRecords(t *testing.T) {
	serve := func(dir string) *e2etest.Server {
		return e2etest.Serve(t, e2etest.Quickstart, append([]string{"data_dir=" + filepath.Join(dir, "data"),
			"script.script_dir=" + filepath.Join(dir, "lua"), "plugins.lua=on", "plugins.acl=off"}, e2etest.AnyPort...)...)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	r := serve(t.TempDir())
	r.Says("api-key add key=mine scope=metrics", "ok")
	r.Says("tenant add mountpoint=acme max_connections=71", "Done")
	for _, file := range [][2]string{{"z/util.lua", "return {}"}, {"a.lua", `require("z.util") hooks = {}`}, {"gone.lua", "hooks = {}"}} {
		if out := r.Command("script", "deploy", "path="+file[0], "source="+file[1]); !strings.Contains(out, "deployed") {
			t.Fatal(out)
		}
	}
	r.Says("script undeploy path=gone.lua", "removed")
	r.Says("store backup "+backup, "Done")
	r.Says("tenant delete mountpoint=acme", "Done")
	r.Says("records import "+filepath.Join(backup, "shared.db")+" --collection=tenants", "nothing was changed")
	r.Says("tenant show mountpoint=acme", "is not a tenant")
	r.Says("records import "+filepath.Join(backup, "shared.db")+" --collection=tenants --yes", "tenants")
	r.Says("tenant show", "71")

	dir := t.TempDir()
	if out, status := e2etest.Command("restore", backup, "--conf", os.DevNull, "--set", "data_dir="+filepath.Join(dir, "data")); status != 0 {
		t.Fatal(out)
	}
	r = serve(dir)
	r.Says("api-key show", "metrics")
	r.Says("tenant show", "71")
	if out := r.Command("script", "show"); !strings.Contains(out, "a.lua") || strings.Contains(out, "gone.lua") {
		t.Errorf("the scripts are\n%s", out)
	}
	r.Says("script forget path=a.lua", "Done")
	r.Says("script forget path=a.lua", "has no shared record")
	r.Says("records show --collections", "api_keys", "scripts")
}
