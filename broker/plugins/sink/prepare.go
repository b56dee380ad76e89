package sink

import (
	"context"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// expansion limits the memory for decoding and splitting one message. The size of the result is not known in advance, so a tenant's sink
// first tries with largeBatch, and then waits for its turn to use more.
type expansion struct {
	sink        *sink
	limit, most int    // bytes
	leave       func() // ends the turn; may be nil
}

// grow raises limit to most. It returns false if that has been done before, or ctx has ended.
func (e *expansion) grow(ctx context.Context) bool {
	if e.limit == e.most {
		return false
	}
	leave, err := e.sink.expanding.Enter(ctx, e.sink.config.Mountpoint, func() int64 { return int64(e.most) })
	if err == nil {
		e.limit, e.leave = e.most, leave
	}
	return err == nil
}

func (e *expansion) end() {
	if e.leave != nil {
		e.leave()
	}
}

// prepare decodes the entry of an item, passes it through on_sink and splits it. Afterwards the item is finished, has a
// failure, or has rows. size is about the memory that it holds besides the entry, in bytes. limit is maxExpanded.
// The result is void if ctx has ended.
func (s *sink) prepare(ctx context.Context, x *item, limit int) (size int) {
	e := expansion{sink: s, limit: limit, most: limit}
	if s.config.Mountpoint != "" {
		e.limit = min(limit, largeBatch)
	}
	defer e.end()
	r := &x.record
	*r = target.Record{ID: x.entry.ID.String(), Arrival: x.entry.Time(), Message: x.entry.Message}
	if s.config.Decode == "sparkplug" {
		var err error
		if r.Message, err = s.decodeSparkplug(ctx, r.Message, x.entry.Note, &e); err != nil { // the message's fault, whatever the target would say
			x.outcome = outcome{finished: true, reason: err.Error()}
			return 0
		}
	}
	var hooked []map[string]any
	if s.usesHook {
		hooked, x.failure = s.callHook(ctx, x)
	}
	for again := x.failure == nil; again; again = x.failure != nil && size > e.limit && e.grow(ctx) {
		x.rows, size, x.failure = s.mapping.Append(x.single[:0], r, hooked, e.limit)
		x.certain = true
	}
	if x.failure == nil && len(x.rows) == 0 {
		x.outcome = outcome{finished: true, skipped: true}
	}
	if len(x.rows) == 0 {
		r.Hook = nil // size may lack it
	}
	if r.Message != x.entry.Message {
		size += len(r.Message.Topic) + len(r.Message.Payload)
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
