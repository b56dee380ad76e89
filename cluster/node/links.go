package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// listen opens the listeners for other nodes.
func (n *node) listen() (err error) {
	for _, b := range n.config.linkBinds() {
		ln, e := n.parent.System.Listen(b.Address.ListenNetwork("tcp"), b.Address.HostPort())
		if e != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", b.Setting, e))
			continue
		}
		n.listeners = append(n.listeners, link.Guard(ln, n.log))
		n.addresses = append(n.addresses, strings.TrimPrefix(b.Setting, "listener.")+"="+ln.Addr().String())
	}
	return err
}

// dial opens a connection to the listener of another node.
func (n *node) dial(ctx context.Context, address string) (net.Conn, error) {
	return n.parent.System.Dial(ctx, "tcp", address)
}

// accept passes the connections of other nodes to serve, until the listeners are closed.
func (n *node) accept(serve func(net.Conn)) {
	for _, ln := range n.listeners {
		go func() {
			for {
				nc, err := ln.Accept()
				if errors.Is(err, net.ErrClosed) {
					return
				}
				if err != nil {
					time.Sleep(100 * time.Millisecond) // for example, no descriptors are left
					continue
				}
				serve(nc)
			}
		}()
	}
}

// advertisedAddress returns the address at which other nodes reach a listener: the configured one,
// else its own address. If the listener has no specific host, the host is that of the node's name.
func advertisedAddress(advertised value.Address, address, nodename string) string {
	if !advertised.IsZero() {
		return advertised.HostPort()
	}
	host, port, _ := net.SplitHostPort(address)
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		_, host, _ = strings.Cut(nodename, "@")
	}
	return net.JoinHostPort(host, port)
}

// trust returns how nodes authenticate each other: by the secret, and by certificates if a listener has them.
func trust(c *cluster.Config) *link.Trust {
	t := &link.Trust{Secret: c.Secret.Reveal(), Accepted: c.Accepted.Reveal()}
	for _, name := range slices.Sorted(maps.Keys(c.TLSLinks)) {
		l := c.TLSLinks[name]
		t.Server = func() *tls.Config { return linkTLSConfig(&l) }
		t.Client = func() *tls.Config { return linkTLSConfig(&l) }
		break
	}
	return t
}

// linkTLSConfig reads the certificates of a link. If one cannot be read, each handshake fails with the
// reason.
func linkTLSConfig(l *cluster.TLSLink) *tls.Config {
	c, err := tlsconfig.Client{CAFile: l.CAFile, Roots: tlsconfig.FileOnly, MinVersion: tls.VersionTLS13}.Config()
	if err != nil {
		c = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()} // trusts no one
	}
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, c.RootCAs
	pair, e := tlsconfig.ReadPair(l.CertFile, l.KeyFile, "")
	err = errors.Join(err, e)
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &pair, err }
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, err }
	return c
}
