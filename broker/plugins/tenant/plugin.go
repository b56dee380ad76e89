package tenant

import (
	"cmp"
	"context"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// collection has the limits of each tenant by mountpoint, see encode.
const collection = "tenants"

// deletedPrefix and a mountpoint are the key of a record without limits, which applies unless the mountpoint has one of its own.
// It keeps a deleted tenant isolated, because its data, its tokens and the listeners of other nodes may still exist.
const deletedPrefix = "\x00"

// isTenant reports whether a mountpoint is a tenant that has not been deleted.
func isTenant(host *broker.Host, mountpoint string) bool {
	_, exists := host.Shared(collection).Get(mountpoint)
	return exists
}

// Plugin returns the plugin tenant.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	rows metric.Rows[Row]
	host atomic.Pointer[broker.Host] // nil unless it runs
}

func (*plugin) Name() string { return "tenant" }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	records := map[string]*tenancy.Limits{} // by key
	host.Shared(collection).Watch(ctx, func(e shared.Event) {
		update := map[string]*tenancy.Limits{}
		for c := range e.Changes {
			if c.Deleted {
				delete(records, c.Key)
			} else {
				records[c.Key] = new(decode(c.New))
			}
			mountpoint := strings.TrimPrefix(c.Key, deletedPrefix)
			update[mountpoint] = cmp.Or(records[mountpoint], records[deletedPrefix+mountpoint])
		}
		apply(host, update)
	})
	p.host.Store(host)
	p.rows.Set(func() []Row { return usage(host, "") })
	return nil
}

// apply sets the limits of mountpoints. A new tenant loses the clients that its listeners would not have admitted.
func apply(host *broker.Host, update map[string]*tenancy.Limits) {
	before, added := host.Tenants().All(), false
	host.Tenants().Update(update)
	for mountpoint, limits := range update {
		if limits != nil && before[mountpoint] == nil {
			host.PermissionsChanged(hook.Scope{Mountpoint: mountpoint})
			added = true
		}
	}
	if added {
		host.Go(func() { host.RecheckAdmission() })
	}
}

func (p *plugin) Stop(context.Context) error {
	p.host.Store(nil)
	p.rows.Set(nil)
	return nil
}
