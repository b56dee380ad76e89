package spool

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// contents are a decoded Parcel.Data.
type contents struct {
	kind    byte
	name    string // of the queue that the entries come from
	entries []Entry
}

// appendParcel appends the Data of a parcel.
func appendParcel(b []byte, kind byte, name string, entries []Entry) []byte {
	b = binary.AppendUvarint(append(b, kind), uint64(len(name)))
	return AppendEntries(append(b, name...), entries)
}

// parseParcel is the inverse of appendParcel. The messages refer to data.
func parseParcel(data []byte) (*contents, error) {
	if len(data) == 0 || data[0] != kindSpool && data[0] != kindSchedule && data[0] != kindLog {
		return nil, errMalformed
	}
	rest := data[1:]
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil, errMalformed
	}
	entries, err := ParseEntries(rest[n+int(size):])
	return &contents{data[0], string(rest[n : n+int(size)]), entries}, err
}

// deduplicate removes the entries that the last receipt names. It returns the next receipt: the fingerprints of all entries, 8 bytes each.
func (c *contents) deduplicate(last []byte) (receipt []byte) {
	known := make(map[uint64]bool, len(last)/8)
	for ; len(last) >= 8; last = last[8:] {
		known[binary.BigEndian.Uint64(last)] = true
	}
	for i := range c.entries {
		receipt = binary.BigEndian.AppendUint64(receipt, c.entries[i].fingerprint())
	}
	c.entries = slices.DeleteFunc(c.entries, func(e Entry) bool { return known[e.fingerprint()] })
	return receipt
}

// fingerprint identifies an entry in its spool. A dead letter that is retried has the same ID, but another number.
func (e *Entry) fingerprint() uint64 {
	var b [24]byte
	for i, n := range [...]uint64{e.ID.Time, e.ID.Origin, e.Number} {
		binary.BigEndian.PutUint64(b[8*i:], n)
	}
	return xxhash.Sum64(b[:])
}
