package tlsconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"reflect"
	"time"
)

// Limits for a server, in bytes. crypto/tls accepts 256 kB of certificates, which can take 75 times as much once they are parsed, and
// keeps them as long as the connection.
const (
	maxHandshakeInput = 64 << 10
	maxServerChain    = 128 << 10
)

// Handshake makes c a TLS client connection, within limits that fit a server which is not trusted: 64 kB of input, and those of
// LimitChain. config may be nil. Without a ServerName, the host of address (HOST:PORT) is used. After an error c is closed.
func Handshake(ctx context.Context, c net.Conn, address string, config *tls.Config) (net.Conn, error) {
	config = LimitChain(config)
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // crypto/tls reports a missing name
	}
	limited := &handshakeConn{Conn: c, left: maxHandshakeInput}
	secure := tls.Client(limited, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			if tooLarge := checkChainSize(failed.UnverifiedCertificates); tooLarge != nil { // the caller may keep the error
				return nil, tooLarge
			}
		}
		return nil, err
	}
	limited.complete = true
	return secure, nil
}

// handshakeConn limits the input until the handshake is complete.
type handshakeConn struct {
	net.Conn
	left     int
	complete bool
}

// Read implements net.Conn.
func (c *handshakeConn) Read(p []byte) (int, error) {
	if c.complete {
		return c.Conn.Read(p)
	}
	if c.left == 0 {
		return 0, fmt.Errorf("the server has sent more than %d bytes in the TLS handshake; it should send fewer certificates", maxHandshakeInput)
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

// LimitChain returns a copy of config, which may be nil, that refuses a server whose certificates need more than 128 kB of memory.
func LimitChain(config *tls.Config) *tls.Config {
	if config == nil {
		config = new(tls.Config)
	}
	limited := config.Clone()
	limited.VerifyConnection = func(state tls.ConnectionState) error {
		if err := checkChainSize(state.PeerCertificates); err != nil || config.VerifyConnection == nil {
			return err
		}
		return config.VerifyConnection(state)
	}
	return limited
}

func checkChainSize(chain []*x509.Certificate) error {
	size := 0
	for _, c := range chain {
		size += CertificateBytes(c)
	}
	if size > maxServerChain {
		return fmt.Errorf("the server's %d certificates need %d bytes of memory, and %d are allowed; it should send fewer, or ones with fewer names",
			len(chain), size, maxServerChain)
	}
	return nil
}

// CertificateBytes returns about the memory of a parsed certificate.
func CertificateBytes(c *x509.Certificate) int {
	return 2*len(c.Raw) + referencedBytes(reflect.ValueOf(c))
}

// referencedBytes returns the memory behind the pointers and slices in a part of a certificate, without texts and bytes of its encoding.
func referencedBytes(v reflect.Value) (n int) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
	case v.Kind() == reflect.Pointer && !v.IsNil():
		n = int(v.Type().Elem().Size()) + referencedBytes(v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			n += referencedBytes(v.Field(i))
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		n = v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			n += referencedBytes(v.Index(i))
		}
	}
	return n
}
