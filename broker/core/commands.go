package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/alarms"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Commands returns the commands of the broker and its parts.
func (b *Broker) Commands() []admin.Command {
	node := b.Config().NodeName.String()
	all := append(registry.Commands(b.Registry, node), router.Commands(b.Router, node, b.Store, b.Tenants)...)
	all = append(all, query.Command(append(registry.Sources(b.Registry, node), router.Source(b.Router, node))))
	all = append(all, b.subscriptionCommands(b)...)
	all = b.start.afterStart(all)
	all = append(all, b.nodeCommands()...)
	all = append(all, b.spoolCommands()...)
	all = append(append(all, admin.MetricsCommands(b.Catalogue, time.Now)...), b.history.Command(time.Now), b.history.SeriesCommand(time.Now))
	all = append(all, alarms.Commands(b.Alarms, b.alarmNames, alarms.Program(b.Config().Admin.Socket))...)
	all = append(all, admin.KeyCommands(b.Keys, time.Now)...)
	all = append(all, b.Listeners.listenerCommands()...)
	all = append(all, b.Listeners.tlsCommands()...)
	all = append(all, trace.Commands(&b.Server.Trace)...)
	all = append(all, b.Server.Journal.Command())
	return append(all, b.pluginShow())
}

// AfterLoad makes commands wait until Load has restored all sessions.
func (b *Broker) AfterLoad(list []admin.Command) []admin.Command { return b.start.afterStart(list) }

// pluginShow returns the command plugin show.
func (b *Broker) pluginShow() admin.Command {
	columns := []string{"Plugin", "Type", "Hook(s)", "M:F/A"}
	return admin.Command{
		Path: "plugin show", Doc: "Show the plugins in the order they are called, with their hooks",
		Flags: []admin.Flag{
			{Name: "plugin", Kind: admin.FlagValue, Doc: "only this plugin"},
			{Name: "hook", Kind: admin.FlagValue, Doc: "only this hook and the plugins that implement it"},
			{Name: "internal", Kind: admin.FlagBool, Doc: "accepted for compatibility; there are no internal plugins"},
		},
		Columns: columns,
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			only, _ := c.Flag("plugin")
			point, _ := c.Flag("hook")
			t := admin.Table{Columns: columns}
			for _, p := range b.chain.Load().Plugins() {
				hooks := slices.DeleteFunc(p.Points(),
					func(h string) bool { return point != "" && h != point && h+"_m5" != point })
				if only != "" && only != p.Name && only != verneName(p.Name) || point != "" && len(hooks) == 0 {
					continue
				}
				name := p.Name
				if b.Config().Admin.Plugins == "vernemq" {
					name = verneName(name)
				}
				t.Rows = append(t.Rows, []any{name, "application", admin.Lines(hooks), ""})
			}
			return t, nil
		},
	}
}

// verneName returns VerneMQ's name of a plugin. Plugins that VerneMQ does not have keep their
// names.
func verneName(plugin string) string {
	switch plugin {
	case "lua":
		return "vmq_diversity"
	case "acl", "passwd", "webhooks", "bridge":
		return "vmq_" + plugin
	}
	return plugin
}

var (
	nodeColumns      = []string{"node", "status", "version", "started", "connections", "sessions", "problems"}
	statisticColumns = []string{"Status", "Value"}
)

// nodeCommands returns the commands about the node. VerneMQ's commands about its own replication
// only name their replacements.
func (b *Broker) nodeCommands() []admin.Command {
	const digest = "nodes synchronize automatically; cluster show lists them, and nodes that are in sync have the same cluster_table_hash"
	name := b.Config().NodeName.String()
	return []admin.Command{
		{
			Path: "node show", Doc: "Show whether each node is ready, and its problems", Columns: nodeColumns, Scope: admin.ScopeAll,
			Run: func(context.Context, *admin.Call) (admin.Result, error) { return b.nodeShow(name), nil },
		},
		{
			Path: "node status", Doc: "Show statistics of the node: clients, messages, subscriptions", Columns: statisticColumns, Statistics: true, Scope: admin.ScopeSelected,
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				t := admin.Table{Columns: statisticColumns}
				for _, f := range b.Statistics() {
					t.Rows = append(t.Rows, []any{f.Name, f.Value})
				}
				return t, nil
			},
		},
		{
			Path: "node stop", Doc: "Disconnect all clients and stop accepting connections\n\n" +
				"Sessions, the store and the admin interface stay available. Use node start to accept\n" +
				"connections again. To stop the process, use systemctl stop lunemq or SIGTERM.", Changes: true,
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				b.mu.Lock()
				defer b.mu.Unlock()
				for _, d := range b.Listeners.all {
					if d.web == nil {
						d.listener.Pause()
					}
				}
				b.Listeners.stateChange()
				for _, d := range b.Listeners.all {
					if d.web == nil {
						b.Listeners.endConnections(d.name)
					}
				}
				return admin.Done, nil
			},
		},
		{
			Path: "node start", Doc: "Accept connections again after node stop", Changes: true,
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				b.mu.Lock()
				defer b.mu.Unlock()
				defer b.Listeners.stateChange()
				var bad []error
				for _, d := range b.Listeners.all {
					if d.web == nil {
						bad = append(bad, d.listener.Resume())
					}
				}
				return admin.Done, errors.Join(bad...)
			},
		},
		{Path: "node upgrade", Removed: "hot code upgrades are not supported; install the new package and restart: the new process inherits the listening sockets, so no connection is refused"},
		{Path: "node history", Removed: digest},
		{Path: "node swc_sync_status", Removed: digest},
		{Path: "node flag_as_init_synced", Removed: digest},
	}
}

// Statistic is one line of node status, and one member of /status.json.
type Statistic struct {
	Name  string
	Value any // an int64, or text
}

// Statistics returns the statistics of the node, with VerneMQ's names and in its order.
func (b *Broker) Statistics() []Statistic {
	now := b.Catalogue.Snapshot(time.Now())
	online := b.Server.Connected.Load()
	list := []Statistic{{"num_online", online}, {"num_offline", max(0, int64(b.Registry.Len())-online)}}
	for _, f := range [...]struct{ name, metric string }{
		{"msg_in", "mqtt_publish_received"}, {"msg_out", "mqtt_publish_sent"},
		{"queue_in", "queue_message_in"}, {"queue_out", "queue_message_out"}, {"queue_drop", "queue_message_drop"}, {"queue_unhandled", "queue_message_unhandled"},
		{"num_subscriptions", "router_subscriptions"}, {"num_retained", "retain_messages"},
		{"matches_local", "router_matches_local"}, {"matches_remote", "router_matches_remote"},
	} {
		list = append(list, Statistic{f.name, now.Get(f.metric).Value})
	}
	return append(list, Statistic{"version", b.Version})
}

func (b *Broker) nodeShow(name string) admin.Table {
	status := "running"
	problems := append(b.Ready(), b.Listeners.Down()...)
	if len(problems) > 0 {
		status = "not ready"
	}
	return admin.Table{Columns: nodeColumns, Failed: len(problems) > 0, Rows: [][]any{{
		name, status, b.Version, b.started.Truncate(time.Second), b.Server.Connected.Load(), b.Registry.Len(),
		strings.Join(problems, "; "),
	}}}
}

// subscriptionCommands returns the commands that change a client's subscriptions. host has the plugins: it is b, unless b has
// failed over to it.
func (b *Broker) subscriptionCommands(host *Broker) []admin.Command {
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint of the client (default: none)"}
	id := admin.Arg{Name: "client-id", Doc: "client identifier", Required: true}
	return []admin.Command{
		{
			Path: "session subscribe", Confine: admin.ConfineFlag("mountpoint"), Changes: true, Scope: admin.ScopeAny,
			Doc:  "Subscribe a client to a topic filter\n\nThe session may be offline, and on any node. The client's own permissions and limits apply.\nThe client is not notified.",
			Args: []admin.Arg{id, {Name: "topic", Doc: "topic filter, with $share/NAME/ for a shared subscription", Required: true}},
			Flags: []admin.Flag{mountpoint,
				{Name: "qos", Kind: admin.FlagValue, Doc: "maximum QoS: 0, 1 or 2 (default: 1)"},
				{Name: "rh", Kind: admin.FlagValue, Doc: "send retained messages: 0 = yes, 1 = only for a new subscription, 2 = no (default: 0)"},
				{Name: "rap", Kind: admin.FlagBool, Doc: "keep the retain flag of live messages"},
				{Name: "nl", Kind: admin.FlagBool, Doc: "do not deliver the client's own messages"}},
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return b.subscribeSession(ctx, host, c)
			},
		},
		{
			Path: "session unsubscribe", Confine: admin.ConfineFlag("mountpoint"), Changes: true, Scope: admin.ScopeAny,
			Doc:  "Remove a subscription of a client\n\nThe client is not notified. It may subscribe again.",
			Args: []admin.Arg{id, {Name: "topic", Doc: "topic filter as the client sent it, with $share/NAME/", Required: true}},
			Flags: []admin.Flag{mountpoint,
				{Name: "plugin", Short: "p", Kind: admin.FlagBool, Doc: "notify plugins as well (on_topic_unsubscribed)"}},
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				key, sent := keyOf(c), c.Arg("topic")
				had, err := b.resubscribe(b.Registry.Get(key), nil, sent, nil)
				if err != nil {
					return nil, err
				}
				if !had {
					return nil, fmt.Errorf("%w: %s has no subscription to %s", admin.ErrNotFound, key.ClientID, sent)
				}
				if c.Bool("plugin", false) {
					host.Chain().OnTopicUnsubscribed(key, []string{sent})
				}
				return admin.Done, nil
			},
		},
		{
			Path: "session reauthorize", Changes: true, Scope: admin.ScopeAny, Everywhere: true,
			Doc: "Authorize all subscriptions of a client again\n\nSubscriptions that the plugins now refuse are removed, and their modifications are applied. " +
				"A client with rules in auth_cache is disconnected, and checked when it returns. If a hook does not answer, the command fails and the client's messages are held back.",
			Args:  []admin.Arg{{Name: "username", Doc: "user name to authorize the subscriptions for", Required: true}, id},
			Flags: []admin.Flag{mountpoint},
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return b.reauthorizeSession(ctx, host, c.Arg("username"), keyOf(c))
			},
		},
	}
}

// subscribeSession implements session subscribe.
func (b *Broker) subscribeSession(ctx context.Context, host *Broker, c *admin.Call) (admin.Result, error) {
	qos, badQoS := c.Int("qos", 1, 0)
	rh, badHandling := c.Int("rh", 0, 0)
	if badQoS != nil || badHandling != nil || max(qos, rh) > 2 {
		return nil, fmt.Errorf("%w: --qos and --rh must be 0, 1 or 2", admin.ErrUsage)
	}
	key := keyOf(c)
	cl, info, found := b.Registry.Get(key), registry.Info{}, false
	if cl != nil {
		info, found = cl.Info(true)
	}
	if !found {
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, key.ClientID)
	}
	if host.Server.IsReserved(key) {
		return nil, fmt.Errorf("%w: the session of %s belongs to the broker", admin.ErrUsage, key.ClientID)
	}
	return admin.Done, b.Server.Subscribe(ctx, cl, identity(&info, info.Username), hook.Topic{Filter: c.Arg("topic"),
		Subscription: mqtt.Subscription{QoS: mqtt.QoS(qos), RetainHandling: mqtt.RetainHandling(rh),
			RetainAsPublished: c.Bool("rap", false), NoLocal: c.Bool("nl", false)}})
}

// keyOf returns the session key that a call names.
func keyOf(c *admin.Call) mqtt.SessionKey {
	mountpoint, _ := c.Flag("mountpoint")
	return mqtt.SessionKey{Mountpoint: mountpoint, ClientID: c.Arg("client-id")}
}
