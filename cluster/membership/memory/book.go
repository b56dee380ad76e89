package memory

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Book is the list of members that all nodes share. Safe for concurrent use: its lock also guards the
// directories.
type Book struct {
	term time.Duration

	mu        sync.Mutex
	revision  int64
	registers map[membership.Register]string
	leases    int64 // granted so far
	members   map[membership.Node]*entry
	disks     map[string]*disk
	cut       map[string]bool
	open      map[*Directory]bool
}

// entry is a member.
type entry struct {
	membership.Member
	holder *Directory // of the lease; nil = there is no lease
	number int64      // of the lease, in the order of all grants
}

// disk is what a node keeps between its incarnations.
type disk struct {
	id          membership.Node
	incarnation uint32
	joined      bool
	view        *membership.View // last known
}

// NewBook returns an empty book. A lease ends when its holder has not reached the
// book for term; 0 = only by Expire.
func NewBook(term time.Duration) *Book {
	return &Book{term: term, members: map[membership.Node]*entry{}, disks: map[string]*disk{},
		cut: map[string]bool{}, open: map[*Directory]bool{}, registers: map[membership.Register]string{}}
}

// Open starts the node with that name, with the state of its earlier incarnations.
func (b *Book) Open(name string) *Directory {
	b.mu.Lock()
	defer b.mu.Unlock()
	k := b.disks[name]
	if k == nil {
		k = &disk{id: membership.NewNode(), view: &membership.View{}}
		b.disks[name] = k
	}
	k.incarnation++
	return b.openLocked(name, k)
}

// openLocked opens a directory on the machine of the node with that name.
func (b *Book) openLocked(name string, k *disk) *Directory {
	d := &Directory{book: b, name: name, disk: k, changed: make(chan struct{}), lost: make(chan error, 1)}
	v := *k.view
	v.Reachable, v.Lease, v.Since, v.Members = false, false, time.Now(), slices.Clone(v.Members)
	for i := range v.Members {
		v.Members[i].Alive = false
	}
	d.view = &v
	b.open[d] = true
	b.publish()
	return d
}

// Names returns the names of the members, in no order.
func (b *Book) Names() (names []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.members {
		names = append(names, e.Name)
	}
	return names
}

// Renew gives a stopped node a new number for its next start.
func (b *Book) Renew(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.disks, name)
}

// Clear forgets all members, none of which may run. They get new numbers for their next starts.
func (b *Book) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.members)
	clear(b.disks)
	clear(b.registers)
}

// Rewind replaces the last known view of a stopped node, as if it started next on a machine that has this one.
func (b *Book) Rewind(name string, v *membership.View) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.disks[name].view = v
}

// LoseRegisters has the effect of an etcd that has lost its data, and whose members the nodes have restored.
func (b *Book) LoseRegisters() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.registers)
	for _, e := range b.members {
		e.Restored = true
	}
	b.revision++
	b.publish()
}

// Cut makes the book unreachable for a node, or reachable again.
func (b *Book) Cut(name string, cut bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cut[name] == cut {
		return
	}
	b.cut[name] = cut
	for d := range b.open {
		if d.name != name {
			continue
		}
		if cut {
			b.runOut(d)
		} else {
			d.reannounce()
		}
	}
	b.publish()
}

// Kill ends a node's incarnation as SIGKILL would: its lease stays until it runs out. So do the nodes that have failed
// over to it.
func (b *Book) Kill(d *Directory) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for x := range b.open {
		if x == d || x.host == d {
			delete(b.open, x)
			b.runOut(x)
		}
	}
}

// Expire immediately ends the leases of nodes that are cut off or killed.
func (b *Book) Expire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.members {
		if e.holder != nil && !b.reaches(e.holder) {
			e.end()
		}
	}
	for d := range b.open {
		d.lease = d.lease && b.reaches(d)
	}
	b.publish()
}

// runOut ends a directory's lease after the term, unless it is renewed. Until then a node that is cut off reports its
// lease as held, even if another incarnation has taken it.
func (b *Book) runOut(d *Directory) {
	if b.term == 0 || !d.lease {
		return
	}
	grant := d.grants
	time.AfterFunc(b.term, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if d.grants != grant {
			return
		}
		d.lease = false
		for _, e := range b.members {
			if e.holder == d {
				e.end()
			}
		}
		b.publish()
	})
}

// grant gives the lease to a directory.
func (e *entry) grant(d *Directory) {
	if e.holder != d {
		d.book.leases++
		e.number = d.book.leases
	}
	e.holder, e.Alive, d.lease = d, true, true
	d.grants++
}

func (e *entry) end() {
	e.holder.lease = false
	e.holder, e.Alive = nil, false
}

func (b *Book) reaches(d *Directory) bool { return b.open[d] && !b.cut[d.name] }

// publish updates the view of each open directory.
func (b *Book) publish() {
	members := make([]membership.Member, 0, len(b.members))
	for _, id := range slices.Sorted(maps.Keys(b.members)) {
		members = append(members, b.members[id].Member)
	}
	for d := range b.open {
		v := *d.view
		v.Lease = d.lease
		if b.reaches(d) {
			v.Revision, v.Members, v.Reachable, v.Since = b.revision, members, true, time.Time{}
		} else if v.Reachable {
			v.Reachable, v.Since = false, time.Now()
		}
		d.show(&v)
	}
}

// check returns an error if a member may not run as announced.
func (b *Book) check(d *Directory, m *membership.Member) error {
	e := b.members[m.ID]
	switch {
	case e == nil:
		return fmt.Errorf("%w: %s", membership.ErrRemoved, m.ID)
	case m.Incarnation < e.Incarnation || m.Incarnation == e.Incarnation && d.accepted != m.Incarnation:
		return fmt.Errorf("%w: incarnation %d of %s was seen at %s, this is incarnation %d", membership.ErrFenced, e.Incarnation, e.Name, e.Address, m.Incarnation)
	}
	return b.free(m)
}

// free returns an error if another member has a member's name.
func (b *Book) free(m *membership.Member) error {
	for id, e := range b.members {
		if e.Name == m.Name && id != m.ID {
			return fmt.Errorf("%w: %s is %s", membership.ErrNameTaken, m.Name, id)
		}
	}
	return nil
}
