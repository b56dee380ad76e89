package listener

import (
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// rawListener accepts sockets without registering them with the poller of the Go runtime. It waits
// with a duplicate of the listening descriptor, because package net does not allow waiting on its
// own.
type rawListener struct {
	net.Listener
	file  *os.File
	raw   syscall.RawConn
	local netip.AddrPort // zero if each connection must be asked for its own

	// try and its results for accept. They are reused, since an allocation for each
	// connection would fragment the heap. Owned by the acceptor.
	try   func(l uintptr) bool
	fd    int
	sa    syscall.RawSockaddrAny
	errno syscall.Errno
}

// listenRaw returns l as a rawListener, or l itself if its socket has no descriptor to wait on.
func listenRaw(l net.Listener) net.Listener {
	f, ok := l.(interface{ File() (*os.File, error) })
	if !ok {
		return l
	}
	file, err := f.File()
	if err != nil {
		return l
	}
	raw, err := file.SyscallConn()
	if err == nil && file.SetDeadline(time.Time{}) == nil { // otherwise it cannot be waited for
		b := &rawListener{Listener: l, file: file, raw: raw}
		b.try = b.take
		if err = raw.Control(b.prepare); err == nil {
			return b
		}
	}
	_ = file.Close()
	return l
}

// prepare sets the options that accepted sockets inherit from the listening socket. They are those that
// package net sets on each connection.
func (r *rawListener) prepare(fd uintptr) {
	r.local = addrPort(r.Addr())
	if _, ok := r.Addr().(*net.TCPAddr); !ok {
		return
	}
	if r.local.Addr().IsUnspecified() {
		r.local = netip.AddrPort{}
	}
	const probes = 15 // seconds before the first one, and between them
	for _, o := range [...][3]int{
		{syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1}, {syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1},
		{syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE, probes},
		{syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL, probes}, {syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT, 9},
	} {
		_ = syscall.SetsockoptInt(int(fd), o[0], o[1], o[2])
	}
}

// Close implements net.Listener.
func (r *rawListener) Close() error {
	_ = r.file.Close()
	return r.Listener.Close()
}

// accept waits for a connection and returns its non-blocking descriptor.
func (r *rawListener) accept() (fd int, p Peer, err error) {
	if err := r.raw.Read(r.try); err != nil {
		return -1, p, err
	}
	if r.errno != 0 {
		return -1, p, os.NewSyscallError("accept4", r.errno)
	}
	p = Peer{Remote: sockaddr(&r.sa), Local: r.local, Since: time.Now()}
	if p.Remote.IsValid() && !p.Local.IsValid() {
		size := uint32(syscall.SizeofSockaddrAny)
		_, _, _ = syscall.RawSyscall(syscall.SYS_GETSOCKNAME, uintptr(r.fd), uintptr(unsafe.Pointer(&r.sa)),
			uintptr(unsafe.Pointer(&size)))
		p.Local = sockaddr(&r.sa)
	}
	return r.fd, p, nil
}

// take accepts a connection without waiting. It returns false if there is none.
func (r *rawListener) take(l uintptr) bool {
	for {
		size := uint32(syscall.SizeofSockaddrAny)
		n, _, errno := syscall.RawSyscall6(syscall.SYS_ACCEPT4, l, uintptr(unsafe.Pointer(&r.sa)),
			uintptr(unsafe.Pointer(&size)), syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0, 0)
		if errno == syscall.EINTR || errno == syscall.ECONNABORTED {
			continue
		}
		r.fd, r.errno = int(n), errno
		return errno != syscall.EAGAIN
	}
}

// sockaddr returns the address and port of sa, with IPv4 in its short form. It returns zero for
// other families.
func sockaddr(sa *syscall.RawSockaddrAny) netip.AddrPort {
	port := func(p *uint16) uint16 {
		b := (*[2]byte)(unsafe.Pointer(p)) // in network byte order
		return uint16(b[0])<<8 | uint16(b[1])
	}
	switch sa.Addr.Family {
	case syscall.AF_INET:
		a := (*syscall.RawSockaddrInet4)(unsafe.Pointer(sa))
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), port(&a.Port))
	case syscall.AF_INET6:
		a := (*syscall.RawSockaddrInet6)(unsafe.Pointer(sa))
		ip := netip.AddrFrom16(a.Addr).Unmap()
		if a.Scope_id != 0 {
			if i, err := net.InterfaceByIndex(int(a.Scope_id)); err == nil {
				ip = ip.WithZone(i.Name)
			}
		}
		return netip.AddrPortFrom(ip, port(&a.Port))
	}
	return netip.AddrPort{}
}

// set sets the sizes of a socket's buffers.
func (b Buffers) set(fd int) {
	if b.Send > 0 {
		_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, b.Send)
	}
	if b.Receive > 0 {
		_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_RCVBUF, b.Receive)
	}
}

// closeSocket closes a descriptor.
func closeSocket(fd int) { _ = syscall.Close(fd) }

// duplicate returns another descriptor of the same socket.
func duplicate(fd uintptr) (int, error) {
	n, _, errno := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		return -1, os.NewSyscallError("fcntl", errno)
	}
	return int(n), nil
}
