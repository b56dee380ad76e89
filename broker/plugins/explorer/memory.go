package explorer

import (
	"sync"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// Memory in bytes, without topics and payloads.
const (
	samplerBytes = 64 << 10
	sampleBytes  = 192
	nodeBytes    = 512
)

// account is the memory of a sampler. Publishers and requests may still use a sampler that has ended, so it refuses them from
// then on. Safe for concurrent use.
type account struct {
	mu   sync.Mutex
	hold *ledger.Hold // nil after close
}

// grow adds bytes, which may be negative, and reports whether there was room.
func (a *account) grow(bytes int) bool { return a.growLeaving(bytes, 0) }

// growLeaving is like grow, but needs room for spare more bytes.
func (a *account) growLeaving(bytes, spare int) bool {
	if bytes == 0 {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if bytes < 0 {
		a.hold.Charge(int64(bytes))
		return true
	}
	if a.hold == nil || a.hold.Reserve(int64(bytes+spare)) != nil {
		return false
	}
	a.hold.Release(int64(spare))
	return true
}

func (a *account) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hold.Close()
	a.hold = nil
}
