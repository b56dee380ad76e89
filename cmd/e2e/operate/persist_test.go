package operate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestListener_Persist: a listener that was started with --persist exists after a restart, with its
// options, until it is deleted with --persist.
func TestListener_Persist(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lunemq.conf")
	if err := os.WriteFile(file, []byte("listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nplugins.acl = off\npersistence.engine = memory\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	data, port := "data_dir="+t.TempDir(), e2etest.PortOfFive(t)
	r := e2etest.Serve(t, file, data)
	at := "address=127.0.0.1 port=" + port
	r.Says("listener start address=127.0.0.1 port=0 --persist", "a different port at each start")
	r.Says("listener start "+at+" --persist --max_connections=7 --mountpoint=m --allow_anonymous_override", "saved as listener.tcp.127_0_0_1_"+port)
	r.Says("listener start "+at+" --persist", "address already in use; stop the program that listens there, or set listener.")
	r.Reload()
	if got := r.Command("show", "listener.tcp.127_0_0_1_"+port); !strings.Contains(got, "| 127.0.0.1:"+port) || strings.Contains(got, "restart") {
		t.Error("a listener that runs waits for a restart:", got)
	}
	r.End(0)

	r = e2etest.Serve(t, file, data)
	r.Says("listener show --mqtt", port+" | m          | 7 ", "| true ")
	r.Says("config show --key=listener.tcp.127", "runtime.conf:2", "127.0.0.1:"+port)
	r.Says("listener start "+at+" --persist", "is already in the configuration")
	r.Says("listener stop "+at, "Done")
	r.Says("listener delete "+at, "Done")
	r.Says("listener delete "+at+" --persist", "Done") // no longer there, but kept
	r.Says("listener delete "+at+" --persist", "no listener at")
	if got := r.Command("config", "show"); strings.Contains(got, "127_0_0_1_"+port) {
		t.Error("it is still in the configuration:", got)
	}
	r.End(0)

	r = e2etest.Serve(t, file, data)
	if got := r.Command("listener", "show"); strings.Contains(got, port) {
		t.Error(got)
	}
}

// TestSet_Certificate: set refuses files that a listener cannot use, since they would prevent the
// next start.
func TestSet_Certificate(t *testing.T) {
	r := e2etest.AdminBroker(t)
	r.Says("set listener.ssl.default.certfile=nope.pem --persist", "listener: ssl.default: certfile: open nope.pem: no such file", "nothing was changed")
	r.Says("set listener.ssl.default.keyfile=cert.pem", "keyfile cert.pem", "one command")
	r.Says("show listener.ssl.default.certfile listener.ssl.default.keyfile", "| cert.pem", "| key.pem")
	r.Says("set listener.ssl.default.certfile=./cert.pem listener.ssl.default.keyfile=./key.pem", "Done")
}

// TestConfigCheck: config check lists what a new file would change.
func TestConfigCheck(t *testing.T) {
	r := e2etest.AdminBroker(t)
	old, err := os.ReadFile("lunemq.conf")
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) {
		if err := os.WriteFile("new.conf", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(string(old))
	r.Says("config check new.conf", "nothing would change")
	write(strings.Replace(string(old), "allow_anonymous = on", "max_client_id_size = 20\nmax_subscriptions_per_client = 1\nlistener.tcp.default.max_connections = 3\nmax_inflight_messages = 5", 1))
	r.Says("config check new.conf", "| allow_anonymous ", "| max_inflight_messages ", "| for new sessions |")
	write(strings.Replace(string(old), "listener.tcp.default", "listener.tcp.other", 1))
	r.Says("config check new.conf", "after a restart", "| none ")
	write(strings.Replace(string(old), "plugins.lua = on", "plugins.lua = off", 1))
	r.Says("config check new.conf", "| plugins.lua | on  | off | ")
	write(strings.Replace(string(old), "plugins.lua = on", "plugins.acl = off\ntopic_max_depth = 1", 1))
	r.Says("config check new.conf", "| plugins.acl ", "| topic_max_depth ")
	write(string(old) + "acl.acl_file = nowhere\n")
	r.Says("config check new.conf", "new.conf:14", "nowhere")
	write(string(old) + "plugins.bridge = on\nbridge.ssl.far = 127.0.0.1:1\nbridge.ssl.far.cafile = nowhere\n")
	r.Says("config check new.conf", "bridge.ssl.far: bridge: cafile", "nowhere")
	write(string(old) + "max_qos = 7\nnonsense = 1\n")
	r.Says("config check new.conf", "new.conf:14", `unknown setting "nonsense"`, "would refuse this file")
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	r.Says("config check none.conf", here+"/none.conf", "no such file") // the broker's folder is not the operator's
	r.Says("config check", "needs the path of one file")
	r.Says("show max_inflight_messages", "| 1000 ")
}

// TestListener_PersistInherits: a persistent listener starts with the options that it will have after a restart.
func TestListener_PersistInherits(t *testing.T) {
	r := e2etest.Serve(t, e2etest.PlainConf(t, "listener.max_connections = 7\n"), "data_dir="+t.TempDir())
	port := e2etest.PortOfFive(t)
	r.Says("listener start address=127.0.0.1 port="+port+" --persist --mountpoint=m", "Done")
	r.Says("listener show", port+" | m          | 7 ")
}
