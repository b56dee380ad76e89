package engine

import (
	"cmp"
	"context"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
)

// The rules that a script has inserted into auth_cache are the ACL of their client. They answer in place of the scripts
// that use auth_cache, and of those in VerneMQ's dialect. Their refusal is final. The other scripts can refuse or change
// what the rules permit, and the modifiers of a rule apply last.

// consultsCache reports whether auth_cache answers at this stage, and has not done so yet.
func (st stage) consultsCache() bool { return !st.cached && (st.late || !st.engine.cacheIsLate.Load()) }

// cachedPublish decides on a message of a client with rules. rule permits it, or is nil.
func (st stage) cachedPublish(ctx context.Context, p *hook.Publish, rule *authcache.Rule) (hook.Verdict, *hook.PublishResult) {
	st.engine.deps.Metrics.AuthCacheHits.Inc(1)
	if rule == nil {
		return uncached, nil
	}
	st.cached = true
	v, changes := st.AuthOnPublish(ctx, p)
	switch {
	case v.Decision == hook.Deny:
		return v, nil
	case rule.Modify == nil:
		return cached, changes
	case changes == nil:
		return cached, rule.Modify(p.Message)
	}
	return cached, p.Merge(changes, rule.Modify(p.With(changes).Message))
}

// cachedSubscribe decides on a SUBSCRIBE to which matchSubscribe has answered v and r.
func (st stage) cachedSubscribe(ctx context.Context, q *hook.Subscribe, v hook.Verdict,
	r *hook.SubscribeResult) (hook.Verdict, *hook.SubscribeResult) {
	st.engine.deps.Metrics.AuthCacheHits.Inc(1)
	if v.Decision == hook.Deny {
		return v, nil
	}
	st.cached = true
	byScripts, changes := st.AuthOnSubscribe(ctx, q)
	switch {
	case byScripts.Decision == hook.Deny:
		return byScripts, nil
	case changes == nil:
		return v, r
	}
	v, r, found := st.engine.matchSubscribe(q.With(changes)) // scripts may have added filters
	if !found {
		return uncached, nil
	}
	v.Changed = v.Decision == hook.OK
	return v, q.Merge(changes, cmp.Or(r, &hook.SubscribeResult{}))
}

// Verdicts from the cache of ACL rules: uncached if no rule permits the action, cached if one
// does.
var (
	uncached = hook.Verdict{Decision: hook.Deny, File: "auth_cache", Reason: "no rule that a script inserted into auth_cache permits it"}
	cached   = hook.Verdict{Decision: hook.OK, File: "auth_cache"}
)

// matchSubscribe decides on each topic of a SUBSCRIBE with the cache of ACL rules.
func (e *core) matchSubscribe(q *hook.Subscribe) (v hook.Verdict, r *hook.SubscribeResult, found bool) {
	var topics, more []hook.Topic // more has additional topics of rules, which follow those of the packet
	var refused hook.EntryVerdicts
	changed, granted := false, false
	for at, t := range q.Topics {
		if t.Code.IsError() {
			topics = append(topics, t)
			continue
		}
		sent := &q.AsSent().Topics[at]
		rule, known := e.host.Cache.Subscribe(q.Client.Key, q.Client, sent.Filter, sent.Subscription.QoS)
		granted = granted || rule != nil
		switch {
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
	if !granted {
		return uncached, nil, true
	}
	r = refused.Result()
	if changed {
		r = cmp.Or(r, &hook.SubscribeResult{})
		r.Topics = append(topics, more...)
	}
	return cached, r, true
}
