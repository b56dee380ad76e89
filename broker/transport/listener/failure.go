package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
)

// alertSize is the length of an unencrypted alert: type 21, version, length 2, level, description.
const alertSize = 7

// helloCheck is in the random bytes of the ClientHello of HAProxy's option ssl-hello-chk.
var helloCheck = []byte("HAPROXYSSLCHK\n")

// cause explains why a TLS handshake failed with err, and names the setting that decides it. crypto/tls has
// no error values for most failures, so they are recognized by their text.
func (c *handshakeConn) cause(s *tlsState, err error) error {
	if alert, ok := c.alert(err); ok {
		if alert >= 42 && alert <= 48 && alert != 47 {
			return fmt.Errorf("the client rejected the certificate of the listener: %w; the client must trust the CA of certfile and use a host name that it lists", alert)
		}
		return fmt.Errorf("the client aborted the handshake: %w", alert)
	}
	says := func(text string) bool { return strings.Contains(err.Error(), text) }
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case bytes.Contains(c.hello, helloCheck):
		return ErrHealthCheck
	case hungUp(err) && op != nil && op.Op == "write" && c.writes > 1: // the client finished, and left before its session ticket
		return ErrHealthCheck
	case errors.Is(err, os.ErrDeadlineExceeded):
		return s.timedOut(err)
	case says("unsupported versions") && c.offer != nil:
		return fmt.Errorf("no common version: the client offers %s, tls_version allows %s to %s", versionNames(c.offer.SupportedVersions),
			tls.VersionName(s.config.MinVersion), tls.VersionName(s.config.MaxVersion))
	case says("no key exchanges supported"):
		return noCommonCurve(c.offer)
	case says("no cipher suite supported"):
		return s.noCommonSuite(c.offer)
	case says("didn't provide a certificate"):
		return errors.New("the client sent no certificate, and require_certificate is on; some clients send none if its CA is not in cafile")
	case says("negative serial number"):
		return fmt.Errorf("%w; run the program with GODEBUG=x509negativeserial=1", err)
	case says("failed to parse client certificate"), says("unsupported public key"):
		return fmt.Errorf("%w; Go's TLS cannot use this client certificate, and no setting changes that", err)
	case says("peer doesn't support"):
		return fmt.Errorf("%w; the client needs another type of key in certfile and keyfile", err)
	case hungUp(err) && c.offer != nil:
		return fmt.Errorf("the client closed the connection during the handshake: %w; it may not trust certfile, or the chain may exceed its buffer", err)
	}
	return wrongProtocolCause(err)
}

// alert returns the alert with which the client ended the handshake. OpenSSL sends unencrypted alerts in
// TLS 1.3 too, which crypto/tls reports as malformed.
//
// Spec: RFC 8446 §6.
func (c *handshakeConn) alert(err error) (tls.AlertError, bool) {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "local error" && op.Op != "remote error" {
		return 0, false
	}
	if a := c.last; len(a) == alertSize && a[0] == 21 && a[1] == 3 && a[3] == 0 && a[4] == 2 {
		return tls.AlertError(a[alertSize-1]), true
	}
	for alert := tls.AlertError(42); alert <= 48 && op.Op == "remote error"; alert++ { // an encrypted one
		if op.Err.Error() == alert.Error() {
			return alert, true
		}
	}
	return 0, false
}

func (s *tlsState) timedOut(err error) error {
	return fmt.Errorf("the handshake was not complete within tls_handshake_timeout (%s): %w", s.timeout, err)
}

// maxListed limits how many of a client's versions, curves or suites are logged.
const maxListed = 8

func versionNames(ids []uint16) string {
	var names []string
	for _, id := range ids[:min(len(ids), maxListed)] {
		names = append(names, tls.VersionName(id))
	}
	if names == nil {
		return "SSL 3.0 or older"
	}
	return strings.Join(names, ", ")
}

func noCommonCurve(offer *tls.ClientHelloInfo) error {
	return fmt.Errorf("no common curve: the client offers %v, and eccs allows none of them",
		offer.SupportedCurves[:min(len(offer.SupportedCurves), maxListed)])
}

// noCommonSuite tells apart the reasons for which none of the client's cipher suites can be used.
func (s *tlsState) noCommonSuite(offer *tls.ClientHelloInfo) error {
	offered := func(x suite) bool { return slices.Contains(offer.CipherSuites, x.id) }
	usable := func(x suite) bool { return offered(x) && x.has("aRSA") == (s.leaf.PublicKeyAlgorithm == x509.RSA) }
	allowedCurve := func(id tls.CurveID) bool {
		if s.config.CurvePreferences != nil {
			return slices.Contains(s.config.CurvePreferences, id)
		}
		return slices.Contains([]tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}, id)
	}
	switch {
	case !slices.ContainsFunc(suites, offered):
		return fmt.Errorf("no common cipher suite: the client offers %04x (IANA numbers), and ciphers can enable none of them; Go's TLS lacks DHE, PSK, CCM and others",
			offer.CipherSuites[:min(len(offer.CipherSuites), maxListed)])
	case !slices.ContainsFunc(suites, usable):
		return fmt.Errorf("no common cipher suite: the client offers %s, which do not work with the %s key of certfile", suiteNames(offered), s.leaf.PublicKeyAlgorithm)
	case suiteNames(func(x suite) bool { return usable(x) && x.has("kRSA") }) == "" && !slices.ContainsFunc(offer.SupportedCurves, allowedCurve):
		return noCommonCurve(offer)
	}
	return fmt.Errorf("no common cipher suite: the client offers %s; add one of them to ciphers", suiteNames(usable))
}

// untrusted explains why a client's certificate could not be verified.
func untrusted(c *x509.Certificate, err error) error {
	remedy := "the client needs a new certificate"
	switch _, unknown := errors.AsType[x509.UnknownAuthorityError](err); {
	case c.SignatureAlgorithm == x509.UnknownSignatureAlgorithm:
		remedy = "Go's TLS cannot verify its signature algorithm, such as RSA-PSS with a salt of another length than the hash; " + remedy
	case strings.Contains(err.Error(), "insecure algorithm"):
		remedy = "Go's TLS refuses signatures with SHA-1 and MD5; " + remedy
	case unknown:
		remedy = fmt.Sprintf("add its issuer %.200q to cafile, or have the client send its intermediate CAs", c.Issuer)
	}
	return fmt.Errorf("client certificate %.200q is not valid for cafile: %w; %s", c.Subject, err, remedy)
}
