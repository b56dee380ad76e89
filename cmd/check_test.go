package cmd_test

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "l.conf")
	if err := os.WriteFile(file, []byte("allow_anonymous = maybe\n\nmax_inflight_mesages = 5\nacl.acl_file = /nowhere\ndata_dir =\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 1 {
		t.Errorf("status %d", status)
	}
	for _, want := range []string{file + ":1: error:", file + ":3: error:", "max_inflight_messages", file + ":5: error: data_dir"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
	out.Reset()
	doubtful := filepath.Join(dir, "snmp.conf")
	if err := os.WriteFile(doubtful, []byte("plugins.acl = off\nplugins.passwd = off\nsnmp.listen = 127.0.0.1:0\nsnmp.community.c = public\nsnmp.community.c.sources = 192.0.2.1\nmin_free_disk = 80MB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for strict, want := range map[string]int{"": 0, "--strict": 1} {
		args := append([]string{"check", "--conf", doubtful}, strings.Fields(strict)...)
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: args, Stdout: &out, Stderr: &out}); status != want || !strings.Contains(out.String(), doubtful+":4: warning: snmp.community.c is the first") || !strings.Contains(out.String(), doubtful+":6: warning: min_free_disk = 80MB") {
			t.Errorf("check %s: status %d\n%s", strict, status, &out)
		}
	}
	out.Reset()
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", e2etest.Quickstart, "--set", "acl.acl_file=" + e2etest.Path("conf/quickstart.acl")}, Stdout: &out, Stderr: &out}); status != 0 {
		t.Errorf("status %d\n%s", status, &out)
	}
	out.Reset()
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"config", "--conf", e2etest.Quickstart, "--changed"}, Stdout: &out, Stderr: &out}); status != 0 || !strings.Contains(out.String(), "allow_anonymous = on  ## "+e2etest.Quickstart+":10") {
		t.Errorf("status %d\n%s", status, &out)
	}
	if strings.Contains(out.String(), "## default") {
		t.Errorf("keys at their default are shown as changed:\n%s", &out)
	}
}

// Errors that involve several settings are found before a listener is opened.
func TestCheck_Listeners(t *testing.T) {
	file := filepath.Join(t.TempDir(), "l.conf")
	text := "listener.tcp.a = 127.0.0.1:1\nlistener.tcp.b = 127.0.0.1:1\nlistener.ssl.c = 127.0.0.1:2\n" +
		"listener.tcp.a.auth_plugins = [passwd,nope]\nlistener.tcp.a.authz_plugins = [acl,acl]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 1 {
		t.Errorf("status %d", status)
	}
	for _, want := range []string{
		":2: error: \"127.0.0.1:1\" conflicts with \"127.0.0.1:1\" of listener.tcp.a", ":3: error: listener.ssl.c has no certificate",
		":4: error: listener.tcp.a.auth_plugins lists \"nope\"", ":5: error: listener.tcp.a.authz_plugins lists \"acl\" twice",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// check finds the addresses that the start could not bind, whichever parts of the broker they belong to.
func TestCheck_AddressConflicts(t *testing.T) {
	const cluster = "nodename=a@127.0.0.1 cluster.secret=0123456789abcdef0123456789abcdef cluster.etcd.mode=embedded cluster.etcd.peers=a@127.0.0.1=127.0.0.1:2380 "
	for settings, conflict := range map[string]bool{
		"listener.tcp.a=0.0.0.0:1 listener.tcp.b=[::]:1":                      false,
		"listener.tcp.a=0.0.0.0:1 listener.ws.b=127.0.0.1:1":                  true,
		"listener.tcp.a=:1 listener.http.b=[::1]:1":                           true,
		"listener.tcp.a=localhost:1 listener.tcp.b=127.0.0.1:1":               true,
		"listener.tcp.a=local:/run/a.sock:0 admin.socket=/run/a.sock":         true,
		"listener.tcp.a=0.0.0.0:1 snmp.listen=0.0.0.0:1 snmp.community.c=x":   false,
		"snmp.listen=0.0.0.0:1,127.0.0.1:1 snmp.community.c=x":                true,
		"listener.tcp.a=0.0.0.0:1 listener.link.b=127.0.0.1:1":                false, // unused without a cluster
		cluster + "listener.tcp.a=0.0.0.0:1 listener.link.b=127.0.0.1:1":      true,
		cluster + "listener.tcp.a=0.0.0.0:2379 listener.link.b=127.0.0.1:1":   true,
		cluster + "listener.tcp.a=127.0.0.2:2379 listener.link.b=127.0.0.1:1": false,
	} {
		args := []string{"check", "--conf", certtest.Write(t, t.TempDir(), "l.conf", []byte("plugins.acl = off\nplugins.passwd = off\n"))}
		for s := range strings.FieldsSeq(settings) {
			args = append(args, "--set", s)
		}
		var out bytes.Buffer
		status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: args, Stdout: &out, Stderr: &out})
		if (status != 0) != conflict || strings.Contains(out.String(), "conflicts with") != conflict {
			t.Errorf("%s: status %d\n%s", settings, status, &out)
		}
	}
}

// TestCheck_MissingFunction: check finds calls of functions that scripts do not have, before the
// broker runs the script.
func TestCheck_MissingFunction(t *testing.T) {
	script := filepath.Join(t.TempDir(), "a.lua")
	if err := os.WriteFile(script, []byte("local a = 1\nlocal f = io.open('users')\nhooks = {}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for plugin, want := range map[string]bool{"on": true, "off": false} {
		var out bytes.Buffer
		args := []string{"check", "--conf", e2etest.Quickstart, "--set", "acl.acl_file=" + e2etest.Path("conf/quickstart.acl"), "--set", "script.script_dir=" + filepath.Dir(script), "--set", "plugins.lua=" + plugin}
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: args, Stdout: &out, Stderr: &out}); status != 0 || strings.Contains(out.String(), script+":2: warning: the script calls io.open") != want {
			t.Errorf("plugins.lua = %s: status %d\n%s", plugin, status, &out)
		}
	}
}

// TestCheck_Idle: check warns of settings without effect, because no client can connect or a plugin
// is off.
func TestCheck_Idle(t *testing.T) {
	file := filepath.Join(t.TempDir(), "l.conf")
	text := "plugins.passwd = off\nplugins.acl = off\nvmq_webhooks.b.hook = auth_on_publish\nvmq_webhooks.b.endpoint = http://127.0.0.1:1\n" +
		"bridge.ssl.br = 127.0.0.1:1\nscript.auth_redis.enabled = on\nplugins.lua = off\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	warnings := []string{
		file + ": warning: no MQTT listener is configured: no client can connect; add a line such as listener.tcp.default = ",
		file + ":4: warning: webhooks.b.endpoint has no effect: the plugin webhooks is off; set plugins.webhooks = on",
		file + ":5: warning: bridge.ssl.br has no effect: ", file + ":6: warning: script.auth_redis.enabled has no effect: ",
	}
	for set, want := range map[string]int{"max_qos=2": 4, "listener.ws.a=127.0.0.1:0": 3} {
		var out bytes.Buffer
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file, "--set", set}, Stdout: &out, Stderr: &out}); status != 0 {
			t.Errorf("status %d", status)
		}
		for _, w := range warnings[4-want:] {
			if !strings.Contains(out.String(), w) {
				t.Errorf("no %q", w)
			}
		}
		if !strings.Contains(out.String(), fmt.Sprintf("0 errors, %d warnings", want)) {
			t.Errorf("want %d in\n%s", want, &out)
		}
	}
}

// TestCheck_Certificate: check warns of a certificate that has expired or expires soon.
func TestCheck_Certificate(t *testing.T) {
	ca := certtest.NewCA(t, "authority")
	file := filepath.Join(t.TempDir(), "l.conf")
	for days, want := range map[int]string{-1: "expires " + time.Now().AddDate(0, 0, -1).UTC().Format(time.DateOnly) + "; renew it", 10: "; renew it before then", 100: "0 warnings"} {
		pair := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().AddDate(0, 0, days) })
		text := "plugins.passwd = off\nplugins.acl = off\nlistener.ssl.a = 127.0.0.1:0\nlistener.ssl.a.certfile = " + pair.CertFile + "\nlistener.ssl.a.keyfile = " + pair.KeyFile
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 0 || !strings.Contains(out.String(), want) {
			t.Errorf("%d days: status %d, no %q in\n%s", days, status, want, &out)
		}
	}
}

// TestCheck_Halves: check warns of a webhook that covers clients of some MQTT versions only, unless
// another one covers the rest or no listener accepts them.
func TestCheck_Halves(t *testing.T) {
	file := filepath.Join(t.TempDir(), "l.conf")
	text := "plugins.passwd = off\nplugins.acl = off\nplugins.webhooks = on\nwebhooks.a.endpoint = http://127.0.0.1:1\nlistener.tcp.a = 127.0.0.1:0\n"
	for more, want := range map[string]string{
		"webhooks.a.hook = auth_on_publish":     file + ":6: warning: no webhook checks MQTT 5.0 clients: auth_on_publish has an endpoint, but auth_on_publish_m5 has none; ",
		"webhooks.a.hook = auth_on_register_m5": file + ":6: warning: no webhook checks MQTT 3.1 and 3.1.1 clients: ",
		"webhooks.a.hook = on_deliver":          file + ":6: warning: no webhook checks MQTT 5.0 clients: on_deliver has",
		"webhooks.a.hook = auth_on_publish\nlistener.tcp.a.allowed_protocol_versions = [3,4]": "0 warnings",
		"webhooks.a.hook = on_publish": "0 warnings",
		"webhooks.a.hook = auth_on_publish\nwebhooks.b.hook = auth_on_publish_m5\nwebhooks.b.endpoint = http://127.0.0.1:1": "0 warnings",
	} {
		if err := os.WriteFile(file, []byte(text+more), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 0 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: status %d, no %q in\n%s", more, status, want, &out)
		}
	}
}

// An error in a file that the configuration names is printed with the line that names the file,
// followed by the line in the file.
func TestCheck_Files(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "l.conf")
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	acl, passwd, cert := write("acl", "topic #\ntopc #\n\ntopic a/#/b\n"), write("passwd", "ann:secret\n"),
		write("cert.pem", "mine\n-----BEGIN CERTIFICATE-----\nMTIz\n-----END CERTIFICATE-----\n")
	ca := certtest.NewCA(t, "authority")
	fresh := func(c *x509.Certificate) { c.NotAfter = time.Now().AddDate(0, 0, 100) }
	server, other := ca.Issue(t, "a", fresh), ca.Issue(t, "b", fresh)
	text := []string{"acl.acl_file = " + acl, "vmq_passwd.password_file = " + passwd,
		"listener.ssl.certfile = " + server.CertFile, "listener.ssl.keyfile = " + server.KeyFile,
		"listener.ssl.good = 127.0.0.1:1", "listener.ssl.ca = 127.0.0.1:2", "listener.ssl.ca.cafile = " + cert,
		"listener.ssl.key = 127.0.0.1:3", "listener.ssl.key.keyfile = " + other.KeyFile,
		"listener.ssl.cert = 127.0.0.1:4", "listener.ssl.cert.certfile = /nowhere"}
	write("l.conf", strings.Join(text, "\n"))
	var out bytes.Buffer
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 1 {
		t.Errorf("status %d", status)
	}
	for _, want := range []string{
		file + ":1: error: acl.acl_file: " + acl + ":2: unknown word topc",
		file + ":1: error: acl.acl_file: " + acl + ":4: ",
		file + ":2: error: passwd.password_file: " + passwd + ":1: ",
		file + ":7: error: listener.ssl.ca.cafile: ssl.ca: cafile: " + cert + ":2: x509",
		file + ":9: error: listener.ssl.key.keyfile: ssl.key: keyfile " + other.KeyFile,
		file + ":11: error: listener.ssl.cert.certfile: ssl.cert: certfile: open /nowhere",
		": 6 errors, 0 warnings",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
	out.Reset()
	write("l.conf", "compatibility = vernemq\nlistener.tcp.a = 127.0.0.1:0\nplugins.passwd = off\n"+text[0])
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &out, Stderr: &out}); status != 0 ||
		!strings.Contains(out.String(), file+":4: warning: skipped a line: acl.acl_file: "+acl+":2: unknown word topc") {
		t.Errorf("status %d, %s", status, &out)
	}
	out.Reset()
	write("l.conf", "data_dir = "+dir+"\nplugins.acl = off\npasswd.password_file = "+passwd+"\nadmin.socket = "+dir+"/s\n")
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"serve", "--conf", file}, Stdout: &out, Stderr: &out}); status != 1 ||
		!strings.Contains(out.String(), "lunemq: not started: "+file+":3: error: passwd.password_file: "+passwd+":1: ") {
		t.Errorf("status %d, %s", status, &out)
	}
	if _, err := os.Stat("/etc/lunemq/lunemq.passwd"); err == nil {
		return // a package is installed here
	}
	out.Reset()
	if cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", write("empty.conf", "plugins.acl = off\n")}, Stdout: &out, Stderr: &out}); !strings.Contains(out.String(),
		"empty.conf: error: passwd.password_file (/etc/lunemq/lunemq.passwd by default): ") {
		t.Error(&out)
	}
}
