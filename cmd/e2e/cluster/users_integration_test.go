//go:build integration

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ClusterUsers: changes by commands and by dynamic security reach the clients of other nodes, and a
// node that was away has them before it admits a client.
func TestAcceptance_ClusterUsers(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Set = []string{"allow_anonymous=off", "plugins.acl=off", "users.dynamic_security=on"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	do := func(line string) string {
		out, err := x.Admin(1, strings.Fields(line)...)
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return out
	}
	try := func(node int, name, id string) (*brokertest.Client, mqtt.ReasonCode) {
		var c *brokertest.Client
		var ack *packet.Connack
		x.Until("a CONNACK for "+name, func() bool {
			c = brokertest.NewClient(t, x.Dial(node), mqtt.V5)
			ack = c.Connect(packet.Connect{Version: mqtt.V5, ClientID: id, SessionExpiry: 3600, HasSessionExpiry: true,
				Username: name, HasUsername: true, Password: []byte("pw"), HasPassword: true})
			return ack != nil
		})
		return c, ack.Code
	}
	connect := func(node int, name, id string) *brokertest.Client {
		c, code := try(node, name, id)
		if code != mqtt.Success {
			t.Fatalf("%s at node %d: %v", name, node, code)
		}
		return c
	}
	for _, line := range []string{"role add role=admin", "role allow role=admin topic=$CONTROL/#", "role add role=r", "role allow role=r topic=kept",
		"role allow role=r topic=lost", "user add username=admin password=pw roles=admin", "user add username=ann password=pw roles=r",
		"user add username=bob password=pw roles=r"} {
		do(line)
	}
	admin, bob := connect(1, "admin", "admin"), connect(2, "bob", "bob")
	for node, id := range map[int]string{2: "ann-2", 3: "ann-3"} {
		connect(node, "ann", id).Subscribe(1, "kept", "lost")
	}
	x.Nodes[3].Stop()
	x.Nodes[3] = nil

	began := time.Now()
	if out := do("user delete username=bob"); !strings.Contains(out, x.Name(3)) {
		t.Errorf("the answer does not name the node that is away: %s", out)
	}
	bob.Ended()
	t.Logf("the client of another node was disconnected after %v", time.Since(began))
	admin.Subscribe(0, "$CONTROL/dynamic-security/v1/response")
	admin.Send(&packet.Publish{Topic: "$CONTROL/dynamic-security/v1", Payload: []byte(`{"commands":[{"command":"createClient","username":"new","password":"pw"},
		{"command":"removeRoleACL","rolename":"r","acltype":"subscribePattern","topic":"lost"}]}`)})
	if reply := string(admin.Take().Payload); strings.Contains(reply, "error") {
		t.Fatal(reply)
	}

	x.Start(3)
	if _, code := try(3, "bob", "bob-3"); !code.IsError() {
		t.Error("the deleted user logs in at the node that was away")
	}
	connect(3, "new", "new")
	x.Until("both sessions have lost one subscription", func() bool {
		out, _ := x.Admin(1, "session", "show", "--user=ann", "--client_id", "--topic")
		return strings.Count(out, "kept") == 2 && !strings.Contains(out, "lost")
	})
}
