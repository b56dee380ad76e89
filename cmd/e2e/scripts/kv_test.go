package scripts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestPersistentKV: a persistent table survives a restart of the broker and of the plugin, also with a change made
// just before it.
func TestPersistentKV(t *testing.T) {
	dir := t.TempDir()
	const script = `kv.ensure_table{name = "kept", persistent = true} kv.ensure_table{name = "volatile"}
		local n = kv.incr("kept", "loads")
		kv.insert("kept", {[n] = true}) kv.delete("kept", n - 1)
		log.info("load " .. n .. " with " .. kv.count("kept") .. " keys, volatile " .. kv.incr("volatile", "loads"))`
	if err := os.WriteFile(filepath.Join(dir, "count.lua"), []byte("keep_state = true "+script), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, n := range []int{1, 3} {
		r := e2etest.ServeWithACL(t, "topic #\n", "plugins.lua=on", "data_dir="+filepath.Join(dir, "data"), "script.script_dir="+dir)
		r.Logged(fmt.Sprintf("load %d with 2 keys, volatile 1", n))
		r.Says("plugin disable --name=lua", "Done")
		r.Says("plugin enable --name=lua", "Done")
		r.Logged(fmt.Sprintf("load %d with 2 keys", n+1))
		r.End(0)
	}
}
