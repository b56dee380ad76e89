package pebblestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// codecVersion is the first byte of every record.
const codecVersion = 1

// Reasons why a record cannot be decoded.
var (
	errShort    = errors.New("is truncated")
	errTrailing = errors.New("has trailing bytes")
	errFlags    = errors.New("has unknown flags")
	errVersion  = errors.New("has an unknown version")
	errValue    = errors.New("has a value out of range")
)

// damaged returns the error for an unreadable record.
func damaged(key []byte, err error) error {
	return fmt.Errorf("pebblestore: the store is %w: record %q: %w; %s", ErrDamaged, key, err, remedy)
}

// decoder reads a record. It keeps the first error, and returns zero values after it.
type decoder struct {
	s   string
	err error
}

// view returns a decoder that reads b in place. Strings that it returns must be cloned if they are
// kept.
func view(b []byte) decoder { return decoder{s: unsafe.String(unsafe.SliceData(b), len(b))} }

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.s = ""
}

func (d *decoder) byte() byte {
	if len(d.s) == 0 {
		d.fail(errShort)
		return 0
	}
	b := d.s[0]
	d.s = d.s[1:]
	return b
}

func (d *decoder) version() {
	if v := d.byte(); d.err == nil && v != codecVersion {
		d.fail(errVersion)
	}
}

// uvarint reads a number no greater than limit.
func (d *decoder) uvarint(limit uint64) uint64 {
	if len(d.s) > 0 && uint64(d.s[0]) <= min(limit, 0x7f) { // most numbers have one byte
		return uint64(d.byte())
	}
	v, n := binary.Uvarint(unsafe.Slice(unsafe.StringData(d.s), min(len(d.s), binary.MaxVarintLen64)))
	switch {
	case n == 0:
		d.fail(errShort)
		return 0
	case n < 0 || v > limit:
		d.fail(errValue)
		return 0
	}
	d.s = d.s[n:]
	return v
}

// uint64 reads 8 bytes, big endian.
func (d *decoder) uint64() (v uint64) {
	for _, b := range []byte(d.take(8)) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (d *decoder) varint() int64 {
	u := d.uvarint(1<<64 - 1)
	return int64(u>>1) ^ -int64(u&1)
}

func (d *decoder) take(n uint64) string {
	if n > uint64(len(d.s)) {
		d.fail(errShort)
		return ""
	}
	s := d.s[:n]
	d.s = d.s[n:]
	return s
}

func (d *decoder) string() string { return d.take(d.uvarint(1 << 32)) }

func (d *decoder) qos(v byte) mqtt.QoS {
	if v > byte(mqtt.ExactlyOnce) {
		d.fail(errValue)
		return 0
	}
	return mqtt.QoS(v)
}

func (d *decoder) flags(known byte) byte {
	f := d.byte()
	if f&^known != 0 {
		d.fail(errFlags)
		return 0
	}
	return f
}

// end returns the first error. It also refuses trailing bytes.
func (d *decoder) end() error {
	if d.err == nil && len(d.s) > 0 {
		d.err = errTrailing
	}
	return d.err
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// appendTime writes a wall-clock time: seconds since 1970, then nanoseconds.
func appendTime(b []byte, t time.Time) []byte {
	return binary.AppendUvarint(binary.AppendVarint(b, t.Unix()), uint64(t.Nanosecond()))
}

func (d *decoder) time() time.Time {
	sec := d.varint()
	return time.Unix(sec, int64(d.uvarint(999_999_999)))
}

// Flags of a message; bits 3 and 4 are its QoS.
const (
	msgRetain    = 1 << 0
	msgExpires   = 1 << 1
	msgPublisher = 1 << 2
	msgQoSShift  = 3
	msgID        = 1 << 5 // the message identifier of the cluster follows
	msgKnown     = 0x3f
)

// appendMessage writes
//
//	flags 1 | [ID 8] | [expires] | lengths of: mountpoint, topic, [publisher: mountpoint,
//	client identifier], properties, payload | these in the same order
//
// The publisher's mountpoint includes the owner, see store.AppendPublisher.
func appendMessage(b []byte, m *mqtt.Message) []byte {
	flags := byte(m.QoS) << msgQoSShift
	if m.Retain {
		flags |= msgRetain
	}
	if !m.Expires.IsZero() {
		flags |= msgExpires
	}
	if m.Publisher != (mqtt.SessionKey{}) || m.StoresOwner() || m.Trace != nil {
		flags |= msgPublisher
	}
	if m.ID != 0 {
		flags |= msgID
	}
	b = append(b, flags)
	if flags&msgID != 0 {
		b = binary.BigEndian.AppendUint64(b, m.ID)
	}
	if flags&msgExpires != 0 {
		b = appendTime(b, m.Expires)
	}
	b = binary.AppendUvarint(b, uint64(len(m.Mountpoint)))
	b = binary.AppendUvarint(b, uint64(len(m.Topic)))
	if flags&msgPublisher != 0 {
		b = binary.AppendUvarint(b, uint64(store.PublisherLen(m)))
		b = binary.AppendUvarint(b, uint64(len(m.Publisher.ClientID)))
	}
	b = binary.AppendUvarint(b, uint64(len(m.Properties)))
	b = binary.AppendUvarint(b, uint64(len(m.Payload)))
	b = append(append(b, m.Mountpoint...), m.Topic...)
	b = append(store.AppendPublisher(b, m), m.Publisher.ClientID...)
	return append(append(b, m.Properties...), m.Payload...)
}

// message reads what appendMessage wrote. The result does not refer to the record: its strings
// share one allocation, and each slice has its own.
func (d *decoder) message() *mqtt.Message { return d.messageInto(&mqtt.Message{}, true) }

// messageInto reads a message into m, which must be zero, and returns it. Without clone it refers to the record.
func (d *decoder) messageInto(m *mqtt.Message, clone bool) *mqtt.Message {
	const most = 1 << 32
	flags := d.flags(msgKnown)
	m.Retain = flags&msgRetain != 0
	m.QoS = d.qos(flags >> msgQoSShift & 3)
	if flags&msgID != 0 {
		m.ID = d.uint64()
	}
	if flags&msgExpires != 0 {
		m.Expires = d.time()
	}
	var n [6]uint64
	n[0], n[1] = d.uvarint(most), d.uvarint(most)
	if flags&msgPublisher != 0 {
		n[2], n[3] = d.uvarint(most), d.uvarint(most)
	}
	n[4], n[5] = d.uvarint(most), d.uvarint(most)
	names, rest := d.take(n[0]+n[1]+n[2]+n[3]), d.take(n[4]+n[5])
	if d.err != nil {
		return nil
	}
	data := unsafe.Slice(unsafe.StringData(rest), len(rest))
	long := len(names) > mqtt.NameAllowance
	if clone && !long {
		names = strings.Clone(names)
	}
	m.Mountpoint, names = names[:n[0]], names[n[0]:]
	m.Topic, names = names[:n[1]], names[n[1]:]
	if clone && long { // the topic may outlive the others in the output of a client, which is charged for it alone
		m.Mountpoint, m.Topic, names = strings.Clone(m.Mountpoint), strings.Clone(m.Topic), strings.Clone(names)
	}
	store.ParsePublisher(names[:n[2]], m)
	m.Publisher.ClientID = names[n[2]:]
	if n[4] > 0 {
		m.Properties = data[:n[4]:n[4]]
	}
	if n[5] > 0 {
		m.Payload = data[n[4]:]
	}
	if clone {
		m.Properties, m.Payload = bytes.Clone(m.Properties), bytes.Clone(m.Payload)
	}
	return m
}
