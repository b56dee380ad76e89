package etcd

import (
	"maps"

	"github.com/lunemq/lunemq/cluster/membership"
)

// book is the members at one revision. Immutable once it is read or written.
type book struct {
	head
	Members map[membership.Node]record `json:"members"`
}

// head is the value of the key book.
type head struct {
	// ID is made at random when a book is begun, or continued after etcd has lost it.
	ID string `json:"id"`
	// Revision grows with each join and leave, beyond that of all ancestors.
	Revision int64 `json:"revision"`
	// Ancestors holds, for each earlier book, the revision up to which this book includes it.
	Ancestors map[string]int64 `json:"ancestors,omitempty"`
}

// record is the value of the key of a member.
type record struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// Joined names the joining: no other member has the same.
	Joined moment `json:"joined"`
	// Highest is the latest incarnation. Run distinguishes its process from another one with the same incarnation.
	Highest uint32 `json:"highest"`
	Run     string `json:"run"`
	Address string `json:"address"`
	TLS     bool   `json:"tls"`
	Machine string `json:"machine,omitempty"`
}

// moment is a revision of a book.
type moment struct {
	Book     string `json:"book"`
	Revision int64  `json:"revision"`
}

// knows reports whether this book includes the change made at a moment.
func (h *head) knows(m moment) bool {
	if m.Book == h.ID {
		return m.Revision <= h.Revision
	}
	return m.Revision <= h.Ancestors[m.Book]
}

// merge combines two books under a new ID. A member that one book lacks although it knows of the
// joining has left, and is omitted.
func merge(id string, a, b *book) *book {
	out := &book{
		ID: id, Revision: max(a.Revision, b.Revision) + 1, Ancestors: map[string]int64{},
		Members: map[membership.Node]record{},
	}
	for _, x := range []*book{a, b} {
		seen := maps.Clone(x.Ancestors)
		if seen == nil {
			seen = map[string]int64{}
		}
		if x.ID != "" {
			seen[x.ID] = x.Revision
		}
		for name, revision := range seen {
			out.Ancestors[name] = max(out.Ancestors[name], revision)
		}
	}
	for _, pair := range [][2]*book{{a, b}, {b, a}} {
		for node, r := range pair[0].Members {
			other, both := pair[1].Members[node]
			if both && other.Highest > r.Highest {
				r = other
			}
			if both || !pair[1].knows(r.Joined) {
				out.Members[node] = r
			}
		}
	}
	return out
}

// predecessor returns the member of old, or 0, whose machine has begun b after it lost its disk, and with it the only
// member of etcd. It could not remove its former identity when it joined, because etcd was empty.
func (b *book) predecessor(old *book) membership.Node {
	for id, founder := range b.Members {
		if _, known := old.Members[id]; known || founder.Joined != (moment{b.ID, 1}) || old.knows(founder.Joined) {
			continue
		}
		for former, r := range old.Members {
			// The founder has no address before its first announcement.
			if r.Name == founder.Name && (founder.Address == "" || founder.Address == r.Address) {
				return former
			}
		}
	}
	return 0
}
