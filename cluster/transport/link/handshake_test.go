package link

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// node returns the part of a node in handshakes.
func node(t *testing.T, n membership.Node, trust Trust, change ...func(*Hello)) *Local {
	t.Helper()
	l := &Local{Trust: &trust, Hello: func() Hello {
		h := Hello{Cluster: "c", Node: n, Name: "lunemq@127.0.0.1", Build: "test", Incarnation: 1, Clock: time.Now()}
		for _, f := range change {
			f(&h)
		}
		return h
	}}
	if err := l.Prepare(); err != nil {
		t.Fatal(err)
	}
	return l
}

// connection returns the two ends of a connection over loopback.
func connection(t testing.TB) (x, y net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if x, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if y, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return x, y
}

// shake lets two nodes meet; both errors.
func shake(t *testing.T, a, b *Local) (s [2]*established, errs [2]error) {
	t.Helper()
	x, y := connection(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s[1], errs[1] = b.accepted(t.Context(), y)
	}()
	s[0], errs[0] = a.dialled(t.Context(), x, "127.0.0.1", Target{})
	<-done
	_, _ = x.Close(), y.Close()
	return s, errs
}

func secret(s string) Trust { return Trust{Secret: s} }

func TestHandshake_Secret(t *testing.T) {
	for _, plain := range []bool{false, true} {
		trust := Trust{Secret: "the same on all nodes", Plain: plain}
		s, errs := shake(t, node(t, 1, trust), node(t, 2, trust))
		if errs[0] != nil || errs[1] != nil {
			t.Fatal(errs)
		}
		if s[0].peer.Node != 2 || s[1].peer.Node != 1 || s[0].version != Newest || s[1].version != Newest {
			t.Errorf("plain=%v: %+v and %+v", plain, s[0].peer, s[1].peer)
		}
		if _, encrypted := s[0].Conn.(*tls.Conn); encrypted == plain {
			t.Errorf("plain=%v, and the connection is a %T", plain, s[0].Conn)
		}
	}
}

// TestHandshake_Accepted: of two nodes with different secrets each has to accept the other's.
func TestHandshake_Accepted(t *testing.T) {
	older, newer := Trust{Secret: "old", Accepted: "new"}, Trust{Secret: "new", Accepted: "old"}
	for name, c := range map[string]struct {
		a, b Trust
		want bool
	}{
		"both accept": {older, newer, true}, "one has not changed yet": {older, secret("old"), true}, "one is done": {newer, secret("new"), true},
		"one accepts": {newer, secret("old"), false}, "nothing is no secret": {secret("old"), Trust{Accepted: "old"}, false},
	} {
		for _, pair := range [][2]Trust{{c.a, c.b}, {c.b, c.a}} {
			pair[0].Plain, pair[1].Plain = true, true
			if _, errs := shake(t, node(t, 1, pair[0]), node(t, 2, pair[1])); (errs[0] == nil && errs[1] == nil) != c.want {
				t.Errorf("%s: %v", name, errs)
			}
		}
	}
}

// Each refusal is known to both sides by its name.
func TestHandshake_Refused(t *testing.T) {
	same := secret("the same on all nodes")
	judged := func(r error) *Local {
		l := node(t, 2, same)
		l.Judge = func(*Hello) error { return r }
		return l
	}
	for name, c := range map[string]struct {
		a, b *Local
		want Refusal
	}{
		"another secret":    {node(t, 1, same), node(t, 2, secret("another")), WrongSecret},
		"another cluster":   {node(t, 1, same), node(t, 2, same, func(h *Hello) { h.Cluster = "d" }), WrongCluster},
		"the same node":     {node(t, 1, same), node(t, 1, same), Myself},
		"not a member":      {node(t, 1, same), judged(UnknownNode), UnknownNode},
		"not a member here": {judged(UnknownNode), node(t, 1, same), UnknownNode},
		"an earlier run":    {node(t, 1, same), judged(OldIncarnation), OldIncarnation},
	} {
		_, errs := shake(t, c.a, c.b)
		for i, err := range errs {
			if !errors.Is(err, c.want) {
				t.Errorf("%s: side %d says %v, want %v", name, i, err, c.want)
			}
		}
	}
}

func TestVersion(t *testing.T) {
	for _, c := range []struct {
		a, b [2]uint16
		want uint16 // 0 = none
	}{{[2]uint16{1, 1}, [2]uint16{1, 1}, 1}, {[2]uint16{1, 2}, [2]uint16{1, 1}, 1}, {[2]uint16{2, 3}, [2]uint16{1, 2}, 2}, {[2]uint16{2, 3}, [2]uint16{1, 1}, 0}} {
		v, ok := version(&Hello{Oldest: c.a[0], Newest: c.a[1]}, &Hello{Oldest: c.b[0], Newest: c.b[1]})
		if ok != (c.want > 0) || ok && v != c.want {
			t.Errorf("%v and %v: %d %v", c.a, c.b, v, ok)
		}
	}
}

// certificates returns the trust of a node whose certificate is for hosts.
func certificates(t *testing.T, ca *certtest.CA, name string) Trust {
	t.Helper()
	pair := ca.Issue(t, name, func(c *x509.Certificate) { c.ExtKeyUsage = nil })
	cert, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(ca.Cert)
	return Trust{
		Server: func() *tls.Config {
			return &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool}
		},
		Client: func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool} },
	}
}

func TestHandshake_Certificates(t *testing.T) {
	ours, theirs := certtest.NewCA(t, "ours"), certtest.NewCA(t, "theirs")
	a := node(t, 1, certificates(t, ours, "a"))
	if _, errs := shake(t, a, node(t, 2, certificates(t, ours, "b"))); errs[0] != nil || errs[1] != nil {
		t.Error(errs)
	}
	if _, errs := shake(t, a, node(t, 2, certificates(t, theirs, "b"))); errs[0] == nil || errs[1] == nil {
		t.Errorf("a stranger's certificate: %v", errs)
	}
	if _, errs := shake(t, a, node(t, 2, secret("none"))); errs[0] == nil || errs[1] == nil {
		t.Errorf("no certificate: %v", errs)
	}
	other := node(t, 2, certificates(t, ours, "b"), func(h *Hello) { h.Name = "lunemq@10.0.0.9" })
	if _, errs := shake(t, other, a); !errors.Is(errs[0], WrongName) || !errors.Is(errs[1], WrongName) {
		t.Errorf("a certificate of another node: %v", errs)
	}
	guest := node(t, 2, certificates(t, ours, "b"), func(h *Hello) { h.Machine, h.Name = h.Name, "lunemq@10.0.0.9" })
	if _, errs := shake(t, guest, a); !errors.Is(errs[0], WrongName) || !errors.Is(errs[1], WrongName) {
		t.Errorf("a guest, where nodes run on their own machines only: %v", errs)
	}
}

// Somebody in the middle who makes connections of his own to both sides can pass
// on what they say, and is found out by the secret.
func TestHandshake_Middle(t *testing.T) {
	same := secret("the same on all nodes")
	a, b, middle := node(t, 1, same), node(t, 2, same), node(t, 3, same)
	for _, bound := range []bool{true, false} {
		ax, mx := net.Pipe()
		bx, my := net.Pipe()
		got := make(chan error, 2)
		try := func(l *Local, nc net.Conn, server bool) {
			c := l.config(server)
			if !bound { // the planted fault: proofs that are good on any connection
				c = nil
			}
			_, err := l.shake(t.Context(), nc, c, server, Target{})
			got <- err
		}
		go try(a, ax, false)
		go try(b, bx, true)
		var to, from net.Conn = mx, my
		if bound {
			to, from = tls.Server(mx, middle.config(true)), tls.Client(my, middle.config(false))
		}
		go func() { _, _ = io.Copy(from, to); _ = from.Close() }()
		go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
		err := errors.Join(<-got, <-got)
		if found := errors.Is(err, WrongSecret); found != bound {
			t.Errorf("bound=%v: %v", bound, err)
		}
		_, _, _, _ = ax.Close(), bx.Close(), mx.Close(), my.Close()
	}
}

func TestHandshake_NeedsTrust(t *testing.T) {
	if err := (&Local{Trust: &Trust{}}).Prepare(); err == nil || !strings.Contains(err.Error(), "cluster.secret") {
		t.Error(err)
	}
}

// Whoever does not answer is left after Patience; whoever gives up, at once.
func TestHandshake_Patience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		defer func() { _ = y.Close() }()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Millisecond, cancel)
		go func() { _, _ = io.Copy(io.Discard, y) }()
		if _, err := node(t, 1, secret("s")).dialled(ctx, x, "127.0.0.1", Target{}); err == nil {
			t.Error("a handshake with nobody")
		}
	})
}
