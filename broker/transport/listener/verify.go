package listener

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// configFor returns the configuration for one connection, or nil for that of the listener. It moves the
// verification of client certificates from crypto/tls to verify, which stores the chains in from. That
// callback runs for resumed connections too.
func (s *tlsState) configFor(from *handshakeConn) *tls.Config {
	if s.config.ClientAuth == tls.NoClientCert {
		return nil
	}
	c := s.config.Clone() // shares the keys of session tickets
	c.ClientAuth = tls.RequireAnyClientCert
	if s.config.ClientAuth == tls.VerifyClientCertIfGiven {
		c.ClientAuth = tls.RequestClientCert
	}
	c.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) error { return checkChainSize(raw) }
	c.VerifyConnection = func(cs tls.ConnectionState) (err error) {
		if len(cs.PeerCertificates) == 0 {
			return nil
		}
		if err := from.acquire(from.gate.forChains()); err != nil { // the client decides how long the verification takes
			return err
		}
		from.chains, err = s.verify(cs.PeerCertificates)
		return err
	}
	return c
}

// verify returns the chains from a client's certificate to a CA of cafile. sent are the client's certificate
// and its intermediate CAs. It fails unless one chain passes checkChains.
func (s *tlsState) verify(sent []*x509.Certificate) ([][]*x509.Certificate, error) {
	o := x509.VerifyOptions{Roots: s.config.ClientCAs, Intermediates: s.intermediates(sent[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	chains, err := withAnyAltName(sent[0]).Verify(o)
	if err != nil {
		return nil, untrusted(sent[0], err)
	}
	return chains, s.checkChains(chains)
}

// fewIntermediates is the number of a client's CAs that cannot make a verification slow.
const fewIntermediates = 2

// intermediates returns the CAs of a client that verify may use. crypto/x509 searches upwards, and tries up to 100 signatures with keys
// that the client has chosen. So if there are many, only those count that are found downwards from cafile.
func (s *tlsState) intermediates(sent []*x509.Certificate) *x509.CertPool {
	usable := x509.NewCertPool()
	if len(sent) <= fewIntermediates {
		for _, c := range sent {
			usable.AddCert(c)
		}
		return usable
	}
	above := x509.VerifyOptions{Roots: s.config.ClientCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for before := 0; len(sent) != before; {
		var rest []*x509.Certificate
		level := x509.NewCertPool()
		for _, c := range sent {
			if _, err := c.Verify(above); err != nil {
				rest = append(rest, c)
				continue
			}
			level.AddCert(c)
			usable.AddCert(c)
		}
		before, sent, above.Roots = len(sent), rest, level
	}
	return usable
}

var oidSubjectAltName = asn1.ObjectIdentifier{2, 5, 29, 17}

// withAnyAltName returns c with its subjectAltName marked as handled. crypto/x509 refuses a critical one
// that has no DNS name, address, mailbox or URI, such as the hardware module name of a device (IEEE 802.1AR,
// RFC 4108 §5). The broker takes no identity from such names. Other critical extensions are still refused.
func withAnyAltName(c *x509.Certificate) *x509.Certificate {
	if !slices.ContainsFunc(c.UnhandledCriticalExtensions, oidSubjectAltName.Equal) {
		return c
	}
	own := *c // crypto/tls may share c between connections
	own.UnhandledCriticalExtensions = slices.DeleteFunc(slices.Clone(c.UnhandledCriticalExtensions), oidSubjectAltName.Equal)
	return &own
}

// checkChains checks depth and revocation, which crypto/x509 does not. One valid chain is enough. chains must
// not be empty.
func (s *tlsState) checkChains(chains [][]*x509.Certificate) (err error) {
	for _, chain := range chains {
		switch revoked := s.revoked.find(chain); {
		case len(chain) > s.depth+2: // depth counts neither the client's certificate nor the root
			err = fmt.Errorf("the certificate chain has %d intermediate CAs, depth allows %d", len(chain)-2, s.depth)
		case revoked != nil:
			err = fmt.Errorf("certificate %q with serial number %s is revoked in crlfile", revoked.Subject, revoked.SerialNumber)
		default:
			return nil
		}
	}
	return err
}

// verifyAgain checks the certificate of an open connection against these files. A certificate that has
// expired since the handshake is still accepted, unless the CA of its chain is gone.
func (s *tlsState) verifyAgain(c clientCerts) error {
	chains := slices.DeleteFunc(slices.Clone(c.chains), func(chain []*x509.Certificate) bool {
		return !s.trusted[caKey(chain[len(chain)-1])]
	})
	if len(chains) > 0 && s.checkChains(chains) == nil {
		return nil
	}
	chains, err := s.verify(c.sent) // another CA of the file may still vouch for it
	if chains == nil {
		return fmt.Errorf("certificate %q is no longer trusted by cafile: %w", c.sent[0].Subject, errors.Unwrap(err))
	}
	return err
}

// clientCerts are the certificates of a connection. Immutable.
type clientCerts struct {
	sent   []*x509.Certificate   // by the client, its own first
	chains [][]*x509.Certificate // verified in the handshake
}
