package ownership

import (
	"cmp"
	"crypto/sha256"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
)

// Order returns nodes in the order in which they are coordinator of a client: by the
// greatest hash of both (rendezvous hashing, Thaler and Ravishankar 1998).
func Order(client string, nodes []gossip.Node) []gossip.Node {
	return slices.SortedFunc(slices.Values(nodes), rankingOf(client).compare)
}

// ranking is the hash of a client, which orders the nodes.
type ranking uint64

func rankingOf(client string) ranking {
	h := fnv.New64a()
	_, _ = h.Write([]byte(client))
	return ranking(h.Sum64())
}

func (r ranking) weight(n gossip.Node) uint64 {
	v := uint64(r) ^ uint64(n)*0x9e3779b97f4a7c15
	v = (v ^ v>>29) * 0xbf58476d1ce4e5b9
	return v ^ v>>32
}

func (r ranking) compare(a, b gossip.Node) int {
	return cmp.Or(cmp.Compare(r.weight(b), r.weight(a)), cmp.Compare(a, b))
}

// request is a registration at its coordinator.
type request struct {
	from gossip.Node
	id   uint64
	best gossip.Stamp // the greatest ownership record the asker knew

	client string
}

// lockKey returns the key of a client in Registrar.locks. Locks outlive connections and their charges, so a long name is hashed.
func lockKey(client string) string {
	if len(client) <= 128 {
		return client
	}
	sum := sha256.Sum256([]byte(client))
	return "\xff" + string(sum[:]) // names are UTF-8
}

// lock is a client at its coordinator. It stays for a while after its last release: the
// ownership record may not have come by gossip yet.
type lock struct {
	holder  request
	until   time.Time
	queue   []request
	highest uint64       // the greatest epoch granted
	last    gossip.Stamp // the greatest ownership record that was reported
}

// asked takes a request as coordinator.
func (r *Registrar) asked(now time.Time, from gossip.Node, m *Message) {
	if m.Revision < r.revision {
		r.send(from, Message{Type: Stale, Client: m.Client, ID: m.ID, Revision: r.revision})
		return
	}
	key := lockKey(m.Client)
	l := r.locks[key]
	if l == nil {
		l = &lock{}
		r.locks[key] = l
	}
	// A node has one registration of a client at a time: this one is in the
	// place of what it asked before.
	if l.holder.from == from {
		l.holder = request{}
	}
	l.queue = slices.DeleteFunc(l.queue, func(x request) bool { return x.from == from })
	l.queue = append(l.queue, request{from, m.ID, m.Stamp, m.Client})
	if l.holder.from != 0 {
		r.send(from, Message{Type: Queued, Client: m.Client, ID: m.ID})
		return
	}
	r.grant(now, key, l)
}

// grant frees a lock, and gives it to the first request that waits.
func (r *Registrar) grant(now time.Time, key string, l *lock) {
	l.holder = request{}
	l.until = now.Add(r.c.LockTimeout)
	r.ends = append(r.ends, end{key, l.until})
	if len(l.queue) == 0 {
		return
	}
	l.holder = l.queue[0]
	l.queue = slices.Delete(l.queue, 0, 1)
	client := l.holder.client
	current, present := r.c.Known(client)
	l.highest = max(l.highest, current.Epoch)
	if outranks(l.last, current) {
		current, present = l.last, true
	}
	l.highest = max(l.highest, current.Epoch, l.holder.best.Epoch) + 1
	r.send(l.holder.from, Message{Type: Grant, Client: client, ID: l.holder.id, Revision: r.revision,
		Epoch: l.highest, Stamp: current, Present: present})
}

// released takes the end of a registration as coordinator.
func (r *Registrar) released(now time.Time, from gossip.Node, m *Message) {
	key := lockKey(m.Client)
	l := r.locks[key]
	if l == nil {
		return
	}
	if m.Stamp.Compare(l.last) > 0 {
		l.last = m.Stamp
	}
	same := func(x request) bool { return x.from == from && x.id == m.ID }
	l.queue = slices.DeleteFunc(l.queue, same)
	if same(l.holder) {
		r.grant(now, key, l)
	}
}

// ended lets go of what a node that is out of reach had asked for.
func (r *Registrar) ended(now time.Time, n gossip.Node) {
	for _, key := range slices.Sorted(maps.Keys(r.locks)) {
		l := r.locks[key]
		l.queue = slices.DeleteFunc(l.queue, func(x request) bool { return x.from == n })
		if l.holder.from == n {
			r.grant(now, key, l)
		}
	}
}

// end is when a lock may end: unless it has been granted or released again since.
type end struct {
	key string
	at  time.Time
}

// expire frees locks whose holders do not answer, and forgets idle ones. They all last equally long.
func (r *Registrar) expire(now time.Time) {
	for len(r.ends) > 0 && !now.Before(r.ends[0].at) {
		key := r.ends[0].key
		r.ends = r.ends[1:]
		l := r.locks[key]
		if l == nil || now.Before(l.until) {
			continue
		}
		if l.holder.from == 0 && len(l.queue) == 0 {
			delete(r.locks, key)
			continue
		}
		r.grant(now, key, l)
	}
}
