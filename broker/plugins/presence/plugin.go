package presence

import (
	"context"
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
	raised  map[string]outage // by subject of AlarmMissing; owned by the service of the machine's own node
}

func (*plugin) Name() string               { return name }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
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
				p.report(newCensus(time.Now()), false)
			}
		}})
	}
	return p.host.SetService(name, broker.Service{Clients: all.observer, Run: func(ctx context.Context, n *broker.Node) {
		p.run(ctx, &auditor{node: n, rules: all})
	}})
}

// An audit begins at each tick, or after pausePerClient for each client if that is longer. So audits take a few percent of one
// processor at most.
const (
	tick           = time.Second
	pausePerClient = 100 * time.Microsecond
)

func (p *plugin) run(ctx context.Context, a *auditor) {
	own, cluster := !a.node.FailedOver(), a.node.Lifecycle().Cluster
	for pause := time.Duration(0); retry.SleepUnless(ctx.Done(), tick); pause -= tick {
		now := time.Now()
		a.watchLinks(now)
		if pause > tick || cluster != nil && !cluster.CaughtUp() {
			continue
		}
		x, leader := newCensus(now), own && (cluster == nil || p.host.Leader())
		pause = tick + time.Duration(a.audit(now, leader, x.add))*pausePerClient
		if own {
			p.report(x, leader)
		}
	}
}
