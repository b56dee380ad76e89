package sink

import (
	"context"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// prepare decodes the entry of an item, passes it through on_sink and splits it. Afterwards the item is finished, has a
// failure, or has rows. size is about the memory that it holds besides the entry, in bytes. limit is maxExpanded.
func (s *sink) prepare(ctx context.Context, x *item, limit int) (size int) {
	r := &x.record
	*r = target.Record{ID: x.entry.ID.String(), Arrival: x.entry.Time(), Message: x.entry.Message}
	if s.config.Decode == "sparkplug" {
		var err error
		r.Message, err = s.decodeSparkplug(ctx, r.Message, x.entry.Note)
		if ctx.Err() != nil {
			x.failure = ctx.Err()
			return 0
		}
		if err != nil { // the message's fault, whatever the target would say
			x.outcome = outcome{finished: true, reason: err.Error()}
			return 0
		}
	}
	var hooked []map[string]any
	if s.usesHook {
		hooked, x.failure = s.callHook(ctx, x)
	}
	if x.failure == nil {
		x.rows, size, x.failure = s.mapping.Append(x.single[:0], r, hooked, limit)
		x.certain = true
	}
	if x.failure == nil && len(x.rows) == 0 {
		x.outcome = outcome{finished: true, skipped: true}
	}
	if r.Message != x.entry.Message {
		size += len(r.Message.Payload)
	}
	return size
}

var errNoAnswer = errors.New("no script answered on_sink; it must return true, false or a table of modifiers")

// callHook asks on_sink, applies its answer to the record, and returns its rows.
func (s *sink) callHook(ctx context.Context, x *item) (rows []map[string]any, err error) {
	r := &x.record
	v, result := s.onSink(sparkplug.WithStored(ctx, &sparkplug.Stored{Topic: r.Message.Topic, Excerpt: x.entry.Note}),
		&hook.Sink{Name: s.config.Name, ID: r.ID, Time: r.Arrival, Message: r.Message})
	switch {
	case v.Outage != 0:
		return nil, fmt.Errorf("on_sink failed: %s", v.Reason)
	case v.Decision == hook.Next:
		return nil, errNoAnswer
	case v.Decision == hook.Deny:
		return []map[string]any{}, nil
	case result == nil:
		return nil, nil
	}
	m := *r.Message
	if result.Topic != nil {
		m.Topic = *result.Topic
	}
	if result.Payload != nil {
		m.Payload = *result.Payload
	}
	r.Message, r.Hook = &m, result.Fields
	return result.Rows, s.mapping.CheckHook(result.Fields, result.Rows)
}
