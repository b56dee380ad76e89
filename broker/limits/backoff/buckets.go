package backoff

import (
	"hash/maphash"
	"net/netip"
	"time"

	"golang.org/x/time/rate"
)

// maxKeys is how many addresses, user names or secrets are remembered. At the limit, keys with a count of 0
// are removed, or all keys if that frees less than a tenth: otherwise each further key would scan them all again.
const maxKeys = 10_000

// Buckets counts recent events by key. A count is the number of tokens missing from a token bucket,
// so it decreases at a fixed rate. The zero value is empty. Not safe for concurrent use.
type Buckets[K comparable] map[K]*rate.Limiter

// Count returns the count of a key.
func (b Buckets[K]) Count(now time.Time, key K) float64 {
	l := b[key]
	if l == nil {
		return 0
	}
	return float64(l.Burst()) - l.TokensAt(now)
}

// Wait returns how long it takes until a key may have another event under a limit of perSecond
// events a second. It returns 0 if it may now, or if perSecond is 0.
func (b Buckets[K]) Wait(now time.Time, key K, perSecond int) time.Duration {
	excess := b.Count(now, key) + 1 - float64(perSecond)
	if perSecond == 0 || excess <= 0 {
		return 0
	}
	return time.Duration(excess / float64(perSecond) * float64(time.Second))
}

// Add counts an event and returns the count, which saturates at limit and decreases by perSecond
// each second. If perSecond is 0, nothing is counted. Other values than before reset the count.
func (b *Buckets[K]) Add(now time.Time, key K, perSecond, limit int) float64 {
	if perSecond == 0 {
		return 0
	}
	if len(*b) >= maxKeys {
		for k := range *b {
			if b.Count(now, k) == 0 {
				delete(*b, k)
			}
		}
		if len(*b) > maxKeys*9/10 {
			*b = nil
		}
	}
	if *b == nil {
		*b = Buckets[K]{}
	}
	l := (*b)[key]
	if l == nil || l.Limit() != rate.Limit(perSecond) || l.Burst() != limit {
		l = rate.NewLimiter(rate.Limit(perSecond), limit)
	}
	if !l.AllowN(now, 1) { // the event has happened, so it takes the remaining fraction of a token
		l = rate.NewLimiter(l.Limit(), limit)
		l.AllowN(now, limit)
	}
	(*b)[key] = l
	return b.Count(now, key)
}

// seed makes digests useless outside this process.
var seed = maphash.MakeSeed()

// digest returns a number that stands for a value without revealing it.
func digest[K comparable](v K) uint64 { return maphash.Comparable(seed, v) }

// recent maps digests to values and keeps the newest. Owned by the holder of a lock; the zero value
// is empty.
type recent[V any] struct{ now, before map[uint64]V }

func (r *recent[V]) get(key uint64) (v V, ok bool) {
	if v, ok = r.now[key]; !ok {
		v, ok = r.before[key]
	}
	return v, ok
}

// put stores a value. most is how many are kept.
func (r *recent[V]) put(key uint64, v V, most int) {
	if r.now == nil || len(r.now) >= most/2 {
		r.now, r.before = map[uint64]V{}, r.now
	}
	r.now[key] = v
}

func (r *recent[V]) delete(key uint64) {
	delete(r.now, key)
	delete(r.before, key)
}

// Source returns the key for an address: the address itself for IPv4, and the /64 network for IPv6, since a
// single host can use all of it.
func Source(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if a.Is6() {
		p, _ := a.Prefix(64)
		return p.Addr()
	}
	return a
}
