package sink

import (
	"cmp"
	"context"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
)

// maxExpanded limits the decoded payload of a message, and its rows, in bytes each.
func (s *sink) maxExpanded() int {
	const most = 64 << 20
	return int(min(cmp.Or(s.memory.Capacity()/4, most), most))
}

// noteBirth returns the definitions of the metrics of a Sparkplug message. They are stored with it, because a later birth
// may give its aliases another meaning before it is sent.
func (s *sink) noteBirth(m *mqtt.Message) ([]byte, *ledger.Hold) {
	t, ok := sparkplug.ParseTopic(m.Topic)
	if !ok || s.births == nil {
		return nil, nil
	}
	hold := s.notes.Hold(m.Owner)
	note := s.births.Birth(m.Mountpoint, t).Excerpt(m.Payload, hold.Reserve)
	if len(note) == 0 {
		hold.Close()
		return nil, nil
	}
	hold.Charge(int64(cap(note)) - hold.Size())
	return note, hold
}

// decodeSparkplug returns a Sparkplug message with its payload as JSON, and any other message unchanged. note is the
// result of noteBirth. The sinks of a tenant wait for the memory that this may need.
func (s *sink) decodeSparkplug(ctx context.Context, m *mqtt.Message, note []byte) (*mqtt.Message, error) {
	if _, ok := sparkplug.ParseTopic(m.Topic); !ok {
		return m, nil
	}
	if s.config.Mountpoint != "" {
		const expansion = 4000 // of a compressed payload, up to the budget of sparkplug.JSON
		leave, err := s.decoding.Enter(ctx, s.config.Mountpoint, func() int64 {
			return min(expansion*int64(len(m.Payload)+len(note)), 4*int64(s.maxExpanded()))
		})
		if err != nil {
			return m, err
		}
		defer leave()
	}
	birth, err := sparkplug.ParseBirth(note, nil) // part of a birth that had a budget
	if err != nil {
		return m, err
	}
	decoded, undefined := *m, 0
	if decoded.Payload, undefined, err = sparkplug.JSON(m.Payload, birth, s.maxExpanded()); err != nil {
		return m, err
	}
	if s.births != nil {
		s.births.Undefined(undefined)
	}
	return &decoded, nil
}
