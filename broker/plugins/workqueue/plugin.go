package workqueue

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/tasks"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// prefix begins the topic filters of subscribers.
const prefix = "$queue/"

// Plugin returns the plugin workqueue.
func Plugin() broker.Plugin { return &plugin{queues: map[string]*queue{}} }

// plugin also implements broker.Feed.
type plugin struct {
	host  *broker.Host // for Start and Reload
	rows  metric.Rows[Row]
	pools tasks.Group

	mu     sync.Mutex // guards queues; no other lock is taken while it is held
	queues map[string]*queue
}

func (*plugin) Name() string    { return "workqueue" }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	p.rows.Set(p.machineRows)
	if err := p.Reload(ctx); err != nil {
		return err
	}
	return host.SetService(p.Name(), broker.Service{Feeds: map[string]broker.Feed{prefix: p}})
}

// Reload applies changed settings. Leases and attempts stay.
func (p *plugin) Reload(context.Context) error {
	next := conf.Section[Config](p.host.Config()).Queues
	for _, q := range p.running() {
		if _, stays := next[q.name]; !stays {
			p.remove(q)
			p.host.RemoveService(spoolName(q.name))
			p.host.Log.Info("a work queue was removed; its jobs stay until spool purge deletes them", "queue", q.name)
		}
	}
	for name, settings := range next {
		q := p.find(name)
		if q == nil {
			q = &queue{name: name, host: p.host, log: p.host.Log, pools: &p.pools, parts: map[*broker.Node]*part{}}
			q.ctx, q.cancel = context.WithCancel(context.Background())
		} else if !q.unconfigured && reflect.DeepEqual(q.settings.Load().Settings, settings) {
			continue
		}
		err := q.configure(settings)
		q.unconfigured = err != nil
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.queues[name] = q
		p.mu.Unlock()
	}
	return nil
}

func (p *plugin) remove(q *queue) {
	q.stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.queues, q.name)
}

// Stop waits for the last reports to other nodes, each for callTimeout at most.
func (p *plugin) Stop(context.Context) error {
	for _, q := range p.running() {
		q.stop()
	}
	p.pools.Wait()
	return nil
}

// running returns the queues, sorted by name.
func (p *plugin) running() []*queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Values(p.queues), func(a, b *queue) int { return strings.Compare(a.name, b.name) })
}

// find returns a queue, or nil.
func (p *plugin) find(name string) *queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queues[name]
}

// lookup returns the queue of a subscription to $queue/NAME or $queue/NAME/FILTER, with its settings.
func (p *plugin) lookup(r *broker.FeedRequest) (*queue, *active, error) {
	name, filter, hasFilter := strings.Cut(strings.TrimPrefix(r.Subscription.Filter, prefix), "/")
	q := p.find(name)
	var settings *active
	if q != nil {
		settings = q.settings.Load()
	}
	switch {
	case q == nil || settings.Mountpoint != r.Client.Key.Mountpoint:
		return nil, nil, &broker.FeedError{Code: mqtt.TopicFilterInvalid, Reason: fmt.Sprintf("there is no work queue named %.64q", name)}
	case hasFilter && !slices.Equal(settings.Topics, []string{filter}):
		return nil, nil, &broker.FeedError{Code: mqtt.TopicFilterInvalid,
			Reason: "a work queue cannot be filtered; subscribe to " + prefix + name}
	}
	return q, settings, nil
}

// Resolve implements broker.Feed.
func (p *plugin) Resolve(r *broker.FeedRequest) ([]string, error) {
	q, settings, err := p.lookup(r)
	if err != nil {
		return nil, err
	}
	if filter := q.forbidden(r.Client, settings); filter != "" {
		return nil, &broker.FeedError{Code: mqtt.NotAuthorized, Reason: "the subscription needs permission for " + filter}
	}
	return append([]string{prefix + q.name}, settings.Topics...), nil
}

// Open implements broker.Feed.
func (p *plugin) Open(_ context.Context, n *broker.Node, r *broker.FeedRequest) (broker.FeedReader, error) {
	q, settings, err := p.lookup(r)
	if err != nil {
		return nil, err
	}
	return q.part(n).subscribe(r.Client, settings)
}
