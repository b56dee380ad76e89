package shared

import (
	"encoding/binary"
	"errors"
)

// The file and the messages between replicas consist of parts. A part is a series of entries:
// tag 1 | uvarint: length | data.
const (
	tagCollection = 'c' // the name of the collection of the following records
	tagPut        = 'p' // a record
	tagDelete     = 'd' // a record without a value
	tagSnapshot   = 'S' // a version: that of the following records
	tagChange     = 'C' // a link: the following records are the writes of a change
	tagStage      = 'E' // the end of that change
	tagCommit     = 'A' // a version: that of a staged change
	tagMember     = 'm' // state.member
	tagObsolete   = 'v' // only in the first file format
)

// partSize is the size from which a part is complete.
const partSize = 256 << 10

var errMalformed = errors.New("malformed data")

// encoder writes entries, and passes complete parts to emit, which must not keep them.
type encoder struct {
	emit func(part []byte) error
	part []byte
	err  error // the first one of emit
}

func (e *encoder) entry(tag byte, data string) {
	e.part = append(binary.AppendUvarint(append(e.part, tag), uint64(len(data))), data...)
	if len(e.part) >= partSize {
		_ = e.flush() // the last flush returns the error
	}
}

func (e *encoder) flush() error {
	if len(e.part) > 0 && e.err == nil {
		e.err = e.emit(e.part)
	}
	e.part = e.part[:0]
	return e.err
}

// fixed encodes a structure of numbers.
func fixed(v any) string {
	b, _ := binary.Append(nil, binary.BigEndian, v) // its size is fixed
	return string(b)
}

func (e *encoder) change(c change) {
	e.entry(tagChange, fixed(c.link))
	e.entry(tagCollection, c.collection)
	for _, w := range c.writes {
		if w.deleted {
			e.entry(tagDelete, string(w.record))
		} else {
			e.entry(tagPut, string(w.record))
		}
	}
	e.entry(tagStage, "")
}

// snapshot writes all records and their version.
func (e *encoder) snapshot(s *state) {
	e.entry(tagSnapshot, fixed(s.version))
	for collection, t := range s.trees {
		e.entry(tagCollection, collection)
		btreeOf(t).Ascend(func(r record) bool {
			e.entry(tagPut, string(r))
			return e.err == nil
		})
	}
}

// decoder reads a snapshot, if there is one, and the steps that follow it.
type decoder struct {
	step        func(func(*draft))
	known       *state // its records are used in place of equal ones, to save memory
	firstFormat bool

	snapshot   *draft
	change     *change // nil outside of one
	collection string
}

// decode reads a part, and does not keep it.
func (dec *decoder) decode(part []byte) error {
	for len(part) > 0 {
		size, n := binary.Uvarint(part[1:])
		if n <= 0 || size > uint64(len(part)-1-n) || !dec.entry(part[0], part[1+n:][:size]) {
			return errMalformed
		}
		part = part[1+n+int(size):]
	}
	return nil
}

func (dec *decoder) entry(tag byte, data []byte) (ok bool) {
	var err error
	switch c := dec.change; {
	case tag == tagCollection:
		dec.collection = string(data)
	case tag == tagPut, tag == tagDelete:
		return dec.write(write{record(data), tag == tagDelete})
	case tag == tagSnapshot:
		dec.snapshot = newState().draft()
		_, err = binary.Decode(data, binary.BigEndian, &dec.snapshot.version)
	case tag == tagChange:
		dec.change = new(change)
		_, err = binary.Decode(data, binary.BigEndian, &dec.change.link)
	case tag == tagStage && c != nil:
		c.collection, dec.change = dec.collection, nil
		dec.step(func(d *draft) { d.stage(*c) })
	case tag == tagCommit:
		var v version
		_, err = binary.Decode(data, binary.BigEndian, &v)
		dec.step(func(d *draft) { d.commit(v) })
	case tag == tagMember && dec.snapshot != nil:
		dec.snapshot.member = string(data)
	default:
		return tag == tagObsolete && dec.firstFormat
	}
	return err == nil
}

func (dec *decoder) write(w write) (ok bool) {
	if ok = w.record.valid(); ok && dec.firstFormat {
		w.record, ok = w.record.upgrade()
	}
	switch {
	case ok && dec.change != nil:
		dec.change.writes = append(dec.change.writes, w)
	case ok && dec.snapshot != nil:
		if mine := dec.known.get(dec.collection, w.record); mine == w.record {
			w.record = mine
		}
		dec.snapshot.store(dec.collection, w)
	default:
		return false
	}
	return true
}
