package sink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/spool"
)

// patience is how long a worker goes on with a batch while every message fails without evidence against it.
const patience = time.Second

// batch is one attempt to send consecutive entries of the spool.
type batch struct {
	worker    *worker
	items     []item
	full      bool      // it has reached batch_size or batchBytes
	witness   uint64    // that of the worker before the attempt
	lastTried uint64    // all entries up to this number have a result
	failing   time.Time // since when all messages fail without evidence; zero = the last one did not
	counts    counts
}

// outcome is what has become of an entry. The zero value means that it must still be sent.
type outcome struct {
	finished bool
	skipped  bool   // by on_sink
	reason   string // why it is a dead letter; "" = it was confirmed or skipped
}

// item is an entry of a batch.
type item struct {
	entry *spool.Entry
	outcome
	record  target.Record
	failure error // of this attempt
	certain bool  // the failure concerns the data, unless the settings are wrong
}

// condemns reports whether there is evidence that a failure is the message's fault, see worker.
func (b *batch) condemns(x *item) bool {
	return x.certain && b.worker.sink.proven.Load() || x.entry.Number < b.witness
}

func (b *batch) fail(x *item, err error, certain bool) {
	if x.failure, x.certain = err, certain; b.condemns(x) {
		b.failing = time.Time{}
	} else if b.failing.IsZero() {
		b.failing = time.Now()
	}
}

func (b *batch) hopeless() bool { return !b.failing.IsZero() && time.Since(b.failing) >= patience }

// send passes the entries through the hook and writes them. Afterwards each is finished, has a failure, or was
// not tried. An error concerns the target as a whole.
func (b *batch) send(ctx context.Context) (err error) {
	s := b.worker.sink
	ready, usesHook := make([]*item, 0, len(b.items)), s.config.UsesHook()
	for i, decoded := 0, 0; i < len(b.items) && !b.hopeless() && err == nil; i++ {
		x := &b.items[i]
		x.record = target.Record{ID: x.entry.ID.String(), Arrival: x.entry.Time(), Message: x.entry.Message}
		if s.config.Decode == "sparkplug" {
			b.decode(x)
			if decoded += len(x.record.Message.Payload); decoded >= s.maxDecoded() {
				b.items, b.full = b.items[:i+1], true
			}
		}
		if usesHook && !x.finished {
			err = b.callHook(ctx, x)
		}
		if !x.finished && x.failure == nil {
			ready = append(ready, x)
		}
	}
	if b.failing = (time.Time{}); err == nil {
		err = b.write(ctx, ready)
	}
	for _, x := range b.items {
		if !x.finished && x.failure == nil {
			break
		}
		b.lastTried = x.entry.Number
	}
	s.status.count(b.worker.node, b.counts)
	return err
}

// decode converts the payload of an item. A malformed one is the message's fault, whatever the target would say.
func (b *batch) decode(x *item) {
	var err error
	if x.record.Message, err = b.worker.sink.decodeSparkplug(x.entry.Message, x.entry.Note); err != nil {
		x.outcome = outcome{finished: true, reason: err.Error()}
	}
}

var errNoAnswer = errors.New("no script answered on_sink; it must return true, false or a table of modifiers")

// callHook asks on_sink, and applies its answer. It returns an error if ctx has ended.
func (b *batch) callHook(ctx context.Context, x *item) error {
	s, r := b.worker.sink, &x.record
	v, result := s.onSink(sparkplug.WithStored(ctx, &sparkplug.Stored{Topic: r.Message.Topic, Excerpt: x.entry.Note}),
		&hook.Sink{Name: s.config.Name, ID: r.ID, Time: r.Arrival, Message: r.Message})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case v.Outage != 0:
		b.fail(x, fmt.Errorf("on_sink failed: %s", v.Reason), false)
		return nil
	case v.Decision == hook.Next:
		b.fail(x, errNoAnswer, false)
		return nil
	case v.Decision == hook.Deny:
		x.outcome = outcome{finished: true, skipped: true}
	case result != nil:
		for name := range result.Fields {
			if !slices.ContainsFunc(b.worker.fields, func(f target.Field) bool { return f.Name == name }) {
				b.fail(x, fmt.Errorf("on_sink returned the field %.40q, which the sink does not have; add %s = hook", name, s.config.Key("field.NAME")), false)
				return nil
			}
		}
		m := *r.Message
		if result.Topic != nil {
			m.Topic = *result.Topic
		}
		if result.Payload != nil {
			m.Payload = *result.Payload
		}
		r.Message, r.Hook = &m, result.Fields
	}
	b.failing = time.Time{}
	return nil
}

// write sends items in order. If the target rejects them, it sends each half on its own, until the bad ones are alone.
func (b *batch) write(ctx context.Context, items []*item) error {
	if len(items) == 0 || b.hopeless() {
		return nil
	}
	w, records := b.worker, make([]*target.Record, len(items))
	for i, x := range items {
		records[i] = &x.record
	}
	err := w.call(ctx, stopGrace, func(ctx context.Context) error { return w.target.Write(ctx, records) })
	var rest []*item
	sent := b.counts.sent
	for _, x := range items {
		switch {
		case x.record.Invalid != nil && (err == nil || isRejection(err)): // otherwise it may have been judged by an outdated schema
			b.fail(x, x.record.Invalid, true)
		case x.record.Invalid == nil && (err == nil || x.record.Confirmed):
			x.finished, b.failing, w.witness = true, time.Time{}, max(w.witness, x.entry.Number)
			b.counts.sent++
		default:
			rest = append(rest, x)
		}
	}
	if b.counts.sent > sent {
		w.sink.proven.Store(true)
		b.counts.batches++
	}
	rejection, ok := errors.AsType[*target.Rejection](err)
	switch {
	case !ok:
		return err
	case len(rest) == 1:
		b.fail(rest[0], fmt.Errorf("the target rejected the message: %w", rejection), !rejection.Ambiguous)
		return nil
	}
	if err := b.write(ctx, rest[:len(rest)/2]); err != nil {
		return err
	}
	return b.write(ctx, rest[len(rest)/2:])
}

func isRejection(err error) bool { return errors.As(err, new(*target.Rejection)) }
