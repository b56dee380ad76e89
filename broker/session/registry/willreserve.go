package registry

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

// willReserveBytes is the size of the WillReserve.
const willReserveBytes = 8 << 20

// WillReserve is disk space below min_free_disk for wills, which nobody would repeat after a refusal. Tenants have their usual shares of
// it. It is whole again within a second after the store has space. Safe for concurrent use.
type WillReserve struct {
	reg  *Registry
	pool *ledger.Pool

	mu   sync.Mutex       // only the locks of the ledger are taken under it
	used map[string]int64 // by mountpoint; nil unless watch runs
}

func (r *WillReserve) open(reg *Registry) {
	r.reg = reg
	r.pool = reg.Ledger.Pool(ledger.Budget{Name: "will_reserve", Resource: ledger.Disk, Limit: func() int64 { return willReserveBytes }})
}

// Refuses is store.Committer.Refuses for a will of a mountpoint.
func (r *WillReserve) Refuses(mountpoint string) error {
	if r.reg.Store.Refuses(true) == nil {
		return nil
	}
	return r.reg.Store.Refuses(!r.hasRoom(mountpoint))
}

func (r *WillReserve) hasRoom(mountpoint string) bool {
	return r.pool.Check(ledger.Mountpoint(mountpoint), 1) == nil
}

// Admit sets b.Admitted if b needs the reserve, and the mountpoint has room there. The caller calls charge when it has filled b, and before
// it submits it.
func (r *WillReserve) Admit(mountpoint string, b *store.Batch) (charge func()) {
	if r.reg.Store.Refuses(true) == nil || !b.Admitted && !r.hasRoom(mountpoint) {
		return func() {}
	}
	b.Admitted = true
	return func() { r.add(mountpoint, int64(b.Size())) }
}

// Refund gives a mountpoint the space of a record that is being deleted.
func (r *WillReserve) Refund(mountpoint string, bytes int) { r.add(mountpoint, -int64(bytes)) }

func (r *WillReserve) add(mountpoint string, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	bytes = max(bytes, -r.used[mountpoint])
	if bytes == 0 {
		return
	}
	if r.used == nil {
		r.used = map[string]int64{}
		go r.watch()
	}
	r.used[mountpoint] += bytes
	r.pool.Charge(ledger.Mountpoint(mountpoint), bytes)
}

// watch releases all charges once the store has space.
func (r *WillReserve) watch() {
	for retry.SleepUnless(r.reg.closed, time.Second) && r.reg.Store.Refuses(true) != nil {
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for mountpoint, bytes := range r.used {
		r.pool.Release(ledger.Mountpoint(mountpoint), bytes)
	}
	r.used = nil
}
