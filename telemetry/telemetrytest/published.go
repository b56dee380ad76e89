package telemetrytest

import (
	"reflect"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/events"
	"github.com/lunemq/lunemq/broker/plugins/jwt"
	"github.com/lunemq/lunemq/broker/plugins/ldap"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/broker/plugins/probe"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/source"
	"github.com/lunemq/lunemq/broker/plugins/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/topicmetric"
	"github.com/lunemq/lunemq/broker/plugins/tracing"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/scripting"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// program has the plugins with numbers in the MIB. A test of cmd/lunemq checks that none is missing.
func program() *broker.Program {
	return &broker.Program{Plugins: []broker.Plugin{acl.Plugin(), passwd.Plugin(), users.Plugin(), scripting.Plugin(), webhook.Plugin(), bridge.Plugin(), delayed.Plugin(),
		sink.Plugin(), source.Plugin(), stream.Plugin(), workqueue.Plugin(), sparkplug.Plugin(), probe.Plugin(), events.Plugin(), presence.Plugin(),
		jwt.Plugin(), ldap.Plugin(), ban.Plugin(), tenant.Plugin(), topicmetric.Plugin(), tracing.Plugin()}}
}

// Metrics returns the declarations of the published metrics.
func Metrics() *metric.Schema { return must(program().Metrics()) }

// Alarms returns the published alarms.
func Alarms() []alarm.Name { return must(program().Alarms()) }

// Plugins holds the instruments behind the tables of the plugins, for tests that fill them.
type Plugins struct {
	Scripts     *metric.Vector[engine.HookStats]
	ScriptFiles *metric.Rows[engine.FileRow]
	Webhooks    *metric.Rows[webhook.Row]
	Bridges     *metric.Rows[bridge.Row]

	definitions []metric.Definition
}

// FillRows gives each published table that is a metric.Rows one row, with "x" in the fields of its index.
func (p Plugins) FillRows() {
	for _, d := range p.definitions {
		set := reflect.ValueOf(d.Instrument).MethodByName("Set")
		if d.OID == "" || d.Table == nil || !set.IsValid() {
			continue
		}
		source := set.Type().In(0)
		rows := reflect.MakeSlice(source.Out(0), 1, 1)
		for _, c := range d.Table.Index {
			rows.Index(0).FieldByName(c.Field).SetString("x")
		}
		for _, c := range d.Table.Facts {
			if c.Time {
				rows.Index(0).FieldByName(c.Field).Set(reflect.ValueOf(time.Unix(1, 0)))
			}
		}
		set.Call([]reflect.Value{reflect.MakeFunc(source, func([]reflect.Value) []reflect.Value { return []reflect.Value{rows} })})
	}
}

// Catalogue returns a catalogue of the published metrics and of more. b and g are the instruments of the core.
func Catalogue(b *metric.Broker, g *metric.Gauges, more ...metric.Definition) (c *metric.Catalogue, p Plugins) {
	for _, x := range program().Plugins {
		if provider, ok := x.(broker.MetricProvider); ok {
			more = append(more, provider.Metrics()...)
		}
	}
	for _, d := range more {
		switch in := d.Instrument.(type) {
		case *metric.Vector[engine.HookStats]:
			p.Scripts = in
		case *metric.Rows[engine.FileRow]:
			p.ScriptFiles = in
		case *metric.Rows[webhook.Row]:
			p.Webhooks = in
		case *metric.Rows[bridge.Row]:
			p.Bridges = in
		}
	}
	p.definitions = more
	c = metric.NewCatalogue(b, g)
	return must(c, c.Define(more)), p
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
