package engine

import (
	"context"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// notify calls an observing hook of all scripts. Scripts that may wait are called by workers. So
// are scripts that may publish or disconnect clients: that can cause another notification, which
// would wait for the Lua state of this call.
func (e *Engine) notify(key mqtt.SessionKey, k slot, fill func(*schema.Values)) {
	e.notifyWith(e.observers.ctx, about{client: key}, k, fill)
}

func (e *Engine) notifyWith(ctx context.Context, a about, k slot, fill func(*schema.Values)) {
	e.notifyHolding(ctx, a, k, hook.Disconnect{}, fill)
}

// notifyHolding is notifyWith, and holds d while a call waits for a worker.
func (e *Engine) notifyHolding(ctx context.Context, a about, k slot, d hook.Disconnect, fill func(*schema.Values)) {
	if samplers := e.samplers.Load(); samplers != nil {
		offer(*samplers, k, a, fill)
	}
	for _, s := range *e.scripts.Load() {
		v := s.current.Load()
		if v == nil || !v.has[k] || !v.topics[k].Match(a.topic) {
			continue
		}
		if d.Stale && v.dialect.vernemq { // the script would take an online client for offline
			continue
		}
		if (v.onWorkers.Load() || v.hasSideEffects) && !e.deps.Inline {
			e.observers.enqueue(s, a.client, fill, d.Hold(), func() { e.notifyScript(ctx, s, k, a, fill) })
			continue
		}
		e.notifyScript(ctx, s, k, a, fill)
	}
}

func (e *Engine) notifyScript(ctx context.Context, s *Script, k slot, a about, fill func(*schema.Values)) {
	var c call
	if !(stage{engine: e}).begin(&c, ctx, s, k, &a) {
		return
	}
	if c.err == nil {
		fill(c.in.Values())
		c.answer(new(hook.Verdict))
	}
	c.end(new(hook.Verdict))
}

// messageContext returns the context for calls about a message. It detects scripts that publish in an
// endless loop.
func (e *core) messageContext(ctx context.Context, m *mqtt.Message) context.Context {
	for _, s := range *e.scripts.Load() {
		if v := s.current.Load(); v != nil && v.hasSideEffects {
			return lualib.WithMessage(ctx, m, e.logPublishLoop)
		}
	}
	return ctx
}

// logPublishLoop logs that a message of a script is not published, because that would cause an endless
// loop.
func (e *core) logPublishLoop(script, topic string) {
	e.deps.Metrics.Loops.Inc(1)
	e.loopLog.Log(logBurst, logEvery, func(n int64) {
		e.deps.Log.Warn("a message of the script is not published: it would cause an endless loop", "script", script, "topic", topic, "not_logged", n,
			"remedy", "make on_offline_message, on_deliver and on_message_acked ignore the topics to which they publish")
	})
}

// logAuthLoop logs that a script tries to reauthorise a client while it does so already.
func (e *core) logAuthLoop(script string) {
	e.loopLog.Log(logBurst, logEvery, func(n int64) {
		e.deps.Log.Warn("reauthorize_subscriptions does nothing here: it would cause an endless loop", "script", script, "not_logged", n,
			"remedy", "call it when permissions change, not in auth_on_subscribe, which it calls")
	})
}

// any reports whether a script or a sampler has the hook.
func (e *core) any(k slot) bool {
	status := e.mask.Load()[k]
	return status.has || status.sampled
}

// OnRegister implements hook.OnRegister.
func (h *Hooks) OnRegister(c *hook.Client, props *hook.Properties) {
	p := *props
	h.engine().notify(c.Key, slotOf(onRegister, c), func(v *schema.Values) { v.OnRegister(c, &p) })
}

// OnPublish implements hook.OnPublish.
func (h *Hooks) OnPublish(p *hook.Publish) {
	e := h.engine()
	if k := slotOf(onPublish, p.Client); e.any(k) {
		q := *p
		e.notifyWith(e.observers.ctx, about{client: q.Client.Key, topic: q.Message.Topic}, k, func(v *schema.Values) { v.OnPublish(&q) })
	}
}

// OnSubscribe implements hook.OnSubscribe.
func (h *Hooks) OnSubscribe(s *hook.Subscribe) {
	q := *s
	h.engine().notify(q.Client.Key, slotOf(onSubscribe, q.Client), func(v *schema.Values) { v.OnSubscribe(&q) })
}

// OnMessageAcked implements hook.OnMessageAcked.
func (h *Hooks) OnMessageAcked(a *hook.Ack) {
	e, ack := h.engine(), *a
	e.notifyWith(e.messageContext(e.observers.ctx, ack.Message), about{client: ack.Client.Key, topic: ack.Message.Topic}, onMessageAcked,
		func(v *schema.Values) { v.OnMessageAcked(&ack) })
}

// OnOfflineMessage implements hook.OnOfflineMessage.
func (h *Hooks) OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message) {
	if e := h.engine(); e.any(onOfflineMessage) {
		e.notifyWith(e.messageContext(e.observers.ctx, m), about{client: key, topic: m.Topic}, onOfflineMessage,
			func(v *schema.Values) { v.OnOfflineMessage(key, d, m) })
	}
}

func (h *Hooks) session(key mqtt.SessionKey, k slot) {
	if e := h.engine(); e.any(k) {
		e.notify(key, k, func(v *schema.Values) { v.OnSession(key) })
	}
}

func (h *Hooks) disconnected(key mqtt.SessionKey, d hook.Disconnect, k slot) {
	if !d.Late { // otherwise an entry is that of a new connection
		h.host.Cache.Drop(key)
	}
	if e := h.engine(); e.any(k) {
		e.notifyHolding(e.observers.ctx, about{client: key}, k, d, func(v *schema.Values) { v.OnDisconnect(key, d) })
	}
}

// OnClientWakeup implements hook.OnClientWakeup.
func (h *Hooks) OnClientWakeup(key mqtt.SessionKey) {
	h.session(key, onClientWakeup)
}

// OnClientOffline implements hook.OnClientOffline.
func (h *Hooks) OnClientOffline(key mqtt.SessionKey, d hook.Disconnect) {
	h.disconnected(key, d, onClientOffline)
}

// OnClientGone implements hook.OnClientGone.
func (h *Hooks) OnClientGone(key mqtt.SessionKey, d hook.Disconnect) {
	h.disconnected(key, d, onClientGone)
}

// OnSessionExpired implements hook.OnSessionExpired.
func (h *Hooks) OnSessionExpired(key mqtt.SessionKey) {
	h.host.Cache.Drop(key)
	h.session(key, onSessionExpired)
}
