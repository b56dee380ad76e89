//go:build integration

package dbtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certs has the paths of certificate files: a root CA, an intermediate CA, and a certificate for
// 127.0.0.1 that the intermediate CA has issued, for servers and clients.
type Certs struct {
	CA, OtherCA string
	Cert, Key   string // Cert also contains the intermediate CA's certificate

	root *issuer
}

// issuer is a CA with its key.
type issuer struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue creates a certificate. It is self-signed if by is nil.
func issue(t *testing.T, by *issuer, name string, ca bool) (*issuer, []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62))
	c := &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: ca, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	if ca {
		c.KeyUsage |= x509.KeyUsageCertSign
	} else {
		c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	if by == nil {
		by = &issuer{c, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, by.cert, &key.PublicKey, by.key)
	if err != nil {
		t.Fatal(err)
	}
	if c, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	return &issuer{c, key}, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func (i *issuer) keyPEM(t *testing.T) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(i.key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// NewCerts creates certificates in a folder.
func NewCerts(t *testing.T, dir string) *Certs {
	t.Helper()
	write := func(name string, text []byte) string {
		p := filepath.Join(dir, name)
		if err := os.WriteFile(p, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return p
	}
	root, rootPEM := issue(t, nil, "root", true)
	middle, middlePEM := issue(t, root, "authority", true)
	leaf, leafPEM := issue(t, middle, "leaf", false)
	_, otherPEM := issue(t, nil, "other", true)
	return &Certs{
		CA: write("ca.pem", rootPEM), OtherCA: write("other.pem", otherPEM), Cert: write("cert.pem", append(leafPEM, middlePEM...)),
		Key: write("key.pem", leaf.keyPEM(t)), root: root,
	}
}

// SpeaksTLS tests the TLS options of ensure_pool of a library. ask is Lua code that needs a
// connection; the variable pool has the name of the pool.
func (r *Rig) SpeaksTLS(library string, c *Certs, ask string) {
	r.t.Helper()
	for i, tt := range []struct{ options, want string }{
		{fmt.Sprintf(`cafile = %q, depth = 3`, c.CA), ""},
		{fmt.Sprintf(`cafile = %q, depth = 1, use_system_cas = false`, c.CA), ""},
		{fmt.Sprintf(`cafile = %q, certfile = %q, keyfile = %q, depth = 3`, c.CA, c.Cert, c.Key), ""},
		{`verify = "verify_none"`, ""},
		{fmt.Sprintf(`cafile = %q, depth = 0`, c.CA), "ssl.depth"},
		{fmt.Sprintf(`cafile = %q, depth = 3`, c.OtherCA), "certificate"},
		{`depth = 3, use_system_cas = true`, "certificate"},
		{fmt.Sprintf(`cafile = %q, depth = 3, host = "localhost", password = "unused"`, c.CA), "wanted to match localhost"},
		{`cafile = "/nowhere"`, "no such file"},
		{`certfile = "/nowhere"`, "no such file"},
		{`verify = "maybe"`, "verify_peer or verify_none"},
	} {
		chunk := fmt.Sprintf(`local pool = "tls%d" %s.ensure_pool({pool_id = pool, ssl = true, verify = "verify_peer", %s}) %s`, i, library, tt.options, ask)
		if tt.want == "" {
			r.Passes(chunk)
		} else {
			r.Fails(chunk, tt.want)
		}
	}
}
