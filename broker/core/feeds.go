package core

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
)

// Feed is the source of the messages of some subscriptions, see Service.Feeds. Safe for concurrent use.
type Feed interface {
	// Resolve validates a subscription, and returns the topic filters for which the client needs permission. The broker asks
	// auth_on_subscribe about these instead of the subscription's filter: at SUBSCRIBE, for explain, before each later
	// Open, and when permissions change. It must not block. A *conn.FeedError gives SUBACK its reason code. With
	// mqtt.NotAuthorized it also removes an existing subscription; after other errors that is suspended.
	Resolve(r *conn.FeedRequest) (filters []string, err error)
	// Open returns the reader of one subscription on one connection. It may block briefly; ctx is for this call only.
	//
	// For a new subscription it is called before SUBACK, and an error refuses the subscription. A second SUBSCRIBE with
	// the same filter keeps the reader. When a persistent session reconnects, or a reader has failed, it is called in the
	// background, and again each second until it succeeds. That may be before Service.Run has started for n.
	Open(ctx context.Context, n *Node, r *conn.FeedRequest) (conn.FeedReader, error)
}

// nodeFeed is a Feed on one node.
type nodeFeed struct {
	feed Feed
	node *Node
}

// Resolve implements conn.Feed.
func (f nodeFeed) Resolve(r *conn.FeedRequest) ([]string, error) { return f.feed.Resolve(r) }

// Open implements conn.Feed.
func (f nodeFeed) Open(ctx context.Context, r *conn.FeedRequest) (conn.FeedReader, error) {
	return f.feed.Open(ctx, f.node, r)
}

// checkFeedsLocked returns an error if a prefix of a service's feeds is invalid or in use.
func (s *Services) checkFeedsLocked(name string, x *Service) error {
	for prefix := range x.Feeds {
		if len(prefix) < 3 || prefix[0] != '$' || strings.IndexAny(prefix, "/+#") != len(prefix)-1 || !strings.HasSuffix(prefix, "/") ||
			prefix == "$share/" {
			return fmt.Errorf("service %s: the prefix %q of a feed must have the form $NAME/", name, prefix)
		}
		for other, y := range s.byName {
			if other != name && y.Feeds[prefix] != nil {
				return fmt.Errorf("service %s: the prefix %s is in use by the plugin %s", name, prefix, y.owner)
			}
		}
	}
	return nil
}

// setFeedsLocked gives the node's connections the feeds of all services.
func (n *Node) setFeedsLocked() {
	feeds := map[string]conn.Feed{}
	for _, x := range n.services.byName {
		for prefix, feed := range x.Feeds {
			feeds[prefix] = nodeFeed{feed, n}
		}
	}
	n.broker.Server.SetFeeds(feeds)
}

// feedRevocation extends a revocation to the subscriptions to feeds that depend on what it selects.
type feedRevocation struct {
	hook.Revocation
	server *conn.Server
}

// Subscription implements hook.Revocation.
func (r feedRevocation) Subscription(c *hook.Client, filter string) bool {
	if r.Revocation.Subscription(c, filter) {
		return true
	}
	filters, forbidden := r.server.RequiredFilters(c, filter)
	return forbidden || slices.ContainsFunc(filters, func(f string) bool { return r.Revocation.Subscription(c, f) })
}

// Describe implements hook.Described.
func (r feedRevocation) Describe() (changed, disconnected string) { return describe(r.Revocation) }
