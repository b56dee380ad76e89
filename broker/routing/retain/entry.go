package retain

import (
	"hash/maphash"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// entry is the retained message of one topic in 32 bytes, where mqtt.Message has 176. It refers to
// the topic name, payload and client identifier of the stored message. Map and tree share the
// entry, so that replacing a message changes neither.
type entry struct {
	name    *byte // topic name, nameLen bytes
	data    *byte
	nameLen uint32
	dataLen uint32
	origin  *origin // immutable; nil = no message
}

// origin has the common properties of one publisher's messages. Many entries may share one.
type origin struct {
	client     string
	properties *properties // nil for most messages
	owner      mqtt.Principal
	flags      uint64 // QoS in bits 0 and 1, RETAIN in bit 2, round above
}

const (
	flagRetain = 1 << 2
	roundBit   = 3
)

// round returns the round of the store in which the message was stored.
func (o *origin) round() uint64 { return o.flags >> roundBit }

// properties has the fields that few retained messages have.
type properties struct {
	properties []byte
	expires    time.Time
	mountpoint string // of the publisher, if foreign
	names      int32  // mqtt.Message.ExcessNameBytes
	foreign    bool   // the publisher's mountpoint is not the message's
}

// origins caches the last origins by client identifier. Guarded by the lock of its space.
type origins struct {
	seed maphash.Seed
	last [64]*origin
}

// of returns the origin for m: its publisher and properties, and the round in which it is stored. It
// may be one that an earlier message of the same client uses.
func (s *origins) of(m *mqtt.Message, round uint64) *origin {
	f := origin{client: m.Publisher.ClientID, owner: m.Owner, flags: round<<roundBit | uint64(m.QoS)}
	if m.Retain {
		f.flags |= flagRetain
	}
	if needsProperties(m) {
		foreign := m.Publisher.Mountpoint != m.Mountpoint
		f.properties = &properties{properties: m.Properties, expires: m.Expires, names: int32(m.ExcessNameBytes()), foreign: foreign}
		if foreign {
			f.properties.mountpoint = m.Publisher.Mountpoint
		}
		return new(f)
	}
	place := &s.last[maphash.String(s.seed, f.client)%uint64(len(s.last))]
	if *place == nil || **place != f {
		*place = new(f)
	}
	return *place
}

// needsProperties reports whether m has any of the fields of properties.
func needsProperties(m *mqtt.Message) bool {
	return len(m.Properties) > 0 || !m.Expires.IsZero() || m.Publisher.Mountpoint != m.Mountpoint || m.ExcessNameBytes() > 0
}

// entryOf returns the entry of m.
func entryOf(m *mqtt.Message, f *origin) entry {
	return entry{name: unsafe.StringData(m.Topic), nameLen: uint32(len(m.Topic)),
		data: unsafe.SliceData(m.Payload), dataLen: uint32(len(m.Payload)), origin: f}
}

func (e *entry) topic() string { return unsafe.String(e.name, e.nameLen) }

func (e *entry) payload() []byte { return unsafe.Slice(e.data, e.dataLen) }

// paidBy returns the mountpoint that is charged with an entry in some mountpoint.
func (e *entry) paidBy(mountpoint string) string {
	if p := e.origin.properties; p != nil {
		return ledger.PaidBy(mountpoint, p.mountpoint)
	}
	return mountpoint
}

// message restores the message in m.
func (e *entry) message(mountpoint string, m *mqtt.Message) {
	f := e.origin
	*m = mqtt.Message{Mountpoint: mountpoint, Topic: e.topic(), Payload: e.payload(),
		Publisher: mqtt.SessionKey{Mountpoint: mountpoint, ClientID: f.client}, QoS: mqtt.QoS(f.flags & 3),
		Retain: f.flags&flagRetain != 0, Owner: f.owner}
	if r := f.properties; r != nil {
		m.Properties, m.Expires = r.properties, r.expires
		if r.foreign {
			m.Publisher.Mountpoint = r.mountpoint
		}
	}
}

// is reports whether the entry is of m, or of a message that cannot be distinguished from it: the
// same payload in the same memory, and equal fields.
func (e *entry) is(m *mqtt.Message) bool {
	var o mqtt.Message
	e.message(m.Mountpoint, &o)
	return address(o.Payload) == address(m.Payload) && len(o.Payload) == len(m.Payload) &&
		o.Publisher == m.Publisher && o.QoS == m.QoS && o.Retain == m.Retain &&
		o.Expires.Equal(m.Expires) && address(o.Properties) == address(m.Properties) &&
		len(o.Properties) == len(m.Properties)
}

// address returns the address of the first byte, or nil if the slice is empty.
func address(p []byte) *byte {
	if len(p) == 0 {
		return nil
	}
	return &p[0]
}

func (e *entry) expired(now time.Time) bool {
	return e.expires() && !now.Before(e.origin.properties.expires)
}

// expires reports whether the message has an expiry time.
func (e *entry) expires() bool {
	return e.origin.properties != nil && !e.origin.properties.expires.IsZero()
}

// overhead is the memory of a message in bytes beyond topic, payload and properties: its entry, its
// parts of map and tree, and rounding.
const overhead = int64(unsafe.Sizeof(entry{})) + 56

func (e *entry) bytes() int64 {
	n := overhead + int64(e.nameLen) + int64(e.dataLen)
	if r := e.origin.properties; r != nil {
		n += propertiesOverhead + int64(len(r.properties)) + int64(r.names)
	}
	return n
}

const propertiesOverhead = int64(unsafe.Sizeof(origin{}) + unsafe.Sizeof(properties{}))

// Snapshot is the retained message of a topic at one moment, or none. Immutable.
type Snapshot struct {
	entry      entry
	mountpoint string
}

// Exists reports whether there was a message.
func (s Snapshot) Exists() bool { return s.entry.origin != nil }

// Message returns the message, or nil. It shares the memory of the stored message and is read-only.
func (s Snapshot) Message() *mqtt.Message {
	if !s.Exists() {
		return nil
	}
	m := new(mqtt.Message)
	s.entry.message(s.mountpoint, m)
	return m
}

// messageAllocator allocates messages for a page in chunks of growing size.
type messageAllocator struct {
	free  []mqtt.Message
	chunk int
}

// Chunks have one, four, then sixteen messages.
const maxChunk = 16

// maxChunked is the size in bytes above which a message is allocated alone. One queued message keeps
// the payloads of its whole chunk in memory, also after they were deleted from the store.
const maxChunked = 512

// next returns memory for the message of e. A tenant would not be charged for the rest of a chunk, so only the default mountpoint has them.
func (l *messageAllocator) next(mountpoint string, e *entry) *mqtt.Message {
	if mountpoint != "" || e.bytes() > maxChunked {
		return new(mqtt.Message)
	}
	if len(l.free) == 0 {
		l.chunk = min(max(1, 4*l.chunk), maxChunk)
		l.free = make([]mqtt.Message, l.chunk)
	}
	m := &l.free[0]
	l.free = l.free[1:]
	return m
}
