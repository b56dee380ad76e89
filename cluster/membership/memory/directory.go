package memory

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Directory is the book as one incarnation of a node has it. Implements membership.Directory. Its fields are guarded by
// the book's lock.
type Directory struct {
	book *Book
	name string // of the machine's own node
	disk *disk
	host *Directory // of that node if this one has failed over, else nil

	view      *membership.View
	changed   chan struct{}
	lost      chan error
	lostSent  bool               // an error was sent to lost
	announced *membership.Member // nil = not yet, or not any more
	accepted  uint32             // the incarnation the book knows this incarnation by
	lease     bool               // held, as far as the node can know
	grants    int                // leases so far, so that a late timer ends no newer one
}

// Self implements membership.Directory.
func (d *Directory) Self() (membership.Node, uint32) {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	return d.disk.id, d.disk.incarnation
}

// reach waits for the book and returns with its lock held, or with an error.
func (d *Directory) reach(ctx context.Context) error {
	for {
		d.book.mu.Lock()
		if d.book.reaches(d) {
			return nil
		}
		changed, open := d.changed, d.book.open[d]
		d.book.mu.Unlock()
		if !open {
			return fmt.Errorf("%w: %s has closed it", membership.ErrUnreachable, d.name)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: %s is cut off: %w", membership.ErrUnreachable, d.name, ctx.Err())
		}
	}
}

// Join implements membership.Directory.
func (d *Directory) Join(ctx context.Context, m membership.Member) error {
	if err := d.reach(ctx); err != nil {
		return err
	}
	b := d.book
	defer b.mu.Unlock()
	if _, there := b.members[m.ID]; there {
		return nil
	}
	if err := b.free(&m); err != nil {
		return err
	}
	if m.ID == d.disk.id && d.disk.joined {
		return fmt.Errorf("%w: %s", membership.ErrRemoved, m.ID)
	}
	if m.ID != d.disk.id {
		d.disk.id, d.disk.incarnation = m.ID, 1
	}
	d.disk.joined = true
	b.members[m.ID] = &entry{ID: m.ID, Name: m.Name, Version: m.Version}
	b.revision++
	b.publish()
	return nil
}

// Announce implements membership.Directory.
func (d *Directory) Announce(ctx context.Context, m membership.Member) error {
	d.book.mu.Lock()
	d.announced = &m
	d.disk.id, d.disk.incarnation = m.ID, m.Incarnation
	d.book.mu.Unlock()
	if err := d.reach(ctx); err != nil {
		return err
	}
	defer d.book.mu.Unlock()
	d.announced = &m // reannounce may have been refused meanwhile
	err := d.run()
	d.book.publish()
	return err
}

// run takes the lease for what was announced.
func (d *Directory) run() error {
	m, b := d.announced, d.book
	if err := b.check(d, m); err != nil {
		d.announced = nil
		return err
	}
	e := b.members[m.ID]
	if e.holder != nil && e.holder != d {
		e.holder.fence(fmt.Errorf("%w: incarnation %d of %s is at %s", membership.ErrFenced, m.Incarnation, e.Name, m.Address))
	}
	d.accepted = m.Incarnation
	e.Name, e.Version, e.Address, e.TLS = m.Name, m.Version, m.Address, m.TLS
	e.Incarnation = m.Incarnation
	e.grant(d)
	return nil
}

// reannounce repeats the announcement when the book is reachable again.
func (d *Directory) reannounce() {
	if d.announced != nil {
		if err := d.run(); err != nil {
			d.lease = false
			d.reportLost(err)
		}
	}
}

// fence ends an incarnation that was replaced or removed. An incarnation that is cut off finds out in reannounce.
func (d *Directory) fence(err error) {
	if d.book.reaches(d) {
		d.announced, d.lease = nil, false
		d.reportLost(err)
	}
}

func (d *Directory) reportLost(err error) {
	if !d.lostSent {
		d.lostSent = true
		d.lost <- err
	}
}

// Become implements membership.Directory.
func (d *Directory) Become(id membership.Node, incarnation uint32) error {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	d.disk.id, d.disk.incarnation, d.disk.joined = id, incarnation, true
	return nil
}

// SetMachine implements membership.Directory.
func (d *Directory) SetMachine(ctx context.Context, machine string) error {
	if err := d.reach(ctx); err != nil {
		return err
	}
	b := d.book
	defer b.mu.Unlock()
	e := b.members[d.disk.id]
	if e == nil {
		return fmt.Errorf("%w: %s", membership.ErrUnknown, d.disk.id)
	}
	if e.Machine != machine {
		e.Machine = machine
		b.revision++
		b.publish()
	}
	return nil
}

// OpenFailover implements membership.MachineDirectory.
func (d *Directory) OpenFailover(id membership.Node, _ string, incarnation uint32) (membership.Directory, error) {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	if !d.book.open[d] {
		return nil, fmt.Errorf("%w: %s has closed it", membership.ErrUnreachable, d.name)
	}
	f := d.book.openLocked(d.name, &disk{id: id, incarnation: incarnation, joined: true, view: d.view})
	f.host = d
	return f, nil
}

// Leader implements membership.MachineDirectory.
func (d *Directory) Leader() bool {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	self := d.book.members[d.disk.id]
	if self == nil || self.holder != d {
		return false
	}
	for _, e := range d.book.members {
		if e.holder != nil && e.number < self.number && (e.Machine == "" || e.Machine == e.Address) {
			return false
		}
	}
	return true
}

// Leave implements membership.Directory.
func (d *Directory) Leave(ctx context.Context, id membership.Node) error {
	if err := d.reach(ctx); err != nil {
		return err
	}
	b := d.book
	defer b.mu.Unlock()
	e := b.members[id]
	if e == nil {
		return fmt.Errorf("%w: %s", membership.ErrUnknown, id)
	}
	if id == d.disk.id && e.Incarnation > d.disk.incarnation {
		return fmt.Errorf("%w: incarnation %d of %s runs at %s", membership.ErrFenced, e.Incarnation, e.Name, e.Address)
	}
	delete(b.members, id)
	b.revision++
	if id == d.disk.id {
		d.announced, d.lease = nil, false
		if d.host == nil {
			b.disks[d.name] = &disk{id: membership.NewNode(), view: &membership.View{}}
		}
	} else if e.holder != nil {
		e.holder.fence(fmt.Errorf("%w: by %s", membership.ErrRemoved, d.name))
	}
	b.publish()
	return nil
}

// Read implements membership.Directory.
func (d *Directory) Read(ctx context.Context, r membership.Register) (string, error) {
	if err := d.reach(ctx); err != nil {
		return "", err
	}
	defer d.book.mu.Unlock()
	return d.book.registers[r], nil
}

// Swap implements membership.Directory.
func (d *Directory) Swap(ctx context.Context, r membership.Register, old, next string) (string, error) {
	if err := d.reach(ctx); err != nil {
		return "", err
	}
	defer d.book.mu.Unlock()
	if d.book.registers[r] == old {
		d.book.registers[r] = next
	}
	return d.book.registers[r], nil
}

// show makes a view the current one if it differs.
func (d *Directory) show(v *membership.View) {
	if reflect.DeepEqual(v, d.view) {
		return
	}
	d.view, d.disk.view = v, v
	close(d.changed)
	d.changed = make(chan struct{})
}

// View implements membership.Directory.
func (d *Directory) View() *membership.View {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	return d.view
}

// Export implements membership.Directory.
func (d *Directory) Export() []byte {
	v := d.View()
	members := slices.Clone(v.Members)
	for i := range members {
		members[i].Alive = false
	}
	text, _ := json.Marshal(membership.View{Revision: v.Revision, Members: members}) // strings and numbers always encode
	return text
}

// Merge implements membership.Directory.
func (d *Directory) Merge(exported []byte) error {
	var other membership.View
	if err := json.Unmarshal(exported, &other); err != nil {
		return err
	}
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	if v := *d.view; other.Revision > v.Revision {
		for i, m := range other.Members {
			known, _ := v.Member(m.ID)
			other.Members[i].Alive = known.Alive
		}
		v.Revision, v.Members = other.Revision, other.Members
		d.show(&v)
	}
	return nil
}

// Changed implements membership.Directory.
func (d *Directory) Changed() <-chan struct{} {
	d.book.mu.Lock()
	defer d.book.mu.Unlock()
	return d.changed
}

// Lost implements membership.Directory.
func (d *Directory) Lost() <-chan error { return d.lost }

// Close implements membership.Directory. The view stays, with the book marked as unreachable.
func (d *Directory) Close() error {
	b := d.book
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open[d] {
		return nil
	}
	for _, e := range b.members {
		if e.holder == d && b.reaches(d) {
			e.end()
		} else if e.holder == d {
			b.runOut(d)
		}
	}
	delete(b.open, d)
	d.lease = false
	v := *d.view
	v.Reachable, v.Lease, v.Since = false, false, time.Now()
	d.show(&v)
	b.publish()
	return nil
}
