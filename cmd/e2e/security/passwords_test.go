package security

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
)

// TestPasswords_OnlyHashesAreStored: however a password is set, it is neither in data_dir nor in a log. That includes one
// that an earlier version has saved.
func TestPasswords_OnlyHashesAreStored(t *testing.T) {
	const password = "plain-words"
	data := t.TempDir()
	if err := conf.Persist(filepath.Join(data, "runtime.conf"), "passwd.user.old="+password); err != nil {
		t.Fatal(err)
	}
	r := e2etest.Serve(t, e2etest.PlainConf(t, ""), "data_dir="+data, "plugins.passwd=on", "passwd.password_file="+os.DevNull, "users.dynamic_security=on")
	for _, line := range []string{"set --persist passwd.user.set=", "set --persist vmq_passwd.user.verne=", "set --all --persist passwd.user.all=",
		"user add username=admin password=", "user passwd username=admin password="} {
		r.Says(line+password, "Done")
	}
	r.Says("role add role=admin --everyone", "Done")
	r.Says("role allow role=admin topic=$CONTROL/#", "Done")
	login := func(name string) packet.Connect {
		return packet.Connect{Version: mqtt.V5, ClientID: name, Username: name, HasUsername: true, Password: []byte(password), HasPassword: true}
	}
	r.Client(login("admin")).Publish(packet.Publish{Topic: "$CONTROL/dynamic-security/v1", QoS: 1,
		Payload: []byte(`{"commands":[{"command":"createClient","username":"dynamic","password":"` + password + `"}]}`)})
	for _, name := range []string{"old", "set", "verne", "all", "dynamic"} {
		if code := r.Connect(login(name)); code != mqtt.Success {
			t.Errorf("%s: %v", name, code)
		}
	}
	connected := r.Client(login("set"))
	r.Says("set --persist passwd.user.set="+password, "Done")
	connected.Quiet() // the same password disconnects nobody

	if audit := r.Command("audit", "show"); strings.Contains(audit+r.Log.String(), password) || !strings.Contains(audit, "createClient") {
		t.Errorf("the audit log is\n%s\nand the log\n%s", audit, r.Log)
	}
	brokertest.Eventually(t, func() bool {
		found := false
		_ = filepath.WalkDir(data, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				text, _ := os.ReadFile(path)
				found = found || strings.Contains(string(text), password)
			}
			return nil
		})
		return !found
	})
}
