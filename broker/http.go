package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/debug"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/transport/listener"
)

// webOptions returns the options that the admin socket and all HTTP listeners share.
func (b *Broker) webOptions(commands *admin.Registry) web.Options {
	return web.Options{Version: b.program.Version, Registry: commands, Keys: b.keys, Now: time.Now, Audit: b.audit.note}
}

// openAdmin serves the admin socket and the HTTP listeners, and returns the addresses of the latter.
func (b *Broker) openAdmin(cfg *core.Config) (addresses []string, err error) {
	commands := admin.NewRegistry()
	commands.Memory = b.core.Node.RequestMemory()
	if cluster := b.program.Cluster; cluster == nil {
		commands.Join(cfg.NodeName.String(), nil)
	} else if err := cluster.ServeCommands(commands); err != nil {
		return nil, err
	}
	if err := commands.Add(append(b.commands(), commands.HelpCommands()...)...); err != nil {
		return nil, err
	}
	b.registry = commands
	o := b.webOptions(commands)
	o.KeysCurrent = b.core.Server.Admission.Opened
	o.Limit, o.Hosts = &web.Limiter{PerSecond: b.core.RequestRate}, b.core.HostNames
	o.Health = web.Health{Live: b.core.Live, Ready: b.core.Ready, Listeners: b.core.Listeners.Down, Everyone: clusterProblems(commands)}
	socket, err := b.options.System.ListenAdmin(cfg.Admin.Socket)
	if err != nil {
		return nil, err
	}
	b.onClose(b.http.Wait) // also if the start is interrupted: a command may have caused that
	local := o
	local.Routes = func(o web.Options) []web.Route {
		return append(b.routes(HTTPListener{Server: o}), web.Route{Module: "debug", Pattern: debug.Pattern, Handler: http.HandlerFunc(debug.ServeProfile)})
	}
	b.serveHTTP(b.ctx, socket, web.NewLocal(local))
	return b.core.Listeners.OpenWeb(func(w core.Web) error {
		at := o
		at.Modules = modules(&cfg.Listeners, w.HTTP)
		at.Routes = func(o web.Options) []web.Route { return b.routes(HTTPListener{Config: w.HTTP, Server: o}) }
		b.serveHTTP(b.ctx, w, bounded(w.RequestLimits, web.New(at)))
		return nil
	})
}

// routes returns the paths that plugins serve on a listener.
func (b *Broker) routes(l HTTPListener) (list []web.Route) {
	for _, x := range b.program.Plugins {
		if p, ok := x.(RouteProvider); ok {
			list = append(list, p.Routes(l)...)
		}
	}
	return list
}

// serveHTTP serves h on ln until ctx ends.
func (b *Broker) serveHTTP(ctx context.Context, ln net.Listener, h http.Handler) {
	b.http.Add(1)
	go func() {
		defer b.http.Done()
		if err := web.Serve(ctx, ln, h, b.log.Logger); err != nil && ctx.Err() == nil && !errors.Is(err, net.ErrClosed) {
			b.log.Error("HTTP listener stopped", "address", ln.Addr().String(), "err", err)
		}
	}()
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
	names := h.Modules
	if len(names) == 0 {
		names = all.HTTPModules
	}
	served := web.Modules{}
	for _, name := range names {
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
