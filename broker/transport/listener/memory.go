package listener

import (
	"fmt"
	"net/netip"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// Memory limits what the unfinished handshakes of a listener hold. Safe for concurrent use; its methods do not block.
type Memory interface {
	// MaxHandshakes returns their maximum number. A further one replaces one at random.
	MaxHandshakes() int
	// HandshakeHold returns an empty charge for a handshake with unusually much input.
	HandshakeHold(peer netip.Addr) *ledger.Hold
}

const (
	// smallHandshake is the input, in bytes, that each handshake may have whatever others send.
	smallHandshake = 8 << 10
	// inputCopies is the memory that a handshake needs for each byte of input.
	inputCopies = 5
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
