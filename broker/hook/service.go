package hook

import (
	"context"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// ControlPrefix begins the topic names of services. Traces do not show the payloads of these topics, which may have
// passwords.
const ControlPrefix = "$CONTROL/"

// Service answers the requests that clients publish to one topic below ControlPrefix. Requests are not routed, and
// no other plugin sees them.
type Service interface {
	// Authorize decides whether a client may send requests. It must not block or have side effects.
	Authorize(c *Client) Verdict
	// Serve handles an authorized request, and may block. The client's later packets wait, and the request is
	// acknowledged when Serve has returned.
	Serve(ctx context.Context, c *Client, payload []byte)
}

// Service returns the service of a topic name and its plugin, or nil. Only plugins that authorize on the listener
// offer their services.
func (c *Chain) Service(topic string) (s Service, plugin string) {
	if c == nil || !strings.HasPrefix(topic, ControlPrefix) {
		return nil, ""
	}
	for i := range c.authz {
		if s := c.authz[i].Services[topic]; s != nil {
			return s, c.authz[i].Name
		}
	}
	return nil, ""
}

// RefusesUnsubscribe returns the reason code with which a plugin refuses to end a subscription, or Success.
func (c *Chain) RefusesUnsubscribe(client *Client, filter string) mqtt.ReasonCode {
	if c != nil {
		for i := range c.authz {
			if permits := c.authz[i].MayUnsubscribe; permits != nil && !permits(client, filter) {
				return mqtt.NotAuthorized
			}
		}
	}
	return mqtt.Success
}
