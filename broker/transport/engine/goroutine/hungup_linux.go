package goroutine

import (
	"encoding/binary"
	"syscall"
)

// Control implements engine.Socket.
func (c *conn) Control(f func(fd int)) {
	if sc := socketOf(c.nc); sc != nil {
		if raw, err := sc.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) }) // it fails if the socket is closed
		}
	}
}

// socketHungUp reports whether the peer has closed. The system knows that before all input is read.
func (c *conn) socketHungUp() (ended bool) {
	c.Control(func(fd int) {
		info, err := syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_INFO)
		ended = err == nil && peerClosed[binary.NativeEndian.AppendUint32(nil, uint32(info))[0]]
	})
	return ended
}

// peerClosed has the states of a socket whose peer has closed: CLOSE, CLOSE_WAIT, LAST_ACK and
// CLOSING. The state is the first byte of TCP_INFO.
//
// Spec: tcp(7); RFC 9293 §3.3.2.
var peerClosed = map[byte]bool{7: true, 8: true, 9: true, 11: true}
