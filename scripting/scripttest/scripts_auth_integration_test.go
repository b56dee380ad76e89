//go:build integration

package scripttest_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting"
	"github.com/lunemq/lunemq/scripting/databases"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/mongodb"
	"github.com/lunemq/lunemq/scripting/lua/lualib/redis"
)

// account is one row of a database.
type account struct{ clientID, username, password, publish, subscribe string }

var accounts = []account{
	{"own", "user", "own-pw", `[{"pattern":"own/#","max_qos":1}]`, `[{"pattern":"own/+"}]`},
	{"*", "user", "star-pw", `[{"pattern":"star/%c/#"}]`, ""},
	{`a b"c`, "us er", "blank pw", `[{"pattern":"#"}]`, ""},
	{"nothing", "nobody", "pw", "", ""},
	{"gerät", "jörg", "pä€😀", "", ""},
}

func hash(t *testing.T, password string) string {
	t.Helper()
	h, err := bcrypt.GenerateFromPassword([]byte(password), 4)
	if err != nil {
		t.Fatal(err)
	}
	return string(h)
}

// checkAuth checks the answers of a bundled authenticator for all accounts.
func checkAuth(t *testing.T, name string, d lualib.Database, server dbtest.Backend) {
	t.Helper()
	r := start(t, "auth/"+name+".lua", map[string]lualib.Database{name: d})
	for _, version := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for _, tt := range []struct{ id, username, password, want, topic, forbidden string }{
			{"own", "user", "own-pw", "ok", "own/x", "star/own/x"},
			{"own", "user", "star-pw", "deny", "", "star/own/x"},
			{"any", "user", "star-pw", "ok", "star/any/x", "star/other/x"},
			{"any", "user", "own-pw", "deny", "", "own/x"},
			{"any", "USER", "star-pw", "deny", "", "x"},
			{"any", "user ", "star-pw", "deny", "", "x"},
			{"any", "user", "", "deny", "", "x"},
			{"any", "", "star-pw", "deny", "", "x"},
			{`a b"c`, "us er", "blank pw", "ok", "x", ""},
			{`a b`, "us er", "blank pw", "deny", "", "x"},
			{"nothing", "nobody", "pw", "ok", "", "x"},
			{"gerät", "jörg", "pä€😀", "ok", "", "x"},
			{"any", "unknown", "pw", "deny", "", "x"},
			{"' OR '1'='1", "' OR '1'='1", "' OR '1'='1", "deny", "", "x"},
			{"x EX 1", `","user"]`, "own-pw", "deny", "", "x"},
		} {
			c := client(tt.id, tt.username, version)
			if got := r.register(c, tt.password); got != tt.want {
				t.Errorf("%s %q %q %q: got %s, want %s", name, tt.id, tt.username, tt.password, got, tt.want)
			}
			if got := r.publish(c, &mqtt.Message{Topic: tt.topic}); tt.topic != "" && got != "ok" {
				t.Errorf("%s %q publishes to %s: got %s", name, tt.id, tt.topic, got)
			}
			if got := r.publish(c, &mqtt.Message{Topic: tt.forbidden}); tt.forbidden != "" && got != "deny" {
				t.Errorf("%s %q publishes to %s: got %s", name, tt.id, tt.forbidden, got)
			}
			// The connection was established and has ended.
			r.OnClientWakeup(c.Key)
			r.OnClientGone(c.Key, hook.Disconnect{})
		}
	}
	c := client("own", "user", mqtt.V311)
	if got := r.subscribe(c, "own/1"); got != "deny" {
		t.Errorf("%s: a client that is gone subscribes: got %s", name, got)
	}
	r.register(c, "own-pw")
	for _, got := range []string{r.publish(c, &mqtt.Message{Topic: "own/x", QoS: 2}), r.subscribe(c, "own/#"), r.subscribe(c, "own/1", "own/2") + "x"} {
		if got != "deny" && got != "okx" {
			t.Errorf("%s: rules of own: got %s", name, got)
		}
	}
	if strings.Contains(r.log.String(), "failed") || strings.Contains(r.log.String(), "-pw") {
		t.Errorf("%s: log:\n%s", name, r.log.String())
	}
	checkAuthInBroker(t, name, d)
	if server == nil {
		return
	}
	server.Stop()
	if got := r.register(c, "own-pw"); got != "deny" {
		t.Errorf("%s: the database is gone: got %s", name, got)
	}
	server.Start()
	r.eventually("connecting again", func() bool { return r.register(c, "own-pw") == "ok" })
	if strings.Contains(r.log.String(), "s3cret") {
		t.Errorf("%s: the log shows the database's password", name)
	}
}

// borrowed is a database that stays open when a broker stops.
type borrowed struct{ lualib.Database }

func (borrowed) Close() {}

// checkAuthInBroker runs a bundled authenticator in a broker, in both compatibility modes.
func checkAuthInBroker(t *testing.T, name string, d lualib.Database) {
	t.Helper()
	driver := scripting.Driver{Module: name, Settings: &struct{}{}, Open: func(*conf.Result) lualib.Database { return borrowed{d} }}
	source := readShipped(t, "scripts/auth/"+name+".lua")
	for _, settings := range [][]string{nil, {"compatibility=vernemq", "plugins.lua=on"}} {
		g := startGuarded(t, settings, driver)
		g.load(name+".lua", source)
		for _, v := range versions {
			c, ack := g.Connect(login(v, "own", "user", "own-pw"))
			if ack.Code != mqtt.Success || c.Publish(packet.Publish{Topic: "own/x", QoS: 1}).IsError() || c.Subscribe(1, "own/y")[0].IsError() {
				t.Errorf("%s with %v: a permitted request is refused", name, settings)
			}
		}
		g.admit("user", "star-pw")
		for _, hole := range g.attack(probes{guesses: []guess{{"user", "wrong"}, {"user", "own-pw"}, {"unknown", "own-pw"}},
			topics: []string{"own/x", "star/other/x"}, payloads: []string{"x"}}) {
			t.Errorf("%s with %v: %s", name, settings, hole)
		}
		g.Stop()
	}
}

// literal quotes a string for SQL. An empty one is NULL.
func literal(s string) string {
	if s == "" {
		return "NULL"
	}
	return "'" + s + "'"
}

// checkSQL runs the SQL in the header of an authenticator, and logs in as its example user with the settings that the header
// names. Then it runs checkAuth for each hash method. hashes has their SQL expressions, in which ? is the password.
func checkSQL(t *testing.T, name string, server *dbtest.Server, hashes map[string]string) {
	t.Helper()
	source := readShipped(t, "scripts/auth/"+name+".lua")
	admin := dbtest.NewRig(t, name, openSQL(t, name, server))
	execute := func(statement string) {
		t.Helper()
		admin.Passes(fmt.Sprintf(`%[1]s.ensure_pool({}) %[1]s.execute("pool_%[1]s", %q)`, name, statement))
	}
	var settings []string
	if name == "mysql" && hashes["password"] == "" { // as the header says for MySQL 8
		source, settings = strings.ReplaceAll(source, "PASSWORD('password')", "SHA2('password', 256)"), []string{"password_hash_method=sha256"}
	}
	execute("DROP TABLE IF EXISTS vmq_auth_acl")
	for _, statement := range regexp.MustCompile(`(CREATE|INSERT) [^;]+`).FindAllString(source, -1) {
		execute(strings.ReplaceAll(statement, "\n--", "\n"))
	}
	r := start(t, "auth/"+name+".lua", map[string]lualib.Database{name: openSQL(t, name, server, settings...)})
	c := client("client", "user", mqtt.V5)
	r.expect(r.register(c, "password"), "ok")
	r.expect(r.publish(c, &mqtt.Message{Topic: "a/b/c"}), "ok")

	methods := slices.Sorted(maps.Keys(hashes))
	for i, method := range methods {
		execute("DELETE FROM vmq_auth_acl")
		for _, a := range accounts {
			if method == "bcrypt" {
				a.password = hash(t, a.password)
			}
			execute(fmt.Sprintf("INSERT INTO vmq_auth_acl VALUES ('', '%s', '%s', %s, %s, %s)", a.clientID, a.username,
				strings.ReplaceAll(hashes[method], "?", literal(a.password)), literal(a.publish), literal(a.subscribe)))
		}
		var restart dbtest.Backend
		if i == len(methods)-1 && name != "mysql2" { // once for each server, when admin's connections are no longer needed
			restart = server
		}
		checkAuth(t, name, openSQL(t, name, server, "password_hash_method="+method), restart)
	}
}

// openSQL returns the driver of a library with the default settings, except for the server's address and login and the given ones.
func openSQL(t *testing.T, name string, s *dbtest.Server, settings ...string) lualib.Database {
	t.Helper()
	all := databases.All()
	driver := all[slices.IndexFunc(all, func(d scripting.Driver) bool { return d.Module == name })]
	set := append([]string{"host=127.0.0.1", fmt.Sprint("port=", s.Port), "user=" + s.User, "password=" + s.Password,
		"database=" + s.Database, "cafile=" + s.Certs.CA}, settings...)
	for i := range set {
		set[i] = driver.Prefix + "." + set[i]
	}
	schema, err := conf.New(driver.Settings)
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{Set: set})
	if err != nil || res.Failed() {
		t.Fatal(err, res)
	}
	return driver.Open(res)
}

func TestIntegrationAuth_Postgres(t *testing.T) {
	checkSQL(t, "postgres", dbtest.Postgres(t), map[string]string{"crypt": "crypt(?, gen_salt('bf', 4))", "bcrypt": "?"})
}

func TestIntegrationAuth_CockroachDB(t *testing.T) {
	checkSQL(t, "cockroachdb", dbtest.CockroachDB(t), map[string]string{"sha256": "sha256(?)", "bcrypt": "?"})
}

func TestIntegrationAuth_MariaDB(t *testing.T) {
	server := dbtest.MariaDB(t)
	for _, name := range []string{"mysql2", "mysql"} {
		checkSQL(t, name, server, map[string]string{"password": "PASSWORD(?)", "md5": "MD5(?)", "sha1": "SHA1(?)", "sha256": "SHA2(?, 256)"})
	}
}

func TestIntegrationAuth_MySQL(t *testing.T) {
	server := dbtest.MySQL(t)
	checkSQL(t, "mysql2", server, map[string]string{"sha256": "SHA2(?, 256)"})
	dbtest.NewRig(t, "mysql", openSQL(t, "mysql", server)).Passes(
		`mysql.ensure_pool({}) mysql.execute("pool_mysql", "INSTALL COMPONENT 'file://component_classic_hashing'")`)
	checkSQL(t, "mysql", server, map[string]string{"md5": "MD5(?)", "sha1": "SHA1(?)"})
}

func TestIntegrationAuth_Redis(t *testing.T) {
	server := dbtest.Redis(t)
	config := &redis.Config{Host: "127.0.0.1", Port: server.Port, Password: value.NewSecret(server.Password), PoolSize: 3}
	fill := dbtest.NewRig(t, "redis", redis.New(config))
	insert := func() {
		for _, a := range accounts {
			fill.Eventually(fmt.Sprintf(`redis.ensure_pool({}) assert(redis.cmd("pool_redis", "set", json.encode({"", %q, %q}),
				json.encode({passhash = %q, publish_acl = json.decode(%q), subscribe_acl = json.decode(%q)})))`, a.clientID, a.username, hash(t, a.password), a.publish, a.subscribe))
		}
	}
	insert()
	checkAuth(t, "redis", redis.New(config), refilled{server, insert})
}

// A script made from one of VerneMQ's finds the functions that it calls, and its queries are safe
// from injection by clients.
func TestIntegrationAuth_VerneMQStyle(t *testing.T) {
	server := dbtest.Redis(t)
	config := &redis.Config{Host: "127.0.0.1", Port: server.Port, Password: value.NewSecret(server.Password), PoolSize: 3}
	dbtest.NewRig(t, "redis", redis.New(config)).Passes(fmt.Sprintf(`redis.ensure_pool({}) redis.cmd("pool_redis", "set", '["","a b","us er"]', '{"passhash":%q,"publish_acl":[{"pattern":"x"}]}')`, hash(t, "pw")))
	const style = `
require "auth/auth_commons"
function auth_on_register(reg)
  if reg.username ~= nil and reg.password ~= nil then
    key = json.encode({reg.mountpoint, reg.client_id, reg.username})
    res = redis.cmd("auth_redis", "get " .. key)
    if res then
      res = json.decode(res)
      type_assert(res.passhash, {"string", "nil"}, "passhash")
      pwd = obf.decrypt(reg.password)
      if res.passhash == bcrypt.hashpw(pwd, res.passhash) then
        cache_insert(reg.mountpoint, reg.client_id, reg.username, res.publish_acl, res.subscribe_acl)
        return true
      end
    end
  end
  return false
end
redis.ensure_pool({pool_id = "auth_redis"})
hooks = {
  auth_on_register = auth_on_register, auth_on_publish = auth_on_publish, auth_on_subscribe = auth_on_subscribe,
  on_unsubscribe = on_unsubscribe, on_client_gone = on_client_gone, on_client_offline = on_client_offline, on_session_expired = on_session_expired,
  auth_on_register_m5 = auth_on_register_m5, auth_on_publish_m5 = auth_on_publish_m5, auth_on_subscribe_m5 = auth_on_subscribe_m5,
}`
	r := start(t, "auth/redis.lua", map[string]lualib.Database{"redis": redis.New(config)}, `-- Authenticates clients against Redis (script.auth_redis.enabled).`, style+"\ndo return end --")
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		c := client("a b", "us er", v)
		r.expect(r.register(c, "pw"), "ok")
		r.expect(r.publish(c, &mqtt.Message{Topic: "x"}), "ok")
		r.expect(r.register(c, "wrong"), "deny")
		r.expect(r.register(client(`x" EX 1`, "u", v), "pw"), "deny")
		r.expect(r.publish(client("new", "u", v), &mqtt.Message{Topic: "x"}), "deny")
		r.OnClientWakeup(c.Key)
		r.OnClientGone(c.Key, hook.Disconnect{})
	}
	if strings.Contains(r.log.String(), "failed") {
		t.Error(r.log.String())
	}
}

// While the database does not answer, clients that need it wait up to script.timeout. Clients with
// permissions in the cache are not delayed.
func TestIntegrationAuth_SlowDatabase(t *testing.T) {
	server := dbtest.NewMongo(t)
	config := &mongodb.Config{Server: mongodb.Server{Host: "127.0.0.1", Port: server.Port, Login: server.User, Password: value.NewSecret(server.Password), AuthSource: "admin",
		Database: "db", PoolSize: 3, WMode: "safe", ReadPreference: "primary"}}
	dbtest.NewRig(t, "mongodb", mongodb.New(config)).Passes(fmt.Sprintf(`mongodb.ensure_pool({}) mongodb.insert("pool_mongodb", "vmq_acl_auth",
		{mountpoint = "", client_id = "*", username = "user", passhash = %q, publish_acl = {{pattern = "a"}}})`, hash(t, "pw")))
	r := start(t, "auth/mongodb.lua", map[string]lualib.Database{"mongodb": mongodb.New(config)})
	here := client("here", "user", mqtt.V5)
	r.expect(r.register(here, "pw"), "ok")
	server.Freeze()
	answers := make(chan string, 20)
	for i := range cap(answers) {
		go func() { answers <- r.register(client(fmt.Sprint("c", i), "user", mqtt.V5), "pw") }()
	}
	began := time.Now()
	for range 1000 {
		r.expect(r.publish(here, &mqtt.Message{Topic: "a"}), "ok")
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("1000 messages took %v while the database did not answer", took)
	}
	select {
	case got := <-answers:
		t.Errorf("a client got the answer %s from a database that does not answer", got)
	default:
	}
	server.Thaw()
	for range cap(answers) {
		r.expect(<-answers, "ok")
	}
}

// refilled is a server that loses its data when it is stopped.
type refilled struct {
	dbtest.Backend
	fill func()
}

func (r refilled) Start() {
	r.Backend.Start()
	r.fill()
}

func TestIntegrationAuth_MongoDB(t *testing.T) {
	server := dbtest.NewMongo(t)
	config := &mongodb.Config{Server: mongodb.Server{Host: "127.0.0.1", Port: server.Port, Login: server.User, Password: value.NewSecret(server.Password), AuthSource: "admin",
		Database: "db", PoolSize: 3, WMode: "safe", ReadPreference: "primaryPreferred"}}
	fill := dbtest.NewRig(t, "mongodb", mongodb.New(config))
	for _, a := range accounts {
		fill.Passes(fmt.Sprintf(`mongodb.ensure_pool({}) mongodb.insert("pool_mongodb", "vmq_acl_auth", {mountpoint = "", client_id = %q, username = %q, passhash = %q,
			publish_acl = json.decode(%q), subscribe_acl = json.decode(%q)})`, a.clientID, a.username, hash(t, a.password), a.publish, a.subscribe))
	}
	checkAuth(t, "mongodb", mongodb.New(config), server)
}
