package spool

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/broker/store"
)

// Entries move to another node in parcels, one at a time:
//
//  1. Export takes a page out of a spool, and stores it as a parcel for one node, in one commit.
//  2. That node calls Import, which appends the entries to its spool of the same name and stores a receipt for them, in
//     one commit. It ignores the entries of its last receipt.
//  3. Delivered deletes the parcel. If the other node has refused it or is gone for good, TakeBack appends the entries
//     here again.
//
// Step 2 is repeated until it has a result, also after a restart. So an entry is never in two spools, whichever
// node fails. Entries that no other consumer can take meanwhile stay in place until step 3: those of a Log, and of
// Consumer.Forward.
//
// A receipt replaces the previous one of its node and spool, and has 8 bytes for each entry of one parcel. It is never deleted: a node
// that was removed can rejoin with its parcel, and a call that has timed out can still arrive. The partitions of a Log, whose names
// are random, need no receipts.

// movable is the part of a Queue that moves entries.
type movable interface {
	// export removes the first page of entries, and returns their number. f adds changes to the same commit.
	export(f func([]Entry, *store.Batch)) (int, error)
	// adopt adds entries of another node to a batch, regardless of the limit.
	adopt([]Entry, *store.Batch)
	// settled reports whether all appends have a result.
	settled() bool
}

// Parcel is a page of entries on its way to another node. Immutable.
type Parcel struct {
	To   uint64 // the node, as the caller of Export names it
	Data []byte // for Import: kind 1 | length of the name | name | entries

	delivered func() // of a copy, which is not stored: notes that the other node has it
}

// ErrDeclined is wrapped by the errors of Import after which it is certain that the node does not have the parcel.
var ErrDeclined = errors.New("declined")

func (s *Set) loadOutbox() error {
	b, err := s.record(outboxRecord)
	if len(b) > 8 {
		s.outbox = &Parcel{To: binary.BigEndian.Uint64(b), Data: b[8:]}
	}
	return err
}

// Seal makes all spools refuse new messages, or with false take them again.
func (s *Set) Seal(on bool) {
	s.moving.Lock()
	defer s.moving.Unlock()
	s.sealed.Store(on)
	if !on {
		for _, p := range s.allPartitions() {
			p.unconfirm()
		}
	}
}

// Backlog returns the totals of all spools, and of what no other node has of the logs.
func (s *Set) Backlog() (entries, bytes int64) {
	for _, q := range s.All() {
		x := q.Stats()
		entries, bytes = entries+x.Entries, bytes+x.Bytes
	}
	for _, p := range s.allPartitions() {
		n, size := p.uncopied()
		entries, bytes = entries+n, bytes+size
	}
	return entries, bytes
}

// Outbox returns the parcel that is on its way, or nil.
func (s *Set) Outbox() *Parcel {
	s.moving.Lock()
	defer s.moving.Unlock()
	return s.outbox
}

// Export returns the parcel that is on its way, or else makes one for a node. It returns nil if there are no committed
// entries. empty is then set if the set is sealed and no more can appear. No consumer may run.
func (s *Set) Export(to uint64) (p *Parcel, empty bool, err error) {
	s.moving.Lock()
	defer s.moving.Unlock()
	if s.outbox != nil {
		return s.outbox, false, nil
	}
	all, partitions := s.All(), s.allPartitions()
	empty = s.sealed.Load() && !slices.ContainsFunc(all, func(q Queue) bool { return !q.settled() }) &&
		!slices.ContainsFunc(partitions, func(p *Partition) bool { return !p.spool.settled() })
	for _, kind := range [...]byte{kindSchedule, kindSpool} { // delayed messages are the more urgent
		for _, q := range all {
			if _, is := q.(*Schedule); is != (kind == kindSchedule) {
				continue
			}
			n, err := q.export(func(entries []Entry, b *store.Batch) {
				record := appendParcel(binary.BigEndian.AppendUint64(nil, to), kind, q.Name(), entries)
				b.PinRecord(outboxRecord, record)
				b.Then(func(err error) { // export waits for the commit
					if err == nil {
						s.outbox = &Parcel{To: to, Data: record[8:]}
					}
				})
			})
			if n > 0 || err != nil {
				return s.outbox, false, err
			}
		}
	}
	for _, p := range partitions {
		if s.outbox, err = p.export(to); s.outbox != nil || err != nil {
			return s.outbox, false, err
		}
	}
	return nil, empty, nil
}

// Import appends the entries of a parcel that the node named from has exported, and waits for the commit. With decline it takes no
// new parcel. The caller must not change data afterwards.
func (s *Set) Import(from string, data []byte, decline bool) error {
	s.moving.Lock()
	defer s.moving.Unlock()
	return s.receive(from, data, func(c *contents, b *store.Batch) error {
		if err := s.Declines(decline); err != nil {
			return err
		}
		if err := s.unpack(c, b); err != nil {
			return fmt.Errorf("%w: %w", ErrDeclined, err)
		}
		return nil
	})
}

// Forward is Drain into a spool of another node. send passes a parcel to Spool.Import there, and returns its result. Each entry arrives
// once and in order, also if an answer is lost or either node fails over.
func (c *Consumer) Forward(ctx context.Context, send func(ctx context.Context, parcel []byte) error) bool {
	return c.Drain(ctx, func(ctx context.Context, batch []Entry, _ func(Entry, string)) error {
		return send(ctx, appendParcel(nil, kindSpool, c.spool.name, batch))
	})
}

// Import appends the entries of a parcel of Consumer.Forward, and waits for the commit. from is the name of the other node. The errors
// are those of Append. The caller must not change data afterwards.
func (s *Spool) Import(from string, data []byte) error {
	s.importing.Lock()
	defer s.importing.Unlock()
	return s.set.receive(from, data, func(c *contents, b *store.Batch) error { return s.admit(firstMessage(c.entries), c.entries, b) })
}

// receive commits what add makes of the new entries of a parcel, together with a receipt for all its entries. A repeated call must
// wait for the first one.
func (s *Set) receive(from string, data []byte, add func(*contents, *store.Batch) error) error {
	c, err := parseParcel(data)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDeclined, err)
	}
	name := receiptRecord + from + "\x00" + c.name
	last, err := s.record(name)
	if err == nil {
		err = s.store.Refuses(false) // a store that has failed over may not know the last parcel
	}
	if err != nil {
		return err
	}
	receipt := c.deduplicate(last)
	if len(receipt) > 0 && len(c.entries) == 0 {
		return nil
	}
	var b store.Batch
	if err := add(c, &b); err != nil {
		return err
	}
	if c.kind == kindLog { // a partition ignores the entries that it has
		b.DropRecord(name) // of an earlier version
	} else {
		b.PinRecord(name, receipt)
	}
	return s.commit(&b)
}

// Declines returns the error with which Import would decline a new parcel now, or nil.
func (s *Set) Declines(decline bool) error {
	err := s.store.Refuses(true)
	if decline || s.sealed.Load() {
		err = ErrLeaving
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDeclined, err)
	}
	return nil
}

// unpack adds the entries of a parcel to b, for the queue of the same name and regardless of its limit.
func (s *Set) unpack(c *contents, b *store.Batch) (err error) {
	var q interface{ adopt([]Entry, *store.Batch) }
	if c.kind == kindLog {
		q, err = s.openPartition(c.name)
	} else {
		q, err = s.open(c.name, c.kind)
	}
	if err != nil {
		return err
	}
	q.adopt(c.entries, b)
	b.Admitted = true
	return nil
}

// Delivered deletes a parcel that the other node has imported.
func (s *Set) Delivered(p *Parcel) error { return s.closeParcel(p, false) }

// TakeBack returns the entries of a parcel to the end of their spool.
func (s *Set) TakeBack(p *Parcel) error { return s.closeParcel(p, true) }

func (s *Set) closeParcel(p *Parcel, unpack bool) error {
	s.moving.Lock()
	defer s.moving.Unlock()
	if s.outbox != p {
		return nil
	}
	if p.delivered != nil {
		s.outbox = nil
		if !unpack {
			p.delivered()
		}
		return nil
	}
	b := store.Batch{Indivisible: true}
	if unpack {
		c, err := parseParcel(p.Data)
		if err == nil {
			err = s.unpack(c, &b)
		}
		if err != nil {
			return err
		}
	}
	b.DropRecord(outboxRecord)
	if err := s.commit(&b); err != nil {
		return err
	}
	s.outbox = nil
	return nil
}
