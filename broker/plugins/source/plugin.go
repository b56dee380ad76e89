package source

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/health"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/logs"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin returns the plugin source.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host   *broker.Host // for Start and Reload
	turns  fair.Slots   // see fetchMemory
	rows   metric.Rows[Row]
	active atomic.Pointer[[]instance] // sorted by name
}

// instance is a source that runs.
type instance struct {
	source *source
	status *health.Status
}

func (*plugin) Name() string    { return "source" }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	p.rows.Set(p.machineRows)
	return p.Reload(ctx)
}

func (p *plugin) Stop(context.Context) error {
	p.active.Store(nil)
	return nil
}

func (p *plugin) running() []instance { return *cmp.Or(p.active.Load(), new([]instance)) }

// Validate implements broker.Validator.
func (*plugin) Validate(next *conf.Result) error {
	_, bad := sourcesOf(next)
	return errors.Join(bad...)
}

// Check implements broker.Checker. It does not connect; doctor does.
func (*plugin) Check(cfg *conf.Result) []error {
	list, bad := sourcesOf(cfg)
	for _, s := range list {
		if _, err := s.server.TLSConfig(); err != nil {
			bad = append(bad, settingError(err))
		}
	}
	return bad
}

// Reload restarts the sources whose settings have changed.
func (p *plugin) Reload(context.Context) error {
	host, old := p.host, map[string]instance{}
	list, bad := sourcesOf(host.Config())
	for _, x := range p.running() {
		old[x.source.name] = x
	}
	var next []instance
	for _, s := range list {
		x := instance{s, cmp.Or(old[s.name].status, &health.Status{Kind: "source", Name: s.name, Alarms: host.Alarms, Alarm: AlarmDown,
			Log:     host.Log.With(logs.Mountpoint(s.settings.Mountpoint)),
			Warning: "a source cannot consume; its records stay in Kafka, and it retries"})}
		if !reflect.DeepEqual(old[s.name].source, s) {
			host.Reserve(mqtt.SessionKey{Mountpoint: s.settings.Mountpoint, ClientID: s.clientID()})
			err := host.SetService(s.spoolName(), broker.Service{Spools: []spool.Config{{Name: s.spoolName(), Mountpoint: s.settings.Mountpoint}},
				Run: func(ctx context.Context, n *broker.Node) {
					(&member{source: s, host: host, node: n, status: x.status, turns: &p.turns}).run(ctx)
				}})
			if err != nil {
				bad = append(bad, err)
				continue
			}
		}
		next = append(next, x)
		delete(old, s.name)
	}
	for _, x := range old {
		host.RemoveService(x.source.spoolName())
	}
	p.active.Store(&next)
	return errors.Join(bad...)
}

var columns = []string{"node", "name", "servers", "group", "state", "since", "published", "dead_letters", "errors", "error", "last_error", "last_error_at"}

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	return []admin.Command{{Path: "source show", Columns: columns, Scope: admin.ScopeAllByDefault, PerNode: true,
		Doc: "Show Kafka sources with their states and errors\n\n" +
			"A source is failing while its records become dead letters. To see, resend or delete those, use\n" +
			"spool list, spool retry or spool purge with name=source.NAME.rejected.",
		Run: func(ctx context.Context, _ *admin.Call) (admin.Result, error) {
			n, t := host.Node(ctx), admin.Table{Columns: columns}
			for _, x := range p.running() {
				s, now := x.source, x.status.Of(n.Name())
				if retried := n.Spool(s.spoolName()); retried != nil && now.State != "" {
					lastError, lastErrorAt := retried.LastError()
					t.Rows = append(t.Rows, []any{n.Name(), s.name, s.server.URL.Server(), s.group, now.State, now.Since.Truncate(time.Second),
						now.Sent, retried.DeadLetters().Stats().Entries, retried.Stats().Failed, now.Error, lastError, lastErrorAt})
				}
			}
			return t, nil
		}}}
}

// Examine implements broker.Examiner. It looks for the topics of each source, without joining its group.
func (*plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	list, _ := sourcesOf(cfg)
	found := slices.Repeat([]diagnose.Finding{{Check: "sources"}}, len(list))
	var all sync.WaitGroup
	for i, s := range list {
		all.Go(func() {
			f := &found[i]
			f.What, f.Text = s.name, s.server.URL.Server()+" has the topics"
			client, err := kafka.NewClient(s.server, kgo.RequestRetries(1))
			if err == nil {
				defer client.Close()
				err = s.findTopics(ctx, client)
			}
			if e, ok := errors.AsType[*target.Error](err); ok {
				f.State, f.Text, f.Remedy = diagnose.Bad, e.Setting+": "+s.server.Redact(e.Text), e.Remedy
			}
		})
	}
	all.Wait()
	return found
}
