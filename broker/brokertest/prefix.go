package brokertest

import (
	"context"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Prefix has hooks that put the user name before topic names and filters, and leave the decision to later plugins.
type Prefix struct{}

// AuthOnPublish implements hook.AuthOnPublish.
func (Prefix) AuthOnPublish(_ context.Context, q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Verdict{}, &hook.PublishResult{Topic: new(q.Client.Username + "/" + q.Message.Topic)}
}

// AuthOnSubscribe implements hook.AuthOnSubscribe.
func (Prefix) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	r := new(hook.SubscribeResult)
	for _, t := range q.Topics {
		t.Subscription.Filter = q.Client.Username + "/" + t.Subscription.Filter
		t.Filter = topic.Join(t.Subscription.ShareName, t.Subscription.Filter)
		r.Topics = append(r.Topics, t)
	}
	return hook.Verdict{}, r
}
