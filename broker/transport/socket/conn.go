package socket

import (
	"net"
	"syscall"
)

const (
	tenantUnsent = 64 << 10 // bytes, see LimitTenant
	lastOutput   = 4 << 10  // bytes that DiscardOutput leaves to the kernel, which is enough for a last packet
)

// Control calls f with the descriptor of c, if it has an open one. f must not block or keep it.
func Control(c net.Conn, f func(fd int)) {
	if s, is := c.(syscall.Conn); is {
		if raw, err := s.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) }) // it fails if the socket is closed
		}
	}
}

// HasMuchOutput reports whether DiscardOutput would discard output of c that its peer could still get.
func HasMuchOutput(c net.Conn) (has bool) {
	Control(c, func(fd int) { has = Output(fd) > lastOutput && connected(fd) })
	return has
}

// DiscardOutput calls ResetOnClose for a socket that is about to be closed with much output. The kernel would keep that for minutes if the
// peer does not read, and nothing could measure it.
func DiscardOutput(fd int) {
	if Output(fd) > lastOutput {
		ResetOnClose(fd)
	}
}

// Discarding returns c with a Close that first calls DiscardOutput.
func Discarding(c net.Conn) net.Conn { return discarding{c} }

type discarding struct{ net.Conn }

// Close implements net.Conn.
func (c discarding) Close() error {
	Control(c.Conn, DiscardOutput)
	return c.Conn.Close()
}

// LimitTenant is LimitUnsent for a socket whose peer a tenant may control.
func LimitTenant(fd int) { LimitUnsent(fd, tenantUnsent) }
