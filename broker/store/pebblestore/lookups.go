package pebblestore

import (
	"cmp"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// lookups has the iterators of a group that reads many entries. These are mostly consecutive, and an iterator finds the next one
// without opening the tables of each level again.
type lookups struct {
	count          int
	inline, shared *pebble.Iterator // nil until needed
}

// fewLookups is the number of entries that a group reads without an iterator.
const fewLookups = 32

var noClose = io.NopCloser(nil)

// getEntry is pebble.DB.Get for the record of an entry. It sets p.key. The value is valid until the next call at most.
func (p *plan) getEntry(at recordKey) (value []byte, c io.Closer, err error) {
	p.key = at.append(p.key[:0])
	p.lookups.count++
	if p.lookups.count <= fewLookups {
		return p.db.Get(p.key)
	}
	it := &p.lookups.inline
	if at.kind == kindShared {
		it = &p.lookups.shared
	}
	if *it == nil {
		if *it, err = p.db.NewIter(nil); err != nil {
			return nil, nil, err
		}
	}
	if !(*it).SeekPrefixGE(p.key) { // the prefix is the whole key, so this does not pass over deleted entries
		return nil, nil, cmp.Or((*it).Error(), pebble.ErrNotFound)
	}
	value, err = (*it).ValueAndErr()
	return value, noClose, err
}

// close ends a group.
func (l *lookups) close() {
	for _, it := range []*pebble.Iterator{l.inline, l.shared} {
		if it != nil {
			_ = it.Close() // getEntry has returned its error
		}
	}
	*l = lookups{}
}
