package events

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_       struct{} `doc:"Client events"`
	Publish []string `key:"events.publish" default:"connected,disconnected" enum:"connected,disconnected,subscribed,unsubscribed" reload:"live" doc:"The events that plugins.events publishes to $SYS/brokers/NODE/clients/CLIENTID/EVENT, in the mountpoint of the client."`
}

// name is that of the plugin and its service.
const name = "events"

// kindNames are the last levels of the topics.
var kindNames = map[lifecycle.Kind]string{lifecycle.Connected: "connected", lifecycle.Disconnected: "disconnected",
	lifecycle.Subscribed: "subscribed", lifecycle.Unsubscribed: "unsubscribed"}

// Plugin returns the plugin events.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	journal atomic.Pointer[lifecycle.Journal] // of the machine's own node
	config  atomic.Pointer[Config]

	published, dropped metric.Counter
}

func (*plugin) Name() string               { return name }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }
func (p *plugin) Hooks() hook.Plugin       { return hook.Plugin{Hooks: p} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	p.journal.Store(host.Node(ctx).Lifecycle())
	p.config.Store(conf.Section[Config](host.Config()))
	return host.SetService(name, broker.Service{Clients: p.observer})
}

func (p *plugin) Reload(context.Context) error {
	p.config.Store(conf.Section[Config](p.host.Config()))
	return nil
}

func (p *plugin) publishes(k lifecycle.Kind) bool {
	return slices.Contains(p.config.Load().Publish, kindNames[k])
}

func (p *plugin) observer(n *broker.Node) lifecycle.Observer {
	prefix := "$SYS/brokers/" + lifecycle.TopicLevel(n.Name()) + "/clients/"
	return lifecycle.Observer{Selects: func(mqtt.SessionKey) bool { return true }, Message: func(e *lifecycle.Event) *mqtt.Message {
		if !p.publishes(e.Kind) {
			return nil
		}
		p.published.Inc(1)
		return &mqtt.Message{Mountpoint: e.Key.Mountpoint, Topic: prefix + lifecycle.TopicLevel(e.Key.ClientID) + "/" + kindNames[e.Kind],
			Payload: payload(e), QoS: mqtt.AtLeastOnce,
			Owner: mqtt.Identity{Mountpoint: e.Key.Mountpoint, Source: mqtt.SourceBroker, Name: name}.Principal()}
	}}
}

// OnSubscribe implements hook.OnSubscribe.
func (p *plugin) OnSubscribe(s *hook.Subscribe) {
	for _, t := range s.Topics {
		p.add(lifecycle.Subscribed, s.Client.Key, t)
	}
}

// OnTopicUnsubscribed implements hook.OnTopicUnsubscribed. The end of a session makes no events.
func (p *plugin) OnTopicUnsubscribed(key mqtt.SessionKey, filters []string) {
	for _, f := range filters {
		p.add(lifecycle.Unsubscribed, key, hook.Topic{Filter: f})
	}
}

func (p *plugin) add(k lifecycle.Kind, key mqtt.SessionKey, t hook.Topic) {
	if !p.publishes(k) {
		return
	}
	t.Filter = strings.Clone(t.Filter)
	queued := p.journal.Load().Add(&lifecycle.Event{Kind: k, Time: time.Now(), Key: key, Topic: t})
	if !queued {
		p.dropped.Inc(1)
	}
}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{
		{Name: "events_published", OID: "35.1", Unit: "messages", Instrument: &p.published, Help: "Client events that were published."},
		{Name: "events_dropped", OID: "35.2", Unit: "messages", Instrument: &p.dropped,
			Help: "Events about subscriptions that were dropped because too many events were waiting."},
	}
}
