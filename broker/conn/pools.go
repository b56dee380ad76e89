package conn

import (
	"net/netip"
	"runtime"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// ChargeTo opens the server's pools in a ledger. It must be called after Ledger.LimitTenants, and before the first connection.
func (s *Server) ChargeTo(l *ledger.Ledger) {
	s.ledger = l
	s.retainedReaders = make(tenancy.Semaphore, 2*runtime.GOMAXPROCS(0))
	s.connections = l.Pool(ledger.Budget{Name: "tenant_connections", Resource: ledger.Slots, Migrates: true,
		TenantLimit: func(mountpoint string) int64 { return s.Tenants.Of(mountpoint).Limits().Connections }})
	s.queues = l.Pool(ledger.Budget{Name: "queues.long", Resource: ledger.Memory, Limit: s.longQueueLimit, Separate: true})
	s.connectionMemory = l.Pool(ledger.Budget{Name: "connection_memory", Resource: ledger.Memory, Limit: s.partOfMemory(2)})
	s.handshakes = l.Pool(ledger.Budget{Name: "handshakes", Resource: ledger.Memory, Bursts: true, Limit: s.partOfMemory(16)})
	// Separate, or clients without credentials could use up a tenant's share of memory.
	s.loginInput = l.Pool(ledger.Budget{Name: "login_input", Resource: ledger.Memory, Limit: s.partOfMemory(16), Separate: true})
	s.pending = l.Pool(ledger.Budget{Name: "pending_connections", Resource: ledger.Memory, Separate: true,
		Limit: func() int64 { return l.TenantMemory().Capacity() / 4 }, Bursts: true})
	s.loginChecks = l.Pool(ledger.Budget{Name: "login_checks", Resource: ledger.Memory, Separate: true, Limit: s.pending.Capacity, Bursts: true})
	// Separate, because a tenant that has reached its share of memory must still be able to replace its connections.
	s.registrations = l.Pool(ledger.Budget{Name: "registrations", Resource: ledger.Memory, Bursts: true, Limit: s.partOfMemory(16), Separate: true})
	s.openGrowth(l)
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

func (s *Server) partOfMemory(divisor int64) func() int64 {
	return func() int64 {
		_, limit := s.Pressure.Memory()
		return limit / divisor
	}
}

// connectionBytes returns about the memory that a client can make the broker keep for its connection, apart from what Buffered
// measures. With TLS or WebSocket that includes goroutines and the buffers of the engine.
func (l *Listener) connectionBytes() int64 {
	if l.TLS || l.WebSocket {
		return 64 << 10
	}
	return 2 << 10
}

// footprint returns the bytes of an authenticated client in Server.connectionMemory.
func (c *Conn) footprint() int64 {
	return c.listener.connectionBytes() + int64(c.info.Listener.HandshakeBytes+len(c.info.Key.ClientID)+len(c.info.Username))
}

// lingering is the charge for a tenant's connection that has ended, but is not closed yet. That can take long: the client may not read, or
// the tenant's goroutine may be busy. Its session has other token rules and certificates by then.
type lingering struct {
	account *tenancy.Account
	memory  *ledger.Hold
}

// chargeLingering is called with the lock held, before the connection is marked as ended.
func (c *Conn) chargeLingering() {
	if c.ended || c.login < admitted {
		return
	}
	if a := c.account(); a != nil {
		a.Lingering.Add(1)
		memory := c.srv.connectionMemory.Hold(registry.Payer(c.info))
		memory.Charge(int64(c.info.Grants().Bytes() + c.info.CertBytes()))
		c.ensurePending().lingering = &lingering{a, memory}
	}
}

// releaseLingering reverses chargeLingering. Called with the lock held.
func (c *Conn) releaseLingering() {
	if w := c.pending; w != nil && w.lingering != nil {
		w.lingering.account.Lingering.Add(-1)
		w.lingering.memory.Close()
		w.lingering = nil
		c.releasePending()
	}
}

// A client needs no room to replace its connection, unless those that its tenant has replaced add up. Beyond minLingering, they may be at
// most a part of its connections: any number of clients can reconnect at once at max_connections, but the descriptors that a tenant
// leaves to others are few.
const (
	minLingering         = 16
	lingeringAtLimit     = 2  // divisor at a limit of the tenant
	lingeringAtLastSlots = 16 // divisor at its share of the node's connections
)

// mayReplace reports whether a client of a mountpoint needs no room to replace its connection.
func (s *Server) mayReplace(mountpoint string, divisor int64) bool {
	a := s.Tenants.Of(mountpoint)
	return a == nil || a.Lingering.Load() < minLingering+s.Connections(mountpoint)/divisor
}

// mayExceedMemory is mayReplace for the tenant's memory.
func (s *Server) mayExceedMemory(mountpoint string) bool {
	a := s.Tenants.Of(mountpoint)
	return a == nil || a.Lingering.Load() < minLingering || !s.Registry.Overdrawn(mountpoint)
}

var tenantMemoryFull = hook.Verdict{Decision: hook.Deny, Outage: hook.MemoryOutage,
	Reason: "the tenant or its user has reached its share of memory_limit, or its max_memory (see ledger show); close connections, or raise the limit"}

// hasRoomForPrincipal reports whether a client's principal is charged already, or its tenant may have another one. A principal stays in
// memory as long as any of its messages is stored, which cannot always be refused.
func (s *Server) hasRoomForPrincipal(c *hook.Client) bool {
	return !s.Registry.Overdrawn(c.Key.Mountpoint) || s.ledger.TenantMemory().UsedBy(registry.Payer(c)) > 0
}

// ListenerMemory implements listener.Memory.
type ListenerMemory struct {
	Server   *Server
	Listener *Listener
}

// Admit charges an unfinished handshake or login to the listener, with the input that it may always send. That applies to all
// listeners of a broker with tenants, because a plugin can move a client to any mountpoint.
func (m ListenerMemory) Admit() (hold *ledger.Hold, fits bool) { return m.admit(0) }

// admit is Admit for a connection with so many more bytes.
func (m ListenerMemory) admit(more int64) (hold *ledger.Hold, fits bool) {
	if len(m.Server.Tenants.All()) == 0 {
		return nil, true
	}
	hold, size := m.Server.pending.Hold(m.Listener.loginPayer()), m.Listener.connectionBytes()+smallLogin+more
	if hold.Reserve(size) == nil {
		return hold, true
	}
	hold.Charge(size) // it replaces another one
	return hold, false
}

// HandshakeHold charges the client's network in the mountpoint of the listener.
func (m ListenerMemory) HandshakeHold(peer netip.Addr) *ledger.Hold {
	return m.Server.handshakes.Hold(hook.Anonymous(m.Listener.Mountpoint, peer))
}
