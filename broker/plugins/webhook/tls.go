package webhook

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/lunemq/lunemq/conf/filestamp"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// connectTimeout bounds a dial with its TLS handshake. net/http continues both after the request has ended, and they count in
// webhooks.pool_max_connections meanwhile. It allows for the download of CRLs. Tests shorten it.
var connectTimeout = 20 * time.Second

// newClient returns the HTTP client for requests. Like VerneMQ it uses no proxy and follows no
// redirects.
func newClient(cfg *Config, log *slog.Logger) (*http.Client, error) {
	t := &tlsDialer{security: cfg.Security, plain: net.Dialer{Timeout: connectTimeout}, revoked: &tlsconfig.Revocations{Log: log}, log: log}
	if err := t.readLocked(); err != nil {
		return nil, err
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			MaxResponseHeaderBytes: 64 << 10,
			DialContext:            t.plain.DialContext, DialTLSContext: t.dial, DisableCompression: true,
			MaxConnsPerHost: cfg.MaxConnections, MaxIdleConnsPerHost: cfg.MaxConnections,
			IdleConnTimeout: cfg.IdleTimeout,
		},
	}, nil
}

// tlsDialer opens TLS connections. It checks its files for each connection, so that new
// certificates need no restart. Safe for concurrent use. No other lock is taken while mu is held.
type tlsDialer struct {
	security Security
	plain    net.Dialer
	revoked  *tlsconfig.Revocations
	log      *slog.Logger

	mu   sync.Mutex
	seen filestamp.Stamp // of the last reading
	conf *tls.Config
}

func (t *tlsDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c := t.current().Clone()
	c.ServerName, _, _ = net.SplitHostPort(address)
	d := tls.Dialer{NetDialer: &t.plain, Config: c}
	return d.DialContext(ctx, network, address)
}

// current returns the TLS configuration for a new connection. If the files are invalid, the
// previous configuration stays active.
func (t *tlsDialer) current() *tls.Config {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.seen.Equal(t.security.stamp()) {
		if err := t.readLocked(); err != nil {
			t.log.Error("cannot reload the webhook certificates; the previous ones stay active", "err", err)
		}
	}
	return t.conf
}

func (s *Security) stamp() filestamp.Stamp { return filestamp.Of(s.CAFile, s.CertFile, s.KeyFile) }

// readLocked reads the files. mu must be held, unless t is not shared yet.
func (t *tlsDialer) readLocked() error {
	t.seen = t.security.stamp()
	c, err := t.security.config(t.revoked)
	if err == nil {
		t.conf = c
	}
	return err
}

// config returns the TLS configuration. An error is a *value.SettingError for a file.
func (s *Security) config(revoked *tlsconfig.Revocations) (*tls.Config, error) {
	client := tlsconfig.Client{CAFile: s.CAFile, Insecure: !s.Verify, MinVersion: tlsconfig.Version(s.MinVersion),
		Depth: &tlsconfig.Depth{Max: s.Depth, Setting: "webhooks.depth"}}
	if s.CertFile != "" {
		client.CertFile, client.KeyFile, client.KeyPassword = s.CertFile, s.KeyFile, s.KeyPassword.Reveal()
	}
	if s.UseCRLs {
		client.Revocations = revoked
	}
	c, err := client.Config()
	if file, ok := errors.AsType[*tlsconfig.FileError](err); ok {
		err = &value.SettingError{Setting: "webhooks." + file.Setting, Err: fmt.Errorf("webhooks.%w", err)}
	}
	return c, err
}
