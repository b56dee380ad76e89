package backoff

import (
	"math/bits"
	"net/netip"
	"sync"
	"time"
)

// Credentials are what authentication usually depends on.
type Credentials struct {
	From                           netip.Addr
	Listener, Mountpoint, ClientID string
	Username, Password             string
	Certificate                    string // anything that identifies it
	Version                        uint8  // of MQTT
}

// Refusals is a short memory of refused logins, with answers of type V. It stores digests, not passwords.
//
// A refusal is repeated once the same Credentials were refused several times in a row, so that a person who corrects
// an account and tries again is not affected. It is repeated for any client identifier once the rest of the Credentials
// was refused with many different ones, and accepted with none.
//
// Safe for concurrent use; the lock is a leaf. The zero value is ready.
type Refusals[V any] struct {
	mu       sync.Mutex
	refused  recent[*refusal[V]] // by Check.exact and by Check.anyClient
	accepted recent[struct{}]    // by Check.anyClient
	// Calls of Clear are numbered. These are the latest one, the last one for all mountpoints, and later ones for some.
	clears, cleared uint64
	clearedIn       map[string]uint64
}

type refusal[V any] struct {
	answer  V
	at      time.Time // of the last check
	count   int
	cleared uint64 // that of its Check
	clients uint64 // a bit for each client identifier, by its digest
}

const (
	repeatAfter        = 3  // refusals of the same credentials
	repeatAfterClients = 16 // different client identifiers, at least
	maxRefusals        = 50_000
	// streak is the longest pause, in units of the memory, between two refusals that count as being in a row.
	streak = 3
)

// Check is one login that Refusals tracks. Call Recall, and unless that has an answer, Accepted or Refused.
type Check[V any] struct {
	refusals         *Refusals[V]
	exact, anyClient uint64 // digests, with and without the client identifier
	mountpoint       string
	cleared          uint64 // the last call of Clear for it, at the time of Recall
}

// refusal returns what is remembered under a digest, or nil. Called with the lock held.
func (c *Check[V]) refusal(key uint64) *refusal[V] {
	if x, _ := c.refusals.refused.get(key); x != nil && x.cleared == c.cleared {
		return x
	}
	return nil
}

// Begin returns the check for a login.
func (r *Refusals[V]) Begin(x Credentials) Check[V] {
	id := x.ClientID
	x.ClientID = ""
	c := Check[V]{refusals: r, mountpoint: x.Mountpoint, anyClient: digest(x)}
	c.exact = digest([2]uint64{c.anyClient, digest(id)})
	return c
}

// Recall returns the answer of a refusal that is younger than memory and may be repeated.
func (c *Check[V]) Recall(now time.Time, memory time.Duration) (answer V, refused bool) {
	r := c.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	c.cleared = max(r.cleared, r.clearedIn[c.mountpoint])
	if x := c.refusal(c.exact); x != nil && x.count >= repeatAfter && now.Sub(x.at) < memory {
		return x.answer, true
	}
	if x := c.refusal(c.anyClient); x != nil && bits.OnesCount64(x.clients) >= repeatAfterClients && now.Sub(x.at) < memory {
		if _, accepted := r.accepted.get(c.anyClient); !accepted {
			return x.answer, true
		}
	}
	return answer, false
}

// Refused records a refusal, unless Clear was called since Recall.
func (c *Check[V]) Refused(now time.Time, memory time.Duration, answer V) {
	r := c.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.cleared != max(r.cleared, r.clearedIn[c.mountpoint]) {
		return
	}
	for _, key := range [...]uint64{c.exact, c.anyClient} {
		x := c.refusal(key)
		if x == nil || now.Sub(x.at) > streak*memory {
			x = &refusal[V]{cleared: c.cleared}
		}
		x.answer, x.at, x.count, x.clients = answer, now, x.count+1, x.clients|1<<(c.exact%64)
		r.refused.put(key, x, maxRefusals)
	}
}

// Accepted records that the login has succeeded.
func (c *Check[V]) Accepted() {
	r := c.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused.delete(c.exact)
	r.refused.delete(c.anyClient)
	r.accepted.put(c.anyClient, struct{}{}, maxRefusals)
}

// Clear forgets the refusals in some mountpoints, or without any all logins.
func (r *Refusals[V]) Clear(mountpoints ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clears++
	if len(mountpoints) == 0 {
		r.refused, r.accepted, r.cleared, r.clearedIn = recent[*refusal[V]]{}, recent[struct{}]{}, r.clears, nil
		return
	}
	if r.clearedIn == nil {
		r.clearedIn = map[string]uint64{}
	}
	for _, m := range mountpoints {
		r.clearedIn[m] = r.clears
	}
}
