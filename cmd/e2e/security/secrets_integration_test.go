//go:build integration

package security

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_PublishPasswordOfOtherNode: an API key cannot install a hook on another node that would
// get that node's password for HTTP publish.
func TestAcceptance_PublishPasswordOfOtherNode(t *testing.T) {
	x := e2etest.StartReplicated(t)
	key := x.Nodes[1].Admin(t, "api-key", "create")[0]
	check := func(command string, refused bool) {
		t.Helper()
		q, _ := http.NewRequest(http.MethodPost, "http://"+x.Nodes[1].Ready["http.default"]+"/api/v1/"+command, nil)
		q.Header.Set("X-Api-Key", key)
		q.Close = true
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		if (resp.StatusCode == http.StatusForbidden) != refused || strings.Contains(string(body), "hunter2") {
			t.Errorf("%s: status %d: %s", command, resp.StatusCode, body)
		}
	}
	const deploy, register = "script/deploy?path=x.lua&source=hooks={}", "webhooks/register?hook=auth_on_register&endpoint=http://127.0.0.1:9/"
	check(deploy+"&--all", false)
	if out, err := x.Admin(2, "set", "http_pub.mqtt_auth.password=hunter2"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, command := range []string{deploy, register} {
		check(command+"&--all", true)
		check(command+"&--node="+x.Name(2), true)
		check(command+"&--node="+x.Name(3), false)
		check(command, false)
	}
	check(register+"&-a", true)
	x.Fail(2, "stopped")
	x.Until("node 2 has failed over", func() bool {
		out, _ := x.Admin(1, "node", "show")
		return strings.Contains(out, "failed over to")
	})
	check(deploy+"&--all", false)
}
