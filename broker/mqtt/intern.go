package mqtt

import (
	"hash/maphash"
	"maps"
	"runtime"
	"strings"
	"sync"
	"unsafe"
	"weak"
)

// identities has the only copy of each identity that a Principal refers to.
var identities = internTable{seed: maphash.MakeSeed(), byHash: map[uint64]*interned{}}

// internTable does what package unique does, but several identities can share a weak pointer and a cleanup. With one
// of each for every user, a start with many sessions takes twice as long. Safe for concurrent use.
type internTable struct {
	seed maphash.Seed

	mu      sync.RWMutex // a leaf
	byHash  map[uint64]*interned
	most    int           // largest length of byHash since it was made
	loaders int           // see LoadPrincipals
	spare   identityBlock // the unused part of the newest shared block
}

// identityBlock has identities that are freed together, and an entry of the table for each.
type identityBlock struct {
	values  []Identity
	entries []interned
}

// interned refers to an identity without keeping it in memory.
type interned struct {
	first weak.Pointer[Identity] // of its block
	index int                    // in the block
	hash  uint64
	next  *interned // with the same hash
}

// A shared block has blockIdentities identities, whose strings have at most maxBlockText bytes for each.
const (
	blockIdentities = 128
	maxBlockText    = 256
)

// LoadPrincipals makes new principals cheaper until done is called, once. They are then freed only in groups, so it is for
// a limited number that mostly stay in use, such as those of stored sessions. Safe for concurrent use.
func LoadPrincipals() (done func()) {
	identities.addLoaders(1)
	return func() { identities.addLoaders(-1) }
}

func (t *internTable) addLoaders(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loaders, t.spare = t.loaders+n, identityBlock{}
}

// intern returns the table's copy of an identity with that hash.
func (t *internTable) intern(id *Identity, hash uint64) *Identity {
	t.mu.RLock()
	found := t.byHash[hash].find(id)
	t.mu.RUnlock()
	if found != nil {
		return found
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	others := t.byHash[hash]
	if found := others.find(id); found != nil {
		return found
	}
	value, e := t.allocate(len(id.Mountpoint) + len(id.Source) + len(id.Name))
	*value = Identity{strings.Clone(id.Mountpoint), strings.Clone(id.Source), strings.Clone(id.Name), id.Generation}
	e.hash, e.next, t.byHash[hash] = hash, others, e
	t.most = max(t.most, len(t.byHash))
	return value
}

// find returns the copy of an identity in the list that begins with e, or nil.
func (e *interned) find(id *Identity) *Identity {
	for ; e != nil; e = e.next {
		if first := e.first.Value(); first != nil {
			if value := &unsafe.Slice(first, e.index+1)[e.index]; *value == *id {
				return value
			}
		}
	}
	return nil
}

// allocate returns the place for an identity whose strings have so many bytes. Called with the lock held.
func (t *internTable) allocate(text int) (*Identity, *interned) {
	if t.loaders == 0 || text > maxBlockText {
		b := t.newBlock(1)
		return &b.values[0], &b.entries[0]
	}
	if len(t.spare.values) == 0 {
		t.spare = t.newBlock(blockIdentities)
	}
	b := t.spare
	t.spare = identityBlock{b.values[1:], b.entries[1:]}
	return &b.values[0], &b.entries[0]
}

func (t *internTable) newBlock(n int) identityBlock {
	b := identityBlock{make([]Identity, n), make([]interned, n)}
	first := weak.Make(&b.values[0])
	for i := range b.entries {
		b.entries[i] = interned{first: first, index: i}
	}
	runtime.AddCleanup(&b.values[0], t.forget, b.entries)
	return b
}

// forget removes the entries of a block that was freed. Some may never have been used.
func (t *internTable) forget(entries []interned) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range entries {
		e := &entries[i]
		if rest := t.byHash[e.hash].without(e); rest != nil {
			t.byHash[e.hash] = rest
		} else {
			delete(t.byHash, e.hash)
		}
	}
	if n := len(t.byHash); 8*(n+1) < t.most { // Go's maps never shrink
		smaller := make(map[uint64]*interned, n)
		maps.Copy(smaller, t.byHash)
		t.byHash, t.most = smaller, n
	}
}

// without removes an entry from the list that begins with e, and returns the list.
func (e *interned) without(gone *interned) *interned {
	switch e {
	case nil:
	case gone:
		return e.next
	default:
		e.next = e.next.without(gone)
	}
	return e
}
