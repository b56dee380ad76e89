package hook

import (
	"context"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// The methods of this file ask only the plugins that have Plugin.Rules. They do not block, and are neither counted nor traced.

// GrantsByHook reports whether a plugin without Plugin.Rules can permit subscriptions.
func (c *Chain) GrantsByHook() bool {
	return c != nil && slices.ContainsFunc(c.authOnSubscribe, func(e entry[AuthOnSubscribe]) bool { return !e.rules && !e.prepares })
}

// RulesOnSubscribe returns the first decision of an ACL on an entry of a SUBSCRIBE, or Next. rewritten says that a hook has
// changed the filter, see Plugin.Withholds.
func (c *Chain) RulesOnSubscribe(client *Client, t Topic, rewritten bool) Decision {
	if c == nil {
		return Next
	}
	for i := 0; rewritten && i < len(c.authz); i++ {
		if withholds := c.authz[i].Withholds; withholds != nil && withholds(client, t.Filter).Decision == Deny {
			return Deny
		}
	}
	q := &Subscribe{Client: client, Again: true, Topics: []Topic{t}}
	for i := range c.authOnSubscribe {
		if e := &c.authOnSubscribe[i]; e.rules {
			v, res := e.hook.AuthOnSubscribe(context.Background(), q)
			if d := res.verdict(&v, 0).Decision; d != Next {
				return d
			}
		}
	}
	return Next
}

// RulesOnPermit decides whether a permit is still valid. One that an ACL gave needs an ACL now. One that a hook gave stands,
// unless an ACL ahead of all hooks refuses it.
func (c *Chain) RulesOnPermit(client *Client, p *mqtt.Permit) Verdict {
	if c == nil {
		return noPlugin
	}
	q := &Publish{Client: client, Message: &mqtt.Message{Mountpoint: client.Key.Mountpoint, Publisher: client.Key,
		Topic: p.Request.Topic, QoS: p.Request.QoS, Retain: p.Request.Retain}}
	var last passed
	prepared := false
	for i := range c.authOnPublish {
		switch e := &c.authOnPublish[i]; {
		case e.rules:
			v, _ := e.hook.AuthOnPublish(context.Background(), q)
			if v.Decision != Next {
				return v
			}
			last.note(e.plugin, &v)
		case e.prepares: // it grants nothing, but later hooks may have seen another topic
			prepared = prepared || e.topics == nil || e.topics(p.Request.Topic)
		case !p.ByRules && (prepared || e.topics == nil || e.topics(p.Request.Topic)):
			return Accept
		}
	}
	if !p.ByRules {
		return Accept
	}
	return last.undecided(len(c.authOnPublish), c.authzListed)
}

// Deleted reports whether Plugin.Deleted of any plugin reports true.
func (c *Chain) Deleted(p mqtt.Principal) bool {
	for i := range c.Plugins() {
		if deleted := c.plugins[i].Deleted; deleted != nil && deleted(p) {
			return true
		}
	}
	return false
}
