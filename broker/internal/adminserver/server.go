package adminserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/debug"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// Deps has what a Server needs from its broker.
type Deps struct {
	Version string
	Log     *logs.Log
	Keys    *admin.Keys
	// Routes returns the paths that plugins serve on a listener. c is zero for the admin socket.
	Routes func(c listener.HTTP, o web.Options) []web.Route
}

// Server serves the admin socket and the HTTP listeners of a broker. Safe for concurrent use.
type Server struct {
	Audit Audit

	deps    Deps
	serving sync.WaitGroup
}

// New returns a Server that serves nothing yet.
func New(d Deps) *Server { return &Server{deps: d, Audit: Audit{log: d.Log}} }

// options returns what the admin socket and all HTTP listeners share.
func (s *Server) options(commands *admin.Registry) web.Options {
	return web.Options{Version: s.deps.Version, Registry: commands, Keys: s.deps.Keys, Now: time.Now, Audit: s.Audit.Record,
		AwaitAudit: s.deps.Log.AwaitQuota}
}

// Open serves commands on the admin socket and on the HTTP listeners of b until ctx ends. It returns the addresses of the
// listeners, as NAME=HOST:PORT.
func (s *Server) Open(ctx context.Context, b *core.Broker, socket net.Listener, commands *admin.Registry) (addresses []string, err error) {
	o, cfg := s.options(commands), b.Config()
	o.KeysCurrent = b.Server.Admission.Opened
	o.Limit, o.Hosts = &web.Limiter{PerSecond: b.RequestRate}, b.HostNames
	o.Health = web.Health{Live: b.Live, Ready: b.Ready, Listeners: b.Listeners.Down, Everyone: clusterProblems(commands)}
	local := o
	local.Routes = func(o web.Options) []web.Route {
		return append(s.deps.Routes(listener.HTTP{}, o), web.Route{Module: "debug", Pattern: debug.Pattern, Handler: http.HandlerFunc(debug.ServeProfile)})
	}
	s.serve(ctx, socket, web.NewLocal(local))
	return b.Listeners.OpenWeb(func(w core.Web) error {
		at := o
		at.Modules = modules(&cfg.Listeners, w.HTTP)
		at.Routes = func(o web.Options) []web.Route { return s.deps.Routes(w.HTTP, o) }
		s.serve(ctx, w, bounded(w.RequestLimits, web.New(at)))
		return nil
	})
}

// ServeStarting serves commands on the admin socket of a broker that has no core yet, and returns when ctx ends. notReady is the
// answer to health checks.
func (s *Server) ServeStarting(ctx context.Context, socket net.Listener, commands *admin.Registry, notReady string) error {
	o := s.options(commands)
	o.Health.Ready = func() []string { return []string{notReady} }
	return web.Serve(ctx, socket, web.NewLocal(o), s.deps.Log.Logger)
}

// Wait returns when the context of Open has ended and its requests are complete.
func (s *Server) Wait() { s.serving.Wait() }

// serve serves h on ln until ctx ends.
func (s *Server) serve(ctx context.Context, ln net.Listener, h http.Handler) {
	s.serving.Go(func() {
		if err := web.Serve(ctx, ln, h, s.deps.Log.Logger); err != nil && ctx.Err() == nil && !errors.Is(err, net.ErrClosed) {
			s.deps.Log.Error("HTTP listener stopped", "address", ln.Addr().String(), "err", err)
		}
	})
}

// bounded refuses requests whose first line or headers are longer than the listener allows. The
// HTTP server itself refuses more than 16 kB in total.
func bounded(limits listener.RequestLimits, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.Method)+len(r.RequestURI)+len(r.Proto)+2 > limits.Line {
			http.Error(w, "the request line is too long", http.StatusRequestURITooLong)
			return
		}
		for name, values := range r.Header {
			for _, v := range values {
				if len(v) > limits.Value {
					http.Error(w, "the header "+name+" is too long", http.StatusRequestHeaderFieldsTooLarge)
					return
				}
			}
		}
		h.ServeHTTP(w, r)
	})
}

// modules returns the modules that an HTTP listener serves: those of its own list, otherwise those
// of http_modules.
func modules(all *listener.Config, h listener.HTTP) web.Modules {
	served := web.Modules{}
	for _, name := range all.ModulesOf(&h) {
		if m, ok := web.ModuleByName(name); ok {
			served[m] = web.DefaultMode(m)
		}
	}
	for _, modes := range []map[string]listener.HTTPModule{all.HTTPAuth, h.Auth} {
		for name, mode := range modes {
			if strings.TrimPrefix(name, "vmq_") == "web_ui" {
				continue // VerneMQ's page has a login; here noauth would permit all commands to everyone
			}
			if m, ok := web.ModuleByName(name); ok && mode.Auth != "" && served[m] != "" {
				served[m] = web.Mode(mode.Auth)
			}
		}
	}
	return served
}

// clusterProblems returns a function that lists the reasons why nodes of the cluster do not serve
// clients.
func clusterProblems(commands *admin.Registry) func() []string {
	return func() (bad []string) {
		call, err := commands.Parse([]string{"node", "show"})
		if err != nil {
			return []string{err.Error()}
		}
		res, err := commands.Execute(context.Background(), call)
		if err != nil {
			return []string{err.Error()}
		}
		t, _ := res.(admin.Table)
		for _, row := range t.Rows {
			if problems := fmt.Sprint(row[len(row)-1]); problems != "" {
				bad = append(bad, fmt.Sprint(row[0])+": "+problems)
			}
		}
		if t.Note != "" {
			bad = append(bad, strings.Split(t.Note, "\n")...)
		}
		return bad
	}
}
