package acl

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Entry is a rule in the form that all formats translate to.
type Entry struct {
	Filter string // "" and invalid UTF-8 match nothing
	Syntax Syntax
	Kinds  Kinds
	// Rank identifies the rule, from 0 to NoMatch-1. Of several that match, the lowest decides.
	Rank int32
	// SizeBelow restricts the rule to queries with a smaller Size. 0 = any.
	SizeBelow int32
}

// Kinds is a set of kinds of requests, such as "publish with QoS 1". Each format assigns the bits.
type Kinds uint16

// Syntax says which parts of a filter are special.
type Syntax uint8

const (
	// Pattern has wildcards, and Placeholders as whole levels.
	Pattern Syntax = iota
	// Wildcards has no placeholders.
	Wildcards
	// Literal matches only its own text.
	Literal
	// Mosquitto has wildcards, and %u and %c anywhere, whose values may span levels. An empty user name matches nothing.
	Mosquitto
	// MosquittoDeny is like Mosquitto, but a placeholder also matches a leading "$".
	MosquittoDeny
)

// A key is a filter with tokens for its special parts. Tokens are bytes that UTF-8 does not use. Each key ends with one
// of the first three, so none is a prefix of another.
const (
	tokenEnd        = 0xf5 + iota // the end of the topic
	tokenSubtree                  // "/#"
	tokenAll                      // "#"
	tokenPlus                     // a level other than "#"
	tokenAnyLevel                 // Mosquitto's "+"
	tokenUserText                 // Mosquitto's %u
	tokenClientText               // Mosquitto's %c
	tokenLevel                    // the first of the Placeholders; the others follow

	firstToken = tokenEnd
)

var mosquittoTokens = strings.NewReplacer("%u", string([]byte{tokenUserText}), "%c", string([]byte{tokenClientText}),
	"+", string([]byte{tokenAnyLevel}))

func (e *Entry) appendKey(key []byte) []byte {
	if e.Syntax == Literal {
		return append(append(key, e.Filter...), tokenEnd)
	}
	for rest := e.Filter; ; key = append(key, '/') {
		var level string
		var more bool
		level, rest, more = strings.Cut(rest, "/")
		switch placeholder := slices.Index(Placeholders[:], level); {
		case level == "#":
			return append(key, tokenAll)
		case e.Syntax >= Mosquitto:
			key = append(key, mosquittoTokens.Replace(level)...)
		case level == "+":
			key = append(key, tokenPlus)
		case e.Syntax == Pattern && placeholder >= 0:
			key = append(key, tokenLevel+byte(placeholder))
		default:
			key = append(key, level...)
		}
		if !more {
			return append(key, tokenEnd)
		} else if rest == "#" {
			return append(key, tokenSubtree)
		}
	}
}

// scope has Kinds for each Namespace.
type scope uint64

func (k Kinds) in(ns Namespace) scope { return scope(k) << (ns % 4 * 16) }

func (e *Entry) scope() scope {
	s := e.Kinds.in(Classify(e.Filter))
	if e.Syntax >= Mosquitto && e.Filter[0] == '$' || e.Syntax == MosquittoDeny && e.Filter[0] == '%' {
		s |= e.Kinds.in(Dollar) | e.Kinds.in(Shared) | e.Kinds.in(SharedDollar)
	}
	return s
}

// Shape returns a text that is equal for filters of the syntax Pattern that have "+" and placeholders at the same levels.
// Trie.Covering follows at most one path for each shape.
func Shape(filter string) string {
	var buf [128]byte
	key := (&Entry{Filter: filter}).appendKey(buf[:0])
	return strings.TrimRight(string(slices.DeleteFunc(key, func(c byte) bool { return c != '/' && c < tokenPlus })), "/")
}

type keyed struct {
	key string
	variant
}

// Compile returns the Trie of entries, and does not keep them. It needs fewer than two nodes for each entry, however
// many levels that has.
func Compile(entries []Entry) Trie {
	t, _ := CompileOverlapping(entries, 0)
	return t
}

// compiler builds a Trie.
type compiler struct {
	trie              Trie
	overlapping       scope // of the entries that projections have
	projected, budget int   // their number so far, and how many may follow
}

// CompileOverlapping is Compile for a Trie that also answers Trie.Overlapping for some kinds. It returns the approximate bytes of
// memory that this has added.
func CompileOverlapping(entries []Entry, kinds Kinds) (t Trie, added int) {
	c := compiler{overlapping: kinds.in(Plain) | kinds.in(Dollar) | kinds.in(Shared) | kinds.in(SharedDollar)}
	list, key := make([]keyed, 0, len(entries)), make([]byte, 0, 128)
	for i := range entries {
		if e := &entries[i]; e.Kinds != 0 && e.Filter != "" && utf8.ValidString(e.Filter) {
			key = e.appendKey(key[:0])
			list = append(list, keyed{string(key), variant{scope: e.scope(), rank: e.Rank, below: cmp.Or(e.SizeBelow, anySize)}})
			if e.Kinds&kinds != 0 {
				c.budget += projectedPerEntry
			}
		}
	}
	if len(list) == 0 {
		return Trie{}, 0
	}
	list = sortKeyed(list)
	c.trie.nodes = make([]node, 1, 2*len(list)-1)
	c.build(0, list, 0)
	if len(c.trie.nodes) < cap(c.trie.nodes) {
		c.trie.nodes = slices.Clone(c.trie.nodes)
	}
	return c.trie, c.projected * projectedBytes
}

// sortKeyed sorts entries in place, and removes those that an earlier one with their key and scope hides.
func sortKeyed(list []keyed) []keyed {
	slices.SortFunc(list, func(a, b keyed) int {
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.scope, b.scope), cmp.Compare(a.rank, b.rank))
	})
	kept := list[:1]
	for _, e := range list[1:] {
		if last := &kept[len(kept)-1]; e.scope != last.scope || e.below > last.below || e.key != last.key {
			kept = append(kept, e)
		}
	}
	return kept
}

const anySize = math.MaxInt32

// build sets the node at for sorted entries, whose first depth bytes belong to its ancestors.
func (c *compiler) build(at int32, list []keyed, depth int) {
	t := &c.trie
	first, last, end := list[0].key, list[len(list)-1].key, depth
	for end < len(first) && first[end] == last[end] {
		end++
	}
	n := node{label: first[depth:end], first: first[depth], rank: NoMatch, leaf: end == len(first)}
	for i := range list {
		n.scope, n.rank = n.scope|list[i].scope, min(n.rank, list[i].rank)
	}
	if n.leaf {
		n.from, n.to = t.addVariants(list)
		t.nodes[at] = n
		return
	}
	groups := make([][]keyed, 0, 4)
	for from, i := 0, 1; i <= len(list); i++ {
		if next := list[from].key[end]; i == len(list) || list[i].key[end] != next {
			groups, from = append(groups, list[from:i]), i
			if next >= firstToken {
				n.tokens++
			}
		}
	}
	n.from, n.to = int32(len(t.nodes)), int32(len(t.nodes)+len(groups))
	t.nodes = append(t.nodes, make([]node, len(groups))...)
	if projected := c.projection(list, depth, end); projected != nil {
		n.projected, t.nodes = true, append(t.nodes, node{})
		c.build(n.to, projected, 0)
	}
	t.nodes[at] = n
	for i, group := range groups {
		c.build(n.from+int32(i), group, end)
	}
}

// addVariants stores the sorted entries of one key.
func (t *Trie) addVariants(list []keyed) (from, to int32) {
	if list[0].below == anySize && list[0].scope == list[len(list)-1].scope {
		return 0, 0
	}
	from = int32(len(t.variants))
	run := 0
	for i, e := range list {
		if i == 0 || e.scope != list[i-1].scope {
			run = len(t.variants)
		}
		t.variants = append(t.variants, e.variant)
		t.variants[run].run++
	}
	return from, int32(len(t.variants))
}
