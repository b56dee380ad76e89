package pwhash

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/quota"
)

// slowHash is the number of iterations (0.1 ms) from which concurrent hashes
// are limited. Clients can trigger such hashes without knowing a password.
const slowHash = 200

// hashQueue limits the slow hashes of a mountpoint to half of the processors, and has one slot more for all together. So none waits for the
// hashes of a single other one, however long they take. Mountpoints get equal time (start-time fair queuing). Within one, the queue
// alternates between the oldest waiter and one whose user or network has few pending hashes.
// Safe for concurrent use. The zero value is ready.
type hashQueue struct {
	mu    sync.Mutex       // no other lock is taken under it
	busy  int              // hashes being computed
	lines map[string]*line // by mountpoint; empty while no hash is computed
	clock int64            // line.start of the hash that began last

	users, networks quota.Shares // hashes waiting or being computed
}

// line has the hashes of a mountpoint.
type line struct {
	busy      int      // those being computed
	waiting   []waiter // oldest first
	preferFew bool     // the last one was of a user or network with few
	start     int64    // virtual time of the next one, in iterations
}

// waiter is a hash that waits.
type waiter struct {
	few, all int64 // earlier hashes of its user and its network: the lower number, and the sum
	cost     int32 // iterations
	turn     chan struct{}
}

// check waits until the hash may be computed, and reports whether the password of r matches h. gone
// reports that the client has disconnected meanwhile.
func (q *hashQueue) check(h *Hash, r *hook.Register) (right, gone bool) {
	if h.iterations >= slowHash {
		user, network := r.Client.Key.Mountpoint+"\x00"+r.Client.Username, r.Client.Network()
		q.begin(r.Client.Key.Mountpoint, user, network, h.iterations)
		defer q.end(r.Client.Key.Mountpoint, user, network)
		if r.Gone != nil && r.Gone() {
			return false, true
		}
	}
	return h.Matches(r.Password), false
}

// begin waits until a hash may be computed.
func (q *hashQueue) begin(mountpoint, user, network string, cost int32) {
	q.mu.Lock()
	u, n := q.users.Add(user, 1)-1, q.networks.Add(network, 1)-1
	if q.lines == nil {
		q.lines = map[string]*line{}
	}
	l, w := cmp.Or(q.lines[mountpoint], new(line)), waiter{min(u, n), u + n, cost, make(chan struct{})}
	q.lines[mountpoint], l.waiting, l.start = l, append(l.waiting, w), max(l.start, q.clock)
	q.startNext()
	q.mu.Unlock()
	<-w.turn
}

// end frees the slot of a hash.
func (q *hashQueue) end(mountpoint, user, network string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.users.Add(user, -1)
	q.networks.Add(network, -1)
	l := q.lines[mountpoint]
	q.busy, l.busy = q.busy-1, l.busy-1
	q.startNext()
	maps.DeleteFunc(q.lines, func(_ string, l *line) bool { // an idle line stays while it is ahead of the others
		return l.busy+len(l.waiting) == 0 && (q.busy == 0 || l.start <= q.clock)
	})
}

// startNext starts a hash if one has a slot. Called with the lock held.
func (q *hashQueue) startNext() {
	slots := Concurrency()
	if q.busy >= slots {
		return
	}
	var l *line
	for _, x := range q.lines {
		if len(x.waiting) > 0 && x.busy < slots-1 && (l == nil || x.start < l.start) {
			l = x
		}
	}
	if l == nil {
		return
	}
	next := l.waiting[0] // alternate, so that each one gets its turn
	l.preferFew = !l.preferFew
	if l.preferFew {
		next = slices.MinFunc(l.waiting, func(a, b waiter) int { return cmp.Or(cmp.Compare(a.few, b.few), cmp.Compare(a.all, b.all)) })
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(w waiter) bool { return w.turn == next.turn })
	q.busy, l.busy = q.busy+1, l.busy+1
	q.clock, l.start = max(q.clock, l.start), l.start+int64(next.cost)
	close(next.turn)
}

// Concurrency returns the number of slow hashes that a Checker computes at a time.
func Concurrency() int { return max(1, runtime.GOMAXPROCS(0)/2) + 1 }
