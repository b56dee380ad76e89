package shared

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"unsafe"
)

// A writer is the source of changes. Its two lowest bits are its kind.
type writer uint64

// Kinds of writers.
const (
	memberWriter     writer = iota // a member of a cluster
	standaloneWriter               // a broker without a cluster
	adoptedWriter                  // one record from outside, see Collection.Adopt
	kindMask         writer = 3
)

func (w writer) kind() writer { return w & kindMask }

func newWriter(kind writer) writer {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return writer(binary.BigEndian.Uint64(b[:]))&^kindMask | kind
}

// changeID identifies a change. The stamps of one writer increase.
type changeID struct {
	writer writer
	stamp  uint64 // microseconds since 1970, or more if an earlier change had a later stamp
}

func (a changeID) compare(b changeID) int {
	return cmp.Or(cmp.Compare(a.stamp, b.stamp), cmp.Compare(a.writer, b.writer))
}

// vector has the stamp of the last change of each writer.
type vector map[writer]uint64

func (v vector) has(id changeID) bool { return v[id.writer] >= id.stamp }

func (v vector) includes(other vector) bool {
	for w, stamp := range other {
		if v[w] < stamp {
			return false
		}
	}
	return true
}

// record is a key with its value and history. It is one string, so that it needs one allocation and 16 bytes in a tree:
//
//	length of the key 2 | key | created: writer 8, stamp 8 | uvarint: stamp of the last update - stamp | value
type record string

const createdSize = 16

func newRecord(key string, created changeID, updated uint64, value string) record {
	var buf [2 + createdSize + binary.MaxVarintLen64]byte
	head := binary.BigEndian.AppendUint16(buf[:0], uint16(len(key)))
	head = binary.BigEndian.AppendUint64(head, uint64(created.writer))
	head = binary.BigEndian.AppendUint64(head, created.stamp)
	head = binary.AppendUvarint(head, updated-created.stamp)
	var b strings.Builder
	b.Grow(len(head) + len(key) + len(value))
	b.Write(head[:2])
	b.WriteString(key)
	b.Write(head[2:])
	b.WriteString(value)
	return record(b.String())
}

// probe returns a record that has only a key, for searches.
func probe(key string) record {
	return record(string([]byte{byte(len(key) >> 8), byte(len(key))}) + key)
}

func (r record) keyEnd() int { return 2 + int(r[0])<<8 + int(r[1]) }

func (r record) key() string { return string(r[2:r.keyEnd()]) }

// bytes returns the record without a copy. The caller must not change the result.
func (r record) bytes() []byte { return unsafe.Slice(unsafe.StringData(string(r)), len(r)) }

func (r record) created() changeID {
	b := r.bytes()[r.keyEnd():]
	return changeID{writer(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}
}

// body returns the time from the creation to the last update, and the value.
func (r record) body() (age uint64, value string) {
	at := r.keyEnd() + createdSize
	age, n := binary.Uvarint(r.bytes()[at:])
	return age, string(r[at+n:])
}

func (r record) value() string {
	_, value := r.body()
	return value
}

func (r record) valid() bool {
	if len(r) < 2 || len(r) <= r.keyEnd()+createdSize {
		return false
	}
	_, n := binary.Uvarint(r.bytes()[r.keyEnd()+createdSize:])
	return n > 0
}

// wins reports whether r replaces another record of its key. The result is the same on all nodes.
func (r record) wins(other record) bool {
	age, value := r.body()
	otherAge, otherValue := other.body()
	return cmp.Or(r.created().compare(other.created()), cmp.Compare(age, otherAge), strings.Compare(value, otherValue)) > 0
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns what the record adds to the checksum of a state.
func (r record) checksum() uint64 { return uint64(crc32.Checksum(r.bytes(), castagnoli)) }

func less(a, b record) bool { return a.key() < b.key() }

func compareKeys(a, b record) int { return strings.Compare(a.key(), b.key()) }
