package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/events"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// plugins returns the plugins of the workloads.
func (p *process) plugins() []broker.Plugin {
	driver := target.Driver{Name: "database", Example: sinkURL, Accepts: func(*target.Config) bool { return true },
		New: func(*target.Config) (target.Target, error) { return database{p}, nil }}
	return []broker.Plugin{users.Plugin(), bridge.Plugin(), sink.Plugin(driver), tenant.Plugin(), delayed.Plugin(),
		workqueue.Plugin(), stream.Plugin(), events.Plugin(), presence.Plugin(), drops{p}}
}

// drops is a plugin that records dropped messages.
type drops struct{ *process }

// Name implements broker.Plugin.
func (drops) Name() string { return "drops" }

// Start implements broker.Plugin.
func (drops) Start(context.Context, *broker.Host) error { return nil }

// Stop implements broker.Plugin.
func (drops) Stop(context.Context) error { return nil }

// EnabledByDefault implements broker.DefaultEnabled.
func (drops) EnabledByDefault() bool { return true }

// Hooks implements broker.HookProvider.
func (d drops) Hooks() hook.Plugin { return hook.Plugin{Hooks: d} }

// OnMessageDrop implements hook.OnMessageDrop.
func (d drops) OnMessageDrop(x *hook.Drop) {
	d.add(history.Event{Kind: history.Dropped, Client: x.Key.ClientID, Node: d.machine.number, Reason: x.Reason,
		Message: messageNumber(x.Message.Payload, x.Message.Properties)})
}

const sinkURL = "http://database"

// database is the target of the sink.
type database struct{ *process }

// Connect implements target.Target.
func (d database) Connect(context.Context) error {
	if d.machine.w.sinkDown.Load() > 0 || d.isDead() {
		return errors.New("the database is down")
	}
	return nil
}

// Write implements target.Target. It can fail before or after it has stored the records.
func (d database) Write(ctx context.Context, records []*target.Record) error {
	time.Sleep(rand.N(burstLength))
	if err := d.Connect(ctx); err != nil {
		return err
	}
	for _, r := range records {
		d.add(history.Event{Kind: history.Got, Client: "sink", Topic: r.Message.Topic, Message: messageNumber(r.Message.Payload, nil)})
	}
	time.Sleep(rand.N(burstLength))
	return d.Connect(ctx)
}

// Close implements target.Target.
func (database) Close() {}
