package conn

import (
	"slices"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Permissions apply to what a client asks for, not to what a plugin makes of it. So a rewritten subscription or will
// keeps its mqtt.Request, and re-authorization repeats that request.

// RequestOf returns mqtt.Subscription.Requested for a subscription that plugins have made from an entry of a SUBSCRIBE. asked
// is the zero value if they have added it. A subscription to a feed has none: the feed says which permissions it needs.
func (s *Server) RequestOf(asked hook.Topic, sub mqtt.Subscription) *mqtt.Request {
	if SameFilter(asked.Subscription, sub) && asked.Subscription.QoS == sub.QoS || s.feedOf(sub.Filter) != nil {
		return nil
	}
	return &mqtt.Request{Topic: asked.Filter, QoS: asked.Subscription.QoS}
}

// AsRequested returns the entry of a SUBSCRIBE from which the subscription to a filter was made. One that a plugin has added
// stands for itself.
func AsRequested(filter string, sub mqtt.Subscription) hook.Topic {
	if r := sub.Requested; r != nil && !sub.Added() {
		filter, sub.QoS = r.Topic, r.QoS
		var err error
		if sub.ShareName, sub.Filter, err = topic.Split(filter); err != nil { // a plugin has replaced an invalid filter
			sub.ShareName, sub.Filter = "", filter
		}
	}
	sub.Requested, sub.ByHook = nil, false
	return hook.Topic{Filter: filter, Subscription: sub}
}

// SameFilter reports whether two subscriptions have the same filter and share name.
func SameFilter(a, b mqtt.Subscription) bool {
	return a.Filter == b.Filter && a.ShareName == b.ShareName
}

// AddedFilters returns the filters that an answer, which may be nil, adds to a SUBSCRIBE with n entries.
func AddedFilters(answer *hook.SubscribeResult, n int) (filters []string) {
	for i := n; answer != nil && i < len(answer.Topics); i++ {
		if t := answer.Topics[i]; !t.Code.IsError() {
			filters = append(filters, topic.Join(t.Subscription.ShareName, t.Subscription.Filter))
		}
	}
	return filters
}

// originsOf returns the client's entries in the order of the plugins' answer. That is their own order, unless a plugin that
// grants has dropped or sorted entries.
func originsOf(asked, answer []hook.Topic) []hook.Topic {
	var vacated map[string]int // filters that have left their position
	for i := range asked {
		if i >= len(answer) || answer[i].Filter != asked[i].Filter {
			if vacated == nil {
				vacated = map[string]int{}
			}
			vacated[asked[i].Filter] = i
		}
	}
	if vacated == nil {
		return asked
	}
	origins := slices.Clone(asked)
	for i := range min(len(asked), len(answer)) {
		if from, moved := vacated[answer[i].Filter]; moved {
			origins[i] = asked[from]
		}
	}
	return origins
}

// requestAt is RequestOf for entry i of the plugins' answer to asked. A subscription that the client already has keeps its
// request when a plugin adds it. Called with the lock held.
func (s *Server) requestAt(cl *registry.Client, asked []hook.Topic, i int, sub mqtt.Subscription) *mqtt.Request {
	if i < len(asked) {
		return s.RequestOf(asked[i], sub)
	}
	if old, had := cl.Session().Subscription(topic.Join(sub.ShareName, sub.Filter)); had {
		return old.Requested
	}
	return s.RequestOf(hook.Topic{}, sub)
}

// removeRewritten ends the subscriptions that were made from filters that plugins now refuse. byPlugin is the result of
// applyVerdicts. Called with the lock held.
func (in *reader) removeRewritten(cl *registry.Client, asked []hook.Topic, byPlugin []*hook.Verdict, set *changeSet) {
	requests := cl.Session().Requests()
	if len(requests) == 0 || byPlugin == nil {
		return
	}
	refused := map[string]bool{}
	for i, why := range byPlugin {
		if i < len(asked) && why != nil && in.conn.srv.IsFinal(why) {
			refused[asked[i].Filter] = true
		}
	}
	for filter, r := range requests {
		if refused[r.Topic] {
			in.removeSubscription(cl, filter, true, set)
		}
	}
}
