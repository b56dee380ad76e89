package tenant

import (
	"context"
	"sync/atomic"
	"time"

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
	changed := make(chan struct{}, 1)
	host.Shared(collection).Watch(ctx, func(e shared.Event) {
		update := map[string]*tenancy.Limits{}
		for c := range e.Changes {
			if update[c.Key] = nil; !c.Deleted {
				limits := decode(c.New)
				update[c.Key] = &limits
			}
		}
		host.Tenants().Update(update)
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	host.Go(func() { count(ctx, host, changed) })
	p.host.Store(host)
	p.rows.Set(func() []Row { return usage(host, "") })
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.host.Store(nil)
	p.rows.Set(nil)
	return nil
}

// A count of the sessions is followed by a pause of countInterval, or of countPause times its duration if that is more.
const (
	countInterval = time.Second
	countPause    = 50
)

// count keeps the usage of the tenants up to date. It sleeps while there are none.
func count(ctx context.Context, host *broker.Host, changed <-chan struct{}) {
	for due := (<-chan time.Time)(nil); ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-due:
		}
		if due = nil; len(host.Tenants().All()) > 0 {
			began := time.Now()
			host.CountTenants()
			due = time.After(max(countInterval, countPause*time.Since(began)))
		}
	}
}
