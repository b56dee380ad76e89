package subtrie

import (
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Match is one subscription that matches a topic name. Immutable.
type Match[S comparable] struct {
	Subscriber S
	Options    Options
}

// Members are the members of a share group at one moment, in no particular order. Immutable.
type Members[S comparable] struct {
	all *chunks[Match[S]]
}

// Len returns the number of members, at least 1 in a Group.
func (m Members[S]) Len() int { return m.all.len() }

// At returns member i, 0 <= i < Len(), in O(log Len) steps.
func (m Members[S]) At(i int) Match[S] { return m.all.at(i) }

// Group is a shared subscription that matches a topic name. One of its members gets the message.
// Groups are identified by share name and filter.
//
// Spec: MQTT 5.0 §4.8.2.
type Group[S comparable] struct {
	Share   *mqtt.Share // the same pointer as long as the group has members
	Members Members[S]
	*GroupState
}

// GroupState is what all callers of Match share about a group. Only they change it.
type GroupState struct {
	Next    atomic.Uint64 // counts the messages for round robin
	Durable atomic.Bool   // a persistent session has been a member
	Stored  atomic.Bool   // the messages from before that are stored too
	Rosters atomic.Value  // the members on other nodes, in a form that the caller chooses
}

// Result collects the matches of a topic name. Owned by one goroutine. Its slices are reused after
// Reset. Its methods must not mention nodes, see Handle.
type Result[S comparable] struct {
	Plain  []Match[S]
	Groups []Group[S]
	// Filters counts the distinct filters that contributed to Plain. With 1 no
	// subscriber occurs twice.
	Filters int

	todo []visit    // scratch memory of MatchAll; empty between calls
	only *sought[S] // see Trie.Matches; nil = all subscribers
	most int        // see Trie.MatchAtMost; 0 = no limit, -1 = it is exceeded
}

// sought is a subscriber with its hash.
type sought[S comparable] struct {
	subscriber S
	hash       uint64
}

// keepMatches is the capacity up to which slices are reused.
const keepMatches = 4096

// Reset empties r. It invalidates the slices of r, but not Members.
func (r *Result[S]) Reset() {
	if cap(r.Plain) > keepMatches && len(r.Plain) < keepMatches {
		r.Plain = nil
	}
	if cap(r.Groups) > keepMatches && len(r.Groups) < keepMatches {
		r.Groups = nil
	}
	if cap(r.todo) > keepMatches {
		r.todo = nil
	}
	clear(r.Plain)
	clear(r.Groups)
	r.Plain, r.Groups, r.Filters = r.Plain[:0], r.Groups[:0], 0
}

// Take replaces the matches of r by those of from, and empties from.
func (r *Result[S]) Take(from *Result[S]) {
	if len(r.Plain) == 1 && len(from.Plain) == 1 && len(r.Groups)+len(from.Groups) == 0 { // the usual case
		r.Plain[0], from.Plain[0] = from.Plain[0], Match[S]{}
		r.Filters, from.Plain, from.Filters = from.Filters, from.Plain[:0], 0
		return
	}
	*r, *from = *from, *r
	from.Reset()
}
