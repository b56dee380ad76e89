package acl

import (
	"math"
	"sort"
	"strings"
)

// Trie is a compiled set of entries: a radix tree of their filters. The zero value is empty. Immutable.
type Trie struct {
	nodes    []node // the root is the first
	variants []variant
}

type node struct {
	label string // the next bytes of all keys in the subtree
	scope scope  // the union in the subtree
	rank  int32  // the lowest in the subtree
	// from and to delimit the children, which are ordered by first, or the variants of a leaf. A leaf without variants
	// matches with its own scope and rank.
	from, to int32
	first    byte  // of label
	tokens   uint8 // the number of children that begin with a token
	leaf     bool
	// projected is set if the node at to is its projection, see projection.go.
	projected bool
}

// variant is one of the entries with the same key. Those with the same scope are a run, in which rank and below increase.
type variant struct {
	scope       scope
	rank, below int32
	run         int32 // its length, in the first one
}

// Results of a lookup besides the Rank of an entry. The result of several lookups is their minimum.
const (
	NoMatch   = math.MaxInt32
	Exhausted = -1 // Query.MaxSteps was exceeded; the caller must refuse the request
)

// Query is the state of one decision, which may take several lookups. Not safe for concurrent use.
type Query struct {
	ID   *Identity // required if entries have placeholders
	Size int       // of the payload, in bytes
	// Steps counts the work of all lookups: one for each node, and for each 16 bytes that are compared.
	Steps int
	// MaxSteps ends a lookup with Exhausted. 0 = no limit.
	MaxSteps int

	scope scope
	best  int32
}

const bytesPerStep = 16

// Covering returns the lowest rank of the entries of a kind that match a topic name, or all topics of a filter. Its steps
// depend on the length of topic and the number of shapes (see Shape), not on the number of entries. It does not allocate.
func (t *Trie) Covering(q *Query, kind Kinds, topic string) int32 {
	if len(t.nodes) == 0 {
		return NoMatch
	}
	q.scope, q.best = kind.in(Classify(topic)), NoMatch
	t.cover(q, &t.nodes[0], topic)
	return q.best
}

// Overlapping returns the lowest rank of the entries of a kind that may have a topic in common with a valid filter. The kind
// must be one of those given to CompileOverlapping. Entries with unrelated names at many levels can make it visit all of them, so
// untrusted ones need Query.MaxSteps. It does not allocate.
func (t *Trie) Overlapping(q *Query, kind Kinds, filter string) int32 {
	if len(t.nodes) == 0 {
		return NoMatch
	}
	q.scope, q.best = kind.in(Classify(filter)), NoMatch
	t.overlap(q, &t.nodes[0], filter)
	return q.best
}

// enters counts a step, and reports whether the subtree of n can improve the result.
func (q *Query) enters(n *node) bool {
	q.Steps++
	if q.MaxSteps != 0 && q.Steps > q.MaxSteps {
		q.best = Exhausted
	}
	return n.scope&q.scope != 0 && n.rank < q.best
}

// cover searches the subtree of n for the rest of a topic.
func (t *Trie) cover(q *Query, n *node, rest string) {
	for ; n != nil && q.enters(n); n = t.textChild(n, rest) {
		read, ok := q.coverLabel(n.label, rest)
		q.Steps += read / bytesPerStep
		if !ok {
			return
		}
		if n.leaf {
			t.accept(q, n)
			return
		}
		rest = rest[read:]
		for i := n.to - int32(n.tokens); i < n.to; i++ {
			t.cover(q, &t.nodes[i], rest)
		}
	}
}

// coverLabel reports whether label covers the start of topic, and how many bytes of that it has read.
func (q *Query) coverLabel(label, topic string) (read int, ok bool) {
	for i := range len(label) {
		c := label[i]
		if c < firstToken {
			if read >= len(topic) || topic[read] != c {
				return read, false
			}
			read++
			continue
		}
		switch c {
		case tokenEnd:
			return read, read == len(topic)
		case tokenSubtree:
			return read, read == len(topic) || topic[read] == '/'
		case tokenAll:
			return read, true
		case tokenUserText, tokenClientText:
			text := q.ID.text(c)
			if text == "" && c == tokenUserText || !strings.HasPrefix(topic[read:], text) {
				return read, false
			}
			read += len(text)
		default:
			level, _, _ := strings.Cut(topic[read:], "/")
			read += len(level)
			if c == tokenPlus && level == "#" || c >= tokenLevel && !q.ID.is(c, level) {
				return read, false
			}
		}
	}
	return read, true
}

// textChild returns the child of n that begins with the first byte of rest, or nil.
func (t *Trie) textChild(n *node, rest string) *node {
	for from, to := n.from, n.to-int32(n.tokens); from < to && rest != ""; {
		switch mid := (from + to) >> 1; {
		case t.nodes[mid].first < rest[0]:
			from = mid + 1
		case t.nodes[mid].first > rest[0]:
			to = mid
		default:
			return &t.nodes[mid]
		}
	}
	return nil
}

// accept records that the key of a leaf has matched.
func (t *Trie) accept(q *Query, leaf *node) {
	if leaf.from == leaf.to {
		q.best = leaf.rank
	} else {
		q.choose(t.variants[leaf.from:leaf.to])
	}
}

func (q *Query) choose(list []variant) {
	for ; len(list) > 0; list = list[list[0].run:] {
		q.Steps++
		if list[0].scope&q.scope == 0 {
			continue
		}
		run := list[:list[0].run]
		if i := sort.Search(len(run), func(i int) bool { return q.Size < int(run[i].below) }); i < len(run) {
			q.best = min(q.best, run[i].rank)
		}
	}
}

// overlap searches the subtree of n for the rest of a filter.
func (t *Trie) overlap(q *Query, n *node, filter string) {
	if n == nil || !q.enters(n) {
		return
	}
	rest, read, ok := q.overlapLabel(n.label, filter)
	q.Steps += max(read, len(filter)-len(rest)) / bytesPerStep
	switch wildcard := rest == "#" || strings.HasPrefix(rest, "+"); {
	case !ok:
	case n.leaf:
		t.accept(q, n)
	case wildcard && n.projected:
		t.overlap(q, &t.nodes[n.to], rest)
	case wildcard:
		lowest := n.from // a match there makes it unnecessary to enter the other children
		for t.nodes[lowest].rank != n.rank {
			lowest++
		}
		t.overlap(q, &t.nodes[lowest], rest)
		for i := n.from; i < n.to && n.rank < q.best; i++ {
			if i != lowest {
				t.overlap(q, &t.nodes[i], rest)
			}
		}
	default:
		t.overlap(q, t.textChild(n, rest), rest)
		for i := n.to - int32(n.tokens); i < n.to; i++ {
			t.overlap(q, &t.nodes[i], rest)
		}
	}
}

// overlapLabel reports whether label overlaps the start of filter, and how many bytes of label it has read. A wildcard
// stays in rest for as long as it matches: "+" until the key's level ends, "#" for ever.
func (q *Query) overlapLabel(label, filter string) (rest string, read int, ok bool) {
	for rest, ok = filter, true; ok && read < len(label) && rest != "#"; read++ {
		c := label[read]
		if c == '/' || c == tokenEnd || c == tokenSubtree {
			rest = strings.TrimPrefix(rest, "+")
		}
		switch {
		case c == tokenUserText || c == tokenClientText:
			text := q.ID.text(c)
			if strings.ContainsAny(text, "+#\uFFFD") { // wildcards or invalid UTF-8: assume that it matches all
				return "#", read, true
			}
			rest, _, ok = q.overlapLabel(text, rest)
		case c == tokenEnd && rest == "/#", strings.HasPrefix(rest, "+"):
		default:
			var n int
			n, ok = q.coverLabel(label[read:read+1], rest)
			rest = rest[n:]
		}
	}
	return rest, read, ok
}
