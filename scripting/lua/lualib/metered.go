package lualib

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// MeteredConn is a connection to a database whose input counts for the call that uses it. Drivers read a whole row or reply into
// memory, and its size may depend on what clients have stored. Safe for concurrent use.
type MeteredConn struct {
	net.Conn
	// Cost, if set, returns the memory that the driver needs for the next part of its input, instead of its length.
	Cost  func(input []byte) int64
	input atomic.Pointer[sandbox.Input]
}

// DialMetered is DialContext for a *MeteredConn.
func (d *Dialer) DialMetered(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := d.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &MeteredConn{Conn: c}, nil
}

// Read fails with the error of sandbox.Input.Grow if the call has no room for what it has read.
func (c *MeteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	cost := int64(n)
	if c.Cost != nil {
		cost = c.Cost(p[:n])
	}
	if in := c.input.Load(); in != nil {
		if err := in.Grow(cost); err != nil {
			_ = c.Close() // the rest of the reply must not reach the next call
			return 0, err
		}
	}
	return n, err
}

// SyscallConn implements syscall.Conn, with which drivers find connections that the server has closed.
func (c *MeteredConn) SyscallConn() (syscall.RawConn, error) {
	if raw, ok := c.Conn.(syscall.Conn); ok {
		return raw.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

type inputKey struct{}

// WithInput returns a context for Meter.
func WithInput(ctx context.Context, in *sandbox.Input) context.Context {
	return context.WithValue(ctx, inputKey{}, in)
}

// Meter makes the further input of c count for the argument of WithInput, if ctx has one. c is a *MeteredConn, or TLS over one.
func Meter(ctx context.Context, c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	in, _ := ctx.Value(inputKey{}).(*sandbox.Input)
	c.(*MeteredConn).input.Store(in)
}
