package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Jobs is how many subscriptions wait for their retained messages.
func (c *Conn) Jobs() int {
	defer c.unlock(c.lock())
	if c.pending == nil || c.pending.jobs == nil {
		return 0
	}
	return len(c.pending.jobs.list)
}

// Live is how many topics are noted of which the client has had a live message.
func (c *Conn) Live() int {
	defer c.unlock(c.lock())
	if c.pending == nil {
		return 0
	}
	return len(c.pending.live)
}

// Loading reports whether the backlog is being read.
func (c *Conn) Loading() bool {
	defer c.unlock(c.lock())
	return c.running.has(loadingBacklog)
}

// RetainedPage reads retained messages for a subscription, as sendRetained does,
// and returns what delivers them to the client.
func (c *Conn) RetainedPage(sub mqtt.Subscription) (deliver func()) {
	now := time.Now()
	pages := c.appendFirstRetained(now, nil, []retainJob{{sub: sub}})
	return func() {
		cl := c.lock()
		sent := c.sendFirstRetained(now, cl, pages)
		c.unlock(cl)
		if sent != nil {
			sent()
		}
	}
}

// Waiting is how many bytes of output wait, and Own how many bytes of memory
// they take for this client alone. For a caller without any client's lock but
// one of a connection that is not c's.
func (c *Conn) Waiting() int { return c.m.Pending() }
func (c *Conn) Own() int     { return c.m.Held() }

// CloseStalled runs the periodic check for clients that have stopped within a large packet.
func (s *Server) CloseStalled() { s.reservations.closeStalled() }
