package registry

import (
	"cmp"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/store"
)

// tracked returns the connection as Deps.Lifecycle has it, or nil. Called with the lock held.
func (c *Client) tracked() *lifecycle.Connection {
	if c.history == nil {
		return nil
	}
	return c.history.tracked
}

// Tracked reports whether the next incarnation of the node would report the client's connection as lost.
func (c *Client) Tracked() bool {
	c.Lock()
	defer c.Unlock()
	return c.tracked() != nil
}

// track takes the result of lifecycle.Journal.Begin for the present connection. Called with the lock held.
func (c *Client) track(x *lifecycle.Connection) {
	if x != nil {
		c.reg.Lifecycle.Renumber(x)
		c.ensureHistory().tracked = x
	}
}

// ReportConnected tells Deps.Lifecycle that the connection was accepted. The caller holds the lock.
func (c *Client) ReportConnected(now time.Time, q lifecycle.Request) {
	j := c.reg.Lifecycle
	if c.tracked() == nil && j.Wants(c.info) { // a plugin has started since the connection began
		var b store.Batch
		c.track(j.Begin(time.Unix(int64(c.st.Started), 0), c.info, c.st.Expiry, &b))
		c.reg.commit(&b, nil)
		c.Account()
	}
	j.Connected(now, c.tracked(), q)
}

// TrackConnected adds the open connections to Deps.Lifecycle, after that has got a new observer or hook.
func (r *Registry) TrackConnected() {
	r.Each(func(c *Client) bool {
		c.Lock()
		defer c.Unlock()
		if conn, ok := c.conn.(interface{ Machine() *session.Machine }); ok && c.online {
			c.ReportConnected(time.Now(), lifecycle.Request{KeepAlive: uint16(conn.Machine().KeepAlive() / time.Second), CleanStart: !c.st.Persistent()})
		}
		return true
	})
}

// HasConnection is lifecycle.Deps.Online.
func (r *Registry) HasConnection(key mqtt.SessionKey) (has bool) {
	r.with(key, func(c *Client) { has = c.conn != nil })
	return has
}

// Reconnected is lifecycle.Deps.Reconnected.
func (r *Registry) Reconnected(key mqtt.SessionKey) (is bool) {
	r.with(key, func(c *Client) { is = c.info != nil })
	return is
}

// Values of hook.Disconnect.Reason.
const (
	reasonClosed    = "tcp_closed"
	reasonTakenOver = "takenover"
	reasonDiscarded = "discarded"
)

// hookReasons translates the reasons of Disconnected for which EMQX has a name.
var hookReasons = map[string]string{
	"client_disconnect": "normal", "connection_closed": reasonClosed, "connection_lost": reasonClosed,
	"keep_alive_timeout": "keepalive_timeout", "administrative_action": "kicked", "session_taken_over": reasonTakenOver,
}

// reportDisconnected tells Deps.Lifecycle that the client has lost its connection, and prepares f for the hooks. cleanStart is
// that of a connection that takes over. Called with the lock held.
func (c *Client) reportDisconnected(now time.Time, cleanStart bool, f *followUp) {
	reason := reasonClosed // before CONNACK
	if h := c.history; h != nil {
		if h.unreported {
			reason = cmp.Or(hookReasons[h.reason], h.reason)
		}
		f.tracked, h.tracked, h.unreported = h.tracked, nil, false
	}
	if reason == reasonTakenOver && cleanStart {
		reason = reasonDiscarded
	}
	f.disconnect = c.reg.Lifecycle.Disconnected(now, f.tracked, reason)
}
