//go:build integration

package dashboard

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_NoPathsWithoutKey: no file or answer that needs no API key names a directory of the machine, although
// the broker has a Unix socket, a script from elsewhere and an alarm about its data directory.
func TestIntegration_NoPathsWithoutKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	script := filepath.Join(dir, "elsewhere.lua")
	if err := os.WriteFile(script, []byte(refusing("secret")), 0o600); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, "listener.tcp.unix=local:"+dir+"/mqtt.sock:0", "min_free_disk=900000GB")
	d.Admin(t, "script", "load", "path="+script)
	programs := filepath.Dir(e2etest.Binary(t, "lunemq"))
	get := func(path string) string {
		resp, err := http.Get("http://" + d.Ready["http.default"] + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode == http.StatusTooManyRequests {
			t.Fatal(path, resp.Status, err)
		}
		for line := range strings.Lines(string(body)) {
			if strings.Contains(line, dir) || strings.Contains(line, programs) {
				t.Errorf("%s reveals a path: %s", path, line)
			}
		}
		return string(body)
	}
	for path, want := range map[string]string{"/metrics": `alarm="disk_low"`, "/status.json?past=true": `"ip":"local"`, "/health": "disk_low"} {
		if body := get(path); !strings.Contains(body, want) {
			t.Errorf("%s lacks %s: %.300s", path, want, body)
		}
	}
	paths := strings.Fields("/ /status /else /health/ping /health/ready /health/listeners /health/listeners_full_cluster " +
		"/api/v1/config/show /api/openapi.json /api/v2/client /restmqtt/api/v1/publish /debug/pprof/")
	assets, err := os.ReadDir(e2etest.Path("broker/plugins/dashboard/assets"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range assets {
		paths = append(paths, "/page/"+file.Name())
	}
	for _, path := range paths {
		get(path)
	}
}
