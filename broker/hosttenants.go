package broker

import "github.com/lunemq/lunemq/broker/limits/tenancy"

// Tenants returns the limits and the usage of mountpoints on this machine. The broker enforces the limits that a plugin
// sets there. That plugin must call CountTenants about once a second.
func (h *Host) Tenants() *tenancy.Accounts { return h.broker.core.Tenants }

// CountTenants updates the sessions and the queued bytes in Tenants. It passes over all sessions, and must not be called
// concurrently.
func (h *Host) CountTenants() { h.broker.core.CountTenants() }

// RetainedUsage returns the number of retained messages of a mountpoint, and the bytes of memory that they use.
func (h *Host) RetainedUsage(mountpoint string) (messages int, bytes int64) {
	return h.broker.core.Router.Retained().Usage(mountpoint)
}
