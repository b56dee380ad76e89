package conn

import "github.com/lunemq/lunemq/broker/limits/ledger"

// ChargeTo opens the server's pools in a ledger. It must be called before the first connection.
func (s *Server) ChargeTo(l *ledger.Ledger) {
	s.ledger = l
	s.connections = l.Pool(ledger.Budget{Name: "tenant_connections", Resource: ledger.Slots, Migrates: true,
		TenantLimit: func(mountpoint string) int64 { return s.Tenants.Of(mountpoint).Limits().Connections }})
	s.queues = l.Pool(ledger.Budget{Name: "queues.long", Resource: ledger.Memory, Limit: s.longQueueLimit, Separate: true})
	s.reservations.ledger = l
	s.reservations.pool = l.Pool(ledger.Budget{Name: "large_packets", Resource: ledger.Memory,
		Limit: func() int64 { return s.Pressure.Packets().Receiving }})
}

// slots returns the pool of a listener's connections whose clients are logged in.
func (s *Server) slots(d *Listener) *ledger.Pool {
	p := d.slots.Load()
	if p == nil {
		p = s.ledger.Pool(ledger.Budget{Name: "connections." + d.Info.Name, Resource: ledger.Slots})
		d.slots.Store(p)
	}
	return p
}

// Connections returns the number of connections of a mountpoint other than the default one.
func (s *Server) Connections(mountpoint string) int64 { return s.connections.UsedIn(mountpoint) }
