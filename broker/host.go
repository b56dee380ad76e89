package broker

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Host is a plugin's access to its broker. It stays the same when the plugin is stopped and started again. Safe
// for concurrent use.
//
// Its methods are grouped by file: the in-process client in client.go, changes of settings in hostconfig.go, services
// and spools in services.go.
type Host struct {
	Log *slog.Logger
	// Metrics has the instruments of the broker. Metrics.Custom takes metrics whose names or labels are only known at
	// run time. Catalogue takes snapshots of all metrics.
	Metrics   *metric.Broker
	Catalogue *metric.Catalogue
	Alarms    *alarm.List

	broker    *Broker
	plugin    Plugin
	publisher *conn.Trusted
	run       atomic.Pointer[pluginLifetime] // nil while the plugin is off; written with pluginSet.mu held
}

// pluginLifetime is the time from one Start of a plugin to its Stop.
type pluginLifetime struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newHost(b *Broker, x Plugin) *Host {
	log := b.log.Logger
	if hasHooks(x) {
		log = log.With("area", "plugins")
	}
	return &Host{Log: log, Metrics: b.core.Metrics, Catalogue: b.core.Catalogue, Alarms: b.core.Alarms,
		broker: b, plugin: x, publisher: conn.NewTrusted(b.core.Server, x.Name())}
}

func (h *Host) start() error {
	run := new(pluginLifetime)
	run.ctx, run.cancel = context.WithCancel(context.Background())
	if err := h.plugin.Start(run.ctx, h); err != nil {
		run.cancel()
		h.broker.core.Services.Stop(run.ctx, h.plugin.Name(), false)
		return err
	}
	h.run.Store(run)
	return nil
}

func (h *Host) stop(ctx context.Context) {
	h.run.Swap(nil).cancel()
	h.broker.core.Services.Stop(ctx, h.plugin.Name(), h.broker.plugins.closing)
	if err := h.plugin.Stop(ctx); err != nil {
		h.Log.Error("a plugin did not stop cleanly", "plugin", h.plugin.Name(), "err", err)
	}
}

// Logger returns a logger for another area than that of Log. The command log level selects lines by area.
func (h *Host) Logger(area string) *slog.Logger { return h.broker.log.Area(area) }

// Program returns the version and the plugins of the broker.
func (h *Host) Program() *Program { return h.broker.program }

// NodeName returns the name of this node, as in nodename.
func (h *Host) NodeName() string { return h.broker.core.NodeName() }

// ClusterID returns a text that is the same on all nodes of a cluster and differs between clusters. It is "" for
// a broker without a cluster.
func (h *Host) ClusterID() string {
	if c := h.broker.program.Cluster; c != nil {
		return c.ID(h.Config())
	}
	return ""
}

// Leader reports whether this node is the one that does work which must not be done twice in a cluster. At any moment that
// is at most one node, and never one that is cut off from etcd or from most other nodes. After a failure of the leader
// there is none until its lease has expired. A broker without a cluster is the leader. Leader returns false until
// Broker.Start has returned, and does not block.
func (h *Host) Leader() bool {
	c := h.broker.program.Cluster
	return h.broker.serving.Load() && (c == nil || c.Leader())
}

// Started returns the time at which the broker has started.
func (h *Host) Started() time.Time { return h.broker.core.Started() }

// Ready reports whether the broker serves clients, as /health/ready does.
func (h *Host) Ready() bool { return len(h.broker.core.Ready()) == 0 }

// OnReady calls f when the broker has restored its sessions and joined its cluster, before Broker.Start returns.
// If that has happened, it calls f at once. f must not block. It is not called once ctx, usually that of Start,
// has ended.
func (h *Host) OnReady(ctx context.Context, f func()) {
	h.broker.core.OnReady(func() {
		if ctx.Err() == nil {
			f()
		}
	})
}

// Go runs f in a goroutine. The broker waits for it before it closes the store, up to shutdown_timeout. The plugin
// may be started again before f returns.
func (h *Host) Go(f func()) { h.broker.core.Go(f) }

// HooksChanged makes the broker call Hooks again and rebuild its chains. It returns immediately.
func (h *Host) HooksChanged() {
	if s := &h.broker.plugins; !s.stale.Swap(true) {
		go s.rebuild()
	}
}

// ApplyHooks is HooksChanged followed by AwaitHooks.
func (h *Host) ApplyHooks() {
	h.broker.plugins.stale.Store(true)
	h.AwaitHooks()
}

// AwaitHooks returns when the chains in use reflect all earlier calls of HooksChanged. It must not be called from Start,
// Stop, Reload or Hooks.
func (h *Host) AwaitHooks() { h.broker.plugins.rebuild() }

// ActiveHooks returns the hooks of the enabled plugins, in the order in which they are asked. The caller must not change them.
func (h *Host) ActiveHooks() []hook.Plugin { return h.broker.core.Chain().Plugins() }

// OnSink calls the hook on_sink of the enabled plugins, see hook.Chain.OnSink. It may block until ctx ends.
func (h *Host) OnSink(ctx context.Context, s *hook.Sink) (hook.Verdict, *hook.SinkResult) {
	return h.broker.core.Chain().OnSink(ctx, s)
}

// Review revokes the connections, subscriptions and wills that clients of this node have lost by a change of the
// plugin's rules, unless another plugin permits them. It returns immediately. Once the broker is ready and all
// sessions have been checked, it calls done, which may be nil.
func (h *Host) Review(x hook.Revocation, done func()) { h.broker.core.Review(x, done) }

// PermissionsChanged must be called as soon as hook.Plugin.Rules or hook.Plugin.Admit may refuse something that they have
// permitted. The clients in the scope get no further message until they have been checked again. It does not block. Call Review
// too, for clients that are offline or idle.
func (h *Host) PermissionsChanged(s hook.Scope) { h.broker.core.Server.PermissionsChanged(s) }

// LoginPolicy says who can log in on a listener.
type LoginPolicy = core.LoginPolicy

// LoginPolicies describes the listeners for clients. It waits while the configuration changes, so Start and Reload must not call it.
func (h *Host) LoginPolicies() []LoginPolicy { return h.broker.core.Listeners.LoginPolicies() }

// Ledger returns the accounts of this machine's own node. A plugin reserves there whatever it holds for clients or API keys.
// Services use Node.Ledger for what belongs to their node.
func (h *Host) Ledger() *ledger.Ledger { return h.broker.core.Ledger }

// RecheckAdmission disconnects the clients of this node that a hook.Plugin.Admit or their tenant now refuses, and returns their
// number. It visits all sessions before it returns, and must not be called from a hook.
func (h *Host) RecheckAdmission() (disconnected int) { return h.broker.core.RecheckAdmission() }

// ForgetRefusals makes the broker ask the plugins again about logins that it has just refused, see
// login_refusal_memory. A plugin calls it when it has learned of new users or keys. Review and reloads do the same. With mountpoints, it
// affects only the listeners of those.
func (h *Host) ForgetRefusals(mountpoints ...string) {
	h.broker.core.Server.ForgetRefusals(mountpoints...)
}

// Reauthorize calls auth_on_subscribe for each subscription of a client, and removes those that are refused. It
// returns immediately.
func (h *Host) Reauthorize(username string, key mqtt.SessionKey) {
	h.broker.core.Failovers.Owner(key).Reauthorize(username, key)
}

// Disconnect closes the connection of a client of this machine, and with cleanup also deletes its session. It reports
// whether it has done so. A session on its way to or from another node is not found.
func (h *Host) Disconnect(key mqtt.SessionKey, cleanup bool) bool {
	return h.broker.core.Failovers.Owner(key).Registry.Disconnect(time.Now(), key, mqtt.AdministrativeAction, cleanup)
}

// Subscriptions returns the subscriptions of a client of this node, and whether it exists.
func (h *Host) Subscriptions(key mqtt.SessionKey) ([]mqtt.Subscription, bool) {
	c := h.broker.core.Registry.Get(key)
	if c == nil {
		return nil, false
	}
	info, ok := c.Info(true)
	list := make([]mqtt.Subscription, 0, len(info.Subscriptions))
	for _, s := range info.Subscriptions {
		list = append(list, s)
	}
	return list, ok
}

// RewrittenFilters returns the filters of the subscriptions that plugins have made from some filters of a client of this node, by
// the filter that it sent. The result is nil if there are none.
func (h *Host) RewrittenFilters(key mqtt.SessionKey, sent []string) (made map[string]string) {
	c := h.broker.core.Registry.Get(key)
	if c == nil {
		return nil
	}
	sent = slices.Sorted(slices.Values(sent))
	c.Lock()
	defer c.Unlock()
	if c.Session() == nil {
		return nil
	}
	for filter, r := range c.Session().Requests() {
		if _, wanted := slices.BinarySearch(sent, r.Topic); wanted && r.Topic != "" {
			if made == nil {
				made = map[string]string{}
			}
			made[r.Topic] = filter
		}
	}
	return made
}

// TopicDepth returns topic_max_depth.
func (h *Host) TopicDepth() int { return h.broker.core.Settings().Session.TopicMaxDepth }

// AboveLimit returns why a message exceeds max_payload_size, or the limits of its tenant on properties and retained messages, or "".
// The broker refuses such a message at each attempt.
func (h *Host) AboveLimit(m *mqtt.Message) string {
	if refusal := h.broker.core.Server.AboveLimit(m); refusal != nil {
		return refusal.Reason
	}
	return ""
}

// IsReservedTopic reports whether clients may not publish to a topic name: it begins with $, and no plugin has opened or diverted it.
func (h *Host) IsReservedTopic(mountpoint, name string) bool {
	return h.broker.core.Server.IsReservedTopic(&mqtt.Message{Mountpoint: mountpoint, Topic: name})
}

// TenantMessageSize returns the size of the largest PUBLISH of a tenant in bytes. It is 0 for other mountpoints, and without a memory_limit.
func (h *Host) TenantMessageSize(mountpoint string) int {
	if h.Tenants().Of(mountpoint) == nil {
		return 0
	}
	return int(h.broker.core.Server.TenantMessageSize(mountpoint))
}

// MaxMessageSize returns max_message_size in bytes, 0 for no limit.
func (h *Host) MaxMessageSize() int { return int(h.broker.core.Settings().Session.MaxMessageSize) }

// stateRecord returns the name of the record that has the state of a plugin.
func (h *Host) stateRecord() string { return store.PluginStatePrefix + h.plugin.Name() + "/" }

// LoadState returns what SaveState has stored, also before a restart, or nil. It may block for the disk.
func (h *Host) LoadState() ([]byte, error) { return h.LoadLegacyState(h.stateRecord()) }

// LoadLegacyState is like LoadState for a record of the store in which an earlier version has kept the plugin's state.
func (h *Host) LoadLegacyState(record string) (state []byte, err error) {
	err = h.broker.core.Store.Records(record, func(_ string, value []byte) bool {
		state = append([]byte(nil), value...)
		return false
	})
	return state, err
}

// SaveState replaces the plugin's state in the store of this node, and returns the result of the commit. The state
// should be small, and is restored from a backup. The caller must not change it afterwards.
func (h *Host) SaveState(state []byte) error {
	var batch store.Batch
	batch.PutRecord(h.stateRecord(), state)
	done := make(chan error, 1)
	batch.Submit(h.broker.core.Store, func(err error) { done <- err })
	return <-done
}

// Imported reports whether the store was created by lunemq import. Its subscriptions were then granted by another
// broker, and a plugin that has no state yet should Review them.
func (h *Host) Imported() (bool, error) { return datadir.Imported(h.broker.core.Store) }

// AfterLoad makes commands wait until the broker has restored all sessions.
func (h *Host) AfterLoad(list []admin.Command) []admin.Command { return h.broker.core.AfterLoad(list) }

// Config returns the active configuration; conf.Section returns the values of the plugin's settings. During Start
// and Reload it is the one that is being applied. The caller must not change the values.
func (h *Host) Config() *conf.Result { return h.broker.plugins.config.Load() }

// ActiveConfig is like Config, but returns a change only once all plugins have accepted it. A plugin that reads settings
// for each request uses it, so that it never acts on a change that is then refused.
func (h *Host) ActiveConfig() *conf.Result { return h.broker.Config() }

// Core returns the internals of the broker, for plugins that explain its decisions. They are not a stable API.
func (h *Host) Core() *core.Broker { return h.broker.core }

// Audit adds an action to the audit log, for a plugin that takes commands in another way than as admin commands.
// x.Command must not contain secrets.
func (h *Host) Audit(x web.Action) { h.broker.admin.Audit.Record(x) }

// AwaitAudit waits until a tenant is within its log quota. A plugin calls it before an action that it will Audit, because
// such lines are never omitted. It fails if ctx ends or the broker stops first.
func (h *Host) AwaitAudit(ctx context.Context, mountpoint string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.broker.ctx, cancel)()
	return h.broker.log.AwaitQuota(ctx, mountpoint)
}

// Spans takes the steps of traced messages, for all nodes that run on this machine.
func (h *Host) Spans() *span.Hub { return h.broker.core.Server.Spans }

// APIKeys returns the API keys, for a plugin that logs operators in.
func (h *Host) APIKeys() *admin.Keys { return h.broker.keys }
