package goroutine

import (
	"errors"
	"os"
	"sync"
	"syscall"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// watcher waits for input on the sockets of all idle connections, in one goroutine. Safe for concurrent use.
type watcher struct {
	mu    sync.Mutex      // a leaf: taken under conn.mu
	epoll *os.File        // nil until the first connection is idle
	epfd  int             // of epoll
	conns map[int32]*conn // idle connections, by descriptor
	done  chan struct{}   // closed when the goroutine has ended
}

// socketOf returns the socket below nc, or nil.
func socketOf(nc engine.NetConn) syscall.Conn {
	s, _ := innermost(nc).(syscall.Conn)
	return s
}

// watchable reports whether watch can wait for input of nc.
func watchable(nc engine.NetConn) bool { return socketOf(nc) != nil }

// watch resumes c when there is input. It returns false if the system refuses to do so. Called with c.mu
// held.
func (w *watcher) watch(c *conn) bool {
	raw, err := socketOf(c.nc).SyscallConn()
	if err != nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.epoll == nil && w.open() != nil {
		return false
	}
	if gone := raw.Control(func(fd uintptr) {
		c.idle.fd = int32(fd)
		w.conns[c.idle.fd] = c // before the first event
		e := syscall.EpollEvent{Events: syscall.EPOLLIN | syscall.EPOLLRDHUP | syscall.EPOLLONESHOT, Fd: c.idle.fd}
		if err = syscall.EpollCtl(w.epfd, syscall.EPOLL_CTL_MOD, int(fd), &e); errors.Is(err, syscall.ENOENT) {
			err = syscall.EpollCtl(w.epfd, syscall.EPOLL_CTL_ADD, int(fd), &e)
		}
		if err != nil {
			delete(w.conns, c.idle.fd)
		}
	}); gone != nil {
		return false
	}
	return err == nil
}

// forget undoes watch. The socket stays registered: an event without a connection is ignored.
func (w *watcher) forget(c *conn) {
	w.mu.Lock()
	if w.conns[c.idle.fd] == c {
		delete(w.conns, c.idle.fd)
	}
	w.mu.Unlock()
}

// open starts the goroutine. Called with mu held.
func (w *watcher) open() error {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	if err := syscall.SetNonblock(fd, true); err != nil { // so that Go's poller waits for it
		return errors.Join(err, syscall.Close(fd))
	}
	w.epoll, w.epfd, w.conns, w.done = os.NewFile(uintptr(fd), "epoll"), fd, map[int32]*conn{}, make(chan struct{})
	go w.run(w.epoll)
	return nil
}

// run resumes connections that have input, until the descriptor is closed.
func (w *watcher) run(epoll *os.File) {
	defer close(w.done)
	raw, err := epoll.SyscallConn()
	var events [64]syscall.EpollEvent
	for err == nil {
		n := 0
		err = raw.Read(func(fd uintptr) bool {
			n, _ = syscall.EpollWait(int(fd), events[:], 0)
			return n > 0
		})
		for _, e := range events[:max(n, 0)] {
			w.mu.Lock()
			c := w.conns[e.Fd]
			w.mu.Unlock()
			if c != nil {
				c.resume()
			}
		}
	}
}

// close stops the goroutine. No connection may become idle afterwards.
func (w *watcher) close() {
	w.mu.Lock()
	epoll := w.epoll
	w.mu.Unlock()
	if epoll != nil {
		_ = epoll.Close()
		<-w.done
	}
}
