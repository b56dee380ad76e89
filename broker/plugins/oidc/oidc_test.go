package oidc

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/brokertest"
)

type claims = map[string]any

// attempt is a login before the provider has issued its tokens.
type attempt struct {
	form        url.Values // for /sso/finish
	challenge   string
	token, info claims
	method      jwt.SigningMethod
	signer      any
}

// rig has a broker, and a provider that issues whatever a test wants.
type rig struct {
	t        *testing.T
	broker   *brokertest.Broker
	keys     *admin.Keys
	handler  http.Handler
	provider *httptest.Server
	signer   ed25519.PrivateKey
	attempts sync.Map // by code, which is also the access token
}

func newRig(t *testing.T) *rig {
	r, p := &rig{t: t}, new(plugin)
	_, r.signer, _ = ed25519.GenerateKey(nil)
	r.provider = httptest.NewServer(http.HandlerFunc(r.provide))
	t.Cleanup(r.provider.Close)
	r.broker = brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p}, Set: strings.Fields("oidc.issuer=" + r.provider.URL + `
		oidc.client_id=lunemq oidc.dashboard_url=https://mqtt.example.com/ oidc.role.admins=admins oidc.role.admins.scope=mgmt
		oidc.role.guest=guest@example.com oidc.role.guest.claim=email
		oidc.role.acme=x;acme oidc.role.acme.claim=realm.roles oidc.role.acme.mountpoint=acme oidc.role.acme.scope=mgmt`)})
	r.keys = p.host.APIKeys()
	r.handler = web.New(web.Options{Modules: web.DefaultModules(), Keys: r.keys, Now: time.Now,
		Routes: func(o web.Options) []web.Route { return p.Routes(broker.HTTPListener{Server: o}) }})
	return r
}

func (r *rig) provide(w http.ResponseWriter, q *http.Request) {
	self, code := "http://"+q.Host, q.FormValue("code")+strings.TrimPrefix(q.Header.Get("Authorization"), "Bearer ")
	stored, _ := r.attempts.Load(code)
	a, _ := stored.(*attempt)
	switch path := q.URL.Path; {
	case path == "/.well-known/openid-configuration":
		web.WriteJSON(w, http.StatusOK, claims{"issuer": self, "authorization_endpoint": self + "/auth", "token_endpoint": self + "/token",
			"jwks_uri": self + "/keys", "userinfo_endpoint": self + "/me", "id_token_signing_alg_values_supported": []string{"EdDSA", "HS256", "none"}})
	case path == "/keys":
		web.WriteJSON(w, http.StatusOK, claims{"keys": []claims{{"kty": "OKP", "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(r.signer[32:])}}})
	case path == "/me":
		web.WriteJSON(w, http.StatusOK, a.info)
	case a != nil && oauth2.S256ChallengeFromVerifier(q.FormValue("code_verifier")) == a.challenge:
		token, _ := jwt.NewWithClaims(a.method, jwt.MapClaims(a.token)).SignedString(a.signer)
		web.WriteJSON(w, http.StatusOK, claims{"access_token": code, "token_type": "Bearer", "id_token": token})
	default:
		web.WriteJSON(w, http.StatusBadRequest, claims{"error": "invalid_grant"})
	}
}

func (r *rig) post(step string, form url.Values, header ...string) (a answer) {
	q, w := httptest.NewRequest(http.MethodPost, "/sso/"+step, strings.NewReader(form.Encode())), httptest.NewRecorder()
	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if header != nil {
		q.Header.Set(header[0], header[1])
	}
	r.handler.ServeHTTP(w, q)
	if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
		r.t.Fatal(err, w.Body)
	}
	return a
}

// begin starts the login of an administrator.
func (r *rig) begin() *attempt {
	started := r.post("start", nil)
	u, _ := url.Parse(started.URL)
	q := u.Query()
	return &attempt{form: url.Values{"secret": {string(started.Secret)}, "state": q["state"], "code": q["nonce"]},
		challenge: q.Get("code_challenge"), method: jwt.SigningMethodEdDSA, signer: r.signer, info: claims{"sub": "17"},
		token: claims{"iss": r.provider.URL, "aud": "lunemq", "sub": "17", "exp": time.Now().Unix() + 3600, "nonce": q.Get("nonce"),
			"preferred_username": "alice", "groups": []string{"admins"}}}
}

func (r *rig) finish(a *attempt, header ...string) answer {
	r.attempts.Store(a.form.Get("code"), a)
	return r.post("finish", a.form, header...)
}

// grants returns "SCOPE MOUNTPOINT" of a key after some time, or "".
func (r *rig) grants(key string, after time.Duration) string {
	for _, scope := range []string{"mgmt", "view"} {
		if mountpoint, err := r.keys.Check(time.Now().Add(after), key, scope); err == nil {
			return strings.TrimSpace(scope + " " + mountpoint)
		}
	}
	return ""
}

func TestLogin_RefusesForgeries(t *testing.T) {
	r := newRig(t)
	for name, forge := range map[string]func(*attempt){
		"other state":          func(a *attempt) { a.form["state"] = r.begin().form["state"] },
		"no secret":            func(a *attempt) { a.form.Del("secret") },
		"stolen code":          func(a *attempt) { a.form = r.begin().form },
		"stolen code, no PKCE": func(a *attempt) { a.token = r.begin().token },
		"mix-up":               func(a *attempt) { a.form.Set("iss", "https://other") },
		"error":                func(a *attempt) { a.form.Set("error", "access_denied") },
		"no nonce":             func(a *attempt) { delete(a.token, "nonce") },
		"no subject":           func(a *attempt) { a.token["sub"], a.info["sub"] = "", "" },
		"other issuer":         func(a *attempt) { a.token["iss"] = "https://other" },
		"other audience":       func(a *attempt) { a.token["aud"] = "other" },
		"two audiences":        func(a *attempt) { a.token["aud"] = []string{"other", "lunemq"} },
		"other party":          func(a *attempt) { a.token["azp"] = "other" },
		"expired":              func(a *attempt) { a.token["exp"] = 1 },
		"other key":            func(a *attempt) { _, a.signer, _ = ed25519.GenerateKey(nil) },
		"unsigned":             func(a *attempt) { a.method, a.signer = jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType },
		"public key as HMAC":   func(a *attempt) { a.method, a.signer = jwt.SigningMethodHS256, []byte(r.signer[32:]) },
		"other UserInfo":       func(a *attempt) { a.info["sub"] = "18" },
	} {
		a := r.begin()
		forge(a)
		if got := r.finish(a); got.Key != "" || got.Problem == "" {
			t.Errorf("%s: %+v", name, got)
		}
	}
	r.finish(r.begin(), "Sec-Fetch-Site", "cross-site")
	if got := r.finish(r.begin()); got.Key == "" || len(r.keys.List()) != 1 {
		t.Errorf("a valid login: %+v, with the keys %v", got, r.keys.List())
	}
}

func TestLogin_MapsClaims(t *testing.T) {
	r := newRig(t)
	tenant, guest := claims{"realm": claims{"roles": []string{"acme"}}}, claims{"email": "guest@example.com", "email_verified": true}
	for _, c := range []struct {
		token, info claims
		want        string
	}{
		{claims{"groups": "admins"}, guest, "mgmt"},
		{nil, tenant, "mgmt acme"},
		{guest, tenant, "view"}, // not mgmt for the whole broker
		{claims{"groups": []any{"Admins", 1, ""}}, nil, ""},
		{claims{"email": "guest@example.com"}, claims{"email_verified": true}, ""},
		{nil, nil, ""},
	} {
		a := r.begin()
		delete(a.token, "groups")
		maps.Copy(a.token, c.token)
		maps.Copy(a.info, c.info)
		if got := r.finish(a); r.grants(got.Key, 0) != c.want || c.want == "" && !strings.Contains(got.Problem, "alice has no role") {
			t.Errorf("%+v: %+v grants %q", c, got, r.grants(got.Key, 0))
		}
	}
}

func TestLogin_Ends(t *testing.T) {
	for name, end := range map[string]func(r *rig, key string){
		"logout":       func(r *rig, key string) { r.post("logout", nil, "X-Api-Key", key) },
		"deletion":     func(r *rig, _ string) { _, _ = r.keys.Delete(t.Context(), "sso:alice", "") },
		"other group":  func(r *rig, _ string) { r.broker.Set("oidc.role.admins=root") },
		"other scope":  func(r *rig, _ string) { r.broker.Set("oidc.role.admins.scope=view") },
		"other issuer": func(r *rig, _ string) { r.broker.Set("oidc.issuer=https://other") },
	} {
		r := newRig(t)
		r.finish(r.begin())
		key := r.finish(r.begin()).Key
		r.broker.Set("oidc.role.admins=admins;more")
		if _, err := r.keys.Change(t.Context(), time.Now(), key, admin.KeyChange{Expires: new(time.Time)}); err == nil ||
			r.grants(key, 7*time.Hour) != "mgmt" || r.grants(key, 8*time.Hour) != "" {
			t.Fatal("the login does not last 8 hours")
		}
		end(r, key)
		if r.grants(key, 0) != "" {
			t.Errorf("%s: the login still works", name)
		}
	}
}

func TestLogin_LeavesAPIKeysAlone(t *testing.T) {
	r := newRig(t)
	key, _, _ := r.keys.Create(t.Context(), time.Now(), admin.Grant{Scopes: []string{"mgmt"}})
	for range 12 {
		r.finish(r.begin())
	}
	r.post("logout", nil, "X-Api-Key", key)
	r.provider.Close()
	if got := r.post("start", nil); !strings.Contains(got.Problem, "unavailable") || r.grants(key, 0) != "mgmt" || len(r.keys.List()) != 11 {
		t.Errorf("%+v with %d keys, want the API key and 10 logins", got, len(r.keys.List()))
	}
}

func TestLogin_NewNameDoesNotEscapeDeletion(t *testing.T) {
	r := newRig(t)
	r.finish(r.begin())
	renamed, other := r.begin(), r.begin()
	renamed.token["preferred_username"] = "mallory"
	other.token["preferred_username"], other.token["sub"], other.info["sub"] = "bob", "18", "18"
	hidden, kept := r.finish(renamed).Key, r.finish(other).Key
	_, err := r.keys.Delete(t.Context(), "sso:alice", "")
	if err != nil || hidden == "" || r.grants(hidden, 0) != "" || r.grants(kept, 0) != "mgmt" {
		t.Errorf("%v; the keys are %v, want only that of bob", err, r.keys.List())
	}
}

func TestProvider_ResponsesAreLimited(t *testing.T) {
	r := newRig(t)
	a := r.begin()
	delete(a.token, "groups")
	a.info["groups"], a.info["padding"] = "admins", strings.Repeat("x", 1<<20)
	if got := r.finish(a); got.Key != "" {
		t.Error("a response of more than 1 MiB was read")
	}
}
