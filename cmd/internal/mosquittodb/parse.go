package mosquittodb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

const (
	signature  = "\x00\xb5\x00mosquitto db"
	versionAt  = len(signature) + 4
	recordsAt  = versionAt + 4
	recordHead = 8
)

// Types of records.
const (
	recordHeader = iota + 1
	recordMessage
	recordEntry
	recordRetained
	recordSubscription
	recordSession
)

// States of a queue entry that matter here. The others precede sending, or belong to inbound messages.
const (
	stateAwaitPuback  = 3
	stateAwaitPubrec  = 5
	stateResendPubrel = 6
	stateAwaitPubcomp = 9
	stateLast         = 11
)

const (
	neverExpires      = math.MaxUint32 // session expiry interval; also that of all MQTT 3.x sessions
	maxSubscriptionID = 268435455
	maxTime           = 1 << 33 // in the year 2242
)

// Error says what is wrong with a file, and where.
type Error struct {
	Offset int // in bytes: the start of the record, or of the field if it precedes the records
	Text   string
}

func (e *Error) Error() string { return fmt.Sprintf("offset %d: %s", e.Offset, e.Text) }

// File is the content of a mosquitto.db.
type File struct {
	// Incomplete is set if all records are valid, but later ones seem to be missing. In rare cases Mosquitto writes
	// such a file itself.
	Incomplete *Error

	shutdown bool // it was written when Mosquitto stopped
	sessions []*session
	retained []*message

	unusedMessages      int // that no record refers to
	unusedSubscriptions int // of sessions that are not in the file
	invalidProperties   int // messages whose properties were removed
}

type message struct {
	mqtt.Message
	offset int
	used   bool // a record refers to it
}

type session struct {
	id, user string
	// userUncertain is set if the client may have been anonymous, see parser.user.
	userUncertain bool
	interval      uint32    // session expiry interval in seconds
	expires       time.Time // zero if the client was connected, or if the session never expires
	subscriptions []mqtt.Subscription
	outbound      []entry
	inbound       []entry // QoS 2 messages from the client that wait for PUBREL
}

type entry struct {
	message  *message // may be nil for an inbound entry
	delivery mqtt.Delivery
	packetID uint16
	sent     bool // the client may have received PUBLISH
	released bool // the client has sent PUBREC
}

// Parse reads a whole file. The result refers to data, which must not change. The error is an *Error.
func Parse(data []byte) (*File, error) {
	version, err := parseVersion(data)
	if err != nil {
		return nil, err
	}
	p := parser{version: version, byNumber: map[uint64]*message{}, byID: map[string]*session{}}
	for p.offset = recordsAt; p.offset < len(data) || p.offset == recordsAt; {
		rest := data[p.offset:]
		if len(rest) < recordHead {
			return nil, &Error{p.offset, "the file is truncated: it ends before the end of a record header"}
		}
		kind, length := binary.BigEndian.Uint32(rest), binary.BigEndian.Uint32(rest[4:])
		if kind == 0 || kind > recordSession {
			return nil, &Error{p.offset, fmt.Sprintf("the file is damaged: unknown record type %d", kind)}
		}
		rest = rest[recordHead:]
		if uint64(length) > uint64(len(rest)) {
			return nil, &Error{p.offset, fmt.Sprintf("the file is truncated or damaged: a record needs %d bytes, but only %d are left", length, len(rest))}
		}
		p.body = rest[:length]
		p.record(kind)
		if p.problem != "" {
			return nil, &Error{p.offset, "the file is damaged: " + p.problem}
		}
		p.offset += recordHead + int(length)
	}
	p.checkEnd()
	return &p.file, nil
}

func parseVersion(data []byte) (uint32, error) {
	switch {
	case len(data) == 0:
		return 0, &Error{0, "the file is empty"}
	case bytes.HasPrefix(data, []byte("SQLite format 3")):
		return 0, &Error{0, "this is an SQLite database, but only the file that Mosquitto writes with `persistence true` can be imported"}
	case !strings.HasPrefix(signature, string(data[:min(len(data), len(signature))])):
		return 0, &Error{0, "this is not a persistence file of Mosquitto: its signature is missing"}
	case len(data) < recordsAt:
		return 0, &Error{len(data), "the file is truncated: it ends before the first record"}
	}
	version := binary.BigEndian.Uint32(data[versionAt:])
	switch version {
	case 5, 6:
		return version, nil
	case 2, 3, 4:
		return 0, &Error{versionAt, fmt.Sprintf("format version %d of Mosquitto 1.5 or older is not supported: "+
			"run Mosquitto 1.6 or later with this file until the clients have reconnected", version)}
	}
	return 0, &Error{versionAt, fmt.Sprintf("unknown format version %d: versions 5 and 6 are supported", version)}
}

// parser reads records. After a problem, its methods return zero values until the end of the record.
type parser struct {
	file     File
	version  uint32
	messages []*message
	byNumber map[uint64]*message
	byID     map[string]*session
	lastUser string // of the previous session that had one

	offset  int    // of the current record
	body    []byte // what is left of it
	problem string
}

// require records a problem unless ok. Texts must not quote the file, since damage can put a payload anywhere.
func (p *parser) require(ok bool, problem string) {
	if !ok && p.problem == "" {
		p.problem = problem
	}
}

func (p *parser) take(n uint32) []byte {
	p.require(uint64(n) <= uint64(len(p.body)), "the fields of a record exceed its length")
	if p.problem != "" {
		return nil
	}
	b := p.body[:n:n]
	p.body = p.body[n:]
	return b
}

// integer reads a big-endian integer of n bytes.
func (p *parser) integer(n uint32) (x uint64) {
	for _, b := range p.take(n) {
		x = x<<8 | uint64(b)
	}
	return x
}

func (p *parser) length() uint32 { return uint32(p.integer(2)) }

func (p *parser) flag(x uint64) bool {
	p.require(x <= 1, "a flag is neither 0 nor 1")
	return x == 1
}

func (p *parser) qos() mqtt.QoS {
	q := mqtt.QoS(p.integer(1))
	p.require(q <= mqtt.ExactlyOnce, "invalid QoS")
	return q
}

// time reads a time in either byte order. Only one of them gives a plausible value.
func (p *parser) time() time.Time {
	t := p.integer(8)
	t = min(t, bits.ReverseBytes64(t))
	p.require(t < maxTime, "invalid expiry time")
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(int64(t), 0)
}

func (p *parser) text(n uint32) string {
	s := string(p.take(n))
	p.require(utf8.ValidString(s) && !strings.Contains(s, "\x00"), "a name is not valid UTF-8")
	return s
}

// properties reads the rest of the record, and returns the properties without their length.
func (p *parser) properties() []byte {
	if len(p.body) == 0 {
		return nil
	}
	length, n := binary.Uvarint(p.body)
	p.require(n > 0 && length == uint64(len(p.body)-n), "the properties of a record do not match its length")
	if p.problem != "" {
		return nil
	}
	p.take(uint32(n))
	if length == 0 {
		return nil
	}
	return p.take(uint32(length))
}

func (p *parser) record(kind uint32) {
	p.require((kind == recordHeader) == (p.offset == recordsAt), "the header record is missing or repeated")
	switch kind {
	case recordHeader:
		p.header()
	case recordMessage:
		p.message()
	case recordSession:
		p.session()
	case recordEntry:
		p.entry()
	case recordSubscription:
		p.subscription()
	case recordRetained:
		m := p.byNumber[p.integer(8)]
		p.require(m != nil, "a retained message is missing")
		if m != nil {
			m.used = true
			p.file.retained = append(p.file.retained, m)
		}
	}
	p.require(len(p.body) == 0, "a record is longer than its fields")
}

func (p *parser) header() {
	p.take(8)
	p.file.shutdown = p.flag(p.integer(1))
	p.require(p.integer(1) == 8, "message numbers do not have 8 bytes")
	p.take(uint32(min(len(p.body), 6)))
}

func (p *parser) message() {
	number, m := p.integer(8), &message{offset: p.offset}
	m.Expires = p.time()
	payloadLen := uint32(p.integer(4))
	p.take(2)
	idLen, userLen, topicLen := p.length(), p.length(), p.length()
	p.take(2)
	m.QoS, m.Retain = p.qos(), p.flag(p.integer(1))
	m.Publisher.ClientID = p.text(idLen)
	if user := p.take(userLen); len(user) > 0 && m.Retain {
		m.Owner = mqtt.Identity{Name: string(user)}.Principal()
	}
	m.Topic, m.Payload, m.Properties = p.text(topicLen), p.take(payloadLen), p.properties()
	p.require(topic.ValidateName(m.Topic, 0) == nil, "a message has an invalid topic name")
	if _, err := packet.DecodeProperties(m.Properties); err != nil {
		// Mosquitto accepts some values that the standard forbids, such as a response topic with wildcards.
		var e *mqtt.Error
		p.require(errors.As(err, &e) && e.Code == mqtt.ProtocolError, "a message has malformed properties")
		m.Properties = nil
		p.file.invalidProperties++
	}
	p.require(p.byNumber[number] == nil, "two messages have the same number")
	p.byNumber[number] = m
	p.messages = append(p.messages, m)
}

func (p *parser) session() {
	s := &session{expires: p.time(), interval: uint32(p.integer(4))}
	p.take(2)
	idLen, userLen := p.length(), uint32(0)
	if p.version >= 6 {
		p.take(2)
		if userLen = p.length(); len(p.body) > int(idLen+userLen) { // 32-bit x86 has no padding
			p.take(4)
		}
	}
	s.id = p.text(idLen)
	s.user, s.userUncertain = p.user(p.take(userLen))
	p.require(s.id != "", "a session has no client identifier")
	p.require(p.byID[s.id] == nil, "two sessions have the same client identifier")
	p.byID[s.id] = s
	p.file.sessions = append(p.file.sessions, s)
}

// user interprets the user name of a session. Mosquitto 2.0.11 saves an anonymous client under the previous user name
// in the file, either exactly or followed by a zero byte and filler.
func (p *parser) user(field []byte) (name string, uncertain bool) {
	if len(field) == 0 || bytes.IndexByte(field, 0) >= 0 {
		return "", false
	}
	name = string(field)
	p.require(utf8.ValidString(name), "a user name is not valid UTF-8")
	uncertain, p.lastUser = name == p.lastUser, name
	return name, uncertain
}

func (p *parser) entry() {
	e := entry{message: p.byNumber[p.integer(8)], packetID: uint16(p.integer(2))}
	idLen := p.length()
	e.delivery.QoS = p.qos()
	state, flags, outbound := p.integer(1), p.integer(1), p.flag(p.integer(1))
	e.delivery.Retain = p.flag(flags >> 4)
	e.released = state == stateResendPubrel || state == stateAwaitPubcomp
	// When a client reconnects, Mosquitto resets the state of what it has sent. DUP stays.
	e.sent = p.flag(flags&0xf) || e.released || state == stateAwaitPuback || state == stateAwaitPubrec
	s := p.byID[p.text(idLen)]
	if list := p.properties(); list != nil {
		id, n := binary.Uvarint(list[1:])
		p.require(list[0] == 0x0b && n == len(list)-1 && id <= maxSubscriptionID, "a queue entry has an invalid subscription identifier")
		e.delivery.SubscriptionID = uint32(id)
	}
	p.require(state > 0 && state <= stateLast && (!e.released || e.delivery.QoS == mqtt.ExactlyOnce), "a queue entry has an invalid state")
	p.require(e.packetID != 0 || e.delivery.QoS == mqtt.AtMostOnce || outbound && !e.sent, "a message in flight has no packet identifier")
	p.require(s != nil, "the session of a queue entry is missing")
	p.require(e.message != nil || !outbound, "the message of a queue entry is missing") // a refused inbound one is not saved
	if p.problem != "" {
		return
	}
	if e.message != nil {
		e.message.used = true
	}
	if outbound {
		s.outbound = append(s.outbound, e)
	} else if e.delivery.QoS == mqtt.ExactlyOnce { // the client sends others again
		s.inbound = append(s.inbound, e)
	}
}

func (p *parser) subscription() {
	sub := mqtt.Subscription{ID: uint32(p.integer(4))}
	idLen, filterLen := p.length(), p.length()
	sub.QoS = p.qos()
	options := p.integer(1) // MQTT 5.0 §3.8.3.1, without the QoS
	sub.NoLocal, sub.RetainAsPublished, sub.RetainHandling = options&4 != 0, options&8 != 0, mqtt.RetainHandling(options>>4)
	p.take(2)
	s := p.byID[p.text(idLen)]
	var err error
	sub.ShareName, sub.Filter, err = topic.Split(p.text(filterLen))
	p.require(err == nil && topic.ValidateFilter(sub.Filter, 0) == nil, "a subscription has an invalid topic filter")
	p.require(sub.ID <= maxSubscriptionID && sub.RetainHandling <= mqtt.DoNotSendRetained, "a subscription has invalid options")
	if s == nil { // a bridge with local_cleansession
		p.file.unusedSubscriptions++
		return
	}
	s.subscriptions = append(s.subscriptions, sub)
}

// checkEnd looks for signs that the file was cut between two records. An unused message alone is none: Mosquitto also saves
// the messages of sessions that it does not save.
func (p *parser) checkEnd() {
	f := &p.file
	incomplete := func(format string, args ...any) {
		if f.Incomplete == nil {
			f.Incomplete = &Error{p.offset, "the file seems to be truncated here: " + fmt.Sprintf(format, args...)}
		}
	}
	superseded := map[string]bool{} // topics whose retained message is known, or was deleted
	for _, m := range f.retained {
		superseded[m.Topic] = true
	}
	for _, m := range p.messages {
		if m.Retain && len(m.Payload) == 0 {
			superseded[m.Topic] = true
		}
	}
	for _, m := range p.messages {
		if m.used {
			continue
		}
		f.unusedMessages++
		if m.Retain && m.Expires.IsZero() && !superseded[m.Topic] {
			incomplete("no record refers to the retained message at offset %d", m.offset)
		}
	}
	queued, subscribed := false, false
	for _, s := range f.sessions {
		queued, subscribed = queued || len(s.outbound) > 0, subscribed || len(s.subscriptions) > 0
	}
	switch {
	case len(f.retained) > 0 || subscribed:
	case queued:
		incomplete("it has queued messages, but no subscription")
	case f.unusedMessages > 0:
		incomplete("it has messages, but neither a queue nor a retained message")
	}
}
