package operate

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin/remote"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// runAdmin runs the program lunemq-admin, and returns its output and exit status.
func runAdmin(r *e2etest.Server, words ...string) (string, int) {
	var out strings.Builder
	args := append([]string{"--socket", filepath.Join(r.Dir, "run", "admin.sock")}, words...)
	status := remote.Run("", args, nil, &out, &out)
	return out.String(), status
}

// saveBundle runs debug bundle with the default file name, and returns the files in the bundle.
// Profiles are decompressed.
func saveBundle(t *testing.T, r *e2etest.Server) map[string]string {
	t.Helper()
	out, status := runAdmin(r, "debug", "bundle", "--seconds=0")
	names, _ := filepath.Glob("lunemq-bundle-*.tar.gz")
	if status != 0 || len(names) != 1 || !strings.HasSuffix(out, "writing "+names[0]+"\n") {
		t.Fatalf("status %d, files %v: %s", status, names, out)
	}
	gunzip := func(data []byte, err error) []byte {
		var zipped io.Reader
		if err == nil {
			zipped, err = gzip.NewReader(bytes.NewReader(data))
		}
		if err == nil {
			data, err = io.ReadAll(zipped)
		}
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	files := map[string]string{}
	for archive := tar.NewReader(bytes.NewReader(gunzip(os.ReadFile(names[0])))); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		data, _ := io.ReadAll(archive)
		if path.Ext(h.Name) == ".pprof" {
			data = gunzip(data, nil)
		}
		files[path.Base(h.Name)] = string(data)
	}
}

// TestDebugBundle: a bundle has all its parts and no secret, wherever the secret has come from.
func TestDebugBundle(t *testing.T) {
	const secret = "canary-0123456789-0123456789"
	t.Chdir(t.TempDir())
	lines := []string{"listener.tcp.default = 127.0.0.1:0", "persistence.engine = memory", "log.console.level = debug",
		"plugins.acl = off", "passwd.password_file = passwd", "plugins.webhooks = on", "plugins.bridge = on", "cluster.etcd.user = u",
		"ldap.bind_dn = cn=broker",
		"webhooks.w.hook = auth_on_register_m5",
		fmt.Sprintf("webhooks.w.endpoint = http://%[1]s:%[1]s@127.0.0.1:1/%[1]s?token=%[1]s", secret),
		"bridge.tcp.b = 127.0.0.1:1", "bridge.tcp.b.topic.1 = a out", "bridge.tcp.b.username = u", "bridge.tcp.b.password = " + secret,
		"passwd.user.u = " + secret, "snmp.community.c = " + secret, "snmp.user.u.auth = sha256:" + secret, "snmp.user.u.priv = aes:" + secret}
	schema, err := conf.New(e2etest.Program().Sections()...)
	if err != nil {
		t.Fatal(err)
	}
	defaults, err := schema.Load(conf.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	before := len(lines)
	for _, k := range schema.Settings() {
		// This finds the secrets without a NAME in their setting, also those that are added later.
		if res, err := schema.Load(conf.Sources{Set: []string{k.Pattern + "=" + secret}}); err == nil && k.Pattern == strings.ToLower(k.Pattern) {
			was, _ := defaults.Get(k.Pattern)
			if v, _ := res.Get(k.Pattern); v.Value == value.Hidden && was.Value == "" {
				lines = append(lines, k.Pattern+" = "+secret)
			}
		}
	}
	if n := len(lines) - before; n < 10 {
		t.Fatalf("only %d settings are secrets", n)
	}
	for name, text := range map[string]string{"lunemq.conf": strings.Join(lines, "\n") + "\n", "passwd": ""} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := e2etest.Serve(t, "lunemq.conf")
	key := strings.TrimSpace(r.Command("api-key", "create", "scope=mgmt"))
	r.Command("set", "script.redis.password="+secret+"-new")
	r.Command("set", "cluster.secret="+secret+"-next", "--persist")
	brokertest.Connect(t, r.Ready["tcp.default"],
		packet.Connect{ClientID: "visitor", HasUsername: true, Username: "nobody", HasPassword: true, Password: []byte(secret)})
	r.Logged("visitor")

	files := saveBundle(t, r)
	for name, want := range map[string]string{"version.txt": "lunemq " + e2etest.Program().Version, "settings.txt": "http://127.0.0.1:1/" + value.Hidden,
		"metrics.txt": "mqtt_connect_received", "alarms.txt": "", "log.txt": "visitor", "listeners.txt": "127.0.0.1",
		"goroutine.txt": "goroutine profile", "goroutine.pprof": "goroutine", "heap.pprof": "inuse_space"} {
		if text, ok := files[name]; !ok || !strings.Contains(text, want) {
			t.Errorf("%s is missing or lacks %q:\n%.2000s", name, want, text)
		}
	}
	if text, ok := files["errors.txt"]; ok {
		t.Errorf("parts are missing:\n%s", text)
	}
	for name, text := range files {
		for line := range strings.Lines(text) {
			if strings.Contains(line, "canary") || strings.Contains(line, key) {
				t.Errorf("%s has a secret: %s", name, line)
			}
		}
	}
}

// TestDebugBundle_LogOff: without a console or file log the bundle still has the warnings.
func TestDebugBundle_LogOff(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("lunemq.conf", []byte("plugins.passwd = off\nplugins.acl = off\npersistence.engine = memory\nlog.console = off\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if log := saveBundle(t, e2etest.Serve(t, "lunemq.conf"))["log.txt"]; !strings.Contains(log, "kept in memory only") {
		t.Errorf("log.txt has %q", log)
	}
}

// TestDebug_SocketOnly: no API key gets a profile or a bundle from an HTTP listener.
func TestDebug_SocketOnly(t *testing.T) {
	r := e2etest.AdminBroker(t)
	key := strings.TrimSpace(r.Command("api-key", "create", "scope=mgmt"))
	socket := &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", filepath.Join(r.Dir, "run", "admin.sock"))
		}}}
	for target, refusal := range map[string]int{"/debug/pprof/heap": http.StatusNotFound,
		"/api/v1/debug/profile/heap": http.StatusForbidden, "/api/v1/debug/bundle?--seconds=0": http.StatusForbidden} {
		for client, want := range map[*http.Client]int{socket: http.StatusOK, http.DefaultClient: refusal} {
			req, err := http.NewRequest(http.MethodGet, "http://"+r.Ready["http.default"]+target, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("X-Api-Key", key)
			resp, err := client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if resp.StatusCode != want || bytes.HasPrefix(body, []byte("\x1f\x8b")) != (want == http.StatusOK) {
				t.Errorf("%s: status %d, want %d: %.100q", target, resp.StatusCode, want, body)
			}
		}
	}
	if out, status := runAdmin(r, "debug", "profile", "disk", "--file=x"); status != 2 || !strings.Contains(out, "available: cpu, heap") {
		t.Errorf("status %d: %s", status, out)
	}
	if _, err := os.Stat("x"); err == nil {
		t.Error("a failed command has written its file")
	}
}
