package acl

import "slices"

// A wildcard in a filter matches every name that rules have at its level, so Trie.Overlapping would have to search the subtree of each
// name. A node with many names therefore has a projection: one more subtree, with the same entries but without that level.
//
// Projections nest, and all combinations of levels would take exponential space. So they have a budget, which is enough for two
// levels with arbitrary names, and for more where rules repeat. Beyond it, a lookup searches the subtrees.
const (
	fewNames          = 8 // at one level; they are searched unless their subtrees repeat
	projectedPerEntry = 3

	projectedBytes = 112 // two nodes and a variant, with the allocator's rounding; the key is shared
	// MaxProjectionBytes is the most memory that CompileOverlapping adds for an entry of its kinds.
	MaxProjectionBytes = projectedPerEntry * projectedBytes
)

// projection returns the sorted entries of the projection of a node whose label is key[from:depth], or nil if it gets none.
func (c *compiler) projection(list []keyed, from, depth int) (projected []keyed) {
	if c.budget == 0 || len(list) <= fewNames {
		return nil
	}
	if from > 0 && !slices.ContainsFunc([]byte(list[0].key[from:depth]), endsName) { // its parent is at the same level
		return nil
	}
	names := map[string]bool{}
	for _, e := range list {
		if e.scope&c.overlapping == 0 {
			continue
		}
		end := depth
		for !endsName(e.key[end]) {
			end++
		}
		if len(names) <= fewNames {
			names[e.key[depth:end]] = true
		}
		e.key, e.scope = e.key[end:], e.scope&c.overlapping
		projected = append(projected, e)
	}
	all := len(projected)
	if len(names) < 2 || all <= fewNames {
		return nil
	}
	projected = sortKeyed(projected)
	if len(names) <= fewNames && len(projected) > all/2 {
		return nil
	}
	if len(projected) > c.budget {
		c.budget = 0 // further attempts would only cost time
		return nil
	}
	c.budget, c.projected = c.budget-len(projected), c.projected+len(projected)
	return projected
}

// endsName reports whether a byte of a key may end a level. Mosquitto's placeholders can have a slash.
func endsName(c byte) bool {
	return c == '/' || c == tokenEnd || c == tokenSubtree || c == tokenAll || c == tokenUserText || c == tokenClientText
}
