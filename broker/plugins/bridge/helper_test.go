package bridge_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/conf"
)

// plugin makes the bridges a plugin whose bridges the test can reach.
type plugin struct {
	t      testing.TB
	set    []string // KEY=VALUE
	timing bridge.Timing
	*bridge.Bridges
}

func (*plugin) Name() string { return "bridge" }

func config(t testing.TB, set []string) (*bridge.Config, error) {
	t.Helper()
	schema, err := conf.New(&bridge.Config{})
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{Set: set})
	if err != nil {
		t.Fatal(err)
	}
	return conf.Section[bridge.Config](res), res.Err()
}

// good returns the configuration and fails the test if it is not valid.
func good(t testing.TB, set []string) *bridge.Config {
	t.Helper()
	cfg, err := config(t, set)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func (p *plugin) Start(_ context.Context, api *broker.Host) error {
	p.Bridges = bridge.New(api, p.timing)
	return p.Configure(good(p.t, p.set))
}

// configure replaces all settings of bridges.
func (p *plugin) configure(set ...string) {
	p.t.Helper()
	if err := p.Configure(good(p.t, set)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *plugin) Commands(*broker.Host) []admin.Command {
	return bridge.Commands(func() *bridge.Bridges { return p.Bridges })
}

func (p *plugin) Stop(context.Context) error {
	p.Close()
	return nil
}

func (p *plugin) Hooks() hook.Plugin { return hook.Plugin{Name: "bridge", Hooks: p.Bridges} }

// start starts a broker with the bridge br to the address. options lack the prefix bridge.tcp.br.
func start(t testing.TB, o brokertest.Options, remote string, options ...string) (*brokertest.Broker, *plugin) {
	t.Helper()
	p := newPlugin(t, remote, options...)
	return startWith(t, o, p), p
}

func newPlugin(t testing.TB, remote string, options ...string) *plugin {
	p := &plugin{t: t, set: []string{"bridge.tcp.br=" + remote}, timing: bridge.Timing{Alarm: time.Millisecond}}
	for _, x := range options {
		p.set = append(p.set, "bridge.tcp.br."+x)
	}
	return p
}

func startWith(t testing.TB, o brokertest.Options, p *plugin) *brokertest.Broker {
	t.Helper()
	o.Plugins, o.Set = append([]broker.Plugin{p}, o.Plugins...), append(slices.Clone(o.Set), "plugins.bridge=on")
	return brokertest.Start(t, o)
}

// wait waits until the bridge br has the wanted state.
func (p *plugin) wait(what string, ok func(bridge.Row) bool) bridge.Row {
	p.t.Helper()
	var rows []bridge.Row
	if !timetest.Until(30*time.Second, func() bool { rows = p.Rows(); return len(rows) > 0 && ok(rows[0]) }) {
		p.t.Fatalf("the bridge does not get %s: %+v", what, rows)
	}
	return rows[0]
}

func isUp(r bridge.Row) bool { return r.State == "up" }

// lasting is a store that stays open when its broker ends.
type lasting struct{ store.Store }

func (lasting) Close() error { return nil }
