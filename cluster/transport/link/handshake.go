package link

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/transport/socket"
)

// Patience is how long a handshake may take.
const Patience = 5 * time.Second

// Trust holds the credentials with which the sides of a link authenticate. Immutable.
type Trust struct {
	// Secret is the common secret; empty = certificates alone, or nothing, decide.
	Secret string
	// Accepted is what the other side may know in place of it; empty = nothing.
	Accepted string
	// Server and Client are called for each connection, so that certificates can
	// be renewed; both nil = keys made for the incarnation. Server must demand
	// certificates of clients.
	Server, Client func() *tls.Config
	// Plain turns encryption off. The secret must still be proven.
	Plain bool
}

// Local is this node's part in handshakes. Safe for concurrent use if its
// functions are.
type Local struct {
	Hello func() Hello // the hello to send; the handshake sets nonce and versions
	Trust *Trust
	// Judge checks the peer after authentication; nil accepts every peer. An error that is no Refusal
	// ends the handshake without a verdict.
	Judge func(peer *Hello) error

	self *tls.Certificate
	// route returns the Local that a dialler wants to reach, or nil if it is not in this process. The
	// result is counted as work of its mesh. Without route every dialler reaches this Local.
	route func(Target) *Local
	mesh  *Mesh // with a route: the one to which this belongs
}

// Prepare makes the keys of the incarnation. To be called before use.
func (l *Local) Prepare() error {
	if l.Trust.Plain || l.Trust.Server != nil {
		return nil
	}
	if l.Trust.Secret == "" {
		return errors.New("link: neither a secret nor certificates: set cluster.secret")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<33, 0)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		return err
	}
	l.self = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return nil
}

// config returns the TLS configuration of one side, nil for plain text.
func (l *Local) config(server bool) *tls.Config {
	t := l.Trust
	var c *tls.Config
	switch {
	case t.Plain:
		return nil
	case l.self != nil: // the proof of the secret takes the place of the chain
		c = &tls.Config{Certificates: []tls.Certificate{*l.self}, InsecureSkipVerify: true}
	case server:
		c = t.Server().Clone()
	default:
		c = t.Client().Clone()
	}
	c.MinVersion = tls.VersionTLS13
	c.NextProtos = []string{"lunemq-link"}
	c.SessionTicketsDisabled = true
	return c
}

// established is a connection after its handshake.
type established struct {
	net.Conn
	from    *bufio.Reader // what was read beyond the handshake is in it
	sealed  *records      // the connection below TLS; nil = plain text
	peer    Hello
	version uint16
	local   *Local        // the one that the dialler has reached
	skew    time.Duration // the other side's clock minus ours, to within half of rtt
	rtt     time.Duration
}

// dialled makes the handshake on the side that has dialled; host is what it has
// dialled, for the certificate. The connection is closed after an error.
func (l *Local) dialled(ctx context.Context, nc net.Conn, host string, to Target) (*established, error) {
	c := l.config(false)
	if c != nil && c.ServerName == "" {
		c.ServerName = host
	}
	return l.shake(ctx, nc, c, false, to)
}

// accepted makes the handshake on the other side.
func (l *Local) accepted(ctx context.Context, nc net.Conn) (*established, error) {
	return l.shake(ctx, nc, l.config(true), true, Target{})
}

// shake goes through the handshake:
//
//	dialler: hello                  accepter: hello, verdict
//	dialler: proof, verdict         accepter: proof, verdict
//
// The dialler proves first, so merely connecting yields no proof to guess the secret from.
func (l *Local) shake(ctx context.Context, nc net.Conn, c *tls.Config, server bool, to Target) (s *established, err error) {
	nc = socket.WithRawCalls(nc)
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	_ = nc.SetDeadline(time.Now().Add(Patience))
	defer func() {
		if err != nil {
			_ = nc.Close()
		}
	}()
	var binding []byte
	var certificate *x509.Certificate
	conn := nc
	var sealed *records
	if c != nil {
		sealed = &records{Conn: nc, in: bufio.NewReaderSize(nc, readSize)}
		t := tls.Client(sealed, c)
		if server {
			t = tls.Server(sealed, c)
		}
		if err := t.HandshakeContext(ctx); err != nil {
			if op := (*net.OpError)(nil); errors.As(err, &op) {
				err = op.Err // without the addresses, so that the log can merge repeated errors
			}
			return nil, fmt.Errorf("link: TLS: %w", err)
		}
		state := t.ConnectionState()
		if binding, err = state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32); err != nil {
			return nil, err
		}
		if l.self == nil && len(state.PeerCertificates) > 0 {
			certificate = state.PeerCertificates[0]
		}
		conn = t
	}
	s = &established{Conn: conn, from: bufio.NewReaderSize(conn, 4<<10), sealed: sealed}
	s.local = l
	k := &handshake{established: s, to: to, binding: binding, certificate: certificate, server: server}
	if err = k.run(); err == nil {
		err = conn.SetDeadline(time.Time{}) // fails if ctx has just closed the connection
	}
	if err != nil {
		k.release()
		return nil, err
	}
	sealed.gather()
	return s, nil
}

// handshake is a handshake in progress.
type handshake struct {
	*established
	to           Target // for a dialler
	mine         Hello
	held         *Local // the result of route
	binding      []byte
	server       bool
	sent, theirs []byte            // the hellos as sent
	certificate  *x509.Certificate // of the other side, nil = made for its incarnation
}

func (k *handshake) run() error {
	if k.server {
		if err := k.readHello(); err != nil {
			return err
		}
		found := k.route()
		if err := k.writeHello(); err != nil {
			return err
		}
		if err := k.writeVerdict(cmp.Or(found, k.compatible())); err != nil {
			return err
		}
		if err := k.readProof(); err != nil {
			return k.writeVerdict(err)
		}
		if err := k.writeVerdict(k.judge()); err != nil {
			return err
		}
		if err := k.write(k.proof(k.local.Trust.Secret, true)); err != nil {
			return err
		}
		return k.readVerdict()
	}
	began := time.Now()
	if err := k.writeHello(); err != nil {
		return err
	}
	if err := k.readHello(); err != nil {
		return err
	}
	k.rtt = time.Since(began)
	k.skew = k.peer.Clock.Sub(began.Add(k.rtt / 2))
	if err := k.readVerdict(); err != nil {
		return err
	}
	if err := k.compatible(); err != nil {
		return err
	}
	if err := k.write(k.proof(k.local.Trust.Secret, false)); err != nil {
		return err
	}
	if err := k.readVerdict(); err != nil {
		return err
	}
	if err := k.readProof(); err != nil {
		return k.writeVerdict(err)
	}
	return k.writeVerdict(k.judge())
}

// route finds the part of the node that the dialler wants to reach.
func (k *handshake) route() error {
	if k.local.route == nil {
		return nil
	}
	k.held = k.local.route(k.peer.To)
	if k.held == nil {
		return Elsewhere
	}
	k.local = k.held
	return nil
}

// release ends the work that route has counted, after an error.
func (k *handshake) release() {
	if k.held != nil {
		k.held.mesh.work.Done()
	}
}

func (k *handshake) writeHello() error {
	k.mine = k.local.Hello()
	k.mine.Oldest, k.mine.Newest, k.mine.To = Oldest, Newest, k.to
	if _, err := rand.Read(k.mine.nonce[:]); err != nil {
		return err
	}
	k.sent = k.mine.append(nil)
	b := binary.BigEndian.AppendUint16([]byte(magic), uint16(len(k.sent)))
	return k.write(append(b, k.sent...))
}

func (k *handshake) readHello() (err error) {
	var head [len(magic) + 2]byte
	if _, err := io.ReadFull(k.from, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint16(head[len(magic):])
	if string(head[:len(magic)]) != magic || n > longHello {
		return fmt.Errorf("%w: the peer is not a LuneMQ node", errHello)
	}
	k.theirs = make([]byte, n)
	if _, err := io.ReadFull(k.from, k.theirs); err != nil {
		return err
	}
	k.peer, err = parseHello(k.theirs)
	return err
}

// compatible checks the peer's hello before its proof.
func (k *handshake) compatible() error {
	v, ok := version(&k.mine, &k.peer)
	k.version = v
	proven := k.peer.Name
	if k.local.route != nil { // a node may run on another node's machine
		proven = cmp.Or(k.peer.Machine, proven)
	}
	switch {
	case !ok:
		return WrongVersion
	case k.peer.Cluster != k.mine.Cluster:
		return WrongCluster
	case k.peer.Node == k.mine.Node:
		return Myself
	case k.certificate != nil && !issuedFor(k.certificate, proven):
		return WrongName
	}
	return nil
}

// issuedFor reports whether a certificate names the host of a node's name, or the
// whole name as its common name.
func issuedFor(c *x509.Certificate, node string) bool {
	_, host, _ := strings.Cut(node, "@")
	return c.Subject.CommonName == node || host != "" && c.VerifyHostname(host) == nil
}

func (k *handshake) judge() error {
	if k.local.Judge == nil {
		return nil
	}
	return k.local.Judge(&k.peer)
}

// proof returns an HMAC that proves knowledge of the secret on this connection.
func (k *handshake) proof(secret string, server bool) []byte {
	dialler, accepter := k.sent, k.theirs
	role := byte('d')
	if k.server {
		dialler, accepter = accepter, dialler
	}
	if server {
		role = 'a'
	}
	m := hmac.New(sha256.New, []byte(secret))
	for _, part := range [][]byte{[]byte("lunemq link proof 1"), {role}, dialler, accepter, k.binding} {
		m.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		m.Write(part)
	}
	return m.Sum(nil)
}

func (k *handshake) readProof() error {
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(k.from, got); err != nil {
		return err
	}
	t := k.local.Trust
	if hmac.Equal(got, k.proof(t.Secret, !k.server)) ||
		t.Accepted != "" && hmac.Equal(got, k.proof(t.Accepted, !k.server)) {
		return nil
	}
	return WrongSecret
}

// writeVerdict sends a verdict to the peer, and returns it.
func (k *handshake) writeVerdict(verdict error) error {
	var r Refusal
	if verdict != nil && !errors.As(verdict, &r) {
		return verdict
	}
	if err := k.write([]byte{byte(r)}); verdict == nil {
		return err
	}
	return verdict
}

// readVerdict reads the peer's verdict.
func (k *handshake) readVerdict() error {
	b, err := k.from.ReadByte()
	if err == nil && b != 0 {
		err = fmt.Errorf("refused by the peer: %w", Refusal(b))
	}
	return err
}

func (k *handshake) write(b []byte) error {
	_, err := k.Write(b)
	return err
}
