package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Feed is the source of the messages of the subscriptions whose filter has a certain prefix. See core.Feed, which is the
// same for all nodes of a machine.
type Feed interface {
	Resolve(r *FeedRequest) (filters []string, err error)
	Open(ctx context.Context, r *FeedRequest) (FeedReader, error)
}

// FeedRequest is a subscription to a feed.
type FeedRequest struct {
	Client *hook.Client
	// Subscription has the filter with its prefix, and the granted QoS, which is 0 or 1.
	Subscription mqtt.Subscription
	Properties   []mqtt.UserProperty // of the SUBSCRIBE packet; nil if Resumed
	Position     []byte              // the last result of FeedReader.Position, on any node; nil if there is none
	Resumed      bool                // the subscription exists; the client has not just sent SUBSCRIBE
}

// FeedError refuses a subscription to a feed.
type FeedError struct {
	Code   mqtt.ReasonCode // for SUBACK; 3.x clients get 0x80
	Reason string          // shown to the client
}

// Error implements error.
func (e *FeedError) Error() string { return e.Reason }

// FeedReader hands the messages of one subscription to one connection. They are never queued or stored in the session.
// When the connection ends they are reported and forgotten, and only the feed offers them again.
type FeedReader interface {
	// Next waits for messages. One goroutine calls it, when all earlier messages have been sent and the client can take
	// more. room is how many could be sent at once, at least 1; further ones wait in the connection, which copies the
	// slice. An empty result only has Position stored.
	//
	// ctx ends with the subscription or the connection. After any other error the connection waits for the outstanding
	// acknowledgements, closes the reader, authorizes the subscription again, and opens a new reader.
	Next(ctx context.Context, room int) ([]FeedMessage, error)
	// Done is called once for each message that Next has returned without an error, in any order, and concurrently with
	// Next. The client's lock is held, so it must not block or call the broker.
	Done(m FeedMessage, result FeedResult)
	// Position returns what to keep with the subscription, or nil. It is called like Done: soon after calls of Next or
	// Done, and when the connection ends.
	Position() []byte
	// Close is called once, after the last call of any other method. After UNSUBSCRIBE that is when the client has
	// acknowledged the messages in flight, or the connection has ended. It may block briefly.
	Close()
}

// FeedMessage is a message of a feed.
type FeedMessage struct {
	// Message is read-only. It is sent with the granted QoS of the subscription, and without RETAIN.
	Message *mqtt.Message
	// Source and Number are for the reader, to recognize the message in Done.
	Source, Number uint64
	// Advance, if not nil, is called when the message reaches a stage. It must not block or call the connection. It returns false if the
	// reader has taken the message back, which is then returned as FeedUnsent.
	Advance func(now time.Time, to FeedStage) bool
	// Deadline, unless it is zero, ends the wait for on_deliver. A message for which the hook is still failing then is skipped, so that it cannot
	// hold the subscriber for good. Those behind it are returned as FeedUnsent.
	Deadline time.Time
}

// FeedStage is how far a message of a feed is on its way to the client.
type FeedStage uint8

// Values of FeedStage.
const (
	FeedWaiting  FeedStage = iota // for on_deliver to be asked, or after its answer for room at the client
	FeedDeciding                  // on_deliver is being asked
	FeedSending                   // it is being sent, or skipped
)

// advance calls Advance.
func (m *FeedMessage) advance(now time.Time, to FeedStage) bool {
	return m.Advance == nil || m.Advance(now, to)
}

// FeedResult is what became of a message of a feed.
type FeedResult struct {
	Outcome FeedOutcome
	Code    mqtt.ReasonCode // of the PUBACK, for FeedRefused
	// Drop is the reason for FeedSkipped: DropExpired, DropTooLarge, DropHook or DropNoPermission. It is DropNone for the
	// client's own message to a subscription with No Local.
	Drop mqtt.DropReason
}

// FeedOutcome is the class of a FeedResult.
type FeedOutcome uint8

// Values of FeedOutcome. The broker counts none of them as a dropped message, because the feed still has it.
const (
	FeedAcknowledged FeedOutcome = iota // with PUBACK; with QoS 0, it was put into the connection's output
	FeedRefused                         // PUBACK had an error code
	FeedSkipped                         // it is not for this client
	FeedAbandoned                       // it was sent, and the connection ended before PUBACK
	FeedUnsent                          // the subscription or the connection ended before it was sent, or the reader is outdated
)

// SetFeeds replaces the feeds. The keys are prefixes of topic filters that begin with "$". The caller must not change
// the map afterwards.
func (s *Server) SetFeeds(byPrefix map[string]Feed) { s.feeds.Store(&byPrefix) }

// feedOf returns the feed for a topic filter without its share name, or nil.
func (s *Server) feedOf(filter string) Feed {
	if feeds := s.feeds.Load(); feeds != nil && strings.HasPrefix(filter, "$") {
		for prefix, feed := range *feeds {
			if !strings.HasPrefix(filter, prefix) {
				continue
			}
			if feedPrefix(filter) != "" {
				return prefixedFeed{feed}
			}
			return feed
		}
	}
	return nil
}

// hasFeed reports whether any of the topics is a valid subscription to a feed.
func (s *Server) hasFeed(topics []hook.Topic) bool {
	return slices.ContainsFunc(topics, func(t hook.Topic) bool {
		return !t.Code.IsError() && s.feedOf(t.Subscription.Filter) != nil
	})
}

// RequiredFilters returns the topic filters for which a client needs permission to keep a subscription to a feed. It
// returns nil for any other subscription, and if the feed does not know it. forbidden says that the feed itself refuses the client.
func (s *Server) RequiredFilters(c *hook.Client, filter string) (filters []string, forbidden bool) {
	feed := s.feedOf(filter)
	if feed == nil {
		return nil, false
	}
	filters, err := feed.Resolve(&FeedRequest{Client: c, Subscription: mqtt.Subscription{Filter: filter}, Resumed: true})
	return filters, isForbidden(err)
}

// isForbidden reports whether an error of a feed says that the client lacks a permission.
func isForbidden(err error) bool {
	e, is := errors.AsType[*FeedError](err)
	return is && e.Code == mqtt.NotAuthorized
}

// maySubscribeWithFeeds is MaySubscribe for a request of which some topics are for feeds.
func (s *Server) maySubscribeWithFeeds(ctx context.Context, chain *hook.Chain,
	q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	result := &hook.SubscribeResult{Topics: slices.Clone(q.Topics), Verdicts: make([]*hook.Verdict, len(q.Topics))}
	refuse := func(i int, v hook.Verdict) {
		v.Decision = hook.Deny
		result.Topics[i].Code, result.Verdicts[i] = v.SubscribeCode(), &v
	}
	others, indexes := *q, []int(nil)
	others.Topics = nil
	for i, t := range q.Topics {
		if t.Code.IsError() {
			continue
		}
		feed := s.feedOf(t.Subscription.Filter)
		if feed == nil {
			others.Topics, indexes = append(others.Topics, t), append(indexes, i)
			continue
		}
		v := s.mayReadFeed(ctx, chain, q, feed, &result.Topics[i].Subscription)
		if len(q.Topics) == 1 {
			return v, result
		}
		if v.Decision != hook.OK {
			refuse(i, v)
		}
	}
	v, mod := s.askSubscribe(ctx, chain, &others)
	for k, i := range indexes {
		switch {
		case v.Decision != hook.OK:
			refuse(i, v)
		case mod == nil || mod.Topics == nil:
		case k >= len(mod.Topics) || mod.Topics[k].Code.IsError():
			refuse(i, mod.Refusal(v, k))
		default:
			result.Topics[i] = mod.Topics[k]
		}
	}
	if v.Decision == hook.OK && mod != nil {
		result.Topics = append(result.Topics, mod.Topics[min(len(mod.Topics), len(indexes)):]...)
		result.UserProperties = mod.UserProperties
	}
	return hook.Accept, result
}

// mayReadFeed decides on one subscription of q to a feed, and lowers its QoS to what is granted. An existing subscription
// that the feed does not know at present stays: it is authorized before it gets messages again.
func (s *Server) mayReadFeed(ctx context.Context, chain *hook.Chain, q *hook.Subscribe, feed Feed,
	sub *mqtt.Subscription) hook.Verdict {
	if sub.ShareName != "" {
		return feedRefusal(&FeedError{mqtt.TopicFilterInvalid, fmt.Sprintf("%s cannot be shared; subscribe to it without $share/", sub.Filter)})
	}
	sub.QoS = min(sub.QoS, mqtt.AtLeastOnce)
	filters, err := feed.Resolve(&FeedRequest{Client: q.Client, Subscription: *sub, Properties: q.Properties.User, Resumed: q.Again})
	switch {
	case err != nil && q.Again && !isForbidden(err):
		return hook.Accept
	case err != nil:
		v := feedRefusal(err)
		v.Temporary = !isForbidden(err)
		return v
	}
	v := s.permitsFilters(ctx, chain, q, filters, sub)
	v.Temporary = v.Temporary && !q.Again // its reader may be open
	return v
}

// permitsFilters asks the plugins about each of the filters that a subscription to a feed needs. They may lower its QoS.
func (s *Server) permitsFilters(ctx context.Context, chain *hook.Chain, q *hook.Subscribe, filters []string,
	sub *mqtt.Subscription) hook.Verdict {
	v := hook.Accept
	for _, filter := range filters {
		one, t := *q, hook.Topic{Filter: filter, Subscription: *sub, Code: mqtt.ReasonCode(sub.QoS)}
		t.Subscription.Filter = filter
		one.Topics = []hook.Topic{t}
		var mod *hook.SubscribeResult
		if v, mod = s.askSubscribe(ctx, chain, &one); v.Decision == hook.OK && mod != nil && mod.Topics != nil {
			v = requireUnchanged(v, []hook.Topic{t}, mod)
			v.Temporary = v.Decision != hook.OK && len(mod.Topics) > 0 && !mod.Topics[0].Code.IsError() // it is only rewritten
			if v.Decision == hook.OK {
				sub.QoS = min(sub.QoS, mod.Topics[0].Subscription.QoS)
			}
		}
		if v.Decision != hook.OK {
			needs := "the subscription needs permission for " + filter
			v.Reason, v.ReasonString = strings.TrimSuffix(needs+": "+v.Reason, ": "), cmp.Or(v.ReasonString, needs)
			return v
		}
	}
	return v
}

// feedRefusal returns the verdict for an error of a feed.
func feedRefusal(err error) hook.Verdict {
	v := hook.Verdict{Decision: hook.Deny, Code: mqtt.ImplementationSpecificError, Reason: err.Error()}
	if e := (*FeedError)(nil); errors.As(err, &e) {
		v.Code, v.ReasonString = e.Code, e.Reason
	}
	return v
}
