package core

import (
	"math"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

// diskClass returns the class of a mountpoint. It takes no lock.
func (b *Broker) diskClass(mountpoint string) pressure.Class {
	switch a := b.Tenants.Of(mountpoint); {
	case a == nil:
		return pressure.NoTenant
	case a.Limits().QueuedBytes == tenancy.Unlimited:
		return pressure.NoQuota
	}
	return pressure.HasQuota
}

// quotas adds up the max_queued_bytes of the tenants, and what they use of it.
func (b *Broker) quotas() pressure.Quotas {
	all := b.Tenants.All()
	q := pressure.Quotas{Tenants: len(all)}
	for mountpoint, a := range all {
		if limit := min(a.Limits().QueuedBytes, math.MaxInt64-q.Total); limit > 0 {
			_, used := b.Registry.Usage(mountpoint)
			q.Total, q.Used = q.Total+limit, q.Used+min(used, limit)
		}
	}
	return q
}
