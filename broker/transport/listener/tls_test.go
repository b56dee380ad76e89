package listener

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/conf/value"
)

// secured is a TLS listener. Its CA signs the certificates of both the broker and the
// clients.
type secured struct {
	*Listener
	t        *testing.T
	ca       *certtest.CA
	server   *certtest.Pair
	arrivals <-chan arrival
	dropped  chan error
	reloaded chan error
}

func newSecured(t *testing.T, change func(s *Spec, ca *certtest.CA)) *secured {
	t.Helper()
	ca := certtest.NewCA(t, "authority")
	x := &secured{t: t, ca: ca, server: ca.Issue(t, "broker", nil), dropped: make(chan error, 100), reloaded: make(chan error, 100)}
	x.Listener, x.arrivals = opened(t, "127.0.0.1:0", func(s *Spec) {
		s.Name, s.Type = "ssl.test", "mqtts"
		s.TLS = &TLS{CAFile: ca.CertFile, CertFile: x.server.CertFile, KeyFile: x.server.KeyFile, Depth: 1,
			Versions: []string{"tlsv1.2", "tlsv1.3"}, HandshakeTimeout: patience}
		s.Events.Dropped = func(_ netip.AddrPort, err error) { x.dropped <- err }
		s.Events.Reloaded = func(err error) { x.reloaded <- err }
		if change != nil {
			change(s, ca)
		}
	})
	return x
}

// dial does the client's half of the handshake and reads the answer.
func (x *secured) dial(c *tls.Config) error {
	x.t.Helper()
	nc := tls.Client(dial(x.t, x.Listener), c)
	if err := nc.Handshake(); err != nil {
		return err
	}
	go func() { _, _ = nc.Write([]byte("hello")) }()
	_, err := nc.Read(make([]byte, 1)) // in 1.3 a server's refusal comes after the handshake
	return err
}

// admitted checks that a client is accepted, and returns its connection's properties.
func (x *secured) admitted(c *tls.Config) Peer {
	x.t.Helper()
	done := make(chan error, 1)
	go func() { done <- x.dial(c) }()
	select {
	case a := <-x.arrivals:
		if got := make([]byte, 5); !readFull(x.t, a.Conn, got, "hello") {
			x.t.Errorf("got %q", got)
		}
		if _, raw := a.Conn.(syscall.Conn); raw {
			x.t.Error("the socket beneath shows")
		}
		_, _ = a.Write([]byte("x"))
		if err := <-done; err != nil {
			x.t.Errorf("client: %v", err)
		}
		_ = a.Close()
		return a.peer
	case err := <-x.dropped:
		x.t.Fatalf("refused: %v", err)
	case <-time.After(patience):
		x.t.Fatal("waited in vain")
	}
	panic("unreachable")
}

// refused checks that a client is refused for the given reason.
func (x *secured) refused(c *tls.Config, want string) {
	x.t.Helper()
	if err := x.dial(c); err == nil {
		x.t.Error("the client was not told")
	}
	if err := next(x.t, x.dropped); !strings.Contains(err.Error(), want) {
		x.t.Errorf("got %v, want %q", err, want)
	}
	counts(x.t, x.Listener, 0, x.Total())
}

func TestTLS_WithoutClientCertificate(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.CAFile = "" })
	for _, v := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c := x.ca.Client()
		c.MaxVersion = v
		p := x.admitted(c)
		if p.Cert != nil || p.Identity != "" || !p.Remote.IsValid() || time.Since(p.Since) > patience {
			t.Errorf("got %+v", p)
		}
	}
	counts(t, x.Listener, 0, 2)
}

// hello is a connection on which only the client's first message is sent.
type hello struct {
	net.Conn
	said bool
}

func (h *hello) Write(p []byte) (int, error) {
	if h.said {
		return len(p), nil
	}
	h.said = true
	return h.Conn.Write(p)
}

// TestTLS_NotTrusted: a client that does not trust the broker's certificate sends an alert in plain
// text, as OpenSSL does, and the log says so.
func TestTLS_NotTrusted(t *testing.T) {
	x := newSecured(t, nil)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c := dial(t, x.Listener)
		if err := tls.Client(&hello{Conn: c}, &tls.Config{ServerName: "broker", MaxVersion: version}).Handshake(); err == nil {
			t.Fatal("the test's authority is trusted")
		}
		if _, err := c.Write([]byte{21, 3, 3, 0, 2, 2, 48}); err != nil {
			t.Fatal(err)
		}
		if err := <-x.dropped; !strings.Contains(err.Error(), "the client rejected the certificate of the listener: tls: unknown certificate authority") {
			t.Errorf("version %x: got %v", version, err)
		}
	}
}

func TestTLS_WrongVersion(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Versions = []string{"tlsv1.3"} })
	old := x.ca.Client()
	old.MaxVersion = tls.VersionTLS12
	x.refused(old, "version")
	x.admitted(x.ca.Client())
	x = newSecured(t, nil)
	old = x.ca.Client()
	old.MinVersion, old.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
	x.refused(old, "version")
	x = newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Versions = []string{"tlsv1.1", "tlsv1.2"} })
	old = x.ca.Client()
	old.MinVersion, old.MaxVersion = tls.VersionTLS11, tls.VersionTLS11
	x.admitted(old)
}

func TestTLS_ClientCertificates(t *testing.T) {
	x := newSecured(t, func(s *Spec, ca *certtest.CA) {
		s.TLS.Require, s.Identity = true, true
		revoked := ca.Issue(t, "revoked", func(c *x509.Certificate) { c.SerialNumber.SetInt64(4711) })
		s.TLS.CRLFile = certtest.Write(t, t.TempDir(), "crl.pem", ca.Revoke(t, revoked))
	})
	if p := x.admitted(x.ca.Client(x.ca.Issue(t, "alice", nil))); p.Identity != "alice" || p.Cert == nil || p.Cert.Subject.CommonName != "alice" {
		t.Errorf("got %+v", p)
	}
	past := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	number := func(c *x509.Certificate) { c.SerialNumber.SetInt64(4711) }
	stranger := certtest.NewCA(t, "authority")
	x.refused(x.ca.Client(), "certificate")
	x.refused(x.ca.Client(x.ca.Issue(t, "late", past)), "expired")
	x.refused(x.ca.Client(x.ca.Issue(t, "revoked", number)), `"CN=revoked" with serial number 4711 is revoked`)
	x.refused(x.ca.Client(x.ca.Issue(t, "", nil)), "no common name")
	forged := x.ca.Client()
	forged.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		c := stranger.Issue(t, "alice", nil).TLS()
		return &c, nil
	}
	x.refused(forged, "certificate")
	x.admitted(x.ca.Client(x.ca.Issue(t, "bob", nil)))
}

// TestTLS_SeveralLists: all revocation lists of a CA in crlfile apply. An entry that
// removes a certificate from a list revokes nothing.
func TestTLS_SeveralLists(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require = true })
	one, two, good := x.ca.Issue(t, "one", nil), x.ca.Issue(t, "two", nil), x.ca.Issue(t, "good", nil)
	o := *x.spec.TLS
	o.CRLFile = certtest.Write(t, t.TempDir(), "crl.pem", slices.Concat(x.ca.Revoke(t, one), x.ca.Revoke(t, two), x.ca.Release(t, good)))
	if err := x.Apply(Spec{TLS: &o}); err != nil {
		t.Fatal(err)
	}
	x.refused(x.ca.Client(one), "revoked")
	x.refused(x.ca.Client(two), "revoked")
	x.admitted(x.ca.Client(good))
}

// With an optional certificate, a client without one is not identified, and a certificate that a
// client sends is checked.
func TestTLS_OptionalCertificate(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Identity = true })
	if p := x.admitted(x.ca.Client()); p.Identity != "" {
		t.Errorf("got %q", p.Identity)
	}
	if p := x.admitted(x.ca.Client(x.ca.Issue(t, "alice", nil))); p.Identity != "alice" {
		t.Errorf("got %q", p.Identity)
	}
}

func TestTLS_Depth(t *testing.T) {
	for depth, want := range map[int]string{0: "depth allows 0", 1: "", 2: ""} {
		x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require, s.TLS.Depth = true, depth })
		middle := x.ca.Intermediate(t, "middle")
		c := x.ca.Client()
		c.Certificates = []tls.Certificate{middle.Issue(t, "alice", nil).TLS(middle)}
		if want == "" {
			x.admitted(c)
		} else {
			x.refused(c, want)
		}
	}
}

// When a client resumes a TLS session, its certificate is checked again.
func TestTLS_ResumedAfterRevocation(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require = true })
	alice := x.ca.Issue(t, "alice", nil)
	c := x.ca.Client(alice)
	c.ClientSessionCache = tls.NewLRUClientSessionCache(10)
	x.admitted(c)
	x.admitted(c)
	o := *x.spec.TLS
	o.CRLFile = certtest.Write(t, t.TempDir(), "crl.pem", x.ca.Revoke(t, alice))
	if err := x.Apply(Spec{TLS: &o}); err != nil {
		t.Fatal(err)
	}
	x.refused(c, "revoked")
}

// Intermediate CAs that certfile lacks come from cafile.
func TestTLS_ChainFromCAFile(t *testing.T) {
	x := newSecured(t, func(s *Spec, ca *certtest.CA) {
		middle := ca.Intermediate(t, "middle")
		p := middle.Issue(t, "broker", nil)
		s.TLS.CertFile, s.TLS.KeyFile = p.CertFile, p.KeyFile
		s.TLS.CAFile = certtest.Write(t, t.TempDir(), "ca.pem", append(middle.CertPEM, ca.CertPEM...))
	})
	x.admitted(x.ca.Client())
}

func TestTLS_Reload(t *testing.T) {
	x := newSecured(t, nil)
	shown := func(ca *certtest.CA) string {
		t.Helper()
		name := ""
		c := ca.Client()
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			name = cs.PeerCertificates[0].Subject.CommonName
			return nil
		}
		x.admitted(c)
		return name
	}
	if got := shown(x.ca); got != "broker" {
		t.Errorf("got %q", got)
	}
	renewed := x.ca.Issue(t, "renewed", nil)
	o := *x.spec.TLS
	o.CertFile, o.KeyFile = renewed.CertFile, renewed.KeyFile
	if err := x.Apply(Spec{TLS: &o, MaxConnections: 7}); err != nil {
		t.Fatal(err)
	}
	if got := shown(x.ca); got != "renewed" || x.MaxConnections() != 7 {
		t.Errorf("got %q", got)
	}
	bad := o
	bad.KeyFile = x.server.KeyFile // of another certificate
	for range 2 {                  // an operator who tries again is told again
		if err := x.Apply(Spec{TLS: &bad}); err == nil {
			t.Error("a key that does not fit was accepted")
		}
	}
	if got := shown(x.ca); got != "renewed" {
		t.Errorf("after a failed reload: got %q", got)
	}
}

// Changed files are noticed when the next client connects.
func TestTLS_FilesChange(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Refresh = time.Nanosecond })
	x.admitted(x.ca.Client())
	if len(x.reloaded) != 0 {
		t.Errorf("reloaded without a change: %v", <-x.reloaded)
	}
	replace := func(path string, text []byte) {
		t.Helper()
		if err := os.Rename(certtest.Write(t, t.TempDir(), "new", text), path); err != nil {
			t.Fatal(err)
		}
	}
	replace(x.spec.TLS.CertFile, []byte("no certificate"))
	x.admitted(x.ca.Client())
	if err := next(t, x.reloaded); err == nil {
		t.Error("a damaged file was accepted")
	}
	x.admitted(x.ca.Client())
	if len(x.reloaded) != 0 {
		t.Errorf("a damaged file is reported twice: %v", <-x.reloaded)
	}
	other := certtest.NewCA(t, "other")
	p := other.Issue(t, "renewed", nil)
	replace(x.spec.TLS.CertFile, p.CertPEM)
	replace(x.spec.TLS.KeyFile, p.KeyPEM)
	x.admitted(other.Client())
	if err := next(t, x.reloaded); err != nil {
		t.Error(err)
	}
}

func TestTLS_Unusable(t *testing.T) {
	ca := certtest.NewCA(t, "authority")
	p, q := ca.Issue(t, "a", nil), ca.Issue(t, "b", nil)
	good := TLS{CAFile: ca.CertFile, CertFile: p.CertFile, KeyFile: p.KeyFile, Versions: []string{"tlsv1.2"}}
	for want, change := range map[string]func(o *TLS){
		"no certificate found":   func(o *TLS) { o.CAFile = p.KeyFile },
		"cafile: open":           func(o *TLS) { o.CAFile = "/nowhere" },
		"certfile: open":         func(o *TLS) { o.CertFile = "/nowhere" },
		"keyfile /nowhere: open": func(o *TLS) { o.KeyFile = "/nowhere" },
		"does not match":         func(o *TLS) { o.KeyFile = q.KeyFile },
		"crlfile: open":          func(o *TLS) { o.CRLFile = "/nowhere" },
		"not signed by any CA": func(o *TLS) {
			o.CRLFile = certtest.Write(t, t.TempDir(), "c", certtest.NewCA(t, "authority").Revoke(t))
		},
		"needs a cafile":                 func(o *TLS) { o.CAFile, o.Require = "", true },
		`omits ["tlsv1.2"]`:              func(o *TLS) { o.Versions = []string{"tlsv1.1", "tlsv1.3"} },
		"tls_version [] is empty":        func(o *TLS) { o.Versions = nil },
		"crlfile " + p.CertFile + ":1: ": func(o *TLS) { o.CRLFile = p.CertFile },
	} {
		o := good
		change(&o)
		k := (*value.SettingError)(nil)
		_, err := Open(Spec{Name: "ssl.x", TLS: &o}, nil)
		if err != nil && !errors.As(err, &k) {
			t.Errorf("%v names no key", err)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A client that sends nothing is disconnected after a time, and does not use up a handshake
// meanwhile.
func TestTLS_Timeout(t *testing.T) {
	gate := newGate(1)
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.HandshakeTimeout = gate, time.Hour })
	dial(t, x.Listener)
	x.admitted(x.ca.Client())
	counts(t, x.Listener, 1, 2)

	x = newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.HandshakeTimeout = gate, 50*time.Millisecond })
	silent := dial(t, x.Listener)
	if err := next(t, x.dropped); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is open")
	}
	slow := dial(t, x.Listener)
	_, _ = slow.Write([]byte{22, 3, 1})
	if err := next(t, x.dropped); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	counts(t, x.Listener, 0, 2)
	if gate.Active() != 0 {
		t.Errorf("%d places are taken", gate.Active())
	}
}

// Clients that send nothing cannot use all connections of a listener.
func TestTLS_Silent(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.MaxConnections, s.TLS.HandshakeTimeout = 20, time.Hour })
	for range 100 {
		dial(t, x.Listener)
	}
	x.admitted(x.ca.Client())
}

// The number of concurrent handshakes is limited. The others wait until one ends.
func TestTLS_HandshakesAreBounded(t *testing.T) {
	gate := newGate(1)
	if _, err := gate.acquire(0, nil); err != nil {
		t.Fatal(err)
	}
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate = gate })
	done := make(chan error, 1)
	go func() { done <- x.dial(x.ca.Client()) }()
	until(t, func() bool { return gate.Waiting() == 1 })
	if len(x.arrivals) != 0 {
		t.Error("a second handshake is done")
	}
	gate.release()
	a := next(t, x.arrivals)
	_, _ = a.Write([]byte("x"))
	if err := next(t, done); err != nil {
		t.Error(err)
	}
	if gate.Waiting() != 0 || gate.Active() != 0 {
		t.Errorf("%d active, %d waiting", gate.Active(), gate.Waiting())
	}
}

// Clients that stop sending during a handshake, at any point, do not block others.
func TestTLS_HalfOpen(t *testing.T) {
	gate := newGate(1)
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate = gate })
	for _, begin := range []string{"\x16", "\x16\x03\x01\x02\x00\x01"} {
		_, _ = dial(t, x.Listener).Write([]byte(begin))
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c := x.ca.Client()
		c.MaxVersion = version
		half := tls.Client(&hello{Conn: dial(t, x.Listener)}, c)
		go func() { _ = half.Handshake() }() // it has an answer, and says no more
	}
	until(t, func() bool { return x.Total() == 4 })
	x.admitted(x.ca.Client())
}

// twice is a connection whose client calls f before its second write.
type twice struct {
	net.Conn
	f func()
	n int
}

func (c *twice) Write(p []byte) (int, error) {
	if c.n++; c.n == 2 {
		c.f()
	}
	return c.Conn.Write(p)
}

// A client that must repeat its first message, because the broker wants another curve, waits for
// its turn again.
func TestTLS_HelloRetry(t *testing.T) {
	gate := newGate(1)
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.Curves.ids = gate, []tls.CurveID{tls.CurveP256} })
	config := x.ca.Client()
	config.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256}
	c := tls.Client(&twice{Conn: dial(t, x.Listener), f: func() {
		if _, err := gate.acquire(patience, nil); err != nil {
			t.Error(err)
		}
	}}, config)
	done := make(chan error, 1)
	go func() { done <- c.Handshake() }()
	until(t, func() bool { return gate.Waiting() == 1 || len(done) > 0 })
	if len(done) > 0 {
		t.Error("it did not wait")
	}
	gate.release()
	if err := next(t, done); err != nil {
		t.Error(err)
	}
}

// Waiting for a handshake ends after a time limit, and when the listener closes.
func TestTLS_WaitEnds(t *testing.T) {
	gate := newGate(1)
	if _, err := gate.acquire(0, nil); err != nil {
		t.Fatal(err)
	}
	var x *secured
	come := func() {
		c := tls.Client(dial(t, x.Listener), x.ca.Client())
		go func() { _ = c.Handshake() }()
	}
	// The same limit applies to the ClientHello, so it grows until that arrives in time.
	err := os.ErrDeadlineExceeded
	for limit := 50 * time.Millisecond; errors.Is(err, os.ErrDeadlineExceeded) && limit < patience; limit *= 2 {
		x = newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.TLS.HandshakeTimeout = gate, limit })
		come()
		err = next(t, x.dropped)
	}
	if !errors.Is(err, errNoSlot) {
		t.Errorf("got %v", err)
	}
	x = newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate = gate })
	come()
	dial(t, x.Listener) // says nothing
	until(t, func() bool { return gate.Waiting() == 1 && x.Total() == 2 })
	x.Close()
	counts(t, x.Listener, 0, 2)
}

// until waits for a condition that no channel reports.
func until(t *testing.T, done func() bool) {
	t.Helper()
	if !timetest.Until(patience, done) {
		t.Fatal("waited in vain")
	}
}

func TestOpenWeb_TLS(t *testing.T) {
	ca := certtest.NewCA(t, "authority")
	p := ca.Issue(t, "web", nil)
	s := Spec{Name: "https.test", TLS: &TLS{CertFile: p.CertFile, KeyFile: p.KeyFile, Versions: []string{"tlsv1.3"}, HandshakeTimeout: patience}}
	s.Address.Host = "127.0.0.1"
	w, err := OpenWeb(s)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		c, err := tls.Dial("tcp", w.Addr().String(), ca.Client())
		if err == nil {
			_ = c.Close()
		}
		done <- err
	}()
	c, err := w.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := next(t, done); err != nil {
		t.Error(err)
	}
	_ = c.Close()
	go func() { _, _ = net.Dial("tcp", w.Addr().String()) }()
	for range 2 {
		_ = w.Close()
	}
	if _, err := w.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func clientHandshake(nc net.Conn, c *tls.Config) error { return tls.Client(nc, c).Handshake() }

// TestOpenWeb_HandshakeFlood: a handshake stops waiting for a slot when its connection is evicted, and a huge ClientHello does not wait at all.
func TestOpenWeb_HandshakeFlood(t *testing.T) {
	ca, gate := certtest.NewCA(t, "authority"), newGate(1)
	p := ca.Issue(t, "web", nil)
	s := Spec{Name: "https.test", Gate: gate, Guard: &portguard.Limits{Evictable: 1},
		TLS: &TLS{CertFile: p.CertFile, KeyFile: p.KeyFile, Versions: []string{"tlsv1.3"}, HandshakeTimeout: time.Hour}}
	s.Address.Host = "127.0.0.1"
	w, err := OpenWeb(s)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	gate.slots <- struct{}{}
	failed := make(chan error, 2)
	dial := func(c *tls.Config) {
		_, err := tls.Dial("tcp", w.Addr().String(), c)
		failed <- err
	}
	go dial(ca.Client())
	if !timetest.Until(patience, func() bool { return gate.Waiting() == 1 }) {
		t.Fatal("the handshake does not wait")
	}
	large := ca.Client()
	large.NextProtos = slices.Repeat([]string{strings.Repeat("p", 200)}, 100)
	go dial(large)
	first, second := next(t, failed), next(t, failed)
	if first == nil || second == nil || !timetest.Until(patience, func() bool { return gate.Waiting() == 0 }) {
		t.Errorf("%d handshakes wait", gate.Waiting())
	}
}

// TestLargeCertificateWaitsForSlot: it is not even parsed before. Otherwise this one would be refused at once for its size.
func TestLargeCertificateWaitsForSlot(t *testing.T) {
	ca, gate := certtest.NewCA(t, "authority"), newGate(1)
	p := ca.Issue(t, "server", nil)
	s := Spec{Name: "ssl.test", Gate: gate,
		TLS: &TLS{CAFile: ca.CertFile, Require: true, CertFile: p.CertFile, KeyFile: p.KeyFile, Versions: []string{"tlsv1.3"}, HandshakeTimeout: time.Hour}}
	s.Address.Host = "127.0.0.1"
	w, err := OpenWeb(s)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for range cap(gate.chains.slots) {
		gate.chains.slots <- struct{}{}
	}
	large := ca.Issue(t, "client", func(c *x509.Certificate) { c.DNSNames = slices.Repeat([]string{"a.example"}, 3000) })
	c, err := tls.Dial("tcp", w.Addr().String(), ca.Client(large))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if !timetest.Until(patience, func() bool { return gate.Waiting() == 1 }) {
		t.Error("the handshake does not wait")
	}
}
