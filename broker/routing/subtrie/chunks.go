package subtrie

import "unsafe"

const (
	chunkLen  = 32 // entries in a leaf before it is split
	chunkFan  = 8  // children of a branch
	chunkBits = 3  // hash bits that choose one
)

// chunks is a set of entries, as a tree that is indexed by hash and whose leaves are short arrays.
// Immutable: putEntry and removeEntry return a new root, which shares the unchanged parts. nil is the empty
// set. They are no methods, because Members exposes this type (see Handle).
type chunks[E any] struct {
	n    int                   // entries in this subtree
	leaf []E                   // entries of a leaf, 1 to chunkLen; more if all hash bits are equal
	kids *[chunkFan]*chunks[E] // children of a branch
}

// change describes an entry for putEntry and removeEntry.
type change[E any] struct {
	hash uint64
	same func(*E) bool   // reports whether an entry has the same key
	of   func(*E) uint64 // returns the hash of any entry
	mem  *int64          // bytes in use
}

func (c *chunks[E]) len() int {
	if c == nil {
		return 0
	}
	return c.n
}

// at returns entry i in the order of appendTo.
func (c *chunks[E]) at(i int) E {
	for c.kids != nil {
		for _, k := range c.kids {
			if i < k.len() {
				c = k
				break
			}
			i -= k.len()
		}
	}
	return c.leaf[i]
}

// find returns the entry with the given hash that same accepts, or nil.
func (c *chunks[E]) find(hash uint64, same func(*E) bool) *E {
	for c != nil && c.kids != nil {
		c = c.kids[hash%chunkFan]
		hash >>= chunkBits
	}
	if c == nil {
		return nil
	}
	for i := range c.leaf {
		if same(&c.leaf[i]) {
			return &c.leaf[i]
		}
	}
	return nil
}

// each calls f for each leaf until it returns false. The depth of the recursion
// is bounded by the bits of a hash.
func (c *chunks[E]) each(f func([]E) bool) bool {
	if c == nil {
		return true
	}
	if c.kids == nil {
		return f(c.leaf)
	}
	for _, k := range c.kids {
		if !k.each(f) {
			return false
		}
	}
	return true
}

// appendTo appends all entries to dst.
func (c *chunks[E]) appendTo(dst []E) []E {
	if c.kids == nil {
		return append(dst, c.leaf...)
	}
	for _, k := range c.kids {
		if k != nil {
			dst = k.appendTo(dst)
		}
	}
	return dst
}

// putEntry adds e or replaces the entry that x.same accepts.
func putEntry[E any](c *chunks[E], e E, x change[E]) *chunks[E] { return putAt(c, e, x, 0) }

func putAt[E any](c *chunks[E], e E, x change[E], shift uint) *chunks[E] {
	if c == nil {
		return newLeaf([]E{e}, x.mem)
	}
	if c.kids != nil {
		i := x.hash >> shift % chunkFan
		return withKid(c, i, putAt(c.kids[i], e, x, shift+chunkBits), x.mem)
	}
	for i := range c.leaf {
		if x.same(&c.leaf[i]) {
			leaf := append(make([]E, 0, c.n), c.leaf...)
			leaf[i] = e
			c.drop(x.mem)
			return newLeaf(leaf, x.mem)
		}
	}
	if c.n < chunkLen || shift >= 64 {
		leaf := append(make([]E, 0, c.n+1), c.leaf...)
		c.drop(x.mem)
		return newLeaf(append(leaf, e), x.mem)
	}
	b := splitLeaf(c, x, shift)
	i := x.hash >> shift % chunkFan
	b.kids[i] = putAt(b.kids[i], e, x, shift+chunkBits)
	b.n++
	return b
}

// splitLeaf splits a leaf into a branch, which is not visible to readers yet.
func splitLeaf[E any](c *chunks[E], x change[E], shift uint) *chunks[E] {
	var parts [chunkFan][]E
	for i := range c.leaf {
		p := &parts[x.of(&c.leaf[i])>>shift%chunkFan]
		*p = append(*p, c.leaf[i])
	}
	b := newBranch[E](c.n)
	for i, p := range parts {
		if len(p) > 0 {
			b.kids[i] = newLeaf(append(make([]E, 0, len(p)), p...), x.mem)
		}
	}
	c.drop(x.mem)
	*x.mem += b.bytes()
	return b
}

// removeEntry removes the entry that x.same accepts.
func removeEntry[E any](c *chunks[E], x change[E]) *chunks[E] { return removeAt(c, x, 0) }

func removeAt[E any](c *chunks[E], x change[E], shift uint) *chunks[E] {
	if c == nil {
		return nil
	}
	if c.kids != nil {
		i := x.hash >> shift % chunkFan
		old := c.kids[i]
		kid := removeAt(old, x, shift+chunkBits)
		if kid == old {
			return c
		}
		return gather(withKid(c, i, kid, x.mem), x.mem)
	}
	for i := range c.leaf {
		if !x.same(&c.leaf[i]) {
			continue
		}
		c.drop(x.mem)
		if c.n == 1 {
			return nil
		}
		leaf := append(make([]E, 0, c.n-1), c.leaf[:i]...)
		return newLeaf(append(leaf, c.leaf[i+1:]...), x.mem)
	}
	return c
}

// withKid returns the branch with another child i.
func withKid[E any](c *chunks[E], i uint64, kid *chunks[E], mem *int64) *chunks[E] {
	b := newBranch[E](c.n - c.kids[i].len() + kid.len())
	*b.kids = *c.kids
	b.kids[i] = kid
	c.drop(mem)
	*mem += b.bytes()
	return b
}

// gather turns a small branch into a leaf. The limit is half of chunkLen, so that a single
// subscriber does not cause a split and a gather each time.
func gather[E any](c *chunks[E], mem *int64) *chunks[E] {
	if c.n > chunkLen/2 {
		return c
	}
	leaf := c.appendTo(make([]E, 0, c.n))
	for _, k := range c.kids {
		if k != nil {
			k.drop(mem) // a leaf: k.n <= chunkLen/2 and k has been gathered
		}
	}
	c.drop(mem)
	if c.n == 0 {
		return nil
	}
	return newLeaf(leaf, mem)
}

// newBranch returns a branch without children in one allocation. The caller counts its bytes.
func newBranch[E any](n int) *chunks[E] {
	b := &struct {
		c    chunks[E]
		kids [chunkFan]*chunks[E]
	}{}
	b.c.n, b.c.kids = n, &b.kids
	return &b.c
}

func newLeaf[E any](leaf []E, mem *int64) *chunks[E] {
	c := &chunks[E]{n: len(leaf), leaf: leaf}
	*mem += c.bytes()
	return c
}

func (c *chunks[E]) drop(mem *int64) { *mem -= c.bytes() }

// bytes returns the size of c without its children.
func (c *chunks[E]) bytes() int64 {
	var e E
	n := int64(unsafe.Sizeof(*c)) + int64(len(c.leaf))*int64(unsafe.Sizeof(e))
	if c.kids != nil {
		n += int64(unsafe.Sizeof(*c.kids))
	}
	return n
}
