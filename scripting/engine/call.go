package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Hooks is the engine as a member of the broker's hook chain. A script that fails in a deciding
// hook refuses, or with script.on_error = next makes no decision.
type Hooks Engine

func (h *Hooks) engine() *Engine { return (*Engine)(h) }

// call is one call of a script's hook. Its methods are called in the order begin, run, end.
type call struct {
	ctx    context.Context
	e      *Engine
	s      *Script
	v      *version
	in     *instance
	slot   slot
	client mqtt.SessionKey // zero = none
	began  time.Time
	err    error

	recorded recorded // zero unless the call is recorded
}

// slowCall is the maximum number of instructions of a call on a loop, which take about a
// millisecond. Time is not measured, because it includes the pauses of a busy machine. After
// maxSlow longer calls, or a single one that is verySlowFactor times as long, the script's hooks move
// to workers. A script that waits is moved at once.
const (
	slowCall       = 100_000
	verySlowFactor = 10
	maxSlow        = 5
	// stuckCall is a time that no pause of a busy machine explains. Single instructions on very
	// long strings can take that long.
	stuckCall = 2 * time.Second
)

// about says what a call is about. Both parts are zero if the hook has none.
type about struct {
	client mqtt.SessionKey
	topic  string // of the message
}

// begin takes a state of a script for one call. ok is false if the script does not have the hook, or its topic
// filters do not match.
func (e *Engine) begin(ctx context.Context, s *Script, k slot, a about) (c call, ok bool) {
	for {
		v := s.current.Load()
		if v == nil || !v.has[k] || !v.topics[k].Match(a.topic) {
			return call{}, false
		}
		c = call{ctx: ctx, e: e, s: s, v: v, slot: k, client: a.client, began: time.Now()}
		from := v.poolFor(k)
		if c.in = from.ready(); c.in == nil {
			if c.in, c.err = from.take(v.cfg.Load().Timeout); c.err == errRetired {
				continue
			}
			if waited := time.Since(c.began); c.err == nil && waited > 100*time.Microsecond {
				s.stats[k].Waited.Inc(waited.Microseconds())
			}
		}
		s.stats[k].Calls.Inc(1)
		if c.err == nil {
			c.in.Begin(ctx, v.withSharedMemory(v.cfg.Load().limits()))
		}
		return c, true
	}
}

// end returns the state to its pool, updates the statistics and reports an error.
func (c *call) end(d hook.Decision) {
	took := time.Since(c.began)
	st := c.s.stats[c.slot]
	st.Latency.Observe(took)
	switch {
	case c.err != nil:
	case d == hook.OK:
		st.Accepted.Inc(1)
	case d == hook.Deny:
		st.Refused.Inc(1)
	default:
		st.Next.Inc(1)
	}
	if c.recorded.to != nil {
		c.recordEnd(d)
	}
	if c.err != nil {
		c.keepError()
	}
	steps := int64(0)
	if c.in != nil {
		steps = c.in.Steps()
		if ok := c.in.Reset(); ok {
			c.in.Values().Release()
			c.v.poolFor(c.slot).put(c.in)
		} else {
			c.v.poolFor(c.slot).discard(c.in)
		}
	}
	switch {
	case c.err == nil:
		c.v.recordSuccess(c.slot, c.began.Add(took))
	case c.ctx.Err() == nil: // otherwise the client has disconnected
		c.v.recordFailure(c.slot, c.began.Add(took), c.err)
	}
	if c.err != nil {
		c.e.failed(c)
	}
	if c.in != nil && took > stuckCall && !c.v.onWorkers.Load() {
		c.e.moveToWorkers(c.v, "a call of "+c.slot.name()+" took "+took.Round(time.Millisecond).String())
	}
	if steps > slowCall && !c.v.onWorkers.Load() {
		if steps > verySlowFactor*slowCall || c.s.slow.Add(1) >= maxSlow {
			c.e.moveToWorkers(c.v, fmt.Sprintf("calls of %s execute %d instructions", c.slot.name(), steps))
		}
	}
}

// failed counts the error of a call and logs it.
func (e *core) failed(c *call) {
	e.reportFailure(c.s, c.s.stats[c.slot], c.slot.name(), c.client.ClientID, c.err)
}

// reportFailure counts and logs the error of a hook or a callback. clientID may be empty.
func (e *core) reportFailure(s *Script, st *HookStats, name, clientID string, err error) {
	st.Errors.Inc(1)
	e.deps.HookErrors.Inc(1)
	attrs := []any{"script", s.name, "hook", name, "err", err.Error()}
	if clientID != "" {
		attrs = append(attrs, "client_id", clientID)
	}
	var limit *sandbox.LimitError
	var inLua *sandbox.ScriptError
	stack := ""
	switch {
	case errors.As(err, &limit):
		st.Breaches.Inc(1)
		s.raiseLimitsAlarm()
		stack = limit.Stack
	case errors.As(err, &inLua):
		stack = inLua.Stack
	}
	if stack != "" {
		attrs = append(attrs, "stack", stack)
	}
	s.errorLog.Log(logBurst, logEvery, func(n int64) {
		if n > 0 {
			attrs = append(attrs, "not_logged", n)
		}
		e.deps.Log.Error("a script hook failed", attrs...)
	})
}

// addPosition adds the deciding line to a verdict.
func (c *call) addPosition(v *hook.Verdict) {
	if at := c.e.host.ExternalCall(); at != nil { // a dry run has reached an external service
		*v = hook.Verdict{Decision: hook.Deny, Undecided: true, File: at.File, Line: int32(at.Line),
			Reason: at.Describe()}
		return
	}
	if v.Decision == hook.Next {
		return
	}
	v.File = c.s.name
	if c.in == nil {
		return
	}
	at := c.in.Position(int(c.slot), c.err)
	v.File, v.Line = at.File, int32(at.Line)
}

// ask calls a hook of all scripts in turn and returns the first decision. fill sets the arguments,
// and result selects the modifiers from the answer. Errors do not show secret.
func ask[R any](e *Engine, ctx context.Context, k slot, a about, secret []byte, fill func(*schema.Values),
	result func(*schema.Answer) R) (v hook.Verdict, r R) {
	if samplers := e.samplers.Load(); samplers != nil {
		offer(*samplers, k, a, fill)
	}
	for _, s := range *e.scripts.Load() {
		c, ok := e.begin(ctx, s, k, a)
		if !ok && s.failsClosed(k) && e.cfg.Load().OnError != "next" {
			return failClosedVerdict(s, k), r
		}
		if !ok {
			continue
		}
		if c.err == nil {
			fill(c.in.Values())
			if c.answer(&v) {
				r = result(&c.in.Values().Answer)
			}
		}
		if c.err != nil {
			c.err = luaconv.RedactError(c.err, secret)
			v = c.verdict()
		}
		c.addPosition(&v)
		if c.end(v.Decision); v.Decision != hook.Next {
			return v, r
		}
	}
	return hook.Verdict{}, r
}

// answer calls the hook with the prepared arguments. changed means that Values().Answer has
// modifiers.
func (c *call) answer(v *hook.Verdict) (changed bool) {
	if c.s.recording.Load() != nil {
		c.record()
	}
	d, changed, err := c.in.Run(int(c.slot))
	switch {
	case err != nil:
		c.err = err
		return false
	case changed:
		if *v = c.in.Values().Answer.Verdict; v.Decision == hook.OK {
			return true
		}
		if v.Reason == "" {
			v.Reason = "script " + c.s.name + " returned reason_code " + v.Code.String() + " from " + c.slot.name()
		}
	case d == hook.Deny:
		*v = c.refusal()
	default:
		*v = hook.Verdict{Decision: d}
	}
	return false
}

// AuthOnRegister implements hook.AuthOnRegister.
func (h *Hooks) AuthOnRegister(ctx context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	k := slotOf(authOnRegister, q.Client)
	v, r := ask(h.engine(), lualib.WithClient(ctx, q.Client), k, about{client: q.Client.Key}, q.Password,
		func(v *schema.Values) { v.AuthOnRegister(q) },
		func(a *schema.Answer) *hook.RegisterResult { return a.Register })
	return h.engine().explainNext(v, k, q.Record), r
}

// AuthOnPublish implements hook.AuthOnPublish. It does not allocate if the script returns true or
// false.
func (h *Hooks) AuthOnPublish(ctx context.Context, p *hook.Publish) (v hook.Verdict, r *hook.PublishResult) {
	e := h.engine()
	if rule, found := e.host.Cache.Publish(p.Client.Key, p.Client, p.Message); found {
		e.deps.Metrics.AuthCacheHits.Inc(1)
		if rule == nil {
			return uncached, nil
		}
		if rule.Modify != nil {
			return cached, rule.Modify(p.Message)
		}
		return cached, nil
	}
	k := slotOf(authOnPublish, p.Client)
	if samplers := e.samplers.Load(); samplers != nil {
		offer(*samplers, k, about{p.Client.Key, p.Message.Topic}, func(v *schema.Values) { v.OnPublish(p) })
	}
	for _, s := range *e.scripts.Load() { // ask, inlined by hand: calling it takes 10 % longer
		c, ok := e.begin(ctx, s, k, about{p.Client.Key, p.Message.Topic})
		if !ok && s.failsClosed(k) && e.cfg.Load().OnError != "next" {
			return failClosedVerdict(s, k), nil
		}
		if !ok {
			continue
		}
		if c.err == nil {
			c.in.Values().OnPublish(p)
			if c.answer(&v) {
				r = c.in.Values().Answer.Publish
			}
		}
		if c.err != nil {
			v = c.verdict()
		}
		c.addPosition(&v)
		if c.end(v.Decision); v.Decision != hook.Next {
			return v, r
		}
	}
	return e.explainNext(hook.Verdict{}, k, p.Record), nil
}

// AuthOnSubscribe implements hook.AuthOnSubscribe.
func (h *Hooks) AuthOnSubscribe(ctx context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	e := h.engine()
	if v, r, found := e.cachedSubscribe(q); found {
		return v, r
	}
	k := slotOf(authOnSubscribe, q.Client)
	if q.Again {
		ctx = lualib.WithReauthorization(ctx, e.logAuthLoop)
	}
	v, r := ask(e, ctx, k, about{client: q.Client.Key}, nil, func(v *schema.Values) { v.OnSubscribe(q) },
		func(a *schema.Answer) *hook.SubscribeResult { return a.Subscribe })
	return e.explainNext(v, k, q.Record), r
}

// Verdicts from the cache of ACL rules: uncached if no rule permits the action, cached if one
// does.
var (
	uncached = hook.Verdict{Decision: hook.Deny, File: "auth_cache", Reason: "no rule that a script inserted into auth_cache permits it"}
	cached   = hook.Verdict{Decision: hook.OK, File: "auth_cache"}
)

// cachedSubscribe decides on each topic of a SUBSCRIBE with the cache of ACL rules.
func (e *core) cachedSubscribe(q *hook.Subscribe) (v hook.Verdict, r *hook.SubscribeResult, found bool) {
	var topics, more []hook.Topic // more has additional topics of rules, which follow those of the packet
	var refused hook.EntryVerdicts
	changed, granted := false, false
	for at, t := range q.Topics {
		if t.Code.IsError() {
			topics = append(topics, t)
			continue
		}
		rule, known := e.host.Cache.Subscribe(q.Client.Key, q.Client, t.Filter, t.Subscription.QoS)
		switch granted = granted || rule != nil; {
		case !known:
			return v, nil, false
		case rule == nil:
			refused.Set(q, at, uncached)
			topics = append(topics, t)
		case len(rule.Topics) > 0:
			changed = true
			for i, to := range rule.Topics {
				sub := t
				sub.Filter, sub.Subscription.Filter, sub.Subscription.ShareName = to.Filter, to.Subscription.Filter,
					to.Subscription.ShareName
				sub.Subscription.QoS, sub.Code = to.Subscription.QoS, to.Code
				if i == 0 {
					topics = append(topics, sub)
				} else {
					more = append(more, sub)
				}
			}
		default:
			topics = append(topics, t)
		}
	}
	e.deps.Metrics.AuthCacheHits.Inc(1)
	if !granted {
		return uncached, nil, true
	}
	if r = refused.Result(); changed {
		r = cmp.Or(r, &hook.SubscribeResult{})
		r.Topics = append(topics, more...)
	}
	return cached, r, true
}

// OnUnsubscribe implements hook.OnUnsubscribe.
func (h *Hooks) OnUnsubscribe(ctx context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	return ask(h.engine(), ctx, slotOf(onUnsubscribe, u.Client), about{client: u.Client.Key}, nil, func(v *schema.Values) { v.OnUnsubscribe(u) },
		func(a *schema.Answer) []string { return a.Filters })
}

// OnDeliver implements hook.OnDeliver.
func (h *Hooks) OnDeliver(ctx context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	v, r := ask(h.engine(), h.engine().messageContext(ctx, d.Message), slotOf(onDeliver, d.Client), about{d.Client.Key, d.Message.Topic}, nil,
		func(v *schema.Values) { v.OnDeliver(d) },
		func(a *schema.Answer) *hook.DeliverResult { return a.Deliver })
	if v.Decision == hook.Deny && !h.engine().cfg.Load().Filters {
		v.Decision = hook.OK
	}
	return v, r
}

// OnSink implements hook.OnSink.
func (h *Hooks) OnSink(ctx context.Context, s *hook.Sink) (hook.Verdict, *hook.SinkResult) {
	return ask(h.engine(), h.engine().messageContext(ctx, s.Message), onSink, about{client: s.Message.Publisher}, nil, func(v *schema.Values) { v.OnSink(s) },
		func(a *schema.Answer) *hook.SinkResult { return a.Sink })
}

// OnAuth implements hook.OnAuth.
func (h *Hooks) OnAuth(ctx context.Context, q *hook.Auth) (v hook.Verdict, r *hook.AuthResult) {
	return ask(h.engine(), lualib.WithClient(ctx, q.Client), onAuth+m5, about{client: q.Client.Key}, q.Data, func(v *schema.Values) { v.OnAuth(q) },
		func(a *schema.Answer) *hook.AuthResult { return a.Auth })
}
