package format

import "github.com/lunemq/lunemq/broker/mqtt"

// AppendRetained appends a retained message without mountpoint and topic:
//
//	QoS 1 | expiry | publisher | properties | payload
func AppendRetained(b []byte, m *mqtt.Message) []byte {
	b = AppendTime(append(b, byte(m.QoS)), m.Expires)
	b = appendPublisher(b, m)
	return append(AppendBytes(b, m.Properties), m.Payload...)
}

// ParseRetained reads what AppendRetained has written. The message refers to p.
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
	return m, nil
}
