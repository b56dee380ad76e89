package listener

import "github.com/lunemq/lunemq/broker/limits/timeslice"

// framing paces the work for input that yields little data: tiny or padded TLS records, tiny WebSocket frames, and control frames. That
// work happens before a login too, and no limit of a tenant sees it. Its unit is the time for decrypting a byte.
type framing struct {
	turns *timeslice.Group // of the listener; nil = no pacing
	work  int              // since the last turn
}

const (
	// framingPerTurn is the work after which a connection waits for its turn: a few hundred tiny records or frames.
	framingPerTurn = 24 << 10
	// recordCost is the work for a TLS record in addition to its bytes, and frameByteCost for a byte of WebSocket input that is no data.
	recordCost    = 64
	frameByteCost = 8
	// dataCredit is the work that a byte of application data in a TLS record pays for. Records with 30 bytes or more never wait.
	dataCredit = 4
)

// add counts work, or a credit if it is negative. It may wait for a turn.
func (f *framing) add(work int) {
	f.work = max(0, f.work+work)
	if f.work >= framingPerTurn {
		f.work = 0
		f.turns.Wait(nil)
	}
}
