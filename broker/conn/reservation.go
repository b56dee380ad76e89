package conn

import (
	"container/list"
	"fmt"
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

	queued  *list.Element // in partyQueue.waiting, nil = it does not wait; guarded by reservations.mu
	checked bool          // it was granted before that check; guarded by reservations.mu
	waited  bool          // input has waited for it in this period of the keep alive; guarded by the client's lock
}

// reservations limits the memory of large packets in progress. A connection is not read beyond the
// header of such a packet until it has a reservation, so TCP slows its client down. Requests are
// granted to users and tenants in turn, and each gets at most half of the budget. Safe for concurrent use; under its
// lock only that of the pool is taken.
type reservations struct {
	ledger *ledger.Ledger
	pool   *ledger.Pool // the cost of the granted ones

	mu      sync.Mutex
	queues  map[mqtt.Principal]*partyQueue // without empty ones
	turns   list.List                      // the same, in the order in which they are served
	granted map[*reservation]struct{}
	held    map[mqtt.Principal]int64 // their cost by party; without zeros
	timer   *time.Timer              // for closeStalled; nil = not running
}

// partyQueue has the waiting requests of a user or tenant.
type partyQueue struct {
	waiting list.List
	turn    *list.Element // in reservations.turns
}

// request queues r, and grants it at once if there is room.
func (rs *reservations) request(r *reservation) {
	r.party = rs.ledger.Party(r.owner)
	rs.mu.Lock()
	if rs.granted == nil {
		rs.granted, rs.held, rs.queues = map[*reservation]struct{}{}, map[mqtt.Principal]int64{}, map[mqtt.Principal]*partyQueue{}
	}
	q := rs.queues[r.party]
	if q == nil {
		q = new(partyQueue)
		rs.queues[r.party], q.turn = q, rs.turns.PushBack(q)
	}
	r.queued = q.waiting.PushBack(r)
	ready := rs.grant(r.watch.Packets().Receiving)
	if len(rs.queues) > 0 && rs.timer == nil {
		rs.timer = time.AfterFunc(stallTimeout, rs.closeStalled)
	}
	rs.mu.Unlock()
	for _, x := range ready {
		if x != r {
			x.wake()
		}
	}
}

// dequeue removes a waiting request. Called with the lock held.
func (rs *reservations) dequeue(r *reservation) {
	q := rs.queues[r.party]
	q.waiting.Remove(r.queued)
	r.queued = nil
	if q.waiting.Len() == 0 {
		rs.turns.Remove(q.turn)
		delete(rs.queues, r.party)
	}
}

// release ends reservations, granted or not.
func (rs *reservations) release(ended ...*reservation) {
	if len(ended) == 0 {
		return
	}
	rs.mu.Lock()
	for _, r := range ended {
		if r.queued != nil {
			rs.dequeue(r)
		} else if _, has := rs.granted[r]; has {
			delete(rs.granted, r)
			rs.pool.Release(r.owner, r.cost)
			rs.held[r.party] -= r.cost
			if rs.held[r.party] == 0 {
				delete(rs.held, r.party)
			}
		}
	}
	ready := rs.grant(ended[0].watch.Packets().Receiving)
	if len(rs.queues) == 0 && rs.timer != nil {
		rs.timer.Stop()
		rs.timer = nil
	}
	rs.mu.Unlock()
	for _, r := range ready {
		r.wake()
	}
}

// grant grants and returns the waiting requests that fit into budget bytes; 0 is unlimited. A request
// counts as half of the budget at most, so each fits in the end. Its time does not depend on the number of requests that go on
// waiting. Called with the lock held.
func (rs *reservations) grant(budget int64) (ready []*reservation) {
	for turn := rs.turns.Front(); turn != nil; {
		r := turn.Value.(*partyQueue).waiting.Front().Value.(*reservation)
		if budget > 0 {
			r.cost = max(1, min(r.cost, budget/2))
			if rs.held[r.party]+r.cost > budget/2 {
				turn = turn.Next()
				continue
			}
			if !rs.fits(r.cost, budget) {
				break
			}
		}
		rs.turns.MoveToBack(turn)
		rs.dequeue(r)
		rs.granted[r] = struct{}{}
		rs.held[r.party] += r.cost
		rs.pool.Charge(r.owner, r.cost)
		r.granted.Store(true)
		ready, turn = append(ready, r), rs.turns.Front()
	}
	return ready
}

// fits reports whether the budget has room for cost. If it has shrunk, what a party holds beyond its half does not count against
// the others. Called with the lock held.
func (rs *reservations) fits(cost, budget int64) bool {
	if rs.pool.Used()+cost <= budget {
		return true
	}
	for _, held := range rs.held {
		cost += min(held, budget/2)
	}
	return cost <= budget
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
		for party, q := range rs.queues {
			starved = starved || rs.held[party] == 0
			for e := q.waiting.Front(); e != nil && !starvedIn[party]; e = e.Next() {
				starvedIn[party] = rs.pool.UsedBy(e.Value.(*reservation).owner) == 0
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
	done, all := in.reserved, &in.conn.srv.reservations
	in.reserved = nil
	if in.batch.Store.Empty() {
		all.release(done...)
		return
	}
	in.batch.Store.Then(func(error) { all.release(done...) })
}

// limitName returns the setting to name in the error about a packet above most bytes. key is that of
// session.Machine.PacketLimit.
func (e *endpoint) limitName(key string, most int) string {
	s := e.srv
	if int64(most) == s.Pressure.Packets().Publish {
		return fmt.Sprintf("%s, lowered to 1/%d of memory_limit; raise memory_limit to accept larger packets", key, s.Pressure.PublishShare())
	}
	if int64(most) == s.Pressure.Packets().Tenant && len(s.Tenants.All()) > 0 {
		return fmt.Sprintf("%s, in a tenant at most 1/%d of memory_limit and %d MB", key, pressure.TenantPacketShare, pressure.MaxTenantPacket>>20)
	}
	if e.account() != nil && int64(most) == s.TenantMessageSize(e.info.Key.Mountpoint) {
		return fmt.Sprintf("%s, lowered for a tenant with more than %d sinks, bridges, streams and work queues for one topic", key, fullSizeSpools)
	}
	return key
}
