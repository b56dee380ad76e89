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
	names, all, longest := c.countNames(list, depth)
	// The entries of one name stay distinct. Without this check, rules that branch off one by one would be sorted again at each level.
	if names < 2 || all <= fewNames || names <= fewNames && longest > all/2 {
		return nil
	}
	projected = make([]keyed, 0, all)
	for _, e := range list {
		if e.scope&c.overlapping != 0 {
			e.key, e.scope = e.key[nameEnd(e.key, depth):], e.scope&c.overlapping
			projected = append(projected, e)
		}
	}
	projected = sortKeyed(projected)
	if names <= fewNames && len(projected) > all/2 {
		return nil
	}
	if len(projected) > c.budget {
		c.budget = 0 // further attempts would only cost time
		return nil
	}
	c.budget, c.projected = c.budget-len(projected), c.projected+len(projected)
	return projected
}

// countNames examines the entries that a projection would have. It returns the number of their names at depth, up to fewNames+1, the
// number of entries, and the length of the longest run with one name.
func (c *compiler) countNames(list []keyed, depth int) (names, all, longest int) {
	seen, last, run := make([]string, 0, fewNames+1), "", 0
	for i := range list {
		e := &list[i]
		if e.scope&c.overlapping == 0 {
			continue
		}
		if name := e.key[depth:nameEnd(e.key, depth)]; all == 0 || name != last {
			last, run = name, 0
			if len(seen) <= fewNames && !slices.Contains(seen, name) {
				seen = append(seen, name)
			}
		}
		all, run = all+1, run+1
		longest = max(longest, run)
	}
	return len(seen), all, longest
}

// nameEnd returns the end of the level of a key that has the byte at an index.
func nameEnd(key string, i int) int {
	for !endsName(key[i]) {
		i++
	}
	return i
}

// endsName reports whether a byte of a key may end a level. Mosquitto's placeholders can have a slash.
func endsName(c byte) bool {
	return c == '/' || c == tokenEnd || c == tokenSubtree || c == tokenAll || c == tokenUserText || c == tokenClientText
}
