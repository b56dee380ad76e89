package broker

import (
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

// Tenants returns the limits and the counters of mountpoints on this machine. The broker enforces the limits that a
// plugin sets there.
func (h *Host) Tenants() *tenancy.Accounts { return h.broker.core.Tenants }

// TenantUsage returns what a mountpoint other than the default one holds on this machine.
func (h *Host) TenantUsage(mountpoint string) core.TenantUsage {
	return h.broker.core.TenantUsage(mountpoint)
}
