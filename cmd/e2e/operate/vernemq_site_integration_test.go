//go:build integration

package operate

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// site is what a VerneMQ site has beside its shipped vernemq.conf, which includes conf.d/*.conf.
var site = map[string]string{
	"vmq.acl": "topic #\n",
	"lua/login.lua": `postgres.ensure_pool({pool_id = "site"})
postgres.execute("site", "CREATE TABLE IF NOT EXISTS logins (name varchar(99) PRIMARY KEY, n int)")
local function register(m)
	if m.username ~= "dora" then return end -- the next plugin decides
	if not postgres.execute("site", "INSERT INTO logins VALUES ($1, 1)", m.username) then
		postgres.execute("site", "UPDATE logins SET n = n + 1 WHERE name = $1", m.username)
	end
	return 7 // 2 == 3
end
local function deliver(m) return m.topic ~= "kept" end
hooks = {auth_on_register = register, auth_on_register_m5 = register, on_deliver = deliver}`,
	"conf.d/site.conf": `listener.tcp.default = 127.0.0.1:0
listener.ws.default = 127.0.0.1:0
listener.http.default = 127.0.0.1:0
listener.vmq.clustering = 127.0.0.1:0
log.console = console
systree_interval = 1000
data_dir = DIR/data
admin.socket = DIR/socket
vmq_acl.acl_file = DIR/vmq.acl
vmq_passwd.password_file = DIR/vmq.passwd
plugins.vmq_diversity = on
vmq_diversity.script_dir = DIR/lua
vmq_diversity.postgres.host = 127.0.0.1
vmq_diversity.postgres.port = PORT
vmq_diversity.postgres.user = USER
vmq_diversity.postgres.password = $(<../db-password)
vmq_diversity.postgres.database = 'DATABASE'
plugins.vmq_webhooks = on
vmq_webhooks.login.hook = auth_on_register
vmq_webhooks.login.endpoint = ENDPOINT
`,
}

// startSite starts a broker with VerneMQ's shipped vernemq.conf, unchanged, and the files of a site.
func startSite(t *testing.T) (dir string, d *e2etest.Process) {
	db := dbtest.Postgres(t)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Username, Password string }
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || r.Header.Get("vernemq-hook") != "auth_on_register" {
			t.Errorf("the endpoint got %+v, %v", r.Header, err)
		}
		w.Header().Set("Content-Type", "application/json")
		if q.Username == "wanda" && q.Password == "pw" {
			fmt.Fprint(w, `{"result": "ok"}`)
			return
		}
		fmt.Fprint(w, `{"result": "next"}`)
	}))
	t.Cleanup(endpoint.Close)
	dir = t.TempDir()
	shipped, err := os.ReadFile(e2etest.Path("conf/testdata/vernemq.conf"))
	if err != nil {
		t.Fatal(err)
	}
	salt := []byte("twelve bytes")
	sum := sha512.Sum512(append([]byte("pw"), salt...))
	files := map[string]string{"vernemq.conf": string(shipped), "db-password": db.Password + "\n",
		"vmq.passwd": "ann:$6$" + base64.StdEncoding.EncodeToString(salt) + "$" + base64.StdEncoding.EncodeToString(sum[:]) + "\n"}
	fill := strings.NewReplacer("DIR", dir, "PORT", fmt.Sprint(db.Port), "USER", db.User, "DATABASE", db.Database, "ENDPOINT", endpoint.URL)
	for name, text := range site {
		files[name] = fill.Replace(text)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, e2etest.StartWith(t, dir, nil, "--conf", filepath.Join(dir, "vernemq.conf"))
}

// TestIntegration_VerneMQSite: a VerneMQ site with an ACL file, a password file, a script with a
// database and a webhook starts without changes, and makes the same decisions as in VerneMQ.
func TestIntegration_VerneMQSite(t *testing.T) {
	_, d := startSite(t)
	port := d.Port("tcp.default")
	for _, tt := range []struct {
		user, password string
		exit           int // of mosquitto_pub: 0 = published, else the CONNACK return code
	}{
		{"ann", "pw", 0}, {"ann", "wrong", 4}, {"dora", "any", 0}, {"dora", "any", 0}, {"wanda", "pw", 0}, {"wanda", "wrong", 4}, {"eve", "pw", 4},
	} {
		cmd := exec.Command(e2etest.Tool(t, "mosquitto_pub"), "-h", "127.0.0.1", "-p", port, "-u", tt.user, "-P", tt.password, "-i", "c-"+tt.user, "-t", "t", "-m", "m", "-q", "1")
		out, _ := cmd.CombinedOutput()
		if got := cmd.ProcessState.ExitCode(); got != tt.exit {
			t.Errorf("%s with password %s: mosquitto_pub ends with %d (%s), want %d", tt.user, tt.password, got, out, tt.exit)
		}
	}
	system := e2etest.MosquittoSub(t, port, "-u", "ann", "-P", "pw", "-t", "$SYS/#", "-C", "1")
	if line := e2etest.NextLine(t, system); line == "" {
		t.Error("no figure below $SYS")
	}
	lines := e2etest.MosquittoSub(t, port, "-u", "ann", "-P", "pw", "-t", "kept", "-C", "1")
	e2etest.MosquittoPub(t, port, "-u", "ann", "-P", "pw", "-t", "kept", "-m", "delivered")
	if line := e2etest.NextLine(t, lines); line != "delivered" {
		t.Errorf("got %q", line)
	}
	if !d.Logs("script.sql_errors is false, as in VerneMQ") {
		t.Errorf("the log does not name keys with a safer value:\n%s", d.Log)
	}
	d.Stop()
}
