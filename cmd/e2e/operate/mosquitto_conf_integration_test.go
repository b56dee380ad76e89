//go:build integration

package operate

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf/mosquitto"
)

// TestIntegration_MosquittoConf: with a configuration of Mosquitto, clients get the same answers from Mosquitto and
// from this broker.
func TestIntegration_MosquittoConf(t *testing.T) {
	const port = "18841"
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // root's Mosquitto runs as another user
		t.Fatal(err)
	}
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	users := write("passwd", "")
	for _, u := range []string{"alice", "bob"} {
		if out, err := exec.Command(e2etest.Tool(t, "mosquitto_passwd"), "-b", users, u, "secret").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if err := os.Chmod(users, 0o644); err != nil {
		t.Fatal(err)
	}
	rules := write("acl", "user alice\ntopic a/#\nuser bob\ntopic read a/#\npattern readwrite own/%u\n")
	open := write("open", "topic #\npattern #\n")
	deep, long := "a/"+strings.Repeat("x/", 50)+"y", strings.Repeat("i", 300)
	for name, test := range map[string]struct {
		conf  string
		steps []string
	}{
		"users": {"allow_anonymous false\npassword_file " + users + "\nacl_file " + rules + "\n", []string{
			"pub -t a/1 -m x", "pub -u alice -P wrong -t a/1 -m x", "pub -u eve -P secret -t a/1 -m x",
			"pub -u alice -P secret -t a/1 -m one -r -q 1", "sub -u bob -P secret -t a/1",
			"pub -u bob -P secret -t a/2 -m two -r -q 1 -V 311", "sub -u alice -P secret -t a/2",
			"pub -u bob -P secret -t own/bob -m three -r -q 1", "sub -u bob -P secret -t own/bob", "sub -u alice -P secret -t own/bob",
			"pub -u alice -P secret -r -q 2 -m four -t " + deep, "sub -u alice -P secret -t " + deep,
			"pub -u alice -P secret -t a/3 -m five -i " + long,
		}},
		"anonymous": {"allow_anonymous true\nacl_file " + open + "\nmax_packet_size 2000\nmax_qos 1\n", []string{
			"pub -t a/1 -m one -r -q 1", "sub -t a/1", "pub -u eve -P any -t a/2 -m two -r -q 1", "sub -u eve -t a/2",
			"pub -V 5 -q 1 -t a/3 -m " + strings.Repeat("m", 3000), "pub -V 5 -q 2 -t a/3 -m x",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			file := write("mosquitto.conf", "listener "+port+" 127.0.0.1\n"+test.conf)
			e2etest.StartMosquitto(t, port, strings.Split(test.conf, "\n")...)
			var text, errs bytes.Buffer
			if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"check", "--conf", file}, Stdout: &text, Stderr: &errs}); status != 0 {
				t.Fatalf("check: %d\n%s%s", status, &text, &errs)
			}
			r := e2etest.Serve(t, write("lunemq.conf", text.String()), "listener.tcp.default=127.0.0.1:0")
			_, own, err := net.SplitHostPort(r.Ready["tcp.default"])
			if err != nil {
				t.Fatal(err)
			}
			for _, step := range test.steps {
				theirs, ours := answer(t, step, port), answer(t, step, own)
				if theirs != ours {
					t.Errorf("%.80s: Mosquitto answers %q, this broker %q", step, theirs, ours)
				}
			}
		})
	}
}

// answer returns the messages that mosquitto_sub receives, or what the broker thinks of mosquitto_pub.
func answer(t *testing.T, step, port string) string {
	t.Helper()
	words := strings.Fields(step)
	args := append([]string{"-h", "127.0.0.1", "-p", port}, words[1:]...)
	if words[0] == "sub" {
		args = append(args, "-C", "1", "-W", "1")
	}
	out, err := exec.Command(e2etest.Tool(t, "mosquitto_"+words[0]), args...).Output()
	status := (*exec.ExitError)(nil)
	switch refused := errors.As(err, &status); {
	case err != nil && !refused:
		t.Fatal(err)
	case words[0] == "sub":
		return "with " + string(out)
	case refused && status.ExitCode() != 5:
		return err.Error()
	case refused:
		return "refused"
	}
	return "accepted"
}

// TestIntegration_MosquittoOptions: Mosquitto knows each option that lunemq-mosquitto(7) names, but those of version
// 2.1.
func TestIntegration_MosquittoOptions(t *testing.T) {
	const later = "accept_protocol_versions bridge_ciphers bridge_ciphers_tls1.3 bridge_max_topic_alias bridge_receive_maximum bridge_reload_type " +
		"bridge_session_expiry_interval bridge_tcp_keepalive bridge_tcp_user_timeout disable_client_cert_date_checks " +
		"bridge_tls_use_os_certs enable_proxy_protocol packet_buffer_size proxy_protocol_v2_require_tls retain_expiry_interval " +
		"enable_control_api global_max_clients global_max_connections global_plugin listener_allow_anonymous " +
		"listener_auto_id_prefix max_topic_alias_broker plugin_load plugin_use websockets_origin"
	file := filepath.Join(t.TempDir(), "x.conf")
	for _, x := range mosquitto.Examples() {
		name, _, _ := strings.Cut(x.Line, " ")
		if err := os.WriteFile(file, []byte(x.Line+"\nnosuch_option\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(e2etest.Tool(t, "mosquitto"), "-c", file).CombinedOutput() // ends at the second line
		unknown := strings.Contains(string(out), "Unknown configuration variable \""+name)
		if err == nil || unknown == !strings.Contains(" "+later+" ", " "+name+" ") {
			t.Errorf("%s: %v\n%s", x.Line, err, out)
		}
	}
}
