package hook

import "github.com/lunemq/lunemq/broker/mqtt"

// Disconnect is an argument of OnClientOffline and OnClientGone.
type Disconnect struct {
	// Reason says why the connection has ended, in EMQX's words: normal, tcp_closed, keepalive_timeout, kicked, takenover,
	// discarded; or NodeLost; or else the name of the reason code with which the broker has closed it, such as not_authorized.
	// It is discarded, too, if a session without a connection is deleted.
	Reason string
	// Connection is the number that the connection has in client events. It is 0 if no connection has ended, or the broker
	// does not track it.
	Connection uint64
	// Late is set if the call does not come when the connection ends: after NodeLost, or after a stale call.
	Late bool
	// Stale is set if the call says nothing about the client's present state: it is late and the client has connected again, or
	// this node has no lease and cannot tell. In that case a late call follows, unless the client has connected again.
	Stale bool
	// Holder implements Hold. It may be nil.
	Holder func() (release func())
}

// NodeLost is the Disconnect.Reason for a connection whose node has crashed or failed over, see Plugin.ReportLost.
const NodeLost = "node_lost"

// Hold is for a hook that does its work after it has returned. If the node crashes or stops before release is called, the next
// incarnation calls the hook again. Hold must be called during the hook, and release at most once.
func (d Disconnect) Hold() (release func()) {
	if d.Holder == nil {
		return func() {}
	}
	return d.Holder()
}

// ReportsLost reports whether any plugin has a disconnect hook and Plugin.ReportLost.
func (c *Chain) ReportsLost() bool { return c != nil && len(c.lostOffline)+len(c.lostGone) > 0 }

// ReportLost reports a connection of the node's previous incarnation to those plugins.
func (c *Chain) ReportLost(key mqtt.SessionKey, persistent bool, d Disconnect) {
	switch {
	case c == nil:
	case persistent:
		each(c, "on_client_offline", c.lostOffline, func(h OnClientOffline) { h.OnClientOffline(key, d) })
	default:
		each(c, "on_client_gone", c.lostGone, func(h OnClientGone) { h.OnClientGone(key, d) })
	}
}
