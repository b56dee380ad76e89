package prometheus

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin prometheus, which serves /metrics on HTTP listeners.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	handler *Handler
}

func (*plugin) Name() string               { return "prometheus" }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host, p.handler = host, New(host.NodeName(), host.Catalogue, time.Now, conf.Section[Config](host.Config()))
	return nil
}

func (p *plugin) Reload(context.Context) error {
	p.handler.Configure(conf.Section[Config](p.host.Config()))
	return nil
}

func (p *plugin) Routes(broker.HTTPListener) []web.Route {
	return []web.Route{{Module: "metrics", Pattern: "/metrics", Handler: p.handler, Confined: true}}
}
