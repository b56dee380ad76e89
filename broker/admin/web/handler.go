package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// KeyChecker checks API keys; *admin.Keys implements it. Check returns no error if the key is valid for
// the scope at that time, and the mountpoint to which it is bound, if any. It is called concurrently, for each request and each part of a stream, and
// must not block for long.
type KeyChecker interface {
	Has(key string) bool
	Check(now time.Time, key, scope string) (mountpoint string, err error)
	// Label returns what the audit log shows instead of a key.
	Label(key string) string
}

// Route is a handler of another module.
type Route struct {
	// Module is the module whose mode applies to the route. A route without one is a static page that has no secrets:
	// it needs no API key, and is served on listeners with the module mgmt or status. It has no rate limit, because
	// a browser requests all files of a page at once, and shows nothing if one is refused.
	Module  string
	Pattern string // for http.ServeMux, without method: "/metrics"
	Handler http.Handler
	// Confined is set if Handler shows and changes nothing outside of Mountpoint(r). Other routes refuse API keys that
	// are bound to a mountpoint.
	Confined bool
}

// Options configures the handler of a listener.
type Options struct {
	Version  string // of the program, for the OpenAPI document
	Registry *admin.Registry
	Modules  Modules
	Keys     KeyChecker // may be nil if no module has the mode apikey
	// KeysCurrent reports whether Keys may be used yet. nil = always.
	KeysCurrent func() bool
	Now         func() time.Time
	Health      Health
	// Routes returns the paths that are served in addition to the health checks. It gets the final options of the
	// handler, and may be nil.
	Routes func(Options) []Route
	// Audit, if set, is called for each command. It must not block.
	Audit func(Action)
	// AwaitAudit, if set, is called before each command. It waits until the mountpoint of the API key may add to the audit log.
	AwaitAudit func(ctx context.Context, mountpoint string) error
	// Limit limits the rate of requests. nil = no limit.
	Limit *Limiter
	// Hosts returns the host names under which browsers may access modules that need no key, see
	// ownHost. nil = none.
	Hosts func() []string

	local bool // this is the admin socket
}

// Health has the checks. A check returns the reasons for its failure, or none. It is called
// concurrently and must not block. A nil check succeeds.
type Health struct {
	Live      func() []string // the process needs no restart
	Ready     func() []string // the broker serves clients: store loaded, cluster ready, not shutting down
	Listeners func() []string // all configured listeners of this node run
	Everyone  func() []string // all configured listeners of all nodes run
}

// New returns the handler of a listener. Safe for concurrent use.
func New(o Options) http.Handler {
	routes := []Route{
		{Module: "health", Pattern: "/health", Handler: check(o.Health.Ready, o.Health.Listeners)},
		{Module: "health", Pattern: "/health/ping", Handler: check(o.Health.Live)},
		{Module: "health", Pattern: "/health/ready", Handler: check(o.Health.Ready)},
		{Module: "health", Pattern: "/health/listeners", Handler: check(o.Health.Listeners)},
		{Module: "health", Pattern: "/health/listeners_full_cluster", Handler: check(o.Health.Listeners, o.Health.Everyone)},
	}
	if o.Routes != nil {
		routes = append(routes, o.Routes(o)...)
	}
	if commands := o.CommandRoute(); o.local && !slices.ContainsFunc(routes, func(r Route) bool { return r.Pattern == commands.Pattern }) {
		routes = append(routes, commands)
	}
	mux := http.NewServeMux()
	for _, route := range routes {
		switch mode := o.mode(route.Module); {
		case route.Module != "" && mode == "":
			mux.Handle(route.Pattern, notServed(route.Module))
		case route.Module != "":
			mux.Handle(route.Pattern, o.guard(route.Module, mode, o.confine(route)))
		case o.mode("mgmt") != "" || o.mode("status") != "":
			mux.Handle(route.Pattern, route.Handler)
		}
	}
	return mux
}

// confine returns the handler of a route, which refuses API keys that are bound to a mountpoint unless it is Confined.
// The requests of such keys have an admin.Memory.
func (o Options) confine(route Route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if mountpoint := Mountpoint(r); mountpoint != "" && !route.Confined {
			Answer(w, r, http.StatusForbidden, admin.Alert{fmt.Sprintf(
				"forbidden: the API key is bound to the mountpoint %q, and %s is not limited to a mountpoint", mountpoint, route.Pattern)})
			return
		}
		if Mountpoint(r) != "" && o.Registry != nil {
			hold := o.Registry.Memory.Hold(principalOf(r))
			defer hold.Close()
			r = r.WithContext(admin.WithMemory(r.Context(), hold))
		}
		route.Handler.ServeHTTP(w, r)
	})
}

// principalKey is the context key for the principal of a request's API key.
type principalKey struct{}

// principalOf returns the principal of a request's API key, or zero if it has no valid one.
func principalOf(r *http.Request) mqtt.Principal {
	who, _ := r.Context().Value(principalKey{}).(mqtt.Principal)
	return who
}

// Mountpoint returns the mountpoint to which the API key of a request is bound, "" if there is none.
func Mountpoint(r *http.Request) string { return principalOf(r).Identity().Mountpoint }

// NewLocal returns the handler of the admin socket. It serves the commands and all modules without API keys. The file
// mode of the socket decides which users may connect.
func NewLocal(o Options) http.Handler {
	o.Limit, o.local = nil, true
	return New(o)
}

// mode returns the authentication of a module, "" if it is not served.
func (o Options) mode(module string) Mode {
	if o.local {
		return NoAuth
	}
	return o.Modules[module]
}

// CommandRoute returns the route that runs the commands of the registry: /api/v1/WORD/WORD?key=value&--flag=value.
func (o Options) CommandRoute() Route {
	return Route{Module: "mgmt", Pattern: "/api/v1/", Handler: http.HandlerFunc(o.serveCommand), Confined: true}
}

// guard returns a handler that passes a request to h only if it is permitted for the module. It
// responds to all other requests, including preflights. Pages of other origins may read responses
// only if the module requires an API key. Otherwise any page in an operator's browser could read
// them.
func (o Options) guard(module string, configured Mode, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mode, remedy := o.resolve(configured), ""
		if mode != configured {
			remedy = ", because the broker has tenants; http_module." + module + "_http.auth.mode = noauth would show them to everybody"
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if mode != NoAuth {
			w.Header().Set("Access-Control-Allow-Origin", "*") // never with credentials
		}
		if r.Method == http.MethodOptions {
			preflight(w, mode)
			return
		}
		if mode != NoAuth && module != "health" && o.KeysCurrent != nil && !o.KeysCurrent() {
			w.Header().Set("Retry-After", "1")
			Answer(w, r, http.StatusServiceUnavailable, admin.Alert{"the node is starting, and has not fetched the API keys of its cluster yet"})
			return
		}
		if mode != NoAuth {
			known, wait := o.authorized(r, module)
			switch {
			case wait > 0:
				tooMany(w, r, wait, "too many wrong API keys from this address")
			case known != nil:
				protect(known)
				if isProbe(module, r) || o.allow(w, known) {
					check := func() error { return o.checkAgain(known) }
					if known.ContentLength != 0 { // it is a copy of r
						known.Body = checkedBody{known.Body, check}
					}
					h.ServeHTTP(w, known.WithContext(context.WithValue(known.Context(), checkKey{}, check)))
				}
			case o.allow(w, r):
				w.Header().Set("WWW-Authenticate", `Basic realm="LuneMQ"`)
				Answer(w, r, http.StatusUnauthorized, admin.Alert{"unauthorized: an API key with scope " + module + " is required" + remedy})
			}
			return
		}
		if !isProbe(module, r) && !o.allow(w, r) {
			return
		}
		if !o.ownHost(module, r) {
			Answer(w, r, http.StatusForbidden, admin.Alert{fmt.Sprintf("forbidden: %.100q is not a name of this machine; add it to admin.allowed_hosts, use the address, or require API keys on the listener", r.Host)})
			return
		}
		if r.Method != http.MethodGet && r.Method != http.MethodHead && crossOrigin(r) {
			Answer(w, r, http.StatusForbidden, admin.Alert{"forbidden: cross-origin requests are read-only"})
			return
		}
		if o.local {
			protect(r)
		} else {
			r = asAnonymous(r, o.resolve(UnlessTenants) == APIKey)
		}
		h.ServeHTTP(w, r)
	})
}

// resolve replaces UnlessTenants by the mode that applies now.
func (o Options) resolve(mode Mode) Mode {
	switch {
	case mode != UnlessTenants:
		return mode
	case o.Registry.HasTenants != nil && o.Registry.HasTenants():
		return APIKey
	}
	return NoAuth
}

// isProbe reports whether a request is a health check of this node. These are cheap and have no rate
// limit, so that other clients behind the same address cannot make them fail.
func isProbe(module string, r *http.Request) bool {
	return module == "health" && r.URL.Path != "/health/listeners_full_cluster"
}

func preflight(w http.ResponseWriter, mode Mode) {
	if mode != NoAuth {
		w.Header().Set("Access-Control-Allow-Methods", "HEAD, GET, POST, PUT")
		w.Header().Set("Access-Control-Allow-Headers", "content-type, authorization, x-api-key")
		w.Header().Set("Access-Control-Max-Age", "1728000")
	}
	w.WriteHeader(http.StatusNoContent)
}

// keyOf returns the API key in x-api-key, or in the user name of basic authentication.
func keyOf(r *http.Request) string {
	key := r.Header.Get("X-Api-Key")
	if key == "" {
		key, _, _ = r.BasicAuth()
	}
	return key
}

// checkedBody is the body of a request, which fails at its end unless the API key is still valid. A client can withhold that end.
type checkedBody struct {
	io.ReadCloser
	check func() error
}

// Read implements io.Reader.
func (b checkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		if refusal := b.check(); refusal != nil {
			return 0, refusal
		}
	}
	return n, err
}

// checkKey is the context key for the function that CheckKey calls.
type checkKey struct{}

// CheckKey returns an error if the API key that has authorized a request is no longer valid for it. A handler that has waited calls it
// before it answers with data. It returns nil for a request that needed no key.
func CheckKey(r *http.Request) error {
	if check, ok := r.Context().Value(checkKey{}).(func() error); ok {
		return check()
	}
	return nil
}

// scopeKey is the context key for the scope with which an API key has authorized a request.
type scopeKey struct{}

// checkAgain checks the API key of a request that was authorized before. It returns nil for one that needed no key.
func (o Options) checkAgain(r *http.Request) error {
	scope, needed := r.Context().Value(scopeKey{}).(string)
	if !needed {
		return nil
	}
	mountpoint, err := o.Keys.Check(o.Now(), keyOf(r), scope)
	if err == nil && mountpoint != Mountpoint(r) {
		return admin.ErrKeyScope
	}
	return err
}

// authorized checks the API key of a request. It returns the request with the key's label as caller, or
// nil if there is no valid key. A wait above 0 means that the key was not checked, because the
// address has sent too many wrong ones. Invalid keys are recorded in the audit log.
func (o Options) authorized(r *http.Request, module string) (known *http.Request, wait time.Duration) {
	key := keyOf(r)
	if key == "" || o.Keys == nil {
		return nil, 0
	}
	attempt, inTime := o.Limit.awaitTurn(r, key, o.Keys)
	if !inTime {
		return nil, maxKeyWait
	}
	result := backoff.Undecided // an expired key, or one of another scope, is not a guess
	defer func() { attempt.End(time.Now(), result) }()
	now := o.Now()
	known = withCaller(r, apiKeyPrefix+o.Keys.Label(key))
	mountpoint, err := o.Keys.Check(now, key, module)
	if err != nil && module == "mgmt" {
		if own, viewErr := o.Keys.Check(now, key, admin.ViewScope); viewErr == nil {
			mountpoint, err, known = own, nil, known.WithContext(context.WithValue(known.Context(), viewKey{}, true))
			module = admin.ViewScope
		}
	}
	if err == nil {
		result = backoff.Right
		who := mqtt.Identity{Mountpoint: mountpoint, Source: mqtt.SourceAPIKey, Name: admin.KeyID(key)}.Principal()
		return known.WithContext(context.WithValue(context.WithValue(known.Context(), principalKey{}, who), scopeKey{}, module)), 0
	}
	if errors.Is(err, admin.ErrKeyUnknown) {
		result = backoff.Wrong
	}
	if o.Audit != nil {
		o.record(known, Action{Command: fmt.Sprintf("%.20s %.200s", r.Method, r.URL.Path), Result: err.Error(), Failed: true, Denied: true})
	}
	return nil, 0
}
