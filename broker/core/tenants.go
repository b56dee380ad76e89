package core

import "github.com/lunemq/lunemq/broker/limits/tenancy"

// CountTenants updates the sessions and the queued bytes of all tenants, including those on nodes that have failed over
// to this machine. It passes over all clients, and must not be called concurrently.
func (b *Broker) CountTenants() {
	sessions := map[*tenancy.Account]int64{}
	b.Registry.CountTenants(sessions)
	for _, other := range b.Failovers.all() {
		other.Registry.CountTenants(sessions)
	}
	for _, a := range b.Tenants.All() {
		a.Sweep()
		a.Sessions.Store(sessions[a])
	}
}
