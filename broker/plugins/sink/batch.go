package sink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

// patience is how long a worker goes on with a batch while every message fails without evidence against it.
const patience = time.Second

// A batch ends when its rows and decoded payloads have batchMemory bytes, or when its messages have chosen batchDestinations
// tables or topics. Otherwise it could exceed the timeout again and again.
const batchMemory, batchDestinations = 8 << 20, 100

// batch is one attempt to send consecutive entries of the spool.
type batch struct {
	worker    *worker
	items     []item
	full      bool      // it has reached batch_size or batchBytes
	witness   uint64    // that of the worker before the attempt
	lastTried uint64    // all entries up to this number have a result
	failing   time.Time // since when all messages fail without evidence; zero = the last one did not
	writes    int64     // that the target has confirmed
}

// outcome is what has become of an entry. The zero value means that it must still be sent.
type outcome struct {
	finished bool
	skipped  bool   // it has no rows
	reason   string // why it is a dead letter; "" = it was confirmed or skipped
}

// item is an entry of a batch.
type item struct {
	entry *spool.Entry
	outcome
	record  target.Record
	rows    []*target.Record  // those that the target has not confirmed
	single  [1]*target.Record // the memory of rows, unless there are more
	failure error             // of this attempt
	certain bool              // the failure concerns the data, unless the settings are wrong
}

// condemns reports whether there is evidence that a failure is the message's fault, see worker.
func (b *batch) condemns(x *item) bool {
	return x.certain && b.worker.sink.proven.Load() || x.entry.Number < b.witness
}

func (b *batch) fail(x *item, err error, certain bool) {
	x.failure, x.certain = err, certain
	if b.condemns(x) {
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
	ready, chosen := make([]*item, 0, len(b.items)), map[string]bool{}
	hold := s.memory.Hold(ledger.Mountpoint(s.config.Mountpoint))
	defer hold.Close()
	for i, total, limit := 0, 0, s.maxExpanded(); i < len(b.items) && !b.hopeless(); i++ {
		x := &b.items[i]
		if m := x.entry.Message; m.Trace != nil {
			s.spans.Add(m, span.Span{Step: span.Queue, Began: x.entry.Time(), Target: s.spoolName()})
		}
		size := s.prepare(ctx, x, limit)
		if i > 0 && !s.rowsFit(hold, size) {
			*x = item{}
			b.items, b.full = b.items[:i], true
			break
		}
		if i == 0 && !s.rowsFit(hold, size) {
			*x = item{entry: x.entry} // its rows must not wait in memory
			for retry.Sleep(ctx, rowsPause) && !s.rowsFit(hold, size) {
			}
			hold.Charge(int64(size)) // so that no other sink takes the room meanwhile
			size = s.prepare(ctx, x, limit)
			hold.Release(hold.Size())
		}
		if size > 0 {
			hold.Charge(int64(size))
			total += size
		}
		if err = ctx.Err(); err != nil { // the hook may have been interrupted
			*x = item{entry: x.entry}
			break
		}
		if x.failure != nil {
			b.fail(x, x.failure, x.certain)
		} else {
			b.failing = time.Time{}
			if !x.finished {
				ready = append(ready, x)
			}
		}
		for _, r := range x.rows {
			if r.Destination != "" {
				chosen[r.Destination] = true
			}
		}
		if total >= min(limit, batchMemory) || len(chosen) >= batchDestinations {
			b.items, b.full = b.items[:i+1], true
		}
	}
	b.failing = time.Time{}
	if err == nil {
		err = b.writeInTurn(ctx, ready, int(hold.Size()))
	}
	for _, x := range b.items {
		if !x.finished && x.failure == nil {
			break
		}
		b.lastTried = x.entry.Number
	}
	return err
}

// rowsPause is the time after which a sink checks again whether its rows fit.
const rowsPause = 20 * time.Millisecond

// rowsFit reports whether a batch may add bytes of rows to those that it holds. All sinks of a mountpoint other than the default one get
// the capacity of the pool together. A small batch always fits, and so does the only one.
func (s *sink) rowsFit(own *ledger.Hold, bytes int) bool {
	if s.config.Mountpoint == "" || bytes == 0 || own.Size()+int64(bytes) <= largeBatch || s.memory.Capacity() == 0 {
		return true
	}
	used := s.memory.UsedIn(s.config.Mountpoint)
	return used == own.Size() || used+int64(bytes) <= s.memory.Capacity()
}

// A tenant's batch that has more than largeBatch bytes as JSON waits for memory. A driver keeps up to requestCopies of it.
const largeBatch, requestCopies = 256 << 10, 3

// writeInTurn is write once there is memory for the request. size is that of the rows, in bytes.
func (b *batch) writeInTurn(ctx context.Context, items []*item, size int) error {
	s := b.worker.sink
	if s.config.Mountpoint == "" { // not a tenant
		return b.write(ctx, items)
	}
	for _, x := range items {
		m := x.record.Message
		size += target.EscapedSize(m.Topic) + target.EscapedSize(m.Payload) + target.EscapedSize(m.Properties)
	}
	if size > largeBatch {
		leave, err := s.requests.Enter(ctx, s.config.Mountpoint, func() int64 { return requestCopies * int64(size) })
		if err != nil {
			return err
		}
		defer leave()
	}
	return b.write(ctx, items)
}

// write sends items in order. If the target rejects them, it sends each half on its own, until the bad ones are alone.
func (b *batch) write(ctx context.Context, items []*item) error {
	if len(items) == 0 || b.hopeless() {
		return nil
	}
	w, records := b.worker, make([]*target.Record, 0, len(items))
	for _, x := range items {
		records = append(records, x.rows...)
	}
	began := time.Now()
	err := w.write(ctx, records, len(items) == 1)
	if w.searching && isSuspect(err) {
		err = &target.Rejection{Err: err, Ambiguous: true}
	}
	var rest []*item
	sent := false
	for _, x := range items {
		invalid := x.rows[0].Invalid
		x.rows = unconfirmed(x.rows)
		switch {
		case invalid != nil && (err == nil || isRejection(err)): // otherwise it may have been judged by an outdated schema
			b.fail(x, invalid, true)
		case invalid == nil && (err == nil || len(x.rows) == 0):
			x.finished, sent, b.failing, w.witness = true, true, time.Time{}, max(w.witness, x.entry.Number)
		default:
			rest = append(rest, x)
		}
		if x.entry.Message.Trace != nil {
			w.sink.reportWrite(x, began)
		}
	}
	if sent {
		w.sink.proven.Store(true)
		b.writes++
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

// reportWrite reports one attempt to write a traced message.
func (s *sink) reportWrite(x *item, began time.Time) {
	attempt := span.Span{Step: span.Sink, Began: began, Target: s.config.Name}
	if !x.finished {
		attempt.Failure = "failed"
	}
	s.spans.Add(x.entry.Message, attempt)
}

// write calls the target. With divide, it halves the rows of one message until they are small enough for the target.
func (w *worker) write(ctx context.Context, rows []*target.Record, divide bool) error {
	grace := stopGrace
	if w.sink.tenants.Of(w.sink.config.Mountpoint) != nil {
		grace /= 2
	}
	err := w.call(ctx, grace, func(ctx context.Context) error { return w.target.Write(ctx, rows) })
	if rejection, ok := errors.AsType[*target.Rejection](err); !ok || !rejection.Divisible || !divide || len(rows) == 1 {
		return err
	}
	rest := unconfirmed(slices.Clone(rows))
	for half := range slices.Chunk(rest, (len(rows)+1)/2) {
		err := w.write(ctx, half, true)
		for _, r := range half {
			if err == nil && r.Invalid != nil && !errors.Is(r.Invalid, target.ErrNoValue) { // such as a time that has become too old
				err = &target.Rejection{Err: r.Invalid}
			}
			r.Invalid = nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func unconfirmed(rows []*target.Record) []*target.Record {
	return slices.DeleteFunc(rows, func(r *target.Record) bool { return r.Confirmed })
}

func isRejection(err error) bool { return errors.As(err, new(*target.Rejection)) }

func isSuspect(err error) bool {
	e, ok := errors.AsType[*target.Error](err)
	return ok && e.Suspect
}
