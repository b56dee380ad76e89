package spool

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// Address is the place of a parcel in a transfer to another node. The caller of Export assigns it.
type Address struct {
	To       uint64 // the node
	Transfer uint64
	Number   uint64 // within the transfer
}

// Target names the queue that gets the entries of a parcel: its kind in one byte, and its name.
type Target string

// kindForwarded is the kind of a Target from Forwarded.
const kindForwarded byte = 4

func target(kind byte, name string) Target { return Target(append([]byte{kind}, name...)) }

// Forwarded returns the Target of Spool.Export for the name of a spool.
func Forwarded(name string) Target { return target(kindForwarded, name) }

// IsForwarded reports whether t is from Forwarded.
func (t Target) IsForwarded() bool { return t != "" && t[0] == kindForwarded }

// Name returns the name of the queue.
func (t Target) Name() string { return string(t[min(1, len(t)):]) }

// Parcel is a page of entries on its way to another node. Immutable, except for Deleted.
//
// Its record is: To 8 | Number 8 | kind 1 | length of the name | name | entries.
type Parcel struct {
	Address
	Target  Target
	Entries []store.Entry // in their stored form

	record    string // its name; "" for a copy of a part of a Partition, which is not stored
	delivered func() // of such a copy: notes that the other node has it
	deleted   atomic.Bool
	deleting  chan struct{} // has an element during the commit that deletes the record, whose name the next parcel reuses
}

// Deleted reports whether the parcel is no longer stored. An operator may have purged it, and it must not be sent then.
func (p *Parcel) Deleted() bool { return p.deleted.Load() }

// Content returns the entries of the parcel.
func (p *Parcel) Content() []Entry { return entriesOf(p.Entries) }

func newParcel(a Address, t Target, entries []Entry) *Parcel {
	p := &Parcel{Address: a, Target: t, Entries: make([]store.Entry, len(entries)), deleting: make(chan struct{}, 1)}
	messages := make([]mqtt.Message, len(entries))
	for i := range entries {
		p.Entries[i] = entries[i].op(mqtt.SessionKey{}, &messages[i]).Entry
	}
	return p
}

// pack returns the parcel for entries that b removes from their queue, and adds its record to b.
func pack(a Address, t Target, entries []Entry, b *store.Batch) *Parcel {
	p := newParcel(a, t, entries)
	p.record = string(binary.BigEndian.AppendUint64([]byte(parcelRecord), a.Transfer))
	value := append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, a.To), a.Number), t[0])
	value = append(binary.AppendUvarint(value, uint64(len(t.Name()))), t.Name()...)
	b.PinRecord(p.record, AppendEntries(value, entries))
	return p
}

// parseParcel reads a record of pack. The messages refer to value.
func parseParcel(record string, value []byte) (*Parcel, error) {
	const header = 8 + 8 + 1
	if len(value) < header {
		return nil, errMalformed
	}
	p := &Parcel{To: binary.BigEndian.Uint64(value), Number: binary.BigEndian.Uint64(value[8:]), record: record,
		deleting: make(chan struct{}, 1)}
	if id := record[len(parcelRecord):]; len(id) == 8 { // absent in the store of an earlier version
		p.Transfer = binary.BigEndian.Uint64([]byte(id))
	}
	kind, rest := value[header-1], value[header:]
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil, errMalformed
	}
	end := n + int(size)
	p.Target = target(kind, string(rest[n:end]))
	var err error
	p.Entries, err = parseStored(rest[end:], pebblestore.ReadOps)
	return p, err
}

// parseStored reads the result of AppendEntries in the stored form, with pebblestore.ReadOps or CopyOps.
func parseStored(b []byte, read func([]byte, *store.Batch) error) ([]store.Entry, error) {
	var batch store.Batch
	if err := read(b, &batch); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	list := make([]store.Entry, len(batch.Ops))
	for i := range batch.Ops {
		if batch.Ops[i].Kind != store.Append {
			return nil, errMalformed
		}
		list[i] = batch.Ops[i].Entry
	}
	return list, nil
}

// entriesOf applies entryOf to a list.
func entriesOf(stored []store.Entry) []Entry {
	entries := make([]Entry, len(stored))
	for i := range stored {
		entries[i] = entryOf(&stored[i])
	}
	return entries
}
