package pebblestore

import (
	"errors"
	"fmt"
	iofs "io/fs"
)

// manifest is what Pebble's manifest says about the other files.
type manifest struct {
	number   uint64
	firstLog uint64              // older logs were flushed to tables
	lastSeq  uint64              // no table has a change with a greater sequence number
	tables   map[uint64]keyRange // by number
}

// keyRange has two keys of the database. nil is unbounded.
type keyRange struct{ from, to []byte }

// Tags of the fields in a record of the manifest. Pebble has more, for features that no store uses.
// Its own decoder is in an internal package.
const (
	editComparer    = 1
	editFirstLog    = 2
	editNextFile    = 3
	editLastSeq     = 4
	editDeleteTable = 6
	editPreviousLog = 9
	editTable       = 100
	editTableExtras = 103
)

// apply reads one record of the manifest.
func (m *manifest) apply(record []byte) error {
	const anyValue = 1<<64 - 1
	d := view(record)
	key := func() []byte { // followed by sequence number and kind
		k := d.string()
		return []byte(k[:max(0, len(k)-8)])
	}
	for len(d.s) > 0 {
		switch tag := d.uvarint(anyValue); tag {
		case editComparer:
			d.string()
		case editFirstLog:
			m.firstLog = max(m.firstLog, d.uvarint(anyValue))
		case editNextFile, editPreviousLog:
			d.uvarint(anyValue)
		case editLastSeq:
			m.lastSeq = max(m.lastSeq, d.uvarint(anyValue))
		case editDeleteTable: // precedes editTable if a table moves to another level
			d.uvarint(anyValue)
			delete(m.tables, d.uvarint(anyValue))
		case editTable, editTableExtras: // level, number, size, keys, sequence numbers
			d.uvarint(anyValue)
			number := d.uvarint(anyValue)
			d.uvarint(anyValue)
			m.tables[number] = keyRange{key(), key()}
			d.uvarint(anyValue)
			d.uvarint(anyValue)
			for tag == editTableExtras && d.uvarint(anyValue) > 1 { // 1 ends the list
				d.string()
			}
		default:
			d.fail(errFlags)
		}
	}
	return d.err
}

// readManifest reads the manifest at path. damage describes what is wrong with it, or is "". A torn last
// record is normal after a crash, but not if it was synced. If syncedFile does not cover this manifest, all
// of it counts as synced if the store was closed cleanly.
//
// Pebble would treat any bad chunk as the end, and delete the tables that it then does not know.
func (s *files) readManifest(path string, synced syncState, clean bool) (m manifest, damage string, err error) {
	name := s.options.FS.PathBase(path)
	m = manifest{number: fileNumber(name), tables: map[uint64]keyRange{}}
	var records int
	var decodeErr error
	x, err := scanChunks(s.options.FS, path, 0, func(record []byte) {
		records++
		decodeErr = errors.Join(decodeErr, m.apply(record))
	})
	known := synced.manifest.number == m.number
	switch {
	case errors.Is(err, iofs.ErrNotExist):
		return m, name + " is missing", nil
	case err != nil:
		return m, "", err
	case x.readErr != nil:
		damage = fmt.Sprintf("%s cannot be read: %v", name, x.readErr)
	case known && x.valid < synced.manifest.size:
		damage = shortfall(name, x, synced.manifest.size)
	case records == 0, x.resumed, !known && (x.trailingData || x.bad && clean):
		damage = fmt.Sprintf("%s is unreadable at byte %d of %d", name, x.valid, x.size)
	case decodeErr != nil:
		damage = name + " has a record of an unknown format"
	}
	return m, damage, nil
}
