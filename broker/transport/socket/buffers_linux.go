package socket

import "golang.org/x/sys/unix"

// LimitUnsent makes a TCP socket accept no more output while about so many bytes are not sent yet. Data in flight does not count,
// so the throughput of a distant peer stays the same.
func LimitUnsent(fd, bytes int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // a Unix socket has a small buffer
}

// Output returns the bytes of a socket's output that the peer has not acknowledged, or 0 if they are unknown.
//
// Spec: tcp(7), "Ioctls".
func Output(fd int) int {
	n, _ := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	return int(n)
}

// Input returns the bytes that a socket has received and that were not read, or 0 if they are unknown.
//
// Spec: tcp(7), "Ioctls".
func Input(fd int) int {
	n, _ := unix.IoctlGetUint32(fd, unix.SIOCINQ)
	return int(n)
}

// Shutdown ends both directions of a socket, so that no call waits for the peer any more.
func Shutdown(fd int) {
	_ = unix.Shutdown(fd, unix.SHUT_RDWR) // the peer may have reset it
}

// ResetOnClose makes the kernel discard a socket's output when it is closed, instead of keeping it for the peer.
func ResetOnClose(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
}

// connected reports whether a socket has a peer. After a reset it has none, although Output stays the same.
func connected(fd int) bool {
	_, err := unix.Getpeername(fd)
	return err == nil
}
