package quarantine

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin.
type Config struct {
	_      struct{} `doc:"Quarantine"`
	Prefix string   `key:"quarantine.prefix" default:"suspect/" reload:"live" doc:"Messages whose topic begins with this text are moved below quarantine/."`
}

// Plugin returns the plugin quarantine.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host   *broker.Host
	config atomic.Pointer[Config] // hooks read it while a reload replaces it
	moved  metric.Counter
}

func (*plugin) Name() string               { return "quarantine" }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	return p.Reload(ctx)
}

func (p *plugin) Reload(context.Context) error {
	p.config.Store(conf.Section[Config](p.host.Config()))
	return nil
}

// Hooks returns the hooks that p has methods for.
func (p *plugin) Hooks() hook.Plugin { return hook.Plugin{Hooks: p} }

func (p *plugin) AuthOnPublish(_ context.Context, q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if !strings.HasPrefix(q.Message.Topic, p.config.Load().Prefix) {
		return hook.Verdict{}, nil // the next plugin decides
	}
	return hook.Verdict{}, &hook.PublishResult{Topic: new("quarantine/" + q.Message.Topic)} // the ACL still decides
}

// OnPublish runs after authorization, so that a refused message is not counted.
func (p *plugin) OnPublish(q *hook.Publish) {
	if strings.HasPrefix(q.Message.Topic, "quarantine/") {
		p.moved.Inc(1)
	}
}

func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{{Name: "quarantine_moved", Unit: "messages", Help: "Messages moved to the quarantine.", Instrument: &p.moved}}
}

func (p *plugin) Commands(host *broker.Host) []admin.Command {
	columns := []string{"prefix", "moved"}
	return []admin.Command{{
		Path: "quarantine show", Doc: "Show the prefix in quarantine, and how many messages were moved", Columns: columns,
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			prefix := conf.Section[Config](host.Config()).Prefix
			return admin.Table{Columns: columns, Rows: [][]any{{prefix, p.moved.Count()}}}, nil
		},
	}}
}
