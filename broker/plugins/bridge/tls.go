package bridge

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/conf/tlsconfig"
)

// TLS has the TLS options of a bridge. Its files are read for each connection.
type TLS struct {
	CAFile     string   `key:"cafile" doc:"CA certificates (PEM) used to verify the remote broker. If empty, the system CAs are used."`
	CertFile   string   `key:"certfile" doc:"Client certificate (PEM) of the bridge, followed by any intermediate CA certificates. If empty, none is sent."`
	KeyFile    string   `key:"keyfile" doc:"Private key (PEM) of certfile."`
	Insecure   bool     `key:"insecure" default:"off" doc:"Do not verify the remote broker's certificate. Any server at the address can then read the user name, password and messages."`
	VerifyName bool     `key:"verify_hostname" default:"on" doc:"Require the remote broker's certificate to have its host name. off: any certificate signed by a trusted CA is accepted."`
	Versions   []string `key:"tls_version" default:"tlsv1.2,tlsv1.3" enum:"tlsv1,tlsv1.1,tlsv1.2,tlsv1.3" doc:"TLS versions. All versions between the oldest and the newest in the list are allowed."`
	Depth      int      `key:"depth" default:"100" range:"0..100" doc:"Maximum number of intermediate CAs between the remote broker's certificate and a CA in cafile."`
	ALPN       []string `key:"alpn" doc:"Application protocols for ALPN, such as x-amzn-mqtt-ca for port 443 of AWS IoT Core. If empty, none is sent."`
	SNI        string   `key:"sni" doc:"Server name for SNI, which the remote broker's certificate must match. If empty, the host of the address is used."`
}

func (t *TLS) check(key string, report func(key, text, remedy string)) {
	if (t.CertFile == "") != (t.KeyFile == "") {
		report(key+".certfile", "only one of certfile and keyfile is set", "set both, or neither")
	}
	if len(t.Versions) == 0 {
		report(key+".tls_version", "tls_version is empty", "list at least one version")
	}
}

// config reads the files. Errors name the file.
func (t *TLS) config(host string) (*tls.Config, error) {
	client := tlsconfig.Client{ServerName: cmp.Or(t.SNI, host), CAFile: t.CAFile, Insecure: t.Insecure, AnyName: !t.VerifyName,
		CertFile: t.CertFile, KeyFile: t.KeyFile,
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS10, Depth: &tlsconfig.Depth{Max: t.Depth, Setting: "depth"}}
	for _, name := range t.Versions {
		v := tlsconfig.Version(name)
		client.MinVersion, client.MaxVersion = min(client.MinVersion, v), max(client.MaxVersion, v)
	}
	c, err := client.Config()
	if err != nil {
		return nil, fmt.Errorf("bridge: %w", err)
	}
	c.NextProtos = t.ALPN
	return c, nil
}

// remedy returns advice for an error of the handshake, or "".
func remedy(err error) string {
	name, authority := x509.HostnameError{}, x509.UnknownAuthorityError{}
	switch {
	case errors.As(err, &name) && len(name.Certificate.DNSNames)+len(name.Certificate.IPAddresses) == 0:
		return "; the certificate has no subject alternative name: issue one that has, or set verify_hostname = off"
	case errors.As(err, &name):
		return "; set sni to a name in the certificate"
	case errors.As(err, &authority):
		return "; set cafile to the CA that signed the certificate"
	}
	return ""
}

// CheckFiles returns the errors of the TLS files of all bridges.
func (c *Config) CheckFiles() (bad []error) {
	for _, s := range c.Specs() {
		if s.TLS == nil {
			continue
		}
		if _, err := s.TLS.config(""); err != nil {
			bad = append(bad, fmt.Errorf("bridge.ssl.%s: %w", s.Name, err))
		}
	}
	return bad
}
