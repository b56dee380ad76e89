package pwhash

import (
	"cmp"
	"runtime"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/quota"
)

// slowHash is the number of iterations (0.1 ms) from which concurrent hashes
// are limited. Clients can trigger such hashes without knowing a password.
const slowHash = 200

// hashQueue limits slow hashes to half of the processors. Further ones wait. The queue alternates
// between the oldest waiter and one whose user or network has few pending hashes. Safe for concurrent use.
// The zero value is ready.
type hashQueue struct {
	mu        sync.Mutex // no other lock is taken under it
	busy      int        // hashes being computed
	waiting   []waiter   // oldest first
	preferFew bool       // the last one was of a user or network with few

	users, networks quota.Shares // hashes waiting or being computed
}

// waiter is a hash that waits.
type waiter struct {
	few, all int64 // earlier hashes of its user and its network: the lower number, and the sum
	turn     chan struct{}
}

// check waits until the hash may be computed, and reports whether the password of r matches h. gone
// reports that the client has disconnected meanwhile.
func (t *hashQueue) check(h *Hash, r *hook.Register) (right, gone bool) {
	if h.iterations >= slowHash {
		user, network := r.Client.Key.Mountpoint+"\x00"+r.Client.Username, r.Client.Network()
		t.begin(user, network)
		defer t.end(user, network)
		if r.Gone != nil && r.Gone() {
			return false, true
		}
	}
	return h.Matches(r.Password), false
}

// begin waits until a hash may be computed.
func (t *hashQueue) begin(user, network string) {
	t.mu.Lock()
	u, n := t.users.Add(user, 1)-1, t.networks.Add(network, 1)-1
	if t.busy < max(1, runtime.GOMAXPROCS(0)/2) {
		t.busy++
		t.mu.Unlock()
		return
	}
	w := waiter{min(u, n), u + n, make(chan struct{})}
	t.waiting = append(t.waiting, w)
	t.mu.Unlock()
	<-w.turn
}

// end starts the next hash.
func (t *hashQueue) end(user, network string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.users.Add(user, -1)
	t.networks.Add(network, -1)
	if len(t.waiting) == 0 {
		t.busy--
		return
	}
	next := t.waiting[0] // alternate, so that each one gets its turn
	if t.preferFew = !t.preferFew; t.preferFew {
		next = slices.MinFunc(t.waiting, func(a,
			b waiter) int {
			return cmp.Or(cmp.Compare(a.few, b.few), cmp.Compare(a.all, b.all))
		})
	}
	t.waiting = slices.DeleteFunc(t.waiting, func(w waiter) bool { return w.turn == next.turn })
	close(next.turn)
}
