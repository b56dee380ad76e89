package sparkplug

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/ledger"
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
	// pauses has the time.Time until which no birth of a mountpoint is parsed, because there was no memory for the last one.
	pauses sync.Map

	births, deaths, malformed, undefined metric.Counter
}

func (*plugin) Name() string    { return name }
func (*plugin) Settings() []any { return []any{&Config{}} }

// Stop does nothing: wills and messages for sinks still arrive while the broker disconnects its clients.
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.cache.pool = host, host.MemoryPool("sparkplug_births", 8)
	return p.Reload(ctx)
}

func (p *plugin) Reload(ctx context.Context) error {
	if !conf.Section[Config](p.host.Config()).Enabled {
		p.node.Store(nil)
		p.host.RemoveService(name)
		p.cache.clear()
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
	if m.Size() < 4<<10 { // a small message is one allocation, which the copy would keep
		m.Payload, m.Properties = slices.Clone(m.Payload), slices.Clone(m.Properties)
	}
	return &m
}

// death returns the payload of a will, with the present time if it is an NDEATH.
func (p *plugin) death(now time.Time, m *mqtt.Message) []byte {
	if t, ok := sparkplug.ParseTopic(m.Topic); !ok || t.Kind != "DEATH" || t.Device != "" || len(m.Payload) == 0 {
		return m.Payload
	}
	hold := p.cache.pool.Hold(ledger.Payer(m.Mountpoint, m.Owner))
	defer hold.Close()
	payload, err := sparkplug.SetTimestamp(m.Payload, uint64(now.UnixMilli()), p.cache.budget(hold))
	if err != nil {
		p.malformed.Inc(1)
		return m.Payload
	}
	p.deaths.Inc(1)
	return payload
}

// retryPause is the length of one of plugin.pauses, in multiples of what the failed attempt has taken. Each message may ask for a birth.
const retryPause = 10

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
	began := time.Now()
	if until, paused := p.pauses.Load(mountpoint); paused && began.Before(until.(time.Time)) {
		return nil
	}
	p.pauses.Delete(mountpoint)
	hold, size := p.cache.pool.Hold(ledger.Payer(mountpoint, m.Owner)), int64(300+len(key.topic)+len(m.Payload))
	budget := p.cache.budget(hold)
	if budget(size) != nil {
		return nil
	}
	birth, err := sparkplug.ParseBirth(m.Payload, budget)
	if errors.Is(err, errBusy) { // a later message tries again
		hold.Close()
		p.pauses.Store(mountpoint, time.Now().Add(retryPause*time.Since(began)))
		return nil
	}
	if err != nil {
		p.malformed.Inc(1)
	}
	if errors.Is(err, errTooLarge) {
		p.host.Log.Warn("a Sparkplug birth is too large to be read, so its aliases get no names", "topic", m.Topic, "mountpoint", mountpoint,
			"remedy", "divide its metrics among several devices, or raise memory_limit")
	}
	hold.Charge(size + int64(birth.Size()) - hold.Size())
	p.cache.put(key, parsed{m.Payload, birth, hold})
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

// cache has parsed births. Safe for concurrent use.
type cache struct {
	pool *ledger.Pool // also has the payloads that are being read

	mu     sync.RWMutex
	births map[string]map[string]parsed // by mountpoint and topic; without empty maps
}

// place names a certificate.
type place struct{ mountpoint, topic string }

// parsed is the payload of a certificate with its meaning. birth is nil if it is malformed or too large.
type parsed struct {
	payload []byte
	birth   *sparkplug.Birth
	memory  *ledger.Hold
}

func (c *cache) get(key place) parsed {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.births[key.mountpoint][key.topic]
}

// put adds or replaces a birth.
func (c *cache) put(key place, x parsed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.births == nil {
		c.births = map[string]map[string]parsed{}
	}
	if c.births[key.mountpoint] == nil {
		c.births[key.mountpoint] = map[string]parsed{}
	}
	births := c.births[key.mountpoint]
	births[key.topic].memory.Close()
	births[key.topic] = x
}

// clear removes all births.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, births := range c.births {
		for _, x := range births {
			x.memory.Close()
		}
	}
	c.births = nil
}

// Errors of cache.budget.
var (
	errTooLarge = errors.New("the payload needs too much memory")
	errBusy     = errors.New("other payloads are being read")
)

// budget returns the budget for reading one payload, which may take half of the pool. It removes births to make room: they can be
// read again.
func (c *cache) budget(hold *ledger.Hold) sparkplug.Budget {
	return func(bytes int64) error {
		if limit := c.pool.Capacity(); limit > 0 && hold.Size()+bytes > limit/2 {
			return errTooLarge
		}
		for {
			err := hold.Reserve(bytes)
			if err == nil {
				return nil
			}
			own := hold.Principal().Identity().Mountpoint
			from := own
			if !errors.Is(err, ledger.ErrTenantMemory) && !errors.Is(err, ledger.ErrTenantPart) { // the births of others are not the cause of those
				from = c.largest(own)
			}
			if !c.evict(from) && from == own {
				return errBusy
			}
		}
	}
}

// largest returns the mountpoint with births that has the most of the pool. It returns own if there is none, or if own has no
// births and the payloads that it is reading fill more than half of the pool.
func (c *cache) largest(own string) string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	mountpoint, most, rest := own, int64(-1), c.pool.Used()
	if c.births[own] == nil {
		reading := c.pool.UsedIn(own)
		if reading > c.pool.Capacity()/2 {
			return own
		}
		rest -= reading
	}
	for name := range c.births {
		has := c.pool.UsedIn(name)
		rest -= has
		if has > most {
			mountpoint, most = name, has
		}
	}
	if c.births[""] != nil && rest > most { // the ledger has no sum for the default mountpoint
		return ""
	}
	return mountpoint
}

// evict removes a birth of a mountpoint, and reports whether there was one. Of a few random ones, it takes that whose owner has the most.
func (c *cache) evict(mountpoint string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	births, victim, most, candidates := c.births[mountpoint], "", int64(-1), 16
	for topic, x := range births {
		if has := c.pool.UsedBy(x.memory.Principal()); has > most {
			victim, most = topic, has
		}
		candidates--
		if candidates == 0 {
			break
		}
	}
	births[victim].memory.Close()
	delete(births, victim)
	if len(births) == 0 {
		delete(c.births, mountpoint)
	}
	return most >= 0
}
