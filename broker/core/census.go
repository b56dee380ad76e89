package core

import (
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
)

// censusRest is how many times as long as countUsers has taken the next call waits, unless memory is short.
const censusRest = 9

// watchTenants measures what the clients hold whenever memory may have grown by much, so that one tenant is stopped before the
// measures near memory_limit affect all. It returns when the broker stops.
func (b *Broker) watchTenants() {
	for {
		select {
		case <-b.Pressure.Growth():
		case <-b.stopping:
			return
		}
		if !b.isolates() {
			continue
		}
		begin := time.Now()
		b.countUsers()
		rest := time.Since(begin)
		if b.Pressure.Level() < pressure.High {
			rest *= censusRest
		}
		select {
		case <-time.After(min(rest, watchInterval)):
		case <-b.stopping:
			return
		}
	}
}

// isolates reports whether there are tenants, and so much memory is in use that they must be protected from each other.
func (b *Broker) isolates() bool { return len(b.Tenants.All()) > 0 && b.Pressure.HalfUsed() }

// countUsers calls registry.Registry.CountUsers for the nodes on this machine, and closes connections as that demands.
func (b *Broker) countUsers() {
	isolate, fragmentation := b.isolates(), int64(0)
	if isolate {
		fragmentation = b.Pressure.Fragmentation()
	}
	b.Ledger.ChargeFragmentation(fragmentation)
	if excess := b.Registry.CountUsers(isolate); len(excess) > 0 {
		b.Server.ShedExcess(time.Now(), excess)
	}
	for _, f := range b.Failovers.all() {
		f.Registry.CountUsers(isolate)
	}
}
