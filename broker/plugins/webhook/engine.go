package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Webhook is an endpoint of a hook. Immutable.
type Webhook struct {
	Hook      string // of HookNames
	Endpoint  URL
	Base64    bool // payloads in base64
	NoPayload bool // requests of deciding hooks omit the payload
	Timeout   time.Duration
	Topics    topic.Filters // the messages that it is called for

	decides bool // the endpoint's answer is used
}

// Edits has the webhooks that commands have added and removed. It outlives the engine, so
// that a deciding webhook is not lost when the plugin is switched off and on. Used by one engine at
// a time.
type Edits struct {
	added   []Webhook // by webhooks register, in this order
	removed []Webhook // by webhooks deregister
}

// Deps has the dependencies of the engine. All fields except Alarms are required.
type Deps struct {
	Edits   *Edits // nil after End
	Log     *slog.Logger
	Metrics *Metrics
	Spans   *span.Hub // may be nil
	Alarms  *alarm.List
	VerneMQ bool // compatibility = vernemq
	// Notifications, Decisions and Cache are the memory of tenants.
	Notifications, Decisions, Cache fair.Pool
	// LargeDecisions is the pool of Decisions for all mountpoints. It has the requests about large messages outside tenants.
	LargeDecisions fair.Pool
	// Responses has the large responses, for all mountpoints.
	Responses fair.Pool
	// MemoryLimit returns memory_limit in bytes, 0 for none.
	MemoryLimit func() int64
	// Changed is called when the set of hooks has changed. The hook chain must then be built again
	// from Plugin. It must not block.
	Changed func()
}

// target is a webhook in use with its statistics.
type target struct {
	Webhook
	stats *stats
}

// targets has the webhooks in use by hook, in the order in which they are called. Immutable.
type targets map[string][]*target

// Engine sends hooks to endpoints. Safe for concurrent use.
type Engine struct {
	decisions   fair.Gate
	large       fair.Gate // see Deps.LargeDecisions
	responses   fair.Gate
	requests    fair.Slots // of hooks that decide, by tenant and host
	deps        Deps
	client      atomic.Pointer[http.Client]
	targets     atomic.Pointer[targets]
	cache       cache
	retries     atomic.Bool     // Config.OnDeliverError is retry
	stopped     context.Context // ends when nothing more may be sent
	stop        func()
	undelivered atomic.Int64 // notifications that were dropped at the end

	mu        sync.Mutex // guards the fields below
	cfg       *Config
	endpoints map[URL]*endpoint
	stats     []*stats // includes removed webhooks
}

// Start starts the webhooks of a configuration. An error is a *value.SettingError for a file.
func Start(cfg *Config, d Deps) (*Engine, error) {
	e := &Engine{deps: d, decisions: fair.Gate{Pool: d.Decisions}, large: fair.Gate{Pool: d.LargeDecisions},
		responses: fair.Gate{Pool: d.Responses}, endpoints: map[URL]*endpoint{}}
	e.stopped, e.stop = context.WithCancel(context.Background())
	e.targets.Store(&targets{})
	if err := e.Configure(cfg); err != nil {
		e.stop()
		return nil, err
	}
	d.Metrics.endpoints.Set(e.rows)
	return e, nil
}

// Check returns the errors of the files of a configuration.
func Check(cfg *Config) []error {
	if _, err := cfg.Security.config(nil); err != nil {
		return []error{err}
	}
	return nil
}

func needsNewClient(old, next *Config) bool {
	return old == nil || old.Security != next.Security || old.MaxConnections != next.MaxConnections || old.IdleTimeout != next.IdleTimeout
}

// Configure applies a configuration. After an error the previous one stays active.
func (e *Engine) Configure(cfg *Config) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if needsNewClient(e.cfg, cfg) {
		c, err := newClient(cfg, e.deps.Log)
		if err != nil {
			return err
		}
		if old := e.client.Swap(c); old != nil {
			old.CloseIdleConnections()
		}
	}
	e.cfg = cfg
	e.retries.Store(cfg.OnDeliverError == "retry")
	e.cache.resize(maxCached)
	e.refreshLocked()
	return nil
}

// refreshLocked combines the configuration with the changes by commands.
func (e *Engine) refreshLocked() {
	next, used := targets{}, map[URL]bool{}
	add := func(w Webhook) {
		if i := slices.IndexFunc(next[w.Hook], func(t *target) bool { return t.Endpoint == w.Endpoint }); i >= 0 {
			// It is configured twice, or was registered by a command and then added to the configuration.
			next[w.Hook][i].Topics = topic.Union(next[w.Hook][i].Topics, w.Topics)
			return
		}
		w.decides = hookOf(w.Hook).Modifiers != nil
		next[w.Hook] = append(next[w.Hook], &target{w, e.statsOfLocked(w)})
		used[w.Endpoint] = true
	}
	var removed []Webhook // a removal is obsolete when the configuration lacks the webhook
	for _, name := range slices.Sorted(maps.Keys(e.cfg.Hooks)) {
		h := e.cfg.Hooks[name]
		w := Webhook{Hook: h.Hook, Endpoint: h.Endpoint, Base64: h.Base64, NoPayload: h.NoPayload, Timeout: h.Timeout, Topics: h.Topics}
		if slices.ContainsFunc(e.deps.Edits.removed, w.same) {
			removed = append(removed, w)
			continue
		}
		add(w)
	}
	e.deps.Edits.removed = removed
	for _, w := range e.deps.Edits.added {
		add(w)
	}
	for u, p := range e.endpoints {
		p.configure(e.cfg.MaxConnections, e.cfg.MaxWaiting, maxWaitingBytes)
		p.use(used[u])
	}
	before := e.targets.Swap(&next)
	if !maps.EqualFunc(*before, next, func(a, b []*target) bool { return slices.Equal(topicsOf(a), topicsOf(b)) }) {
		e.deps.Changed()
	}
}

// topicsOf returns the messages that any of the webhooks is called for.
func topicsOf(list []*target) topic.Filters {
	all := make([]topic.Filters, len(list))
	for i, t := range list {
		all[i] = t.Topics
	}
	return topic.Union(all...)
}

// same reports whether two webhooks are the same endpoint of the same hook.
func (w Webhook) same(o Webhook) bool { return w.Hook == o.Hook && w.Endpoint == o.Endpoint }

// statsOfLocked returns the statistics of a webhook. They are kept after its removal.
func (e *Engine) statsOfLocked(w Webhook) *stats {
	p := e.endpoints[w.Endpoint]
	if p == nil {
		p = &endpoint{url: w.Endpoint, label: e.labelLocked(w.Endpoint), log: e.deps.Log, alarms: e.deps.Alarms}
		e.endpoints[w.Endpoint] = p
	}
	for _, s := range e.stats {
		if s.hook == w.Hook && s.endpoint == p {
			return s
		}
	}
	s := &stats{hook: w.Hook, endpoint: p, total: e.deps.Metrics.hook(w.Hook)}
	e.stats = append(e.stats, s)
	return s
}

// labelLocked returns the unique name of an endpoint in logs, alarms and metrics. It hides the
// password and the query, which may be secret.
func (e *Engine) labelLocked(u URL) string {
	plain := value.HideURLSecrets(u.String())
	label := plain
	for n := 2; slices.ContainsFunc(e.stats, func(s *stats) bool { return s.endpoint.label == label }); n++ {
		label = fmt.Sprintf("%s (%d)", plain, n)
	}
	return label
}

// Register adds a webhook after all others of its hook.
func (e *Engine) Register(w Webhook) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.deps.Edits == nil {
		return errOff
	}
	if e.find(w) {
		return fmt.Errorf("already_registered: %s of %s; webhooks show lists them", w.Endpoint, w.Hook)
	}
	e.deps.Edits.removed = slices.DeleteFunc(e.deps.Edits.removed, w.same)
	e.deps.Edits.added = append(e.deps.Edits.added, w)
	e.refreshLocked()
	return nil
}

// Deregister removes a webhook.
func (e *Engine) Deregister(w Webhook) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.deps.Edits == nil {
		return errOff
	}
	if !e.find(w) {
		return fmt.Errorf("not_found: %s has no endpoint %s; webhooks show lists them", w.Hook, w.Endpoint)
	}
	e.deps.Edits.added = slices.DeleteFunc(e.deps.Edits.added, w.same)
	e.deps.Edits.removed = append(e.deps.Edits.removed, w)
	e.refreshLocked()
	return nil
}

// replace is Deregister and Register, without a moment at which the hook is not called.
func (e *Engine) replace(w Webhook) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	edits := e.deps.Edits
	if edits == nil {
		return errOff
	}
	edits.added, edits.removed = append(slices.DeleteFunc(edits.added, w.same), w), append(edits.removed, w)
	e.refreshLocked()
	edits.removed = slices.DeleteFunc(edits.removed, w.same) // the next configuration lacks the old one
	return nil
}

func (e *Engine) find(w Webhook) bool {
	return slices.ContainsFunc((*e.targets.Load())[w.Hook], func(t *target) bool { return t.same(w) })
}

// drainTimeout is the time limit for sending queued notifications when the plugin ends.
const drainTimeout = 2 * time.Second

// End stops the engine, so that another one can start. finish sends queued notifications for at
// most drainTimeout. Requests in progress complete.
func (e *Engine) End() (finish func()) {
	e.deps.Metrics.endpoints.Set(nil)
	e.retries.Store(false) // no command or setting could end them any more
	e.mu.Lock()
	list := slices.Collect(maps.Values(e.endpoints))
	e.deps.Edits = nil
	e.mu.Unlock()
	sent := make([]<-chan struct{}, len(list))
	for i, p := range list {
		p.silence()
		sent[i] = p.close()
	}
	return func() {
		limit := time.AfterFunc(drainTimeout, e.stop)
		defer limit.Stop()
		for _, done := range sent {
			<-done
		}
		e.stop()
		e.cache.resize(0)
		e.client.Load().CloseIdleConnections()
		if n := e.undelivered.Load(); n > 0 {
			e.deps.Log.Warn("the plugin webhooks stopped before all notifications were sent", "dropped", n)
		}
	}
}

// rows returns the table of webhooks for metrics.
func (e *Engine) rows() []Row {
	e.mu.Lock()
	defer e.mu.Unlock()
	list := make([]Row, len(e.stats))
	for i, s := range e.stats {
		list[i] = s.row()
	}
	return list
}

// inUse returns all webhooks in use, sorted by hook and then in the order in which they are called.
func (e *Engine) inUse() []*target {
	all := *e.targets.Load()
	return slices.Concat(slices.Collect(func(yield func([]*target) bool) {
		for _, name := range HookNames() {
			if !yield(all[name]) {
				return
			}
		}
	})...)
}

// Plugin returns the engine as a plugin for the hook chain.
func (e *Engine) Plugin() hook.Plugin {
	points := map[string]bool{} // by hook point: the answer is used
	all := *e.targets.Load()
	for name, list := range all {
		if len(list) > 0 {
			points[hookOf(name).Point] = hookOf(name).Modifiers != nil
		}
	}
	return hook.Plugin{
		Name: "webhooks", Hooks: &Hooks{engine: e}, ReportLost: true,
		Has:    func(point string) bool { _, has := points[point]; return has },
		Blocks: func(point string) bool { return points[point] },
		Topics: func(point string) func(string) bool {
			return topicsOf(slices.Concat(all[point], all[point+"_m5"])).Matcher()
		},
		Forget: func(c *hook.Client) bool {
			e.cache.forget(c.Key)
			return false
		},
		DryRun: func() any { return &Hooks{engine: e, dryRun: true} },
	}
}

// check returns the errors of a webhook that a command describes.
func (w Webhook) check() error {
	return cmp.Or(
		when(!slices.Contains(HookNames(), w.Hook), "unknown hook "+w.Hook+" for webhooks; valid: "+strings.Join(HookNames(), ", ")),
		when(w.Endpoint == URL{}, "endpoint= is empty"),
		checkTopics(w.Hook, w.Topics))
}

func when(bad bool, text string) error {
	if bad {
		return errors.New(text)
	}
	return nil
}
