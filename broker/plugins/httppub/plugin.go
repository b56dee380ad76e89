package httppub

import (
	"context"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/limits/fair"
)

// Plugin returns the plugin http_pub.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host  *broker.Host
	turns fair.Slots
}

func (*plugin) Name() string               { return "http_pub" }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	return nil
}

func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Routes(l broker.HTTPListener) []web.Route {
	own := l.Config.Publish["http_pub"]
	return []web.Route{
		{Module: "httppub", Pattern: "/restmqtt/api/v1/publish", Handler: p.handler(own, false), Confined: true},
		{Module: "httppub", Pattern: "/restmqtt/api/v1/request", Handler: p.handler(own, true), Confined: true},
	}
}
