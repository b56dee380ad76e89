package jwt

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/conf"
)

const secret = "a secret of at least thirty-two bytes"

func start(t *testing.T, set ...string) *brokertest.Broker {
	return brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{Plugin(), users.Plugin()}, ACL: "topic public/#\n",
		Set: append([]string{"allow_anonymous=off", "plugins.jwt=on"}, set...)})
}

func in(d time.Duration) int64 { return time.Now().Add(d).Unix() }

// valid returns a token for ann that lasts an hour. more are further claims, which may replace those.
func valid(more string) string {
	return sign("HS256", "", []byte(secret), strings.Replace(fmt.Sprintf(`{"sub":"ann","exp":%d,%s}`, in(time.Hour), more), ",}", "}", 1))
}

func withPassword(text string) packet.Connect {
	return packet.Connect{ClientID: "c", CleanStart: true, HasUsername: true, Username: "admin", HasPassword: true, Password: []byte(text)}
}

func explains(t *testing.T, b *brokertest.Broker, token string, want ...string) {
	t.Helper()
	got := b.Admin("explain connect client-id=c --password=" + token)
	for _, w := range want {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), w) {
			t.Errorf("%q is not in\n%s", w, got)
		}
	}
}

func TestClaims(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "jwt.a.issuer=one", "jwt.a.audience=mqtt,broker", "jwt.a.clock_skew=600",
		"jwt.a.require_claims=scope=connect,app.verified=true", "jwt.a.client_id=dev-${device}", "jwt.a.roles_claim=https://example.com/app.roles",
		"jwt.b.secret=another "+secret, "jwt.b.issuer=one")
	const base = `"iss":"one","aud":["x","mqtt"],"scope":"read connect","app":{"verified":true},"device":12345678901234567890,"https://example.com/app":{"roles":["b","a"]},`
	for more, want := range map[string][]string{
		"":                                        {"accepted", "jwt.a", `user "ann", client "dev-12345678901234567890", roles a,b`},
		fmt.Sprint(`"exp":`, in(-time.Minute)):    {"accepted"},
		fmt.Sprint(`"nbf":`, in(time.Minute)):     {"accepted"},
		fmt.Sprint(`"exp":`, in(-time.Hour)):      {"refused", "the token expired at"},
		fmt.Sprint(`"nbf":`, in(time.Hour)):       {"jwt.a.clock_skew", "not valid before"},
		fmt.Sprint(`"exp":`, 1000*in(-time.Hour)): {"refused", "exp is not a Unix time in seconds"},
		`"exp":"1"`:                               {"the token expired at 1970"},
		`"exp":"NaN"`:                             {"exp is not a Unix time"},
		`"exp":0`:                                 {"the token expired at 1970"},
		`"exp":null`:                              {"exp is not a Unix time"},
		`"aud":"other"`:                           {"jwt.a.audience"},
		`"iss":["one"]`:                           {"no jwt.NAME.issuer is"},
		`"scope":"connected"`:                     {"jwt.a.require_claims", "scope=connect"},
		`"sub":""`:                                {"jwt.a.username", "the claim sub is missing"},
		`"sub":"a\u0000"`:                         {"jwt.a.username", "control characters"},
		`"device":["a","b"]`:                      {"jwt.a.client_id", "several values"},
	} {
		explains(t, b, valid(base+more), want...)
	}
	explains(t, b, sign("HS256", "", []byte("another "+secret), `{"iss":"one","sub":"ann"}`), "jwt.b.require_expiry")
	explains(t, b, sign("HS256", "", []byte("guess"), `{"iss":"one"}`), "signature is invalid")
	explains(t, b, encode([]byte(`{"alg":"none"}`))+"."+encode([]byte(`{"iss":"one"}`))+".", `the algorithm "none"`)
	explains(t, b, encode([]byte(`{"alg":"HS256","crit":["x"]}`))+"."+encode([]byte(`{"iss":"one"}`))+".", "critical header")
	explains(t, b, valid(base+`"x":`+strings.Repeat("[", 64)+strings.Repeat("]", 64)), "refused", "nested more than 64 deep")
	explains(t, b, "an.ordinary.password", "pass", "no JSON Web Token")
}

// permissions returns what a client may do of actions such as "pub a", "pub2 a", "retain a" and "sub a".
func permissions(c *brokertest.Client, actions string) (allowed string) {
	var list []string
	for action := range strings.SplitSeq(actions, ", ") {
		verb, topic, _ := strings.Cut(action, " ")
		var code mqtt.ReasonCode
		switch verb {
		case "sub":
			code = c.Subscribe(0, topic)[0]
		case "pub2":
			code = c.Publish(packet.Publish{Topic: topic, QoS: 2})
		default:
			code = c.Publish(packet.Publish{Topic: topic, QoS: 1, Retain: verb == "retain"})
		}
		if !code.IsError() {
			list = append(list, action)
		}
	}
	return strings.Join(list, ", ")
}

func TestRules(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "jwt.a.publish=devices/${sub}/state,${site}/in", "jwt.a.subscribe=rooms/${rooms}/#")
	if got := b.Admin("user add username=admin password=secret"); !strings.Contains(b.Admin("user show"), "admin") { // the name that the clients send
		t.Fatal(got)
	}
	for _, c := range [][3]string{ // claims, allowed, denied
		{`"rooms":["a",7]`, "pub devices/ann/state, sub rooms/a/#, sub rooms/7/x, pub public/x", "pub devices/admin/state, sub devices/ann/state, sub rooms/+/x, pub /in"},
		{`"acl":{"pub":["a/${username}"],"sub":["eq b/#"],"all":["c/${clientid}-x"]}`, "pub a/ann, sub b/#, pub c/c-x, sub c/c-x, pub devices/ann/state", "sub a/ann, sub b/1, pub public/x"},
		{`"acl":[{"permission":"allow","action":"all","topic":"a/1"},{"permission":"deny","action":"all","topic":"a/#"},{"permission":"allow","action":"all","topic":"+/+"}]`,
			"pub a/1, sub a/1, pub b/2, pub public/x/y", "pub a/2, sub +/2"},
		{`"acl":[{"permission":"deny","action":"publish","topic":"#","retain":true},{"permission":"allow","action":"publish","topic":"a","qos":[0,1]}]`,
			"pub a", "retain a, pub2 a, retain devices/ann/state"},
		{`"acl":[{"permission":"allow","action":"pub","topics":["a","b"],"qos":"0,1","retain":0},{"permission":"allow","action":"pub","topic":"c","qos":[]}]`,
			"pub a, pub b", "retain a, pub2 a, pub c"},
		{`"acl":[{"permission":"deny","action":"all","topic":"a/1","ipaddr":"127.0.0.0/8"},{"permission":"allow","action":"all","topic":"b","ipaddr":"10.0.0.1"},
			{"permission":"allow","action":"all","topic":"a/+","username_re":"^an","listener_re":"^tcp:"},{"permission":"allow","action":"all","topic":"c","clientid_re":"x"},
			{"permission":"allow","action":"all","topic":"d","zone":"z"},{"permission":"deny","action":"all","topic":"public/z","zone":"z"}]`,
			"pub a/2", "pub a/1, pub b, pub c, pub d, pub public/z"},
		{`"client_attrs":{"site":"s"},"acl":{"pub":["a/${client_attrs.site}","b/${client_attrs.none}","c/${cert_common_name}"]}`, "pub a/s", "pub b/, pub c/"},
	} {
		client, ack := b.Connect(withPassword(valid(c[0])))
		if ack.Code != mqtt.Success {
			t.Fatalf("%s: %s", c[0], ack.Code)
		}
		if got := permissions(client, c[1]+", "+c[2]); got != c[1] {
			t.Errorf("%s: allows %s, want %s", c[0], got, c[1])
		}
	}
	for claims, want := range map[string]string{
		`"sub":"+"`: "jwt.a.publish", `"sub":"a/b"`: "jwt.a.publish", `"sub":"%c"`: "jwt.a.publish", `"site":"$SYS"`: "jwt.a.publish", `"site":"$share"`: "jwt.a.publish",
		`"rooms":["a","#"]`: "jwt.a.subscribe", `"rooms":[""]`: "jwt.a.subscribe", `"rooms":{"a":1}`: "jwt.a.subscribe",
		`"acl":"all"`: "want an array of rules", `"acl":{"publish":["a"]}`: "want an array of rules", `"acl":{"pub":["a/#/b"]}`: "is not a topic filter",
		`"acl":[{"permission":"Deny","action":"all","topic":"a"}]`:            "rule 1: permission",
		`"acl":[{"permission":"allow","action":"all","topic":"a","qos":[3]}]`: "rule 1: qos",
		`"acl":[{"permission":"allow","action":"all","topic":"${nonesuch}"}]`: "unknown placeholder",

		`"acl":[{"permission":"allow","action":"all","topic":"a","clientid_re":"\\pL{1000}"}]`: "too large",
		`"acl":[{"permission":"deny","action":"all","topic":"$delayed/#"}]`:                    "cannot be denied",
	} {
		explains(t, b, valid(claims), "refused", want)
	}
	for _, id := range []string{"#", "+", "a/b", "%u"} {
		hostile := withPassword(valid(`"acl":{"sub":["t","c/${clientid}"]}`))
		hostile.ClientID = id
		c, _ := b.Connect(hostile)
		if got := permissions(c, "sub t, sub c/ann, sub c/"+id); got != "sub t" {
			t.Errorf("the client identifier %s allows %s", id, got)
		}
		hostile.Password = []byte(valid(`"acl":[{"permission":"deny","action":"all","topic":"c/${clientid}"}]`))
		if _, ack := b.Connect(hostile); ack.Code == mqtt.Success {
			t.Errorf("the client identifier %s escapes a deny rule", id)
		}
	}
}

func TestRules_DenyForUnknownListenerApplies(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "listener.tcp.other=127.0.0.2:0")
	for condition, want := range map[string]string{
		`"listener":"tcp:default"`: "pub a", `"listener":"tcp:other"`: "pub public/x", `"listener":"ssl:external"`: "",
		`"listener_re":"^tcp:"`: "pub a", `"listener_re":"other$"`: "pub public/x", `"listener_re":"^quic:"`: "",
	} {
		c, _ := b.Connect(withPassword(valid(`"acl":[{"permission":"deny","action":"all","topic":"public/x",` + condition +
			`},{"permission":"allow","action":"all","topic":"a",` + condition + `}]`)))
		if got := permissions(c, "pub a, pub public/x"); got != want {
			t.Errorf("%s: allows %q, want %q", condition, got, want)
		}
	}
}

func TestRules_CostIsBounded(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret)
	const a = "${client_attrs.a}"
	for _, topics := range []string{strings.Repeat(a, 1800), strings.Repeat(a+`","`, 900) + a} {
		explains(t, b, valid(`"client_attrs":{"a":"`+strings.Repeat("x", 16000)+`"},"acl":{"pub":["`+topics+`"]}`), "refused", "expands to more than")
	}
	explains(t, b, valid(`"client_attrs":{"a":"`+strings.Repeat("<", 1000)+`"},"acl":{"pub":["`+strings.Repeat(a+`","`, 30)+a+`"]}`), "refused", "when they are stored")
	explains(t, b, valid(`"acl":[{"permission":"allow","action":"all","topic":"a","clientid_re":"`+strings.Repeat("(a)", 17)+`"}]`), "refused", "capturing groups")
	for _, class := range []string{`\\pL`, `B-\\x{1e900}`, "B-\U0001e900"} {
		explains(t, b, valid(`"acl":[{"permission":"allow","action":"all","topic":"a","clientid_re":"(?i)[`+strings.Repeat(class, 500)+`]"}]`), "refused", "too large")
	}
}

func TestReauthentication(t *testing.T) {
	b := start(t, "allow_anonymous=on", "jwt.a.secret="+secret, "jwt.a.clock_skew=0", "jwt.a.publish=${sub}/${room}",
		"jwt.b.secret="+secret, "jwt.b.username=${login}")
	connect := func() *brokertest.Client {
		c, ack := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, AuthMethod: "JWT", AuthData: []byte(valid(`"room":"a"`))})
		if ack.Code != mqtt.Success {
			t.Fatal(ack.Code)
		}
		return c
	}
	renew := func(c *brokertest.Client, token string) {
		c.Send(&packet.Auth{Code: mqtt.Reauthenticate, HasMethod: true, Method: "JWT", Data: []byte(token)})
	}
	c := connect()
	renew(c, valid(`"room":"b"`))
	brokertest.Next[*packet.Auth](c)
	if got := permissions(c, "pub ann/a, pub ann/b"); got != "pub ann/b" {
		t.Errorf("the new token allows %s", got)
	}
	for _, token := range []string{valid(`"sub":"bob"`), valid(`"exp":1`), "no token", valid(`"sub":null,"login":"ann"`)} {
		c := connect()
		if renew(c, token); c.Ended().Code != mqtt.NotAuthorized {
			t.Errorf("%s is not refused", token)
		}
	}
}

// A will that is due right after another token was presented needs the permission of that token.
func TestReauthentication_Will(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "jwt.a.publish=${sub}/${room}")
	for i := range int64(20) {
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, AuthMethod: "JWT", AuthData: []byte(valid(`"room":"a"`)),
			Will: &packet.Will{Topic: "ann/a"}})
		c.Send(&packet.Auth{Code: mqtt.Reauthenticate, HasMethod: true, Method: "JWT", Data: []byte(valid(`"room":"b"`))},
			&packet.Disconnect{Code: mqtt.DisconnectWithWill})
		brokertest.Eventually(t, func() bool { return b.Metrics.Dropped(int(mqtt.DropNoPermission)).Count() > i })
	}
}

// While the provider is down, cached keys work, also after a restart of the plugin, and other clients get no CONNACK.
func TestOutage(t *testing.T) {
	cached, unknown := edKey(), edKey()
	var down atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		_, _ = w.Write(setOf(jwkOf("cached", cached)))
	}))
	defer server.Close()
	b := start(t, "jwt.a.jwks_url="+server.URL, "jwt.a.require_expiry=off", "jwt.a.timeout=1min")
	good, other := sign("EdDSA", "cached", cached, `{"sub":"ann"}`), sign("EdDSA", "unknown", unknown, `{"sub":"ann"}`)
	accepted := func() {
		t.Helper()
		if _, ack := b.Connect(withPassword(good)); ack.Code != mqtt.Success {
			t.Fatal(ack.Code)
		}
	}
	accepted()
	explains(t, b, other, "undecided", "--live")
	brokertest.Eventually(t, func() bool { return regexp.MustCompile(`\d\d:\d\d:\d\d`).MatchString(b.Admin("jwt show")) }) // the load is recorded
	down.Store(true)
	b.Set("plugins.jwt=off")
	b.Set("plugins.jwt=on")
	accepted()
	if _, ack := b.TryConnect(withPassword(other)); ack != nil {
		t.Errorf("got CONNACK %s", ack.Code)
	}
	if alarms := b.Alarms.Active(); len(alarms) != 1 || alarms[0].Name != AlarmKeysUnavailable || !strings.Contains(b.Admin("jwt show"), "status 502") {
		t.Errorf("alarms %v\n%s", alarms, b.Admin("jwt show"))
	}
	down.Store(false)
	if _, ack := b.Connect(withPassword(other)); ack.Code != mqtt.BadUserNameOrPassword || b.Alarms.Len() != 0 {
		t.Errorf("after the outage: %s, alarms %v", ack.Code, b.Alarms.Active())
	}
}

func TestConfig(t *testing.T) {
	for line, want := range map[string]string{
		"jwt.a.audience=x":                            "jwt.a.issuer is not a URL",
		"jwt.a.jwks_url=example.com":                  "jwt.a.jwks_url is not a URL",
		"jwt.a.jwks_url=https://x jwt.a.secret=s":     "jwt.a.secret cannot be combined",
		"jwt.a.secret=s jwt.a.algorithms=RS256":       "jwt.a.algorithms has RS256",
		"jwt.a.secret=! jwt.a.secret_base64=on":       "jwt.a.secret is not base64",
		"jwt.a.secret=s jwt.a.publish=a/${sub":        "jwt.a.publish is invalid",
		"jwt.a.secret=s jwt.a.subscribe=${sub}+":      "jwt.a.subscribe is invalid",
		"jwt.a.secret=s jwt.a.require_claims=x":       "jwt.a.require_claims has",
		"jwt.a.secret=s":                              "jwt.a.secret is short",
		"jwt.a.issuer=http://example.com":             "jwt.a.issuer uses http",
		"jwt.a.issuer=https://example.com":            "jwt.a.audience is not set",
		"jwt.a.issuer=https://x plugins.jwt=off":      "the plugin jwt is off",
		"jwt.a.issuer=https://x plugins.users=off":    "the plugin users is off",
		"jwt.a.key_file=doc.go":                       "jwt.a.key_file: doc.go: want public keys",
		"jwt.a.issuer=https://x jwt.a.cafile=missing": "jwt.a.cafile: ",
	} {
		p := new(plugin)
		program := &broker.Program{Plugins: []broker.Plugin{p, users.Plugin()}}
		cfg, err := program.Load(conf.Sources{Set: strings.Fields("plugins.jwt=on " + line), ReadFile: func(string) ([]byte, error) { return nil, os.ErrNotExist }})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(cfg.Problems, p.Check(cfg)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// TestCheck_EndsWithTheConnection: a login that has ended does not wait for its turn.
func TestCheck_EndsWithTheConnection(t *testing.T) {
	endsWithTheConnection(t, "")
	endsWithTheConnection(t, "acme")
}

func endsWithTheConnection(t *testing.T, mountpoint string) {
	synctest.Test(t, func(t *testing.T) {
		a, c := authenticator{turns: new(fair.Slots)}, &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for err := error(nil); err == nil; { // others have all turns
			err = (&turn{slots: a.turns, mountpoint: mountpoint}).take(ctx)
		}
		time.AfterFunc(time.Second, c.End)
		if l, v := a.check(context.Background(), []byte(valid("")), c, false); l != nil || v.Decision != hook.Deny || !v.Undecided {
			t.Errorf("got %+v", v)
		}
	})
}

// TestMountpoint_OfAnotherTenant: a token cannot use the connections of another tenant's listener, even if that lists the plugin.
func TestMountpoint_OfAnotherTenant(t *testing.T) {
	for _, listed := range [][]string{nil, {"listener.tcp.default.auth_plugins=jwt"}} {
		b := start(t, append(listed, "jwt.a.secret="+secret, "jwt.a.mountpoint=${tenant}", "listener.tcp.default.mountpoint=beta")...)
		explains(t, b, valid(`"tenant":"acme"`)+" --listener=tcp.default", "valid token")
		b.Tenants.Update(map[string]*tenancy.Limits{"beta": new(tenancy.NoLimits())})
		explains(t, b, valid(`"tenant":"beta"`)+" --listener=tcp.default", "valid token")
		explains(t, b, valid(`"tenant":"acme"`)+" --listener=tcp.default", "refused", "belongs to the tenant")
	}
}

// TestVerify_WorkIsBounded: a token without a key identifier is not tried with any number of slow keys.
func TestVerify_WorkIsBounded(t *testing.T) {
	right, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	wrong, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	for others, want := range map[int]bool{15: true, 16: false} {
		keys := slices.Repeat([]key{{id: "other", algorithms: []string{"ES384"}, public: &wrong.PublicKey}}, others)
		set := &keySet{keys: append(keys, key{id: "k", algorithms: []string{"ES384"}, public: &right.PublicKey})}
		x := parseToken([]byte(sign("ES384", "", right, "{}")))
		without, _ := x.verify(set, true)
		x.keyID = "k"
		if with, _ := x.verify(set, true); without != want || !with {
			t.Errorf("after %d other keys: valid is %v without an identifier, and %v with it", others, without, with)
		}
	}
}

func TestRoles_KeepNoMoreThanIsCharged(t *testing.T) {
	p := &provider{RolesClaim: "roles"}
	g, r := p.grants(&subject{claims: claims{"roles": slices.Repeat([]any{"a"}, 1000)}})
	if r != nil || len(g.Roles) != 1 || cap(g.Roles) > 2 {
		t.Errorf("%v; room for %d roles", r, cap(g.Roles))
	}
}

func TestConfig_ProvidersOfTenantsNeedIssuers(t *testing.T) {
	beta := Provider{Issuer: "b", URL: "https://b", Mountpoint: "beta"}
	for _, tt := range []struct {
		acme    Provider
		refused bool
	}{
		{Provider{URL: "https://a", Mountpoint: "acme"}, true},
		{Provider{URL: "https://a", Mountpoint: "acme", Issuer: "b"}, true},
		{Provider{URL: "https://a", Mountpoint: "acme", Issuer: "a"}, false},
		{Provider{URL: "https://b", Mountpoint: "acme", Issuer: "b"}, false},
		{Provider{URL: "https://a", Mountpoint: "beta", Issuer: "b"}, false},
		{Provider{URL: "https://b", Mountpoint: "acme"}, true}, // it could accept tokens that are meant for a webhook
		{Provider{URL: "https://a", Mountpoint: "beta"}, true},
		{Provider{URL: "https://b", Mountpoint: "${tenant}"}, false},
		{Provider{URL: "https://a"}, false},
	} {
		c, refused := Config{Providers: map[string]Provider{"acme": tt.acme, "beta": beta}}, false
		c.CheckConfig(func(key, _, _ string) { refused = refused || key == "jwt.acme.jwks_url" })
		if refused != tt.refused {
			t.Errorf("%+v: refused is %v", tt.acme, refused)
		}
	}
}

func TestConfig_ProvidersThatShareTokens(t *testing.T) {
	beta := Provider{Issuer: "https://id", Audience: []string{"mqtt", "beta"}, Require: []string{"scope=mqtt"}}
	for _, tt := range []struct {
		acme   Provider
		shares bool
	}{
		{Provider{Issuer: "https://id"}, true},
		{beta, true},
		{Provider{Issuer: "https://id", Audience: []string{"acme", "mqtt"}}, true},
		{Provider{Issuer: "https://id", Audience: []string{"acme"}}, false},
		{Provider{Issuer: "https://id", Require: []string{"scope=mqtt", "tenant=acme"}}, false},
		{Provider{Issuer: "https://other"}, false},
		{Provider{KeyFile: "acme.pem"}, false},
	} {
		for _, beta.Mountpoint = range []string{"beta", "", "${tenant}"} {
			tt.acme.Mountpoint = "acme"
			c, shares := Config{Providers: map[string]Provider{"acme": tt.acme, "beta": beta}}, false
			c.ConfigWarnings(func(key, _, _ string) { shares = shares || key == "jwt.acme.mountpoint" })
			if shares != tt.shares {
				t.Errorf("%+v beside the mountpoint %q: shares is %v", tt.acme, beta.Mountpoint, shares)
			}
		}
	}
}

func TestSource_HeadersAreBounded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Long", strings.Repeat("a", 100<<10))
	}))
	defer server.Close()
	if _, err := (source{url: server.URL, timeout: time.Minute}).load(t.Context()); !strings.Contains(fmt.Sprint(err), "headers exceeded") {
		t.Error(err)
	}
}

// TestMountpoint_KeysOfAnotherTenantAreNotTried: they may be slow on purpose.
func TestMountpoint_KeysOfAnotherTenantAreNotTried(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "jwt.a.mountpoint=acme", "listener.tcp.default.mountpoint=beta")
	forged := sign("HS256", "", []byte("guess"), `{}`) + " --listener=tcp.default"
	explains(t, b, forged, "signature is invalid")
	b.Tenants.Update(map[string]*tenancy.Limits{"beta": new(tenancy.NoLimits())})
	explains(t, b, forged, "refused", "jwt.a.mountpoint is another one")
}

// TestUsernameAsClientID: the identifier is the user of the token, and not the name that the client has sent.
func TestUsernameAsClientID(t *testing.T) {
	for _, mountpoint := range []string{"", "acme"} {
		b := start(t, "jwt.a.secret="+secret, "jwt.a.mountpoint="+cmp.Or(mountpoint, "off"), "listener.tcp.default.use_username_as_clientid=on")
		c, _ := b.Connect(withPassword(valid(`"acl":{"pub":["devices/${clientid}"]}`)))
		if got := permissions(c, "pub devices/admin, pub devices/ann"); got != "pub devices/ann" {
			t.Errorf("mountpoint %q: it may %s", mountpoint, got)
		}
		if b.Registry.Get(mqtt.SessionKey{Mountpoint: mountpoint, ClientID: "ann"}) == nil {
			t.Errorf("mountpoint %q: it has another client identifier", mountpoint)
		}
	}
}

func TestUsernameAsClientID_TokenHasItsOwn(t *testing.T) {
	b := start(t, "jwt.a.secret="+secret, "jwt.a.client_id=${dev}", "listener.tcp.default.use_username_as_clientid=on")
	b.Connect(withPassword(valid(`"dev":"admin"`))) // the name that the client sends
	if b.Registry.Get(mqtt.SessionKey{ClientID: "admin"}) == nil {
		t.Error("it has another client identifier")
	}
}
