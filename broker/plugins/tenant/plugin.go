package tenant

import (
	"context"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// collection has the limits of each tenant by mountpoint, see encode.
const collection = "tenants"

// Plugin returns the plugin tenant.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	rows metric.Rows[Row]
	host atomic.Pointer[broker.Host] // nil unless it runs
}

func (*plugin) Name() string { return "tenant" }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	host.Shared(collection).Watch(ctx, func(e shared.Event) {
		update := map[string]*tenancy.Limits{}
		for c := range e.Changes {
			update[c.Key] = nil
			if !c.Deleted {
				limits := decode(c.New)
				update[c.Key] = &limits
			}
		}
		host.Tenants().Update(update)
	})
	p.rows.Set(func() []Row { return usage(host, "") })
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.host.Store(nil)
	p.rows.Set(nil)
	return nil
}
