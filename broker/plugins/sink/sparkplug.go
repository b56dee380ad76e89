package sink

import (
	"cmp"
	"context"
	"errors"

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
// result of noteBirth.
func (s *sink) decodeSparkplug(ctx context.Context, m *mqtt.Message, note []byte, e *expansion) (*mqtt.Message, error) {
	if _, ok := sparkplug.ParseTopic(m.Topic); !ok {
		return m, nil
	}
	const parsedPerByte = 32
	if parsedPerByte*len(note) > e.limit && !e.grow(ctx) && ctx.Err() != nil {
		return m, ctx.Err()
	}
	birth, err := sparkplug.ParseBirth(note, nil) // part of a birth that had a budget
	if err != nil {
		return m, err
	}
	decoded, undefined := *m, 0
	for again := true; again; again = errors.Is(err, sparkplug.ErrTooLarge) && e.grow(ctx) {
		decoded.Payload, undefined, err = sparkplug.JSON(m.Payload, birth, e.limit, nil)
	}
	if err != nil {
		return m, err
	}
	if s.births != nil {
		s.births.Undefined(undefined)
	}
	return &decoded, nil
}
