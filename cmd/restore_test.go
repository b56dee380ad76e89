package cmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestRestore: a broker that starts from a backup has the data of the time when it was made.
func TestRestore(t *testing.T) {
	dir := t.TempDir()
	file, copied, data := filepath.Join(dir, "lunemq.conf"), filepath.Join(dir, "copy"), "data_dir="+filepath.Join(dir, "new")
	if err := os.WriteFile(file, []byte("listener.tcp.default = 127.0.0.1:0\nallow_anonymous = on\nplugins.passwd = off\nacl.acl_file = "+dir+"/acl\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte("topic #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := e2etest.Serve(t, file)
	away := r.Client(packet.Connect{ClientID: "away", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 3600})
	away.Subscribe(mqtt.AtLeastOnce, "a")
	away.Close()
	pub := r.Client(packet.Connect{ClientID: "pub", CleanStart: true})
	pub.Publish(packet.Publish{QoS: 1, Topic: "a", Payload: []byte("first")})
	pub.Publish(packet.Publish{QoS: 1, Topic: "kept", Retain: true, Payload: []byte("r")})
	r.Says("set max_inflight_messages=7 --persist", "Done")
	r.Says("store backup "+copied, "lunemq restore "+copied)
	r.Says("store backup "+copied, "file exists")
	t.Chdir(dir)
	r.Says("store backup another", "lunemq restore "+filepath.Join(dir, "another")) // whole: the operator may be elsewhere
	r.Says("store verify", "| 1        | 1             | 1        | 1        |")
	r.Says("store verify "+copied, "| 1        | 1             | 1        | 1        |")
	r.Says("store compact", "Done")
	r.Says("store stats", "bytes on disk")
	pub.Publish(packet.Publish{QoS: 1, Topic: "a", Payload: []byte("later")})
	r.End(0)

	restore := func(want int, text string, args ...string) {
		t.Helper()
		var out brokertest.Output
		got := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: append([]string{"restore"}, args...), Stdout: &out, Stderr: &out})
		if got != want || !strings.Contains(out.String(), text) {
			t.Errorf("restore %v: got %d %s, want %d %q", args, got, &out, want, text)
		}
	}
	restore(2, "specify the directory", "--conf", file)
	restore(1, "was not written by store backup", dir, "--conf", file, "--set", data)
	restore(0, "1 sessions with 1 messages, and 1 retained messages, backed up from lunemq@127.0.0.1 at", copied, "--conf", file, "--set", data)
	restore(1, "--replace", copied, "--conf", file, "--set", data)
	restore(0, "1 sessions", "--conf", file, "--set", data, "--replace", copied)
	restore(2, "unexpected argument", copied, "--conf", file, "another")

	r = e2etest.Serve(t, file, data)
	r.Says("retain show", "kept  |")
	r.Says("show max_inflight_messages", "| 7 ")
	r.Says("query 'SELECT payload FROM messages'", "| first   |\n+---------+\n")
	restore(1, "is in use by another lunemq", copied, "--conf", file, "--set", data, "--replace")
}

// TestRestore_KeepsTenantsIsolated: the configuration keeps the listeners of tenants, so no restore may open them unnoticed.
func TestRestore_KeepsTenantsIsolated(t *testing.T) {
	dir := t.TempDir()
	file, backup, data := filepath.Join(dir, "lunemq.conf"), filepath.Join(dir, "backup"), "data_dir="+filepath.Join(dir, "data")
	text := "listener.tcp.default = 127.0.0.1:0\nlistener.tcp.acme = 127.0.0.2:0\nlistener.tcp.acme.mountpoint = acme\nplugins.passwd = off\nplugins.acl = off\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	restore := func(want int, text string, set ...string) {
		t.Helper()
		args := []string{"restore", backup, "--replace", "--conf", file}
		for _, setting := range set {
			args = append(args, "--set", setting)
		}
		if out, got := e2etest.Command(args...); got != want || !strings.Contains(out, text) {
			t.Errorf("got %d %s, want %d %q", got, out, want, text)
		}
	}
	r := e2etest.Serve(t, file, data)
	r.Says("store backup "+backup, "Done")
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("set tenant.mountpoints=acme --persist", "Done") // which the restore undoes
	r.Says("doctor", "add acme to tenant.mountpoints")
	r.End(0)

	const pin = "tenant.mountpoints=acme"
	restore(0, "warning: acme is no tenant in this backup", "data_dir="+filepath.Join(dir, "new"))
	restore(1, "listener.tcp.acme would admit all login sources: add it to tenant.mountpoints", data)
	restore(0, "0 sessions", data, pin)
	r = e2etest.Serve(t, file, data, pin)
	r.Says("doctor", "acme is isolated, but has no limits")
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("tenant delete mountpoint=acme --release --yes", "keeps the mountpoint")

	if err := os.Remove(filepath.Join(backup, "shared.db")); err != nil {
		t.Fatal(err)
	}
	r.Says("store verify "+backup, "the backup is incomplete")
	r.End(0)
	restore(1, "the backup is incomplete", data, pin)
}
