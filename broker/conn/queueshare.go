package conn

import "github.com/lunemq/lunemq/broker/session/registry"

// Without max_online_messages, the long queues of connected clients share a part of memory_limit.
const (
	shortQueue   = 1000     // messages that a queue may always have, within max_queue_bytes
	queueShare   = 4        // memory_limit divided by this is for all longer queues together
	queueGranule = 16 << 10 // bytes by which a queue changes before its charge does
)

// longQueueLimit returns the size of Server.queues in bytes, 0 = unlimited.
func (s *Server) longQueueLimit() int64 {
	_, limit := s.Pressure.Memory()
	return limit / queueShare
}

// longQueueBytes returns the memory of the client's queue if it counts in the ledger, otherwise 0. Called with the
// lock held.
func (c *Conn) longQueueBytes() int64 {
	n, bytes := c.m.InMemory()
	if n < shortQueue || c.m.Limits().Messages >= 0 {
		return 0
	}
	return int64(bytes) + int64(n)*itemBytes
}

// chargeQueue sets the connection's bytes in the ledger. Called with the lock held.
func (c *Conn) chargeQueue(n int64) {
	more := n
	if c.pending != nil {
		more -= c.pending.charged
	}
	if more == 0 || n > 0 && max(more, -more) < queueGranule {
		return
	}
	c.ensurePending().charged = n
	c.releasePending()
	c.srv.queues.Charge(registry.Payer(c.info), more)
}

// OverShare implements registry.Attachment. A long queue grows while it is smaller than the free part of the shared
// memory. So N clients that have stopped get 1/(N+1) of it each, and as much stays free for the next one. The clients of
// one user or tenant get nine tenths together.
func (c *Conn) OverShare() bool {
	own := c.longQueueBytes()
	if own == 0 {
		return false
	}
	limit, used := c.srv.longQueueLimit(), c.srv.queues.Used()
	return limit > 0 && (own >= limit-used || used > limit/2 && c.srv.queues.Check(registry.Payer(c.info), 1) != nil)
}
