package sink

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/internal/health"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/logs"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin returns the plugin sink with drivers for its targets, such as targets.All().
func Plugin(drivers ...target.Driver) broker.Plugin {
	return &plugin{drivers: drivers, sinks: map[string]*sink{}}
}

type plugin struct {
	drivers   []target.Driver
	rows      metric.Rows[Row]
	host      *broker.Host     // set by Start
	births    sparkplug.Births // nil if the program lacks the plugin sparkplug
	requests  *fair.Gate       // set by Start
	expanding *fair.Gate       // likewise

	mu    sync.Mutex // guards sinks; no other lock is taken while it is held
	sinks map[string]*sink
}

func (*plugin) Name() string { return "sink" }
func (*plugin) Settings() []any {
	return []any{&Config{}, conf.CrossCheck(warnWithoutScripts), conf.CrossCheck(warnWithoutBirths)}
}

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.requests = host, &fair.Gate{Pool: host.TenantPool("sink_requests", 16)}
	p.expanding = &fair.Gate{Pool: host.TenantPool("sink_expansion", 64)}
	for _, other := range host.Program().Plugins {
		if births, ok := other.(sparkplug.Births); ok {
			p.births = births
		}
	}
	p.rows.Set(p.machineRows)
	return p.Reload(ctx)
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	for _, c := range conf.Section[Config](next).list() {
		if _, err := driverFor(p.drivers, c); err != nil {
			return settingError(c, err)
		}
	}
	return nil
}

// Reload restarts the sinks whose settings have changed. Their backlogs are written with the new settings.
func (p *plugin) Reload(context.Context) error {
	var next []*sink
	for _, c := range conf.Section[Config](p.host.Config()).list() {
		c.TimeSlice = p.host.TimeSlice(c.Mountpoint)
		s, err := p.newSink(c)
		if err != nil {
			return err
		}
		next = append(next, s)
	}
	for _, s := range p.running() {
		if !slices.ContainsFunc(next, func(n *sink) bool { return n.config.Name == s.config.Name }) {
			p.remove(s)
			p.host.Log.Info("a sink was removed; its backlog stays until spool purge deletes it", "sink", s.config.Name)
		}
	}
	for _, s := range next {
		old := p.find(s.config.Name)
		switch {
		case old == nil:
			s.status = &health.Status{Kind: "sink", Name: s.config.Name, Alarms: p.host.Alarms, Alarm: AlarmDown,
				Log:     p.host.Log.With(logs.Mountpoint(s.config.Mountpoint)),
				Warning: "a sink cannot write; it keeps its messages and retries"}
		case reflect.DeepEqual(old.config, s.config):
			continue
		default:
			s.status, s.latest = old.status, old.latest
		}
		if err := p.host.SetService(s.spoolName(), s.service()); err != nil {
			return err
		}
		p.mu.Lock()
		p.sinks[s.config.Name] = s
		p.mu.Unlock()
	}
	return nil
}

func (p *plugin) newSink(c *target.Config) (*sink, error) {
	d, err := driverFor(p.drivers, c)
	if err != nil {
		return nil, settingError(c, err)
	}
	mapping, _ := c.Mapping() // driverFor has checked it
	return &sink{config: c, driver: d, mapping: mapping, usesHook: c.UsesHook(), onSink: p.host.OnSink, births: p.births, spans: p.host.Spans(),
		notes: p.host.MemoryPool("sparkplug_excerpts", 16), memory: p.host.MemoryPool("sink_rows", 16), requests: p.requests, expanding: p.expanding,
		replay: p.host.MemoryPool("sink_replay", 16), tenants: p.host.Tenants(), latest: new(atomic.Pointer[spool.Entry])}, nil
}

func (p *plugin) remove(s *sink) {
	p.host.RemoveService(s.spoolName())
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.sinks, s.config.Name)
}

func (p *plugin) Stop(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.sinks)
	return nil
}

// running returns the active sinks, sorted by name.
func (p *plugin) running() []*sink {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Values(p.sinks), func(a, b *sink) int { return strings.Compare(a.config.Name, b.config.Name) })
}

// find returns an active sink, or nil.
func (p *plugin) find(name string) *sink {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sinks[name]
}

// Check implements broker.Checker. It does not connect to the targets; doctor does.
func (p *plugin) Check(cfg *conf.Result) (bad []error) {
	for _, c := range conf.Section[Config](cfg).list() {
		if c.URL.IsZero() { // CheckConfig has reported that
			continue
		}
		_, err := driverFor(p.drivers, c)
		if err == nil {
			_, err = c.TLSConfig()
		}
		if err != nil {
			bad = append(bad, settingError(c, err))
		}
	}
	return bad
}

// ChangeWarnings implements broker.ChangeWarner.
func (p *plugin) ChangeWarnings(before, after *conf.Result) []string {
	return broker.NewErrors(p.Check(before), p.Check(after))
}

// settingError returns an error that is reported at the line of its setting.
func settingError(c *target.Config, err error) error {
	setting := c.Key("url")
	if e, ok := errors.AsType[*target.Error](err); ok {
		setting = e.Setting
	}
	return &value.SettingError{Setting: setting, Err: errors.New(describe(c, err))}
}

// describe returns the text of an error in one line, of limited length and without secrets.
func describe(c *target.Config, err error) string {
	return strings.Join(strings.Fields(admin.Abbreviate(c.Redact(err.Error()), 4<<10)), " ")
}

func (s *sink) spoolName() string { return "sink." + s.config.Name }

func (s *sink) service() broker.Service {
	c := s.config
	return broker.Service{
		Spools: []spool.Config{{Name: s.spoolName(), MaxBytes: int64(c.MaxBytes), DropOldest: c.WhenFull == "drop_oldest",
			Mountpoint: c.Mountpoint, Filters: c.Topics, Note: s.noteBirth}},
		Run: func(ctx context.Context, n *broker.Node) {
			var comparing sync.WaitGroup
			if !n.FailedOver() { // a failed-over node has the settings of this machine
				comparing.Go(func() { s.compareDefinitions(ctx, n) })
			}
			s.newWorker(n.Name(), n.Spool(s.spoolName())).run(ctx)
			comparing.Wait()
		},
		Serve: func(context.Context, *broker.Node, string, []byte) ([]byte, error) { return s.definition(), nil },
	}
}
