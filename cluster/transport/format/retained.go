package format

import (
	"bytes"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// AppendRetained appends a retained message without mountpoint and topic:
//
//	QoS 1 | expiry | publisher | properties | payload
func AppendRetained(b []byte, m *mqtt.Message) []byte {
	b = AppendTime(append(b, byte(m.QoS)), m.Expires)
	b = appendPublisher(b, m)
	return append(AppendBytes(b, m.Properties), m.Payload...)
}

// ParseRetained reads what AppendRetained has written. The longer of payload and properties refers to p. The other one is a
// copy, because it would keep all of p in memory in the output of a client.
func ParseRetained(p []byte) (*mqtt.Message, error) {
	r := Read(p)
	m := &mqtt.Message{Retain: true, QoS: min(mqtt.QoS(r.Byte()), mqtt.ExactlyOnce), Expires: r.Time()}
	r.publisher(m)
	if properties := r.Bytes(); len(properties) > 0 {
		m.Properties = properties
	}
	m.Payload = r.Rest
	if r.Bad || len(m.Payload) == 0 {
		return nil, ErrMalformed
	}
	if len(m.Properties) > len(m.Payload) {
		m.Payload = bytes.Clone(m.Payload)
	} else {
		m.Properties = bytes.Clone(m.Properties)
	}
	return m, nil
}
