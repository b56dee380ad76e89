package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

func requireCertificate(s *Spec, _ *certtest.CA) { s.TLS.Require = true }

// presenting returns a client that sends a certificate whichever CAs the listener asks for.
func (x *secured) presenting(c tls.Certificate) *tls.Config {
	config := x.ca.Client()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil }
	return config
}

func (x *secured) applyCRL(crl []byte) error {
	o := *x.spec.TLS
	o.CRLFile = certtest.Write(x.t, x.t.TempDir(), "crl", crl)
	return x.Apply(Spec{TLS: &o})
}

// hardwareModule gives a certificate a critical subjectAltName with only a hardware module name.
func hardwareModule(c *x509.Certificate) {
	c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: oidSubjectAltName, Critical: true,
		Value: []byte("\x30\x19\xa0\x17\x06\x08\x2b\x06\x01\x05\x05\x07\x08\x04\xa0\x0b\x30\x09\x06\x03\x88\x37\x01\x04\x02\x12\x34")})
}

func TestTLS_HardwareModuleName(t *testing.T) {
	x := newSecured(t, requireCertificate)
	device := x.ca.Issue(t, "device", hardwareModule)
	if len(device.Cert.UnhandledCriticalExtensions) != 1 {
		t.Fatal("crypto/x509 handles the name")
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c, resumed := x.ca.Client(device), false
		c.MaxVersion, c.ClientSessionCache = version, tls.NewLRUClientSessionCache(1)
		c.VerifyConnection = func(cs tls.ConnectionState) error { resumed = cs.DidResume; return nil }
		for range 2 {
			if p := x.admitted(c); p.Cert == nil {
				t.Error("the certificate is missing")
			}
		}
		if !resumed {
			t.Errorf("%s: the session was not resumed", tls.VersionName(version))
		}
	}
	x.refused(x.presenting(certtest.NewCA(t, "other").Issue(t, "device", hardwareModule).TLS()), `add its issuer "CN=other" to cafile`)
	x.refused(x.ca.Client(x.ca.Issue(t, "device", func(c *x509.Certificate) {
		hardwareModule(c)
		c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: asn1.ObjectIdentifier{2, 999, 1}, Critical: true, Value: asn1.NullBytes})
	})), "unhandled critical extension")
	x.refused(x.ca.Client(x.ca.Issue(t, "server", func(c *x509.Certificate) {
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	})), "incompatible key usage")
}

// A certificate is useless without its key, and an optional one is verified too.
func TestTLS_ForgedCertificate(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Identity = true })
	stolen := x.ca.Issue(t, "alice", nil).TLS()
	stolen.PrivateKey = x.ca.Issue(t, "mallory", nil).Key()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for want, cert := range map[string]tls.Certificate{
			"invalid signature": stolen,
			"cafile":            certtest.NewCA(t, "authority").Issue(t, "alice", nil).TLS(),
		} {
			c := x.presenting(cert)
			c.MaxVersion = version
			x.refused(c, want)
		}
	}
}

func TestTLS_NegativeSerialNumber(t *testing.T) {
	x := newSecured(t, requireCertificate)
	p := *x.ca.Issue(t, "device", nil)
	der := x.ca.Resign(t, p.Cert.Raw, func(f []asn1.RawValue) []asn1.RawValue {
		f[1] = asn1.RawValue{Tag: asn1.TagInteger, Bytes: []byte{0xf9}}
		return f
	})
	var err error
	if p.Cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	x.admitted(x.ca.Client(&p))
	if err := x.applyCRL(x.ca.Revoke(t, &p)); err != nil {
		t.Fatal(err)
	}
	x.refused(x.ca.Client(&p), "serial number -7 is revoked")
}

func TestTLS_CRLVersion1(t *testing.T) {
	x := newSecured(t, requireCertificate)
	revoked := x.ca.Issue(t, "revoked", nil)
	crl := x.ca.RevokeV1(t, revoked)
	altered := slices.Clone(crl)
	altered[bytes.Index(altered, []byte("Z\x17\x0d"))-1] ^= 1 // the last digit of thisUpdate
	if x.applyCRL(altered) == nil || x.applyCRL(certtest.NewCA(t, "authority").RevokeV1(t, revoked)) == nil {
		t.Error("a CRL with an invalid signature is accepted")
	}
	if err := x.applyCRL(crl); err != nil {
		t.Fatal(err)
	}
	x.refused(x.ca.Client(revoked), "revoked in crlfile")
	x.admitted(x.ca.Client(x.ca.Issue(t, "valid", nil)))
}

func TestTLS_SizeOfCertificates(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require, s.TLS.Depth = true, 100 })
	issuer, chain := x.ca, []*certtest.CA{}
	for i := range 8 {
		issuer = issuer.Intermediate(t, fmt.Sprint("level ", i))
		chain = append(chain, issuer)
	}
	x.admitted(x.presenting(issuer.Issue(t, "server", func(c *x509.Certificate) {
		c.DNSNames = slices.Repeat([]string{"mqtt.plant.example.org"}, 100)
	}).TLS(chain...)))
	x.refused(x.ca.Client(x.ca.Issue(t, "device", func(c *x509.Certificate) {
		c.URIs = slices.Repeat([]*url.URL{{Scheme: "urn", Opaque: "a"}}, 500)
	})), "fewer names")
}

func TestTLS_VerificationNeedsASlot(t *testing.T) {
	gate := newGate(1)
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.Require, s.TLS.HandshakeTimeout = gate, true, time.Hour })
	for range cap(gate.chains.slots) {
		_, _ = gate.chains.acquire(time.Hour, nil)
	}
	var releasing sync.WaitGroup
	releasing.Go(func() {
		defer gate.chains.release()
		until(t, func() bool { return gate.Waiting() == 1 && gate.Active() == 0 })
	})
	x.admitted(x.ca.Client(x.ca.Issue(t, "device", nil)))
	releasing.Wait()
}

// Of many intermediate CAs, in any order, only those below cafile are used.
func TestIntermediates(t *testing.T) {
	root := certtest.NewCA(t, "root")
	upper := root.Intermediate(t, "upper")
	lower := upper.Intermediate(t, "lower")
	foreign := certtest.NewCA(t, "root").Intermediate(t, "upper")
	s := &tlsState{config: &tls.Config{ClientCAs: x509.NewCertPool()}}
	s.config.ClientCAs.AddCert(root.Cert)
	want := x509.NewCertPool()
	want.AddCert(upper.Cert)
	want.AddCert(lower.Cert)
	if !s.intermediates([]*x509.Certificate{lower.Cert, foreign.Cert, upper.Cert}).Equal(want) {
		t.Error("want the two CAs below the root")
	}
}

// With TLS 1.2, the key agreement follows the client's second flight.
func TestTLS_SecondFlightNeedsASlot(t *testing.T) {
	gate := newGate(1)
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.HandshakeTimeout = gate, time.Hour })
	for range cap(gate.chains.slots) {
		_, _ = gate.chains.acquire(time.Hour, nil)
	}
	var releasing sync.WaitGroup
	releasing.Go(func() {
		defer gate.chains.release()
		until(t, func() bool { return gate.Waiting() == 1 })
	})
	config := x.ca.Client()
	config.MaxVersion = tls.VersionTLS12
	x.admitted(config)
	releasing.Wait()
}
