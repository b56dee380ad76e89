//go:build integration

package identity

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// What mosquitto_pub prints.
const (
	published  = ""
	denied     = "Publish 1 failed: Not authorized"
	badLogin   = "Bad User Name or Password"
	banned     = "Banned"
	unanswered = "The connection was lost"
)

// publish runs mosquitto_pub against a listener and checks its output.
func publish(t *testing.T, address, want, topic string, args ...string) {
	t.Helper()
	host, port, _ := strings.Cut(address, ":")
	args = append([]string{"-h", host, "-p", port, "-V", "5", "-q", "1", "-m", "x", "-t", topic}, args...)
	out, _ := exec.Command(e2etest.Tool(t, "mosquitto_pub"), args...).CombinedOutput()
	if !strings.Contains(string(out), want) || want == published && len(out) > 0 {
		t.Errorf("mosquitto_pub %.200q: got %q, want %q", args[8:], out, want)
	}
}

// admin runs a command and returns its output in one line.
func admin(t *testing.T, d *e2etest.Process, words ...string) string {
	t.Helper()
	out, _ := exec.Command(e2etest.Binary(t, "lunemq-admin"), append([]string{"--socket", d.Dir + "/admin.sock"}, words...)...).CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " ")
}

// await repeats a command until its output has a text, or with present = false, until it has not.
func await(t *testing.T, d *e2etest.Process, present bool, text string, words ...string) {
	t.Helper()
	for late := time.Now().Add(time.Minute); ; <-time.After(100 * time.Millisecond) {
		out := admin(t, d, words...)
		if strings.Contains(out, text) == present {
			return
		}
		if time.Now().After(late) {
			t.Fatalf("%s: want %q: %t, got %s\n%s", words, text, present, out, d.Log)
		}
	}
}

// closed returns the settings of a broker that permits nothing by itself.
func closed(t *testing.T, more ...string) []string {
	rules := certtest.Write(t, t.TempDir(), "acl", nil)
	return append([]string{"allow_anonymous=off", "plugins.lua=off", "acl.acl_file=" + rules}, more...)
}

// addRole adds a role that may publish to a filter.
func addRole(t *testing.T, d *e2etest.Process, name, filter string) {
	t.Helper()
	d.Admin(t, "role", "add", "role="+name)
	d.Admin(t, "role", "allow", "role="+name, "topic="+filter)
}
