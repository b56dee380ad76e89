package security

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
)

// TestConfined: every setting that names a file, a folder or a socket, according to its documentation,
// or holds a secret, can only be changed over the admin socket.
func TestConfined(t *testing.T) {
	schema, err := conf.New(e2etest.Program().Sections()...)
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	files := regexp.MustCompile(`^(PEM file|Log file|File|Directory|Unix socket|(CA|Server|Client) certificate|Certificates of the CAs|This node's cert|Private key|A script to load|Script to use|ACL file|Password file)`)
	found := 0
	for _, k := range schema.Settings() {
		if files.MatchString(k.Doc) {
			found++
		}
		if confined := res.LocalOnly(k.Pattern); files.MatchString(k.Doc) && !confined {
			t.Errorf("%s may be set with an API key: %s", k.Pattern, k.Doc)
		}
	}
	if found < 30 {
		t.Errorf("%d keys name files", found)
	}
	for _, key := range []string{"cluster.secret", "distributed_cookie", "snmp.community.c", "vmq_diversity.script_dir", "bridge.tcp.b.password"} {
		if !res.LocalOnly(key) {
			t.Errorf("%s may be set with an API key", key)
		}
	}
	for _, key := range []string{"max_inflight_messages", "allow_anonymous", "log.console.file.format", "no_such_key"} {
		if res.LocalOnly(key) {
			t.Errorf("%s cannot be set with an API key", key)
		}
	}
}

// TestConfined_Commands: with an API key of the scope mgmt, commands cannot read files of the
// machine or load scripts from other folders. Over the admin socket they can.
func TestConfined_Commands(t *testing.T) {
	r := e2etest.AdminBroker(t)
	key := strings.TrimSpace(r.Command("api-key", "create", "scope=mgmt"))
	for _, call := range []string{"config/check?lunemq.conf", "store/backup?/tmp/x", "set?script.script_dir=/tmp", "script/load?path=/tmp/x.lua", "script/load?path=key.pem", "tls/check?--certfile=cert.pem",
		"listener/start?address=127.0.0.1&port=1&--ssl&--certfile=cert.pem&--keyfile=key.pem", "records/apply", "records/import?/tmp/x"} {
		req, err := http.NewRequest("POST", "http://"+r.Ready["http.default"]+"/api/v1/"+call, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Api-Key", key)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: status %d", call, resp.StatusCode)
		}
	}
}
