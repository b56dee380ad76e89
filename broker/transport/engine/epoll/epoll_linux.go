package epoll

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// New returns an engine that serves plain sockets in its own loops, and passes other connections to
// o.Other.
func New(o Options) engine.Engine {
	if o.Linger == 0 {
		o.Linger = 5 * time.Second
	}
	if o.WriteTimeout == 0 {
		o.WriteTimeout = 30 * time.Second
	}
	s := &server{opts: o, base: time.Now(), limits: defaultLimits}
	s.linger.Store(int64(o.Linger))
	return s
}

// server implements engine.Engine. Safe for concurrent use.
type server struct {
	opts   Options
	base   time.Time // epoch of nanos
	limits singleLimits

	linger atomic.Int64 // in nanoseconds

	mu         sync.Mutex // guards what follows; no other lock is taken under it
	loops      []*loop    // none before the first connection; then never changed
	closed     bool
	cause      error          // of Close
	served     sync.WaitGroup // one per connection
	loopsDone  sync.WaitGroup // one per loop
	goroutines sync.WaitGroup // one per goroutine
	free       chan *loop     // loops that need a goroutine
	finish     sync.Once      // closes it
}

// Add implements engine.Engine. After Close it closes nc and does not call
// newHandler.
func (s *server) Add(nc engine.NetConn, newHandler func(engine.Conn) engine.Handler) {
	if !detachable(nc) {
		s.opts.Other.Add(nc, newHandler)
		return
	}
	l, err := s.chooseLoop()
	if err != nil {
		s.report(err)
		_ = nc.Close()
		return
	}
	fd, err := detach(nc)
	if err != nil {
		_ = nc.Close()
		l.connectionEnded()
		return
	}
	c := &conn{loop: l, nc: nc, fd: int32(fd), deadline: never}
	if err := s.guard(func() { c.handler = newHandler(c) }); err != nil {
		rawClose(int32(fd))
		_ = nc.Close()
		l.connectionEnded()
		return
	}
	l.add(c)
	s.mu.Lock()
	closed, cause := s.closed, s.cause
	s.mu.Unlock()
	if closed {
		c.Close(cause)
	}
}

// errClosed is the error of Add after Close.
var errClosed = errors.New("engine: closed")

// chooseLoop returns the loop for a new connection and counts the connection there.
func (s *server) chooseLoop() (*loop, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed
	}
	if s.loops == nil {
		if err := s.start(); err != nil {
			return nil, err
		}
	}
	s.served.Add(1)
	// Pick the less loaded of two random loops. Round robin would separate clients that connect alternately,
	// such as publishers and subscribers.
	a, b := s.loops[rand.IntN(len(s.loops))], s.loops[rand.IntN(len(s.loops))]
	if b.count.Load() < a.count.Load() {
		a = b
	}
	a.count.Add(1)
	return a, nil
}

// start creates the loops. Called with mu held.
func (s *server) start() error {
	var loops []*loop
	for i := range runtime.GOMAXPROCS(0) {
		l, err := newLoop(s, i)
		if err == nil && i > 0 {
			err = rawNotify(loops[0].poller.epfd, syscall.EPOLL_CTL_ADD, l.poller.epfd, wakeSlot-int32(i), false)
		}
		if err != nil {
			for _, l := range loops {
				l.poller.release()
			}
			return fmt.Errorf("engine: epoll: %w", err)
		}
		loops = append(loops, l)
	}
	s.loops, s.free = loops, make(chan *loop, len(loops))
	for _, l := range loops {
		s.loopsDone.Add(1)
		s.free <- l
		s.goroutines.Go(s.runLoops)
	}
	return nil
}

// runLoops serves loops, one after the other.
func (s *server) runLoops() {
	for l := range s.free {
		for l != nil {
			l = l.run()
		}
	}
}

// report reports an error that made the engine drop a connection.
func (s *server) report(err error) {
	if s.opts.Panicked != nil && !errors.Is(err, errClosed) {
		s.opts.Panicked(err, nil)
	}
}

// LimitLinger implements engine.Engine.
func (s *server) LimitLinger(linger time.Duration) {
	s.opts.Other.LimitLinger(linger)
	s.linger.Store(min(s.linger.Load(), int64(linger)))
	at := s.nanos(time.Now()) + s.linger.Load()
	s.mu.Lock()
	loops := s.loops
	s.mu.Unlock()
	for _, l := range loops {
		for _, c := range l.connections() {
			c.mu.Lock()
			if c.closing.Load() && c.writeLimit.until > at {
				c.writeLimit.until = at
				l.setTimer(c, at)
			}
			c.mu.Unlock()
		}
	}
}

// Pulse implements engine.Pulse.
func (s *server) Pulse() (turns []uint64) {
	s.mu.Lock()
	loops := s.loops
	s.mu.Unlock()
	for _, l := range loops {
		turns = append(turns, l.pulse())
	}
	return turns
}

// Close implements engine.Engine.
func (s *server) Close(err error) {
	s.mu.Lock()
	if !s.closed {
		s.closed, s.cause = true, err
	}
	loops := s.loops
	s.mu.Unlock()
	for _, l := range loops {
		for _, c := range l.connections() {
			c.Close(err)
		}
	}
	s.opts.Other.Close(err)
	s.served.Wait()
	for _, l := range loops {
		l.stop()
	}
	s.loopsDone.Wait()
	s.finish.Do(func() {
		if loops != nil {
			close(s.free)
		}
	})
	s.goroutines.Wait()
}

// nanos returns t in the engine's unit: nanoseconds since it began.
func (s *server) nanos(t time.Time) int64 { return int64(t.Sub(s.base)) }

// guard calls f, a part of a handler, and returns its panic as an error. The panic ends one
// connection, not the broker.
func (s *server) guard(f func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = s.panicked(r)
		}
	}()
	f()
	return nil
}

func (s *server) panicked(r any) error {
	err := fmt.Errorf("engine: panic in handler: %v", r)
	if s.opts.Panicked != nil {
		s.opts.Panicked(err, debug.Stack())
	}
	return err
}
