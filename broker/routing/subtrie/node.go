package subtrie

import (
	"strings"
	"sync/atomic"
	"unsafe"
)

// node is a part of the filters: one or more levels after those of its parent. Its label never
// changes. It has 32 bytes, unless it is an extendedNode.
//
//	text    the label (label.go): levels joined by "/"; "+" is a wildcard, and "#" too
//	        if it is the last of several levels
//	branch  the children, nil for most nodes
//	subs    the subscriptions of this filter
//
// A node whose label ends in "#" has no branch. The root of a mountpoint has the mountpoint as
// label, and no subs. Every other node without subs has at least two children, unless joining it
// with its only child would give too long a label (mergeLen).
//
// The long label of a node with subs may share the memory of its filter. Other nodes own theirs, or each
// would keep a removed filter in memory.
type node[S comparable] struct {
	content[S]
	text text
}

// content is a node without its label.
type content[S comparable] struct {
	branch atomic.Pointer[branch[S]]
	subs   atomic.Pointer[subs[S]]
}

// branch has the children of a node. It is empty only during a change. A node with a new label
// keeps its branch.
//
//	kids  nodes whose label begins with an ordinary level
//	plus  the node whose label begins with "+"
//	hash  the subscriptions of the node's filter followed by "/#"
type branch[S comparable] struct {
	kids atomic.Pointer[table[S]]
	plus slot[S]
	hash atomic.Pointer[subs[S]]
}

// branchBytes is the size of a branch.
const branchBytes = 24

func (b *branch[S]) empty() bool {
	return b.kids.Load() == nil && b.plus.node() == nil && b.hash.Load() == nil
}

// mergeLen is the maximum length of a label that is made by joining two, in bytes. It limits the
// copying.
const mergeLen = 256

// is reports whether the label, or its first level unless whole is set, equals key.
func (n *node[S]) is(key string, whole bool) bool {
	label := n.label()
	return len(label) >= len(key) && label[:len(key)] == key &&
		(len(label) == len(key) || !whole && label[len(key)] == '/')
}

func firstLevel(s string) string {
	if i := strings.IndexByte(s, '/'); i >= 0 {
		return s[:i]
	}
	return s
}

// common returns the length of the common prefix of a and b in whole levels. Their first levels are
// equal.
func common(a, b string) int {
	end := 0
	for i := 0; ; i++ {
		aEnds, bEnds := i == len(a) || a[i] == '/', i == len(b) || b[i] == '/'
		if aEnds != bEnds {
			return end
		}
		if aEnds {
			end = i
		}
		if i == len(a) || i == len(b) || a[i] != b[i] {
			return end
		}
	}
}

// bytes returns the size of n with its label.
func (n *node[S]) bytes() int64 {
	size := int64(unsafe.Sizeof(*n))
	if len(n.label()) > shortLen {
		size += int64(len(n.label()))
	}
	return size
}

// leaf is newNode, and counts the memory.
func (t *Trie[S]) leaf(label string, copies bool) *node[S] {
	n := newNode[S](label, copies)
	t.mem += n.bytes()
	return n
}

// below returns the branch of n, and creates it if necessary.
func (t *Trie[S]) below(n *node[S]) *branch[S] {
	b := n.branch.Load()
	if b == nil {
		b = new(branch[S])
		t.mem += branchBytes
		n.branch.Store(b)
	}
	return b
}

// attach makes c a child of n.
func (t *Trie[S]) attach(n, c *node[S]) {
	b := t.below(n)
	if firstLevel(c.label()) == "+" {
		b.plus.setNode(c)
		return
	}
	t.kids().add(&b.kids, c)
}

// child returns the slot of the child whose label begins with the level first, or nil. hash is the
// hash of first.
func (n *node[S]) child(first string, hash uint64) *slot[S] {
	b := n.branch.Load()
	if b == nil {
		return nil
	}
	if first == "+" {
		if b.plus.node() == nil {
			return nil
		}
		return &b.plus
	}
	return b.kids.Load().find(hash, first, false)
}

// place returns the subscriptions of a filter below n, and creates the nodes for them. With copies, these do not refer to the filter.
func (t *Trie[S]) place(n *node[S], filter string, copies bool) *atomic.Pointer[subs[S]] {
	for filter != "#" {
		first := firstLevel(filter)
		at := n.child(first, t.hash(first))
		if at == nil {
			c := t.leaf(filter, copies)
			t.attach(n, c)
			return &c.subs
		}
		c := at.node()
		k := common(c.label(), filter)
		if k < len(c.label()) {
			c = t.split(c, k)
			at.setNode(c)
		}
		if k == len(filter) {
			return &c.subs
		}
		n, filter = c, filter[k+1:]
	}
	return &t.below(n).hash
}

// split returns two nodes in place of c: one with the first k bytes of its label, and one below it
// with the rest. c does not change.
func (t *Trie[S]) split(c *node[S], k int) *node[S] {
	t.mem -= c.bytes()
	label := c.label()
	head, tail := label[:k], label[k+1:]
	top := t.leaf(head, true)
	if tail == "#" {
		t.below(top).hash.Store(c.subs.Load())
		return top
	}
	t.attach(top, t.relabel(c, tail, c.inline() || c.subs.Load() == nil))
	return top
}

// relabel returns a node with the content of c and another label.
func (t *Trie[S]) relabel(c *node[S], label string, copies bool) *node[S] {
	n := t.leaf(label, copies)
	n.branch.Store(c.branch.Load())
	n.subs.Store(c.subs.Load())
	return n
}

// step is a node on the path to a filter, with the slot that refers to it.
type step[S comparable] struct {
	at   *slot[S]
	node *node[S]
}

// locate returns the subscriptions of a filter below the root, or nil, and stores the path in
// t.steps.
func (t *Trie[S]) locate(root *slot[S], filter string) *atomic.Pointer[subs[S]] {
	n := root.node()
	t.steps = append(t.steps[:0], step[S]{root, n})
	for filter != "#" {
		first := firstLevel(filter)
		at := n.child(first, t.hash(first))
		if at == nil {
			return nil
		}
		n = at.node()
		end := len(n.label())
		if !strings.HasPrefix(filter, n.label()) {
			return nil
		}
		t.steps = append(t.steps, step[S]{at, n})
		if len(filter) == end {
			return &n.subs
		}
		if filter[end] != '/' {
			return nil
		}
		filter = filter[end+1:]
	}
	if b := n.branch.Load(); b != nil {
		return &b.hash
	}
	return nil
}

// removeEmpty removes the empty nodes at the end of t.steps, and merges a node with its only child.
func (t *Trie[S]) removeEmpty() {
	for i := len(t.steps) - 1; i >= 0; i-- {
		n := t.steps[i].node
		b := n.branch.Load()
		if b != nil && b.empty() {
			n.branch.Store(nil)
			t.mem -= branchBytes
		}
		if n.subs.Load() != nil {
			return
		}
		empty, label, only := n.onlyChild()
		switch {
		case empty && i == 0:
			t.roots().del(&t.mounts, n)
			t.mem -= n.bytes()
		case empty:
			t.detach(t.steps[i-1].node, n)
		case i == 0:
			return
		case only == nil || len(n.label())+1+len(label) > mergeLen:
			if i == len(t.steps)-1 && !n.inline() {
				t.mem -= n.bytes()
				t.steps[i].at.setNode(t.relabel(n, n.label(), true))
			}
			if only == nil { // otherwise its parent may merge with it
				return
			}
		default:
			t.mem -= n.bytes()
			if label != "#" {
				t.mem -= only.bytes()
			}
			t.mem -= branchBytes
			if kids := b.kids.Load(); kids != nil {
				t.mem -= kids.bytes()
			}
			t.steps[i].at.setNode(t.relabel(only, n.label()+"/"+label, false))
			return
		}
	}
}

// onlyChild reports whether n has no children, or returns the only one with its label. For "#" it
// returns a temporary node.
func (n *node[S]) onlyChild() (empty bool, label string, only *node[S]) {
	b := n.branch.Load()
	if b == nil {
		return true, "", nil
	}
	kids, plus, hash := b.kids.Load(), b.plus.node(), b.hash.Load()
	switch {
	case plus == nil && hash == nil:
		only = kids.only()
	case kids == nil && hash == nil:
		only = plus
	case kids == nil && plus == nil:
		only = &node[S]{}
		only.subs.Store(hash)
		return false, "#", only
	}
	if only == nil {
		return false, "", nil
	}
	return false, only.label(), only
}

// detach removes the empty child c from n.
func (t *Trie[S]) detach(n, c *node[S]) {
	t.mem -= c.bytes()
	b := n.branch.Load()
	if b.plus.node() == c {
		b.plus.setNode(nil)
		return
	}
	t.kids().del(&b.kids, c)
}
