package brokertest

import (
	"errors"
	"net"
	"sync"
	"syscall"
)

// Pipes returns a Network in memory, for tests with simulated time.
func Pipes() Network { return &pipes{accepted: make(chan net.Conn), closed: make(chan struct{})} }

// pipes is a network in memory.
type pipes struct {
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1883} }

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.accepted <- pipeSocket{server}:
		return client, nil
	case <-p.closed:
		return nil, syscall.ECONNREFUSED
	}
}

// pipeSocket gives a pipe the methods of a socket.
type pipeSocket struct{ net.Conn }

func (pipeSocket) SetReadBuffer(int) error               { return nil }
func (pipeSocket) SetWriteBuffer(int) error              { return nil }
func (pipeSocket) SyscallConn() (syscall.RawConn, error) { return nil, errors.ErrUnsupported }
func (pipeSocket) CloseRead() error                      { return nil }
func (s pipeSocket) CloseWrite() error                   { return s.Close() }
