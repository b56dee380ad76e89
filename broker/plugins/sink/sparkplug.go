package sink

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
)

// maxDecoded limits a decoded payload, in bytes.
const maxDecoded = 64 << 20

// noteBirth returns the definitions of the metrics of a Sparkplug message. They are stored with it, because a later birth
// may give its aliases another meaning before it is sent.
func (s *sink) noteBirth(m *mqtt.Message) []byte {
	if t, ok := sparkplug.ParseTopic(m.Topic); ok && s.births != nil {
		return s.births.Birth(m.Mountpoint, t).Excerpt(m.Payload)
	}
	return nil
}

// decodeSparkplug returns a Sparkplug message with its payload as JSON, and any other message unchanged. note is the
// result of noteBirth.
func (s *sink) decodeSparkplug(m *mqtt.Message, note []byte) (*mqtt.Message, error) {
	if _, ok := sparkplug.ParseTopic(m.Topic); !ok {
		return m, nil
	}
	birth, err := sparkplug.ParseBirth(note)
	if err != nil {
		return m, err
	}
	decoded, undefined := *m, 0
	if decoded.Payload, undefined, err = sparkplug.JSON(m.Payload, birth, maxDecoded); err != nil {
		return m, err
	}
	if s.births != nil {
		s.births.Undefined(undefined)
	}
	return &decoded, nil
}
