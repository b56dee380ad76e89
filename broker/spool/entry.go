package spool

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// ID identifies an entry in the whole cluster. It stays the same after a failover, on another node, in a dead-letter
// spool and after a retry. Comparable.
type ID struct {
	Time   uint64 // of the arrival, in nanoseconds since 1970
	Origin uint64 // random; the spool that has taken the message, since the start of its node
}

// AppendText appends the ID as 32 hexadecimal digits, which sort by time. It never fails.
func (id ID) AppendText(b []byte) ([]byte, error) {
	var raw [16]byte
	binary.BigEndian.PutUint64(raw[:], id.Time)
	binary.BigEndian.PutUint64(raw[8:], id.Origin)
	return hex.AppendEncode(b, raw[:]), nil
}

// String returns the text of AppendText.
func (id ID) String() string {
	b, _ := id.AppendText(make([]byte, 0, 32))
	return string(b)
}

// ParseID reads the result of ID.String.
func ParseID(text string) (ID, error) {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != 16 {
		return ID{}, fmt.Errorf("%q is not an ID, which has 32 hexadecimal digits", text)
	}
	return ID{binary.BigEndian.Uint64(raw), binary.BigEndian.Uint64(raw[8:])}, nil
}

// idSource makes the IDs of one spool. The zero value is ready.
type idSource struct{ last ID }

// clockStep is how far the clock must have gone back for IDs to follow it. Publishers read the clock before they take
// the lock, so small steps are normal.
const clockStep = time.Minute

func (s *idSource) next(now time.Time) ID {
	t := nanos(now)
	if s.last.Origin == 0 || t+uint64(clockStep) < s.last.Time {
		s.last = ID{Origin: rand.Uint64() | 1}
	}
	s.last.Time = max(s.last.Time+1, t)
	return s.last
}

func nanos(t time.Time) uint64 { return uint64(max(t.UnixNano(), 1)) }

// Entry is a message in a spool.
type Entry struct {
	// Number is the position in this spool on this node. Numbers ascend, but are not consecutive.
	Number uint64
	ID     ID
	// Message must not be changed. It may have expired. Its field ID has no meaning outside this package.
	Message *mqtt.Message
	Reason  string    // why a dead letter was rejected
	Due     time.Time // of an entry of a Schedule, otherwise zero
	// Note is what Config.Note has returned when the message arrived. It stays with the entry like its ID, and counts
	// towards the limit of the spool.
	Note []byte
}

// size returns the bytes that the entry counts in a Spool.
func (e *Entry) size() int64 { return int64(e.Message.Size() + len(e.Note) + len(e.Reason)) }

// Time returns when the message arrived at the broker.
func (e *Entry) Time() time.Time { return time.Unix(0, int64(e.ID.Time)) }

// op returns the operation that stores e. It puts the stored message into m: a message that is shared with another
// queue would be stored apart from its entry, and could not be deleted as part of a range.
//
// The stored form uses only fields that all versions of the store have. Message.ID is ID.Origin. Unless ID.Time is the
// number and there is nothing else, Delivery.Share has ID.Time, Due and Note as its name, and Reason as its filter.
func (e *Entry) op(key mqtt.SessionKey, m *mqtt.Message) store.Op {
	*m = *e.Message
	m.ID, m.Origin, m.Received = e.ID.Origin, 0, 0
	q := mqtt.Queued{Number: e.Number, Message: m}
	if e.ID.Time != e.Number || e.Reason != "" || !e.Due.IsZero() || len(e.Note) > 0 {
		times := binary.BigEndian.AppendUint64(make([]byte, 0, 16), e.ID.Time)
		if !e.Due.IsZero() {
			times = binary.BigEndian.AppendUint64(times, nanos(e.Due))
		} else if len(e.Note) > 0 {
			times = binary.BigEndian.AppendUint64(times, 0)
		}
		q.Delivery.Share = &mqtt.Share{Name: string(append(times, e.Note...)), Filter: e.Reason}
	}
	return store.Op{Kind: store.Append, Key: key, Entry: store.Entry{Queued: q}}
}

// entryOf is the inverse of Entry.op.
func entryOf(x *store.Entry) Entry {
	e := Entry{Number: x.Number, ID: ID{x.Number, x.Message.ID}, Message: x.Message}
	if note := x.Delivery.Share; note != nil && len(note.Name) >= 8 {
		e.ID.Time, e.Reason = binary.BigEndian.Uint64([]byte(note.Name[:8])), note.Filter
		if len(note.Name) >= 16 {
			if due := binary.BigEndian.Uint64([]byte(note.Name[8:16])); due != 0 {
				e.Due = time.Unix(0, int64(due))
			}
		}
		if len(note.Name) > 16 {
			e.Note = []byte(note.Name[16:])
		}
	}
	return e
}

// AppendEntries appends entries in a form that another node can read with ParseEntries.
func AppendEntries(b []byte, entries []Entry) []byte {
	ops, messages := make([]store.Op, len(entries)), make([]mqtt.Message, len(entries))
	for i := range entries {
		ops[i] = entries[i].op(mqtt.SessionKey{}, &messages[i])
	}
	return pebblestore.AppendOps(b, ops)
}

var errMalformed = errors.New("spool: malformed entries")

// ParseEntries reads the result of AppendEntries. Like those of Spool.Read, each entry has its own memory.
func ParseEntries(b []byte) ([]Entry, error) {
	stored, err := parseStored(b, pebblestore.CopyOps)
	return entriesOf(stored), err
}
