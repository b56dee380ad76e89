package hook

import (
	"context"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Flavour defines how the answers of several plugins are combined.
type Flavour uint8

// Flavours of hooks, as at VerneMQ.
const (
	All       Flavour = iota // all plugins are called, answers are ignored
	AllTillOK                // in order until one decides
	Only                     // the first plugin that has it
)

// Point is one hook in the catalogue.
type Point struct {
	Name    string // VerneMQ's, without _m5
	V5      bool   // has a variant with the suffix _m5
	Flavour Flavour
	Doc     string
}

// Points is the catalogue, in the order of a connection's life.
var Points = []Point{
	{"on_auth", true, AllTillOK, "one step of enhanced authentication (5.0 only, on_auth_m5)"},
	{"auth_on_register", true, AllTillOK, "authenticate a connecting client"},
	{"on_register", true, All, "a client has connected"},
	{"auth_on_publish", true, AllTillOK, "authorize a publish, and optionally modify it"},
	{"on_publish", true, All, "a message was routed"},
	{"auth_on_subscribe", true, AllTillOK, "authorize a subscribe, and optionally modify it"},
	{"on_subscribe", true, All, "a client has subscribed"},
	{"on_unsubscribe", true, AllTillOK, "filters are about to be unsubscribed; cannot be vetoed"},
	{"on_topic_unsubscribed", false, All, "subscriptions were removed"},
	{"on_deliver", true, AllTillOK, "a message is about to be sent to a client; may be rewritten or dropped, and the hook may be called again for the same delivery"},
	{"on_sink", false, AllTillOK, "a sink with hook = on is about to send a message to its target; may be rewritten or skipped"},
	{"on_message_acked", false, All, "a subscriber has acknowledged a message of QoS 1 (PUBACK) or QoS 2 (PUBREC)"},
	{"on_offline_message", false, All, "a message was put into an offline queue"},
	{"on_client_wakeup", false, All, "a connection was attached to a session"},
	{"on_client_offline", false, All, "a client disconnected and its session is kept"},
	{"on_client_gone", false, All, "a client disconnected and its session was deleted"},
	{"on_session_expired", false, All, "an offline session expired and was removed"},
	{"on_message_drop", false, All, "a message was dropped, with the reason"},
	{"change_config", false, All, "configuration was changed at run time"},
}

// The interfaces a plugin may implement, one per point. Deciding ones may
// block until ctx ends; arguments must not be kept or changed.
type (
	// AuthOnRegister decides whether a client may connect.
	AuthOnRegister interface {
		AuthOnRegister(ctx context.Context, r *Register) (Verdict, *RegisterResult)
	}
	// AuthOnPublish decides whether a message may be published.
	AuthOnPublish interface {
		AuthOnPublish(ctx context.Context, p *Publish) (Verdict, *PublishResult)
	}
	// AuthOnSubscribe decides whether filters may be subscribed to: all together, or each on its own (see
	// SubscribeResult). It gets the filters on which no earlier plugin has decided.
	AuthOnSubscribe interface {
		AuthOnSubscribe(ctx context.Context, s *Subscribe) (Verdict, *SubscribeResult)
	}
	// OnAuth decides one step of enhanced authentication.
	OnAuth interface {
		OnAuth(ctx context.Context, a *Auth) (Verdict, *AuthResult)
	}
	// OnDeliver may rewrite a delivery; OK skips later plugins. Deny drops it, except a QoS 2 message that was in flight when the
	// broker was restarted. It is called for the deliveries of one client one at a time, in order. If it
	// blocks, only that client waits.
	OnDeliver interface {
		OnDeliver(ctx context.Context, d *Deliver) (Verdict, *DeliverResult)
	}
	// OnSink may rewrite a message that a sink is about to send. Deny skips the message. After Next, or with an
	// Outage, the sink keeps it. The hook may block, and may be called more than once for a message.
	OnSink interface {
		OnSink(ctx context.Context, s *Sink) (Verdict, *SinkResult)
	}
	// OnUnsubscribe may replace the filters to unsubscribe; Deny is ignored.
	OnUnsubscribe interface {
		OnUnsubscribe(ctx context.Context, u *Unsubscribe) (Verdict, []string)
	}
	// OnRegister observes a connection; props are those of CONNECT.
	OnRegister interface {
		OnRegister(c *Client, props *Properties)
	}
	// OnPublish observes a routed message, rewritten values included.
	OnPublish interface{ OnPublish(p *Publish) }
	// OnSubscribe observes granted subscriptions.
	OnSubscribe interface{ OnSubscribe(s *Subscribe) }
	// OnTopicUnsubscribed observes removed filters; nil = all of the session.
	OnTopicUnsubscribed interface {
		OnTopicUnsubscribed(key mqtt.SessionKey, filters []string)
	}
	// OnMessageAcked observes a delivery that its receiver has acknowledged. It is called for one client in the
	// order of the acknowledgements.
	OnMessageAcked interface{ OnMessageAcked(a *Ack) }
	// OnOfflineMessage observes a message put into an offline queue.
	OnOfflineMessage interface {
		OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message)
	}
	// OnClientWakeup observes a connection being attached to a session.
	OnClientWakeup interface{ OnClientWakeup(key mqtt.SessionKey) }
	// OnClientOffline observes a session that lost its connection and stays.
	OnClientOffline interface {
		OnClientOffline(key mqtt.SessionKey, d Disconnect)
	}
	// OnClientGone observes a session that ended with its connection.
	OnClientGone interface {
		OnClientGone(key mqtt.SessionKey, d Disconnect)
	}
	// OnSessionExpired observes a session removed after its expiry.
	OnSessionExpired interface{ OnSessionExpired(key mqtt.SessionKey) }
	// OnMessageDrop observes a drop.
	OnMessageDrop interface{ OnMessageDrop(d *Drop) }
	// OnConfigChange observes a run-time change of settings.
	OnConfigChange interface {
		OnConfigChange(changed map[string]string)
	}
)

// Plugin is a named set of hooks.
type Plugin struct {
	Name  string // "acl", "passwd", "lua", ...
	Hooks any    // implements any of the interfaces above
	// Has narrows Hooks to some points by their names; nil = all it implements.
	Has func(point string) bool
	// Blocks says which deciding hooks may wait (database, HTTP): the caller then calls the chain outside
	// its loop. nil = none. Has and Blocks are called when the chain is built. If their results change, the
	// chain must be rebuilt.
	Blocks func(point string) bool
	// Topics returns which messages a hook of MessagePoints is called for, by their topic names; nil, or a nil
	// result, = all. For other messages the plugin counts as having answered Next, so filters never permit
	// anything, and the broker routes them as if the plugin did not exist. Topics is called when the chain is
	// built. Its result must neither block nor keep the name; see topic.Filters.Matcher.
	Topics func(point string) func(topic string) bool
	// BlockingTopics is like Topics for the messages on which a hook that Blocks may wait; nil = Topics.
	BlockingTopics func(point string) func(topic string) bool
	// Large is the payload, in bytes, from which the hooks of a message may take
	// long and are called outside the loop too; 0 = none.
	Large int
	// ByTopic returns what AuthOnPublish decides on any message of a client to a topic. It neither
	// blocks nor keeps the topic name. known is false if that depends on the message, or if the
	// decision changes it. nil = it always does.
	ByTopic func(c *Client, topic string) (d Decision, known bool)
	// MayReceive reports whether a client may receive messages with a topic name. The broker calls it before it
	// queues a message, and again before it sends it, on listeners where the plugin authorizes. Other messages are
	// dropped as no_permission. It is called with the client's lock held, so it must neither block nor call the
	// broker. nil = the client receives whatever its subscriptions match.
	MayReceive func(c *Client, topic string) bool
	// Withholds returns Deny, with the rule, if a deny rule of MayReceive overlaps a topic filter as the client sent it. Such a
	// filter is refused if a hook has rewritten it without a grant, since the rule would not match the topic names that the
	// subscription receives. It must not block. nil = the plugin has no deny rules.
	Withholds func(c *Client, filter string) Verdict
	// Admit refuses a client with Deny, whoever authenticates it. The broker calls it for all clients except trusted
	// in-process ones, on all listeners: before authentication, after a plugin has accepted the client (with its final
	// names, and with Proven set), before CONNACK, at Host.RecheckAdmission, and when a will or delayed message
	// is due. It may be called with the client's lock
	// held, so it must neither block nor call the broker, and it must have no side effects. nil = all clients are admitted.
	Admit func(c *Client) Verdict
	// Rules is true for an ACL: AuthOnPublish and AuthOnSubscribe depend only on the client and the request without its payload,
	// and can be called like MayReceive. What they permit is checked again before a delivery, if the session was resumed or
	// Host.PermissionsChanged was called. What other plugins permit stands until it is revoked.
	Rules bool
	// Deleted reports whether the user behind a principal of this plugin has been deleted. Its wills and delayed messages are
	// then not published; see Deletion for its sessions. It must not block. nil = never.
	Deleted func(mqtt.Principal) bool
	// Adopts reports whether the plugin has taken over the password of a connected client from a plugin that is now off. Other clients
	// with a Verdict.Proof are then disconnected, because nothing could revoke their login. It is called like Admit. nil = never.
	Adopts func(c *Client) bool
	// Forget removes what the plugin has cached of its decisions about a client, before the client's subscriptions are authorized again on
	// request. It reports whether decisions remain that only a new login can replace. It must not block. nil = nothing is cached.
	Forget func(c *Client) (needsLogin bool)
	// RulesOfLogins reports whether the plugin may permit subscriptions by rules that it has only while the client is connected. It
	// must not block. nil = never.
	RulesOfLogins func() bool
	// Unbound is true if no login of the plugin has Login.Bound, so that it need not be asked on the listener of a tenant.
	Unbound bool
	// AllowsReceive reports whether a rule of the plugin lets a client receive a topic name, even if MayReceive of a
	// later plugin refuses it. It is called like MayReceive. nil = it has no such rules.
	AllowsReceive func(c *Client, topic string) bool
	// MayUnsubscribe reports whether a client may end a subscription, on listeners where the plugin authorizes. It
	// must not block. nil = it may.
	MayUnsubscribe func(c *Client, filter string) bool
	// Services handle the messages that clients publish to topic names below ControlPrefix.
	Services map[string]Service
	// Protects reports whether a client's user name must be authenticated even with check_usernames = off. It must not
	// block. nil = no name must.
	Protects func(c *Client) bool
	// NoUsers reports whether AuthOnRegister knows no user of a mountpoint at present, and so can check no
	// user name. Called for each client that connects with one; nil = it can.
	NoUsers func(mountpoint string) bool
	// PermitsAll reports whether the plugin permits every client to publish and subscribe to all topics,
	// so that later plugins are never asked. The broker warns about those. nil = it does not.
	PermitsAll func() bool
	// OwnTopics is true if the plugin decides only about topics of its own, so that this warning is not for it.
	OwnTopics bool
	// ReportLost has OnClientOffline and OnClientGone called after a crash or failover, too, for each connection that the node
	// had; see Disconnect.Stale. Each CONNECT then waits for a commit.
	ReportLost bool
	// ChangeRefused is called when a request is refused that the plugin has changed and passed on. It must not block. It
	// may be nil.
	ChangeRefused func(point string)
	// Prepares is true for a plugin that changes requests and never grants them. So that no grant skips it, it is asked before all
	// others, also on listeners whose authz_plugins omit it. Its OnUnsubscribe is asked after all others, even if one has accepted.
	Prepares bool
	// Late has further hooks of the plugin, which are asked where a plugin of its name without a priority would be. Its Hooks
	// must be of another type. nil = none.
	Late *Plugin
	// DryRun returns hooks that answer as Hooks would, but have no side effects and contact no external
	// service. Their answers may depend on earlier calls. nil means that Hooks itself has these properties.
	DryRun func() any
	// Stats returns the metrics that count the calls of a point; nil = they are not counted.
	Stats func(point string) *metric.HookRow
}

// has reports whether the plugin takes part at a point.
func (p *Plugin) has(point string) bool { return p.Has == nil || p.Has(point) }

// Points returns the names of the plugin's hooks, in the order of the
// catalogue.
func (p *Plugin) Points() (names []string) {
	for _, n := range Of(p.Hooks) {
		if p.has(n) {
			names = append(names, n)
		}
	}
	return names
}
