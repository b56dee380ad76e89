package conn

import (
	"context"
	"errors"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/spool"
)

// A diverted message has a topic name such as $delayed/10/TOPIC, see router.Tap.Prefix. Plugins see it as a message
// to TOPIC.

// diverted reports whether m goes to a tap instead of subscribers.
func (s *Server) diverted(m *mqtt.Message) bool { return special(m) && s.Router.Diverts(m) }

// asDelivered returns m, or for a diverted message a copy with its final topic.
func (s *Server) asDelivered(m *mqtt.Message) *mqtt.Message {
	if !special(m) {
		return m
	}
	_, target, is := s.Router.SplitDiverted(m.Topic)
	if !is {
		return m
	}
	final := *m
	final.Topic = target
	return &final
}

// mayPublishDiverted is MayPublish for a message whose topic name is head + target. It sets the message's Permit.
func (s *Server) mayPublishDiverted(ctx context.Context, chain *hook.Chain, q *hook.Publish,
	head, target string) (hook.Verdict, *hook.PublishResult) {
	if target == "" || strings.HasPrefix(target, "$") {
		return hook.Accept, nil // the tap refuses it, and tells the client why
	}
	v, mod := s.askPublish(ctx, chain, withTopic(q, target))
	q.Message.Permit = permitOf(q.Client, q.Message, target, &v)
	if mod != nil && mod.Topic != nil {
		changed, name := *mod, head+*mod.Topic
		changed.Topic = &name
		return v, &changed
	}
	return v, mod
}

// hookTopic returns the topic name under which plugins see a message.
func (s *Server) hookTopic(name string) string {
	if strings.HasPrefix(name, "$") {
		if _, target, is := s.Router.SplitDiverted(name); is {
			return target
		}
	}
	return name
}

// onPublish calls the hook on_publish.
func (s *Server) onPublish(chain *hook.Chain, q *hook.Publish) {
	if s.diverted(q.Message) {
		q = withTopic(q, s.hookTopic(q.Message.Topic))
	}
	chain.OnPublish(q)
}

// withTopic returns a copy of q whose message has another topic name.
func withTopic(q *hook.Publish, name string) *hook.Publish {
	changed, m := *q, *q.Message
	changed.Message, m.Topic = &m, name
	return &changed
}

// divertedRefusal returns why a diverted message would be refused now, or nil.
func (s *Server) divertedRefusal(m *mqtt.Message) *spool.Refusal {
	if !s.diverted(m) {
		return nil
	}
	return spoolRefusal(s.Router.TapRefuses(m, &router.Batch{}))
}

// spoolRefusal returns the refusal that err wraps, or nil.
func spoolRefusal(err error) (r *spool.Refusal) {
	errors.As(err, &r)
	return r
}
