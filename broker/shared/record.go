package shared

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"unsafe"
)

// record is a key with its value. It is one string, so that it needs one allocation and 16 bytes in a tree:
//
//	length of the key 2 | key | value
type record string

func newRecord(key, value string) record {
	return record(string([]byte{byte(len(key) >> 8), byte(len(key))}) + key + value)
}

// probe returns a record that has only a key, for searches and deletions.
func probe(key string) record { return newRecord(key, "") }

func (r record) keyEnd() int { return 2 + int(r[0])<<8 + int(r[1]) }

func (r record) key() string { return string(r[2:r.keyEnd()]) }

func (r record) value() string { return string(r[r.keyEnd():]) }

func (r record) valid() bool { return len(r) >= 2 && len(r) >= r.keyEnd() }

// bytes returns the record without a copy. The caller must not change the result.
func (r record) bytes() []byte { return unsafe.Slice(unsafe.StringData(string(r)), len(r)) }

// upgrade converts a record of the first file format, which has 16 bytes and a uvarint before the value.
func (r record) upgrade() (_ record, ok bool) {
	at := min(r.keyEnd()+16, len(r))
	_, n := binary.Uvarint(r.bytes()[at:])
	return r[:r.keyEnd()] + r[at+max(n, 0):], n > 0
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns what the record adds to the checksum of a state.
func (r record) checksum() uint64 { return uint64(crc32.Checksum(r.bytes(), castagnoli)) }

func less(a, b record) bool { return a.key() < b.key() }

func compareKeys(a, b record) int { return strings.Compare(a.key(), b.key()) }
