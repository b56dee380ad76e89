package pebblestore

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// reclaimLimit is the maximum number of references in one reclaimStep.
	reclaimLimit = 2048
	// overdueLimit is about the maximum number in one group. It bounds the delay of that group's commits, and its memory.
	overdueLimit = 32 * reclaimLimit
	// referenceBytes is about the size of a reference on the disk.
	referenceBytes = 16
)

// reclaimDebt makes reclaim keep up with writers. The messages of deleted sessions count towards no quota, so they could
// otherwise fill the disk.
type reclaimDebt struct {
	lag  int64 // bytes that were written since there was nothing to reclaim, less those that reclaim has freed; never negative
	owed int64 // bytes that reclaim must free in the next group
}

// wrote counts the bytes of a group's batches. If the lag exceeds an allowance, the next group must free twice as much; 0 = no limit.
// Later groups owe nothing for it, so small commits are fast again as soon as the large ones end.
func (d *reclaimDebt) wrote(bytes, allowance int64) {
	d.lag, d.owed = d.lag+bytes, 0
	if allowance > 0 && d.lag > allowance {
		d.owed = 2 * bytes
	}
}

func (d *reclaimDebt) freed(bytes int64) { d.lag, d.owed = max(0, d.lag-bytes), max(0, d.owed-bytes) }

// keepUp counts a group of so many bytes against the result of Options.MaxGrowth. Paying the debt delays all commits, so writers are
// first asked to slow down.
func (s *Store) keepUp(bytes, limit int64) {
	d := &s.plan.debt
	d.wrote(bytes, limit/2)
	if limit > 0 && d.lag > limit/8 && len(s.plan.deleted) > 0 && s.options.Lagging != nil {
		s.options.Lagging()
	}
}

// reclaim releases some references of deleted sessions. It is called before the group's batches are planned.
func (p *plan) reclaim() error {
	for total, enough := 0, p.refs.read+2*maxGroup; len(p.deleted) > 0; {
		read := p.refs.read
		n, err := p.reclaimStep()
		total += n + 1
		p.debt.freed(int64(n+1)*referenceBytes + p.refs.read - read)
		if err != nil || p.debt.owed == 0 || total >= overdueLimit || p.refs.read >= enough {
			return err
		}
	}
	p.debt = reclaimDebt{}
	return nil
}

// reclaimStep releases some references of the first deleted session, and returns their number.
//
// It deletes them one by one. After each range deletion, the next read would sort all those in the memtable again.
func (p *plan) reclaimStep() (int, error) {
	sid := p.deleted[0]
	first := p.reclaimed // behind the tombstones of earlier groups
	p.reclaimed = nil
	if first == nil {
		first = recordKey{sid, kindShared, 0}.append(nil)
	}
	it, err := p.db.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: recordKey{sid, kindEnd, 0}.append(nil)})
	if err != nil {
		return 0, err
	}
	defer it.Close()
	n, enough := 0, p.refs.read+maxTailBytes
	var last []byte
	ok := it.First()
	for ; ok && n < reclaimLimit && p.refs.read < enough; ok = it.Next() {
		d := view(it.Value())
		d.delivery()
		mid := d.reference()
		if err := d.end(); err != nil {
			return 0, damaged(it.Key(), err)
		}
		if err := p.refs.release(p, mid); err != nil {
			return 0, err
		}
		if err := p.b.Delete(it.Key(), nil); err != nil {
			return 0, err
		}
		last = append(last[:0], it.Key()...)
		n++
	}
	if err := it.Error(); err != nil {
		return 0, err
	}
	p.trimmed = p.trimmed || n > 0
	if ok {
		p.reclaimed = append(last, 0)
		return n, nil
	}
	p.deleted = p.deleted[1:]
	return n, p.b.Delete(appendID(nil, tagDeleted, sid), nil)
}

// readDeleted returns the deleted sessions that still have references to shared messages.
func readDeleted(db *pebble.DB) (sids []uint64, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: appendID(nil, tagDeleted, 1), UpperBound: []byte{tagDeleted + 1}})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		if len(it.Key()) != 9 {
			return nil, damaged(it.Key(), errShort)
		}
		sids = append(sids, binary.BigEndian.Uint64(it.Key()[1:]))
	}
	return sids, it.Error()
}
