package web

import (
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Limiter limits the requests per second, and slows down the guessing of API keys. An address may belong to a proxy, so each
// valid key has a limit of its own there, and wrong keys delay other keys but block none. The keys of a tenant share one limit
// for all addresses.
//
// Safe for concurrent use. No other lock is taken while its lock is held.
type Limiter struct {
	// PerSecond returns the limit of requests. 0 disables all limits, including that of keys.
	PerSecond func() int

	mu       sync.Mutex
	requests backoff.Buckets[requester]

	once sync.Once
	keys backoff.Logins
}

// requester is the unit by which requests are counted.
type requester struct {
	address netip.Addr
	key     mqtt.Principal
	tenant  string // instead of the other fields
}

const (
	// maxKeyWait is how long a request waits for the check of its key. It is less than readTimeout.
	maxKeyWait = 20 * time.Second
	// maxGood is the number of remembered connections with a valid key.
	maxGood = 20_000
)

// request counts a request. If there are too many, it does not count the request and returns the time
// that the caller should wait.
func (l *Limiter) request(now time.Time, from requester) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := l.PerSecond()
	if wait = l.requests.Wait(now, from, limit); wait == 0 {
		l.requests.Add(now, from, limit, limit)
	}
	return wait
}

// awaitTurn blocks until the key of a request may be checked, and returns false if that takes too long. The
// caller must end the attempt, which may be nil. A key has no user name, so the address serves as the user
// name and the connection as the client identifier. A connection that has already presented the key
// skips the wait.
//
// An existing generated key always skips it. Other keys must not: a guesser would know that a key is wrong as soon as the answer is late.
func (l *Limiter) awaitTurn(r *http.Request, key string, keys KeyChecker) (*backoff.Attempt, bool) {
	if l == nil || l.PerSecond() == 0 || admin.LooksGenerated(key) && keys.Has(key) {
		return nil, true
	}
	l.once.Do(func() { l.keys.MaxPasses = maxGood })
	from, began := address(r), time.Now()
	login := backoff.Login{From: from, ClientID: r.RemoteAddr, Username: from.String(), Password: key}
	a := l.keys.Begin(began, login)
	return a, a.Wait(func() bool { return r.Context().Err() != nil || time.Since(began) > maxKeyWait })
}

// allow reports whether the caller may send this request now. If not, it sends the response.
func (o Options) allow(w http.ResponseWriter, r *http.Request) bool {
	if o.Limit == nil {
		return true
	}
	from, whose := requester{address: address(r), key: principalOf(r)}, "from this address"
	if tenant := Mountpoint(r); tenant != "" {
		from, whose = requester{tenant: tenant}, "with the API keys of this mountpoint"
	}
	wait := o.Limit.request(o.Now(), from)
	if wait > 0 {
		tooMany(w, r, wait, "too many requests "+whose+" (admin.rate_limit)")
	}
	return wait == 0
}

// Public guards a route without a Module that does work for callers without a key. It applies the rate limit, and refuses
// requests from pages of other origins and all methods but POST.
func (o Options) Public(h http.HandlerFunc) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		switch {
		case r.Method != http.MethodPost:
			w.Header().Set("Allow", "POST")
			Answer(w, r, http.StatusMethodNotAllowed, admin.Alert{"only POST is allowed"})
		case origins.Check(r) != nil:
			Answer(w, r, http.StatusForbidden, admin.Alert{"forbidden: cross-origin request"})
		case o.allow(w, r):
			h(w, r)
		}
	})
}

// tooMany responds to a request that exceeds a limit.
func tooMany(w http.ResponseWriter, r *http.Request, wait time.Duration, text string) {
	w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(wait.Seconds()))))
	Answer(w, r, http.StatusTooManyRequests, admin.Alert{text})
}

// address returns the address of the client, or of a proxy between them, as backoff.Source groups it.
func address(r *http.Request) netip.Addr {
	at, _ := netip.ParseAddrPort(r.RemoteAddr)
	return backoff.Source(at.Addr())
}
