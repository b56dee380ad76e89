package bridge

import (
	"context"
	"net"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// memoryShare is the divisor of memory_limit for the bridges of all tenants, and the divisor of that for one page.
	memoryShare = 16
	// minPageBytes is what a bridge may read even if its tenant has no room.
	minPageBytes = 256 << 10
	// minInputBytes is the lower limit of inputBytes.
	minInputBytes = 32 << 10
	// minHoldsBytes is that of holdsBytes.
	minHoldsBytes = 32 << 10
	// copies is how often a message is in memory: as an entry, and in the output of the connection.
	copies = 2
)

// ofTenant reports whether the bridge is in the mountpoint of a tenant, which may control the remote broker.
func (b *bridge) ofTenant() bool {
	return b.spec.mountpoint() != "" && b.set.host.Tenants().Of(b.spec.mountpoint()) != nil
}

// pool returns the pool that the bridge is charged to, or nil outside a tenant.
func (b *bridge) pool() *ledger.Pool {
	if !b.ofTenant() {
		return nil
	}
	return b.set.memory
}

// pageBytes returns how many bytes of messages the bridge may read at a time.
func (b *bridge) pageBytes() int {
	p := b.pool()
	if p == nil || p.Capacity() == 0 {
		return maxBytes
	}
	return int(min(max(p.Capacity()/memoryShare, minPageBytes), maxBytes))
}

// holdsBytes returns the memory for each of the bridge's holds. The bridges of a tenant divide four pages. It is 0 outside a
// tenant, where fixed limits apply.
func (b *bridge) holdsBytes() int {
	if !b.ofTenant() {
		return 0
	}
	page := b.pageBytes()
	return min(page, max(minHoldsBytes, 4*page/b.siblings(func(*bridge) bool { return true })))
}

// inputBytes returns how many bytes of incoming messages may wait for the local broker. The bridges of a tenant divide one such amount.
func (b *bridge) inputBytes() int {
	if !b.ofTenant() {
		return maxBytes / 2
	}
	return max(minInputBytes, min(maxBytes/2, 2*b.pageBytes())/b.siblings((*bridge).hasIncoming))
}

// siblings counts this bridge, and the others of its mountpoint that match.
func (b *bridge) siblings(match func(*bridge) bool) int {
	bridges := 1
	for _, other := range *b.set.list.Load() {
		if other.spec.Name != b.spec.Name && other.spec.mountpoint() == b.spec.mountpoint() && match(other) {
			bridges++
		}
	}
	return bridges
}

// echoLimit returns how many messages each half of its echoes may have. The bridges of a tenant have the memory of eight pages.
// Each gets what the others leave, and at least an equal part.
func (b *bridge) echoLimit() int {
	if !b.ofTenant() {
		return maxEchoes
	}
	const entryBytes = 40
	all, used := 4*b.pageBytes()/entryBytes, 0
	bridges := b.siblings(func(other *bridge) bool {
		used += int(other.echoes.size.Load())
		return other.hasIncoming()
	})
	return min(maxEchoes, max(all-used, all/bridges))
}

// tenantAnswers is the number of pending acknowledgements at which a tenant's bridge stops reading.
const tenantAnswers = 4 * maxInFlight

// limitAnswers bounds the acknowledgements that a remote broker causes without waiting for them.
func (r *relay) limitAnswers() error {
	pending := func() int { return max(r.remote.queuedAnswers(), r.local.queuedAnswers(), r.acks.pending()) }
	if r.b.ofTenant() && !r.awaitLocal(func() bool { return pending() < tenantAnswers }) { // writeTimeout ends a remote that does not read
		return net.ErrClosed
	}
	if pending() > maxAnswers {
		return mqtt.Errorf("bridge: receive", mqtt.ReceiveMaximumExceeded, "it keeps sending without waiting for acknowledgements")
	}
	return nil
}

// localRoom reports whether another message may be queued for the local broker.
func (r *relay) localRoom() bool {
	n := r.local.queued()
	return n < minInputBytes || n < r.b.inputBytes()
}

// inputCopies is how often a large incoming message is in memory: as input, with the bridge's mark, and as output or dead letter.
const inputCopies = 3

// reserveInput is wire.admit. It waits until a tenant has the memory for a packet.
func (r *relay) reserveInput(size int) error {
	entered := func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*retryRoom) // awaitLocal must keep the connection alive
		defer cancel()
		r.leaveGate, _ = r.b.set.input.Enter(ctx, r.b.spec.mountpoint(), func() int64 { return inputCopies * int64(size) })
		return r.leaveGate != nil
	}
	if r.b.ofTenant() && !r.awaitLocal(entered) {
		return net.ErrClosed
	}
	return nil
}

// releaseInput ends the reservation of reserveInput, if there is one.
func (r *relay) releaseInput() {
	if r.leaveGate != nil {
		r.leaveGate()
		r.leaveGate = nil
	}
}

// reserve sets limit to what the ledger has room for. The caller reads entries, and then calls charge.
func (o *outbox) reserve() {
	if o.memory == nil {
		o.memory = o.b.pool().Hold(ledger.Mountpoint(o.b.spec.mountpoint()))
	}
	o.limit, o.holds.maxBytes = o.b.pageBytes(), o.b.holdsBytes()
	if more := int64(copies*o.limit) - o.memory.Size(); more > 0 && o.memory.Reserve(more) != nil {
		o.limit = minPageBytes
	}
}

// charge makes the charge that of the present entries.
func (o *outbox) charge() { o.memory.Charge(int64(copies*o.bytes) - o.memory.Size()) }

// freeBytes returns how much more the outbox may read. A suspect does not count, because it needs room for a witness.
func (o *outbox) freeBytes() int {
	free := o.limit - o.bytes
	if len(o.items) > 0 && o.items[0].suspected() {
		free += o.items[0].Message.Size()
	}
	return free
}

// A call of Node.Forward moves up to maxForward bytes. With less than smallForward, it does not wait for those of other bridges.
const (
	smallForward = 256 << 10
	maxForward   = 2 << 20
)

// awaitForward waits until a tenant may move messages of a spool to another node, which stores them twice more. Unless it returns
// the error of ctx, the caller must call done afterwards.
func (b *bridge) awaitForward(ctx context.Context, from *spool.Spool) (done func(), err error) {
	a, size, done := b.set.host.Tenants().Of(b.spec.mountpoint()), min(from.Stats().Bytes, maxForward), func() {}
	if a != nil && size >= smallForward {
		if !a.Forwarding.LockUnless(ctx.Done()) {
			return nil, ctx.Err()
		}
		done = a.Forwarding.Unlock
		if err := a.AwaitCommits(ctx); err != nil {
			done()
			return nil, err
		}
	}
	a.Spend(time.Now(), 2*size)
	return done, nil
}
