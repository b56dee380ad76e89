package pebblestore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// First bytes of keys.
const (
	tagSession  = 's'
	tagEntry    = 'e'
	tagMessage  = 'm'
	tagCount    = 'n'
	tagSummary  = 'q'
	tagRetained = 'r'
	tagDeleted  = 'z'

	tagSubscription = 'f'
)

var (
	keyFormat = []byte("!format")
	keyIDs    = []byte("!ids")
	keyClock  = []byte("!clock")
)

// kind is the type of a record of a session, in the order in which Queue reads them.
type kind uint8

const (
	kindState   kind = iota // of an entry in flight
	kindInbound             // packet identifier
	kindInline              // entry, message inside
	kindShared              // entry, reference to a message
	kindEnd
)

// recordKey identifies a record of a session. append encodes it as the database key.
type recordKey struct {
	sid    uint64
	kind   kind
	number uint64
}

const entryKeyLen = 1 + 8 + 1 + 8

func (k recordKey) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, tagEntry), k.sid)
	return binary.BigEndian.AppendUint64(append(b, byte(k.kind)), k.number)
}

// compare orders record keys as the database does.
func (k recordKey) compare(q recordKey) int {
	switch {
	case k.sid != q.sid:
		return cmp.Compare(k.sid, q.sid)
	case k.kind != q.kind:
		return cmp.Compare(k.kind, q.kind)
	}
	return cmp.Compare(k.number, q.number)
}

// parseRecordKey reads a key that begins with tagEntry.
func parseRecordKey(k []byte) (recordKey, error) {
	if len(k) != entryKeyLen || k[0] != tagEntry || kind(k[9]) >= kindEnd {
		return recordKey{}, fmt.Errorf("pebblestore: key %x is not that of an entry", k)
	}
	return recordKey{binary.BigEndian.Uint64(k[1:]), kind(k[9]), binary.BigEndian.Uint64(k[10:])}, nil
}

// appendID appends the key of a numbered record.
func appendID(b []byte, tag byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, tag), id)
}

// appendName appends the key of a named record.
func appendName(b []byte, tag byte, name mqtt.SessionKey) []byte {
	b = binary.AppendUvarint(append(b, tag), uint64(len(name.Mountpoint)))
	return append(append(b, name.Mountpoint...), name.ClientID...)
}

// parseName reads the key of a named record.
func parseName(k []byte) (mqtt.SessionKey, error) {
	n, w := binary.Uvarint(k[1:])
	if w <= 0 || n > uint64(len(k)-1-w) {
		return mqtt.SessionKey{}, fmt.Errorf("pebblestore: key %x has no name", k)
	}
	s := string(k[1+w:])
	return mqtt.SessionKey{Mountpoint: s[:n], ClientID: s[n:]}, nil
}

// after returns the first key that sorts after all keys with the prefix. The first byte of prefix is a tag.
func after(prefix []byte) []byte {
	end := bytes.TrimRight(prefix, "\xff")
	end = bytes.Clone(end)
	end[len(end)-1]++
	return end
}
