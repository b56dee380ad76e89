package registry

import (
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// account returns the account of the client's mountpoint, or nil.
func (c *Client) account() *tenancy.Account { return c.reg.Tenants.Of(c.key.Mountpoint) }

// overTenantLimit reports whether a message would have to wait in the queue, and the tenant has no room for it. Called
// with the lock held.
func (c *Client) overTenantLimit(a *tenancy.Account, m *mqtt.Message, d mqtt.Delivery) bool {
	if a == nil {
		return false
	}
	n, bytes := c.st.Queued()
	waits := c.online && n > 0 || !c.online && d.QoS > mqtt.AtMostOnce
	return waits && !a.Fits(c, bytes+m.Size())
}

// chargeTenant updates the queued bytes of the client in an account, which may be nil. Called with the lock held.
func (c *Client) chargeTenant(a *tenancy.Account) {
	if a == nil {
		return
	}
	if _, bytes := c.st.Queued(); bytes > 0 {
		a.Charge(c, bytes)
	}
}

// CountTenants adds the number of sessions to sessions by account, and corrects their queued bytes. Deliveries only note
// that a queue grows, so this must be called regularly.
func (r *Registry) CountTenants(sessions map[*tenancy.Account]int64) {
	r.Each(func(c *Client) bool {
		if a := c.account(); a != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			if !c.dead && c.st != nil {
				_, bytes := c.st.Queued()
				a.Charge(c, bytes)
				sessions[a]++
			}
		}
		return true
	})
}
