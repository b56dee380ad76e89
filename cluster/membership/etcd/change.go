package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/cluster/membership"
)

// errStale: another node changed the book first; the next try reads that change.
var errStale = errors.New("etcd: the membership changed concurrently")

// next returns a book to be changed: the same one revision later.
func (b *book) next() *book {
	n := &book{head: b.head, Members: maps.Clone(b.Members)}
	if n.ID == "" {
		n.ID = rand.Text()
	}
	n.Revision++
	return n
}

// change reads the book and writes the book that f derives from it. If f returns nil, nothing is
// written.
func (d *Directory) change(ctx context.Context, f func(b *book) (*book, error)) error {
	return d.call(ctx, func(ctx context.Context, c *clientv3.Client) error {
		s, err := d.read(ctx, c)
		if err != nil {
			return err
		}
		b, err := f(s.book)
		if err != nil || b == nil {
			return err
		}
		done, err := d.write(ctx, c, s, b)
		if err != nil {
			return err
		}
		if !done {
			return errStale
		}
		_, err = d.read(ctx, c)
		if err != nil {
			poke(d.reread) // it is written all the same
		}
		return nil
	})
}

// Join implements membership.Directory.
func (d *Directory) Join(ctx context.Context, m membership.Member) error {
	before, renamed := d.disk.load(), false
	err := d.change(ctx, func(b *book) (*book, error) {
		if _, there := b.Members[m.ID]; there {
			return nil, nil
		}
		if err := b.free(&m); err != nil {
			return nil, err
		}
		if m.ID == before.ID && before.Joined {
			return nil, fmt.Errorf("%w: %s was a member before; a removed node rejoins with a new number", membership.ErrRemoved, m.ID)
		}
		if m.ID != before.ID { // on disk first: after a crash the node must know its number in the book
			renamed = true
			if err := d.become(m.ID, 1, false); err != nil {
				return nil, err
			}
		}
		b = b.next()
		b.Members[m.ID] = record{Name: m.Name, Version: m.Version, Joined: moment{b.ID, b.Revision}}
		return b, nil
	})
	switch {
	case err == nil:
		return d.disk.update(func(s *state) { s.Joined = true })
	case renamed && !errors.Is(err, membership.ErrUnreachable):
		return errors.Join(err, d.become(before.ID, before.Incarnation, before.Joined))
	}
	return err
}

// free returns an error if another member has a member's name.
func (b *book) free(m *membership.Member) error {
	for id, r := range b.Members {
		if r.Name == m.Name && id != m.ID {
			return fmt.Errorf("%w: %s is %s, last seen at %s: remove that node from the cluster if it is lost permanently, or choose another nodename", membership.ErrNameTaken, m.Name, id, r.Address)
		}
	}
	return nil
}

// Become implements membership.Directory.
func (d *Directory) Become(id membership.Node, incarnation uint32) error {
	return d.become(id, incarnation, true)
}

// SetMachine implements membership.Directory.
func (d *Directory) SetMachine(ctx context.Context, machine string) error {
	id, _ := d.Self()
	return d.change(ctx, func(b *book) (*book, error) {
		r, there := b.Members[id]
		switch {
		case !there:
			return nil, fmt.Errorf("%w: %s", membership.ErrUnknown, id)
		case r.Machine == machine:
			return nil, nil
		}
		b = b.next()
		r.Machine = machine
		b.Members[id] = r
		return b, nil
	})
}

// become sets the node's number and incarnation, on disk and for Self.
func (d *Directory) become(id membership.Node, incarnation uint32, joined bool) error {
	if err := d.disk.update(func(s *state) { s.ID, s.Incarnation, s.Joined = id, incarnation, joined }); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.self = membership.Member{ID: id, Incarnation: incarnation}
	return nil
}

// Leave implements membership.Directory.
func (d *Directory) Leave(ctx context.Context, id membership.Node) error {
	self, incarnation := d.Self()
	tried := false
	if id == self {
		d.mu.Lock()
		tried, d.own.leaving = d.own.leaving == id, id
		d.mu.Unlock()
	}
	err := d.change(ctx, func(b *book) (*book, error) {
		if _, there := b.Members[id]; !there {
			if tried { // the earlier try succeeded, but its response was lost
				return nil, nil
			}
			return nil, fmt.Errorf("%w: %s", membership.ErrUnknown, id)
		}
		if id == self {
			if r := b.Members[id]; r.Highest > incarnation {
				return nil, fmt.Errorf("%w: incarnation %d of %s runs at %s", membership.ErrFenced, r.Highest, r.Name, r.Address)
			}
			if err := d.needed(b); err != nil {
				return nil, err
			}
		}
		tried = true
		b = b.next()
		delete(b.Members, id)
		return b, nil
	})
	if id != self {
		return err
	}
	d.mu.Lock()
	if !tried || !errors.Is(err, membership.ErrUnreachable) { // else the next call finds out whether this one has succeeded
		d.own.leaving = 0
	}
	if err == nil {
		d.own.withdraw()
	}
	d.mu.Unlock()
	if err != nil {
		return err
	}
	d.publish()
	return d.disk.update(func(s *state) { *s = state{ID: membership.NewNode(), Book: &book{}} })
}
