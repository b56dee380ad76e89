package lualib

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"time"
)

// headConn records the beginning of each HTTP/1.1 response. net/http changes the names of header
// fields, but scripts get them as the server wrote them.
type headConn struct {
	net.Conn
	mu      sync.Mutex // no other lock is taken while it is held
	keeping bool       // a response is expected
	head    []byte     // with the part of the body that net/http reads ahead
}

// Read records what it reads while a response is expected.
func (c *headConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keeping {
		c.head = append(c.head, p[:n]...)
	}
	return n, err
}

// keep starts or stops the recording, and returns what was recorded before.
func (c *headConn) keep(on bool) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	head := string(c.head)
	c.keeping, c.head = on, nil
	return head
}

// doPreservingCase sends r and returns the response. The map has the names of its header fields as the
// server wrote them, by their canonical form.
func doPreservingCase(client *http.Client, r *http.Request) (*http.Response, map[string]string, error) {
	var conn *headConn // connection of the last request, after redirects; nil for HTTP/2
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		conn, _ = info.Conn.(*headConn)
		if conn != nil {
			conn.keep(true)
		}
	}}
	answer, err := client.Do(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err != nil {
		return nil, nil, err
	}
	names := map[string]string{}
	for name := range answer.Header {
		names[name] = strings.ToLower(name) // the form in HTTP/2
	}
	if conn == nil {
		return answer, names, nil
	}
	lines := strings.Split(conn.keep(false), "\n")
	for _, line := range slices.Backward(lines) { // in reverse, since later lines may belong to the body
		name, _, _ := strings.Cut(line, ":")
		if key := http.CanonicalHeaderKey(name); names[key] != "" {
			names[key] = strings.Clone(name) // a script that keeps it must not keep the whole head
		}
	}
	return answer, names, nil
}

// handshakeTimeout is the time limit for a TLS handshake.
const handshakeTimeout = 10 * time.Second

// headDialer opens connections that record responses for doPreservingCase.
type headDialer struct {
	Dialers
	roots *x509.CertPool // nil = those of the system
}

// DialContext connects without TLS.
func (d *headDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := d.Dialers.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &headConn{Conn: c}, nil
}

// DialTLSContext connects with TLS. A connection for HTTP/2 is a *tls.Conn, as net/http demands.
func (d *headDialer) DialTLSContext(ctx context.Context, network, addr string) (net.Conn, error) {
	plain, err := d.Dialers.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(addr)
	c := tls.Client(plain, &tls.Config{ServerName: host, RootCAs: d.roots, NextProtos: []string{"h2", "http/1.1"}})
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	if c.ConnectionState().NegotiatedProtocol == "h2" {
		return c, nil
	}
	return &headConn{Conn: c}, nil
}
