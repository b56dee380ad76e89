package presence

import (
	"context"
	"maps"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// name is that of the plugin and its service.
const name = "presence"

// Plugin returns the plugin presence.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	rules   atomic.Pointer[rules] // nil until there was one
	missing metric.Gauge

	// The service of the machine's own node owns these fields.
	raised   map[string]outage  // by subject of AlarmMissing
	censuses map[string]*census // of the last audit of each mountpoint; they outlive a change of rules, so that alarms stay
}

func (*plugin) Name() string               { return name }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.censuses = host, map[string]*census{}
	p.rules.Store(nil)
	return p.Reload(ctx)
}

func (p *plugin) activeRules() rules {
	if all := p.rules.Load(); all != nil {
		return *all
	}
	return rules{}
}

func (p *plugin) Reload(context.Context) error {
	all := compile(conf.Section[Config](p.host.Config()))
	if reflect.DeepEqual(all, p.activeRules()) {
		return nil
	}
	p.rules.Store(&all)
	if len(all) == 0 { // this clears the alarms, after the last audit
		return p.host.SetService(name, broker.Service{Clients: all.observer, Run: func(_ context.Context, n *broker.Node) {
			if !n.FailedOver() {
				p.report(time.Now(), all, false)
			}
		}})
	}
	return p.host.SetService(name, broker.Service{Clients: all.observer, Run: func(ctx context.Context, n *broker.Node) {
		p.run(ctx, n, all)
	}})
}

func (p *plugin) run(ctx context.Context, n *broker.Node, all rules) {
	own, cluster, audits := !n.FailedOver(), n.Lifecycle().Cluster, newAuditors(n, all)
	defer audits.close()
	for retry.SleepUnless(ctx.Done(), tick) {
		now := time.Now()
		audits.watchLinks(now)
		if cluster != nil && !cluster.CaughtUp() {
			continue
		}
		leader := own && (cluster == nil || p.host.Leader())
		audits.begin(now, leader)
		ended := audits.advance()
		if own {
			maps.Copy(p.censuses, ended)
			p.report(now, all, leader)
		}
	}
}
