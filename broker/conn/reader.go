package conn

import (
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
)

// reader processes the input of a connection, and collects what the packets of one read (a batch) leave
// to be stored, answered and flushed. A connection borrows one from a pool when Receive begins. It
// returns it when Receive ends or, if input is parked for a worker, when that worker ends.
type reader struct {
	onWorker     bool // a task is running
	conn         *Conn
	dec          packet.Decoder
	chain        *hook.Chain // as it was when Receive began
	batch        router.Batch
	replies      []reply
	moreReplies  int                   // responses beyond the first of each reply
	tasks        []func(now time.Time) // for a worker
	flushes      []func()              // to be called once the batch is submitted
	matchedAhead int                   // further packets that matchAhead has covered
	slow         bool                  // the client had been silent for slowPublisher when Receive began
	paced        pacedReceivers        // for its batches
	hooks        hook.Counts           // of the batch
	received     packetCounts          // in the batch
	published    int                   // PUBLISH packets since Receive began
	began        int64                 // beat.Stamp at which the present packet was read
	readEarlier  int                   // bytes at the beginning of the input that were parked
	acknowledges int                   // PUBLISH packets of the batch that are accepted with a response
	acked        []hook.Ack            // for on_message_acked, see reportAcks
	next         *reservation          // for the next packet of the input; nil = none
	reserved     []*reservation        // for packets of the batch
	packetSize   int                   // bytes of the packet that was decoded last
	bytesRead    int                   // bytes of the packets of the batch

	// Scratch space for the PUBLISH packets that are being routed.
	hookArgs hook.Publish
	burst    packet.Burst
	template mqtt.Message // of burst, while that points into the input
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
	c.reader.batch.SetPolicy(nil)
	if c.extra != nil {
		c.reader.batch.SetPolicy(c.extra.policy)
	}
}

// maxReplies is the capacity, in replies and in operations, above which a reader is not reused.
const maxReplies = 1024

// release returns the reader to the pool.
func (in *reader) release() {
	in.conn.reader = nil
	in.received.flush(in.conn.srv.Metrics, in.conn.level == mqtt.V5) // of a batch that ended in a panic
	in.conn, in.tasks, in.hookArgs, in.chain, in.burst, in.template = nil, nil, hook.Publish{}, nil, packet.Burst{}, mqtt.Message{}
	in.bytesRead, in.moreReplies, in.next = 0, 0, nil
	in.published, in.began, in.acknowledges = 0, 0, 0
	in.dec.Release()
	if cap(in.replies) <= maxReplies && cap(in.batch.Store.Ops) <= maxReplies {
		readers.Put(in)
	}
}

// take passes the packets of p to the machine until one of them produces an event. n is the length of
// the packets taken. stopped says that further packets must wait.
func (in *reader) take(now time.Time, p []byte) (n int, ev session.Event, stopped bool) {
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	for n < len(p) && !in.conn.ended && ev.Kind == session.None {
		if stopped = in.conn.inputPaused() || in.awaitsGate(p[n]) || in.batchFull() || in.conn.awaitsTenantCommits(now, p[n]) ||
			in.conn.awaitsRoutes(p[n]); stopped {
			break
		}
		typ := packet.Type(p[n] >> 4)
		if typ != packet.TypePublish { // its response needs the buffer later
			in.conn.lendBuffer()
			if k := in.acks(now, p[n:]); k > 0 {
				n, in.bytesRead = n+k, in.bytesRead+k
				continue
			}
		}
		var key string
		in.dec.MaxSize, key = in.conn.m.PacketLimit(typ)
		if ready, err := in.reserve(p[n:]); err != nil {
			in.conn.countDecodeError(err)
			in.conn.fail(now, err)
			break
		} else if stopped = !ready; stopped {
			break
		}
		pkt, k, err := in.dec.Decode(p[n:])
		in.conn.level = in.dec.Version
		if err != nil {
			in.conn.countDecodeError(err)
			in.conn.countFailed(typ)
			in.conn.fail(now, limitedBy(in.conn.srv.limitName(key, in.dec.MaxSize), err))
			break
		}
		if k == 0 {
			break
		}
		n, in.bytesRead, in.packetSize = n+k, in.bytesRead+k, k
		if in.next != nil {
			in.consumeReservation()
		}
		in.countPacket(typ, pkt)
		ev, err = in.conn.m.Receive(now, pkt, &in.batch.Store)
		if in.conn.srv.Trace.On() {
			in.conn.traceReceived(now, in.conn.level, pkt, p[n-k:n], ev.Topic)
		}
		if err != nil {
			in.conn.countFailed(pkt.Type())
			in.conn.identify(pkt)
			in.conn.fail(now, err)
			return n, session.Event{}, false
		}
		if ev.Repeat {
			in.conn.noteRepeat(pkt.(*packet.Publish), ev.Topic)
		}
	}
	return n, ev, stopped
}

// handle processes the event of the packet that input begins with. It returns the length of the further packets that it
// has consumed. Called without the lock.
func (in *reader) handle(now time.Time, ev session.Event, input []byte) (more int) {
	switch ev.Kind {
	case session.WantPublish:
		return in.publish(now, ev, input)
	case session.WantCommit:
		in.replies = append(in.replies, reply{slot: ev.Slot, kind: ev.Kind})
	case session.WantSubscribe:
		in.subscribe(now, ev)
	case session.WantUnsubscribe:
		in.unsubscribe(now, ev)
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

// startWork starts a worker if there are tasks. The reader then belongs to the worker.
func (in *reader) startWork() {
	if len(in.tasks) > 0 {
		in.conn.srv.tasks.Go(in.worker)
		return
	}
	in.release()
}

func (in *reader) worker() {
	c, done := in.conn, 0
	for len(in.tasks) > 0 {
		f := in.tasks[0]
		in.tasks = in.tasks[1:]
		in.task(f)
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

// task runs one task. A panic ends this connection, not the broker.
func (in *reader) task(f func(now time.Time)) {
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
	in.onWorker = true
	f(now)
	in.onWorker = false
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
		in.conn.gated = in.conn.gated || in.conn.srv.Gate.after(in.conn.ec.Wake)
		return in.conn.gated && !in.conn.srv.Gate.Opened()
	}
	return false
}
