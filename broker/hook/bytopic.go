package hook

import "time"

// PermitsTopic reports whether a client may publish to a topic, whatever else is in the message. If not,
// AuthOnPublish must decide. The caller counts the permitted messages with t.Permitted.
func (c *Chain) PermitsTopic(client *Client, topic string, t *Counts) bool {
	if c == nil {
		return false
	}
	for i := range c.authOnPublish {
		e, n := &c.authOnPublish[i], t.of(c, i)
		n.skipped = !e.wants(topic)
		if n.skipped {
			continue
		}
		if e.byTopic == nil {
			return false
		}
		switch d, known := askTopic(e, n, client, topic); {
		case !known || d == Deny:
			return false
		case d == OK:
			t.permitting = i
			return true
		}
	}
	return false
}

// askTopic calls ByTopic of a plugin. If the plugin needs the message, the call of AuthOnPublish is timed instead.
func askTopic(e *entry[AuthOnPublish], n *counts, client *Client, topic string) (d Decision, known bool) {
	timed := n.next == 0 && e.stats != nil
	var began time.Time
	if timed {
		began = time.Now()
	}
	if d, known = e.byTopic(client, topic); !known {
		return d, false
	}
	if timed {
		n.next = sampleInterval
		e.stats.Latency.Observe(time.Since(began))
	}
	n.next--
	return d, true
}

// Permitted counts n messages that the last call of PermitsTopic has permitted.
func (t *Counts) Permitted(n int) {
	for i := range t.list[:t.permitting+1] {
		if t.list[i].skipped {
			continue
		}
		d := Next
		if i == t.permitting {
			d = OK
		}
		t.list[i].calls += uint32(n)
		t.list[i].by[d] += uint32(n)
	}
}
