package subtrie

import (
	"math/bits"
	"strings"
)

// PrefetchWidth is the number of filters that Prefetch handles at once.
const PrefetchWidth = 4

// Prefetch loads the nodes for up to PrefetchWidth filters that are about to be added into the
// processor's cache. It visits them alternately, so that their memory accesses overlap. It changes
// nothing. Safe for concurrent use.
func (t *Trie[S]) Prefetch(mountpoint string, filters []string) {
	at := t.mount(mountpoint)
	if at == nil {
		return
	}
	var ways [PrefetchWidth]prefetcher[S]
	for i, f := range filters[:min(PrefetchWidth, len(filters))] {
		ways[i] = prefetcher[S]{node: at.node(), rest: f}
	}
	for open := true; open; {
		for i := range ways {
			ways[i].enter(t)
		}
		for deeper := true; deeper; {
			deeper = false
			for i := range ways {
				deeper = ways[i].step() || deeper
			}
		}
		open = false
		for i := range ways {
			open = ways[i].pass() || open
		}
	}
}

// prefetcher follows the path to one filter.
type prefetcher[S comparable] struct {
	node *node[S]  // the current node, nil = none
	rest string    // the rest of the filter after n
	kids *table[S] // table in which the next node is searched
	hash uint64    // unused bits of the hash of the next node's first level
}

// enter begins the search for the next node.
func (p *prefetcher[S]) enter(t *Trie[S]) {
	if p.node == nil {
		return
	}
	b := p.node.branch.Load()
	p.node = nil
	if b == nil {
		return
	}
	first := firstLevel(p.rest)
	if first == "+" {
		p.node = b.plus.node()
		return
	}
	p.kids, p.hash = b.kids.Load(), t.hash(first)
}

// step visits one table and reports whether there is another one below.
func (p *prefetcher[S]) step() (deeper bool) {
	t := p.kids
	if t == nil {
		return false
	}
	p.kids = nil
	bit := uint32(1) << (p.hash % tableFan)
	p.hash >>= tableBits
	if t.bitmap&bit == 0 { // also in a list, which practically never exists
		return false
	}
	s := t.slot(bits.OnesCount32(t.bitmap & (bit - 1)))
	if t.deeper&bit != 0 {
		p.kids = s.table()
		return true
	}
	p.node = s.node()
	return false
}

// pass removes the label of the current node from the filter. It returns false at the end of the path.
func (p *prefetcher[S]) pass() bool {
	if p.node == nil {
		return false
	}
	rest, ok := strings.CutPrefix(p.rest, p.node.label())
	if !ok || rest == "" || rest[0] != '/' {
		p.node = nil
		return false
	}
	p.rest = rest[1:]
	return true
}
