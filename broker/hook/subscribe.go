package hook

import (
	"context"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// AuthOnSubscribe decides which filters may be subscribed to. Without a permission they are refused.
//
// A plugin decides on the whole list, or on each entry (SubscribeResult.Verdicts). In the second case, and after a change, the
// next plugin is called once, with the entries that are still undecided. The verdict is then OK, and the
// result has the reason code of each refused entry in Topics and its cause in Verdicts. A list of one entry
// always gets the verdict on that entry.
//
// Spec: MQTT 5.0 §3.8.4 [MQTT-3.8.4-5]; MQTT 3.1.1 §3.8.4 [MQTT-3.8.4-4].
func (c *Chain) AuthOnSubscribe(ctx context.Context, q *Subscribe) (Verdict, *SubscribeResult) {
	if c == nil {
		return noPlugin, nil
	}
	return c.decideFilters(ctx, q, maxRepeats)
}

// maxRepeats is how often the plugins are asked again about the permitted entries of a SUBSCRIBE, see confirmRewrites.
const maxRepeats = 2

// decideFilters is AuthOnSubscribe with the number of repeats that are left.
func (c *Chain) decideFilters(ctx context.Context, q *Subscribe, repeats int) (Verdict, *SubscribeResult) {
	var last passed
	for i := range c.authOnSubscribe {
		v, res := c.askSubscribe(ctx, i, q)
		switch {
		case v.Changed || v.composed && v.Decision == Deny:
			return c.decideEach(ctx, i, q, last, v, res, repeats)
		case res == nil || res.Verdicts == nil:
		case len(q.Topics) == 1 && len(res.Verdicts) <= 1:
			v, res.Verdicts = *res.verdict(&v, 0), nil
		default:
			return c.decideEach(ctx, i, q, last, v, res, repeats)
		}
		if v.Decision != Next {
			return v, res
		}
		last.note(c.authOnSubscribe[i].plugin, &v)
	}
	return c.unpermitted(last), nil
}

// askSubscribe calls the i-th plugin.
func (c *Chain) askSubscribe(ctx context.Context, i int, q *Subscribe) (Verdict, *SubscribeResult) {
	v, res := callChanging(ctx, c, &c.authOnSubscribe[i], "auth_on_subscribe", AuthOnSubscribe.AuthOnSubscribe, q)
	if v.failed && res != nil {
		res = &SubscribeResult{Topics: res.Topics} // the failure refuses all entries
	}
	return v, res
}

// unpermitted returns the refusal of filters that all plugins have passed on.
func (c *Chain) unpermitted(last passed) Verdict {
	v := last.undecided(len(c.authOnSubscribe), c.authzListed)
	v.Outage = last.outage // the failed plugin might have permitted it
	return v
}

// verdict returns the verdict on entry i. v is the verdict that came with r, which may be nil.
func (r *SubscribeResult) verdict(v *Verdict, i int) *Verdict {
	if r != nil && i < len(r.Verdicts) && r.Verdicts[i] != nil {
		return r.Verdicts[i]
	}
	return v
}

// Refusal returns why entry i of Topics is refused. v is the verdict that came with r.
func (r *SubscribeResult) Refusal(v Verdict, i int) Verdict {
	if own := r.verdict(nil, i); own != nil && own.Decision == Deny {
		return *own
	}
	code := mqtt.NotAuthorized
	if i < len(r.Topics) {
		code = r.Topics[i].Code
	}
	return Verdict{Decision: Deny, Code: code, File: v.File, Line: v.Line, Reason: "a plugin refused this topic: " + code.String()}
}

// EntryVerdicts builds SubscribeResult.Verdicts for a plugin. The zero value is ready.
type EntryVerdicts struct {
	list []*Verdict
	last *Verdict // shared by equal verdicts, since a packet may have very many entries
}

// Set sets the verdict on entry i of q.
func (e *EntryVerdicts) Set(q *Subscribe, i int, v Verdict) {
	if e.list == nil {
		e.list = make([]*Verdict, len(q.Topics))
	}
	if e.last == nil || *e.last != v {
		e.last = new(v)
	}
	e.list[i] = e.last
}

// Result returns a result with the verdicts, or nil if none was set.
func (e *EntryVerdicts) Result() *SubscribeResult {
	if e.list == nil {
		return nil
	}
	return &SubscribeResult{Verdicts: e.list}
}

// decideEach continues AuthOnSubscribe after the plugin first has changed or decided on single entries with v and res.
func (c *Chain) decideEach(ctx context.Context, first int, q *Subscribe, last passed, v Verdict,
	res *SubscribeResult, repeats int) (Verdict, *SubscribeResult) {
	d := newEntryDecisions(q.Topics)
	d.apply(&c.authOnSubscribe[first], v, res)
	for i := first + 1; i < len(c.authOnSubscribe) && len(d.open) > 0; i++ {
		last.note(c.authOnSubscribe[i-1].plugin, d.result.Verdicts[d.open[0]])
		v, res := c.askSubscribe(ctx, i, d.request(q))
		d.apply(&c.authOnSubscribe[i], v, res)
	}
	var pass, refusal *Verdict
	for _, at := range d.open {
		if p := d.result.Verdicts[at]; p != pass { // most entries share one
			reasons := last
			reasons.note(c.authOnSubscribe[len(c.authOnSubscribe)-1].plugin, p)
			pass, refusal = p, new(c.unpermitted(reasons))
			d.changers.refused("auth_on_subscribe", refusal)
		}
		d.refuse(at, refusal)
	}
	if d.changed {
		c.refuseEscapes(q, d)
	}
	switch {
	case len(q.Topics) != 1:
		if d.changed {
			c.confirmRewrites(ctx, q, d, repeats)
		}
		return Accept, &d.result
	case d.result.Verdicts[0] != nil:
		return *d.result.Verdicts[0], nil
	}
	return d.firstGrant, &d.result
}

// refuseEscapes refuses the rewritten entries that would escape a deny rule, whichever plugin has permitted them.
func (c *Chain) refuseEscapes(q *Subscribe, d *entryDecisions) {
	for i := range c.authz {
		withholds := c.authz[i].Withholds
		for at := 0; withholds != nil && at < len(q.Topics); at++ {
			if t := &d.result.Topics[at]; t.Code.IsError() || t.Filter == q.Topics[at].Filter {
				continue
			}
			if v := withholds(q.Client, q.Topics[at].Filter); v.Decision == Deny {
				v.Reason = joinReasons(v.Reason, "a hook rewrote this filter, so a deny rule for some of its topics would not apply; "+
					"subscribe to the permitted topics only, or write the rule for the rewritten topics")
				d.refuse(at, &v)
			}
		}
	}
}

// confirmRewrites decides again on the permitted entries of q alone, if some were rewritten without a grant and others were
// refused. A hook that sorts its list may have made a permitted entry from a refused filter. It cannot if it never sees that.
func (c *Chain) confirmRewrites(ctx context.Context, q *Subscribe, d *entryDecisions, repeats int) {
	n, out, rewritten := len(q.Topics), &d.result, false
	d.open = d.open[:0]
	for at, t := range out.Topics[:n] {
		if !t.Code.IsError() {
			d.open, rewritten = append(d.open, at), rewritten || t.Filter != q.Topics[at].Filter
		}
	}
	if !rewritten || len(d.open) == n {
		return
	}
	d.changed, d.sent, out.Topics, out.Verdicts, out.UserProperties = false, slices.Clip(q.Topics), out.Topics[:n], out.Verdicts[:n], nil
	for _, at := range d.open {
		out.Topics[at] = q.Topics[at]
	}
	v, res := Verdict{Decision: Deny, Reason: "a hook that rewrites topic filters refuses other ones each time it is asked"}, (*SubscribeResult)(nil)
	if repeats > 0 {
		v, res = c.decideFilters(ctx, d.request(q), repeats-1)
	}
	d.apply(new(entry[AuthOnSubscribe]), v, res)
}

// entryDecisions collects the answers of several plugins to the entries of one SUBSCRIBE.
type entryDecisions struct {
	result     SubscribeResult // Verdicts also has the last plugin's pass for each open entry
	sent       []Topic         // the entries of result as the client sent them, or as a plugin added them
	open       []int           // indexes of the entries that the next answer is about
	firstGrant Verdict         // the verdict that has granted entry 0
	changed    bool            // a plugin has changed open entries
	changers   changers
}

func newEntryDecisions(topics []Topic) *entryDecisions {
	d := &entryDecisions{open: make([]int, len(topics)), sent: slices.Clip(topics), firstGrant: Accept,
		result: SubscribeResult{Topics: slices.Clone(topics), Verdicts: make([]*Verdict, len(topics))}}
	for i := range d.open {
		d.open[i] = i
	}
	return d
}

// request returns a copy of q with the open entries.
func (d *entryDecisions) request(q *Subscribe) *Subscribe {
	openOf := func(all []Topic) *Subscribe {
		rest := *q
		rest.Topics = make([]Topic, len(d.open))
		for k, at := range d.open {
			rest.Topics[k] = all[at]
		}
		return &rest
	}
	rest := openOf(d.result.Topics)
	if d.changed {
		rest.sent = openOf(d.sent)
	}
	return rest
}

// apply takes a plugin's answer to the open entries. Those that it passes on stay open.
func (d *entryDecisions) apply(e *entry[AuthOnSubscribe], v Verdict, res *SubscribeResult) {
	asked, out := d.open, &d.result
	d.changed, d.changers = d.changed || v.Changed, d.changers.with(e.changeRefused, &v)
	if v.Decision == Deny {
		d.changers.refused("auth_on_subscribe", &v)
	} else if res != nil {
		out.UserProperties = append(out.UserProperties, res.UserProperties...)
		for _, added := range res.Topics[min(len(asked), len(res.Topics)):] {
			asked, d.sent = append(asked, len(d.sent)), append(d.sent, added)
			out.Topics, out.Verdicts = append(out.Topics, added), append(out.Verdicts, nil)
		}
	}
	d.open = asked[:0]
	for k, at := range asked {
		own := res.verdict(&v, k)
		if at == 0 && own.Decision == OK {
			d.firstGrant = *own
		}
		switch {
		case out.Topics[at].Code.IsError(): // by the broker
		case own.Decision == Next:
			out.Verdicts[at], d.open = own, append(d.open, at)
			if v.Changed && res != nil && k < len(res.Topics) {
				out.Topics[at] = res.Topics[k]
			}
		case own.Decision != OK:
			d.refuse(at, own)
		case res == nil || res.Topics == nil:
			out.Verdicts[at] = nil
		case k >= len(res.Topics) || res.Topics[k].Code.IsError():
			d.refuse(at, new(res.Refusal(v, k)))
		default:
			out.Topics[at], out.Verdicts[at] = res.Topics[k], nil
		}
	}
}

// refuse refuses the entry at an index, and undoes its changes.
func (d *entryDecisions) refuse(at int, why *Verdict) {
	d.result.Topics[at] = d.sent[at]
	d.result.Topics[at].Code, d.result.Verdicts[at] = why.SubscribeCode(), why
}

// SubscribeCode returns the reason code in SUBACK for a filter that v refuses.
func (v *Verdict) SubscribeCode() mqtt.ReasonCode {
	switch {
	case v.Code.IsError():
		return v.Code
	case v.Outage != 0 && !v.NoPlugin:
		return mqtt.ImplementationSpecificError
	}
	return mqtt.NotAuthorized
}
