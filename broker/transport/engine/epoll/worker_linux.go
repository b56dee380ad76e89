package epoll

import (
	"runtime"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// worker serves the connections of one group (engine.Grouped) and loop on a goroutine of its own, so that no call of their
// handlers can delay other connections, however long it takes. The loop still polls their sockets and keeps their timers.
type worker struct {
	runner // owned by its goroutine

	loop  *loop
	group sync.Locker
	wake  chan struct{} // capacity 1

	// Guarded by loop.mu.
	inbox []*conn // those with events in loopPosition.posted
	conns int     // the goroutine ends after the last one
}

// Events for a worker in addition to those of epoll.
const (
	eventQueued  = 1 << 24
	eventExpired = 1 << 25
)

// readBuffers are lent to workers while they have work.
var readBuffers = sync.Pool{New: func() any { return new([bufSize]byte) }}

// regroup passes the connection to another runner if its group has changed, and reports whether it did. Called by the
// runner, which must not use the connection afterwards.
func (c *conn) regroup() bool {
	switch group := engine.GroupOf(c.handler); {
	case c.worker == nil && group != nil:
		c.loop.delegate(c, group)
	case c.worker != nil && group != c.worker.group:
		c.worker.giveBack(c)
	default:
		return false
	}
	return true
}

// giveBack returns a connection to the loop, with the events that the worker has not collected.
func (w *worker) giveBack(c *conn) {
	w.loop.mu.Lock()
	c.note(c.pos.posted)
	c.pos.posted, c.worker = 0, nil
	w.leave()
	w.loop.mu.Unlock()
	w.loop.enqueue(c)
}

// delegate passes a connection to the worker of its group.
func (l *loop) delegate(c *conn, group sync.Locker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[group]
	if w == nil {
		w = &worker{server: l.server, loop: l, group: group, wake: make(chan struct{}, 1)}
		l.workers[group] = w
		l.server.goroutines.Go(w.run)
	}
	w.conns++
	c.worker = w
	w.post(c, eventQueued)
}

// post passes events to the worker. Called by the loop with its lock held.
func (w *worker) post(c *conn, events uint32) {
	if w.conns == 0 { // c was released after the loop took it from its queue
		return
	}
	if c.pos.posted == 0 {
		w.inbox = append(w.inbox, c)
	}
	c.pos.posted |= events | eventQueued
	w.loop.posted = true
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *worker) run() {
	for ended := false; !ended; {
		<-w.wake
		buf := readBuffers.Get().(*[bufSize]byte)
		w.buf = buf[:]
		for since := time.Now(); ; {
			ended = w.collect()
			if len(w.next) == 0 {
				break
			}
			now := time.Now()
			if now.Sub(since) > maxBurst {
				runtime.Gosched()
				now = time.Now()
				since = now
			}
			w.serveAll(now)
		}
		w.buf = nil
		readBuffers.Put(buf)
	}
}

// collect schedules the connections of the inbox, and reports whether the worker has no connections left.
func (w *worker) collect() (ended bool) {
	w.loop.mu.Lock()
	defer w.loop.mu.Unlock()
	for _, c := range w.inbox {
		if c.worker == w { // otherwise see giveBack
			w.record(c, c.pos.posted)
			c.pos.posted = 0
		}
	}
	clear(w.inbox)
	w.inbox = w.inbox[:0]
	return w.conns == 0
}

// leave counts a connection that the worker no longer serves. Called with loop.mu held.
func (w *worker) leave() {
	w.conns--
	if w.conns == 0 {
		delete(w.loop.workers, w.group)
	}
}
