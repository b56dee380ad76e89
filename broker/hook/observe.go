package hook

import "github.com/lunemq/lunemq/broker/mqtt"

// HasOnDeliver reports whether any plugin has OnDeliver.
func (c *Chain) HasOnDeliver() bool { return c != nil && len(c.onDeliver) > 0 }

// HasOnRegister reports whether any plugin has OnRegister.
func (c *Chain) HasOnRegister() bool { return c != nil && len(c.register) > 0 }

// HasOnMessageAcked reports whether any plugin has OnMessageAcked.
func (c *Chain) HasOnMessageAcked() bool { return c != nil && len(c.acked) > 0 }

// HasOnPublish reports whether any plugin has OnPublish.
func (c *Chain) HasOnPublish() bool { return c != nil && len(c.publish) > 0 }

// HasOnMessageDrop reports whether any plugin has OnMessageDrop.
func (c *Chain) HasOnMessageDrop() bool { return c != nil && len(c.drop) > 0 }

// each calls f for every observer. A panic in one does not affect the others.
func each[T any](c *Chain, point string, list []entry[T], f func(T)) { eachFor(c, point, list, nil, f) }

// eachFor is each for the observers whose topic filters match a message.
func eachFor[T any](c *Chain, point string, list []entry[T], m *mqtt.Message, f func(T)) {
	for i := range list {
		o := &list[i]
		if o.topics != nil && !o.topics(m.Topic) {
			continue
		}
		func() {
			var v Verdict
			defer o.end(o.begin(), &v)
			defer func() {
				if r := recover(); r != nil {
					v.failed = true
					if c.onPanic != nil {
						c.onPanic(o.plugin, point, r)
					}
				}
			}()
			f(o.hook)
		}()
	}
}

// OnRegister reports that a client has connected.
func (c *Chain) OnRegister(cl *Client, props *Properties) {
	if c != nil {
		each(c, "on_register", c.register, func(h OnRegister) { h.OnRegister(cl, props) })
	}
}

// OnPublish reports that a message was routed.
func (c *Chain) OnPublish(p *Publish) {
	if c != nil {
		eachFor(c, "on_publish", c.publish, p.Message, func(h OnPublish) { h.OnPublish(p) })
	}
}

// OnSubscribe reports that subscriptions were made.
func (c *Chain) OnSubscribe(s *Subscribe) {
	if c != nil {
		each(c, "on_subscribe", c.subscribe, func(h OnSubscribe) { h.OnSubscribe(s) })
	}
}

// OnTopicUnsubscribed reports that subscriptions are gone; nil = all.
func (c *Chain) OnTopicUnsubscribed(key mqtt.SessionKey, filters []string) {
	if c != nil {
		each(c, "on_topic_unsubscribed", c.unsubscribed, func(h OnTopicUnsubscribed) { h.OnTopicUnsubscribed(key, filters) })
	}
}

// OnMessageAcked reports that a client has acknowledged a delivery.
func (c *Chain) OnMessageAcked(a *Ack) {
	if c != nil {
		eachFor(c, "on_message_acked", c.acked, a.Message, func(h OnMessageAcked) { h.OnMessageAcked(a) })
	}
}

// OnOfflineMessage reports that a message was put into an offline queue.
func (c *Chain) OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message) {
	if c != nil && len(c.offlineMessage) > 0 {
		eachFor(c, "on_offline_message", c.offlineMessage, m, func(h OnOfflineMessage) { h.OnOfflineMessage(key, d, m) })
	}
}

// OnClientWakeup reports that a connection was attached to a session.
func (c *Chain) OnClientWakeup(key mqtt.SessionKey) {
	if c != nil {
		each(c, "on_client_wakeup", c.wakeup, func(h OnClientWakeup) { h.OnClientWakeup(key) })
	}
}

// OnClientOffline reports that a session lost its connection and stays.
func (c *Chain) OnClientOffline(key mqtt.SessionKey, d Disconnect) {
	if c != nil {
		each(c, "on_client_offline", c.offline, func(h OnClientOffline) { h.OnClientOffline(key, d) })
	}
}

// OnClientGone reports that a session ended with its connection.
func (c *Chain) OnClientGone(key mqtt.SessionKey, d Disconnect) {
	if c != nil {
		each(c, "on_client_gone", c.gone, func(h OnClientGone) { h.OnClientGone(key, d) })
	}
}

// OnSessionExpired reports that an offline session was removed.
func (c *Chain) OnSessionExpired(key mqtt.SessionKey) {
	if c != nil {
		each(c, "on_session_expired", c.expired, func(h OnSessionExpired) { h.OnSessionExpired(key) })
	}
}

// OnMessageDrop reports a dropped message.
func (c *Chain) OnMessageDrop(d *Drop) {
	if c != nil {
		eachFor(c, "on_message_drop", c.drop, d.Message, func(h OnMessageDrop) { h.OnMessageDrop(d) })
	}
}

// OnConfigChange reports settings that were changed at run time.
func (c *Chain) OnConfigChange(changed map[string]string) {
	if c != nil {
		each(c, "change_config", c.config, func(h OnConfigChange) { h.OnConfigChange(changed) })
	}
}
