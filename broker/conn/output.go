package conn

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Deliver implements registry.Attachment.
func (c *Conn) Deliver(now time.Time, it mqtt.Queued, admitted bool, b *store.Batch) (taken bool) {
	if c.ended {
		return false
	}
	c.checkPermissions(now)
	c.writeIfNearlyFull()
	if c.pending != nil && c.pending.live != nil && it.Message.Retain && len(c.pending.live) < maxLiveTopics {
		c.pending.live[liveKey(it.Message)] = liveSum(it.Message)
	}
	c.m.RequireVerdicts(c.needsVerdict(it.Message.Topic))
	c.lendBuffer()
	had := c.m.Held()
	switch overShare := c.OverShare(); {
	case admitted:
		c.m.Enqueue(it, overShare)
	case c.m.Spill(&it, overShare, b):
	case overShare:
		c.m.Overflow(it, mqtt.DropUserFull, b)
	default:
		c.m.Deliver(now, it, b)
	}
	c.chargeQueue(c.longQueueBytes())
	c.countDelivered(c.m.Held() - had)
	return true
}

// DeliverBurst implements registry.Attachment.
func (c *Conn) DeliverBurst(now time.Time, burst *packet.Burst, d mqtt.Delivery) (taken bool) {
	if c.ended {
		return false
	}
	c.checkPermissions(now)
	c.writeIfNearlyFull()
	c.m.RequireVerdicts(c.needsVerdict(burst.Template.Topic))
	if !c.m.TakesBurst(now, burst, d) {
		return false
	}
	written := c.writeThrough(burst, d)
	if written == len(burst.Packets) {
		c.m.DeliverBurst(now, burst, d, written)
		return true
	}
	c.lendBuffer()
	had := c.m.Held()
	c.m.DeliverBurst(now, burst, d, written)
	c.countDelivered((burst.Count-1)*itemBytes + c.m.Held() - had)
	return true
}

// writeIfNearlyFull writes the output if messages would soon be dropped, only because the engine writes later. Called with
// the lock held.
func (c *Conn) writeIfNearlyFull() {
	if !c.socket.has(unwritable) && c.m.NearlyFull() {
		c.write(time.Now())
	}
}

// minWriteThrough is the size in bytes from which a burst is written without being copied to the output buffer.
const minWriteThrough = 16 << 10

// writeThrough writes the output and a large burst after it. It returns how many bytes of the burst were
// written. Called with the lock held.
func (c *Conn) writeThrough(burst *packet.Burst, d mqtt.Delivery) (written int) {
	if len(burst.Packets) < minWriteThrough || c.socket.has(unwritable) || !c.m.Verbatim(burst, d) || c.srv.Trace.On() {
		return 0
	}
	had := c.m.Pending()
	n := c.writeOnce(burst.Packets)
	if c.socket.has(unwritable) {
		c.ensurePending().stuck = time.Now()
	}
	return max(0, n-had)
}

// countDelivered counts the memory of a delivered message; n is what the output has grown by. Called with the
// lock held.
func (c *Conn) countDelivered(n int) {
	n = int(c.uncountedOut) + itemBytes + max(0, n)
	if n >= accountingUnit {
		c.srv.Pressure.AddReceived(n)
		n = 0
	}
	c.uncountedOut = int16(n)
}

// itemBytes is about the memory of a message in flight or in a queue, apart from its payload.
const itemBytes = 128

// HasRoom implements registry.Attachment.
func (c *Conn) HasRoom(n int) bool { return c.m.HasRoom(n) && !c.OverShare() }

// Limits implements registry.Attachment.
func (c *Conn) Limits() queue.Limits { return c.m.Limits() }

// QueueLimits implements registry.Attachment.
func (c *Conn) QueueLimits() queue.Limits { return c.m.QueueLimits() }

// lendBuffer gives the machine an output buffer. Called with the lock held.
func (c *Conn) lendBuffer() {
	if c.buf == nil {
		c.buf = buffers.Get().(*buffer)
	}
	c.m.Lend(c.buf.out)
}

// releaseBuffer returns the buffer to the pool if it is empty. Called with the lock held.
func (c *Conn) releaseBuffer() {
	if c.buf == nil || !c.m.NeedsOutput() || !c.buf.own.Empty() {
		return
	}
	if n := c.buf.out.Cap(); n > 0 && n <= maxPooled {
		buffers.Put(c.buf)
	}
	c.buf = nil
}

// send takes the lock, calls Flush, and does what follows. A panic releases the lock.
func (c *Conn) send(now time.Time) {
	after := func() func() {
		cl := c.lock()
		defer c.unlock(cl)
		return c.Flush(now)
	}()
	if after != nil {
		after()
	}
}

// Flush implements registry.Attachment. It encodes as many messages as quota and output allow, and
// writes to the socket. Called with the lock held; the caller calls after without it.
func (c *Conn) Flush(now time.Time) (after func()) {
	return c.thenOnDeliver(c.flush(now), false)
}

// flush is Flush without on_deliver.
func (c *Conn) flush(now time.Time) (after func()) { return c.flushWithin(now, checksAnywhere) }

// flushWithin is flush with the length of its checkSlice.
func (c *Conn) flushWithin(now time.Time, checks time.Duration) (after func()) {
	if c.ended {
		return c.tryClose(now, false)
	}
	assigns := false
	c.checkPermissions(now)
	c.requireVerdicts()
	c.limitBatches()
	for writes := 0; !c.ended; writes++ {
		if writes == tenantWrites && c.account() != nil && !c.m.Paused() {
			c.yield()
		}
		if c.accepted() {
			c.lendBuffer()
			c.buf.checks.length, c.buf.checks.last = checks, 0
			assigns = c.m.Flow(now, &c.buf.own) || assigns
			c.flowFeeds(now)
		}
		if !c.write(now) {
			break
		}
	}
	if c.buf != nil {
		c.buf.checks = checkSlice{}
	}
	c.m.Taken(0)
	if c.m.Paused() {
		c.arm()
	}
	c.chargeQueue(c.longQueueBytes())
	c.caughtUp(now)
	startRetained := !c.running.has(sendingRetained) && c.wantsRetainJob()
	drops := c.flushTally(now)
	if c.needsLoader() {
		c.running.add(loadingBacklog)
		c.spawn(c.loadBacklog)
	}
	if len(drops) == 0 && !startRetained && (c.buf == nil || c.buf.own.Empty()) {
		c.releaseBuffer()
		return nil
	}
	return c.deferredWork(drops, assigns, startRetained)
}

// accepted reports whether the client was accepted. Before that, the machine has no session. Called
// with the lock held.
func (c *Conn) accepted() bool {
	return c.m.Phase() == session.Connected || c.m.Phase() == session.Reauthing
}

// needsLoader reports whether loadBacklog should start. Called with the lock held.
func (c *Conn) needsLoader() bool {
	if c.running.has(loadingBacklog) || c.ended || !c.accepted() {
		return false
	}
	cl := c.client.Load()
	if cl == nil || !cl.Attached(c) {
		return false
	}
	_, wants := c.nextBacklogPage(cl)
	return wants
}

// write writes the output. It reports whether the socket took all of it, so that more may be
// encoded.
func (c *Conn) write(now time.Time) bool {
	if c.m.Pending() == 0 || c.socket.has(unwritable) {
		return false
	}
	for c.m.Pending() > 0 && !c.socket.has(unwritable) {
		c.writeOnce(nil)
		if c.socket.has(unwritable) {
			c.ensurePending().stuck = now
		}
	}
	return !c.socket.has(unwritable)
}

// writeOnce writes the output, and behind after it. It returns how many bytes of both were written.
func (c *Conn) writeOnce(behind []byte) int {
	had := c.m.Pending()
	n, offered := c.writeSocket(behind)
	c.srv.Metrics.BytesSent.Inc(int64(n))
	c.count(session.BytesSent, n)
	c.socket.set(unwritable, n < offered)
	c.m.Taken(min(n, had))
	if c.pending != nil && len(c.pending.unwritten) > 0 {
		c.timeWritten(n)
	}
	c.socket.set(midPacket, n < had || n > had && n < had+len(behind))
	return n
}

// writeSocket writes the output once, and behind after it if there is room in the same call.
func (c *Conn) writeSocket(behind []byte) (n, offered int) {
	if behind == nil && !c.m.Shares() {
		out := c.m.Output()
		n = c.ec.Write(out)
		if c.srv.Trace.On() {
			c.traceSent(n, out)
		}
		return n, len(out)
	}
	list := segments.Get().(*[][]byte)
	*list = c.m.Segments((*list)[:0])
	for _, p := range *list {
		offered += len(p)
	}
	if behind != nil && offered == c.m.Pending() && len(*list) < cap(*list) {
		*list = append(*list, behind)
		offered += len(behind)
	}
	n = c.ec.Writev(*list)
	if c.srv.Trace.On() {
		c.traceSent(n, *list...)
	}
	clear(*list)
	segments.Put(list)
	return n, offered
}

// segments are lists for one call of Writev.
var segments = sync.Pool{New: func() any { list := make([][]byte, 0, 64); return &list }}

// outgoing is a batch of the connection that waits to be submitted. With assigns it has packet
// identifiers below upTo, which are used after its commit.
type outgoing struct {
	batch   store.Batch
	assigns bool
	upTo    uint64
	next    *outgoing
}

// deferredWork returns what must be done without the lock: hooks about drops, the connection's batch
// for the store, further retained messages.
func (c *Conn) deferredWork(drops []session.Drop, assigns, startRetained bool) func() {
	startDrain := false
	if c.buf != nil && !c.buf.own.Empty() {
		last := &c.ensurePending().outbox
		for *last != nil {
			last = &(*last).next
		}
		*last = &outgoing{batch: c.buf.own, assigns: assigns, upTo: c.m.Assigning()}
		c.buf.own = store.Batch{}
		startDrain = !c.running.has(drainingOutbox)
		c.running.add(drainingOutbox)
	}
	c.releaseBuffer()
	if startRetained {
		c.running.add(sendingRetained)
	}
	return func() {
		c.reportDrops(drops)
		if startDrain {
			c.drainOutbox()
		}
		if startRetained {
			c.spawn(c.sendRetained)
		}
	}
}

// drainOutbox submits the outbox in order.
func (c *Conn) drainOutbox() {
	for {
		cl := c.lock()
		var o *outgoing
		if c.pending != nil {
			o = c.pending.outbox
		}
		if o == nil {
			c.running.remove(drainingOutbox)
			c.unlock(cl)
			return
		}
		c.pending.outbox = o.next
		c.unlock(cl)
		if o.assigns {
			o.batch.Submit(c.srv.Store, c.afterCommit(func(err error) { c.assignDone(o.upTo, err) }))
		} else {
			o.batch.Submit(c.srv.Store, c.srv.committed)
		}
	}
}

// assignDone sends the QoS 2 messages whose identifiers are now stored.
func (c *Conn) assignDone(upTo uint64, err error) {
	now := time.Now()
	cl := c.lock()
	if err != nil {
		c.srv.committed(err)
		c.fail(now, mqtt.Errorf("conn: store", mqtt.ImplementationSpecificError, "%v", err))
	} else if !c.ended {
		c.lendBuffer()
		c.m.Assigned(now, upTo)
	}
	after := c.flushWithoutWait(now)
	c.unlock(cl)
	if after != nil {
		after()
	}
}

// fail ends the connection because of err. Called with the lock held.
func (c *Conn) fail(now time.Time, err error) {
	if c.ended {
		return
	}
	var e *mqtt.Error
	if !errors.As(err, &e) {
		e = &mqtt.Error{Op: "conn", Code: mqtt.UnspecifiedError, Err: err}
	}
	if c.m.Version() == 0 {
		c.m.SetVersion(c.level)
	}
	c.logFail(e)
	c.noteDisconnect(now, e.Code.String(), e.Error())
	c.finish(now, e, true, func() { c.m.Fail(e) })
}

// Evict implements registry.Attachment.
func (c *Conn) Evict(now time.Time, code mqtt.ReasonCode, reason string) {
	if c.ended {
		return
	}
	c.log(slog.LevelInfo, "connection closed by the broker", slog.String("reason", code.String()))
	if code == mqtt.SessionTakenOver {
		c.reportConflict(now)
	}
	c.noteDisconnect(now, code.String(), reason)
	c.finish(now, errEnded, true, func() { c.m.Disconnect(code, reason) })
}
