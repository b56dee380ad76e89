package rewrite

import (
	"cmp"
	"context"
	"slices"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin rewrite.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct{ host *broker.Host }

func (*plugin) Name() string               { return "rewrite" }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	return nil
}

func (*plugin) Settings() []any { return []any{&Config{}, conf.CrossCheck(warnDisabled)} }

// DefaultPriority puts the plugin before timestamp. Both precede all others, see hook.Plugin.Prepares.
func (*plugin) DefaultPriority() int { return 2 }

func warnDisabled(cfg *conf.Result, report func(key, text, remedy string)) {
	var keys []string
	for name := range conf.Section[Config](cfg).Rules {
		keys = append(keys, "rewrite."+name+".source_topic")
	}
	broker.WarnDisabled(cfg, "rewrite", keys, report)
}

func (p *plugin) Hooks() hook.Plugin {
	cfg := conf.Section[Config](p.host.Config())
	h := &hooks{host: p.host, publish: cfg.compile("publish"), subscribe: cfg.compile("subscribe")}
	var sources topic.Filters
	for _, r := range h.publish {
		sources = append(sources, r.Source)
	}
	has := map[string]bool{"auth_on_publish": h.publish != nil, "auth_on_subscribe": h.subscribe != nil, "on_unsubscribe": true}
	return hook.Plugin{Hooks: h, Prepares: true, Has: func(point string) bool { return has[point] },
		Topics: func(string) func(string) bool { return sources.Matcher() }}
}

// hooks apply the rules of one configuration. Immutable.
type hooks struct {
	host               *broker.Host
	publish, subscribe rules
}

// AuthOnPublish implements hook.AuthOnPublish.
func (h *hooks) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	to, err := h.publish.apply(p.Client, p.Message.Topic, false)
	switch {
	case err != nil:
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.TopicNameInvalid, Reason: err.Error()}, nil
	case to == p.Message.Topic:
		return hook.Verdict{}, nil
	}
	return hook.Verdict{}, &hook.PublishResult{Topic: &to}
}

// The new filters of a SUBSCRIBE may have baseRoom bytes, and roomPerByte for each byte of the old ones.
const baseRoom, roomPerByte = 64 << 10, 32

var tooLong = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, Reason: "the rewritten filters are too long; send fewer in each SUBSCRIBE"}

// AuthOnSubscribe implements hook.AuthOnSubscribe.
func (h *hooks) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (_ hook.Verdict, out *hook.SubscribeResult) {
	room := baseRoom
	for i, t := range q.Topics {
		if t.Code.IsError() {
			continue
		}
		to, err := h.subscribe.apply(q.Client, t.Subscription.Filter, true)
		if to == t.Subscription.Filter {
			continue
		}
		if out == nil {
			out = &hook.SubscribeResult{Topics: slices.Clone(q.Topics), Verdicts: make([]*hook.Verdict, len(q.Topics))}
		}
		room += roomPerByte * len(t.Subscription.Filter)
		switch {
		case err != nil:
			out.Verdicts[i] = &hook.Verdict{Decision: hook.Deny, Code: mqtt.TopicFilterInvalid, Reason: err.Error()}
		case len(to) > room:
			out.Verdicts[i] = new(tooLong)
		default:
			room -= len(to)
			out.Topics[i].Filter, out.Topics[i].Subscription.Filter = topic.Join(t.Subscription.ShareName, to), to
		}
	}
	return hook.Verdict{}, out
}

// OnUnsubscribe implements hook.OnUnsubscribe. It asks the session and not the rules, because those may have changed since the client
// subscribed, and scripts may have changed their result.
func (h *hooks) OnUnsubscribe(_ context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	sent := u.AsSent().Filters
	if len(sent) != len(u.Filters) { // a script has replaced the list
		sent = u.Filters
	}
	made := h.host.RewrittenFilters(u.Client.Key, sent)
	if made == nil {
		return hook.Verdict{}, nil
	}
	filters := slices.Clone(u.Filters)
	for i, f := range filters {
		filters[i] = cmp.Or(made[sent[i]], f)
	}
	return hook.Verdict{}, filters
}
