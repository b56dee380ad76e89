//go:build integration

package cluster

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// accepts reports whether a node accepts an API key.
func accepts(x *e2etest.Cluster, i int, key string) bool {
	x.T.Helper()
	q, _ := http.NewRequest(http.MethodGet, "http://"+x.Nodes[i].Ready["http.default"]+"/api/v1/metrics/show", nil)
	q.Header.Set("X-Api-Key", key)
	q.Close = true
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		x.T.Fatal(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode == http.StatusOK
}

// says runs a command, whose output must contain want.
func says(x *e2etest.Cluster, i int, want string, words ...string) {
	x.T.Helper()
	if out, err := x.Admin(i, words...); !strings.Contains(out, want) {
		x.T.Fatalf("%s on node %d: %v, want %q in\n%s", words[:2], i, err, want, out)
	}
}

// keepsRecords checks that a node has the API key "kept", and can delete it.
func keepsRecords(x *e2etest.Cluster, i int) {
	x.T.Helper()
	if out, err := x.Admin(i, "api-key", "delete", "key=kept"); err != nil || accepts(x, 1, "kept") {
		x.T.Errorf("node %d has not deleted the key: %v\n%s", i, err, out)
	}
}

// TestAcceptance_RecordsReachNodeThatWasAway: API keys, settings, webhooks, scripts and modules that change while a
// machine is stopped are active there when it is ready again. So they are after it was restored from an older backup.
func TestAcceptance_RecordsReachNodeThatWasAway(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"plugins.lua=on", "plugins.webhooks=on", "plugins.acl=off"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	says(x, 1, "ok", "api-key", "add", "key=revoked")
	says(x, 1, "Done", "set", "--all", "--persist", "max_inflight_messages=31")
	const gone = "endpoint=http://127.0.0.1:9/gone"
	says(x, 1, "Done", "webhooks", "register", "hook=on_client_gone", gone, "--all", "--persist")
	if !accepts(x, 3, "revoked") {
		t.Fatal("node 3 lacks a key whose command has returned")
	}
	backup := filepath.Join(t.TempDir(), "backup")
	says(x, 3, "Done", "store", "backup", backup)
	x.AwaitReplicated()
	x.Nodes[3].Stop()
	x.Nodes[3] = nil

	const later = "receives the change when it is reachable again"
	says(x, 1, "not reached: "+x.Name(3), "api-key", "delete", "key=revoked")
	says(x, 2, "ok", "api-key", "add", "key=new")
	says(x, 1, later, "config", "reset", "max_inflight_messages", "--all")
	says(x, 2, later, "set", "--all", "--persist", "retry_interval=17")
	says(x, 2, later, "set", "--all", "max_client_id_size=55")
	says(x, 2, later, "webhooks", "deregister", "hook=on_client_gone", gone, "--all", "--persist")
	says(x, 1, later, "webhooks", "register", "hook=on_client_gone", gone, "--response_timeout=4321", "--all", "--persist")
	says(x, 1, later, "script", "deploy", "path=lib/names.lua", "source=return {banned = 'eve'}", "--all")
	says(x, 2, later, "script", "deploy", "path=ban.lua", "--all", `source=local names = require("lib.names")
		hooks = {auth_on_subscribe_m5 = function(s) return s.client_id ~= names.banned end}`)
	says(x, 2, later, "script", "deploy", "path=off.lua", "--all", "source=hooks = {auth_on_publish_m5 = function() return true end}")
	says(x, 1, later, "script", "disable", "path=off.lua", "--all")
	check := func() {
		t.Helper()
		c, _ := x.Connect(3, packet.Connect{ClientID: "eve", CleanStart: true})
		if code := c.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce}); !code.IsError() {
			t.Error("a disabled script permits a message")
		}
		if codes := c.Subscribe(mqtt.AtMostOnce, "a"); !codes[0].IsError() {
			t.Errorf("the deployed script does not refuse the first client: %v", codes)
		}
		if accepts(x, 3, "revoked") || !accepts(x, 3, "new") || accepts(x, 1, "revoked") {
			t.Error("the API keys are not the current ones")
		}
		out, _ := x.Admin(3, "show", "max_inflight_messages", "retry_interval", "max_client_id_size", "--format=csv")
		if values := out[strings.LastIndex(out, x.Name(3))+len(x.Name(3)):]; strings.Contains(values, "31") ||
			!strings.Contains(values, "17") || strings.Contains(values, ",55") {
			t.Errorf("the settings are\n%s", out)
		}
		says(x, 3, "4321", "webhooks", "show")
	}
	x.Start(3)
	check()

	x.Nodes[3].Stop()
	x.Nodes[3] = nil
	says(x, 1, "Done", "cluster", "leave", "node="+x.Name(3), "--yes")
	if err := os.RemoveAll(x.Data(3)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(e2etest.Binary(t, "lunemq"), "restore", backup, "--conf", os.DevNull, "--set", "data_dir="+filepath.Join(x.Data(3), "data")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	x.Start(3)
	check()

	x.Kill(1)
	x.Kill(2)
	says(x, 3, "no quorum", "api-key", "add", "key=refused")
	x.Until("the alarm is raised", func() bool {
		out, _ := x.Admin(3, "alarm", "show", "--all=false")
		return strings.Contains(out, "shared_records_stale")
	})
}

// TestAcceptance_RecordsInRollingUpgrade: the API keys of the previous version are carried over, and one that is deleted
// during the upgrade is not revived by the nodes that are upgraded later.
func TestAcceptance_RecordsInRollingUpgrade(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	older := [4]bool{1: true, 2: true, 3: true}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		if older[i] {
			cmd.Path = e2etest.Binary(t, "previous/lunemq")
		}
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	says(x, 1, "ok", "api-key", "add", "key=kept")
	says(x, 1, "ok", "api-key", "add", "key=revoked")
	for i := 3; i > 0; i-- {
		x.Nodes[i].Stop()
		older[i] = false
		x.Start(i)
		x.AwaitConverged()
		if i == 3 {
			if out, err := x.Admin(3, "api-key", "delete", "key=revoked"); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			says(x, 3, x.Name(1), "set", "--all", "--persist", "max_inflight_messages=31")
			says(x, 1, "31", "show", "max_inflight_messages", "--format=csv")
		}
		if !accepts(x, i, "kept") || accepts(x, i, "revoked") {
			t.Errorf("node %d has the wrong API keys after its upgrade", i)
		}
	}
}

// TestAcceptance_ResetAll: config reset --all undoes settings that need each other, also on a node that was away. A node
// with a registered webhook keeps the plugin for it.
func TestAcceptance_ResetAll(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	says(x, 1, "Done", "set", "--all", "--persist", "plugins.passwd=on", "passwd.password_file=allow_all", "plugins.webhooks=on",
		"snmp.community.a=secret", "snmp.community.a.sources=127.0.0.1")
	says(x, 2, "Done", "webhooks", "register", "hook=auth_on_publish", "endpoint=http://127.0.0.1:9")
	x.Nodes[3].Stop()
	says(x, 1, "Done", "config", "reset", "snmp.community.a", "--all")
	says(x, 1, "Done", "config", "reset", "--all")
	x.Start(3)
	for i := 1; i <= 3; i++ {
		out, err := x.Admin(i, "config", "show", "--changed")
		if err != nil || strings.Contains(out, "allow_all") || strings.Contains(out, "snmp.community") || strings.Contains(out, "plugins.webhooks") != (i == 2) {
			t.Errorf("node %d: %v\n%s", i, err, out)
		}
	}
}

// TestAcceptance_ResetAllRefused: a reset that the nodes refuse does not reach a node that was away.
func TestAcceptance_ResetAllRefused(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	x.Nodes[3].Stop()
	says(x, 1, "Done", "set", "--all", "--persist", "webhooks.a.hook=on_publish", "webhooks.a.endpoint=http://127.0.0.1:9")
	says(x, 1, "error", "config", "reset", "webhooks.a.endpoint", "--all")
	x.Start(3)
	says(x, 3, "http://127.0.0.1:9", "show", "webhooks.a.endpoint")
}
