package subtrie

import (
	"math/bits"
	"sync/atomic"
	"unsafe"
)

const (
	tableBits  = 5
	tableFan   = 1 << tableBits
	tableDepth = 13 // levels until the 64 bits of a hash are used
)

// table has the children of a node, indexed by the hash of their key. It is one level of a hash
// array mapped trie.
//
// The set of slots never changes, nor whether a slot refers to a node or to a table. Each slot can
// be changed with one store. A table for other slots replaces this one. After tableDepth levels the
// hash is used up: bitmap is then 0, and the slots are a list of nodes with equal hashes.
//
// Only the first table of a node may have a single node. Otherwise this node is in the table above.
//
// The slots follow the two fields directly in memory (block.go), so that one memory access usually
// reads both.
type table[S comparable] struct {
	bitmap uint32 // bit i: there is a slot for the hash bits i of this level
	deeper uint32 // bits of slots that refer to a table; in a list the number of slots
}

// slot refers to a node or to a table, and is never nil. It is a single pointer to save memory. The
// field deeper of its table tells the type.
type slot[S comparable] struct{ to unsafe.Pointer }

func (s *slot[S]) node() *node[S]        { return (*node[S])(atomic.LoadPointer(&s.to)) }
func (s *slot[S]) setNode(n *node[S])    { atomic.StorePointer(&s.to, unsafe.Pointer(n)) }
func (s *slot[S]) table() *table[S]      { return (*table[S])(atomic.LoadPointer(&s.to)) }
func (s *slot[S]) setTable(to *table[S]) { atomic.StorePointer(&s.to, unsafe.Pointer(to)) }

// find returns the slot of the node whose first level, or whole label, is key, or nil. Safe for
// readers.
func (t *table[S]) find(hash uint64, key string, whole bool) *slot[S] {
	for t != nil && t.bitmap != 0 {
		bit := uint32(1) << (hash % tableFan)
		if t.bitmap&bit == 0 {
			return nil
		}
		s := t.slot(bits.OnesCount32(t.bitmap & (bit - 1)))
		if t.deeper&bit == 0 {
			if s.node().is(key, whole) {
				return s
			}
			return nil
		}
		t = s.table()
		hash >>= tableBits
	}
	if t == nil {
		return nil
	}
	list := t.slots()
	for i := range list {
		if list[i].node().is(key, whole) {
			return &list[i]
		}
	}
	return nil
}

// findAll does several searches, alternately. The caller must compare the labels of the nodes found,
// because only their hashes are similar. Safe for readers.
func findAll[S comparable](list []search[S]) {
	for left, depth := len(list), 0; left > 0; depth++ {
		if depth >= cachedLevels {
			preloadTables(list, depth)
		}
		for i := range list {
			s := &list[i]
			t := s.kids
			if t == nil {
				continue
			}
			bit := bitOf(s.hash, depth)
			at := bits.OnesCount32(t.bitmap & (bit - 1))
			if t.deeper&bit != 0 {
				s.kids = t.slot(at).table()
				continue
			}
			s.kids = nil
			left--
			if t.bitmap&bit != 0 {
				s.found = t.slot(at).node()
			} else if t.bitmap == 0 { // a list
				if to := t.find(0, s.level, false); to != nil {
					s.found = to.node()
				}
			}
		}
	}
}

// cachedLevels is the number of levels of tables that are small enough to stay in the processor's cache.
const cachedLevels = 2

// preloadTables is like preload, for the tables and slots that the next round of findAll reads.
//
//go:noinline
func preloadTables[S comparable](list []search[S], depth int) (sum uintptr) {
	for i := range list {
		if t := list[i].kids; t != nil {
			before := bits.OnesCount32(t.bitmap & (bitOf(list[i].hash, depth) - 1))
			sum += uintptr(atomic.LoadPointer(&t.slot(max(0, min(before, bits.OnesCount32(t.bitmap)-1))).to))
		}
	}
	return sum
}

// each calls f for the target of each slot, with nil for the other argument. Safe for readers.
func (t *table[S]) each(f func(*node[S], *table[S])) {
	list, rest := t.slots(), t.bitmap
	for i := range list {
		if rest&-rest&t.deeper != 0 {
			f(nil, list[i].table())
		} else {
			f(list[i].node(), nil)
		}
		rest &= rest - 1
	}
}

// only returns the node of a table with one node and nothing else, otherwise nil.
func (t *table[S]) only() *node[S] {
	if t.len() != 1 || t.deeper != 0 {
		return nil
	}
	return t.slot(0).node()
}

// bytes returns the size of t without the targets of its slots.
func (t *table[S]) bytes() int64 {
	return int64(unsafe.Sizeof(*t)) + int64(t.len())*int64(unsafe.Sizeof(slot[S]{}))
}

// tables changes tables. Owned by the writer. It copies slots without atomic operations, because
// only the writer changes the old ones and readers do not see the new ones yet.
type tables[S comparable] struct {
	mem  *int64                // bytes in use
	hash func(*node[S]) uint64 // returns the hash of a node's key
}

// add adds n, whose key must not be present.
func (ts tables[S]) add(root *atomic.Pointer[table[S]], n *node[S]) {
	t, hash := root.Load(), ts.hash(n)
	if t == nil {
		root.Store(ts.single(bitOf(hash, 0), n))
		return
	}
	var at *slot[S] // slot that refers to t, nil = root
	for depth := 0; ; depth++ {
		bit := bitOf(hash, depth)
		i := bits.OnesCount32(t.bitmap & (bit - 1))
		if t.deeper&bit != 0 {
			at = t.slot(i)
			t = at.table()
			continue
		}
		if t.bitmap&bit == 0 { // also in a list
			t = ts.grown(t, bit, i, n)
		} else {
			old := t.slot(i).node()
			t = t.swapped(bit, i, slot[S]{unsafe.Pointer(ts.pair(ts.hash(old), old, hash, n, depth+1))})
		}
		if at == nil {
			root.Store(t)
		} else {
			at.setTable(t)
		}
		return
	}
}

// bitOf returns the bit for a hash in the bitmap of a table at that depth. Below tableDepth the hash
// is used up and the table is a list: bitOf returns 0.
func bitOf(hash uint64, depth int) uint32 {
	if depth >= tableDepth {
		return 0
	}
	return 1 << (hash >> (depth * tableBits) % tableFan)
}

// pair returns a table with two nodes for a depth.
func (ts tables[S]) pair(ah uint64, a *node[S], bh uint64, b *node[S], depth int) *table[S] {
	ab, bb := bitOf(ah, depth), bitOf(bh, depth)
	if ab == bb && ab != 0 {
		t := newTable[S](ab, ab, 1)
		t.slot(0).to = unsafe.Pointer(ts.pair(ah, a, bh, b, depth+1))
		*ts.mem += t.bytes()
		return t
	}
	if ab > bb {
		a, b = b, a
	}
	t := newTable[S](ab|bb, 0, 2)
	t.slot(0).to, t.slot(1).to = unsafe.Pointer(a), unsafe.Pointer(b)
	*ts.mem += t.bytes()
	return t
}

// single returns a table with one node.
func (ts tables[S]) single(bit uint32, n *node[S]) *table[S] {
	t := newTable[S](bit, 0, 1)
	t.slot(0).to = unsafe.Pointer(n)
	*ts.mem += t.bytes()
	return t
}

// grown returns t with an additional slot i for n.
func (ts tables[S]) grown(t *table[S], bit uint32, i int, n *node[S]) *table[S] {
	old := t.slots()
	nt := newTable[S](t.bitmap|bit, t.deeper, len(old)+1)
	slots := nt.slots()
	copy(slots, old[:i])
	copy(slots[i+1:], old[i:])
	slots[i].to = unsafe.Pointer(n)
	*ts.mem += nt.bytes() - t.bytes()
	return nt
}

// shrunk returns t without slot i.
func (ts tables[S]) shrunk(t *table[S], bit uint32, i int) *table[S] {
	old := t.slots()
	nt := newTable[S](t.bitmap&^bit, t.deeper, len(old)-1)
	slots := nt.slots()
	copy(slots, old[:i])
	copy(slots[i:], old[i+1:])
	*ts.mem += nt.bytes() - t.bytes()
	return nt
}

// swapped returns t with s in slot i. s refers to a table if the old slot refers to a node, and the
// other way round.
func (t *table[S]) swapped(bit uint32, i int, s slot[S]) *table[S] {
	nt := newTable[S](t.bitmap, t.deeper^bit, t.len())
	copy(nt.slots(), t.slots())
	*nt.slot(i) = s
	return nt
}

// del removes n, which must be present.
func (ts tables[S]) del(root *atomic.Pointer[table[S]], n *node[S]) {
	t := root.Load()
	nt, left := ts.without(t, ts.hash(n), 0, n)
	if left != nil {
		nt = ts.single(bitOf(ts.hash(left), 0), left)
	}
	if nt != t {
		root.Store(nt)
	}
}

// without removes n from t. It returns the remaining table (t itself if a table below has changed),
// a single node, or nothing.
func (ts tables[S]) without(t *table[S], hash uint64, depth int, n *node[S]) (*table[S], *node[S]) {
	i, bit := 0, uint32(0)
	if t.bitmap == 0 {
		for t.slot(i).node() != n {
			i++
		}
	} else {
		bit = bitOf(hash, depth)
		i = bits.OnesCount32(t.bitmap & (bit - 1))
	}
	if t.deeper&bit != 0 {
		sub := t.slot(i).table()
		ns, left := ts.without(sub, hash, depth+1, n)
		switch {
		case left == nil && ns != sub:
			t.slot(i).setTable(ns)
		case left != nil && t.len() == 1:
			*ts.mem -= t.bytes()
			return nil, left
		case left != nil:
			return t.swapped(bit, i, slot[S]{unsafe.Pointer(left)}), nil
		}
		return t, nil
	}
	if t.len() == 1 {
		*ts.mem -= t.bytes()
		return nil, nil
	}
	if t.len() == 2 && (t.deeper == 0 || t.bitmap == 0) {
		*ts.mem -= t.bytes()
		return nil, t.slot(1 - i).node()
	}
	return ts.shrunk(t, bit, i), nil
}
