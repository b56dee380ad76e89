//go:build integration

package dashboard

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_StoppedMachineIsReported: a node that has failed over does not pass for a healthy machine.
// Commands for all nodes name the machine and fail, and the dashboard counts it.
func TestAcceptance_StoppedMachineIsReported(t *testing.T) {
	t.Parallel()
	x := e2etest.StartReplicated(t)
	c, _ := x.Connect(3, packet.Connect{ClientID: "meter", SessionExpiry: 3600, HasSessionExpiry: true})
	c.Subscribe(mqtt.AtLeastOnce, "readings/#")
	x.Fail(3, "stopped")
	for _, asked := range []int{1, 2} { // one of them hosts the failed-over node
		x.Until("node 3 has failed over", func() bool {
			out, _ := x.Admin(asked, "node", "show")
			return strings.Contains(out, "failed over to")
		})
		for _, command := range [][]string{
			{"node", "show"}, {"alarm", "show", "--all"}, {"set", "max_inflight_messages=30", "--all"},
			{"script", "deploy", "path=all.lua", "source=" + refusing("x"), "--all"},
		} {
			if out, err := x.Admin(asked, command...); err == nil || !strings.Contains(out, x.Name(3)+": no answer") {
				t.Errorf("%s on node %d: %v\n%s", command, asked, err, out)
			}
		}
		if out, err := x.Admin(asked, "session", "show"); err != nil {
			t.Errorf("the sessions of a failed-over node are not listed: %v\n%s", err, out)
		}
		x.Until("the subscriptions of the failed-over node are listed", func() bool {
			out, err := x.Admin(asked, "subscription", "show", "topic=readings/1")
			return err == nil && strings.Count(out, "| meter ") == 1
		})
	}
	if out, _ := x.Admin(1, "audit", "show"); !strings.Contains(out, "script deploy") {
		t.Errorf("the audit table lacks the deployment:\n%s", out)
	}
	e2etest.LogIn(t, "http://"+x.Nodes[1].Ready["http.default"], x.Nodes[1].Admin(t, "api-key", "create")[0]).Sees("#state .bad", "2 of 3 nodes running")
}
