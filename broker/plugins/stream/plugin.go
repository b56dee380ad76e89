package stream

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

const (
	service    = "stream"
	logPrefix  = "stream." // of the names of logs and settings
	feedPrefix = "$stream/"
)

// Plugin returns the plugin stream.
func Plugin() broker.Plugin {
	return &plugin{usage: map[usageKey]*usage{}, scans: newScanSlots()}
}

type plugin struct {
	host  *broker.Host
	rows  metric.Rows[Row]
	scans *scanSlots

	mu      sync.Mutex         // a leaf
	streams map[string]*stream // by name; immutable; nil while the plugin is stopped
	pending map[string]*stream // those that Reload is applying, or nil
	usage   map[usageKey]*usage
}

// stream is a configured stream. Immutable.
type stream struct {
	Settings
	name   string
	change topicChange
	// ctx ends when the stream is removed or selects other messages. Its readers are then authorized again.
	ctx    context.Context
	cancel context.CancelFunc
}

func (*plugin) Name() string    { return service }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.scans.tenants = host, host.Tenants()
	p.rows.Set(p.machineRows)
	return p.Reload(ctx)
}

// Reload applies changed settings. Readers keep their positions.
func (p *plugin) Reload(context.Context) error {
	settings, old := conf.Section[Config](p.host.Config()).Streams, p.configured()
	if old != nil && maps.EqualFunc(old, settings, func(a *stream, b Settings) bool { return reflect.DeepEqual(a.Settings, b) }) {
		return nil
	}
	next := map[string]*stream{}
	var logs []spool.LogConfig
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		s := &stream{Settings: settings[name], name: name}
		if before := old[name]; before != nil && before.selection() == s.selection() {
			s.ctx, s.cancel, s.change = before.ctx, before.cancel, before.change
		} else {
			s.ctx, s.cancel = context.WithCancel(context.Background())
			s.change.At = nanos(time.Now())
			if before != nil {
				s.change.Former = before.Topics
			}
		}
		next[name] = s
		logs = append(logs, spool.LogConfig{Name: logPrefix + name, MaxBytes: int64(s.MaxBytes), Mountpoint: s.Mountpoint, Filters: s.Topics})
	}
	p.setPending(next)
	defer p.setPending(nil)
	err := p.host.SetService(service, broker.Service{Logs: logs, Feeds: map[string]broker.Feed{feedPrefix: feed{p}}, Serve: p.serve, RunsWhileLeaving: true,
		Run: func(ctx context.Context, n *broker.Node) { p.run(ctx, n, next) }})
	if err != nil {
		return err
	}
	p.replace(next)
	for name := range old {
		if next[name] == nil {
			p.host.Log.Info("a stream was removed; its messages stay until stream purge deletes them", "stream", name)
		}
	}
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.replace(nil)
	return nil
}

// replace sets the streams, and ends the readers of those that are no longer the same.
func (p *plugin) replace(next map[string]*stream) {
	p.mu.Lock()
	old := p.streams
	p.streams = next
	p.mu.Unlock()
	for name, s := range old {
		if next[name] == nil || next[name].ctx != s.ctx {
			s.cancel()
		}
	}
}

// configured returns the streams by name. The caller must not change the map.
func (p *plugin) configured() map[string]*stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.streams
}

func (p *plugin) setPending(streams map[string]*stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = streams
}

// storing returns the newest settings of a stream, or nil. Its log uses them a moment before they are configured.
func (p *plugin) storing(name string) *stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.pending[name]; s != nil {
		return s
	}
	return p.streams[name]
}

// run applies max_age on a node and checks for alarms, until ctx ends.
func (p *plugin) run(ctx context.Context, n *broker.Node, streams map[string]*stream) {
	var work sync.WaitGroup
	for _, s := range streams {
		work.Go(func() { s.expire(ctx, n.Log(logPrefix+s.name)) })
		if !n.FailedOver() { // a failed-over node has the settings of this machine
			work.Go(func() { p.compareDefinitions(ctx, n, s) })
		}
	}
	p.watchUnused(ctx, n, streams)
	work.Wait()
}

// Limits of the time between two removals by age. The upper one is for entries that arrive from a node that leaves.
const (
	minExpiryInterval = time.Second
	maxExpiryInterval = time.Minute
)

// expire removes the messages of a log that are older than max_age, until ctx ends.
func (s *stream) expire(ctx context.Context, log *spool.Log) {
	for wait := time.Duration(0); retry.Sleep(ctx, wait); {
		_ = log.Expire(ctx, time.Now().Add(-s.MaxAge)) // the store reports its failure, and the next round tries again
		wait = s.MaxAge
		if !log.Stats().Oldest.IsZero() {
			wait -= time.Since(log.Stats().Oldest)
		}
		wait = min(max(wait, minExpiryInterval), maxExpiryInterval)
	}
}

// checkInterval is the time between two checks for an alarm.
const checkInterval = 30 * time.Second

// compareDefinitions raises an alarm while another node lacks the stream, or selects other messages or another max_age, until ctx ends. It must
// see that twice in a row, since nodes start and reload one after another.
func (p *plugin) compareDefinitions(ctx context.Context, n *broker.Node, s *stream) {
	defer p.host.Alarms.Clear(AlarmDiffers, s.name)
	for before := ""; retry.Sleep(ctx, checkInterval); {
		now := ""
		for _, x := range describeOthers(ctx, n, s.name, 5*time.Second) {
			switch {
			case x.err != nil || now != "":
			case x.Selection == "":
				now = "the stream is not configured on " + x.node + ", so messages published there are not kept"
			case x.Selection != s.selection():
				now = x.node + " has " + x.Selection
			case x.MaxAge != s.MaxAge && x.MaxAge != 0:
				now = fmt.Sprintf("%s has max_age = %v; after a failover, a node's messages expire by the max_age of the machine that runs it", x.node, x.MaxAge)
			}
		}
		if now == "" {
			p.host.Alarms.Clear(AlarmDiffers, s.name)
		} else if now == before {
			p.host.Alarms.Raise(AlarmDiffers, s.name, now)
		}
		before = now
	}
}

// watchUnused raises an alarm while a node has messages of a stream that is not configured, until ctx ends.
func (p *plugin) watchUnused(ctx context.Context, n *broker.Node, streams map[string]*stream) {
	for wait := time.Duration(0); retry.Sleep(ctx, wait); wait = checkInterval {
		p.checkUnused(n, streams)
	}
	for name := range storedLogs(n) {
		p.host.Alarms.Clear(AlarmUnused, name+" on "+n.Name())
	}
}

func (p *plugin) checkUnused(n *broker.Node, streams map[string]*stream) {
	for name, log := range storedLogs(n) {
		if subject := name + " on " + n.Name(); streams[name] == nil && log.Stats().Entries > 0 {
			p.host.Alarms.Raise(AlarmUnused, subject, "it has messages, but is not configured on this machine")
		} else {
			p.host.Alarms.Clear(AlarmUnused, subject)
		}
	}
}

// storedLogs returns the logs of a node's streams, configured or not, by the name of the stream.
func storedLogs(n *broker.Node) map[string]*spool.Log {
	logs := map[string]*spool.Log{}
	for _, log := range n.Logs() {
		if name, is := strings.CutPrefix(log.Name(), logPrefix); is {
			logs[name] = log
		}
	}
	return logs
}
