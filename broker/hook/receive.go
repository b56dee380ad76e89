package hook

// FiltersDeliveries reports whether any plugin has Plugin.MayReceive.
func (c *Chain) FiltersDeliveries() bool { return c != nil && len(c.mayReceive) > 0 }

// MayReceive reports whether all plugins that authorize on the client's listener permit it to receive messages
// with a topic name. It does not block.
func (c *Client) MayReceive(topic string) bool {
	return c.Listener == nil || c.Listener.Chain == nil || c.Listener.Chain.Load().MayReceive(c, topic)
}

// MayReceive reports whether Plugin.MayReceive of all plugins reports true.
func (c *Chain) MayReceive(client *Client, topic string) bool {
	if c != nil {
		for _, permits := range c.mayReceive {
			if !permits(client, topic) {
				return false
			}
		}
	}
	return true
}

// receiveFilter returns a filter that also permits what an earlier plugin allows.
func receiveFilter(permits func(*Client, string) bool, earlier []Plugin) func(*Client, string) bool {
	for _, p := range earlier {
		if own, allows := permits, p.AllowsReceive; allows != nil {
			permits = func(c *Client, topic string) bool { return own(c, topic) || allows(c, topic) }
		}
	}
	return permits
}
