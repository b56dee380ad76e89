package webhook

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
)

// Hooks is the engine as a member of the broker's hook chain.
type Hooks struct {
	engine *Engine
	// dryRun is set in a dry run: nothing is sent, and only the cache responds.
	dryRun bool
}

// nameFor returns the name of a hook for a client. Hooks for MQTT 5.0 have names of their own.
func nameFor(c *hook.Client, point string) string {
	if c.Version == mqtt.V5 {
		return point + "_m5"
	}
	return point
}

// ask calls the endpoints of a hook in turn and returns the first decision. fill sets the arguments. take receives each
// answer, and returns the verdict that counts.
func (h *Hooks) ask(ctx context.Context, name string, fill func(*schema.Values),
	take func(hook.Call, *schema.Answer) hook.Verdict) hook.Verdict {
	var f fields
	var v schema.Values
	var leave func() // nil until memory is reserved for the request
	unreserve := func() {
		if leave != nil {
			leave()
			leave = nil
		}
	}
	defer unreserve()
	for _, t := range (*h.engine.targets.Load())[name] {
		fill(&v)
		if v.Message != nil && !t.Topics.Match(v.Message.Topic) {
			continue
		}
		var a *answer
		if leave == nil {
			a = h.cachedEarly(t, &v, fill)
		}
		var err error
		if a == nil && leave == nil {
			if leave, err = h.engine.reserve(ctx, t, &v, fill); err != nil {
				return h.engine.failed(t, errNoMemory)
			}
		}
		call := hook.Call{Point: hookOf(name).Point, Plugin: "webhooks", Began: time.Now()}
		finish := func(error) {}
		if a == nil {
			if f == nil {
				f = arguments(name, &v)
			}
			a, finish, err = h.answer(ctx, t, f, &v)
		}
		if errors.Is(err, errDryRun) {
			return hook.Verdict{Decision: hook.Deny, Undecided: true, File: t.stats.endpoint.label,
				Reason: "calls " + t.stats.endpoint.label}
		}
		if err == nil {
			err = a.read(&t.Webhook, &v)
		}
		if err != nil {
			v.Answer = schema.Answer{Verdict: h.engine.failed(t, err)}
		}
		finish(err)
		h.engine.reportSpan(t, &v, call.Began, err)
		call.Verdict = v.Answer.Verdict
		call.Verdict.File = t.stats.endpoint.label
		verdict := take(call, &v.Answer)
		if verdict.Decision != hook.Next {
			return verdict
		}
		if verdict.Changed { // the next request may be larger
			f = nil
			unreserve()
		}
	}
	return hook.Verdict{}
}

// requestCopies is about how many times the size of its arguments a request needs: as fields, in base64 and as JSON.
const requestCopies = 5

// escapeBytes is what a byte of a payload adds if JSON escapes it: five bytes, in two buffers.
const escapeBytes = 10

// requestBytes returns about the memory of a request whose arguments have so many bytes. m is its message, or nil.
func (t *target) requestBytes(arguments int64, m *mqtt.Message) int64 {
	const propertyBytes = 640 // an object with two members, and its JSON
	n := requestCopies * arguments
	if m != nil && len(m.Properties) > 0 {
		n += propertyBytes * int64(packet.CountProperties(m.Properties))
	}
	if m != nil && !t.Base64 {
		for _, c := range m.Payload {
			if c < ' ' || c == '<' || c == '>' || c == '&' {
				n += escapeBytes
			}
		}
	}
	return n
}

var errNoMemory = errors.New("the mountpoint's other requests take its share of memory (see webhook_decisions and webhook_responses in ledger show)")

// largeMessage is the size in bytes from which a request about a message needs room also outside a tenant, and so does a response.
const largeMessage = 16 << 10

func hasLargeMessage(v *schema.Values) bool {
	return v.Message != nil && v.Message.Size() >= largeMessage
}

// reserve waits until a mountpoint has memory for a request. Only a hook that authorizes gives up after its timeout, since the failure of
// another one would skip it. Deliveries and the steps of a login give up when their connection ends.
func (e *Engine) reserve(ctx context.Context, t *target, v *schema.Values, fill func(*schema.Values)) (leave func(), err error) {
	mountpoint, gate := v.Key.Mountpoint, &e.decisions
	if hasLargeMessage(v) && gate.Pool.Hold(mountpoint) == nil {
		gate = &e.large
	}
	mayWait := mountpoint != "" || gate == &e.large
	if mayWait && (v.Auth != nil || v.Will != nil && !v.Client.Ended() || strings.HasPrefix(t.Hook, "on_deliver")) {
		ctx = v.Client.WaitContext(ctx)
	}
	if mayWait && authorizes(t.Hook) {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, t.Timeout)
		defer cancel()
	}
	return gate.Enter(ctx, mountpoint, func() int64 { return t.requestBytes(schema.ArgumentBytes(fill), v.Message) })
}

// reportSpan reports a call about a traced message.
func (e *Engine) reportSpan(t *target, v *schema.Values, began time.Time, err error) {
	if m := v.Message; m != nil && m.Trace != nil {
		e.deps.Spans.Add(m, span.Span{Step: span.Webhook, Began: began, ClientID: v.Key.ClientID, Target: t.stats.endpoint.label,
			Hook: hookOf(t.Hook).Point, Result: span.ResultOf(v.Answer.Verdict.Decision), Failure: span.FailureOf(err)})
	}
}

// compose is ask for a hook whose endpoints may change the request and pass it on. result selects the modifiers from an
// answer. As in VerneMQ, only hooks that authorize can refuse.
func compose[Q hook.Request[Q, R], R any](h *Hooks, ctx context.Context, name string, q Q, fill func(*schema.Values, Q),
	result func(*schema.Answer) R) (hook.Verdict, R) {
	answers := hook.NewAnswers(q)
	v := h.ask(ctx, name, func(v *schema.Values) { fill(v, answers.Request()) },
		func(c hook.Call, a *schema.Answer) hook.Verdict { return answers.Add(c, result(a)) })
	if v.Decision == hook.Deny && !v.Undecided && v.Outage == 0 && !authorizes(name) {
		v = hook.Verdict{}
	}
	return answers.Result(v)
}

// read stores the verdict and the modifiers of the answer in v.Answer.
func (a *answer) read(w *Webhook, v *schema.Values) error {
	v.Answer = schema.Answer{Verdict: hook.Verdict{Decision: a.decision}}
	switch h := hookOf(w.Hook); {
	case a.decision == hook.Deny:
		err := w.read(v, h.Refusal, a.modifiers)
		refused := &v.Answer.Verdict
		refused.Reason, refused.InvalidCredentials = a.reason, refused.Code == mqtt.BadUserNameOrPassword
		return err
	case len(a.modifiers) > 0:
		v.Pass = a.decision == hook.Next
		return w.read(v, h.Modifiers, a.modifiers)
	}
	return nil
}

// failed returns the verdict for an endpoint without a valid answer. Hooks that authorize refuse, and so does on_deliver if it is
// retried. Other hooks continue as if the endpoint did not exist.
func (e *Engine) failed(t *target, err error) hook.Verdict {
	if !authorizes(t.Hook) && !e.isRetried(t) {
		return hook.Verdict{}
	}
	return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, Reason: "the webhook failed: " + err.Error()}
}

// isRetried reports whether OnDeliver repeats the failed requests for a target.
func (e *Engine) isRetried(t *target) bool {
	return strings.HasPrefix(t.Hook, "on_deliver") && e.retries.Load()
}

func authorizes(name string) bool { return name[:5] == "auth_" || name == "on_auth_m5" }

var errDryRun = errors.New("webhook: nothing is sent in a dry run")

// answer returns an answer from the cache or from the endpoint. The caller must call finish with
// the error of reading the answer, or nil.
func (h *Hooks) answer(ctx context.Context, t *target, f fields, v *schema.Values) (
	a *answer, finish func(error), err error) {
	e, s, cacheable := h.engine, t.stats, t.Hook[:5] == "auth_"
	finish = func(error) {}
	if a = h.cached(t, f, v); a != nil { // it may have arrived during the wait for memory
		return a, finish, nil
	}
	if h.dryRun {
		return nil, finish, errDryRun
	}
	if cacheable {
		s.misses.Add(1)
	}
	delete(f, "payload")
	delete(f, "payload_base64")
	f.payload(&t.Webhook, v)
	memory := e.deps.Cache.Hold(v.Key.Mountpoint)
	tenant := fair.Tenant(memory)
	if e.isRetried(t) {
		// If this wait counted, each request of a long queue would time out just after it is sent. The limit leaves connections to other hooks.
		release, err := e.awaitShare(v.Client.WaitContext(ctx), t, tenant+"\x00deliver", 2*s.endpoint.connections()/3)
		if err != nil {
			return nil, finish, errGone
		}
		defer release()
	}
	r, about := &response{mountpoint: v.Key.Mountpoint}, e.cache.subject(v.Key)
	body := f.body()
	err = e.call(ctx, t, tenant, body, r)
	for again := err == errNoMemory && !authorizes(t.Hook) && !e.isRetried(t); again && !v.Client.Ended(); { // a failure would skip the hook
		r.release()
		err = e.call(ctx, t, tenant, body, r)
		again = err == errNoMemory || errors.Is(err, fair.ErrBusy) // other responses that wait have the connections
	}
	if err == nil {
		a, err = readAnswer(r.body, e.deps.VerneMQ)
	}
	finish = func(err error) {
		defer r.release()
		t.finish(err)
		if err == nil && cacheable && r.age > 0 && a.cacheable() && len(r.body) <= maxCachedAnswer && memory.Reserve(cachedBytes(r.body)) == nil {
			e.cache.put(time.Now(), t.cacheKey(f), about, s, a, r.age, memory)
		}
	}
	return a, finish, err
}

// cached returns an answer from the cache, or nil. A subscription that is authorized again needs a new one.
func (h *Hooks) cached(t *target, f fields, v *schema.Values) *answer {
	if t.stats.cached.Load() == 0 {
		return nil
	}
	if v.Again && !h.dryRun {
		h.engine.cache.remove(t.cacheKey(f))
		return nil
	}
	a := h.engine.cache.get(time.Now(), t.cacheKey(f))
	if a != nil && !h.dryRun {
		t.stats.hits.Add(1)
	}
	return a
}

// maxEarlyLookup limits the bytes of the arguments, without the payload, for cachedEarly. A cache key takes a multiple of them to compute.
const maxEarlyLookup = 8 << 10

// cachedEarly is cached for a call that has not reserved memory, so that it need not wait for the tenant's requests. It returns nil for
// large arguments, and for small ones in the default mountpoint, which never wait.
func (h *Hooks) cachedEarly(t *target, v *schema.Values, fill func(*schema.Values)) *answer {
	if v.Key.Mountpoint == "" && !hasLargeMessage(v) || t.stats.cached.Load() == 0 {
		return nil
	}
	size := schema.ArgumentBytes(fill)
	if v.Message != nil {
		size -= int64(len(v.Message.Payload))
	}
	if size > maxEarlyLookup {
		return nil
	}
	return h.cached(t, arguments(t.Hook, v), v)
}

// cacheable reports whether an answer may be cached: it accepts and does not replace the payload,
// which may differ next time.
func (a *answer) cacheable() bool {
	return a.decision == hook.OK && a.modifiers["payload"] == nil && a.modifiers["payload_base64"] == nil
}

// cacheKey returns the cache key of a request. Requests that differ only in the payload or the
// client's port have the same key.
func (t *target) cacheKey(f fields) cacheKey {
	h := sha256.New()
	h.Write([]byte(t.Hook + " " + t.Endpoint.text + "\n"))
	same := fields{}
	for k, v := range f {
		if k != "payload" && k != "payload_base64" && k != "peer_port" {
			same[k] = v
		}
	}
	h.Write(same.body())
	return cacheKey(h.Sum(nil))
}

// goneInterval is the time between checks whether a waiting client has disconnected.
const goneInterval = 100 * time.Millisecond

// untilGone returns a context that ends when gone returns true. gone may be nil.
func untilGone(ctx context.Context, gone func() bool) (context.Context, func()) {
	if gone == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		look := time.NewTicker(goneInterval)
		defer look.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-look.C:
				if gone() {
					cancel()
				}
			}
		}
	}()
	return ctx, cancel
}

// AuthOnRegister implements hook.AuthOnRegister. The request ends when the client
// disconnects. That of a tenant waits for the response once it has been sent, and is then refused.
func (h *Hooks) AuthOnRegister(ctx context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	ctx, end := untilGone(ctx, q.Gone)
	defer end()
	return compose(h, ctx, nameFor(q.Client, "auth_on_register"), q, (*schema.Values).AuthOnRegister,
		func(a *schema.Answer) *hook.RegisterResult { return a.Register })
}

// AuthOnPublish implements hook.AuthOnPublish.
func (h *Hooks) AuthOnPublish(ctx context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return compose(h, ctx, nameFor(p.Client, "auth_on_publish"), p, (*schema.Values).OnPublish,
		func(a *schema.Answer) *hook.PublishResult { return a.Publish })
}

// AuthOnSubscribe implements hook.AuthOnSubscribe.
func (h *Hooks) AuthOnSubscribe(ctx context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return compose(h, ctx, nameFor(q.Client, "auth_on_subscribe"), q, (*schema.Values).OnSubscribe,
		func(a *schema.Answer) *hook.SubscribeResult { return a.Subscribe })
}

// OnAuth implements hook.OnAuth.
func (h *Hooks) OnAuth(ctx context.Context, q *hook.Auth) (v hook.Verdict, r *hook.AuthResult) {
	v = h.ask(ctx, "on_auth_m5", func(v *schema.Values) { v.OnAuth(q) }, func(c hook.Call, a *schema.Answer) hook.Verdict {
		r = a.Auth
		return c.Verdict
	})
	return v, r
}

// OnDeliver implements hook.OnDeliver. An endpoint cannot refuse a delivery. It may remove secrets, though, and any client can overload it.
// So after a failure all endpoints are asked again until the connection ends, unless Config.OnDeliverError is next.
func (h *Hooks) OnDeliver(ctx context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	var pauses retry.Backoff
	for {
		v, r := compose(h, ctx, nameFor(d.Client, "on_deliver"), d, (*schema.Values).OnDeliver,
			func(a *schema.Answer) *hook.DeliverResult { return a.Deliver })
		if v.Outage != hook.PluginOutage || d.Retry == nil {
			return v, r
		}
		select {
		case <-time.After(pauses.Next(firstRetry, lastRetry)):
		case <-d.Client.WaitContext(ctx).Done():
			return v, r
		case <-d.Retry.Done():
			return v, r
		}
	}
}

// OnUnsubscribe implements hook.OnUnsubscribe.
func (h *Hooks) OnUnsubscribe(ctx context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	return compose(h, ctx, nameFor(u.Client, "on_unsubscribe"), u, (*schema.Values).OnUnsubscribe,
		func(a *schema.Answer) []string { return a.Filters })
}
