package goroutine

import (
	"encoding/binary"
	"syscall"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// socketHungUp reports whether the peer has closed. The system knows that before all input is read.
func socketHungUp(nc engine.NetConn) bool {
	sc := socketOf(nc)
	if sc == nil {
		return false
	}
	raw, err := sc.SyscallConn()
	ended := false
	if err == nil {
		_ = raw.Control(func(fd uintptr) {
			info, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO)
			ended = err == nil && peerClosed[binary.NativeEndian.AppendUint32(nil, uint32(info))[0]]
		})
	}
	return ended
}

// peerClosed has the states of a socket whose peer has closed: CLOSE, CLOSE_WAIT, LAST_ACK and
// CLOSING. The state is the first byte of TCP_INFO.
//
// Spec: tcp(7); RFC 9293 §3.3.2.
var peerClosed = map[byte]bool{7: true, 8: true, 9: true, 11: true}
