package epoll

import (
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Limits of one turn.
const (
	maxEvents    = 256
	bufSize      = 128 << 10 // of the read buffer
	refreshEvery = 16        // connections after which the time is read again and output is flushed

	// maxBurst is the time after which a busy loop yields to other goroutines.
	maxBurst = time.Millisecond
)

// wakeSlot is the slot of the event descriptor.
const wakeSlot = -1

// runner serves connections in turns. Loops and workers are runners. Owned by one goroutine at a time.
type runner struct {
	server     *server
	work, next []*conn // of this turn, and of the next one
	buf        []byte

	// Output that waits for the next flush.
	postponed []flusher
	received  int // bytes since the last flush
	flushAt   int // value of received at which to flush
}

// loop serves the connections of one epoll descriptor. One goroutine at a time runs it: its own, or
// that of the singleLoop.
type loop struct {
	runner

	index       int          // in server.loops
	count       atomic.Int64 // connections
	joinRequest atomic.Pointer[singleLoop]

	// Owned by the goroutine that runs the loop.
	poller poller
	load   loadMeter
	posted bool // the last turn had events for a worker

	mu         sync.Mutex // guards the fields below; no other lock is taken under it
	conns      []*conn    // by slot; nil = free
	free       []int32    // free slots
	heap       timers
	workers    map[sync.Locker]*worker // by group
	queue      []*conn                 // to be served
	spareQueue []*conn                 // the other array of queue
	asleep     bool                    // must be woken for queue, heap or ended
	wakeAt     int64                   // time at which the current wait ends
	turns      uint64                  // begun so far
	ended      bool
	single     *singleLoop // that serves the loop; nil = its own goroutine
}

func newLoop(s *server, index int) (*loop, error) {
	l := &loop{server: s, buf: make([]byte, bufSize), index: index, workers: map[sync.Locker]*worker{}}
	l.poller = poller{epfd: -1, evfd: -1, timeoutAt: never}
	l.poller.onPoll = l.poller.poll
	if err := l.poller.open(); err != nil {
		l.poller.release()
		return nil, err
	}
	return l, nil
}

// run serves the loop until it ends or joins a singleLoop. It returns the loop that this goroutine
// serves next, or nil.
func (l *loop) run() *loop {
	since := l.server.base // the last time at which other goroutines could run
	for l.wait() {
		now := time.Now()
		parked := l.poller.polls > 1
		if parked {
			since = now
		} else if now.Sub(since) > maxBurst {
			runtime.Gosched()
			now = time.Now()
			since = now
		}
		l.turn(now)
		switch {
		case !parked:
		case l.index == 0:
			if !l.posted && l.load.record(l.server, now) {
				if next := l.server.runSingle(); next != l {
					return next
				}
			}
		case l.joinRequest.Load() != nil:
			if l.joinRequest.Swap(nil).join(l) {
				return nil
			}
		}
	}
	l.poller.release()
	l.server.loopsDone.Done()
	return nil
}

// turn serves all connections that have work at now.
func (l *loop) turn(now time.Time) {
	l.posted = false
	l.collect(now)
	l.serveAll(now)
}

// serveAll serves the scheduled connections.
func (r *runner) serveAll(now time.Time) {
	r.work, r.next = r.next, r.work[:0]
	for i, c := range r.work {
		if i%refreshEvery == refreshEvery-1 {
			now = time.Now()
			r.flush(now)
		}
		r.work[i], c.turn.scheduled = nil, false
		if !c.turn.released && c.regroup() {
			continue
		}
		c.serve(now)
		if r.received >= r.flushAt { // bounds the output that waits
			r.flush(now)
		}
	}
	r.flush(now)
}

// wait polls for events, and waits for them if there is no other work. It returns false when the
// loop must end.
func (l *loop) wait() bool {
	l.poller.polls = 0
	now := l.server.nanos(time.Now())
	busy, ended := l.prepareWait(now)
	switch {
	case ended:
		return false
	case busy:
		l.poller.poll(0)
		return true
	}
	l.poller.n = 0
	if until := l.wakeAt; l.poller.timeoutAt != until && (until < l.poller.timeoutAt || l.poller.timeoutAt <= now) {
		l.poller.setTimeout(l.server.base, until)
	}
	if err := l.poller.raw.Read(l.poller.onPoll); err != nil {
		l.poller.timeoutAt = 0 // the deadline has passed: the next wait sets another one
	}
	l.mu.Lock()
	l.asleep = false
	l.mu.Unlock()
	return true
}

// prepareWait begins a turn. If there is no work, the loop may sleep until l.wakeAt and must be
// woken for new work.
func (l *loop) prepareWait(now int64) (busy, ended bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return true, true
	}
	l.turns++
	l.wakeAt = l.heap.first()
	busy = len(l.next) > 0 || len(l.queue) > 0 || l.wakeAt <= now
	l.asleep = !busy
	return busy, false
}

// collect schedules connections that have an event, are queued or whose timer has expired.
func (l *loop) collect(now time.Time) {
	l.mu.Lock()
	for i := range l.poller.events[:l.poller.n] {
		e := &l.poller.events[i]
		if e.Fd <= wakeSlot { // or another loop
			continue
		}
		// The slot may belong to another connection by now. Serving that has no effect.
		if c := l.conns[e.Fd]; c != nil {
			l.dispatch(c, e.Events)
		}
	}
	l.queue, l.spareQueue = l.spareQueue[:0], l.queue
	for at := l.server.nanos(now); l.heap.first() <= at; {
		c := l.heap[0]
		l.heap.remove(c)
		l.dispatch(c, eventExpired)
	}
	l.mu.Unlock()
	if len(l.spareQueue) == 0 {
		return
	}
	for _, c := range l.spareQueue {
		c.mu.Lock()
		c.queued = false
		c.mu.Unlock()
	}
	l.mu.Lock()
	for _, c := range l.spareQueue {
		l.dispatch(c, eventQueued)
	}
	l.mu.Unlock()
	clear(l.spareQueue)
}

// dispatch passes events to the runner of a connection. Called with mu held.
func (l *loop) dispatch(c *conn, events uint32) {
	if c.worker != nil {
		c.worker.post(c, events)
	} else {
		l.record(c, events)
	}
}

// record stores what events report, and schedules the connection.
func (r *runner) record(c *conn, events uint32) {
	c.note(events)
	r.schedule(c)
}

// note stores what events report. Called by the runner.
func (c *conn) note(events uint32) {
	const ended = syscall.EPOLLRDHUP | syscall.EPOLLHUP | syscall.EPOLLERR
	if events&ended != 0 {
		c.hungUp.Store(true)
	}
	c.turn.readable = c.turn.readable || events&(syscall.EPOLLIN|ended) != 0
	c.turn.writable = c.turn.writable || events&(syscall.EPOLLOUT|syscall.EPOLLHUP|syscall.EPOLLERR) != 0
	c.turn.expired = c.turn.expired || events&eventExpired != 0
}

// schedule marks c for the next turn, which begins without waiting.
func (r *runner) schedule(c *conn) {
	if !c.turn.scheduled {
		c.turn.scheduled = true
		r.next = append(r.next, c)
	}
}

// add begins to serve c, which the handler may have used before.
func (l *loop) add(c *conn) {
	c.out.Lock()
	defer c.out.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	l.mu.Lock()
	if n := len(l.free); n > 0 {
		c.pos.slot, l.free = l.free[n-1], l.free[:n-1]
		l.conns[c.pos.slot] = c
	} else {
		c.pos.slot = int32(len(l.conns))
		l.conns = append(l.conns, c)
	}
	l.mu.Unlock()
	c.served = true
	if err := l.watch(syscall.EPOLL_CTL_ADD, c, false); err != nil {
		c.fail(failure("epoll_ctl", err))
	}
	if c.writeBlocked {
		c.watchOutput()
	}
	if c.deadline != never {
		l.setTimer(c, c.deadline)
	}
	if c.closing.Load() {
		c.enqueue()
	}
}

// watch registers c's descriptor or changes its events. Conditions that are already true are
// reported again.
func (l *loop) watch(op int, c *conn, output bool) error {
	return rawControl(l.poller.epfd, op, c.fd, c.pos.slot, output)
}

// remove unregisters c. Its slot can be reused at once.
func (l *loop) remove(c *conn) {
	l.mu.Lock()
	l.conns[c.pos.slot] = nil
	l.free = append(l.free, c.pos.slot)
	l.heap.remove(c)
	if c.worker != nil {
		c.worker.leave()
	}
	l.mu.Unlock()
}

// connectionEnded removes a connection from the loop's count.
func (l *loop) connectionEnded() {
	l.count.Add(-1)
	l.server.served.Done()
}

// connections returns all connections of the loop.
func (l *loop) connections() (list []*conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		if c != nil {
			list = append(list, c)
		}
	}
	return list
}

// enqueue asks the loop to serve c soon.
func (l *loop) enqueue(c *conn) {
	l.mu.Lock()
	l.queue = append(l.queue, c)
	l.wake()
}

// setTimer schedules c for the given time, or up to maxDelay later. It keeps an earlier timer.
func (l *loop) setTimer(c *conn, at int64) {
	l.mu.Lock()
	if c.pos.heapIndex != 0 && c.pos.due <= at {
		l.mu.Unlock()
		return
	}
	at = coalesce(l.server.nanos(time.Now()), at)
	l.heap.set(c, at)
	if at >= l.wakeAt {
		l.mu.Unlock()
		return
	}
	l.wake()
}

// maxDelay limits the delay of a timer, in nanoseconds: 268 ms.
const maxDelay = 1 << 28

// coalesce delays a time by up to a 64th of what is left until then. Timers of many connections
// then expire together and wake the loop once.
func coalesce(now, at int64) int64 {
	left := at - now
	if left < 64 {
		return at
	}
	step := int64(1) << min(bits.Len64(uint64(left/64))-1, bits.Len64(maxDelay)-1)
	return (at + step - 1) &^ (step - 1)
}

// pulse returns the number of turns so far and starts another one.
func (l *loop) pulse() uint64 {
	l.mu.Lock()
	turns := l.turns
	l.wake()
	return turns
}

// stop ends the loop, which has no connections left.
func (l *loop) stop() {
	l.mu.Lock()
	l.ended = true
	l.wake()
}

// wake wakes the loop if it waits. Called with mu held, which it releases.
func (l *loop) wake() {
	asleep, single := l.asleep, l.single
	l.asleep = false
	l.mu.Unlock()
	switch {
	case !asleep:
	case single != nil:
		single.notify(l)
	default:
		_, _ = rawWrite(l.poller.evfd, one)
	}
}
