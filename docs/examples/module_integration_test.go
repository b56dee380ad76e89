//go:build integration

package examples

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
)

// run runs a command in dir and returns its standard output.
func run(t *testing.T, dir string, command ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), command[0], command[1:]...)
	var stderr strings.Builder
	c.Dir, c.Stderr = dir, &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", command, err, out, &stderr)
	}
	return string(out)
}

// build copies an example into a module of its own, and builds the program ./example there.
func build(t *testing.T, example string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	root, err := filepath.Abs("../..")
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(example))
	}
	if err != nil {
		t.Fatal(err)
	}
	run(t, dir, "sed", "-i", "s#github.com/lunemq/lunemq/docs/examples/"+example+"#example.com/app#", "main.go")
	run(t, dir, "find", ".", "-name", "*_test.go", "-delete")
	run(t, dir, "cp", filepath.Join(root, "go.sum"), ".")
	run(t, dir, "go", "mod", "init", "example.com/app")
	run(t, dir, "go", "mod", "edit", "-require=github.com/lunemq/lunemq@v0.0.0", "-replace=github.com/lunemq/lunemq="+root)
	run(t, dir, "go", "build", "-mod=mod", "-ldflags=-s -w", "-o", "example", ".")
	return dir
}

func TestAcceptance_Embed(t *testing.T) {
	dir := build(t, "embed")
	if got := run(t, dir, "./example", "lua"); got != "plant/1 HELLO\n" {
		t.Errorf("got %q", got)
	}
	linked := run(t, dir, "go", "version", "-m", "example")
	if !strings.Contains(linked, "gopher-lua") {
		t.Errorf("Lua is not among the modules:\n%s", linked)
	}
	for _, name := range []string{"etcd", "google.golang.org/grpc", "pgx", "mysql", "mongo", "redigo", "gomemcache", "gosnmp", "cobra"} {
		if strings.Contains(linked, name) {
			t.Errorf("the program links %s", name)
		}
	}
}

// TestAcceptance_CustomBuild follows docs/guides/plugins.md.
func TestAcceptance_CustomBuild(t *testing.T) {
	dir := build(t, "custom")
	conf := "data_dir = data\nadmin.socket = admin.sock\nmin_free_disk = 300MB\nallow_anonymous = on\nplugins.passwd = off\nacl.acl_file = acl\n" +
		"listener.tcp.default = 127.0.0.1:0\nlistener.http.default = 127.0.0.1:0\nplugins.quarantine = on\nplugins.quarantine.priority = 1\n"
	for name, text := range map[string]string{"lunemq.conf": conf, "acl": "topic #\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("example", filepath.Join(dir, "lunemq-admin")); err != nil {
		t.Fatal(err)
	}
	serve := exec.CommandContext(t.Context(), "./example", "serve", "--conf", "lunemq.conf")
	serve.Dir, serve.Stderr = dir, t.Output()
	stdout, err := serve.StdoutPipe()
	if err == nil {
		err = serve.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = serve.Process.Signal(syscall.SIGTERM)
		if err := serve.Wait(); err != nil {
			t.Error(err)
		}
	}()
	ready, _ := bufio.NewReader(stdout).ReadString('\n')
	at := strings.Fields(strings.NewReplacer("tcp.default=", "", "http.default=", "").Replace(ready))
	if len(at) != 3 {
		t.Fatalf("ready line: %q", ready)
	}
	admin := func(words ...string) string {
		return run(t, dir, append([]string{"./lunemq-admin", "--socket", "admin.sock"}, words...)...)
	}
	admin("set", "quarantine.prefix=lab/")
	for _, topic := range []string{"lab/1", "plant/1"} {
		run(t, dir, "mosquitto_pub", "-V", "5", "-q", "1", "-m", "x", "-L", "mqtt://"+at[1]+"/"+topic)
	}
	if got := strings.Join(strings.Fields(admin("quarantine", "show")), " "); !strings.Contains(got, "| lab/ | 1 |") {
		t.Errorf("quarantine show: %s", got)
	}
	counted := regexp.MustCompile(`(?m)^\w*quarantine_moved\w*(\{.*\})? 1$`)
	brokertest.Eventually(t, func() bool { // a snapshot of the metrics is kept for a second
		return counted.MatchString(run(t, dir, "curl", "-sf", "http://"+at[2]+"/metrics"))
	})
}
