package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestAudit: the log has each command with its sender and its result, but without secrets. It also
// has requests with a wrong key.
func TestAudit(t *testing.T) {
	var n int
	o := fixture(t, &n)
	err := o.Registry.Add(admin.Command{Path: "login", Doc: "d", Changes: true, Secret: true,
		Args: []admin.Arg{{Name: "user"}, {Name: "password", Secret: true}}, Flags: []admin.Flag{{Name: "pin", Kind: admin.FlagValue, Secret: true}},
		Run: func(context.Context, *admin.Call) (admin.Result, error) { return admin.Text("token-7"), nil }})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	o.Audit = func(a Action) {
		got = append(got, fmt.Sprintf("%s %s: %s = %s failed=%t changes=%t", a.Caller, a.From, a.Command, a.Result, a.Failed, a.Changes))
	}
	h := New(o)
	id := admin.KeyID("good")
	for _, x := range []struct{ key, target, want string }{
		{"good", "/api/v1/login?user=ann&password=p4ss&--pin=0000", `key ` + id + ` 192.0.2.1:1234: login user=ann password=******** --pin=******** = (secret) failed=false changes=true`},
		{"good", "/api/v1/set?k=s3cret", `key ` + id + ` 192.0.2.1:1234: set k=******** = [k] map[k:s3cret] failed=false changes=true`},
		{"good", "/api/v1/fail", `key ` + id + ` 192.0.2.1:1234: fail = it failed failed=true changes=false`},
		{"bad", "/api/v1/fail", `key ` + admin.KeyID("bad") + ` 192.0.2.1:1234: GET /api/v1/fail = admin: API key is unknown failed=true changes=false`},
	} {
		got = nil
		do(h, "GET", x.target, "X-Api-Key", x.key)
		if len(got) != 1 || got[0] != x.want {
			t.Errorf("%s:\n got %q\nwant %q", x.target, got, x.want)
		}
	}
}

// TestLimit: requests per second and attempts with wrong keys are limited for each address. Other
// addresses are not delayed.
func TestLimit(t *testing.T) {
	var n int
	o := fixture(t, &n)
	at := o.Now()
	o.Now = func() time.Time { return at }
	o.Limit = &Limiter{PerSecond: func() int { return 10 }}
	h := New(o)
	f := func(key string, wait time.Duration, want ...int) {
		t.Helper()
		at = at.Add(wait)
		var got []int
		for range want {
			w := do(h, "GET", "/api/v1/cluster/show", "X-Api-Key", key)
			got = append(got, w.Code)
			if w.Code == http.StatusTooManyRequests && w.Header().Get("Retry-After") != "1" {
				t.Errorf("Retry-After is %q", w.Header().Get("Retry-After"))
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f("good", 0, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200, 429)
	f("good", 200*time.Millisecond, 200, 200, 429)
	f("", 0, 401, 401, 401, 401, 401, 401, 401, 401, 401, 401, 429) // counted separately
	f("good", 100*time.Millisecond, 200)
	o.Limit.PerSecond = func() int { return 0 }
	f("wrong", 0, 401, 401, 401, 401, 401, 401, 401)
}

// TestLimit_OtherModules: refused requests from an address, which may be a proxy, do not block health
// checks from the same address.
func TestLimit_OtherModules(t *testing.T) {
	var n int
	o := fixture(t, &n)
	at := o.Now()
	o.Now = func() time.Time { return at }
	o.Limit = &Limiter{PerSecond: func() int { return 100 }}
	h := New(o)
	for range 200 {
		do(h, "GET", "/api/v1/cluster/show")
		if w := do(h, "GET", "/health"); w.Code != http.StatusOK {
			t.Fatalf("status %d", w.Code)
		}
	}
}

// TestLimit_StaticPages: loading the many files of a page neither fails nor uses up the limit of other requests.
func TestLimit_StaticPages(t *testing.T) {
	var n int
	o := fixture(t, &n)
	o.Limit = &Limiter{PerSecond: func() int { return 1 }}
	o.Routes = func(o Options) []Route {
		return []Route{o.CommandRoute(), {Pattern: "/", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
	}
	h := New(o)
	for range 3 {
		if w := do(h, "GET", "/page/app.js"); w.Code != http.StatusOK {
			t.Fatalf("a file: status %d", w.Code)
		}
	}
	if w := do(h, "GET", "/api/v1/cluster/show"); w.Code != http.StatusUnauthorized {
		t.Errorf("a command: status %d", w.Code)
	}
}

// TestLimit_GuessingKeys: after wrong keys, the right one is answered no sooner than a wrong one, also
// if it came from that address before. It is not refused.
func TestLimit_GuessingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n int
		o := fixture(t, &n)
		o.Limit = &Limiter{PerSecond: func() int { return 1000 }}
		h := New(o)
		try := func(port int, key string) (status int, delayed bool) {
			r, w, began := httptest.NewRequest("GET", "/api/v1/cluster/show", nil), httptest.NewRecorder(), time.Now()
			r.RemoteAddr = fmt.Sprint("192.0.2.1:", port)
			r.Header.Set("X-Api-Key", key)
			h.ServeHTTP(w, r)
			return w.Code, time.Since(began) > 0
		}
		try(1, "good")
		for i := range 30 {
			try(2, fmt.Sprint("wrong", i))
		}
		if status, delayed := try(2, "good"); status != http.StatusOK || !delayed {
			t.Errorf("on the guesser's connection: status %d, delayed %t", status, delayed)
		}
		if status, delayed := try(1, "good"); status != http.StatusOK || delayed {
			t.Errorf("on the owner's connection: status %d, delayed %t", status, delayed)
		}
	})
}

// TestLimit_GeneratedKeys: wrong keys do not delay a generated key that was accepted from the same address, even on a
// new connection. Wrong keys of the same form get no faster answer.
func TestLimit_GeneratedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n int
		o := fixture(t, &n)
		o.Limit = &Limiter{PerSecond: func() int { return 1000 }}
		generated, _, err := o.Keys.(*admin.Keys).Create(t.Context(), o.Now(), admin.Grant{Scopes: []string{"mgmt"}})
		if err != nil {
			t.Fatal(err)
		}
		h := New(o)
		try := func(port int, key string) (status int, delayed bool) {
			r, w, began := httptest.NewRequest("GET", "/api/v1/cluster/show", nil), httptest.NewRecorder(), time.Now()
			r.RemoteAddr = fmt.Sprint("192.0.2.1:", port)
			r.Header.Set("X-Api-Key", key)
			h.ServeHTTP(w, r)
			return w.Code, time.Since(began) > 0
		}
		for port := 2; port < 40; port++ { // the guesser has a key, and suspends the passes of its connections
			try(port, "good")
			try(port, fmt.Sprint("wrong", port))
		}
		if status, delayed := try(100, generated); status != http.StatusOK || delayed {
			t.Errorf("the generated key: status %d, delayed %t", status, delayed)
		}
		if status, delayed := try(101, strings.Repeat("A", len(generated))); status != http.StatusUnauthorized || !delayed {
			t.Errorf("a wrong key: status %d, delayed %t", status, delayed)
		}
		if status, delayed := try(102, "good"); status != http.StatusOK || !delayed {
			t.Errorf("a chosen key: status %d, delayed %t", status, delayed)
		}
	})
}

// TestHost: a web page whose host name resolves to this machine can only read metrics and health
// checks without a key.
func TestHost(t *testing.T) {
	var n int
	o := fixture(t, &n)
	o.Modules = Modules{"mgmt": NoAuth, "status": NoAuth, "health": NoAuth, "api2": NoAuth}
	o.Hosts = func() []string { return []string{"broker.example"} }
	h, apiKeyPrefix := New(o), New(func() Options { o := o; o.Modules = Modules{"mgmt": APIKey}; return o }())
	get := func(h http.Handler, host, path string) int {
		r := httptest.NewRequest("GET", path, nil)
		r.Host = host
		r.Header.Set("X-Api-Key", "good")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code
	}
	for host, want := range map[string]int{
		"127.0.0.1:8888": 200, "[::1]:8888": 200, "::1": 200, "192.0.2.1": 200, "localhost:8888": 200, "Broker.Example:8888": 200, "broker.example.": 200, "": 200,
		"evil.example": 403, "evil.example:8888": 403, "localhost.evil.example": 403, "127.0.0.1.evil.example": 403, "xbroker.example": 403,
	} {
		for _, path := range []string{"/api/v1/cluster/show", "/api/openapi.json", "/status.json"} {
			if got := get(h, host, path); got != want {
				t.Errorf("%s at %q: status %d, want %d", path, host, got, want)
			}
		}
		if got := get(h, host, "/health"); got != 200 {
			t.Errorf("/health at %q: status %d", host, got)
		}
		if got := get(apiKeyPrefix, host, "/api/v1/cluster/show"); got != 200 {
			t.Errorf("with a key at %q: status %d", host, got)
		}
	}
}

// TestSocketOnly: no API key permits commands about files and secrets, or those that only nodes
// use. A read-only key gets no secrets.
func TestSocketOnly(t *testing.T) {
	var n int
	o := fixture(t, &n)
	run := func(context.Context, *admin.Call) (admin.Result, error) {
		return admin.Table{Columns: []string{"endpoint"}, Rows: [][]any{{"http://abc@x/y?token=abc"}}}, nil
	}
	err := errors.Join(o.Registry.Add(
		admin.Command{Path: "file show", Doc: "d", Run: run, SocketOnly: admin.NamesFiles},
		admin.Command{Path: "key set", Doc: "d", FreeArgs: true, Run: run, SocketOnly: func(c *admin.Call) string { return c.Arg("file") }},
		admin.Command{Path: "node ask", Doc: "d", Run: run, Internal: true},
		admin.Command{Path: "secret show", Doc: "d", Run: run, Secret: true},
		admin.Command{Path: "hook show", Doc: "d", Run: run},
		admin.Command{Path: "hook fail", Doc: "d", Run: func(context.Context, *admin.Call) (admin.Result, error) {
			return nil, errors.New("no answer from http://abc@x/y?token=abc")
		}},
	), addViewKey(t, o, "looks"))
	if err != nil {
		t.Fatal(err)
	}
	web, socket := New(o), NewLocal(o)
	for path, want := range map[string]string{ // status for mgmt, for view, at the socket
		"file/show": "403 403 200", "key/set?other=x": "200 200 200", "key/set?file=x": "403 403 200", "node/ask": "403 403 200",
		"secret/show": "200 403 200", "hook/show": "200 200 200",
	} {
		full, view := do(web, "GET", "/api/v1/"+path, "X-Api-Key", "good"), do(web, "GET", "/api/v1/"+path, "X-Api-Key", "looks")
		if got := fmt.Sprint(full.Code, view.Code, do(socket, "GET", "/api/v1/"+path).Code); got != want {
			t.Errorf("%s: status %s, want %s", path, got, want)
		}
		if full.Code == 200 && !strings.Contains(full.Body.String(), "token=abc") || strings.Contains(view.Body.String(), "abc") {
			t.Errorf("%s: the key mgmt gets %s, view %s", path, full.Body, view.Body)
		}
	}
	if w := do(web, "GET", "/api/v1/hook/fail", "X-Api-Key", "looks"); w.Code != 200 || !strings.Contains(w.Body.String(), "no answer") || strings.Contains(w.Body.String(), "abc") {
		t.Errorf("an error is %d %s", w.Code, w.Body)
	}
}

// TestAudit_URLs: the audit log omits the queries of URLs, which may have secrets.
func TestAudit_URLs(t *testing.T) {
	var n int
	var last Action
	o := fixture(t, &n)
	o.Audit = func(a Action) { last = a }
	err := o.Registry.Add(admin.Command{Path: "tell", Doc: "d", Changes: true, Args: []admin.Arg{{Name: "endpoint"}, {Name: "hook"}},
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			return admin.Text(`"` + c.Arg("endpoint") + `" is told`), nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	do(NewLocal(o), "POST", "/api/v1/tell?endpoint=https%3A%2F%2Fhost%2Fpath%3Ftoken%3Dgeheim%26x%3Dgeheim&hook=on_publish")
	if last.Command != "tell endpoint=https://host/path?******** hook=on_publish" || last.Result != `"https://host/path?********" is told` {
		t.Errorf("got %+v", last)
	}
}

// TestView: a key with the scope view can read but not change anything.
func TestView(t *testing.T) {
	var n int
	o := fixture(t, &n)
	if err := addViewKey(t, o, "eyes"); err != nil {
		t.Fatal(err)
	}
	h := New(o)
	for _, x := range []struct {
		key, target string
		status      int
		scope       string
	}{
		{"eyes", "/api/v1/session/show", 200, "view"}, {"good", "/api/v1/session/show", 200, "mgmt"},
		{"eyes", "/api/v1/set?a=1", 403, "view"}, {"eyes", "/api/v2/disconnect?client_id=x", 401, ""},
		{"good", "/api/v1/set?a=1", 200, "mgmt"}, {"other", "/api/v1/session/show", 401, ""},
	} {
		w := do(h, "POST", x.target, "X-Api-Key", x.key)
		if got := w.Header().Get("X-LuneMQ-Scope"); w.Code != x.status || got != x.scope {
			t.Errorf("%s %s: got %d %q, want %d %q", x.key, x.target, w.Code, got, x.status, x.scope)
		}
	}
	if n != 1 {
		t.Errorf("%d changes, want 1", n)
	}
}

func addViewKey(t *testing.T, o Options, key string) error {
	_, err := o.Keys.(*admin.Keys).Add(t.Context(), o.Now(), key, admin.Grant{Scopes: []string{admin.ViewScope}})
	return err
}

// TestAudit_KeyNames: the audit log names the key that acts and the key that it deletes, and shows neither.
func TestAudit_KeyNames(t *testing.T) {
	o := fixture(t, new(int))
	keys := o.Keys.(*admin.Keys)
	if err := o.Registry.Add(admin.KeyCommands(keys, o.Now)...); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Add(t.Context(), o.Now(), "s3cret", admin.Grant{Scopes: []string{"mgmt"}, Name: "ci"}); err != nil {
		t.Fatal(err)
	}
	var got []Action
	o.Audit = func(a Action) { got = append(got, a) }
	do(New(o), "POST", "/api/v1/api-key/delete?key=s3cret", "X-Api-Key", "s3cret")
	label := admin.KeyID("s3cret") + " (ci)"
	if len(got) != 1 || got[0].Caller != "key "+label || got[0].Command != `api-key delete "key=`+label+`"` || got[0].Failed {
		t.Errorf("got %+v", got)
	}
}

func TestLimit_ByTenantAndKey(t *testing.T) {
	at := time.Now()
	o := Options{Now: func() time.Time { return at }, Limit: &Limiter{PerSecond: func() int { return 1 }}}
	for _, x := range []struct {
		mountpoint, key, from string
		allowed               bool
	}{
		{"acme", "a", "192.0.2.1:1", true}, {"acme", "b", "192.0.2.2:1", false}, {"beta", "c", "192.0.2.1:1", true},
		{"", "d", "192.0.2.1:1", true}, {"", "e", "192.0.2.1:1", true}, {"", "e", "192.0.2.1:1", false},
	} {
		who := mqtt.Identity{Mountpoint: x.mountpoint, Source: mqtt.SourceAPIKey, Name: x.key}.Principal()
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), principalKey{}, who), "GET", "/", nil)
		if r.RemoteAddr = x.from; o.allow(httptest.NewRecorder(), r) != x.allowed {
			t.Errorf("want %+v", x)
		}
	}
}

// TestGuard_Tenants: by default, a tenant cannot see the others in the metrics or on the status page.
func TestGuard_Tenants(t *testing.T) {
	for _, x := range []struct {
		tenants bool
		mode    Mode
		from    string
		want    int
	}{
		{false, UnlessTenants, "192.0.2.1:1", 200},
		{true, UnlessTenants, "192.0.2.1:1", 401},
		{true, UnlessTenants, "127.0.0.1:1", 401}, // a proxy, or a tunnel
		{true, UnlessTenants, "@", 401},           // the same on a Unix socket
		{true, NoAuth, "192.0.2.1:1", 200},
	} {
		for module, path := range map[string]string{"metrics": "/metrics", "status": "/status.json"} {
			o := fixture(t, new(int))
			if x.mode != UnlessTenants {
				o.Modules[module] = x.mode
			}
			o.Registry.HasTenants = func() bool { return x.tenants }
			r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
			r.RemoteAddr = x.from
			if New(o).ServeHTTP(w, r); w.Code != x.want {
				t.Errorf("%s, %+v: %d %s", path, x, w.Code, w.Body)
			}
		}
	}
}

func TestHealth_Tenants(t *testing.T) {
	for _, tenants := range []bool{false, true} {
		o := fixture(t, new(int))
		o.Registry.HasTenants = func() bool { return tenants }
		w := do(o.guard("health", NoAuth, check(func() []string { return []string{"listener tcp.acme is stopped"} })), "GET", "/health")
		if w.Code != 503 || strings.Contains(w.Body.String(), "acme") == tenants {
			t.Errorf("tenants %t: %d %s", tenants, w.Code, w.Body)
		}
	}
}
