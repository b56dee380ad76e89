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

// quotas adds up the max_queued_bytes of the tenants.
func (b *Broker) quotas() pressure.Quotas {
	all := b.Tenants.All()
	q := pressure.Quotas{Tenants: len(all)}
	for _, a := range all {
		if n := a.Limits().QueuedBytes; n == tenancy.Unlimited {
			q.Without++
		} else {
			q.Total += min(n, math.MaxInt64-q.Total)
		}
	}
	return q
}
