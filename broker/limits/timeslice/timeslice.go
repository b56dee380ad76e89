package timeslice

import (
	"net"
	"runtime"
	"sync"
	"time"
)

// slice is how long a Group runs before it lets all other goroutines run.
const slice = 5 * time.Millisecond

// Group is a set of goroutines that share one time slice. Safe for concurrent use. The zero value is ready, and nil limits nothing.
type Group struct {
	init sync.Once
	// turn is full while a caller is in Wait. It is no sync.Mutex, which under contention runs the next waiter at once,
	// so that all would pass before the first has begun its work.
	turn  chan struct{}
	began time.Time // of the slice; guarded by turn
}

// Wait returns when the caller may do a short piece of work. Callers pass in order, each when a processor is free for it.
// It returns false if cancel, which may be nil, is closed first.
func (g *Group) Wait(cancel <-chan struct{}) bool {
	if g == nil {
		return true
	}
	g.init.Do(func() { g.turn = make(chan struct{}, 1) })
	select {
	case g.turn <- struct{}{}:
	case <-cancel:
		return false
	}
	if time.Since(g.began) >= slice {
		runtime.Gosched()
		g.began = time.Now()
	}
	<-g.turn
	return true
}

// MaxRead is the input, in bytes, that makes a short piece of work.
const MaxRead = 16 << 10

// Conn returns c with a Read that returns up to MaxRead bytes, each time after Wait. For a nil Group it returns c itself.
func (g *Group) Conn(c net.Conn) net.Conn {
	if g == nil {
		return c
	}
	return &conn{c, g}
}

type conn struct {
	net.Conn
	group *Group
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), MaxRead)])
	if n > 0 {
		c.group.Wait(nil)
	}
	return n, err
}
