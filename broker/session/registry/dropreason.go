package registry

import (
	"unique"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
)

// DropReason returns the reason for which m would be dropped if it were delivered to the client now,
// DropNone if it would be kept. It does not cover on_deliver and the client's maximum packet size.
func (c *Client) DropReason(m *mqtt.Message, d mqtt.Delivery) mqtt.DropReason {
	c.Lock()
	defer c.Unlock()
	switch {
	case c.dead:
		return mqtt.DropSessionEnded
	case c.forbids(m.Topic):
		return mqtt.DropNoPermission
	case d.QoS > mqtt.AtMostOnce:
		if full := c.full(m.Size(), d, false); full != mqtt.DropNone && !c.makesRoom(m.Size(), full) {
			return full
		}
		return mqtt.DropNone
	case !c.online:
		return mqtt.DropOffline
	case c.conn.OverShare():
		return mqtt.DropUserFull
	case c.queued() > 0 && !c.conn.HasRoom(1):
		return mqtt.DropQueueFull
	}
	return c.overQuota(m.Size(), &d, false)
}

// QueueLimit returns the setting and the value of the limit that a full queue has reached, "" if the
// session has ended. size is that of the dropped message.
func (c *Client) QueueLimit(size int) (key string, limit int) {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return "", 0
	}
	l, key := c.limits(), "max_offline_messages"
	if c.online {
		l, key = c.conn.Limits(), "max_online_messages"
	}
	l = c.st.Bound(l)
	count, bytes := c.st.Queued()
	if l.Messages < 0 || count < l.Messages && l.Bytes > 0 && bytes+size > l.Bytes {
		return "max_queue_bytes", l.Bytes
	}
	return key, l.Messages
}

// Online reports whether the client is connected.
func (c *Client) Online() bool { return c.Readiness() > mqtt.Offline }

// Peer returns the address of the current or last connection. It returns "" if that is unknown or the
// client is locked, so that log lines never wait.
func (c *Client) Peer() string {
	if !c.mu.TryLock() {
		return ""
	}
	defer c.Unlock()
	if c.info == nil || !c.info.Peer.IsValid() {
		return ""
	}
	return c.info.Peer.String()
}

// limits returns the limits of the offline queue. Called with the lock held.
func (c *Client) limits() queue.Limits {
	if c.offline == (unique.Handle[queue.Limits]{}) { // not connected since the start
		return queue.Limits{}
	}
	return c.offline.Value()
}

// offlineLimits is limits for the next message. Called with the lock held.
func (c *Client) offlineLimits() queue.Limits {
	l := c.limits()
	if l.KeepsBacklog && c.conn != nil { // the client waits for CONNACK, and then has no limit on the number either
		l.Messages = -1
	}
	return l
}
