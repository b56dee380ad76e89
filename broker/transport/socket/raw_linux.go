package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// rawConn is a connection that reads and writes without notifying the Go runtime.
type rawConn struct {
	net.Conn
	in, out direction
}

// direction is the state of one direction.
type direction struct {
	mu    sync.Mutex // held during a call
	raw   syscall.RawConn
	call  uintptr
	f     func(fd uintptr) bool
	p     []byte
	n     int
	errno syscall.Errno
}

// WithRawCalls returns c with system calls that bypass the Go runtime. Package net announces each call to the
// runtime, because it might block. After a pause that wakes the runtime's monitor thread, which costs more
// than the call. Deadlines and errors stay the same. If c is not a socket, it is returned unchanged.
func WithRawCalls(c net.Conn) net.Conn {
	s, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return c
	}
	x := &rawConn{Conn: c}
	x.in.prepare(raw, syscall.SYS_READ)
	x.out.prepare(raw, syscall.SYS_WRITE)
	return x
}

func (d *direction) prepare(raw syscall.RawConn, call uintptr) {
	d.raw, d.call, d.f = raw, call, d.try
}

// try makes the system call. It returns false if the call would block.
func (d *direction) try(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall(d.call, fd, uintptr(unsafe.Pointer(&d.p[0])), uintptr(len(d.p)))
		if errno == syscall.EINTR {
			continue
		}
		d.n, d.errno = int(n), errno
		return errno != syscall.EAGAIN
	}
}

// Read implements net.Conn.
func (c *rawConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	x := &c.in
	x.mu.Lock()
	defer x.mu.Unlock()
	x.p = p
	err := x.raw.Read(x.f)
	x.p = nil
	switch {
	case err != nil:
		return 0, named("read", err)
	case x.errno != 0:
		return 0, c.failure("read", x.errno)
	case x.n == 0:
		return 0, io.EOF
	}
	return x.n, nil
}

// Write implements net.Conn.
func (c *rawConn) Write(p []byte) (n int, err error) {
	x := &c.out
	x.mu.Lock()
	defer x.mu.Unlock()
	defer func() { x.p = nil }()
	for n < len(p) {
		x.p = p[n:]
		if err := x.raw.Write(x.f); err != nil {
			return n, named("write", err)
		}
		if x.errno != 0 {
			return n, c.failure("write", x.errno)
		}
		n += x.n
	}
	return n, nil
}

// NetConn returns the underlying connection.
func (c *rawConn) NetConn() net.Conn { return c.Conn }

// failure returns an error in the form of package net.
func (c *rawConn) failure(op string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: c.LocalAddr().Network(), Source: c.LocalAddr(), Addr: c.RemoteAddr(),
		Err: os.NewSyscallError(op, errno)}
}

// named replaces the operation of an error.
func named(op string, err error) error {
	e, ok := err.(*net.OpError)
	if !ok {
		return err
	}
	as := *e
	as.Op = op
	return &as
}
