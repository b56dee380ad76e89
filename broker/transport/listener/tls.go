package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/transport/socket"
	"github.com/lunemq/lunemq/conf/value"
)

// TLS holds the TLS settings of a listener. All can change while the listener runs, and apply to new
// handshakes. Open connections are closed if CAFile, CRLFile and Depth no longer accept their certificate.
type TLS struct {
	CAFile      string       `key:"cafile" reload:"live" doc:"CA certificates (PEM) used to verify client certificates. Intermediate CAs that are missing from certfile are also taken from this file. If empty, client certificates are not requested."`
	CertFile    string       `key:"certfile" reload:"live" doc:"Server certificate (PEM), followed by any intermediate CA certificates."`
	KeyFile     string       `key:"keyfile" reload:"live" doc:"Private key (PEM) of certfile."`
	KeyPassword value.Secret `key:"keypasswd" protects:"none" reload:"live" doc:"Password of an encrypted keyfile."`
	Depth       int          `key:"depth" default:"100" vernemq:"1" range:"0..100" reload:"live" doc:"Maximum number of intermediate CAs between a client's certificate and a CA in cafile."`
	Ciphers     Suites       `key:"ciphers" mosquitto:"DEFAULT" risk:"clients may choose cipher suites without forward secrecy, or with CBC" reload:"live" doc:"Cipher suites for TLS 1.2 and older, as an OpenSSL cipher list: names or keywords such as HIGH:!kRSA, separated by colons. Names that Go does not implement are ignored with a warning. Not set: those with ECDHE, except CBC with SHA-256. The suites of TLS 1.3 cannot be chosen."`
	Curves      Curves       `key:"eccs" reload:"live" doc:"Curves for key agreement, such as x25519,secp256r1,secp384r1,secp521r1. If unset, all are enabled."`
	CRLFile     string       `key:"crlfile" reload:"live" doc:"File of certificate revocation lists (CRLs; PEM, or one in DER), each signed by a CA in cafile. Open connections with a revoked certificate are closed."`
	Require     bool         `key:"require_certificate" default:"off" reload:"live" doc:"Accept only clients with a certificate signed by a CA in cafile."`
	// Versions holds names from the table versions.
	Versions []string `key:"tls_version" default:"tlsv1.2,tlsv1.3" enum:"tlsv1,tlsv1.1,tlsv1.2,tlsv1.3" reload:"live" doc:"Enabled TLS versions. tlsv1 and tlsv1.1 are insecure; enable them only for clients that support nothing newer."`
	// RecordSize of 0 is maxRecord.
	RecordSize int `key:"tls_record_size" default:"16384" range:"64..16384" unit:"bytes" reload:"live" doc:"Maximum data in a TLS record that the broker sends after the handshake. Lower it for devices with a small receive buffer that do not announce its size. Clients that send max_fragment_length or record_size_limit get records within their limit anyway."`
	// HandshakeTimeout starts when the connection is accepted. Waiting for a slot
	// of Gate does not count.
	HandshakeTimeout time.Duration `key:"tls_handshake_timeout" default:"5000" mosquitto:"90000" risk:"connections that never finish the handshake are kept for a long time" unit:"ms" range:"1.." reload:"live" doc:"Time limit for the TLS handshake. A wait behind other handshakes is timed separately, with the same limit."`

	fields CertificateFields // zero for HTTPS
	ownCA  bool              // see Own
}

// check reports errors that involve several settings. key is the name of the listener's setting.
func (t *TLS) check(key string, report func(key, text, remedy string)) {
	if _, _, missing := versionRange(t.Versions); len(t.Versions) == 0 || missing != nil {
		report(key+".tls_version", fmt.Sprintf("tls_version %q is empty or omits %q", t.Versions, missing), "list all versions between the oldest and the newest")
	}
	if t.CertFile == "" || t.KeyFile == "" {
		report(key, fmt.Sprintf("%s has no certificate", key), "set certfile and keyfile")
	}
	if t.Require && t.CAFile == "" {
		report(key+".require_certificate", "require_certificate = on without cafile refuses all clients", "set cafile to the CAs that sign client certificates")
	}
	if t.CRLFile != "" && t.CAFile == "" {
		report(key+".crlfile", "crlfile without cafile cannot be verified", "set cafile to the CAs that sign the CRLs")
	}
}

// handshakeTLS does the TLS handshake. Only handshakes that the broker computes hold a slot of Gate. One
// that waits for its client holds none, so a slow client does not delay others.
//
// Spec: RFC 8446, RFC 5246.
func (e *handshake) handshakeTLS(s *tlsState) error {
	e.deadline(e.peer.Since.Add(s.timeout))
	header := make([]byte, recordHeader)
	switch n, err := io.ReadFull(e.conn, header); {
	case n == 0 && hungUp(err):
		return ErrHealthCheck
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("tls: %w", s.timedOut(err))
	case err != nil:
		return fmt.Errorf("tls: no handshake: %w", err)
	}
	from := &handshakeConn{Conn: e.conn, unread: header, hello: header, last: make([]byte, 0, alertSize)}
	if e.listener.guard == nil { // otherwise countedConn.Read must see the input
		from.Conn = socket.WithRawCalls(e.conn)
	}
	limit := e.peer.Since.Add(s.timeout)
	latest := limit.Add(2 * s.timeout) // to which waiting for slots can move the limit
	from.gate = e.gate()
	from.received = func(n int) error {
		err := e.receivedTLS(n)
		if err == nil && e.hasHello { // certificates, a signature, a key of TLS 1.2, or a second ClientHello may follow
			err = from.acquire(from.gate.forChains())
		}
		return err
	}
	from.acquire = func(g *Gate) error {
		e.hasHello = true
		from.releaseSlot()
		waited, err := g.acquire(min(s.timeout, latest.Sub(limit)), e.cancelled)
		if err == nil {
			from.held, limit = g, limit.Add(waited)
			e.deadline(limit)
		}
		return err
	}
	defer from.releaseSlot()
	c := tls.Server(from, s.config)
	if err := c.Handshake(); err != nil {
		return fmt.Errorf("tls: %w", from.cause(s, err))
	}
	from.releaseSlot()
	state, chains := c.ConnectionState(), from.chains
	e.conn = &tlsConn{Conn: c, below: from, size: min(s.recordSize, requestedRecordSize(from.hello, state.Version))}
	*from = handshakeConn{Conn: from.Conn, input: from.input} // the rest would use memory for the life of the connection
	from.input.forget()
	if e.listener.guard == nil { // a guarded port has its own time slices
		from.framing.turns = &e.listener.turns
	}
	e.peer.Since = time.Now()
	list := state.PeerCertificates
	e.peer.HandshakeBytes = keptBytes(e.input, list)
	if len(list) == 0 {
		return nil
	}
	e.peer.Cert = list[0]
	e.listener.certs.tracker.add(e.base, clientCerts{list, chains}, s)
	username, clientID, err := s.options.Identify(list[0], s.identity)
	if username != "" { // otherwise a proxy may have named the user
		e.peer.Identity, e.peer.Unbound = username, s.options.Unbound()
	}
	e.peer.ClientID = clientID
	return err
}

// receivedHello waits for a slot of Gate. crypto/tls calls it when the ClientHello is complete, before it
// computes keys and signatures.
func (s *tlsState) receivedHello(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	from := hello.Conn.(*handshakeConn)
	from.offer = hello
	return s.configFor(from), from.acquire(from.gate)
}

// handshakeConn is a connection during its TLS handshake. It returns bytes that were read before,
// and holds the handshake's slot of Gate.
type handshakeConn struct {
	net.Conn
	unread []byte                // header of the first record
	hello  []byte                // all bytes read until the ClientHello was complete; nil after the handshake
	offer  *tls.ClientHelloInfo  // nil until the ClientHello is complete
	last   []byte                // the last alertSize bytes read; nil after the handshake
	chains [][]*x509.Certificate // of the client's certificate, once verified

	received func(n int) error // counts input; nil after the handshake
	gate     *Gate             // of the listener
	acquire  func(*Gate) error // waits for a slot
	held     *Gate             // of which a slot is held; nil = none
	writes   int               // flights written during the handshake
	retried  bool              // a HelloRetryRequest was sent

	input   input
	framing framing

	more   atomic.Bool // tlsConn.Write has further records, so Write only collects them
	output []byte      // those records; guarded by the lock that crypto/tls holds during Write
}

// helloRetry is in a ServerHello that asks the client to start again with another curve.
//
// Source: RFC 8446 §4.1.3.
var helloRetry = []byte("\xCF\x21\xAD\x74\xE5\x9A\x61\x11\xBE\x1D\x8C\x02\x1E\x65\xB8\x91")

// Types of records.
const (
	changeCipherSpec = 20 // has no meaning in TLS 1.3
	recordHandshake  = 22
)

// serverHello is the type of the message that begins the first flight of the server.
const serverHello = 2

// recordHeader is the length of a record's header in bytes: type 1, version 2, length 2.
const recordHeader = 5

// releaseSlot releases the slot if the connection holds one. The handshake then waits for the
// client.
func (c *handshakeConn) releaseSlot() {
	if c.held != nil {
		c.held.release()
		c.held = nil
	}
}

// Write sends a part of the handshake.
func (c *handshakeConn) Write(p []byte) (int, error) {
	c.releaseSlot()
	if c.acquire != nil && p[0] != changeCipherSpec {
		c.retried = bytes.Contains(p, helloRetry)
		c.writes++
	}
	more := c.more.Load()
	if !more && c.output == nil {
		n, err := c.Conn.Write(p)
		if err == nil && c.received != nil && (c.retried || p[0] == recordHandshake && p[recordHeader] == serverHello) { // crypto/tls may have read the answer already
			err = c.received(0)
		}
		return n, err
	}
	c.output = append(c.output, p...)
	if more {
		return len(p), nil
	}
	n, err := c.Conn.Write(c.output)
	n, c.output = max(0, len(p)-(len(c.output)-n)), nil
	return n, err
}

// Read returns the bytes in unread first.
func (c *handshakeConn) Read(p []byte) (int, error) {
	c.releaseSlot()
	if len(c.unread) > 0 {
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		c.input.count(p[:n])
		return n, nil
	}
	if c.received != nil {
		c.input.forget()
	} else if err := c.input.check(); err != nil {
		return 0, err
	} else {
		p = p[:min(len(p), c.input.readLimit())]
	}
	n, err := c.Conn.Read(p)
	c.input.count(p[:n])
	c.framing.add(n)
	if c.received != nil && err == nil {
		if err = c.received(n); err != nil {
			return 0, err
		}
	}
	if c.retried && err == nil {
		err = c.acquire(c.gate)
	}
	if c.hello != nil && c.offer == nil {
		c.hello = append(c.hello, p[:n]...)
	}
	if c.last != nil {
		all := append(c.last[:len(c.last):len(c.last)], p[:n]...)
		c.last = append(c.last[:0], all[max(0, len(all)-alertSize):]...)
	}
	return n, err
}

// Spec returns the options for Open. The caller adds limits and callbacks.
func (s SSL) Spec(name string) Spec {
	spec := s.Client.spec("ssl."+name, "mqtts", s.Address)
	s.TLS.fields = s.CertificateFields
	spec.TLS, spec.Identity, spec.Proxy = &s.TLS, s.Identity, s.Proxy
	return spec
}
