package conn

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// largeCost is the cost in bytes from which a packet needs a reservation. The cost of a PUBLISH is its
// size, that of other packets pressure.Expansion times their size.
const largeCost = 256 << 10

// reservation is the right to receive and store one large packet.
type reservation struct {
	conn    *Conn // nil for a Local client, whose caller limits how long input may take
	watch   *pressure.Watch
	wake    func() // called when a request that had to wait is granted
	owner   mqtt.Principal
	party   mqtt.Principal // of owner; set by request
	cost    int64
	granted atomic.Bool
	arrived atomic.Int64 // bytes since the last check for stalled senders

	checked bool // it was granted before that check; guarded by reservations.mu
	waited  bool // input has waited for it in this period of the keep alive; guarded by the client's lock
}

// reservations limits the memory of large packets in progress. A connection is not read beyond the
// header of such a packet until it has a reservation, so TCP slows its client down. Requests are
// granted in order, but one user or tenant gets at most half of the budget. Safe for concurrent use; under its
// lock only that of the pool is taken.
type reservations struct {
	ledger *ledger.Ledger
	pool   *ledger.Pool // the cost of the granted ones

	mu      sync.Mutex
	waiting []*reservation
	granted map[*reservation]struct{}
	timer   *time.Timer // for closeStalled; nil = not running
}

// request queues r, and grants it at once if there is room.
func (rs *reservations) request(r *reservation) {
	r.party = rs.ledger.Party(r.owner)
	rs.mu.Lock()
	if rs.granted == nil {
		rs.granted = map[*reservation]struct{}{}
	}
	rs.waiting = append(rs.waiting, r)
	ready := rs.grant(r.watch.Packets().Receiving)
	if len(rs.waiting) > 0 && rs.timer == nil {
		rs.timer = time.AfterFunc(stallTimeout, rs.closeStalled)
	}
	rs.mu.Unlock()
	for _, x := range ready {
		if x != r {
			x.wake()
		}
	}
}

// release ends reservations, granted or not.
func (rs *reservations) release(list ...*reservation) {
	if len(list) == 0 {
		return
	}
	rs.mu.Lock()
	for _, r := range list {
		if _, has := rs.granted[r]; !has {
			rs.waiting = slices.DeleteFunc(rs.waiting, func(x *reservation) bool { return x == r })
			continue
		}
		delete(rs.granted, r)
		rs.pool.Release(r.owner, r.cost)
	}
	ready := rs.grant(list[0].watch.Packets().Receiving)
	if len(rs.waiting) == 0 && rs.timer != nil {
		rs.timer.Stop()
		rs.timer = nil
	}
	rs.mu.Unlock()
	for _, r := range ready {
		r.wake()
	}
}

// grant grants and returns the waiting requests that fit into budget bytes; 0 is unlimited. A request
// counts as half of the budget at most, so each fits in the end. Called with the lock held.
func (rs *reservations) grant(budget int64) (ready []*reservation) {
	full, fullParties := false, map[mqtt.Principal]bool{}
	rs.waiting = slices.DeleteFunc(rs.waiting, func(r *reservation) bool {
		if budget > 0 {
			r.cost = max(1, min(r.cost, budget/2))
		}
		switch party := r.party; {
		case budget == 0:
		case full || fullParties[party]:
			return false
		case rs.pool.UsedByParty(r.owner)+r.cost > budget/2:
			fullParties[party] = true
			return false
		case rs.pool.Used()+r.cost > budget:
			full = true
			return false
		}
		rs.granted[r] = struct{}{}
		rs.pool.Charge(r.owner, r.cost)
		r.granted.Store(true)
		ready = append(ready, r)
		return true
	})
	return ready
}

// maxChecks is the number of checks for stalled senders within which a packet must arrive while another
// user waits for its first reservation.
const maxChecks = 12

// closeStalled closes the connections that have a reservation and have stopped sending, while others
// wait for one. If a user has none at all, it also closes those that send too slowly for maxChecks.
func (rs *reservations) closeStalled() {
	var stalled []*reservation
	rs.mu.Lock()
	if rs.timer != nil {
		starved, starvedIn := false, map[mqtt.Principal]bool{} // a party has nothing; a user within a party has nothing
		for _, r := range rs.waiting {
			if rs.pool.UsedBy(r.owner) == 0 {
				starved, starvedIn[r.party] = starved || rs.pool.UsedByParty(r.owner) == 0, true
			}
		}
		for r := range rs.granted {
			least := int64(minProgress)
			if starved || starvedIn[r.party] {
				least = max(least, r.cost/maxChecks)
			}
			if r.arrived.Swap(0) < least && r.checked && r.conn != nil {
				stalled = append(stalled, r)
			}
			r.checked = true
		}
		rs.timer.Reset(stallTimeout)
	}
	rs.mu.Unlock()
	for _, r := range stalled {
		cl := r.conn.lock()
		idle := r.conn.reservation() == r && (r.conn.paused.has(forOutput) || !r.conn.inputPaused()) // the client is the cause
		r.conn.unlock(cl)
		if idle {
			r.conn.shed(time.Now(), "the client stalled or is too slow in the middle of a large packet while other clients are waiting to send theirs")
		}
	}
}

// reservation returns the reservation for the next packet of the input, nil if there is none. Called
// with the lock held.
func (c *Conn) reservation() *reservation {
	if c.pending == nil {
		return nil
	}
	return c.pending.reservation
}

// awaitsReservation reports whether input waits for memory. Called with the lock held.
func (c *Conn) awaitsReservation() bool {
	r := c.reservation()
	return r != nil && !r.granted.Load()
}

// waitedForReservation reports whether input has waited for memory since the last call. Called with the
// lock held.
func (c *Conn) waitedForReservation() (waited bool) {
	if r := c.reservation(); r != nil {
		waited, r.waited = r.waited, !r.granted.Load()
	}
	return waited
}

// takeReservation removes and returns the connection's reservation, if it has one. Called with the
// lock held.
func (c *Conn) takeReservation() []*reservation {
	r := c.reservation()
	if r == nil {
		return nil
	}
	c.pending.reservation = nil
	c.releasePending()
	return []*reservation{r}
}

// reserve reports whether the packet that p begins with may be read now. It returns PacketTooLarge for
// a control packet that memory_limit does not permit. Called with the lock held.
func (in *reader) reserve(p []byte) (bool, error) {
	size := int64(packet.Length(p))
	if size < largeCost/pressure.Expansion || in.conn.m.Phase() < session.Connected || size > int64(in.dec.MaxSize) {
		return true, nil
	}
	limits, cost := in.conn.srv.Pressure.Packets(), size
	if limits.Receiving == 0 {
		return true, nil
	}
	if typ := packet.Type(p[0] >> 4); typ != packet.TypePublish {
		cost *= pressure.Expansion
		if size > limits.Control {
			return false, mqtt.Errorf("conn: memory", mqtt.PacketTooLarge, "%s has %d bytes, the limit is %d (1/1024 of memory_limit); send several smaller packets, or raise memory_limit", typ, size, limits.Control)
		}
	}
	if cost >= largeCost && in.conn.reservation() == nil {
		in.next = &reservation{conn: in.conn, watch: in.conn.srv.Pressure, wake: in.conn.ec.Wake, owner: registry.Payer(in.conn.info), cost: cost}
		in.conn.ensurePending().reservation = in.next
		in.conn.srv.reservations.request(in.next)
		in.next.waited = in.conn.awaitsReservation()
	}
	return !in.conn.awaitsReservation(), nil
}

// consumeReservation moves the reservation to the batch, because its packet has been read. Called with
// the lock held.
func (in *reader) consumeReservation() {
	in.reserved, in.next = append(in.reserved, in.conn.takeReservation()...), nil
}

// releaseAfterCommit ends the reservations of the batch once its changes are in the store. They stay
// while a worker has yet to process their packets.
func (in *reader) releaseAfterCommit() {
	if len(in.reserved) == 0 || len(in.tasks) > 0 {
		return
	}
	list, all := in.reserved, &in.conn.srv.reservations
	in.reserved = nil
	if in.batch.Store.Empty() {
		all.release(list...)
		return
	}
	in.batch.Store.Then(func(error) { all.release(list...) })
}

// limitName returns the setting to name in the error about a packet above most bytes. key is that of
// session.Machine.PacketLimit.
func (s *Server) limitName(key string, most int) string {
	if int64(most) == s.Pressure.Packets().Publish {
		return fmt.Sprintf("%s, lowered to 1/128 of memory_limit; raise memory_limit to accept larger packets", key)
	}
	return key
}
