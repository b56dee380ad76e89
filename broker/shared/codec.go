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
	tagDelete     = 'd' // a record; its value is omitted
	tagSeen       = 'v' // a changeID: one entry of the version vector
	tagChange     = 't' // a changeID: the change of the following records
	tagMember     = 'm' // state.member
	tagSum        = 's' // state.sum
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

func (e *encoder) id(tag byte, id changeID) {
	e.entry(tag, string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(id.writer)), id.stamp)))
}

// vector writes the entries of v that differ from those of known.
func (e *encoder) vector(v, known vector) {
	for w, stamp := range v {
		if known[w] != stamp {
			e.id(tagSeen, changeID{w, stamp})
		}
	}
}

func (e *encoder) write(w write) {
	if w.deleted {
		e.entry(tagDelete, string(w.record[:len(w.record)-len(w.record.value())]))
	} else {
		e.entry(tagPut, string(w.record))
	}
}

// state writes all records and the version vector.
func (e *encoder) state(s *state) {
	e.vector(s.seen, nil)
	for collection, t := range s.trees {
		e.entry(tagCollection, collection)
		t.Ascend(func(r record) bool {
			e.entry(tagPut, string(r))
			return e.err == nil
		})
	}
}

// entry is a decoded entry. Its tag says which field is set.
type entry struct {
	tag   byte
	text  string
	id    changeID
	write write
}

// decode calls f for each entry of a part. Entries do not refer to the part.
func decode(part []byte, f func(entry) error) error {
	for len(part) > 0 {
		size, n := binary.Uvarint(part[1:])
		if n <= 0 || size > uint64(len(part)-1-n) {
			return errMalformed
		}
		e, data := entry{tag: part[0]}, part[1+n:][:size]
		part = part[1+n+len(data):]
		switch e.tag {
		case tagPut, tagDelete:
			if e.write = (write{record(data), e.tag == tagDelete}); !e.write.record.valid() {
				return errMalformed
			}
		case tagSeen, tagChange:
			if len(data) != createdSize {
				return errMalformed
			}
			e.id = changeID{writer(binary.BigEndian.Uint64(data)), binary.BigEndian.Uint64(data[8:])}
		default:
			e.text = string(data)
		}
		if err := f(e); err != nil {
			return err
		}
	}
	return nil
}
