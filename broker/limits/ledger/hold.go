package ledger

import (
	"maps"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Hold is the charge of one object, such as a reader or a request, so that all of it can be released at the end. Safe for
// concurrent use. A nil Hold permits everything and counts nothing.
type Hold struct {
	pool    *Pool
	who     mqtt.Principal
	size    atomic.Int64
	prepaid int64
}

// Hold returns an empty Hold for the Payer of a principal, or nil if p is nil.
func (p *Pool) Hold(who mqtt.Principal) *Hold {
	if p == nil {
		return nil
	}
	return &Hold{pool: p, who: Payer(who.Identity().Mountpoint, who)}
}

// Prepaid exempts the first n of an empty Hold from the pool, because they are reserved in another. It returns h.
func (h *Hold) Prepaid(n int64) *Hold {
	if h != nil {
		h.prepaid = n
	}
	return h
}

// grow adds n to the size, and returns the part of it that the pool counts.
func (h *Hold) grow(n int64) int64 {
	size := h.size.Add(n)
	if h.prepaid == 0 {
		return n
	}
	return max(size, h.prepaid) - max(size-n, h.prepaid)
}

// Principal returns who is charged.
func (h *Hold) Principal() mqtt.Principal {
	if h == nil {
		return mqtt.Principal{}
	}
	return h.who
}

// Size returns the present charge.
func (h *Hold) Size() int64 {
	if h == nil {
		return 0
	}
	return h.size.Load()
}

// Reserve adds n, or returns an error of Pool.Reserve.
func (h *Hold) Reserve(n int64) error {
	if h == nil || n == 0 {
		return nil
	}
	err := h.pool.Reserve(h.who, n)
	if err == nil {
		h.pool.Release(h.who, n-h.grow(n))
	}
	return err
}

// Admit is Reserve for something that must pass eventually whatever its size, such as a stored message after the limit was
// lowered. It charges n, but needs room for half of the pool at most.
func (h *Hold) Admit(n int64) error {
	if h == nil {
		return nil
	}
	needed := n
	if limit := h.pool.Capacity(); limit > 0 {
		needed = min(n, limit/2)
	}
	err := h.Reserve(needed)
	if err == nil {
		h.Charge(n - needed)
	}
	return err
}

// Charge adds n, which may be negative, whatever the limits.
func (h *Hold) Charge(n int64) {
	if h != nil {
		h.pool.Charge(h.who, h.grow(n))
	}
}

// Release subtracts n.
func (h *Hold) Release(n int64) { h.Charge(-n) }

// Close releases everything. It may be called again.
func (h *Hold) Close() {
	if h != nil {
		size := h.size.Swap(0)
		if h.prepaid > 0 {
			size = max(0, size-h.prepaid)
		}
		h.pool.Release(h.who, size)
	}
}

// Capacity returns the present result of Budget.Limit; 0 = unlimited.
func (p *Pool) Capacity() int64 {
	if limit := p.Budget().Limit; limit != nil {
		return limit()
	}
	return 0
}

// Charges returns a copy of the charge of each principal.
func (p *Pool) Charges() map[mqtt.Principal]int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.principals)
}

// ReleaseAll releases all charges. No Hold may have any.
func (p *Pool) ReleaseAll() {
	for who, n := range p.Charges() {
		p.Release(who, n)
	}
}
