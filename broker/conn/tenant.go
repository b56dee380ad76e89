package conn

import (
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// account returns the account of the client's mountpoint, or nil.
func (e *endpoint) account() *tenancy.Account { return e.srv.Tenants.Of(e.info.Key.Mountpoint) }

// tenantFull is the refusal of a client whose tenant has reached max_connections.
//
// Spec: MQTT 5.0 §3.2.2.2.
func tenantFull(c *hook.Client) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded,
		Reason: fmt.Sprintf("the tenant %q has reached its max_connections on this node", c.Key.Mountpoint)}
}

// exemptFromTenantLimit reports whether a client may connect although its tenant is full: it is part of the broker, or
// replaces a connection.
func (s *Server) exemptFromTenantLimit(d *Listener, c *hook.Client) bool {
	return d.InProcess || s.online(c)
}

// sessionExpiry returns the session expiry interval that the tenant permits.
func (c *Conn) sessionExpiry(asked time.Duration) time.Duration {
	if c.listener.InProcess {
		return asked
	}
	return c.account().Expiry(asked)
}

// paceTenant counts a message. Above the tenant's max_message_rate, the client is not read for a while.
func (in *reader) paceTenant(now time.Time) {
	if a := in.conn.account(); a != nil {
		if wait := a.Pace(now); wait > 0 {
			a.Throttled.Add(1)
			in.conn.throttle(now, wait)
		}
	}
}

// A tenant writes its own rules, and can make each decision take tens of microseconds. These limits keep a series of decisions
// from delaying the other connections of the event loop.
const (
	tenantSlice   = time.Millisecond // after which Receive leaves further packets for its next call
	tenantFilters = 16               // a packet with more goes to a worker
)

// sliceEnd returns when a Receive that begins now must yield; zero = never.
func (c *Conn) sliceEnd() time.Time {
	if c.client.Load() == nil || c.account() == nil {
		return time.Time{}
	}
	return time.Now().Add(tenantSlice)
}

// manyFilters reports whether a packet with n topic filters needs a worker.
func (c *Conn) manyFilters(n int) bool {
	return n > filterChunk || n > tenantFilters && c.account() != nil
}

// inTurn calls authorize, which decides on n filters. Unless it may block, a tenant's workers do that one at a time, so that many
// connections do not take all processors. Called without the lock.
func (c *Conn) inTurn(n int, blocks bool, authorize func()) {
	if a := c.account(); a != nil && n > tenantFilters && !blocks {
		a.Authorizing.Lock()
		defer a.Authorizing.Unlock()
	}
	authorize()
}

// countRouted counts messages of the client and their deliveries for its tenant.
func (e *endpoint) countRouted(messages, deliveries int) {
	if a := e.account(); a != nil {
		a.Received.Add(int64(messages))
		a.Deliveries.Add(int64(deliveries))
	}
}

// tenantRetainedError is errRetained for the limit of a tenant, whose mountpoint it is.
type tenantRetainedError string

func (e tenantRetainedError) Error() string {
	return fmt.Sprintf("conn: the message is not retained: the tenant %q has reached its max_retained_bytes", string(e))
}

func (tenantRetainedError) Is(target error) bool { return target == errRetained }

// countUnretained counts an error of MayRetain for the tenant whose limit has caused it.
func (s *Server) countUnretained(err error) {
	var tenant tenantRetainedError
	if errors.As(err, &tenant) {
		if a := s.Tenants.Of(string(tenant)); a != nil {
			a.RetainRefused.Add(1)
		}
	}
}
