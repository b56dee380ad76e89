package acl

import "github.com/lunemq/lunemq/broker/mqtt/acl"

// The rank of a rule is its line with these bits. So deny lines come first, then the filter "#", then earlier lines.
const (
	rankNarrow = 1 << (28 + iota)
	rankAllow
)

// lineOf returns the line for the result of a lookup, or 0.
func lineOf(rank int32) int32 {
	if rank == acl.NoMatch {
		return 0
	}
	return rank & (rankNarrow - 1)
}

// compile compiles topic lines, and the patterns of the native format.
func compile(allow, deny []rule) acl.Trie {
	entries := append(translate(allow, acl.Wildcards, rankAllow), translate(deny, acl.Wildcards, 0)...)
	for i := range entries {
		if entries[i].Filter != "#" {
			entries[i].Rank |= rankNarrow
		}
	}
	trie, _ := acl.CompileOverlapping(entries, denied)
	return trie
}

// translate returns the entries for rules. syntax is that of all but native patterns.
func translate(list []rule, syntax acl.Syntax, rankBits int32) []acl.Entry {
	entries := make([]acl.Entry, len(list))
	for i, r := range list {
		entries[i] = acl.Entry{Filter: r.filter, Syntax: syntax, Kinds: r.access, Rank: r.line | rankBits}
		if r.pattern {
			entries[i].Syntax = acl.Pattern
		}
	}
	return entries
}
