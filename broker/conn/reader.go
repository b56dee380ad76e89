package conn

import (
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
)

// reader processes the input of a connection, and collects what the packets of one read (a batch) leave
// to be stored, answered and flushed. A connection borrows one from a pool when Receive begins. It
// returns it when Receive ends or, if input is parked for a worker, when that worker ends.
type reader struct {
	// Set when Receive begins.
	conn  *Conn
	chain *hook.Chain
	slow  bool // the client had been silent for slowPublisher

	// Progress through the input.
	dec       packet.Decoder
	arrival   arrival
	next      *reservation          // for the next packet; nil = none
	published int                   // PUBLISH packets since Receive began
	acked     []hook.Ack            // for on_message_acked, see reportAcks
	tasks     []func(now time.Time) // for a worker

	// sampling is what extend has drawn for the message behind a burst. It outlives the read, and may apply to another connection.
	sampling span.Draw

	// The current batch. Packets add to these fields, and endBatch empties them.
	batch    router.Batch
	replies  []reply
	flushes  []func()       // to be called once the batch is submitted
	reserved []*reservation // for its packets
	counts   batchCounts
	hooks    hook.Counts
	received packetCounts

	// Memory for values that would otherwise escape to the heap. Only the function that fills one refers to it here;
	// others get it as an argument.
	scratch struct {
		publication publication    // see publish
		receivers   pacedReceivers // see endBatch
	}
}

// batchCounts are the counters that start from zero with each batch.
type batchCounts struct {
	bytesRead    int // of its packets
	expanded     int // bytes that its messages may need in addition, see reader.expansion
	moreReplies  int // responses beyond the first of each reply
	acknowledged int // PUBLISH packets that are accepted with a response
	matchedAhead int // further packets that matchAhead has covered
}

// inbound is a packet for which the machine has returned an event. It points into the read buffer, so a worker must not use it.
type inbound struct {
	event    session.Event
	input    []byte // the packet and all input behind it
	size     int    // of the packet, in bytes
	received int64  // beat.Stamp at which it was read
}

var readers = sync.Pool{New: func() any { return new(reader) }}

// borrowReader takes a reader from the pool. Called with the lock held.
func (c *Conn) borrowReader() {
	c.reader = readers.Get().(*reader)
	c.reader.conn = c
	c.reader.dec.Version, c.reader.next = c.level, c.reservation()
	c.reader.chain = c.listener.Chain() // plugins may have been switched meanwhile
	if c.reader.chain.HasOnMessageAcked() {
		c.m.ObserveAcks((*ackCollector)(c))
	}
	c.reader.batch.Connection = c.reader
	c.reader.batch.SetPolicy(nil)
	if c.extra != nil {
		c.reader.batch.SetPolicy(c.extra.policy)
	}
}

// Pins implements router.Batch.Connection.
func (in *reader) Pins() *router.Pins { return &in.conn.ensureExtra().pins }

// maxReplies is the capacity, in replies and in operations, above which a reader is not reused.
const maxReplies = 1024

// release returns the reader to the pool.
func (in *reader) release() {
	in.conn.reader = nil
	in.received.flush(in.conn.srv.Metrics, in.conn.level == mqtt.V5) // of a batch that ended in a panic
	in.conn, in.chain, in.tasks, in.next = nil, nil, nil, nil
	in.counts, in.published = batchCounts{}, 0
	in.scratch.publication = publication{}
	in.dec.Release()
	if cap(in.replies) <= maxReplies && cap(in.batch.Store.Ops) <= maxReplies {
		readers.Put(in)
	}
}

// take passes the packets of p to the machine until one of them produces an event, and sets the event and size
// of last, which must be zero. n is the length of the packets taken. stopped says that further packets must wait.
func (in *reader) take(now time.Time, p []byte, last *inbound) (n int, stopped bool) {
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	for n < len(p) && !in.conn.ended && last.event.Kind == session.None {
		if in.conn.inputPaused() || in.awaitsGate(p[n]) || in.batchFull() || in.conn.awaitsTenant(now, p[n:]) ||
			in.conn.reachesHold(p[n]) {
			return n, true
		}
		typ := packet.Type(p[n] >> 4)
		if typ != packet.TypePublish { // its response needs the buffer later
			in.conn.lendBuffer()
			if k := in.acks(now, p[n:]); k > 0 {
				n += k
				in.counts.bytesRead += k
				continue
			}
		}
		var key string
		in.dec.MaxSize, key = in.conn.m.PacketLimit(typ)
		ready, err := in.reserve(p[n:])
		if err != nil {
			in.conn.countDecodeError(err)
			in.conn.fail(now, err)
			break
		}
		if !ready {
			return n, true
		}
		pkt, k, err := in.dec.Decode(p[n:])
		in.conn.level = in.dec.Version
		if err != nil {
			in.conn.countDecodeError(err)
			in.conn.countFailed(typ)
			in.conn.fail(now, limitedBy(in.conn.limitName(key, in.dec.MaxSize), err))
			break
		}
		if k == 0 {
			break
		}
		n += k
		in.counts.bytesRead += k
		last.size = k
		if in.next != nil {
			in.consumeReservation()
		}
		in.countPacket(typ, pkt)
		last.event, err = in.conn.m.Receive(now, pkt, &in.batch.Store)
		if in.conn.srv.Trace.On() {
			in.conn.traceReceived(now, in.conn.level, pkt, p[n-k:n], last.event.Topic)
		}
		if err != nil {
			in.conn.countFailed(pkt.Type())
			in.conn.identify(pkt)
			in.conn.fail(now, err)
			last.event = session.Event{}
			break
		}
		if last.event.Repeat {
			in.conn.noteRepeat(pkt.(*packet.Publish), last.event.Topic)
		}
	}
	return n, false
}

// handle processes the event of a packet. It returns the length of the further packets that it
// has consumed. Called without the lock.
func (in *reader) handle(now time.Time, pkt *inbound) (more int) {
	switch ev := &pkt.event; ev.Kind {
	case session.WantPublish:
		return in.publish(now, pkt)
	case session.WantCommit:
		in.replies = append(in.replies, reply{slot: ev.Slot, kind: ev.Kind})
	case session.WantSubscribe:
		in.subscribe(now, *ev)
	case session.WantUnsubscribe:
		in.unsubscribe(now, *ev)
	case session.WantConnect:
		in.connect(now, ev.Packet.(*packet.Connect))
	case session.WantAuth:
		in.handleAuth(now, ev.Packet.(*packet.Auth))
	case session.WantDisconnect:
		in.disconnect(now, ev.Packet.(*packet.Disconnect))
	}
	return 0
}

// maxAckScan is how many bytes one call of acks looks at. It is called again after each unexpected acknowledgement, so
// without a bound a flood of those takes quadratic time.
const maxAckScan = 512

// acks consumes the expected acknowledgements at the beginning of p, and returns their
// length. Called with the lock held.
func (in *reader) acks(now time.Time, p []byte) int {
	if in.conn.srv.Trace.On() {
		return 0
	}
	list := packet.FindAcks(p[:min(len(p), maxAckScan)])
	n := in.conn.m.Acknowledge(now, list, &in.batch.Store)
	if n == 0 {
		return 0
	}
	switch a := &in.received; list.Type() {
	case packet.TypePuback:
		a.puback += int64(n)
	case packet.TypePubrec:
		a.pubrec += int64(n)
	case packet.TypePubrel:
		a.pubrel += int64(n)
	case packet.TypePubcomp:
		a.pubcomp += int64(n)
	}
	return len(list) / list.Len() * n
}

// startWork starts a worker if there are tasks. The reader then belongs to the worker. cost is its workCost.
func (in *reader) startWork(cost int64) {
	if len(in.tasks) == 0 {
		in.release()
		return
	}
	var a *tenancy.Account
	if in.conn.client.Load() != nil { // logins have pools of their own
		a = in.conn.account()
	}
	if a == nil {
		in.conn.srv.tasks.Go(in.runTasks)
		return
	}
	cost += int64(in.conn.info.CertBytes()) // the worker may outlast the connection
	a.Working.Add(cost)
	in.conn.srv.tasks.Go(func() {
		defer a.Working.Add(-cost)
		in.runTasks()
	})
}

// runTasks is the worker. It releases the reader, and resumes input.
func (in *reader) runTasks() {
	c, done := in.conn, 0
	for len(in.tasks) > 0 {
		f := in.tasks[0]
		in.tasks = in.tasks[1:]
		if len(c.srv.Tenants.All()) > 0 { // the task may wait, and is not charged for what the reader has done before
			in.batch.Shrink()
			in.replies = nil
		}
		in.runTask(f)
		done++
	}
	in.release()
	cl := c.lock()
	c.busy -= int32(done)
	idle := c.idleCallbacks()
	c.unlock(cl)
	idle()
	c.ec.Wake()
}

var errPanic = errors.New("conn: the batch was discarded after a panic")

// runTask runs one task. A panic ends this connection, not the broker.
func (in *reader) runTask(f func(now time.Time)) {
	defer func() {
		if r := recover(); r != nil {
			in.conn.srv.Metrics.HookErrors.Inc(1)
			in.conn.panicked(r)
			in.conn.srv.reservations.release(in.reserved...)
			in.batch.Store.Discard(errPanic)
			fresh := reader{} // the task may have left any state behind
			fresh.conn, fresh.tasks = in.conn, in.tasks
			*in = fresh
		}
	}()
	now := time.Now()
	f(now)
	in.endBatch(now, nil)
}

// runOnWorker runs f on a worker at the end of the present batch. Further input is parked until then.
// Called without the lock.
func (in *reader) runOnWorker(f func(now time.Time)) {
	cl := in.conn.lock()
	in.conn.busy++
	in.conn.unlock(cl)
	in.tasks = append(in.tasks, f)
}

// awaitsGate reports whether the packet with this first byte must wait until the gate opens. DISCONNECT
// waits, too: it may end the session, whose messages for share groups then go to other members.
// Called with the lock held.
func (in *reader) awaitsGate(first byte) bool {
	if in.conn.srv.Gate.Opened() || in.conn.client.Load() == nil {
		return false
	}
	switch packet.Type(first >> 4) {
	case packet.TypePublish, packet.TypeSubscribe, packet.TypeUnsubscribe, packet.TypeDisconnect:
		if !in.conn.paused.has(forGate) && in.conn.srv.Gate.after(in.conn.ec.Wake) {
			in.conn.paused.add(forGate)
		}
		return in.conn.paused.has(forGate) && !in.conn.srv.Gate.Opened()
	}
	return false
}
