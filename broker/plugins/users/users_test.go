package users

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// rig is a broker with the plugin, in which nothing else permits anything.
type rig struct {
	*brokertest.Broker
	t      testing.TB
	plugin *plugin
}

func start(t testing.TB, o brokertest.Options, commands ...string) *rig {
	t.Helper()
	r := &rig{t: t, plugin: Plugin().(*plugin)}
	if o.ACL == "" {
		o.ACL = "# no rules\n"
	}
	o.Plugins, o.Set = append(o.Plugins, r.plugin), append([]string{"allow_anonymous=off"}, o.Set...)
	r.Broker = brokertest.Start(t, o)
	r.do(commands...)
	return r
}

// do runs commands that must succeed.
func (r *rig) do(commands ...string) {
	r.t.Helper()
	for _, line := range commands {
		if out := r.Admin(line); !strings.HasPrefix(out, "Done") && !strings.HasPrefix(out, "Imported") {
			r.t.Fatalf("%s: %s", line, out)
		}
	}
}

// says checks the answer of a command, with single spaces and without the lines of tables.
func (r *rig) says(line string, want ...string) {
	r.t.Helper()
	got := strings.Join(strings.Fields(strings.NewReplacer("|", " ", "│", " ").Replace(r.Admin(line))), " ")
	for _, text := range want {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(got, absent) == negated {
			r.t.Errorf("%s: want %q in\n%s", line, text, got)
		}
	}
}

// login returns a CONNECT of MQTT 5.0 whose client identifier and password are made from the user name.
func login(name string) packet.Connect {
	return packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: name + "-1", Username: name, HasUsername: name != "",
		Password: []byte("pw-" + name), HasPassword: name != ""}
}

func persistent(c packet.Connect) packet.Connect {
	c.CleanStart, c.SessionExpiry, c.HasSessionExpiry = false, 3600, true
	return c
}

func (r *rig) connect(name string) *brokertest.Client {
	r.t.Helper()
	c, _ := r.Connect(login(name))
	return c
}

func (r *rig) connack(c packet.Connect, want mqtt.ReasonCode) {
	r.t.Helper()
	conn, ack := r.TryConnect(c)
	defer conn.Close()
	if ack == nil || ack.Code != want {
		r.t.Errorf("%q with %q: got %+v, want %v", c.Username, c.Password, ack, want)
	}
}

// may checks permissions, each "pub TOPIC" or "sub FILTER", with "!" before those that must be refused.
func (r *rig) may(c *brokertest.Client, checks ...string) {
	r.t.Helper()
	for _, check := range checks {
		text, refused := strings.CutPrefix(check, "!")
		var code mqtt.ReasonCode
		if what, topic, _ := strings.Cut(text, " "); what == "pub" {
			code = c.Publish(packet.Publish{Topic: topic, QoS: 1})
		} else {
			code = c.Subscribe(0, topic)[0]
		}
		if code.IsError() != refused {
			r.t.Errorf("%s: got %v", check, code)
		}
	}
}

func (r *rig) awaitSubscriptions(id string, want ...string) {
	r.t.Helper()
	brokertest.Eventually(r.t, func() bool {
		list, _ := r.plugin.host.Load().Subscriptions(mqtt.SessionKey{ClientID: id})
		return len(list) == len(want) && !slices.ContainsFunc(list, func(s mqtt.Subscription) bool { return !slices.Contains(want, s.Filter) })
	})
}

func file(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLogin(t *testing.T) {
	var log brokertest.Output
	r := start(t, brokertest.Options{Set: brokertest.Passwords(t, "file:pw-file", "bare:pw-bare"), Log: slog.New(slog.NewTextHandler(&log, nil))})
	if points := r.plugin.Hooks(); len(points.Points()) > 0 || points.MayReceive != nil {
		t.Errorf("without users the plugin has the hooks %v", points.Points())
	}
	r.do("user add username=ann password=pw-ann", "user add username=bare", "user add username=bound password=pw-bound client-id=other")
	wrong, missing := login("ann"), login("ann")
	wrong.Password, missing.HasPassword, missing.Password = []byte("pw-bob"), false, nil
	r.connack(login("ann"), mqtt.Success)
	r.connack(wrong, mqtt.BadUserNameOrPassword)
	r.connack(missing, mqtt.BadUserNameOrPassword)
	r.connack(login("nobody"), mqtt.BadUserNameOrPassword)
	r.connack(login("bound"), mqtt.NotAuthorized)
	r.connack(login("file"), mqtt.Success)
	r.connack(login("bare"), mqtt.Success) // by the password file
	r.do("user disable username=bare")
	r.connack(login("bare"), mqtt.BadUserNameOrPassword)
	r.says("explain connect client-id=x username=ann --password=pw-ann", "users", "user ann", "the password is correct")
	r.says("explain connect client-id=x username=bound --password=pw-bound", "user bound", `only with the client identifier "other"`)
	for _, record := range r.plugin.current.Load().view.Scan("") {
		if strings.Contains(record+log.String(), "pw-") {
			t.Errorf("a password is in %q or in the log", record)
		}
	}
}

// TestLogin_UncheckedNames: where other user names are taken on trust, that of a stored user is not.
func TestLogin_UncheckedNames(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on", "check_usernames=off"}}, "user add username=ann password=other")
	r.connack(login("ann"), mqtt.BadUserNameOrPassword)
	bob := r.connect("bob")
	r.do("user add username=bob password=other")
	if d := bob.Ended(); d == nil || d.Code != mqtt.NotAuthorized {
		t.Errorf("the client that has only claimed the name got %+v", d)
	}
}

// TestLogin_OtherPlugins: a disabled user is refused whichever plugin authenticates its name.
func TestLogin_OtherPlugins(t *testing.T) {
	o := withTokens(brokertest.Options{})
	o.Set = append(append(o.Set, brokertest.Passwords(t, "bob:pw-bob")...), "plugins.passwd.priority=2")
	r := start(t, o, "user add username=ann", "user add username=bob", "user disable username=bob")
	r.connack(login("bob"), mqtt.NotAuthorized)
	ann, _ := r.Connect(token("ann", acl.Grants{}))
	r.do("user disable username=ann")
	ann.Ended()
	r.connack(token("ann", acl.Grants{}), mqtt.NotAuthorized)
}

// TestDeny_ConnectedClient: the first deny rule also applies to what is queued or retained for a connected client.
func TestDeny_ConnectedClient(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=r", "role allow role=r topic=#", "user add username=ann password=pw-ann roles=r",
		"user add username=bob password=pw-bob roles=r")
	slow := login("ann")
	slow.ReceiveMaximum = 1
	ann, _ := r.Connect(slow)
	ann.Subscribe(1, "a/#")
	bob := r.connect("bob")
	r.may(bob, "pub a/first", "pub a/secret", "pub a/last")
	bob.Publish(packet.Publish{Topic: "b/secret", QoS: 1, Retain: true, Payload: []byte("x")})
	first := brokertest.Await[*packet.Publish](ann)
	r.do("role deny role=r topic=+/secret")
	r.plugin.host.Load().ApplyHooks() // the command waits only for a second
	ann.Send(client.Answer(first))
	if got := ann.Take().Topic; got != "a/last" {
		t.Errorf("got %s", got)
	}
	r.may(ann, "sub b/#")
	ann.Quiet()
}

func TestRoles(t *testing.T) {
	r := start(t, brokertest.Options{ACL: "topic file/#\n"},
		"role add role=a", "role allow role=a topic=own/%u/%c/#", "role allow role=a topic=news/# access=read",
		"role add role=z", "role deny role=z topic=news/secret/#", "role deny role=z topic=file/closed",
		"role add role=writer", "role allow role=writer topic=# access=write", "group add group=g roles=writer",
		"user add username=ann password=pw-ann roles=a,z", "user add username=bob password=pw-bob groups=g")
	ann, bob := r.connect("ann"), r.connect("bob")
	r.may(ann, "pub own/ann/ann-1/x", "!pub own/bob/ann-1/x", "!pub news/a", "pub file/a", "!pub file/closed", "!sub #", "!sub $SYS/#",
		"!sub news/secret/a", "!sub $share/g/news/secret/a", "sub $share/g/own/ann/ann-1/+", "sub news/#")
	r.may(bob, "pub news/secret/a", "pub news/a", "!sub news/a")
	if got := ann.Take().Topic; got != "news/a" {
		t.Errorf("ann has received %s", got)
	}
	if got := ann.Subscribe(0, "other", "news/b", "file/b"); !slices.Equal(got, []mqtt.ReasonCode{mqtt.NotAuthorized, 0, 0}) {
		t.Errorf("got %v", got)
	}
	r.says("explain publish client-id=ann-1 topic=file/closed", "role z", "deny write file/closed")
	r.says("role show", "a allow readwrite own/%u/%c/#", "a allow read news/#", "z deny readwrite news/secret/#", "writer allow write #", "!$share")
	r.says("user show --limit=1", "ann true password,scram a,z", "!bob", `--after="ann"`)
	r.says("user show --after=ann", "bob", "!ann")
	r.says("group show", "g writer 1 false")
	r.do("role set role=writer --everyone")
	r.may(ann, "pub other")
	r.do("role delete role=writer", "role remove role=z topic=file/closed")
	r.may(ann, "!pub other", "pub file/closed")
	r.says("group show", "!writer")
}

func TestChangesReachClients(t *testing.T) {
	r := start(t, brokertest.Options{ACL: "topic file\n"}, "role add role=r", "role allow role=r topic=a", "role allow role=r topic=b", "role allow role=r topic=c")
	for command, name := range map[string]string{"user delete": "del", "user disable": "dis", "user passwd password=new": "pw", "user set client-id=x": "id"} {
		r.do("user add roles=r username=" + name + " password=pw-" + name)
		c := r.connect(name)
		r.do(command + " username=" + name)
		if d := c.Ended(); d == nil || d.Code != mqtt.NotAuthorized {
			t.Errorf("%s: got %+v", command, d)
		}
	}
	r.do("user add username=ann password=pw-ann roles=r", "user add username=away password=pw-away roles=r")
	ann := r.connect("ann")
	away, _ := r.Connect(persistent(login("away")))
	r.may(ann, "sub a", "sub b", "sub c", "sub file")
	r.may(away, "sub a", "sub b")
	away.Close()
	r.do("user disable username=away", "role remove role=r topic=a")
	r.awaitSubscriptions("ann-1", "b", "c", "file")
	r.awaitSubscriptions("away-1", "b")
	r.do("role deny role=r topic=file", "user delete username=away")
	r.awaitSubscriptions("ann-1", "b", "c")
	r.awaitSubscriptions("away-1")
	r.do("user revoke username=ann role=r")
	r.awaitSubscriptions("ann-1")
	r.may(ann, "!pub b")
}

// TestPasswordFileChangeKeepsUsers: the plugin passwd disconnects only the clients that it has accepted.
func TestPasswordFileChangeKeepsUsers(t *testing.T) {
	r := start(t, brokertest.Options{Set: append(brokertest.Passwords(t), "passwd.user.bob=pw-bob")}, "user add username=ann password=pw-ann")
	ann, bob := r.connect("ann"), r.connect("bob")
	r.Set("passwd.user.bob=other")
	bob.Ended()
	ann.Quiet()
}

// TestRolesWithMosquittoACL: an ACL file that checks each delivery does not keep back what a role allows.
func TestRolesWithMosquittoACL(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"acl.format=mosquitto"}}, "role add role=r", "role allow role=r topic=a", "user add username=ann password=pw-ann roles=r")
	ann := r.connect("ann")
	r.may(ann, "sub #")
	r.Inject(&mqtt.Message{Topic: "b"})
	r.Inject(&mqtt.Message{Topic: "a"})
	if got := ann.Take().Topic; got != "a" {
		t.Errorf("got %s", got)
	}
}

func TestMountpoints(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme"}},
		"role add role=r", "role allow role=r topic=#", "user add username=ann password=pw-ann roles=r",
		"role add role=r mountpoint=acme", "role allow role=r topic=%m/# mountpoint=acme", "user add username=bob password=pw-bob roles=r mountpoint=acme")
	r.connack(login("ann"), mqtt.BadUserNameOrPassword)
	r.may(r.connect("bob"), "pub acme/a", "!pub a")
	r.says("user show mountpoint=acme", "bob", "!ann")
	r.says("user show mountpoint=acm", "!bob")
	r.says("user show mountpoint=off", "ann", "!bob")
	for _, c := range r.plugin.Commands(nil) {
		call := &admin.Call{Args: map[string]string{"mountpoint": "other"}}
		if c.Confine(call, "acme") == nil {
			t.Errorf("%s: the key of one tenant reaches another", c.Path)
		}
	}
}

func TestBadInput(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=r", "user add username=ann password=pw-ann")
	before := r.plugin.current.Load()
	for line, want := range map[string]string{
		"user add username=":                   "username=: the name is empty",
		"user add username=a\x01":              "username=: the name must be UTF-8",
		"user add username=b mountpoint=a\x00": "mountpoint=",
		"user add username=b password=":        "password=: the password is empty",
		"user add username=b hash=secret":      "hash=: unknown hash type",
		"user add username=b hash=$7$9000000$YQ==$" + strings.Repeat("A", 86) + "==":   "hash=: the hash takes too long",
		"user add username=b hash=" + strings.Replace(argon2Hash, "2048", "100000", 1): "hash=: the hash needs more than 64 MiB",
		"api-key create mountpoint=off":                                                "names the default mountpoint",
		"user add username=b roles=r,typo":                                             `role "typo" does not exist`,
		"user add username=b roles=r,":                                                 "roles=: the name is empty",
		"user add username=ann password=x":                                             `user "ann" already exists`,
		"user passwd username=ann":                                                     "needs password=",
		"user grant username=ann role=r group=typo":                                    `group "typo" does not exist`,
		"user revoke username=ann role=r":                                              `does not have the role "r"`,
		"user delete username=typo":                                                    `user "typo" does not exist`,
		"role allow role=r topic=a/#/b":                                                "topic=: \"a/#/b\" is not a topic filter",
		"role allow role=r topic=dev-%u":                                               "topic=: %u must be a whole level",
		"role allow role=r topic=$share/g":                                             "topic=: write $share/NAME/FILTER",
		"role deny role=r topic=a access=all":                                          "access=",
		"role remove role=r topic=a":                                                   "no such rule",
		"role set role=typo --everyone":                                                `role "typo" does not exist`,
		"group add group=g roles=typo --anonymous":                                     `role "typo" does not exist`,
		"user import":                                 "needs either",
		"user import source=x type=yaml":              "type=",
		"user import path=" + file(t, "a:secret\n"):   ":1",
		"user import path=" + file(t, "topic a/%u\n"): "placeholder",
		"user import path=" + file(t, "{\n\n,"):       ":3: invalid character",
		"user import path=" + file(t, `{"clients":[{"username":"b"},{"username":"b","disabled":true}]}`): `:1: user "b" is also in line 1`,
		"user import path=" + file(t, `{"roles":{}}`):                                                    "roles is not an array",
	} {
		r.says(line, want, "!secret")
	}
	if r.plugin.current.Load() != before {
		t.Error("the records have changed")
	}
}

// The password of both hashes is "secret".
const (
	sha512Hash = "$6$AAECAwQFBgcICQoL$JqsxEv/ucyxjA5DKsQ+Y8CDWaQDNQI9FpAkmfwAqWfwZLk/JEGgM0EpylrJHAZKKyFQjJeZ3nFaHjPzOzPPmPw=="
	argon2Hash = "$argon2id$v=19$m=2048,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg$UMbRGEwRg6WQgXi6/r/9v/hTHUo0Xwuhhr8WCW5sCsw"
)

func withSecret(name string) packet.Connect {
	c := login(name)
	c.Password = []byte("secret")
	return c
}

func TestImportFiles(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on"}})
	passwords, rules := file(t, "# users\nann:"+sha512Hash+"\nbob:"+argon2Hash+"\n"), file(t, "topic read all/#\npattern own/%c\nuser ann\ntopic write ann/#\n")
	r.do("user import path="+rules, "user import path="+passwords, "user import path="+rules, "user import path="+passwords)
	ann, _ := r.Connect(withSecret("ann"))
	bob, _ := r.Connect(withSecret("bob"))
	r.may(ann, "pub ann/a", "!sub ann/a", "sub all/a", "!pub all/a", "pub own/ann-1", "!pub own/bob-1")
	r.may(bob, "!pub ann/a", "sub $share/g/all/a")
	r.may(r.connect(""), "sub all/#", "!pub ann/a")
	r.do("user passwd username=bob password=pw-bob")
	r.says("user import path="+passwords, `user "bob" already exists and differs`)
	r.do("user import --replace path=" + passwords)
	r.connack(withSecret("bob"), mqtt.Success)

	r.do("user import --replace type=mosquitto-acl path=" + file(t, "topic anon\npattern deny p/x\npattern p/#\nuser ann\ntopic u/#\ntopic deny u/x\ntopic p/x\n"))
	bob, _ = r.Connect(withSecret("bob"))
	r.may(ann, "!pub anon", "pub u/a", "!pub u/x", "pub p/x")
	r.may(bob, "pub p/a", "!pub p/x")
	r.may(r.connect(""), "pub anon")
}

// tokens gives each client the grants of its password or authentication data, as a plugin for tokens would.
type tokens struct{ broker.Plugin }

func (tokens) GrantsRules()       {}
func (tokens) Hooks() hook.Plugin { return hook.Plugin{Hooks: tokenHooks{}} }

type tokenHooks struct{}

func (tokenHooks) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	text, _ := r.AuthState.(string)
	if bytes.HasPrefix(r.Password, []byte("{")) {
		text = string(r.Password)
	}
	if text == "" {
		return hook.Verdict{}, nil
	}
	return hook.Accept, &hook.RegisterResult{Grants: acl.DecodeGrants(text)}
}

func (tokenHooks) OnAuth(_ context.Context, a *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	return hook.Accept, &hook.AuthResult{State: string(a.Data), Grants: acl.DecodeGrants(string(a.Data))}
}

func withTokens(o brokertest.Options) brokertest.Options {
	o.Plugins, o.Set = []broker.Plugin{tokens{brokertest.Hooks("tokens", nil)}}, []string{"plugins.tokens=on", "plugins.tokens.priority=1"}
	return o
}

func token(name string, g acl.Grants) packet.Connect {
	c := persistent(login(name))
	c.Password = []byte(g.Encode())
	return c
}

func TestGrants(t *testing.T) {
	r := start(t, withTokens(brokertest.Options{}))
	g := acl.Grants{Roles: []string{"r"}, Rules: []acl.Rule{{Filter: "t/%u/secret", Read: true, Deny: true}, {Filter: "t/%u/#", Read: true, Write: true},
		{Filter: "qos0", Write: true, QoS: 1}, {Filter: "e/#", Read: true, Literal: true}}}
	c, _ := r.Connect(token("ann", g))
	r.may(c, "pub t/ann/a", "!pub t/bob/a", "!sub t/ann/#", "!sub t/ann/+", "sub t/ann/b/#", "!pub qos0", "sub e/#", "!sub e/a", "!sub r")
	r.do("role add role=r", "role allow role=r topic=r", "role add role=all", "role allow role=all topic=#", "user add username=ann roles=all")
	r.may(c, "sub r", "!sub other")
	r.do("role remove role=r topic=r")
	r.awaitSubscriptions("ann-1", "t/ann/b/#", "e/#")
	c.Close()
	g.Rules = g.Rules[:2]
	if _, ack := r.Connect(token("ann", g)); !ack.SessionPresent {
		t.Error("other grants have discarded the session")
	}
	r.awaitSubscriptions("ann-1", "t/ann/b/#")
}

// keptOpen is a store that outlives its broker.
type keptOpen struct{ *memstore.Store }

func (keptOpen) Close() error { return nil }

// TestGrants_Restart: a stored session keeps its grants, and follows changes of its roles while its client is away.
func TestGrants_Restart(t *testing.T) {
	o := withTokens(brokertest.Options{Store: keptOpen{memstore.New()}})
	roles := []string{"role add role=r", "role allow role=r topic=a", "role allow role=r topic=b"}
	r := start(t, o, roles...)
	c, _ := r.Connect(token("ann", acl.Grants{Roles: []string{"r"}}))
	r.may(c, "sub a", "sub b")
	r.Stop()
	r = start(t, o, roles...)
	r.says("session show --user", "ann", "!roles")
	r.do("role remove role=r topic=a")
	r.awaitSubscriptions("ann-1", "b")
}

// TestResumeAppliesMissedChanges: a subscription that no review has seen is removed when its client returns, and
// its queued messages are not delivered.
func TestResumeAppliesMissedChanges(t *testing.T) {
	o := brokertest.Options{Store: keptOpen{memstore.New()}}
	common := []string{"role add role=r", "role allow role=r topic=b", "user add username=ann password=pw-ann roles=r"}
	r := start(t, o, append(common, "role allow role=r topic=a")...)
	c, _ := r.Connect(persistent(login("ann")))
	c.Subscribe(1, "a", "b")
	c.Send(&packet.Disconnect{})
	c.Ended()
	other := login("ann")
	other.ClientID = "other"
	c, _ = r.Connect(other)
	r.may(c, "pub a", "pub b")
	r.Stop()
	r = start(t, o, common...)
	c, _ = r.Connect(persistent(login("ann")))
	if got := c.Take().Topic; got != "b" {
		t.Errorf("got a message of %s", got)
	}
	r.awaitSubscriptions("ann-1", "b")
}

func TestGrants_Reauthentication(t *testing.T) {
	r := start(t, withTokens(brokertest.Options{}))
	grants := func(filter string) []byte {
		return fmt.Appendf(nil, `{"rules":[{"filter":%q,"read":true}]}`, filter)
	}
	c, _ := r.Connect(packet.Connect{Version: mqtt.V5, ClientID: "c", AuthMethod: "token", AuthData: grants("+")})
	r.may(c, "sub a", "sub b")
	c.Send(&packet.Auth{Code: mqtt.Reauthenticate, Method: "token", HasMethod: true, Data: grants("b")})
	brokertest.Await[*packet.Auth](c)
	r.awaitSubscriptions("c", "b")
	r.may(c, "!sub a")
}
