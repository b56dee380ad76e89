package goroutine

import (
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// Options of an engine. Zero values stand for the defaults.
type Options struct {
	// Linger limits the time for which Conn.Close waits until the peer has
	// received all output and closed. Default 5 s.
	Linger time.Duration
	// WriteTimeout ends a connection whose peer has not accepted 16 kB, or all
	// output, within that time. Default 30 s.
	WriteTimeout time.Duration
	// IdleAfter is the time without input after which a socket waits without a goroutine, on Linux. Default 5
	// s.
	IdleAfter time.Duration
	// Panicked is called after a panic in a handler, with the stack. The connection
	// ends with the same err. It may be called from several goroutines.
	Panicked func(err error, stack []byte)
}

// New returns an engine that serves each connection with a goroutine.
func New(o Options) engine.Engine {
	if o.Linger == 0 {
		o.Linger = 5 * time.Second
	}
	if o.WriteTimeout == 0 {
		o.WriteTimeout = 30 * time.Second
	}
	if o.IdleAfter == 0 {
		o.IdleAfter = 5 * time.Second
	}
	s := &server{opts: o, conns: map[*conn]struct{}{}, sleepers: sync.Pool{New: newSleeper}}
	s.linger.Store(int64(o.Linger))
	return s
}

// server implements engine.Engine. Safe for concurrent use.
type server struct {
	opts     Options
	watcher  watcher
	pools    pools
	sleepers sync.Pool // of *sleeper

	linger atomic.Int64 // in nanoseconds

	mu     sync.Mutex // guards what follows; no other lock is taken under it
	conns  map[*conn]struct{}
	closed bool
	served sync.WaitGroup // one per member of conns
}

// Add implements engine.Engine. After Close it closes nc and does not call
// newHandler.
func (s *server) Add(nc engine.NetConn, newHandler func(engine.Conn) engine.Handler) {
	c := &conn{server: s, nc: nc, in: inbuf{next: smallRead}}
	if !s.add(c) {
		_ = nc.Close()
		return
	}
	var h engine.Handler
	if err := s.guard(func() { h = newHandler(c) }); err != nil {
		_ = nc.Close()
		s.remove(c)
		return
	}
	c.start(h)
}

// Close implements engine.Engine.
func (s *server) Close(err error) {
	s.mu.Lock()
	s.closed = true
	all := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range all {
		c.Close(err)
	}
	s.served.Wait()
	s.watcher.close()
}

// LimitLinger implements engine.Engine.
func (s *server) LimitLinger(linger time.Duration) {
	s.linger.Store(min(s.linger.Load(), int64(linger)))
	until := s.lingerUntil()
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range all {
		c.limitLinger(until)
	}
}

// lingerUntil returns the end of the linger time for a connection that closes now.
func (s *server) lingerUntil() time.Time { return time.Now().Add(time.Duration(s.linger.Load())) }

func (s *server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.conns[c] = struct{}{}
	s.served.Add(1)
	return true
}

func (s *server) remove(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.served.Done()
}

// guard calls f, a part of a handler, and returns its panic as an error. The panic ends one
// connection, not the broker.
func (s *server) guard(f func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("engine: panic in handler: %v", r)
			if s.opts.Panicked != nil {
				s.opts.Panicked(err, debug.Stack())
			}
		}
	}()
	f()
	return nil
}
