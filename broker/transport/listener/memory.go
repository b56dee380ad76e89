package listener

import (
	"crypto/x509"
	"fmt"
	"net/netip"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/conf/tlsconfig"
)

// Memory limits what the unfinished handshakes of a listener hold. Safe for concurrent use; its methods do not block.
type Memory interface {
	// Admit charges a new handshake until hold, which may be nil, is closed. Unless it fits, it replaces one that is
	// slow, or is cancelled.
	Admit() (hold *ledger.Hold, fits bool)
	// HandshakeHold returns an empty charge for a handshake with unusually much input.
	HandshakeHold(peer netip.Addr) *ledger.Hold
}

const (
	// smallHandshake is the input, in bytes, that each handshake may have whatever others send.
	smallHandshake = 8 << 10
	// largeInput is the input from which a handshake reads in the time slice of its listener.
	largeInput = 4 << 10
	// inputCopies is the memory that a handshake needs for each byte of input.
	inputCopies = 5
	// maxTLSInput limits the bytes that a client sends in a TLS handshake, and maxChain the memory of its certificates. About ten
	// ordinary ones fit.
	maxTLSInput = 64 << 10
	maxChain    = 64 << 10
)

// received reserves the memory for n more bytes of input.
func (e *handshake) received(n int) error {
	e.input += n
	if e.input <= smallHandshake || e.listener.spec.Memory == nil {
		return nil
	}
	if e.hold == nil {
		e.hold = e.listener.spec.Memory.HandshakeHold(e.peer.Remote.Addr())
	}
	if err := e.hold.Reserve(int64(inputCopies * n)); err != nil {
		return fmt.Errorf("no memory for a handshake of more than %d bytes (see ledger show pool=handshakes): %w", smallHandshake, err)
	}
	return nil
}

// maxGuardedHello limits a ClientHello for HTTPS, in bytes. It can take ten times as much once it is parsed, and must fit into what
// portguard.HTTPLimits assumes for a connection.
const maxGuardedHello = 16 << 10

// receivedTLS is received for a TLS handshake.
func (e *handshake) receivedTLS(n int) error {
	if !e.hasHello && e.listener.guard != nil && e.input+n > maxGuardedHello {
		return fmt.Errorf("the ClientHello has more than %d bytes", maxGuardedHello)
	}
	if e.input+n > maxTLSInput {
		return fmt.Errorf("the client has sent more than %d bytes in the handshake; it should send fewer certificates", maxTLSInput)
	}
	if err := e.received(n); err != nil || n == 0 {
		return err
	}
	return e.awaitTurn(e.input)
}

// awaitTurn waits for the listener's time slice if so many bytes of input are unusually much. A guarded port does that in Read.
func (e *handshake) awaitTurn(input int) error {
	if input > largeInput && e.listener.guard == nil && !e.listener.turns.Wait(e.cancelled) {
		return errClosed
	}
	return nil
}

// CertBytes returns about the memory that Cert, which must be set, keeps alive. That includes the rest of its handshake message.
func (p *Peer) CertBytes() int {
	return tlsconfig.CertificateBytes(p.Cert) + cap(p.Cert.Raw) - len(p.Cert.Raw)
}

// keptBytes returns Peer.HandshakeBytes. crypto/tls keeps its buffer for handshake messages, which grows by doubling, a copy of
// parts such as the server name, and all certificates that the client has sent.
func keptBytes(input int, certs []*x509.Certificate) int {
	const copies, ordinary = 3, 8 << 10
	n := copies * input
	for _, c := range certs {
		n += tlsconfig.CertificateBytes(c)
	}
	return max(0, n-ordinary)
}

// checkChainSize returns an error if a client's certificates, which its connection keeps, need more than maxChain once they are parsed.
func checkChainSize(chain [][]byte) error {
	size := 0
	for _, raw := range chain {
		c, err := x509.ParseCertificate(raw)
		if err != nil {
			return err
		}
		size += tlsconfig.CertificateBytes(c)
	}
	if size > maxChain {
		return fmt.Errorf("the client's %d certificates need %d bytes of memory, and %d are allowed; it should send fewer, or ones with fewer names", len(chain), size, maxChain)
	}
	return nil
}
