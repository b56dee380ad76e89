package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
)

// call is one call of a script's hook. Its methods are called in the order begin, run, end.
type call struct {
	ctx     context.Context
	engine  *Engine
	script  *Script
	version *version
	in      *instance
	slot    slot
	client  mqtt.SessionKey // zero = none
	began   time.Time
	err     error
	release func() // of pool.takeShare; may be nil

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

// about says what a call is about. Its parts are zero if the hook has none.
type about struct {
	client mqtt.SessionKey
	topic  string       // of the message
	waiter *hook.Client // if the answer is of no use once its connection has ended
	large  bool         // the payload exceeds largePayload, so the call is on a worker even if the script is not known to be slow
}

// begin takes a state of a script for the call c. It returns false if the script does not have the hook at this
// stage, or its topic filters do not match.
func (st stage) begin(c *call, ctx context.Context, s *Script, k slot, a *about) bool {
	for {
		v := s.current.Load()
		if v == nil || !v.has[k] || !st.asks(v, k) || !v.topics[k].Match(a.topic) {
			return false
		}
		*c = call{ctx: ctx, engine: st.engine, script: s, version: v, slot: k, client: a.client, began: time.Now()}
		c.take(a)
		if c.err == errRetired {
			continue
		}
		if c.err == nil {
			v.begin(ctx, c.in, resources.Caller{Mountpoint: a.client.Mountpoint}, a.large)
		}
		return true
	}
}

// begin prepares a state for a call. large is that of about.
func (v *version) begin(ctx context.Context, in *instance, by resources.Caller, large bool) {
	mountpoint, limits := by.Mountpoint, v.withSharedMemory(v.cfg.Load().limits())
	if mountpoint != "" {
		share := v.engine.deps.Calls.Hold(mountpoint)
		by.Tenant = share != nil
		if by.Tenant {
			ctx, limits.Shared = lualib.WithTenant(ctx, mountpoint), limits.Shared.Within(share)
		} else {
			ctx = lualib.WithMountpoint(ctx, mountpoint)
		}
	}
	// Hundreds of calls may compute at once, and every other goroutine would wait for each of them. With only a few states, a call that
	// waits for its turn would keep one from the others.
	if (v.onWorkers.Load() || by.Tenant && large) && !v.pool.few() {
		limits.Slice = v.engine.commonSlice
		if slice := v.engine.deps.TimeSlice; by.Tenant && slice != nil {
			limits.Slice = slice(mountpoint)
		}
	}
	in.Port().Caller = by
	in.Begin(ctx, limits)
}

// take gets a state, or sets c.err.
func (c *call) take(a *about) {
	from := c.version.poolFor(c.slot)
	shares := c.client.Mountpoint != "" && (a.large || c.version.onWorkers.Load())
	apart := from.neverBlocks && c.client.Mountpoint != "" && from.hasTimers() // see fit
	if !shares && !apart {
		c.in = from.ready()
		if c.in != nil {
			return
		}
	}
	tenant, timeout := fair.Tenant(c.engine.deps.Notifications.Hold(c.client.Mountpoint)), c.version.cfg.Load().Timeout
	ctx := context.Background()
	if tenant != "" {
		ctx = a.waiter.WaitContext(ctx)
	}
	if shares && tenant != "" {
		c.in, c.release, c.err = from.takeShare(ctx, tenant, timeout)
	} else {
		c.in = from.readyFor(tenant)
		if c.in == nil {
			c.in, c.err = from.takeInTurn(ctx, tenant, timeout)
		}
	}
	if c.err == errTimeout && ctx.Err() != nil {
		c.err = errDisconnected
	}
	if waited := time.Since(c.began); c.err == nil && waited > 100*time.Microsecond {
		c.script.stats[c.slot].Waited.Inc(waited.Microseconds())
	}
}

// end returns the state to its pool, updates the statistics and reports an error.
func (c *call) end(v *hook.Verdict) {
	took := time.Since(c.began)
	st := c.script.stats[c.slot]
	st.Calls.Inc(1)
	st.observe(c.began, took)
	switch {
	case c.err != nil:
	case v.Decision == hook.OK:
		st.Accepted.Inc(1)
	case v.Decision == hook.Deny:
		st.Refused.Inc(1)
	default:
		st.Next.Inc(1)
	}
	if c.recorded.to != nil {
		c.recordEnd(v)
	}
	if c.err != nil {
		c.keepError()
	}
	steps := int64(0)
	if c.in != nil {
		if spans := c.engine.deps.Spans; spans.Tracer() != nil {
			c.reportSpan(spans, v)
		}
		steps = c.in.Steps()
		if ok := c.in.Reset(); ok {
			c.in.Values().Release()
			c.version.poolFor(c.slot).put(c.in)
		} else {
			c.version.poolFor(c.slot).discard(c.in)
		}
	}
	if c.release != nil {
		c.release()
	}
	switch {
	case c.err == nil:
		c.version.recordSuccess(c.slot, c.began.Add(took))
	case c.ctx.Err() == nil: // otherwise the client has disconnected
		c.version.recordFailure(c.slot, c.began.Add(took), c.err)
	}
	if c.err != nil {
		c.engine.failed(c)
	}
	if c.in != nil && took > stuckCall && !c.version.onWorkers.Load() {
		c.engine.moveToWorkers(c.version, "a call of "+c.slot.name()+" took "+took.Round(time.Millisecond).String())
	}
	if steps > slowCall && !c.version.onWorkers.Load() {
		if steps > verySlowFactor*slowCall || c.script.slow.Add(1) >= maxSlow {
			c.engine.moveToWorkers(c.version, fmt.Sprintf("calls of %s execute %d instructions", c.slot.name(), steps))
		}
	}
}

// reportSpan reports a call about a traced message.
func (c *call) reportSpan(to *span.Hub, v *hook.Verdict) {
	if m := c.in.Values().Message; m != nil && m.Trace != nil {
		to.Add(m, span.Span{Step: span.Script, Began: c.began, ClientID: c.client.ClientID, Target: c.script.name,
			Hook: pointNames[c.slot/2], Result: span.ResultOf(v.Decision), Failure: span.FailureOf(c.err)})
	}
}

// failed counts the error of a call and logs it.
func (e *core) failed(c *call) {
	e.reportFailure(c.script, c.script.stats[c.slot], c.slot.name(), c.client.ClientID, c.err)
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

// addPosition adds the line that has decided, or returned modifiers, to a verdict.
func (c *call) addPosition(v *hook.Verdict, modified bool) {
	if at := c.engine.host.ExternalCall(); at != nil { // a dry run has reached an external service
		*v = hook.Verdict{Decision: hook.Deny, Undecided: true, File: at.File, Line: int32(at.Line),
			Reason: at.Describe()}
		return
	}
	if v.Decision == hook.Next && !modified {
		return
	}
	v.File = c.script.name
	if c.in == nil {
		return
	}
	at := c.in.Position(int(c.slot), c.err)
	v.File, v.Line = at.File, int32(at.Line)
}

// answer calls the hook with the prepared arguments. changed means that Values().Answer has
// modifiers.
func (c *call) answer(v *hook.Verdict) (changed bool) {
	if c.script.recording.Load() != nil {
		c.record()
	}
	d, changed, err := c.in.Run(int(c.slot))
	switch {
	case err != nil:
		c.err = err
		return false
	case changed:
		*v = c.in.Values().Answer.Verdict
		if v.Decision != hook.Deny {
			return true
		}
		if v.Reason == "" {
			v.Reason = "script " + c.script.name + " returned reason_code " + v.Code.String() + " from " + c.slot.name()
		}
	case d == hook.Deny:
		*v = c.refusal()
	default:
		*v = hook.Verdict{Decision: d}
	}
	return false
}

// noteChange notes the verdict on an answer with modifiers, and adds a remedy if they lack a grant.
func (c *call) noteChange(v *hook.Verdict) {
	switch u := c.version.usageOf(c.slot); {
	case v.NeedsGrant && !isWasm(c.script.name):
		v.Reason += "; " + grantRemedy
	case v.Changed && !u.changed.Load():
		u.changed.Store(true)
	}
}
