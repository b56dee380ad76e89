package hook

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// maxDescribed is the number of topic filters that the description of a change names.
const maxDescribed = 10

// AsSent returns the request without the changes of earlier hooks. An ACL decides on that. Its entries are at the same
// positions as those of s, and include the filters that hooks have added.
func (s *Subscribe) AsSent() *Subscribe { return cmp.Or(s.sent, s) }

// With implements Request. r must have no Topics, or at least as many as s.
func (s *Subscribe) With(r *SubscribeResult) *Subscribe {
	if r.Topics == nil {
		return s
	}
	next, sent := *s, *s.AsSent()
	sent.Topics = slices.Concat(sent.Topics, r.Topics[len(sent.Topics):])
	next.Topics, next.sent = r.Topics, &sent
	return &next
}

// Merge implements Request. User properties add up, and a refused entry stays refused. Later Topics must be at least as
// many as earlier ones.
func (*Subscribe) Merge(earlier, later *SubscribeResult) *SubscribeResult {
	out := &SubscribeResult{Topics: slices.Clone(later.Topics), Verdicts: later.Verdicts,
		UserProperties: slices.Concat(earlier.UserProperties, later.UserProperties)}
	if earlier.Topics == nil {
		return out
	}
	if out.Topics == nil {
		out.Topics = slices.Clone(earlier.Topics)
	}
	out.Verdicts = make([]*Verdict, len(out.Topics))
	copy(out.Verdicts, later.Verdicts)
	for i, t := range earlier.Topics {
		if t.Code.IsError() {
			out.Topics[i], out.Verdicts[i] = t, earlier.verdict(nil, i)
		}
	}
	return out
}

// restrict refuses the entries that may have moved to another position. The ACL decides on the filter that the client
// sent at a position, so a hook that drops or sorts entries would otherwise give one filter the permission of another.
func (s *Subscribe) restrict(v Verdict, r *SubscribeResult) (Verdict, *SubscribeResult) {
	if r.Topics == nil {
		v.Changed = r.UserProperties != nil
		return v, r
	}
	out := &SubscribeResult{Topics: slices.Clone(r.Topics), UserProperties: r.UserProperties,
		Verdicts: make([]*Verdict, max(len(s.Topics), len(r.Topics)))}
	copy(out.Verdicts, r.Verdicts)
	vacated := map[string]bool{} // filters that have left their position
	for i, was := range s.Topics {
		if i >= len(r.Topics) {
			out.Topics = append(out.Topics, Topic{Filter: was.Filter, Subscription: was.Subscription, Code: mqtt.NotAuthorized})
		} else if r.Topics[i].Filter != was.Filter || r.Topics[i].Code.IsError() {
			vacated[was.Filter] = true
		}
	}
	moved := &Verdict{Decision: Deny, Code: mqtt.NotAuthorized, File: v.File, Line: v.Line,
		Reason: "a hook moved topic filters without granting them: keep one entry for each filter, in order, and refuse an entry with the QoS 128"}
	for i, was := range s.Topics {
		switch t := &out.Topics[i]; {
		case was.Code.IsError():
			*t = was
		case r.verdict(&v, i).Decision != Next:
		case t.Code.IsError():
			out.Verdicts[i] = new(out.Refusal(v, i))
		case t.Filter != was.Filter && (len(r.Topics) != len(s.Topics) || vacated[t.Filter]):
			*t = was
			t.Code, out.Verdicts[i] = moved.Code, moved
		case entersDollar(was.Subscription.Filter, t.Subscription.Filter):
			*t = was
			t.Code, out.Verdicts[i] = mqtt.NotAuthorized, new(needsGrant(v, toDollar))
		}
	}
	return v, out
}

func (s *Subscribe) describe(r *SubscribeResult) string {
	var d description
	note := ""
	for i, t := range r.Topics {
		added := i >= len(s.Topics)
		switch {
		case len(d) == maxDescribed, !added && s.Topics[i].Code.IsError():
		case t.Code.IsError():
			d.add(true, fmt.Sprintf("topic=%q reason_code=%s", t.Filter, t.Code))
		case added || t.Subscription != s.Topics[i].Subscription:
			d.add(true, fmt.Sprintf("topic=%q qos=%d", t.Filter, t.Subscription.QoS))
			if !added && t.Filter != s.Topics[i].Filter {
				note = NotCheckedAgain
			}
		}
	}
	d.add(r.UserProperties != nil, "properties")
	return joinReasons(d.String(), note)
}

func (*Subscribe) present(r *SubscribeResult) bool { return r != nil }
func (s *Subscribe) recorder() Recorder            { return s.Record }
