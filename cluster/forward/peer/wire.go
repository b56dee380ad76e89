package peer

import (
	"bytes"
	"encoding/binary"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Address names the session that a message is for, or about. The zero value is no address.
type Address struct {
	Kind    byte
	Session string // see format.SessionName
	Note    string // for Links.Addressed
}

// Kinds of addresses. Values are part of the protocol.
const (
	Passed  = 's' // a message for the session
	Control = 'c' // a message about the session, which is kept even if the handoff queue is full
)

// share returns the address in the place of a share group. No client can have a share name with a zero byte.
func (a Address) share() *mqtt.Share {
	return &mqtt.Share{Name: string([]byte{0, a.Kind}) + a.Note, Filter: a.Session}
}

// excessBytes returns what is charged for the address in addition to each message that is stored with it.
func (a Address) excessBytes() int { return max(0, len(a.Session)+len(a.Note)-mqtt.NameAllowance) }

func addressOf(s *mqtt.Share) Address {
	if s == nil || len(s.Name) < 2 || s.Name[0] != 0 {
		return Address{}
	}
	return Address{s.Name[1], s.Filter, s.Name[2:]}
}

// channelName returns the mountpoint whose channel carries a delivery. For an Address it is that of the session.
func channelName(m *mqtt.Message, share *mqtt.Share) string {
	if to := addressOf(share); to.Kind != 0 {
		return format.ParseSession(to.Session).Mountpoint
	}
	return m.Mountpoint
}

// Flags of a message between nodes; bits 0 and 1 are the QoS of its delivery.
const (
	wireRetain = 1 << (iota + 2)
	wireExpires
	wireShare
	wireMountpoint
	wireProperties
	wireHops // other nodes have forwarded it, or it has a publisher or a trace
)

// hopsTraced is set in the number of hops if a trace follows.
const hopsTraced = 1 << 32

// appendMessage appends the part of a message before its payload. It replaces last, the ID of the message before.
//
//	flags 1 | ID minus last | [ms to live] | topic | [mountpoint] | [share name, filter] | [hops, client identifier, [trace]] | [properties]
func appendMessage(b []byte, now time.Time, m *mqtt.Message, d *mqtt.Delivery, publisher string, last *uint64) []byte {
	flags := byte(d.QoS)
	set := func(is bool, bit byte) {
		if is {
			flags |= bit
		}
	}
	set(d.Retain, wireRetain)
	set(!m.Expires.IsZero(), wireExpires)
	set(d.Share != nil, wireShare)
	set(m.Mountpoint != "", wireMountpoint)
	set(len(m.Properties) > 0, wireProperties)
	set(d.SubscriptionID != 0 || publisher != "" || m.Trace != nil, wireHops)
	b = binary.AppendVarint(append(b, flags), int64(m.ID-*last))
	*last = m.ID
	if flags&wireExpires != 0 {
		b = binary.AppendUvarint(b, uint64(max(0, m.Expires.Sub(now)/time.Millisecond)))
	}
	b = format.AppendBytes(b, m.Topic)
	if flags&wireMountpoint != 0 {
		b = format.AppendBytes(b, m.Mountpoint)
	}
	if flags&wireShare != 0 {
		b = format.AppendBytes(format.AppendBytes(b, d.Share.Name), d.Share.Filter)
	}
	if m.Trace != nil {
		b = format.AppendBytes(binary.AppendUvarint(b, uint64(d.SubscriptionID)|hopsTraced), publisher)
		b = format.AppendBytes(b, m.Trace.Append(nil))
	} else if flags&wireHops != 0 {
		b = format.AppendBytes(binary.AppendUvarint(b, uint64(d.SubscriptionID)), publisher)
	}
	if flags&wireProperties != 0 {
		b = format.AppendBytes(b, m.Properties)
	}
	return b
}

// received is a message as another node sent it.
type received struct {
	m     *mqtt.Message
	share *mqtt.Share // the group for which it was sent, or an Address
	hops  uint32      // how many nodes have forwarded it
}

// parseMessage is the inverse of appendMessage with the payload behind it. topic
// is that of the message before, whose string is used again if it is the same.
func parseMessage(now time.Time, p []byte, last *uint64, topic string) (x received, err error) {
	x, properties, payload, err := parseHead(now, p, last, topic)
	if err != nil {
		return x, err
	}
	x.m.Payload = append([]byte{}, payload...)
	if len(properties) > 0 {
		x.m.Properties = bytes.Clone(properties)
	}
	return x, nil
}

// parseHead is parseMessage without properties and payload. It returns them as they lie in p.
func parseHead(now time.Time, p []byte, last *uint64, topic string) (
	x received, properties, payload []byte, err error) {
	r := format.Read(p)
	flags := r.Byte()
	m := &mqtt.Message{QoS: mqtt.QoS(flags & 3), Retain: flags&wireRetain != 0}
	*last += uint64(r.Varint())
	m.ID = *last
	if flags&wireExpires != 0 {
		m.Expires = now.Add(time.Duration(r.Uvarint()) * time.Millisecond)
	}
	if t := r.Bytes(); string(t) == topic {
		m.Topic = topic
	} else {
		m.Topic = string(t)
	}
	if flags&wireMountpoint != 0 {
		m.Mountpoint = r.String()
	}
	if flags&wireShare != 0 {
		x.share = &mqtt.Share{Name: r.String(), Filter: r.String()}
	}
	if flags&wireHops != 0 {
		hops := r.Uvarint()
		x.hops = uint32(hops)
		if id := r.String(); id != "" {
			m.Publisher = mqtt.SessionKey{Mountpoint: m.Mountpoint, ClientID: id}
		}
		if hops&hopsTraced != 0 {
			m.Trace = mqtt.ParseTrace(r.Bytes())
		}
	}
	if flags&wireProperties != 0 {
		properties = r.Bytes()
	}
	if r.Bad || m.QoS > mqtt.ExactlyOnce || m.Topic == "" || strings.ContainsAny(m.Topic, "+#\x00") {
		return x, nil, nil, format.ErrMalformed
	}
	x.m = m
	return x, properties, r.Rest, nil
}
