package ban

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
)

// index finds the bans of a client with one map lookup for each kind, and one for each prefix length in use. Safe for
// concurrent use; its lock is a leaf. The zero value is empty.
type index struct {
	mu                    sync.RWMutex
	clients, users, certs table[string]
	networks              table[netip.Prefix]
	lengths4, lengths6    []length
	count, automatic      int
}

// table has the bans for each value, which differ in mountpoint or end.
type table[K comparable] map[K][]*ban

// length counts the networks with one prefix length.
type length struct{ bits, networks int }

// edit replaces the bans for a key.
func (t *table[K]) edit(key K, f func([]*ban) []*ban) {
	list := f((*t)[key])
	switch {
	case len(list) == 0:
		delete(*t, key)
	case *t == nil:
		*t = table[K]{key: list}
	default:
		(*t)[key] = list
	}
}

// editLocked removes the bans with the kind and value of t that drop selects, and then adds one unless it is nil. It
// returns how many it has removed.
func (x *index) editLocked(t target, drop func(*ban) bool, add *ban) (removed int) {
	tally := func(b *ban, n int) {
		x.count += n
		if b.automatic() {
			x.automatic += n
		}
	}
	f := func(list []*ban) []*ban {
		list = slices.DeleteFunc(list, func(b *ban) bool {
			gone := drop(b)
			if gone {
				removed++
				b.memory.Close()
				tally(b, -1)
			}
			return gone
		})
		if add != nil {
			list = append(list, add)
			tally(add, 1)
		}
		return list
	}
	switch t.kind {
	case byClientID:
		x.clients.edit(t.value, f)
	case byUsername:
		x.users.edit(t.value, f)
	case byCertificate:
		x.certs.edit(t.value, f)
	case byNetwork:
		if p, err := netip.ParsePrefix(t.value); err == nil {
			before := len(x.networks)
			x.networks.edit(p, f)
			x.countLength(p, len(x.networks)-before)
		}
	}
	return removed
}

func (x *index) lengthsOf(a netip.Addr) *[]length {
	if a.Is4() {
		return &x.lengths4
	}
	return &x.lengths6
}

func (x *index) countLength(p netip.Prefix, n int) {
	list := x.lengthsOf(p.Addr())
	i := slices.IndexFunc(*list, func(l length) bool { return l.bits == p.Bits() })
	if i < 0 {
		i, *list = len(*list), append(*list, length{bits: p.Bits()})
	}
	(*list)[i].networks += n
	if (*list)[i].networks == 0 {
		*list = slices.Delete(*list, i, i+1)
	}
}

// same reports whether two bans are the same record, or automatic bans of the same client.
func (b *ban) same(o *ban) bool {
	return b.target == o.target && b.automatic() == o.automatic() && b.user == o.user && (b.automatic() || b.until == o.until)
}

// add adds a ban, or replaces the same one.
func (x *index) add(b *ban) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.editLocked(b.target, b.same, b)
}

// remove removes the bans with the kind and value of t that drop selects, and returns their number.
func (x *index) remove(t target, drop func(*ban) bool) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.editLocked(t, drop, nil)
}

// size returns the number of all bans and of the automatic ones, including expired ones that are not removed yet.
func (x *index) size() (all, automatic int) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.count, x.automatic
}

// all returns the bans in no particular order.
func (x *index) all() []*ban {
	x.mu.RLock()
	defer x.mu.RUnlock()
	all := make([]*ban, 0, x.count)
	for _, t := range []table[string]{x.clients, x.users, x.certs} {
		for _, list := range t {
			all = append(all, list...)
		}
	}
	for _, list := range x.networks {
		all = append(all, list...)
	}
	return all
}

// match returns an active ban of a client, or nil.
func (x *index) match(c *hook.Client) *ban {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if b := firstMatch(x.clients[c.Key.ClientID], c); b != nil {
		return b
	}
	if b := firstMatch(x.users[c.Username], c); b != nil {
		return b
	}
	if a := c.Peer.Addr().Unmap(); a.IsValid() {
		for _, l := range *x.lengthsOf(a) {
			p, _ := a.Prefix(l.bits) // the length is valid for the family
			if b := firstMatch(x.networks[p], c); b != nil {
				return b
			}
		}
	}
	if len(x.certs) > 0 {
		return firstMatch(x.certs[c.Fingerprint()], c)
	}
	return nil
}

// firstMatch returns the first ban that applies. One for flapping only stops connections: it cancels no will or delayed message.
func firstMatch(list []*ban, c *hook.Client) *ban {
	for _, b := range list {
		if (!b.scoped || b.mountpoint == c.Key.Mountpoint) && (!b.automatic() || b.user == c.Username && !c.Ended()) && b.active(time.Now()) {
			return b
		}
	}
	return nil
}
