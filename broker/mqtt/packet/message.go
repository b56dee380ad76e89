package packet

import (
	"bytes"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// MessageProperties is the readable form of mqtt.Message.Properties: the MQTT
// 5.0 properties that travel with a message from publisher to receivers. Owns
// its memory.
//
// Spec: MQTT 5.0 §3.3.2.3.
type MessageProperties struct {
	PayloadFormat      uint8 // 0 = bytes, 1 = UTF-8
	HasPayloadFormat   bool
	ContentType        string
	HasContentType     bool
	ResponseTopic      string // topic name
	HasResponseTopic   bool
	CorrelationData    []byte // up to 65535 bytes
	HasCorrelationData bool
	UserProperties     []mqtt.UserProperty // in the publisher's order
}

// DecodeProperties reads the wire form of mqtt.Message.Properties, which is
// properties without their length. p is not retained.
//
// Errors are *mqtt.Error: MalformedPacket for what cannot be read,
// ProtocolError for a property that is no message property or occurs twice, a
// payload format above 1 or a response topic that is empty or has wildcards.
//
// Spec: MQTT 5.0 §3.3.2.3.
func DecodeProperties(p []byte) (MessageProperties, error) {
	var m MessageProperties
	r := reader{p: p, t: TypePublish, where: inMessage}
	for id, ok := r.nextProperty(); ok; id, ok = r.nextProperty() {
		r.messageProperty(id, &m)
	}
	if r.err != nil {
		return MessageProperties{}, r.err
	}
	return m, nil
}

// CountProperties returns the number of properties in valid input of DecodeProperties, without allocating.
func CountProperties(p []byte) (n int) {
	r := reader{p: p, t: TypePublish, where: inMessage}
	for id, ok := r.nextProperty(); ok; id, ok = r.nextProperty() {
		r.messageProperty(id, nil)
		n++
	}
	return n
}

// FindUserProperty returns the first value of a user property in valid input of DecodeProperties, and how often the property
// occurs. The value is a part of p.
func FindUserProperty(p []byte, name string) (value []byte, count int) {
	field := func() (text []byte) {
		if len(p) < 2 {
			p = nil
			return nil
		}
		end := min(len(p), 2+int(p[0])<<8+int(p[1]))
		text, p = p[2:end], p[end:]
		return text
	}
	for len(p) > 1 {
		id := property(p[0])
		p = p[1:]
		switch id {
		case propPayloadFormat:
			p = p[1:]
		case propUserProperty:
			key, text := field(), field()
			if string(key) != name {
				continue
			}
			if count == 0 {
				value = text
			}
			count++
		default:
			field()
		}
	}
	return value, count
}

// FindCorrelationData returns the correlation data in valid input of DecodeProperties, without allocating.
func FindCorrelationData(p []byte) (data []byte, found bool) {
	r := reader{p: p, t: TypePublish, where: inMessage}
	for id, ok := r.nextProperty(); ok; id, ok = r.nextProperty() {
		switch id {
		case propCorrelationData:
			return r.binary(), true
		case propPayloadFormat:
			r.u8()
		case propUserProperty:
			r.binary()
			r.binary()
		default:
			r.binary()
		}
	}
	return nil, false
}

// messageProperty reads and checks the value of a property that travels with
// the message, and keeps a copy unless m is nil.
func (r *reader) messageProperty(id property, m *MessageProperties) {
	switch id {
	case propPayloadFormat:
		f := r.u8()
		if f > 1 {
			r.fail(mqtt.ProtocolError, "payload format indicator %d", f)
		}
		if m != nil {
			m.PayloadFormat, m.HasPayloadFormat = f, true
		}
	case propContentType:
		s := r.text()
		if m != nil {
			m.ContentType, m.HasContentType = strings.Clone(s), true
		}
	case propResponseTopic:
		s := r.text()
		switch {
		case strings.ContainsAny(s, "+#"): // [MQTT-3.3.2-14]
			r.fail(mqtt.ProtocolError, "response topic %.64q contains a wildcard", s)
		case s == "": // [MQTT-4.7.3-1]
			r.fail(mqtt.ProtocolError, "response topic is empty")
		}
		if m != nil {
			m.ResponseTopic, m.HasResponseTopic = strings.Clone(s), true
		}
	case propCorrelationData:
		b := r.binary()
		if m != nil {
			m.CorrelationData, m.HasCorrelationData = bytes.Clone(b), true
		}
	case propUserProperty:
		if m != nil {
			m.UserProperties = r.userProperty(m.UserProperties)
			return
		}
		r.text()
		r.text()
	}
}

// Append appends the wire form to dst and returns the longer slice; nothing
// is appended for the zero value. Strings and binary data are cut at 65535
// bytes.
//
// Spec: MQTT 5.0 §3.3.2.3.
func (m *MessageProperties) Append(dst []byte) []byte {
	w := writer{dst: dst}
	if m.HasPayloadFormat {
		w.u8(byte(propPayloadFormat))
		w.u8(m.PayloadFormat)
	}
	w.propText(propContentType, m.ContentType, m.HasContentType)
	w.propText(propResponseTopic, m.ResponseTopic, m.HasResponseTopic)
	w.propBinary(propCorrelationData, m.CorrelationData, m.HasCorrelationData)
	w.userProperties(m.UserProperties)
	return w.dst
}
