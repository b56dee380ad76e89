package webhook

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/conf/value"
)

// secured is an endpoint with TLS that accepts all clients, or only those with a certificate.
func secured(t *testing.T, pair tls.Certificate, clients *certtest.CA) string {
	t.Helper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":"ok"}`) }))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if clients != nil {
		s.TLS.ClientAuth, s.TLS.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
		s.TLS.ClientCAs.AddCert(clients.Cert)
		s.TLS.MaxVersion = tls.VersionTLS12 // in 1.3 the refusal follows the handshake, and net/http may report the closed connection instead
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

// TestTLS: the configuration and the certificate decide which endpoints are trusted.
func TestTLS(t *testing.T) {
	ca, other := certtest.NewCA(t, "ca"), certtest.NewCA(t, "other")
	between := ca.Intermediate(t, "between")
	lists := http.NewServeMux()
	revoking := httptest.NewServer(lists)
	defer revoking.Close()
	listed := func(c *x509.Certificate) { c.CRLDistributionPoints = []string{revoking.URL + "/list"} }
	good, bad := ca.Issue(t, "good", listed), ca.Issue(t, "bad", listed)
	lists.HandleFunc("/list", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(ca.Revoke(t, bad)) })
	nolist := ca.Issue(t, "nolist", func(c *x509.Certificate) { c.CRLDistributionPoints = []string{revoking.URL + "/nothing"} })
	elsewhere := ca.Issue(t, "elsewhere", func(c *x509.Certificate) { c.IPAddresses, c.DNSNames = nil, []string{"example.org"} })
	me := other.Issue(t, "broker", nil)
	for _, tt := range []struct {
		what, url string
		change    func(*Security)
		want      string // "" = it is talked to
	}{
		{"verified", secured(t, good.TLS(), nil), nil, ""},
		{"unknown authority", secured(t, other.Issue(t, "x", nil).TLS(), nil), nil, "unknown authority; set webhooks.cafile"},
		{"nobody is verified", secured(t, other.Issue(t, "x", nil).TLS(), nil), func(s *Security) { s.Verify = false }, ""},
		{"another name", secured(t, elsewhere.TLS(), nil), nil, "127.0.0.1"},
		{"revoked", secured(t, bad.TLS(), nil), nil, "is revoked"},
		{"revoked, and nobody looks", secured(t, bad.TLS(), nil), func(s *Security) { s.UseCRLs = false }, ""},
		{"no list to be had", secured(t, nolist.TLS(), nil), nil, ""},
		{"depth", secured(t, between.Issue(t, "deep", nil).TLS(between), nil), func(s *Security) { s.Depth = 0 }, "webhooks.depth allows 0"},
		{"depth enough", secured(t, between.Issue(t, "deep", nil).TLS(between), nil), func(s *Security) { s.Depth = 1 }, ""},
		{"no client certificate", secured(t, good.TLS(), other), nil, "handshake failure"},
		{"client certificate", secured(t, good.TLS(), other), func(s *Security) { s.CertFile, s.KeyFile = me.CertFile, me.KeyFile }, ""},
	} {
		cfg := defaults()
		cfg.Security.CAFile = ca.CertFile
		if tt.change != nil {
			tt.change(&cfg.Security)
		}
		r := newRig(t, cfg)
		r.register("auth_on_register", func(w *Webhook) { w.Endpoint = urlOf(t, tt.url) })
		v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
		if has(t, tt.what, v.Reason, tt.want); (v.Decision == hook.OK) != (tt.want == "") {
			t.Errorf("%s: got %+v", tt.what, v)
		}
	}
}

// TestTLS_FilesChange: new certificates are used without a restart, and invalid ones are ignored.
func TestTLS_FilesChange(t *testing.T) {
	ca, next := certtest.NewCA(t, "ca"), certtest.NewCA(t, "next")
	cfg := defaults()
	cfg.Security.CAFile = ca.CertFile
	r := newRig(t, cfg)
	r.register("auth_on_register", func(w *Webhook) { w.Endpoint = urlOf(t, secured(t, next.Issue(t, "x", nil).TLS(), nil)) })
	ask := func() bool {
		v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
		return v.Decision == hook.OK
	}
	write := func(text []byte, at time.Time) {
		t.Helper()
		if err := os.WriteFile(ca.CertFile, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(ca.CertFile, at, at); err != nil {
			t.Fatal(err)
		}
	}
	if ask() {
		t.Error("an unknown CA is trusted")
	}
	write(next.CertPEM, time.Unix(1, 0))
	if !ask() {
		t.Error("the new CA is not trusted")
	}
	write([]byte("nothing"), time.Unix(2, 0))
	r.e.client.Load().CloseIdleConnections()
	if !ask() {
		t.Error("a bad file removes the CA")
	}
	has(t, "log", r.log.String(), "no certificate found")
}

// TestCheck: errors in files name the configuration key.
func TestCheck(t *testing.T) {
	me := certtest.NewCA(t, "ca").Issue(t, "me", nil)
	for key, change := range map[string]func(*Security){
		"webhooks.cafile":   func(s *Security) { s.CAFile = "/nowhere" },
		"webhooks.certfile": func(s *Security) { s.CertFile, s.KeyFile = "/nowhere", me.KeyFile },
		"webhooks.keyfile":  func(s *Security) { s.CertFile, s.KeyFile = me.CertFile, me.CertFile },
		"":                  func(s *Security) { s.CertFile, s.KeyFile = me.CertFile, me.KeyFile },
	} {
		cfg := defaults()
		change(&cfg.Security)
		errs := Check(cfg)
		var k *value.SettingError
		if key == "" && len(errs) > 0 || key != "" && (len(errs) != 1 || !errors.As(errs[0], &k) || k.Setting != key || !strings.HasPrefix(k.Error(), "webhooks.")) {
			t.Errorf("%s: got %v", key, errs)
		}
	}
}

// TestTLS_StalledHandshake: the connection of a request that has ended does not keep its place in the pool.
func TestTLS_StalledHandshake(t *testing.T) {
	defer func(d time.Duration) { connectTimeout = d }(connectTimeout)
	connectTimeout = time.Second
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client, err := newClient(&Config{MaxConnections: 1}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdleConnections()
	_ = silent.(*net.TCPListener).SetDeadline(time.Now().Add(time.Minute))
	for range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+silent.Addr().String(), nil)
		go func() { _, _ = client.Do(request) }()
		c, err := silent.Accept()
		if cancel(); err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
}
