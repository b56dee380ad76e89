package probe

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_        struct{}      `doc:"Delivery probe"`
	Enabled  bool          `key:"probe.enabled" default:"off" reload:"live" doc:"Send numbered QoS 1 messages through a persistent session on each node that has this setting, including this one, and back. Loss, duplicates and latency become the metrics probe_* and the alarm probe_failing."`
	Interval time.Duration `key:"probe.interval" default:"2s" unit:"s" range:"1s..1min" reload:"live" doc:"Interval between two messages of the probe to the same node."`
	Timeout  time.Duration `key:"probe.timeout" default:"20s" unit:"s" range:"1s..2min" reload:"live" doc:"Round-trip time above which the probe raises its alarm. A message counts as lost if it has not returned this long after a later one. The default is longer than a failover."`
}

// name is that of the plugin, its service and its state.
const name = "probe"

// Plugin returns the plugin probe.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	config  atomic.Pointer[Config]
	rows    metric.Rows[Row]
	latency metric.Histogram
	// generations has the generation of the responder of each *broker.Node, or its error.
	generations sync.Map

	mu      sync.Mutex         // a leaf
	ledgers map[string]*ledger // by node; the map is replaced, not changed
}

func (*plugin) Name() string               { return name }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	p.config.Store(nil)
	p.rows.Set(p.table)
	host.Reserve(mqtt.SessionKey{ClientID: clientPrefix})
	return p.Reload(ctx)
}

// Reload also sets the service while the probe is off: a node may still have the session of its responder.
func (p *plugin) Reload(context.Context) error {
	c := conf.Section[Config](p.host.Config())
	old := p.config.Swap(c)
	if old != nil && old.Enabled == c.Enabled {
		return nil
	}
	err := p.host.SetService(name, broker.Service{Serve: p.serve, Run: func(ctx context.Context, n *broker.Node) {
		var sender sync.WaitGroup
		if c.Enabled && !n.FailedOver() {
			sender.Go(func() { p.send(ctx, n) })
		}
		(&responder{plugin: p, node: n}).run(ctx, c.Enabled)
		sender.Wait()
	}})
	if err != nil {
		p.config.Store(old)
	}
	return err
}

func (p *plugin) enabled() bool {
	c := p.config.Load()
	return c != nil && c.Enabled
}

// serve answers with the generation of a node's responder, in decimal.
func (p *plugin) serve(_ context.Context, n *broker.Node, _ string, _ []byte) ([]byte, error) {
	switch state, _ := p.generations.Load(n); state := state.(type) {
	case uint64:
		return strconv.AppendUint(nil, state, 10), nil
	case error:
		return nil, fmt.Errorf("the session of the probe has failed: %w", state)
	}
	return nil, errors.New("the session of the probe is not connected yet")
}
