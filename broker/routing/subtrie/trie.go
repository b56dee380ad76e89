package subtrie

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Trie holds the subscriptions of all mountpoints. S is the type of subscribers. Safe for
// concurrent use: Match and Each take no lock, changes are made one at a time.
//
// A Match that begins after a change has returned sees it. A concurrent one sees the old or the new
// state of that subscription.
type Trie[S comparable] struct {
	seed   maphash.Seed
	mounts atomic.Pointer[table[S]] // roots by mountpoint

	mu    sync.Mutex // held by the writer; guards the fields below
	mem   int64      // bytes in use
	steps []step[S]  // scratch memory of Remove
	last  *subs[S]   // the latest result of single
	// patterns counts subscriptions by mountpoint and deepPattern, without zeros.
	patterns map[string]map[string]int

	count, bytes atomic.Int64 // for Len and Bytes
	changes      atomic.Uint64
}

// New returns an empty table.
func New[S comparable]() *Trie[S] {
	return &Trie[S]{seed: maphash.MakeSeed(), patterns: map[string]map[string]int{}}
}

// Insert adds a subscription. isNew is false if it replaces the options of an existing one. The
// filter must be valid (topic.ValidateFilter) and is kept in memory.
//
// Spec: MQTT 5.0 §3.8.4 [MQTT-3.8.4-3], §4.8.2.
func (t *Trie[S]) Insert(mountpoint string, sub mqtt.Subscription, s S) (isNew bool) {
	return t.Put(mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}, OptionsOf(sub), s)
}

// Put is Insert with options that no client can request. A share without a name is a plain filter. A plain subscription with
// the flag Remote keeps neither the mountpoint nor the filter in memory, only a copy of the levels that are new.
func (t *Trie[S]) Put(mountpoint string, of mqtt.Share, o Options, s S) (isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isNew = t.put(t.place(t.root(mountpoint), of.Filter, o.Flags&Remote != 0), of, Match[S]{s, o})
	if isNew {
		t.count.Add(1)
		t.countPattern(mountpoint, of.Filter, 1)
	}
	t.bytes.Store(t.mem)
	t.changes.Add(1)
	return isNew
}

// Remove removes a subscription and reports whether it existed. share is "" for a plain one. filter
// is without "$share/{ShareName}/".
//
// Spec: MQTT 5.0 §3.10.4.
func (t *Trie[S]) Remove(mountpoint, share, filter string, s S) (had bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last != nil && t.last.one.Subscriber == s { // do not keep a removed subscriber in memory
		t.last = nil
	}
	at := t.mount(mountpoint)
	if at == nil {
		return false
	}
	subs := t.locate(at, filter)
	if subs != nil && t.take(subs, share, s) {
		had = true
		t.count.Add(-1)
		t.countPattern(mountpoint, filter, -1)
		if subs.Load() == nil {
			t.removeEmpty()
		}
	}
	clear(t.steps)
	if cap(t.steps) > keepSteps {
		t.steps = nil
	}
	t.bytes.Store(t.mem)
	t.changes.Add(1)
	return had
}

// keepSteps is the capacity up to which the scratch memory of Remove is reused.
const keepSteps = 1024

// Changes returns the number of changes. Results of Match are valid while it stays the same.
func (t *Trie[S]) Changes() uint64 { return t.changes.Load() }

// Len returns the number of subscriptions.
func (t *Trie[S]) Len() int { return int(t.count.Load()) }

// Bytes returns the approximate memory in use, without the subscribers. Data that filters share is
// counted for each of them. An empty trie has 0 bytes.
func (t *Trie[S]) Bytes() int64 { return t.bytes.Load() }

func (t *Trie[S]) hash(s string) uint64 { return maphash.String(t.seed, s) }

// kids returns the writer for the children of nodes. Their key is the first level of their label.
func (t *Trie[S]) kids() tables[S] {
	return tables[S]{&t.mem, func(n *node[S]) uint64 { return t.hash(firstLevel(n.label())) }}
}

// roots returns the writer for the roots. Their key is the mountpoint, which is the whole label.
func (t *Trie[S]) roots() tables[S] {
	return tables[S]{&t.mem, func(n *node[S]) uint64 { return t.hash(n.label()) }}
}

// mount returns the place of a mountpoint's root, or nil. Safe for readers.
func (t *Trie[S]) mount(mountpoint string) *slot[S] {
	return t.mounts.Load().find(t.hash(mountpoint), mountpoint, true)
}

// root returns a mountpoint's root, and creates it if necessary.
func (t *Trie[S]) root(mountpoint string) *node[S] {
	if at := t.mount(mountpoint); at != nil {
		return at.node()
	}
	n := t.leaf(mountpoint, true)
	t.roots().add(&t.mounts, n)
	return n
}

// Get returns the options of a subscription and whether it exists.
func (t *Trie[S]) Get(mountpoint string, of mqtt.Share, s S) (o Options, had bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.mount(mountpoint)
	if at == nil {
		return o, false
	}
	subs := t.locate(at, of.Filter)
	clear(t.steps)
	if subs == nil {
		return o, false
	}
	return t.get(subs.Load(), of.Name, s)
}

// Group returns the current members of a share group. ok is false if there are none.
func (t *Trie[S]) Group(mountpoint string, share mqtt.Share) (g Group[S], ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.mount(mountpoint)
	if at == nil {
		return g, false
	}
	subs := t.locate(at, share.Filter)
	clear(t.steps)
	if subs == nil {
		return g, false
	}
	if found := subs.Load().group(t.ofGroup(share.Name)); found != nil {
		return found.result(), true
	}
	return g, false
}
