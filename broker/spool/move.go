package spool

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/lunemq/lunemq/broker/store"
)

// Entries move to another node in parcels. Each step is one commit:
//
//  1. Export takes a page out of a spool, and stores it as a parcel for one node.
//  2. That node calls Import, which appends the entries to one of its spools.
//  3. Delivered deletes the parcel. If the other node will never have it, TakeBack appends the entries here again.
//
// The caller makes step 2 happen once, and learns its result, whichever node fails (package cluster/handover/spools). So an entry is
// never in two spools. A Log is copied instead: its parcels are not stored, and Import ignores the entries that a partition has.

// movable is the part of a Queue that moves entries.
type movable interface {
	// export removes the first page of entries, and returns their number. f adds changes to the same commit.
	export(f func([]Entry, *store.Batch)) (int, error)
	// adopt adds entries of another node to a batch, regardless of the limit.
	adopt([]Entry, *store.Batch)
	// empty reports whether there is no committed entry.
	empty() (bool, error)
	// settled reports whether all appends have a result.
	settled() bool
}

// ErrDeclined is wrapped by the errors of Accepts and Import if the node is leaving or short of disk space, or uses the name for another kind.
// A spool that is merely full returns other errors.
var ErrDeclined = errors.New("declined")

var errNoMargin = fmt.Errorf("%w: its free disk space is near min_free_disk; free some, or purge the largest spools or streams (see ledger show)", ErrDeclined)

func (s *Set) loadParcels() (err error) {
	failed := s.store.Records(parcelRecord, func(name string, value []byte) bool {
		var p *Parcel
		if p, err = parseParcel(name, bytes.Clone(value)); err == nil {
			s.parcels = append(s.parcels, p)
		}
		return err == nil
	})
	return errors.Join(failed, err)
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

// Backlog returns the totals of all spools, and of what no other node has of the logs. entries includes the stored parcels.
func (s *Set) Backlog() (entries, bytes int64) {
	for _, q := range s.All() {
		x := q.Stats()
		entries, bytes = entries+x.Entries, bytes+x.Bytes
	}
	for _, p := range s.allPartitions() {
		n, size := p.uncopied()
		entries, bytes = entries+n, bytes+size
	}
	for _, p := range s.Parcels() {
		entries += int64(len(p.Entries))
	}
	return entries, bytes
}

// Parcels returns the stored parcels, including those from before a restart.
func (s *Set) Parcels() []*Parcel {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.parcels)
}

// ParcelsFor returns the stored parcels for the queue of a name on other nodes. They return to that queue here if they are taken back.
func (s *Set) ParcelsFor(name string) []*Parcel {
	return slices.DeleteFunc(s.Parcels(), func(p *Parcel) bool { return p.Target.Name() != name })
}

// PurgeParcels deletes those parcels, and returns the number of their entries, also after an error. The other node may have
// imported one already.
func (s *Set) PurgeParcels(name string) (entries int, err error) {
	s.moving.Lock()
	defer s.moving.Unlock()
	for _, p := range s.ParcelsFor(name) {
		if err := s.deleteParcel(p, &store.Batch{}); err != nil {
			return entries, err
		}
		entries += len(p.Entries)
	}
	return entries, nil
}

// Empty reports whether Export has nothing. final is then set if the set is sealed and no entries can appear, except by TakeBack.
func (s *Set) Empty() (empty, final bool, err error) {
	s.moving.Lock()
	defer s.moving.Unlock()
	all, partitions := s.All(), s.allPartitions()
	final = s.sealed.Load() && !slices.ContainsFunc(all, func(q Queue) bool { return !q.settled() }) &&
		!slices.ContainsFunc(partitions, func(p *Partition) bool { return !p.spool.settled() })
	for _, q := range all {
		if empty, err := q.empty(); !empty || err != nil {
			return false, false, err
		}
	}
	for _, p := range partitions {
		if entries, _ := p.uncopied(); entries > 0 {
			return false, false, nil
		}
	}
	return true, final, nil
}

// Export makes a parcel of any spool, schedule or log, for the one of the same name on another node. It returns nil if there are no
// committed entries. A transfer has one parcel at a time. No consumer may run.
func (s *Set) Export(a Address) (*Parcel, error) {
	if p, err := s.ExportQueues(a); p != nil || err != nil {
		return p, err
	}
	s.moving.Lock()
	defer s.moving.Unlock()
	for _, x := range s.allPartitions() {
		if p, err := x.export(a); p != nil || err != nil {
			return p, err
		}
	}
	return nil, nil
}

// turns orders the queues for ExportQueues. Their services are paused, so none may wait for the backlog of another. Mountpoints take
// turns, and within each its spools do. A Schedule counts as a mountpoint. The zero value is ready.
type turns struct {
	count int
	last  map[any]int // the count at the last turn of a Queue, or of its party
}

// party returns the mountpoint of a queue, or the queue itself if it has none.
func party(q Queue) any {
	if x, is := q.(*Spool); is {
		if mountpoint := x.mountpoint.Load(); mountpoint != nil {
			return *mountpoint
		}
	}
	return q
}

// order sorts queues by how long they have waited. Dead letters come last, because nobody waits for them.
func (t *turns) order(all []Queue) []Queue {
	dead := func(q Queue) int {
		if x, is := q.(*Spool); is && x.DeadLetters() == nil {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(all), func(a, b Queue) int {
		return cmp.Or(dead(a)-dead(b), t.last[party(a)]-t.last[party(b)], t.last[a]-t.last[b])
	})
}

func (t *turns) taken(q Queue) {
	if t.last == nil {
		t.last = map[any]int{}
	}
	t.count++
	t.last[q], t.last[party(q)] = t.count, t.count
}

// ExportQueues is Export without the logs.
func (s *Set) ExportQueues(a Address) (*Parcel, error) {
	s.moving.Lock()
	defer s.moving.Unlock()
	for _, q := range s.turns.order(s.All()) {
		kind := byte(kindSpool)
		if _, is := q.(*Schedule); is {
			kind = kindSchedule
		}
		if p, err := s.export(a, target(kind, q.Name()), q.export); p != nil || err != nil {
			s.turns.taken(q)
			return p, err
		}
	}
	s.turns = turns{}
	return nil, nil
}

// Export is Set.Export for the oldest entries of this spool, as many as a Handler gets, and a Target from Forwarded. They count as
// consumed.
func (s *Spool) Export(a Address, t Target) (*Parcel, error) {
	p, err := s.set.export(a, t, func(f func([]Entry, *store.Batch)) (int, error) {
		return s.takePage(math.MaxUint64, batchEntries, batchBytes, f)
	})
	if p != nil {
		s.count(Counters{Consumed: int64(len(p.Entries))})
	}
	return p, err
}

// export makes a parcel of the entries that take removes, see movable.export. If that is committed, it returns no error.
func (s *Set) export(a Address, t Target, take func(func([]Entry, *store.Batch)) (int, error)) (stored *Parcel, err error) {
	_, err = take(func(entries []Entry, b *store.Batch) {
		p := pack(a, t, entries, b)
		b.Then(func(err error) { // take waits for the commit
			if err == nil {
				stored = p
			}
		})
	})
	if stored == nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parcels = append(s.parcels, stored)
	return stored, nil
}

// Accepts returns the error with which Import would now refuse a parcel for t, or nil. "" stands for any target. The spools of a leaving
// node are declined earlier than by Import: they must not fill the disk, and a parcel that is taken back loses its place in the order.
func (s *Set) Accepts(t Target, force bool) error {
	q, err := s.admit(t, nil, force)
	switch {
	case err != nil:
	case t == "" && s.ledger.MarginIsClosed(""):
		err = errNoMargin
	case t.IsForwarded() && !force:
		err = q.(*Spool).repeatDiskRefusal()
	}
	return err
}

// Import appends the entries of another node's parcel in the commit of b, and waits for that. The limits of a spool apply only to a
// Target from Forwarded, and not with force; their errors are those of Append. The caller must not change the entries afterwards.
func (s *Set) Import(t Target, stored []store.Entry, force bool, b *store.Batch) error {
	if t == "" {
		return errMalformed
	}
	if !t.IsForwarded() { // forwarded parcels come all the time, and must not wait for those of other spools
		s.moving.Lock()
		defer s.moving.Unlock()
	}
	entries := entriesOf(stored)
	q, err := s.admit(t, entries, force)
	if err != nil {
		return err
	}
	q.adopt(entries, b)
	if t.IsForwarded() && s.sealed.Load() { // Empty may have run before adopt
		b.Discard(ErrLeaving)
		return fmt.Errorf("%w: %w", ErrDeclined, ErrLeaving)
	}
	b.Admitted = true
	return s.commit(b)
}

// admit returns the queue for a parcel, unless this node refuses it.
func (s *Set) admit(t Target, entries []Entry, force bool) (q adopter, err error) {
	err = s.store.Refuses(true)
	if s.sealed.Load() {
		err = ErrLeaving
	}
	if err == nil && t != "" {
		q, err = s.openTarget(t)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDeclined, err)
	}
	if t.IsForwarded() && !force {
		return q, q.(*Spool).room(firstMessage(entries))
	}
	return q, nil
}

// adopter is a Queue or a Partition.
type adopter interface{ adopt([]Entry, *store.Batch) }

func (s *Set) openTarget(t Target) (adopter, error) {
	switch t[0] {
	case kindSpool, kindForwarded:
		return s.open(t.Name(), kindSpool)
	case kindSchedule:
		return s.open(t.Name(), kindSchedule)
	case kindLog:
		return s.openPartition(t.Name())
	}
	return nil, errMalformed
}

// Delivered deletes a parcel that the other node has imported. After it or TakeBack has succeeded, neither may be called again.
func (s *Set) Delivered(p *Parcel) error {
	if p.record == "" {
		p.delivered()
		return nil
	}
	return s.deleteParcel(p, &store.Batch{})
}

// TakeBack returns the entries of a parcel to the end of this node's queue with the name of its Target.
func (s *Set) TakeBack(p *Parcel) error {
	if p.record == "" {
		return nil
	}
	s.moving.Lock()
	defer s.moving.Unlock()
	if p.Deleted() {
		return nil
	}
	q, err := s.openTarget(p.Target)
	if err != nil {
		return err
	}
	b := store.Batch{Admitted: true}
	q.adopt(entriesOf(p.Entries), &b)
	return s.deleteParcel(p, &b)
}

func (s *Set) deleteParcel(p *Parcel, b *store.Batch) error {
	p.deleting <- struct{}{}
	defer func() { <-p.deleting }()
	if p.Deleted() {
		return nil
	}
	b.Indivisible = true
	b.DropRecord(p.record)
	if err := s.commit(b); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.deleted.Store(true)
	s.parcels = slices.DeleteFunc(s.parcels, func(x *Parcel) bool { return x == p })
	return nil
}
