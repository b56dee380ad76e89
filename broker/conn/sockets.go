package conn

import (
	"cmp"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/socket"
)

// The kernel's socket buffers are outside memory_limit, but all clients share their limit (tcp_mem, or that of the cgroup).
const (
	socketsEvery = time.Second
	socketsGrace = 5 // checks for which a tenant may exceed its allowance, for example with a broadcast
)

// socketAllowance returns the bytes of output that the sockets of a tenant may hold together.
func socketAllowance(memoryLimit int64) int64 { return max(memoryLimit/16, min(memoryLimit/4, 64<<20)) }

// control calls f with the connection's socket, if it has one.
func (c *Conn) control(f func(fd int)) {
	if s, is := c.ec.(engine.Socket); is {
		s.Control(f)
	}
}

// limitSocket is called for a tenant's client, once it is charged to Server.connectionMemory.
func (c *Conn) limitSocket() {
	c.control(func(fd int) {
		socket.LimitTenant(fd)
		c.srv.watchSockets()
	})
}

// ClosingSocket implements engine.SocketCloser.
func (c *Conn) ClosingSocket(fd int) {
	cl := c.lock()
	ofTenant := c.login >= admitted && c.account() != nil // until then, a login may change the key
	c.unlock(cl)
	if ofTenant {
		socket.DiscardOutput(fd)
	}
}

// skipLinger keeps a TLS or WebSocket connection that is being closed from waiting for its client, if the tenant is overdrawn or has many
// such connections. A takeover needs no room, so the replaced ones would add up. While memory is short it does the same for any connection with many
// token rules, which are no longer charged. Called with the lock held.
func (c *Conn) skipLinger() {
	mountpoint := c.info.Key.Mountpoint
	if (c.listener.TLS || c.listener.WebSocket) && c.login >= admitted && (c.srv.Registry.Overdrawn(mountpoint) || !c.srv.mayReplace(mountpoint, lingeringAtLimit)) ||
		c.srv.Pressure.Level() >= pressure.High && c.info.Grants().Bytes() > registry.LargeGrants {
		c.control(socket.Shutdown)
	}
}

// watchSockets has shedSockets called regularly, as long as tenants have connections.
func (s *Server) watchSockets() {
	if s.connectionMemory.Used() > 0 && !s.watchesSockets.Swap(true) {
		time.AfterFunc(socketsEvery, func() {
			s.shedSockets()
			s.watchesSockets.Store(false)
			s.watchSockets()
		})
	}
}

// shedSockets limits the output and the input in the sockets of tenants. Publishers that are paused have much input without doing anything
// wrong, so that is tolerated until it threatens the kernel's limit.
func (s *Server) shedSockets() {
	if _, limit := s.Pressure.Memory(); limit > 0 {
		s.fullOutput = s.shedFullest(socket.Output, socketAllowance(limit), s.fullOutput,
			"the clients of this tenant leave more output unread than their share of memory_limit")
		s.fullInput = s.shedFullest(socket.Input, pressure.SafeSocketMemory(), s.fullInput,
			"the input of this tenant takes too much of the kernel's memory for sockets; publish more slowly, or set buffer_sizes of its listener")
	}
}

// shedFullest closes the connections with the fullest sockets, until each tenant is within allowance bytes; 0 = unlimited. It returns
// for how many consecutive checks each tenant has exceeded that. before is its last result.
func (s *Server) shedFullest(measure func(fd int) int, allowance int64, before map[string]int, reason string) map[string]int {
	if all, known := pressure.SocketMemory(); allowance <= 0 || known && all <= allowance {
		return nil
	}
	var list []holder
	s.Registry.Each(func(cl *registry.Client) bool {
		if s.Tenants.Of(cl.Key().Mountpoint) == nil {
			return true
		}
		cl.Lock()
		c, _ := cl.Connection().(*Conn)
		cl.Unlock()
		if c != nil {
			c.control(func(fd int) {
				if n := measure(fd); n > 0 {
					list = append(list, holder{conn: c, bytes: n})
				}
			})
		}
		return true
	})
	slices.SortFunc(list, func(a, b holder) int { return cmp.Compare(a.bytes, b.bytes) })
	held, exceeded := map[string]int64{}, map[string]int{}
	for _, h := range list {
		tenant := h.conn.info.Key.Mountpoint
		held[tenant] += int64(h.bytes)
		if held[tenant] <= allowance {
			continue
		}
		exceeded[tenant] = before[tenant] + 1
		if before[tenant] >= socketsGrace {
			h.conn.control(socket.ResetOnClose)
			h.conn.shed(time.Now(), reason)
		}
	}
	return exceeded
}
