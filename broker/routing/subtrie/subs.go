package subtrie

import (
	"hash/maphash"
	"sync/atomic"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// subs has the subscriptions of one filter. Immutable, except for the members of groups. Most
// filters have a single subscriber, which is stored in one. Several filters may share a subs.
type subs[S comparable] struct {
	one  Match[S] // valid if many is nil
	many *many[S]
}

// many has at least two plain subscriptions, or share groups.
type many[S comparable] struct {
	plain  *chunks[Match[S]]
	groups *chunks[*group[S]] // indexed by share name
}

// group is a share group of one filter. It exists until its last member leaves.
type group[S comparable] struct {
	share   *mqtt.Share
	state   GroupState
	members atomic.Pointer[chunks[Match[S]]]
}

// result returns the current state of the group.
func (g *group[S]) result() Group[S] {
	return Group[S]{g.share, Members[S]{g.members.Load()}, &g.state}
}

// ofSubscriber returns the key of the subscription of s, for chunks.put and remove.
func (t *Trie[S]) ofSubscriber(s S) change[Match[S]] {
	return change[Match[S]]{
		hash: maphash.Comparable(t.seed, s),
		same: func(m *Match[S]) bool { return m.Subscriber == s },
		of:   func(m *Match[S]) uint64 { return maphash.Comparable(t.seed, m.Subscriber) },
		mem:  &t.mem,
	}
}

// ofGroup returns the key of the group with a share name, for chunks.put and remove.
func (t *Trie[S]) ofGroup(share string) change[*group[S]] {
	return change[*group[S]]{
		hash: t.hash(share),
		same: func(g **group[S]) bool { return (*g).share.Name == share },
		of:   func(g **group[S]) uint64 { return t.hash((*g).share.Name) },
		mem:  &t.mem,
	}
}

// put adds or replaces a subscription of a filter.
func (t *Trie[S]) put(at *atomic.Pointer[subs[S]], of mqtt.Share, m Match[S]) (isNew bool) {
	old, s := at.Load(), m.Subscriber
	if of.Name != "" {
		return t.putShared(at, of, m)
	}
	if old == nil {
		t.set(at, t.single(m))
		return true
	}
	if old.many == nil {
		if old.one.Subscriber == s {
			if old.one != m {
				t.set(at, t.single(m))
			}
			return false
		}
		plain := newLeaf([]Match[S]{old.one, m}, &t.mem)
		t.set(at, &subs[S]{many: &many[S]{plain: plain}})
		return true
	}
	plain := putEntry(old.many.plain, m, t.ofSubscriber(s))
	t.set(at, &subs[S]{many: &many[S]{plain: plain, groups: old.many.groups}})
	return plain.len() > old.many.plain.len()
}

// single returns the subscriptions of a filter with one subscriber. Consecutive filters of a
// subscriber with equal options share them.
func (t *Trie[S]) single(m Match[S]) *subs[S] {
	if t.last == nil || t.last.one != m {
		t.last = &subs[S]{one: m}
	}
	return t.last
}

// putShared adds or replaces a member of a share group.
func (t *Trie[S]) putShared(at *atomic.Pointer[subs[S]], of mqtt.Share, m Match[S]) (isNew bool) {
	x := t.ofGroup(of.Name)
	if g := at.Load().group(x); g != nil {
		before := g.members.Load()
		after := putEntry(before, m, t.ofSubscriber(m.Subscriber))
		g.members.Store(after)
		return after.len() > before.len()
	}
	g := &group[S]{share: &of}
	t.mem += g.bytes()
	g.members.Store(newLeaf([]Match[S]{m}, &t.mem))
	all := many[S]{}
	switch old := at.Load(); {
	case old == nil:
	case old.many != nil:
		all = *old.many
	default:
		all.plain = newLeaf([]Match[S]{old.one}, &t.mem)
	}
	all.groups = putEntry(all.groups, g, x)
	t.set(at, &subs[S]{many: &all})
	return true
}

// get returns the subscription of s to a filter.
func (t *Trie[S]) get(of *subs[S], share string, s S) (o Options, had bool) {
	var all *chunks[Match[S]]
	switch {
	case share != "":
		g := of.group(t.ofGroup(share))
		if g == nil {
			return o, false
		}
		all = g.members.Load()
	case of == nil:
		return o, false
	case of.many == nil:
		return of.one.Options, of.one.Subscriber == s
	default:
		all = of.many.plain
	}
	x := t.ofSubscriber(s)
	if m := all.find(x.hash, x.same); m != nil {
		return m.Options, true
	}
	return o, false
}

// group returns the group with the key x, or nil.
func (s *subs[S]) group(x change[*group[S]]) *group[S] {
	if s == nil || s.many == nil {
		return nil
	}
	if g := s.many.groups.find(x.hash, x.same); g != nil {
		return *g
	}
	return nil
}

// take removes a subscription of a filter.
func (t *Trie[S]) take(at *atomic.Pointer[subs[S]], share string, s S) (had bool) {
	old := at.Load()
	if share != "" {
		return t.takeShared(at, share, s)
	}
	if old == nil {
		return false
	}
	if old.many == nil {
		if old.one.Subscriber != s {
			return false
		}
		t.set(at, nil)
		return true
	}
	plain := removeEntry(old.many.plain, t.ofSubscriber(s))
	if plain == old.many.plain {
		return false
	}
	t.storeRemaining(at, many[S]{plain: plain, groups: old.many.groups})
	return true
}

// takeShared removes a member of a share group.
func (t *Trie[S]) takeShared(at *atomic.Pointer[subs[S]], share string, s S) (had bool) {
	x := t.ofGroup(share)
	g := at.Load().group(x)
	if g == nil {
		return false
	}
	before := g.members.Load()
	after := removeEntry(before, t.ofSubscriber(s))
	if after == before {
		return false
	}
	if after != nil {
		g.members.Store(after)
		return true
	}
	t.mem -= g.bytes()
	all := *at.Load().many
	all.groups = removeEntry(all.groups, x)
	t.storeRemaining(at, all)
	return true
}

// storeRemaining stores the remaining subscriptions in the smallest form.
func (t *Trie[S]) storeRemaining(at *atomic.Pointer[subs[S]], all many[S]) {
	switch {
	case all.groups == nil && all.plain == nil:
		t.set(at, nil)
	case all.groups == nil && all.plain.len() == 1:
		all.plain.drop(&t.mem)
		t.set(at, &subs[S]{one: all.plain.at(0)})
	default:
		t.set(at, &subs[S]{many: &all})
	}
}

// set replaces the subscriptions of a filter.
func (t *Trie[S]) set(at *atomic.Pointer[subs[S]], s *subs[S]) {
	t.mem += s.bytes() - at.Load().bytes()
	at.Store(s)
}

// bytes returns the size of s without its chunks.
func (s *subs[S]) bytes() int64 {
	if s == nil {
		return 0
	}
	n := int64(unsafe.Sizeof(*s))
	if s.many != nil {
		n += int64(unsafe.Sizeof(*s.many))
	}
	return n
}

func (g *group[S]) bytes() int64 {
	return int64(unsafe.Sizeof(*g)+unsafe.Sizeof(*g.share)) + int64(len(g.share.Name)+len(g.share.Filter))
}
