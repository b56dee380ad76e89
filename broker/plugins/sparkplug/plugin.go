package sparkplug

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_       struct{} `doc:"Sparkplug B"`
	Enabled bool     `key:"sparkplug.enabled" default:"off" reload:"live" doc:"Be a Sparkplug Aware MQTT server: retain NBIRTH and DBIRTH messages below $sparkplug/certificates/, and set the timestamp of an NDEATH will when it is published. Scripts and sinks need this to resolve aliases."`
}

// name is that of the plugin and its service.
const name = "sparkplug"

// Plugin returns the plugin sparkplug. It implements sparkplug.Births for scripts and sinks.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host  *broker.Host
	node  atomic.Pointer[broker.Node] // the machine's own; nil while the setting is off
	cache cache

	births, deaths, malformed, undefined metric.Counter
}

func (*plugin) Name() string    { return name }
func (*plugin) Settings() []any { return []any{&Config{}} }

// Stop does nothing: wills and messages for sinks still arrive while the broker disconnects its clients.
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	return p.Reload(ctx)
}

func (p *plugin) Reload(ctx context.Context) error {
	if !conf.Section[Config](p.host.Config()).Enabled {
		p.node.Store(nil)
		p.host.RemoveService(name)
		return nil
	}
	p.node.Store(p.host.Node(ctx))
	return p.host.SetService(name, broker.Service{Interceptors: []broker.Interceptor{
		{Prefix: sparkplug.Namespace, Derive: p.certificate, Will: p.death}}})
}

// certificate returns the retained copy of a birth, and nil for other messages.
func (p *plugin) certificate(topic string, message func() *mqtt.Message) *mqtt.Message {
	t, ok := sparkplug.ParseTopic(topic)
	if !ok || t.Kind != "BIRTH" {
		return nil
	}
	p.births.Inc(1)
	m := *message()
	m.Topic, m.Retain, m.Expires = t.Certificate(), true, time.Time{}
	return &m
}

// death returns the payload of a will, with the present time if it is an NDEATH.
func (p *plugin) death(now time.Time, m *mqtt.Message) []byte {
	if t, ok := sparkplug.ParseTopic(m.Topic); !ok || t.Kind != "DEATH" || t.Device != "" || len(m.Payload) == 0 {
		return m.Payload
	}
	payload, err := sparkplug.SetTimestamp(m.Payload, uint64(now.UnixMilli()))
	if err != nil {
		p.malformed.Inc(1)
		return m.Payload
	}
	p.deaths.Inc(1)
	return payload
}

// Birth implements sparkplug.Births.
func (p *plugin) Birth(mountpoint string, t sparkplug.Topic) *sparkplug.Birth {
	n := p.node.Load()
	if n == nil || !t.UsesBirth() {
		return nil
	}
	m := n.RetainedMessage(mountpoint, t.Certificate())
	if m == nil {
		return nil
	}
	key := place{mountpoint, m.Topic}
	if x := p.cache.get(key); bytes.Equal(x.payload, m.Payload) {
		return x.birth
	}
	birth, err := sparkplug.ParseBirth(m.Payload)
	if err != nil {
		p.malformed.Inc(1)
	}
	p.cache.put(key, parsed{m.Payload, birth})
	return birth
}

// Undefined implements sparkplug.Births.
func (p *plugin) Undefined(metrics int) { p.undefined.Inc(int64(metrics)) }

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	enabled := func() bool { return p.node.Load() != nil }
	return []metric.Definition{
		{Name: "sparkplug_births", OID: "33.1", Unit: "messages", Instrument: &p.births, Enabled: enabled,
			Help: "Sparkplug NBIRTH and DBIRTH messages that were published as certificates."},
		{Name: "sparkplug_deaths", OID: "33.2", Unit: "messages", Instrument: &p.deaths, Enabled: enabled,
			Help: "Sparkplug NDEATH wills whose timestamp was corrected."},
		{Name: "sparkplug_malformed", OID: "33.3", Unit: "messages", Instrument: &p.malformed, Enabled: enabled,
			Help: "Sparkplug NDEATH wills and births that could not be read. They are delivered unchanged."},
		{Name: "sparkplug_unknown_aliases", OID: "33.4", Unit: "metrics", Instrument: &p.undefined, Enabled: enabled,
			Help: "Sparkplug metrics that scripts and sinks have decoded without a name, because no birth defined their alias."},
	}
}

// cacheBytes limits the memory of the parsed births.
const cacheBytes = 64 << 20

// cache has parsed births. Safe for concurrent use; the zero value is empty.
type cache struct {
	mu     sync.RWMutex
	births map[place]parsed
	bytes  int
}

// place names a certificate.
type place struct{ mountpoint, topic string }

// parsed is the payload of a certificate with its meaning. birth is nil if it is malformed.
type parsed struct {
	payload []byte
	birth   *sparkplug.Birth
}

func (c *cache) get(key place) parsed {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.births[key]
}

// put adds or replaces a birth. To make room it removes random ones.
func (c *cache) put(key place, x parsed) {
	size := func(key place, x parsed) int { return 300 + len(key.topic) + len(x.payload) + x.birth.Size() }
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.births == nil {
		c.births = map[place]parsed{}
	}
	if old, exists := c.births[key]; exists {
		c.bytes -= size(key, old)
	}
	c.births[key], c.bytes = x, c.bytes+size(key, x)
	for other, old := range c.births {
		if c.bytes <= cacheBytes {
			break
		}
		if other != key {
			c.bytes -= size(other, old)
			delete(c.births, other)
		}
	}
}
