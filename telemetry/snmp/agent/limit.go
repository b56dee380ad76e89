package agent

import (
	"net/netip"
	"time"

	"golang.org/x/time/rate"
)

// limiter has a bucket for each of at most keys keys. Further keys share a bucket until another
// one is full again. Guarded by the lock of its owner. A rate of 0 is no limit.
type limiter[K comparable] struct {
	perSecond rate.Limit
	burst     int
	keys      int
	buckets   map[K]*rate.Limiter
	overflow  *rate.Limiter
	swept     time.Time
}

// newLimiter returns a limiter whose buckets hold size tokens, rounded down.
func newLimiter[K comparable](perSecond, size float64, keys int) *limiter[K] {
	l := &limiter[K]{perSecond: rate.Limit(perSecond), burst: int(size), keys: keys, buckets: map[K]*rate.Limiter{}}
	l.overflow = rate.NewLimiter(l.perSecond, l.burst)
	return l
}

// allow takes a token of key's bucket, or returns false.
func (l *limiter[K]) allow(now time.Time, key K) bool {
	if l.perSecond == 0 {
		return true
	}
	b := l.buckets[key]
	if b == nil {
		if len(l.buckets) >= l.keys {
			l.sweep(now)
		}
		if len(l.buckets) >= l.keys {
			return l.overflow.AllowN(now, 1)
		}
		b = rate.NewLimiter(l.perSecond, l.burst)
		l.buckets[key] = b
	}
	return b.AllowN(now, 1)
}

// sweep removes full buckets, at most once a second. A new bucket is full, too.
func (l *limiter[K]) sweep(now time.Time) {
	if d := now.Sub(l.swept); d >= 0 && d < time.Second {
		return
	}
	l.swept = now
	for k, b := range l.buckets {
		if b.TokensAt(now) >= float64(l.burst) {
			delete(l.buckets, k)
		}
	}
}

// source returns the key for limits of a sender: its IPv4 address, or the /64 of its IPv6
// address, since a host may use all addresses of that.
func source(a netip.Addr) netip.Addr {
	a = a.Unmap()
	if a.Is6() {
		p, err := a.WithZone("").Prefix(64)
		if err == nil {
			return p.Addr()
		}
	}
	return a
}
