package tenant

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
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

	mu      sync.Mutex                 // guards the fields below, and orders the calls of apply
	records map[string]*tenancy.Limits // by key
	pinned  []string                   // Config.Mountpoints
}

func (*plugin) Name() string { return "tenant" }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.records, p.pinned = map[string]*tenancy.Limits{}, nil
	host.Shared(collection).Watch(ctx, func(e shared.Event) {
		p.mu.Lock()
		defer p.mu.Unlock()
		var changed []string
		for c := range e.Changes {
			if c.Deleted {
				delete(p.records, c.Key)
			} else {
				p.records[c.Key] = new(decode(c.New))
			}
			changed = append(changed, strings.TrimPrefix(c.Key, deletedPrefix))
		}
		apply(host, p.limitsOf(changed))
	})
	p.host.Store(host)
	p.rows.Set(func() []Row { return usage(host, "") })
	return p.Reload(ctx)
}

// Reload implements broker.Reloader.
func (p *plugin) Reload(context.Context) error {
	host := p.host.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.pinned
	p.pinned = conf.Section[Config](host.Config()).Mountpoints
	apply(host, p.limitsOf(slices.Concat(before, p.pinned)))
	return nil
}

// limitsOf returns the limits of mountpoints, and nil for those that are not isolated. Called with mu held.
func (p *plugin) limitsOf(mountpoints []string) map[string]*tenancy.Limits {
	all := map[string]*tenancy.Limits{}
	for _, m := range mountpoints {
		all[m] = cmp.Or(p.records[m], p.records[deletedPrefix+m])
		if all[m] == nil && slices.Contains(p.pinned, m) {
			all[m] = new(tenancy.NoLimits())
		}
	}
	return all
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
