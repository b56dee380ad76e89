package dashboard

import (
	"context"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/web"
)

// Plugin returns the plugin dashboard.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct{}

func (*plugin) Name() string                              { return "dashboard" }
func (*plugin) Start(context.Context, *broker.Host) error { return nil }
func (*plugin) Stop(context.Context) error                { return nil }

func (*plugin) Routes(broker.HTTPListener) []web.Route {
	return []web.Route{{Pattern: "/", Handler: Handler()}}
}
