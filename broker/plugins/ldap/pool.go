package ldap

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	ldaplib "github.com/go-ldap/ldap/v3"
)

// pool has connections to one server. Each serves one request at a time, as a bind requires. Safe for concurrent use.
//
// Spec: RFC 4511 §4.2.1.
type pool struct {
	config   *Config
	endpoint endpoint
	searches bool          // its connections are bound as ldap.bind_dn; otherwise they check the passwords of users
	slots    chan struct{} // one element for each connection in use

	mu      sync.Mutex
	idle    []*connection // the most recently used one last
	retired time.Time     // connections that were opened before are not reused
	closed  bool
}

// connection is owned by one request, or by the pool.
type connection struct {
	*ldaplib.Conn
	socket net.Conn
	opened time.Time
	used   time.Time
}

// maxAge is the age from which a connection is not reused. So the probe notices an expired certificate or a changed ldap.bind_password
// while old connections still work.
const maxAge = time.Minute

// maxIdle is the pause after which a connection is not reused. A firewall may have dropped it silently, and a bind that times out
// cannot be repeated, because a wrong password would count twice towards a lockout.
const maxIdle = 2 * probeInterval

// close also unblocks a request. The socket comes first, because a server that does not read would block the rest.
func (c *connection) close() {
	_ = c.socket.Close()
	_ = c.Close()
}

// errBusy is the error of a request that was never sent. It says nothing about the server.
var errBusy = errors.New("all connections stayed in use for ldap.timeout; raise ldap.max_connections if the server can take more")

// do calls request with a connection. request returns an error only if the server has failed, and may be called twice.
func (p *pool) do(ctx context.Context, request func(*ldaplib.Conn) error) error {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-time.After(p.config.Timeout):
		return errBusy
	case <-ctx.Done():
		return ctx.Err()
	}
	p.closeIdle(time.Now().Add(-maxIdle))
	c := p.take()
	timedOut, err := p.try(ctx, c, request)
	if err != nil && c != nil { // the server may have restarted
		p.closeIdle(time.Now())
		if !timedOut {
			_, err = p.try(ctx, nil, request)
		}
	}
	return err
}

// try calls request with c, or with a new connection if that is nil. It closes the connection after an error.
func (p *pool) try(ctx context.Context, c *connection, request func(*ldaplib.Conn) error) (timedOut bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.config.Timeout)
	defer cancel()
	fresh := c == nil
	if fresh {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", p.endpoint.address)
		if err != nil {
			return false, err
		}
		c = &connection{socket: socket, opened: time.Now()}
	}
	stop := context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	if fresh {
		err = p.open(c)
	}
	if err == nil {
		err = request(c.Conn)
	}
	if timedOut = !stop(); err == nil && !timedOut {
		p.put(c)
		return false, nil
	}
	c.close()
	if err != nil && timedOut {
		err = fmt.Errorf("no answer within ldap.timeout (%s)", p.config.Timeout)
	}
	return timedOut, err
}

// open makes a new connection ready for requests. It reads the TLS files each time, so that new ones need no reload.
func (p *pool) open(c *connection) (err error) {
	var security *tls.Config
	stream := c.socket
	if p.endpoint.ldaps || p.config.StartTLS {
		security, err = p.config.security(p.endpoint.host)
	}
	if err == nil && p.endpoint.ldaps {
		encrypted := tls.Client(stream, security)
		stream, err = encrypted, encrypted.Handshake()
	}
	c.Conn = ldaplib.NewConn(stream, p.endpoint.ldaps)
	c.Start() // also after an error: Close waits for its goroutines
	if err == nil && !p.endpoint.ldaps && p.config.StartTLS {
		err = explain("StartTLS", c.StartTLS(security))
	}
	if err == nil && p.searches && p.config.BindDN != "" {
		err = explain("bind as ldap.bind_dn", c.Bind(p.config.BindDN, p.config.BindPassword.Reveal()))
	}
	return err
}

// explain adds the operation to an error of go-ldap, which may be nil.
func explain(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %s", operation, strings.TrimSuffix(err.Error(), ": "))
}

func (p *pool) take() (c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.idle); n > 0 {
		c = p.idle[n-1]
		p.idle = slices.Delete(p.idle, n-1, n)
	}
	return c
}

func (p *pool) put(c *connection) {
	p.mu.Lock()
	c.used = time.Now()
	keep := !p.closed && !c.opened.Before(p.retired) && c.used.Sub(c.opened) < maxAge
	if keep {
		p.idle = append(p.idle, c)
	}
	p.mu.Unlock()
	if !keep {
		c.close()
	}
}

// closeIdle closes the connections that have not been used since a time.
func (p *pool) closeIdle(since time.Time) {
	p.mu.Lock()
	n := 0
	for n < len(p.idle) && !p.idle[n].used.After(since) {
		n++
	}
	old := slices.Clone(p.idle[:n])
	p.idle = slices.Delete(p.idle, 0, n)
	p.mu.Unlock()
	for _, c := range old {
		c.close()
	}
}

// retire closes the present connections, those in use after their request.
func (p *pool) retire() {
	p.mu.Lock()
	p.retired = time.Now()
	p.mu.Unlock()
	p.closeIdle(time.Now())
}

// close closes all connections, those in use after their request. Later requests still work.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.closeIdle(time.Now())
}
