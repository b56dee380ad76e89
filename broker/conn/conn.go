package conn

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/transport/engine"
)

// Conn is one network connection. It is an engine.Handler and, once its client is registered, that
// client's registry.Attachment.
//
// There is one for each idle client, so it is kept small (see TestSize). State that is needed only for
// a while is allocated on demand: a reader for input, an attachment for CONNECT, a buffer for output,
// and pendingWork for the rest.
type Conn struct {
	endpoint

	ec      engine.Conn
	client  atomic.Pointer[registry.Client] // nil until the connection is attached
	setupMu sync.Mutex                      // replaces the client's lock while client is nil

	// The client's lock guards these fields, and the session machine.
	reader       *reader       // nil while there is no input
	pending      *pendingWork  // nil while the connection is idle
	buf          *buffer       // what the machine has to send and to store; nil if there is nothing
	armed        time.Duration // the engine's deadline, relative to the start of the machine; 0 = none
	uncommitted  weight        // of the batches that wait for their commit
	busy         int32         // workers and commits that input waits for
	epoch        uint32        // of Server.epochs at which the client's permissions were checked, or unchecked
	uncountedOut int16         // bytes queued or encoded but not yet reported to Server.Pressure
	writesPaid   uint16        // see DelayFlush; in units of writeInterval since the start of the machine, modulo 2^16
	level        mqtt.Version  // as detected by the decoder
	login        loginState    // which connection counts include this one
	running      flags[activity]
	paused       flags[pauseReason]
	socket       flags[socketState]
	ended        bool // no more input is processed and no more messages are delivered; never reset

	// The goroutine that has the reader owns these fields.
	assignedID  bool         // the broker chose the client identifier
	uncountedIn int16        // bytes received but not yet reported to Server.Pressure
	unread      atomic.Int32 // bytes that the last Receive did not consume; Buffered reads it too
}

// endpoint is the broker's side of a client, with or without a network connection: Conn and Local are
// endpoints. Its methods log, count and trace what happens to the client.
type endpoint struct {
	srv      *Server
	listener *Listener
	info     *hook.Client
	m        *session.Machine
	extra    *optionalState // nil for most clients; owned like Conn.reader
}

// pendingWork is the unfinished work of a connection, which most have only for moments. Guarded by the
// client's lock.
type pendingWork struct {
	outbox     *outgoing          // head of the list of batches for the store; nil if empty
	changes    map[string]*change // the latest uncommitted change, by filter as sent
	jobs       *retainJobs        // nil = none
	feeds      *feedings          // nil = none
	live       map[uint64]uint64  // liveSum by liveKey, see noteLive; nil = not noted
	livePeak   int                // see shrink.Delete
	idle       []func()           // called once no input of the client is being processed
	throttled  time.Time          // input is paused until this time
	stuck      time.Time          // when the socket stopped being writable
	unwritten  []unwritten        // oldest first
	parked     parkedInput
	input      inputCharge
	routes     holdState
	will       holdState
	needRoutes func() // see registry.Connection; nil with holdNone
	// reservation is that of the next packet of the input; nil = none.
	reservation *reservation
	charged     int64      // bytes in Server.queues
	ending      *ending    // nil = the connection has not ended, or is closed
	lingering   *lingering // likewise; always nil outside a tenant
}

// empty reports whether no work is left.
func (w *pendingWork) empty() bool {
	return !w.hasInput() && !w.hasOutput() && w.changes == nil && w.ending == nil && w.lingering == nil
}

// hasInput reports whether input is paused, holds memory, or is waited for.
func (w *pendingWork) hasInput() bool {
	return !w.throttled.IsZero() || w.routes != holdNone || w.will != holdNone || w.parked.bytes != 0 || w.input.account != nil ||
		w.reservation != nil || w.idle != nil
}

// hasOutput reports whether deliveries are still to be fetched, stored or written.
func (w *pendingWork) hasOutput() bool {
	return w.jobs != nil || w.live != nil || w.feeds != nil || w.outbox != nil || w.charged != 0 || !w.stuck.IsZero() || len(w.unwritten) > 0
}

// ensurePending returns c.pending, and allocates it if necessary. Called with the lock held.
func (c *Conn) ensurePending() *pendingWork {
	if c.pending == nil {
		c.pending = &pendingWork{}
	}
	return c.pending
}

// releasePending drops c.pending if it is empty. Called with the lock held.
func (c *Conn) releasePending() {
	if c.pending != nil && c.pending.empty() {
		c.pending = nil
	}
}

// throttled reports whether input waits for a point in time. Called with the lock held.
func (c *Conn) throttled() bool { return c.pending != nil && !c.pending.throttled.IsZero() }

// errEnded is the reason for the engine when the broker ends a connection.
var errEnded = errors.New("conn: closed")

// New returns the handler of a connection that was opened at now. It keeps peer, of which the
// caller sets Peer, Listener if it differs from the listener's own, and the user name and client identifier if the
// listener has proven them.
func New(s *Server, d *Listener, ec engine.Conn, peer *hook.Client, now time.Time) *Conn {
	set := s.Settings.Load()
	c := &Conn{srv: s, listener: d, m: session.NewMachine(set.Session, now), ec: ec}
	if peer.Listener == nil {
		peer.Listener = &d.Info
	}
	c.info = peer
	s.Metrics.SocketOpen.Inc(1)
	c.armed = set.ConnectTimeout
	ec.SetDeadline(now.Add(set.ConnectTimeout))
	d.enter(c, now)
	return c
}

// lock takes the client's lock, or c.setupMu while there is no client.
func (c *Conn) lock() *registry.Client {
	if cl := c.client.Load(); cl != nil {
		cl.Lock()
		return cl
	}
	c.setupMu.Lock()
	if cl := c.client.Load(); cl != nil {
		c.setupMu.Unlock()
		cl.Lock()
		return cl
	}
	return nil
}

func (c *Conn) unlock(cl *registry.Client) {
	if cl != nil {
		cl.Unlock()
		return
	}
	c.setupMu.Unlock()
}

// Receive implements engine.Handler.
func (c *Conn) Receive(now time.Time, p []byte) (n int, park bool) {
	proceed, park := c.beginReceive(now)
	switch {
	case park:
		return 0, true
	case !proceed:
		return len(p), false
	}
	completed := false
	defer func() {
		if !completed { // a panic, which the engine reports
			c.abortReceive()
		}
	}()
	stopped := false // Wake is called when input may resume, perhaps before the park
	sliceEnd, work := c.sliceEnd(), int64(workerBytes)
	for {
		var pkt inbound
		var taken int
		taken, stopped = c.reader.take(now, p[n:], &pkt)
		n += taken
		if len(c.reader.acked) > 0 {
			c.reader.reportAcks()
		}
		if pkt.event.Kind == session.None {
			break
		}
		pkt.input, pkt.received = p[n-pkt.size:], c.reader.timePacket(now, n)
		n += c.reader.handle(now, &pkt)
		if len(c.reader.tasks) > 0 {
			work = workCost(pkt.input)
		}
		if n < len(p) && !sliceEnd.IsZero() && time.Until(sliceEnd) < 0 {
			stopped = true
			break
		}
	}
	c.srv.Metrics.BytesReceived.Inc(int64(n))
	arrived := len(p) > int(c.unread.Load())
	c.reader.accountInput(now, len(p), n)
	later, _ := c.ec.(engine.Postponer)
	c.reader.endBatch(now, later)
	if !sliceEnd.IsZero() && n > 0 {
		c.spendSlice(sliceEnd)
	}
	park, idle := c.endReceive(now, n, arrived, stopped)
	completed = true
	c.reader.startWork(work)
	idle()
	return n, park
}

// beginReceive reports whether Receive may proceed. Otherwise park says whether input must stay parked.
func (c *Conn) beginReceive(now time.Time) (proceed, park bool) {
	cl := c.lock()
	defer c.unlock(cl)
	if c.ended || c.busy > 0 {
		return false, !c.ended
	}
	c.running.add(receiving)
	c.borrowReader()
	c.reader.slow = now.Sub(c.m.LastReceive()) >= slowPublisher
	c.timeInput(now)
	return true, false
}

// endReceive ends a Receive that has consumed n bytes. arrived says that it got new bytes, and stopped that it left packets
// unread. The caller calls idle without the lock.
func (c *Conn) endReceive(now time.Time, n int, arrived, stopped bool) (park bool, idle func()) {
	cl := c.lock()
	defer c.unlock(cl)
	c.count(session.BytesReceived, n)
	c.count(session.MessagesReceived, c.reader.published)
	if arrived && c.unread.Load() > 0 { // a client cannot send PINGREQ in the middle of a packet
		c.m.RestartKeepAlive(now)
		c.waitedForReservation() // a wait that is over does not count in the new period
	}
	c.timeParked(now, n, stopped)
	paused := c.inputPaused()
	park = (stopped || paused) && !c.ended
	c.chargeInput(park)
	if stopped && !paused { // the batch was full, or input may resume
		c.ec.Wake()
	}
	c.arm()
	c.running.remove(receiving)
	return park, c.idleCallbacks()
}

// abortReceive ends a Receive that has panicked, so that nothing waits for it.
func (c *Conn) abortReceive() {
	cl := c.lock()
	c.running.remove(receiving)
	if c.reader != nil {
		defer c.reader.batch.Store.Discard(errPanic) // without the lock; a spool would wait for its result
		c.busy -= int32(len(c.reader.tasks))
		c.srv.reservations.release(c.reader.reserved...)
		c.reader = nil
	}
	idle := c.idleCallbacks()
	c.unlock(cl)
	idle()
}

// Writable implements engine.Handler.
func (c *Conn) Writable(now time.Time) {
	cl := c.lock()
	c.socket.remove(unwritable)
	c.unlock(cl)
	c.send(now)
}

// Closed implements engine.Handler.
func (c *Conn) Closed(now time.Time, err error) {
	first := true
	defer func() { // also when the machine is the cause of the end
		if c.unread.Load() >= largePartial {
			c.srv.partials.set(c, 0, 0, now, c.srv.Pressure)
		}
		c.srv.Metrics.SocketClose.Inc(1)
		if c.srv.Trace.On() {
			c.srv.Trace.Closed(now, c.info, err)
		}
		c.releaseSlot()
		if first {
			c.logEnd(err)
			c.detach(now, true)
		}
	}()
	first = c.close(now, err)
}

// close ends the machine. first reports that the client or the network ended the connection, not
// the broker.
func (c *Conn) close(now time.Time, err error) (first bool) {
	cl := c.lock()
	first = !c.ended
	after := func() {}
	defer func() {
		c.ended = true
		c.info.End()
		c.unlock(cl)
		after()
	}()
	c.noteClosed(now, err)
	c.srv.reservations.release(c.takeReservation()...)
	c.endFeeds()
	c.chargeQueue(0)
	c.chargeInput(false)
	c.forgetEnding()
	c.releaseLingering()
	c.m.Abandon()
	c.write(now)
	c.m.Taken(c.m.Pending())
	after = c.deferredWork(c.flushTally(now), false, false)
	return first
}

// detach tells the registry that the client has lost this connection. Only the first call counts.
// Called without the lock. A session with many subscriptions may end with the connection; another
// goroutine does that, so that the event loop is not blocked. A large will is stored again even if it has to wait, and so are large
// token rules. Then the end itself waits for the tenant's commits.
func (c *Conn) detach(now time.Time, withWill bool) {
	cl := c.client.Load()
	if cl == nil {
		return
	}
	cl.Lock()
	many := cl.Attached(c) && cl.Session().SubscriptionCount() > filterChunk
	a := c.account()
	waits := a.Overcommitted(0) && cl.Attached(c) && cl.HasLargeRecords(withWill)
	cl.Unlock()
	if !many && !waits {
		c.srv.Registry.Detach(now, cl, c, withWill)
		return
	}
	if !withWill {
		c.srv.Registry.DiscardWill(cl, c)
	}
	if !waits {
		c.spawn(func() { c.withProcessor(true, func() { c.srv.Registry.Detach(now, cl, c, withWill) }) })
		return
	}
	c.spawn(func() {
		_ = whenCommitted(context.Background(), a, a.Processors.Lock) // only the context could fail
		defer a.Processors.Unlock()
		c.srv.Registry.Detach(now, cl, c, withWill)
	})
}
