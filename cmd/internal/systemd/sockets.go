package systemd

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/lunemq/lunemq/conf/value"
)

// maxSockets limits the number of passed descriptors.
const maxSockets = 4096

// checkSocketCount reports an invalid LISTEN_FDS, which package activation would ignore or trust.
func checkSocketCount() error {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil
	}
	text := os.Getenv("LISTEN_FDS")
	if n, err := strconv.Atoi(text); err != nil || n < 0 || n > maxSockets {
		return fmt.Errorf("LISTEN_FDS: %q is not a number of sockets up to %d", text, maxSockets)
	}
	return nil
}

// inheritedSocket is a listening socket that the manager has passed.
type inheritedSocket struct {
	name string // at the manager
	net.Listener
}

// receiveSockets takes the passed descriptors and returns their errors.
func (m *Manager) receiveSockets(files []*os.File) (bad []string) {
	for _, f := range files {
		name := f.Name()
		l, err := net.FileListener(f) // has a descriptor of its own
		_ = f.Close()
		if err != nil {
			bad = append(bad, fmt.Sprintf("the passed descriptor %s is not a listening socket: %v", name, err))
			m.notify("FDSTOREREMOVE=1", "FDNAME="+name)
			continue
		}
		m.inherited = append(m.inherited, &inheritedSocket{name, l})
	}
	return bad
}

// address returns what the socket is bound to.
func (s *inheritedSocket) address() value.Address {
	bound, ok := s.Addr().(*net.TCPAddr)
	if !ok {
		return value.Address{Path: s.Addr().String()}
	}
	a := value.Address{Host: bound.IP.String(), Port: bound.Port}
	if c, ok := s.Listener.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				on, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY)
				a.IPv6Only = err == nil && on == 1
			})
		}
	}
	return a
}

// stored reports whether the socket has a name that Keep gives, so that it is not from a socket unit.
func (s *inheritedSocket) stored() bool {
	kind, _, _ := strings.Cut(s.name, ".")
	return slices.Contains([]string{"tcp", "ssl", "ws", "wss", "http", "https"}, kind) && !strings.HasSuffix(s.name, ".socket")
}

// Take returns the passed socket for an address, or nil. In that case it closes inherited sockets that block the address,
// such as one for 127.0.0.1 if the address is now 0.0.0.0. A socket unit decides by itself whether "all
// interfaces" means IPv4, IPv6 or both.
func (m *Manager) Take(a value.Address) net.Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.IndexFunc(m.inherited, func(l *inheritedSocket) bool {
		return isBoundTo(l.Addr(), a) && l.address().ListenNetwork("tcp") == a.ListenNetwork("tcp")
	})
	if i < 0 {
		i = slices.IndexFunc(m.inherited, func(l *inheritedSocket) bool {
			return isBoundTo(l.Addr(), a) && (!l.stored() || a.Host == "" && !hasIPv6())
		})
	}
	if i >= 0 {
		l := m.inherited[i]
		m.inherited = slices.Delete(m.inherited, i, i+1)
		return l.Listener
	}
	if want, err := net.ResolveTCPAddr("tcp", a.HostPort()); err == nil && want.IP != nil {
		a.Host = want.IP.String()
	}
	m.inherited = slices.DeleteFunc(m.inherited, func(l *inheritedSocket) bool {
		if !l.address().Overlaps(a) {
			return false
		}
		stopListening(l.Listener)
		m.dropLocked(l)
		return true
	})
	return nil
}

// hasIPv6 reports whether the kernel supports IPv6. Without it, an address with no host is bound as 0.0.0.0.
func hasIPv6() bool {
	fd, err := syscall.Socket(syscall.AF_INET6, syscall.SOCK_STREAM, 0)
	if err == nil {
		_ = syscall.Close(fd)
	}
	return err == nil
}

// stopListening frees the address of a socket at once, although the manager still has a copy.
func stopListening(l net.Listener) {
	if c, ok := l.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
		}
	}
}

// isBoundTo reports whether a socket is bound to an address. All notations of "all interfaces" are
// equal.
func isBoundTo(bound net.Addr, a value.Address) bool {
	switch bound := bound.(type) {
	case *net.UnixAddr:
		return a.Path != "" && bound.Name == a.Path
	case *net.TCPAddr:
		if a.Path != "" || bound.Port != a.Port {
			return false
		}
		want, err := net.ResolveTCPAddr("tcp", a.HostPort())
		return err == nil && (want.IP.Equal(bound.IP) || (want.IP == nil || want.IP.IsUnspecified()) &&
			bound.IP.IsUnspecified())
	}
	return false
}

// Keep passes a copy of a listening socket to the manager for the next process. It ignores names
// with a colon, which listeners outside of the configuration have.
func (m *Manager) Keep(name string, l net.Listener) {
	if m.conn == nil || strings.Contains(name, ":") {
		return
	}
	m.mu.Lock()
	m.kept[name] = l
	m.mu.Unlock()
	if u, ok := l.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(false)
	}
	m.sendSocket(name, l)
}

// Forget is called before a kept socket is closed. Unless the process stops, the manager closes its
// copy, so that clients are refused.
func (m *Manager) Forget(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l, ok := m.kept[name]
	if !ok || m.stopping {
		return
	}
	delete(m.kept, name)
	if u, ok := l.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(true)
	}
	m.notify("FDSTOREREMOVE=1", "FDNAME="+name)
}

// Drop closes the passed sockets that no listener has taken, and returns their addresses. It is
// called when all listeners are open.
func (m *Manager) Drop() (addresses []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.inherited {
		addresses = append(addresses, l.Addr().String())
		m.dropLocked(l)
	}
	m.inherited = nil
	return addresses
}

// dropLocked closes a passed socket, also at the manager.
func (m *Manager) dropLocked(l *inheritedSocket) {
	_ = l.Close()
	m.notify("FDSTOREREMOVE=1", "FDNAME="+l.name)
	if now := m.kept[l.name]; now != nil { // the listener has changed its address
		m.sendSocket(l.name, now)
	}
}
