//go:build integration

package identity

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const trapScript = `
function hook(pub)
  if pub.topic == "trap" then
    assert(vmq_api.ban({client_id = pub.client_id, duration = 3600, reason = "trapped"}))
  elseif pub.topic == "pardon" then
    assert(vmq_api.unban({client_id = "fox"}))
    assert(not vmq_api.ban({network = "nonsense"}))
  end
  return true
end
hooks = {auth_on_publish = hook, auth_on_publish_m5 = hook}
`

// Bans of a certificate and from a script apply, and survive a crash.
func TestIntegration_Ban(t *testing.T) {
	t.Parallel()
	dir, ca := t.TempDir(), certtest.NewCA(t, "CA")
	server, stolen, other := ca.Issue(t, "server", nil), ca.Issue(t, "door", nil), ca.Issue(t, "door", nil)
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	certtest.Write(t, dir, "lua/trap.lua", []byte(trapScript))
	const tls = "listener.ssl.default"
	set := []string{"plugins.lua=on", "plugins.lua.priority=1", tls + "=127.0.0.1:0", tls + ".cafile=" + ca.CertFile,
		tls + ".certfile=" + server.CertFile, tls + ".keyfile=" + server.KeyFile, tls + ".require_certificate=on"}
	d := e2etest.StartProcess(t, dir, set...)

	fingerprint, err := exec.Command(e2etest.Tool(t, "openssl"), "x509", "-noout", "-fingerprint", "-sha256", "-in", stolen.CertFile).Output()
	if err != nil {
		t.Fatal(err)
	}
	d.Admin(t, "ban", "add", "certificate="+strings.TrimSpace(string(fingerprint)))
	await(t, d, true, "refused: banned", "explain", "connect", "client-id=c", "--certificate="+string(stolen.CertPEM))
	d.Admin(t, "explain", "publish", "client-id=hen", "topic=trap", "--protocol=5") // a dry run bans nobody
	publish(t, d.Ready["tcp.default"], published, "trap", "-i", "fox", "-q", "0")
	await(t, d, true, "trapped", "ban", "show")
	d.Admin(t, "ban", "add", "username=later") // commits are in order

	d.Kill()
	d = e2etest.StartProcess(t, dir, set...)
	for pair, want := range map[*certtest.Pair]string{stolen: banned, other: published} {
		publish(t, d.Ready["ssl.default"], want, "t", "--cafile", ca.CertFile, "--cert", pair.CertFile, "--key", pair.KeyFile)
	}
	publish(t, d.Ready["tcp.default"], banned, "t", "-i", "fox")
	publish(t, d.Ready["tcp.default"], published, "pardon", "-i", "hen")
	await(t, d, false, "trapped", "ban", "show")
	publish(t, d.Ready["tcp.default"], published, "t", "-i", "fox")
}

// A ban reaches the connections of other nodes, and a node that was away before it admits a client.
func TestAcceptance_BanInCluster(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"ban.flapping.max_connects=3", "ban.flapping.window=1h"}
	x.Start(1, 2, 3)
	x.AwaitReplicated()
	try := func(node int, want, id string) {
		t.Helper()
		publish(t, x.Nodes[node].Ready["tcp.default"], want, "t", "-i", id, "-q", "0")
	}
	x.Nodes[1].Admin(t, "ban", "add", "client-id=pardoned")
	for _, want := range []string{published, published, published, banned} {
		try(2, want, "flapping")
	}
	x.Nodes[1].Admin(t, "ban", "delete", "client-id=flapping")
	try(2, published, "flapping")
	victim, _ := x.Connect(2, packet.Connect{Version: mqtt.V5, ClientID: "stolen", CleanStart: true})

	x.Kill(3)
	x.Until("the ban is added", func() bool {
		out, err := x.Admin(1, "ban", "add", "client-id=stolen", "duration=1h")
		return err == nil && strings.Contains(out, x.Name(3))
	})
	if d := victim.Ended(); d == nil || d.Code != mqtt.NotAuthorized {
		t.Errorf("the connected client got %+v", d)
	}
	try(2, banned, "stolen")
	x.Nodes[2].Admin(t, "ban", "delete", "client-id=pardoned")

	x.Start(3)
	for id, want := range map[string]mqtt.ReasonCode{"stolen": mqtt.Banned, "pardoned": mqtt.Success} {
		var ack *packet.Connack
		x.Until("node 3 answers", func() bool {
			_, ack = x.Connect(3, packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
			return ack != nil
		})
		if ack.Code != want {
			t.Errorf("%s on the node that was away: got %s, want %s", id, ack.Code, want)
		}
	}
}
