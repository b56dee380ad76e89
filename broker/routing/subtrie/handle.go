package subtrie

import "unsafe"

// Handle refers to a Trie without naming its type. Use it for a field of a type that other packages use: Go compiles all methods of a
// generic type again in each package that can reach it, even through unexported fields. The zero value refers to nil.
type Handle[S comparable] struct{ trie unsafe.Pointer }

// NewHandle returns the Handle of an empty Trie.
func NewHandle[S comparable]() Handle[S] { return Handle[S]{unsafe.Pointer(New[S]())} }

// Of returns the Trie of a Handle.
func Of[S comparable](h Handle[S]) *Trie[S] { return (*Trie[S])(h.trie) }
