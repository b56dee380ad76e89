package engine

import (
	"context"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// Hooks is the engine as a member of the broker's hook chain. A script that fails in a deciding
// hook refuses, or with script.on_error = next makes no decision.
type Hooks Engine

func (h *Hooks) engine() *Engine { return (*Engine)(h) }
func (h *Hooks) stage() stage    { return stage{engine: h.engine()} }

// stage selects the scripts that are asked at one position of the hook chain. With late set it is the Hooks of
// hook.Plugin.Late.
type stage struct {
	engine *Engine
	late   bool // see version.late
	// cached is set while auth_cache answers in place of the scripts that use it.
	cached bool
}

// asks reports whether a hook of a version belongs to the stage.
func (st stage) asks(v *version, k slot) bool {
	return (v.late() && k.authorizes()) == st.late && !(st.cached && (v.usesCache || v.dialect.vernemq))
}

// question is a request as the next script sees it.
type question struct {
	about
	slot   slot
	secret []byte        // errors do not show it
	record hook.Recorder // of the request
}

// ask calls a hook of the scripts in turn and returns the first decision. fill sets the arguments. take receives each answer
// that has modifiers, and returns the verdict that counts; it may change q.
func (st stage) ask(ctx context.Context, q *question, fill func(*schema.Values),
	take func(hook.Call, *schema.Answer) hook.Verdict) (v hook.Verdict) {
	e, k := st.engine, q.slot
	if samplers := e.samplers.Load(); samplers != nil && !st.late {
		offer(*samplers, k, q.about, fill)
	}
	scripts := *e.scripts.Load()
	var c call
	var outage hook.Outage // with on_error = next
	for i, s := range scripts {
		if !st.begin(&c, ctx, s, k, &q.about) {
			if s.failsClosed(k) {
				if e.cfg.Load().OnError != "next" {
					return failClosedVerdict(s, k)
				}
				outage = hook.PluginOutage
			}
			continue
		}
		if c.err == errDisconnected {
			return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, Reason: errDisconnected.Error()}
		}
		modified := false
		if c.err == nil {
			fill(c.in.Values())
			modified = c.answer(&v)
		}
		if c.err != nil {
			c.err = luaconv.RedactError(c.err, q.secret)
			v = c.verdict()
			outage = v.Outage
		}
		c.addPosition(&v, modified)
		if q.record != nil && v.Decision == hook.OK && k.authorizes() {
			v.Reason = "granted by script " + s.name + ": no later script or plugin is asked"
		}
		if modified {
			v = take(hook.Call{Point: pointNames[k/2], Plugin: pluginName, Verdict: v, Began: c.began}, &c.in.Values().Answer)
			c.noteChange(&v)
		}
		c.end(&v)
		if v.Decision != hook.Next {
			s.shadow(scripts[i+1:], k, q.topic)
			return v
		}
	}
	v = e.explainNext(k, q.record)
	if k.authorizes() {
		v.Outage = outage // a refusal then ends no existing subscription or will
	}
	return v
}

// AuthOnRegister implements hook.AuthOnRegister.
func (h *Hooks) AuthOnRegister(ctx context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return h.stage().AuthOnRegister(ctx, q)
}

func (st stage) AuthOnRegister(ctx context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	answers := hook.NewAnswers(r)
	q := question{client: r.Client.Key, waiter: r.Client, slot: slotOf(authOnRegister, r.Client), secret: r.Password, record: r.Record}
	v, res := answers.Result(st.ask(lualib.WithClient(ctx, r.Client), &q, func(v *schema.Values) { v.AuthOnRegister(answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict { return answers.Add(c, a.Register) }))
	if v.Decision == hook.OK && !r.Honors(res) {
		st.engine.host.Cache.Discard(r.Client)
	}
	return v, res
}

// AuthOnPublish implements hook.AuthOnPublish. It does not allocate if the script returns true or
// false.
func (h *Hooks) AuthOnPublish(ctx context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return h.stage().AuthOnPublish(ctx, p)
}

func (st stage) AuthOnPublish(ctx context.Context, p *hook.Publish) (v hook.Verdict, _ *hook.PublishResult) {
	if st.consultsCache() {
		if rule, found := st.engine.host.Cache.Publish(p.Client.Key, p.Client, p.AsSent().Message); found {
			return st.cachedPublish(ctx, p, rule)
		}
	}
	answers, modified := hook.NewAnswers(p), false
	q := question{client: p.Client.Key, topic: p.Message.Topic, large: len(p.Message.Payload) > largePayload,
		slot: slotOf(authOnPublish, p.Client), record: p.Record}
	if p.Will && !p.Client.Ended() { // it is part of a login
		q.waiter = p.Client
	}
	v = st.ask(ctx, &q, func(v *schema.Values) { v.OnPublish(answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict {
			modified = true
			q.follow(a.Publish.Topic)
			return answers.Add(c, a.Publish)
		})
	if !modified { // saves copies of the verdict
		return v, nil
	}
	return answers.Result(v)
}

// follow makes the topic filters of later scripts apply to a new topic name, which may be nil.
func (q *question) follow(topic *string) {
	if topic != nil {
		q.topic = *topic
	}
}

// AuthOnSubscribe implements hook.AuthOnSubscribe.
func (h *Hooks) AuthOnSubscribe(ctx context.Context, s *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return h.stage().AuthOnSubscribe(ctx, s)
}

func (st stage) AuthOnSubscribe(ctx context.Context, s *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if st.consultsCache() {
		if v, r, found := st.engine.matchSubscribe(s); found {
			return st.cachedSubscribe(ctx, s, v, r)
		}
	}
	if s.Again {
		ctx = lualib.WithReauthorization(ctx, st.engine.logAuthLoop)
	}
	answers := hook.NewAnswers(s)
	q := question{client: s.Client.Key, slot: slotOf(authOnSubscribe, s.Client), record: s.Record}
	return answers.Result(st.ask(ctx, &q, func(v *schema.Values) { v.OnSubscribe(answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict { return answers.Add(c, a.Subscribe) }))
}

// OnUnsubscribe implements hook.OnUnsubscribe.
func (h *Hooks) OnUnsubscribe(ctx context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	answers := hook.NewAnswers(u)
	q := question{client: u.Client.Key, slot: slotOf(onUnsubscribe, u.Client)}
	return answers.Result(h.stage().ask(ctx, &q, func(v *schema.Values) { v.OnUnsubscribe(answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict { return answers.Add(c, a.Filters) }))
}

// OnDeliver implements hook.OnDeliver.
func (h *Hooks) OnDeliver(ctx context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	answers := hook.NewAnswers(d)
	q := question{client: d.Client.Key, topic: d.Message.Topic, waiter: d.Client, large: len(d.Message.Payload) > largePayload,
		slot: slotOf(onDeliver, d.Client)}
	v := h.stage().ask(h.messageContext(ctx, d.Message), &q, func(v *schema.Values) { v.OnDeliver(answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict {
			q.follow(a.Deliver.Topic)
			return answers.Add(c, a.Deliver)
		})
	if v.Decision == hook.Deny && !h.cfg.Load().Filters {
		v.Decision = hook.OK
	}
	return answers.Result(v)
}

// OnSink implements hook.OnSink.
func (h *Hooks) OnSink(ctx context.Context, s *hook.Sink) (v hook.Verdict, r *hook.SinkResult) {
	q := question{client: mqtt.SessionKey{Mountpoint: s.Message.Mountpoint, ClientID: s.Message.Publisher.ClientID}, slot: onSink}
	v = h.stage().ask(h.messageContext(ctx, s.Message), &q, func(v *schema.Values) { v.OnSink(s) },
		func(c hook.Call, a *schema.Answer) hook.Verdict {
			r = a.Sink
			return c.Verdict
		})
	return v, r
}

// OnAuth implements hook.OnAuth.
func (h *Hooks) OnAuth(ctx context.Context, step *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	return h.stage().OnAuth(ctx, step)
}

func (st stage) OnAuth(ctx context.Context, step *hook.Auth) (v hook.Verdict, r *hook.AuthResult) {
	q := question{client: step.Client.Key, waiter: step.Client, slot: onAuth + m5, secret: step.Data}
	v = st.ask(lualib.WithClient(ctx, step.Client), &q, func(v *schema.Values) { v.OnAuth(step) },
		func(c hook.Call, a *schema.Answer) hook.Verdict {
			r = a.Auth
			return c.Verdict
		})
	return v, r
}
