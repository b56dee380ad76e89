package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

func TestHandshake(t *testing.T) {
	const data = 2 * maxHandshakeInput
	ca := certtest.NewCA(t, "ca")
	intermediate := ca.Intermediate(t, "intermediate")
	for _, tt := range []struct {
		hosts, uris int
		client      Client
		want        string // in the error; "" = none
	}{
		{1000, 0, Client{CAFile: ca.CertFile}, ""},
		{5000, 0, Client{CAFile: ca.CertFile}, "bytes in the TLS handshake"},
		{0, 1000, Client{CAFile: ca.CertFile}, "bytes of memory"},
		{0, 1000, Client{Insecure: true}, "bytes of memory"},
		{0, 1000, Client{}, "bytes of memory"},
		{0, 0, Client{}, "unknown authority"},
		{0, 0, Client{CAFile: ca.CertFile, ServerName: "other.example"}, "other.example"},
		{0, 0, Client{CAFile: ca.CertFile, Depth: &Depth{0, "x.depth"}}, "x.depth allows 0"},
	} {
		pair := intermediate.Issue(t, "server", func(c *x509.Certificate) {
			for i := range tt.hosts {
				c.DNSNames = append(c.DNSNames, fmt.Sprintf("host%d.example.org", i))
			}
			for i := range tt.uris {
				c.URIs = append(c.URIs, &url.URL{Scheme: "spiffe", Host: "example.org", Path: fmt.Sprint("/", i)})
			}
		})
		ln, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair.TLS(intermediate)}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		go func() {
			if c, err := ln.Accept(); err == nil {
				_, _ = c.Write(make([]byte, data))
				_ = c.Close()
			}
		}()
		config, err := tt.client.Config()
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if c, err = Handshake(t.Context(), c, ln.Addr().String(), config); err == nil {
			_, err = io.CopyN(io.Discard, c, data)
			_ = c.Close()
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
