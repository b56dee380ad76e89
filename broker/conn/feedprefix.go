package conn

import (
	"context"
	"math"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Some client libraries discard a message whose topic matches none of their filters. They subscribe to a feed with the
// prefixed form, $FEED/NAME/$topic/FILTER, and get each message as $FEED/NAME/$topic/TOPIC. Feeds, ACLs and hooks see
// the plain filter and the original topic.
const topicLevel = "/$topic/"

// feedPrefix returns what precedes FILTER in the prefixed form, or "" for a filter of the plain form.
func feedPrefix(filter string) string {
	head, rest, _ := strings.Cut(filter, topicLevel)
	if rest == "" || strings.Count(head, "/") != 1 {
		return ""
	}
	return filter[:len(filter)-len(rest)]
}

// prefixedFeed is a feed for subscriptions of the prefixed form.
type prefixedFeed struct{ feed Feed }

// Resolve implements Feed.
func (p prefixedFeed) Resolve(r *FeedRequest) ([]string, error) {
	return p.feed.Resolve(plainRequest(*r))
}

// Open implements Feed.
func (p prefixedFeed) Open(ctx context.Context, r *FeedRequest) (FeedReader, error) {
	return p.feed.Open(ctx, plainRequest(*r))
}

// plainRequest converts a request of the prefixed form. The FILTER # stands for the whole feed, and needs no permission for #.
func plainRequest(r FeedRequest) *FeedRequest {
	plain, rest, _ := strings.Cut(r.Subscription.Filter, topicLevel)
	if rest != "#" {
		plain += "/" + rest
	}
	r.Subscription.Filter = plain
	return &r
}

// prefixed returns the replacement of the message for Machine.SendFed, which may be nil, or why it is not sent.
func (o *fedOffer) prefixed(prefix string) (*mqtt.Message, mqtt.DropReason) {
	switch {
	case o.verdict.Drop:
		return nil, mqtt.DropHook
	case prefix == "":
		return o.verdict.Message, mqtt.DropNone
	}
	m := *o.message.Message
	if o.verdict.Message != nil {
		m = *o.verdict.Message
	}
	m.Topic = prefix + m.Topic
	if len(m.Topic) > math.MaxUint16 {
		return nil, mqtt.DropTooLarge
	}
	return &m, mqtt.DropNone
}
