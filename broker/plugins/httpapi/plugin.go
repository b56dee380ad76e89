package httpapi

import (
	"context"
	"net/http"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/web"
)

// Plugin returns the plugin http_api.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct{ host *broker.Host }

func (*plugin) Name() string               { return "http_api" }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	return nil
}

func (p *plugin) Routes(l broker.HTTPListener) []web.Route {
	return api{l.Server}.routes(p.host.NodeName())
}

// api has the handlers for one listener.
type api struct{ web.Options }

func (a api) routes(node string) []web.Route {
	serveStatus := func(w http.ResponseWriter, r *http.Request) {
		web.WriteJSON(w, http.StatusOK, status(a.Registry, node, r.URL.Query().Get("past") == "true", web.Anonymous(r)))
	}
	return []web.Route{
		a.CommandRoute(),
		{Module: "mgmt", Pattern: "/api/openapi.json", Handler: http.HandlerFunc(a.serveOpenAPI)},
		{Module: "api2", Pattern: "/api/v2/client", Handler: http.HandlerFunc(a.serveClient), Confined: true},
		{Module: "api2", Pattern: "/api/v2/disconnect", Handler: http.HandlerFunc(a.serveDisconnect), Confined: true},
		{Module: "status", Pattern: "/status.json", Handler: http.HandlerFunc(serveStatus)},
	}
}
