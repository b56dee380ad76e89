package hook

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Chain is an ordered list of plugins, compiled into one list per hook. Immutable and safe for
// concurrent use. A nil Chain has no plugin.
type Chain struct {
	plugins []Plugin
	auth    []Plugin // for AuthOnRegister and OnAuth
	authz   []Plugin // for AuthOnPublish and AuthOnSubscribe
	onPanic func(plugin, point string, v any)

	onAuth          []entry[OnAuth]
	authOnRegister  []entry[AuthOnRegister]
	authOnPublish   []entry[AuthOnPublish]
	authOnSubscribe []entry[AuthOnSubscribe]
	onDeliver       []entry[OnDeliver]
	onSink          []entry[OnSink]
	onUnsubscribe   []entry[OnUnsubscribe]
	lastUnsubscribe []entry[OnUnsubscribe] // see Plugin.Prepares
	register        []entry[OnRegister]
	publish         []entry[OnPublish]
	subscribe       []entry[OnSubscribe]
	unsubscribed    []entry[OnTopicUnsubscribed]
	offlineMessage  []entry[OnOfflineMessage]
	wakeup          []entry[OnClientWakeup]
	offline         []entry[OnClientOffline]
	gone            []entry[OnClientGone]
	lostOffline     []entry[OnClientOffline] // of plugins with ReportLost
	lostGone        []entry[OnClientGone]
	expired         []entry[OnSessionExpired]
	acked           []entry[OnMessageAcked]
	drop            []entry[OnMessageDrop]
	config          []entry[OnConfigChange]
	mayReceive      []func(*Client, string) bool   // see Plugin.MayReceive
	admit           []entry[func(*Client) Verdict] // see Plugin.Admit

	blocks                  map[string]bool // points whose chain may wait
	slowPublish             slowMessages
	slowDeliver             slowMessages
	slowAck                 slowMessages
	authListed, authzListed bool // by the listener
	authShared              bool // see Selection.Shared
}

// entry is one hook of one plugin.
type entry[T any] struct {
	hook     T
	plugin   string
	stats    *metric.HookRow                        // nil = its calls are not counted
	sampled  bool                                   // not each call is timed
	byTopic  func(*Client, string) (Decision, bool) // see Plugin.ByTopic
	topics   func(string) bool                      // see Plugin.Topics; nil = all
	noUsers  func(mountpoint string) bool           // see Plugin.NoUsers
	rules    bool                                   // see Plugin.Rules
	unbound  bool                                   // see Plugin.Unbound
	prepares bool                                   // see Plugin.Prepares

	changeRefused func(string) // see Plugin.ChangeRefused
	rewriter      *rewriter    // nil = its changes cannot make a later hook block
}

// NewChain compiles plugins in their order. A panic of a plugin counts as a refusal, and is passed
// to onPanic unless that is nil.
func NewChain(plugins []Plugin, onPanic func(plugin, point string, v any)) *Chain {
	return build(plugins, plugins, plugins, onPanic)
}

// Selection names the plugins of a listener, in their order. A nil list stands for all plugins.
type Selection struct {
	Auth  []string // asked by AuthOnRegister and OnAuth
	Authz []string // asked by AuthOnPublish and AuthOnSubscribe
	// Shared makes the listener of a tenant admit all users of the plugins in Auth, and not only those with Login.Bound.
	Shared bool
}

// Restrict returns the chain of a listener. A name that is unknown or occurs twice is an error.
func (c *Chain) Restrict(s Selection) (*Chain, error) {
	a, err := pick(c.Plugins(), "auth_plugins", s.Auth)
	if err != nil {
		return nil, err
	}
	z, err := pick(c.Plugins(), "authz_plugins", s.Authz)
	if err != nil {
		return nil, err
	}
	var onPanic func(plugin, point string, v any)
	if c != nil {
		onPanic = c.onPanic
	}
	r := build(c.Plugins(), a, z, onPanic)
	r.authListed, r.authzListed, r.authShared = s.Auth != nil, s.Authz != nil, s.Auth != nil && s.Shared
	return r, nil
}

// pick returns the named plugins, or all if names is nil. key names the setting in errors.
func pick(all []Plugin, key string, names []string) ([]Plugin, error) {
	if names == nil {
		return all, nil
	}
	out := []Plugin{}
	for i, n := range names {
		if slices.Contains(names[:i], n) {
			return nil, fmt.Errorf("hook: %s lists %q twice", key, n)
		}
		named := slices.DeleteFunc(slices.Clone(all), func(p Plugin) bool { return p.Name != n }) // two with Plugin.Late
		if len(named) == 0 {
			return nil, fmt.Errorf("hook: %s lists %q, which is not an enabled plugin", key, n)
		}
		out = append(out, named...)
	}
	return out, nil
}

// Plugins returns the plugins in order; not to be changed.
func (c *Chain) Plugins() []Plugin {
	if c == nil {
		return nil
	}
	return c.plugins
}

// preparedBy returns a new list with the plugins of all that have Plugin.Prepares, and then the other ones of list.
func preparedBy(all, list []Plugin) []Plugin {
	return append(slices.DeleteFunc(slices.Clone(all), func(p Plugin) bool { return !p.Prepares }),
		slices.DeleteFunc(slices.Clone(list), func(p Plugin) bool { return p.Prepares })...)
}

func build(all, auth, authz []Plugin, onPanic func(plugin, point string, v any)) *Chain {
	all, authz = preparedBy(all, all), preparedBy(all, authz)
	c := &Chain{plugins: all, auth: auth, authz: authz, onPanic: onPanic, blocks: map[string]bool{}}
	for _, p := range auth {
		add(c, &c.authOnRegister, "auth_on_register", p)
		add(c, &c.onAuth, "on_auth", p)
	}
	for i, p := range authz {
		add(c, &c.authOnPublish, "auth_on_publish", p)
		add(c, &c.authOnSubscribe, "auth_on_subscribe", p)
		if p.MayReceive != nil {
			c.mayReceive = append(c.mayReceive, receiveFilter(p.MayReceive, authz[:i]))
		}
	}
	for _, p := range all {
		if p.Admit != nil {
			c.admit = append(c.admit, entry[func(*Client) Verdict]{hook: p.Admit, plugin: p.Name})
		}
		add(c, &c.onDeliver, "on_deliver", p)
		add(c, &c.onSink, "on_sink", p)
		if p.Prepares {
			add(c, &c.lastUnsubscribe, "on_unsubscribe", p)
		} else {
			add(c, &c.onUnsubscribe, "on_unsubscribe", p)
		}
		add(c, &c.register, "on_register", p)
		add(c, &c.publish, "on_publish", p)
		add(c, &c.subscribe, "on_subscribe", p)
		add(c, &c.unsubscribed, "on_topic_unsubscribed", p)
		add(c, &c.offlineMessage, "on_offline_message", p)
		add(c, &c.wakeup, "on_client_wakeup", p)
		add(c, &c.offline, "on_client_offline", p)
		add(c, &c.gone, "on_client_gone", p)
		if p.ReportLost {
			add(c, &c.lostOffline, "on_client_offline", p)
			add(c, &c.lostGone, "on_client_gone", p)
		}
		add(c, &c.expired, "on_session_expired", p)
		add(c, &c.acked, "on_message_acked", p)
		add(c, &c.drop, "on_message_drop", p)
		add(c, &c.config, "change_config", p)
	}
	// The observing hooks of a message are called where it is routed.
	c.slowPublish, c.slowDeliver, c.slowAck = noSlowMessages(), noSlowMessages(), noSlowMessages()
	c.slowPublish.add("auth_on_publish", true, authz)
	c.slowPublish.add("on_publish", false, all)
	c.slowPublish.add("on_offline_message", false, all)
	c.slowDeliver.add("on_deliver", true, all)
	c.slowAck.add("on_message_acked", false, all)
	watchRewrites(&c.slowPublish, c.authOnPublish)
	watchRewrites(&c.slowDeliver, c.onDeliver)
	return c
}

// add appends p to list if it has the hook T.
func add[T any](c *Chain, list *[]entry[T], point string, p Plugin) {
	h, has := p.Hooks.(T)
	if !has || !p.has(point) {
		return
	}
	e := entry[T]{hook: h, plugin: p.Name, sampled: perMessage[point], byTopic: p.ByTopic, topics: p.topics(point), noUsers: p.NoUsers,
		changeRefused: p.ChangeRefused, rules: p.Rules, unbound: p.Unbound, prepares: p.Prepares}
	if p.Stats != nil {
		e.stats = p.Stats(point)
	}
	*list = append(*list, e)
	if p.Blocks != nil && p.Blocks(point) {
		c.blocks[point] = true
	}
}

// BlocksRegister reports whether AuthOnRegister or OnAuth may wait.
func (c *Chain) BlocksRegister() bool {
	return c != nil && (c.blocks["auth_on_register"] || c.blocks["on_auth"])
}

// Protects reports whether Plugin.Protects of a plugin that authenticates reports true.
func (c *Chain) Protects(client *Client) bool {
	if c != nil {
		for i := range c.auth {
			if protects := c.auth[i].Protects; protects != nil && protects(client) {
				return true
			}
		}
	}
	return false
}

// ChecksUsers reports whether AuthOnRegister can check the user names of a mountpoint at present.
func (c *Chain) ChecksUsers(mountpoint string) bool {
	return c != nil && slices.ContainsFunc(c.authOnRegister,
		func(e entry[AuthOnRegister]) bool { return e.noUsers == nil || !e.noUsers(mountpoint) })
}

// BlocksPublish reports whether AuthOnPublish may block for a message with a topic name and a payload
// of that many bytes.
func (c *Chain) BlocksPublish(topic string, payload int) bool {
	return c != nil && c.slowPublish.has(topic, payload)
}

// BlocksSubscribe reports whether AuthOnSubscribe may block.
func (c *Chain) BlocksSubscribe() bool { return c != nil && c.blocks["auth_on_subscribe"] }

// BlocksUnsubscribe reports whether OnUnsubscribe may block.
func (c *Chain) BlocksUnsubscribe() bool { return c != nil && c.blocks["on_unsubscribe"] }

// BlocksDeliver reports whether OnDeliver may block for a message with a topic name and a payload of
// that many bytes.
func (c *Chain) BlocksDeliver(topic string, payload int) bool {
	return c != nil && c.slowDeliver.has(topic, payload)
}

// BlocksAck reports whether OnMessageAcked may take long for a message with a topic name and a payload of
// that many bytes.
func (c *Chain) BlocksAck(topic string, payload int) bool {
	return c != nil && c.slowAck.has(topic, payload)
}

// guard turns a panic or an invalid decision of a hook into a refusal.
func (c *Chain) guard(plugin, point string, v *Verdict) {
	if r := recover(); r != nil {
		*v = Verdict{Decision: Deny, Reason: fmt.Sprintf("plugin %s panicked in %s: %v", plugin, point, r), Outage: PluginOutage, failed: true}
		if c.onPanic != nil {
			c.onPanic(plugin, point, r)
		}
		return
	}
	if v.Decision > Deny {
		reason := fmt.Sprintf("plugin %s returned the invalid decision %d in %s", plugin, v.Decision, point)
		*v = Verdict{Decision: Deny, Reason: reason, Outage: PluginOutage, failed: true}
	}
}

// callHook calls one hook of one plugin, whose call is counted and recorded. record may be nil.
func callHook[T, Q, R any](ctx context.Context, c *Chain, e *entry[T], point string, record Recorder,
	call func(T, context.Context, Q) (Verdict, R), q Q) (v Verdict, res R) {
	defer e.end(e.begin(), &v)
	if record != nil {
		defer record.end(time.Now(), point, e.plugin, &v)
	}
	defer c.guard(e.plugin, point, &v)
	return call(e.hook, ctx, q)
}

// callChanging is callHook for a hook that may change the request and pass it on.
func callChanging[T any, Q Request[Q, R], R any](ctx context.Context, c *Chain, e *entry[T], point string,
	call func(T, context.Context, Q) (Verdict, R), q Q) (Verdict, R) {
	return callHook(ctx, c, e, point, q.recorder(), func(h T, ctx context.Context, q Q) (Verdict, R) {
		v, res := call(h, ctx, q)
		return review(q, v, res)
	}, q)
}

// Admit returns the first refusal of a Plugin.Admit, with the name of the plugin before its reason, or Accept. It also refuses a client that
// is Orphaned.
func (c *Chain) Admit(client *Client) Verdict {
	if c.Orphaned(client) {
		return Verdict{Decision: Deny, Code: mqtt.NotAuthorized, Reason: "the plugin that checked its password is off, and no other has that password"}
	}
	if c != nil {
		for i := range c.admit {
			if v := c.callAdmit(&c.admit[i], client); v.Decision == Deny {
				v.Reason = c.admit[i].plugin + ": " + v.Reason
				return v
			}
		}
	}
	return Accept
}

// Orphaned reports whether the plugin that could revoke the login of a client is off, see Plugin.Adopts.
func (c *Chain) Orphaned(client *Client) bool {
	if client.Proof == 0 || client.Principal.Username() == "" {
		return false
	}
	source, _, _ := strings.Cut(client.Principal.Identity().Source, ".")
	for i := range c.Plugins() {
		if c.plugins[i].Name == source {
			return false
		}
	}
	return !slices.ContainsFunc(c.Plugins(), func(p Plugin) bool { return p.Adopts != nil && p.Adopts(client) })
}

// Forget calls Plugin.Forget of all plugins, and reports whether one needs a new login.
func (c *Chain) Forget(client *Client) (needsLogin bool) {
	for _, p := range c.Plugins() {
		if p.Forget != nil && p.Forget(client) {
			needsLogin = true
		}
	}
	return needsLogin
}

// HasRulesOfLogins reports whether Plugin.RulesOfLogins is true for any plugin.
func (c *Chain) HasRulesOfLogins() bool {
	return slices.ContainsFunc(c.Plugins(), func(p Plugin) bool { return p.RulesOfLogins != nil && p.RulesOfLogins() })
}

func (c *Chain) callAdmit(e *entry[func(*Client) Verdict], client *Client) (v Verdict) {
	defer c.guard(e.plugin, "admit", &v)
	return e.hook(client)
}

// AuthOnRegister decides whether a client may connect. Without a permission it is refused.
func (c *Chain) AuthOnRegister(ctx context.Context, r *Register) (final Verdict, _ *RegisterResult) {
	if c == nil {
		return noPlugin, nil
	}
	var changed changers
	defer func() {
		if final.Decision != OK {
			changed.refused("auth_on_register", &final)
			for _, f := range r.beforeRefusal {
				f()
			}
		}
		r.beforeRefusal = nil
	}()
	var last passed
	var foreign string // the plugin that would have accepted the client outside a tenant
	r.onlyBound = r.Tenant && !c.authShared
	answers := NewAnswers(r)
	for i := range c.authOnRegister {
		e := &c.authOnRegister[i]
		r.login = (Login{})
		if r.onlyBound && e.unbound { // it must not see the passwords of a tenant
			if e.noUsers == nil || !e.noUsers(r.Client.Key.Mountpoint) {
				last.note(e.plugin, new(foreignSource(r, e.plugin)))
			}
			continue
		}
		v, res := callChanging(ctx, c, e, "auth_on_register", AuthOnRegister.AuthOnRegister, answers.Request())
		if v.Decision == OK && !r.Honors(res) {
			v, res, foreign = Verdict{}, nil, e.plugin
		}
		answers.keep(&v, res)
		changed = changed.with(e.changeRefused, &v)
		switch v.Decision {
		case OK:
			r.login.Source = cmp.Or(r.login.Source, e.plugin)
			r.login.Bound = c.authShared || !e.unbound && r.bound(res)
			return v, answers.changes
		case Deny:
			return v, res
		}
		last.note(e.plugin, &v)
	}
	if foreign != "" {
		last.note(foreign, new(foreignSource(r, foreign)))
	}
	return last.undecided(len(c.authOnRegister), c.authListed), nil
}

// AuthOnPublish decides whether a message may be published. Without a permission it is refused. The result has the
// changes of all plugins.
//
// It is not inlined, because in another package its Answers would move to the heap. Only a build with a profile would do that.
//
//go:noinline
func (c *Chain) AuthOnPublish(ctx context.Context, q *Publish) (Verdict, *PublishResult) {
	if c == nil {
		return noPlugin, nil
	}
	var last passed
	answers, changed := NewAnswers(q), make(changers, 0, 2)
	for i := range c.authOnPublish {
		e := &c.authOnPublish[i]
		if answers.stale && !(e.rules && *answers.changes == PublishResult{Payload: answers.changes.Payload}) { // an ACL needs no copy for the payload
			q = answers.Request()
		}
		if e.topics != nil && !e.topics(q.Message.Topic) {
			q.Record.skipped("auth_on_publish", e.plugin)
			continue
		}
		v, res := c.askPublish(ctx, i, q)
		if res != nil {
			answers.keep(&v, res)
			changed = changed.with(e.changeRefused, &v)
		}
		switch v.Decision {
		case OK:
			v.ByRules = e.rules
			return v, answers.changes
		case Deny:
			changed.refused("auth_on_publish", &v)
			return v, res
		}
		last.note(e.plugin, &v)
	}
	v := last.undecided(len(c.authOnPublish), c.authzListed)
	if q.Again {
		v.Outage = last.outage // the failed plugin might have permitted it
	}
	changed.refused("auth_on_publish", &v)
	return v, nil
}

// askPublish calls the i-th plugin, and counts the call in q.Counts if that is set.
func (c *Chain) askPublish(ctx context.Context, i int, q *Publish) (v Verdict, res *PublishResult) {
	e := &c.authOnPublish[i]
	if q.Counts == nil {
		began := e.begin()
		v, res = c.callPublish(ctx, e, q)
		e.end(began, &v)
		return v, res
	}
	n := q.Counts.of(c, i)
	if n.next == 0 && e.stats != nil {
		n.next = sampleInterval
		began := time.Now()
		v, res = c.callPublish(ctx, e, q)
		e.stats.Latency.Observe(time.Since(began))
	} else {
		v, res = c.callPublish(ctx, e, q)
	}
	n.next--
	n.calls++
	if v.failed {
		n.by[failed]++
	} else {
		n.by[v.Decision]++
	}
	return v, res
}

func (c *Chain) callPublish(ctx context.Context, e *entry[AuthOnPublish], q *Publish) (v Verdict, res *PublishResult) {
	if q.Record != nil {
		defer q.Record.end(time.Now(), "auth_on_publish", e.plugin, &v)
	}
	defer c.guard(e.plugin, "auth_on_publish", &v)
	if e.rewriter != nil {
		q.rewriter = e.rewriter
	}
	if v, res = e.hook.AuthOnPublish(ctx, q); res != nil {
		return review(q, v, res)
	}
	return v, nil
}

// OnAuth asks for one step of enhanced authentication. A method that no plugin
// knows is refused with BadAuthenticationMethod.
//
// Spec: MQTT 5.0 §4.12 [MQTT-4.12.0-1].
func (c *Chain) OnAuth(ctx context.Context, a *Auth) (Verdict, *AuthResult) {
	var asked []entry[OnAuth]
	if c != nil {
		asked = c.onAuth
	}
	for i := range asked {
		if v, res := callHook(ctx, c, &asked[i], "on_auth", a.Record, OnAuth.OnAuth, a); v.Decision != Next {
			return v, res
		}
	}
	v := new(passed).undecided(len(asked), c != nil && c.authListed)
	v.Code = mqtt.BadAuthenticationMethod
	return v, nil
}

// OnDeliver decides whether and how a message is delivered. Unless a plugin refuses it, it is delivered with the changes
// of all plugins up to the first that accepts it.
func (c *Chain) OnDeliver(ctx context.Context, d *Deliver) (Verdict, *DeliverResult) {
	if c == nil {
		return Accept, nil
	}
	answers := NewAnswers(d)
	for i := range c.onDeliver {
		e, d := &c.onDeliver[i], answers.Request()
		if e.topics != nil && !e.topics(d.Message.Topic) {
			d.Record.skipped("on_deliver", e.plugin)
			continue
		}
		if e.rewriter != nil {
			d.rewriter = e.rewriter
		}
		v, res := callChanging(ctx, c, e, "on_deliver", OnDeliver.OnDeliver, d)
		answers.keep(&v, res)
		switch v.Decision {
		case OK:
			return v, answers.changes
		case Deny:
			return v, res
		}
	}
	return Verdict{Decision: OK, File: answers.file, Line: answers.line}, answers.changes
}

// OnSink decides whether and how a sink sends a message. It stops at a plugin that fails, even if that one passes the
// question on. The decision is Next if no plugin has answered.
func (c *Chain) OnSink(ctx context.Context, s *Sink) (Verdict, *SinkResult) {
	if c != nil {
		for i := range c.onSink {
			if v, res := callHook(ctx, c, &c.onSink[i], "on_sink", nil, OnSink.OnSink, s); v.Decision != Next || v.Outage != 0 {
				return v, res
			}
		}
	}
	return Verdict{}, nil
}

// OnUnsubscribe returns the filters of u with the changes of all plugins up to the first that accepts them, and of those with
// Plugin.Prepares.
func (c *Chain) OnUnsubscribe(ctx context.Context, u *Unsubscribe) []string {
	if c == nil {
		return u.Filters
	}
	answers := NewAnswers(u)
	for i := range c.onUnsubscribe {
		v, filters := callChanging(ctx, c, &c.onUnsubscribe[i], "on_unsubscribe", OnUnsubscribe.OnUnsubscribe, answers.Request())
		if v.Decision == Deny && v.composed { // the refusal is ignored, but not the changes of earlier scripts
			v.Decision = Next
		}
		answers.keep(&v, filters)
		if v.Decision == OK {
			break
		}
	}
	for i := range c.lastUnsubscribe {
		v, filters := callChanging(ctx, c, &c.lastUnsubscribe[i], "on_unsubscribe", OnUnsubscribe.OnUnsubscribe, answers.Request())
		answers.keep(&v, filters)
	}
	return answers.Request().Filters
}
