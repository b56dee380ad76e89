package operate

import (
	"bytes"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestDoctor causes the findings about the configuration. Those about the machine are tested in
// broker/admin/diagnose.
func TestDoctor(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	if err := os.Mkdir(filepath.Join(dir, "lua"), 0o755); err != nil {
		t.Fatal(err)
	}
	write("lua/a.lua", `hooks = {auth_on_publish = function() return redis.cmd("p", "get a") end}`, 0o646)
	ca := certtest.NewCA(t, "ca")
	pair := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(48 * time.Hour) })
	file := write("l.conf", strings.Join([]string{
		"data_dir = " + filepath.Join(dir, "data"), "admin.socket = " + filepath.Join(dir, "s", "admin.sock"),
		"acl.acl_file = " + write("acl", "topic #\n", 0o646), "passwd.password_file = " + write("passwd", "", 0o644),
		"plugins.bridge = on", "bridge.tcp.office = 127.0.0.1:1",
		"plugins.lua.priority = 0", "script.script_dir = " + filepath.Join(dir, "lua"), "script.redis.port = 1",
		"listener.ssl.default = 127.0.0.1:0", "listener.ssl.default.max_connections = 2000000", "listener.ssl.default.certfile = " + pair.CertFile, "listener.ssl.default.keyfile = " + pair.KeyFile,
		"nodename = lunemq@n1", "cluster.secret = f3a1c0de9b7e4d2a8c65", "listener.link.default = 127.0.0.1:0",
		"cluster.etcd.mode = embedded", "cluster.etcd.peers = lunemq@n1=127.0.0.1:3,lunemq@n2=127.0.0.1:2",
	}, "\n"), 0o644)
	examined := func(want int, set ...string) string {
		t.Helper()
		var out bytes.Buffer
		args := []string{"doctor", "--conf", file}
		for _, s := range set {
			args = append(args, "--set", s)
		}
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: args, Stdout: &out, Stderr: &out}); status != want {
			t.Errorf("status %d, want %d\n%s", status, want, &out)
		}
		return out.String()
	}
	sick := examined(1)
	for _, want := range []string{
		"l.conf | bad | its secrets are readable", "passwd | bad | its secrets are readable", "lua/a.lua | bad | any local user", "/acl | bad | any local user", "ssl.default | warning | CN=broker", "file descriptors | warning | ",
		"lua | warning | is never called", "redis, for scripts | bad | dial", "node lunemq@n2 | bad | dial", "bridges | office | bad | bridge: dial",
	} {
		if !hasRow(sick, want) {
			t.Errorf("%q lacks in\n%s", want, sick)
		}
	}
	port := "script.redis.port=" + e2etest.FakeRedis(t, "right", "")
	for password, want := range map[string]string{"right": "ok | 127.0.0.1:", "wrong": "bad | redis.cmd: ping: WRONGPASS"} {
		if got := examined(1, port, "script.redis.host=127.0.0.1", "script.redis.password="+password); !hasRow(got, "redis, for scripts | "+want) {
			t.Errorf("with the %s password:\n%s", password, got)
		}
	}
	if strings.Contains(sick, "node lunemq@n1") {
		t.Errorf("it looks for itself:\n%s", sick)
	}
	if got := examined(1, "acl.acl_file="+filepath.Join(dir, "none")); !hasRow(got, "files | | bad | ") {
		t.Errorf("a missing file is not found:\n%s", got)
	}
	file = write("indirect.conf", "data_dir = "+filepath.Join(dir, "data")+"\ncluster.secret = $(<secret)\n", 0o644)
	for mode, want := range map[os.FileMode]string{0o600: "ok", 0o644: "bad"} {
		write("secret", "f3a1c0de9b7e4d2a8c65", mode)
		if got := examined(1, "acl.acl_file="+filepath.Join(dir, "acl")); !hasRow(got, "/secret | "+want) || hasRow(got, "indirect.conf | bad") {
			t.Errorf("with a secret in a file of mode %v:\n%s", mode, got)
		}
	}
}

// hasRow reports whether a table has a row with these consecutive cells. The first may be the end
// of a cell, the last the beginning of one.
func hasRow(table, cells string) bool {
	for line := range strings.Lines(table) {
		if strings.Contains(strings.Join(strings.Fields(line), " "), strings.TrimSpace(cells)) {
			return true
		}
	}
	return false
}

// TestDoctor_Running: the running broker also reports its alarms.
func TestDoctor_Running(t *testing.T) {
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"))...)
	if got := r.Admin("doctor"); !strings.Contains(got, `"check":"alarms"`) || !strings.Contains(got, `"check":"disk"`) {
		t.Errorf("got %s", got)
	}
}

// TestDoctor_Exporters: a receiver of metrics that does not answer is reported. For traps, which are
// not acknowledged, the text says what the receiver must know to accept them.
func TestDoctor_Exporters(t *testing.T) {
	traps, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer traps.Close()
	r := e2etest.Serve(t, e2etest.PlainConf(t, "graphite_enabled = on\ngraphite_host = 127.0.0.1\ngraphite_port = 1\ngraphite.good.host = 127.0.0.1\ngraphite.good.port = "+deafPort(t)+
		"\nsnmp.target.noc = "+traps.LocalAddr().String()+"\nsnmp.target.noc.user = noc\nsnmp.user.noc.auth = sha256:correct horse\n"))
	brokertest.Eventually(t, func() bool {
		got := r.Command("doctor")
		return hasRow(got, "exporters | graphite default | bad | dial tcp 127.0.0.1:1: ") && hasRow(got, "exporters | graphite good | ok |") &&
			hasRow(got, "exporters | snmp noc | ok |") && hasRow(got, "knows the user noc for the engine ID 0x80001f88")
	})
}

// deafPort returns a port that accepts connections and never answers.
func deafPort(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)
}
