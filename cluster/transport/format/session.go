package format

import (
	"encoding/binary"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// AppendSession appends the record of a session:
//
//	user | expiry | offline since | will due | has a will 1 | [will] | subscriptions: filter, options
func AppendSession(b []byte, s *store.Session) []byte {
	b = binary.AppendVarint(AppendBytes(b, s.Username), int64(s.Expiry))
	b = AppendFlag(AppendTime(AppendTime(b, s.Offline), s.WillDue), s.Will != nil)
	if s.Will != nil {
		b = AppendWill(b, s.Will)
	}
	for i := range s.Subscriptions {
		sub := &s.Subscriptions[i]
		b = AppendSubscription(AppendBytes(b, topic.Join(sub.ShareName, sub.Filter)), sub)
	}
	return b
}

// Session reads what AppendSession has written, up to the end of the data.
func (r *Reader) Session(key mqtt.SessionKey) *store.Session {
	s := &store.Session{Key: key, Username: r.String(), Expiry: time.Duration(r.Varint()), Offline: r.Time(),
		WillDue: r.Time()}
	if r.Byte() != 0 {
		s.Will = r.Will()
	}
	for len(r.Rest) > 0 && !r.Bad {
		share, filter, err := topic.Split(r.String())
		sub := r.Subscription()
		sub.ShareName, sub.Filter = share, filter
		if err != nil {
			r.Fail()
		}
		s.Subscriptions = append(s.Subscriptions, sub)
	}
	return s
}

// willHasRequest is set in the flags of a will's message if a request follows it.
const willHasRequest = 1 << 7

// AppendWill appends a will: expiry | delay | message | [request].
func AppendWill(b []byte, w *mqtt.Will) []byte {
	b = binary.AppendVarint(binary.AppendVarint(b, int64(w.Expiry)), int64(w.Delay))
	flagsAt := len(b)
	b = AppendMessage(b, w.Message)
	if w.Requested != nil {
		b[flagsAt] |= willHasRequest
	}
	return appendRequest(b, w.Requested)
}

// Will reads what AppendWill has written.
func (r *Reader) Will() *mqtt.Will {
	w := &mqtt.Will{Expiry: time.Duration(r.Varint()), Delay: time.Duration(r.Varint())}
	hasRequest := len(r.Rest) > 0 && r.Rest[0]&willHasRequest != 0
	w.Message = r.Message()
	if hasRequest {
		w.Requested = r.request()
	}
	return w
}

// appendRequest appends flags 1 | topic, or nothing if q is nil.
func appendRequest(b []byte, q *mqtt.Request) []byte {
	if q == nil {
		return b
	}
	return AppendBytes(append(b, store.RequestFlags(q)), q.Topic)
}

// request reads what appendRequest has written.
func (r *Reader) request() *mqtt.Request {
	q := store.ParseRequest(r.Byte(), r.String())
	if q == nil {
		r.Fail()
	}
	return q
}

// AppendEntry appends one message of a queue:
//
//	number | packet identifier | released 1 | ID | delivery | message
func AppendEntry(b []byte, e *store.Entry) []byte {
	b = wire.AppendUvarints(b, e.Number, uint64(e.PacketID))
	b = binary.AppendUvarint(AppendFlag(b, e.Released), e.Message.ID)
	d := &e.Delivery
	b = AppendFlag(AppendFlag(append(b, byte(d.QoS)), d.Retain), d.Share != nil)
	if d.Share != nil {
		b = AppendBytes(AppendBytes(b, d.Share.Name), d.Share.Filter)
	}
	b = wire.AppendUvarints(b, uint64(d.SubscriptionID), uint64(len(d.MoreIDs)))
	for _, id := range d.MoreIDs {
		b = binary.AppendUvarint(b, uint64(id))
	}
	return AppendMessage(b, e.Message)
}

// Entry reads what AppendEntry has written.
func (r *Reader) Entry() (e store.Entry) {
	e.Number, e.PacketID, e.Released = r.Uvarint(), uint16(r.Uvarint()), r.Byte() != 0
	id := r.Uvarint()
	e.Delivery.QoS, e.Delivery.Retain = min(mqtt.QoS(r.Byte()), mqtt.ExactlyOnce), r.Byte() != 0
	if r.Byte() != 0 {
		e.Delivery.Share = &mqtt.Share{Name: r.String(), Filter: r.String()}
	}
	e.Delivery.SubscriptionID = uint32(r.Uvarint())
	e.Delivery.MoreIDs = wire.List(&r.Reader, func() uint32 { return uint32(r.Uvarint()) })
	e.Message = r.Message()
	e.Message.ID = id
	return e
}

// AppendMessage appends a message without its ID:
//
//	flags 1 | expiry | mountpoint | topic | publisher | properties | payload
func AppendMessage(b []byte, m *mqtt.Message) []byte {
	flags := byte(m.QoS)
	if m.Retain {
		flags |= 4
	}
	b = AppendTime(append(b, flags), m.Expires)
	b = AppendBytes(AppendBytes(b, m.Mountpoint), m.Topic)
	b = appendPublisher(b, m)
	return AppendBytes(AppendBytes(b, m.Properties), m.Payload)
}

// Message reads what AppendMessage has written. The message has copies of the data.
func (r *Reader) Message() *mqtt.Message {
	f := r.Byte()
	m := &mqtt.Message{QoS: min(mqtt.QoS(f&3), mqtt.ExactlyOnce), Retain: f&4 != 0, Expires: r.Time(),
		Mountpoint: r.String(), Topic: r.String()}
	r.publisher(m)
	if properties := r.Bytes(); len(properties) > 0 {
		m.Properties = append([]byte(nil), properties...)
	}
	m.Payload = append([]byte(nil), r.Bytes()...)
	return m
}

// AppendSubscription appends the options of a subscription:
//
//	flags 1 | identifier | [position in retained messages] | [request]
func AppendSubscription(b []byte, s *mqtt.Subscription) []byte {
	b = binary.AppendUvarint(append(b, store.Options(s)), store.Identifier(s))
	if s.Retained != nil {
		b = AppendBytes(b, s.Retained.After)
	}
	return appendRequest(b, s.Requested)
}

// Subscription reads what AppendSubscription has written.
func (r *Reader) Subscription() mqtt.Subscription {
	s := store.ParseOptions(r.Byte())
	id := r.Uvarint()
	s.QoS, s.ID, s.ByHook = min(s.QoS, mqtt.ExactlyOnce), uint32(id), id&store.ByHook != 0
	if s.Retained != nil {
		s.Retained.After = r.String()
	}
	if id&store.HasRequest != 0 {
		s.Requested = r.request()
	}
	return s
}

// appendPublisher appends the publisher and the owner of a message, see store.AppendPublisher.
func appendPublisher(b []byte, m *mqtt.Message) []byte {
	b = store.AppendPublisher(binary.AppendUvarint(b, uint64(store.PublisherLen(m))), m)
	return AppendBytes(b, m.Publisher.ClientID)
}

// publisher reads what appendPublisher has written into m.
func (r *Reader) publisher(m *mqtt.Message) {
	store.ParsePublisher(r.String(), m)
	m.Publisher.ClientID = r.String()
}
