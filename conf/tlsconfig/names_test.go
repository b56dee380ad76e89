package tlsconfig

import (
	"crypto/x509"
	"encoding/pem"
	"testing"
)

const namedCertificate = `-----BEGIN CERTIFICATE-----
MIICMzCCAeWgAwIBAgIUQf9aNmShdSeoGecfYOV2O/fc9X8wBQYDK2VwMHExHjAL
BgNVBAMMBGRvb3IwDwYKCZImiZPyLGQBAQwBNzEWMBQGA1UECgwNTcO8bGxlciwg
SW5jLjELMAkGA1UEBhMCREUxDDAKBgNVBAsMAyNhIDEcMBoGCSqGSIb3DQEJARYN
YUBleGFtcGxlLmNvbTAeFw0yNjEyMzAwNjU4MTRaFw0yNzAxMjkwNjU4MTRaMHEx
HjALBgNVBAMMBGRvb3IwDwYKCZImiZPyLGQBAQwBNzEWMBQGA1UECgwNTcO8bGxl
ciwgSW5jLjELMAkGA1UEBhMCREUxDDAKBgNVBAsMAyNhIDEcMBoGCSqGSIb3DQEJ
ARYNYUBleGFtcGxlLmNvbTAqMAUGAytlcAMhACRGLKF5zzlXZgCFQDKPceWswJue
4SUZOWQ5LV+1INu2o4GOMIGLMB0GA1UdDgQWBBQwaD2fVJk/XqHgcW/YMUKU+bK/
MDAfBgNVHSMEGDAWgBQwaD2fVJk/XqHgcW/YMUKU+bK/MDAPBgNVHRMBAf8EBTAD
AQH/MDgGA1UdEQQxMC+CDWEuZXhhbXBsZS5jb22CDWIuZXhhbXBsZS5jb22GCXVy
bjpkZXY6N4cECgAABzAFBgMrZXADQQAIi/sSb6wt35m89jsW8VsRMAYQ3prSLHOD
20iPWnf1K+ihRkbZlqc4nLKf4vX+/syUCkv08qmBcrVpYml+CyoB
-----END CERTIFICATE-----
`

// The subject is the output of openssl x509 -subject -nameopt RFC2253.
func TestIdentity(t *testing.T) {
	block, _ := pem.Decode([]byte(namedCertificate))
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	for field, want := range map[string]string{"cn": "door", "san_dns": "a.example.com", "san_uri": "urn:dev:7", "san_ip": "10.0.0.7", "san_email": "",
		"subject": `emailAddress=a@example.com,OU=\#a\ ,C=DE,O=M\C3\BCller\, Inc.,UID=7+CN=door`} {
		if got, err := Identity(cert, field); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q, %v", field, got, err)
		}
	}
}
